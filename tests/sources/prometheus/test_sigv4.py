"""AWS SigV4 signing, with and without botocore."""

import hashlib
import hmac
import importlib
import logging
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from types import ModuleType
from typing import Any
from urllib.parse import urlsplit

import pytest

from advisor.errors import SettingsError, StoreAccessError
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.http.credentials import Signer
from tests.messages import Mentions
from tests.sources.prometheus.stores import OK, ask, message, reply, serving

NOW = datetime(2026, 11, 30, 1, 2, 3, tzinfo=UTC)
KEY, SECRET = "AKIDEXAMPLE", "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"


@pytest.fixture(autouse=True)
def _own_aws(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[None]:
    """Use AWS's example keys; ignore the user's AWS files and instance role."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, str(tmp_path / "none"))
    before = logging.getLogger("botocore").level
    yield
    logging.getLogger("botocore").setLevel(before)


@pytest.fixture
def fixed_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """Freeze the clock that botocore signs with."""
    monkeypatch.setattr("botocore.auth.get_current_datetime", lambda: NOW)


@pytest.mark.usefixtures("fixed_time")
def test_signature_is_deterministic() -> None:
    url, body = "https://aps-workspaces.eu-west-1.amazonaws.com/workspaces/ws-1/api/v1/query", b"query=up&time=1"
    headers = Signer("eu-west-1").headers("POST", url, body)
    assert headers == {
        "X-Amz-Date": "20261130T010203Z",
        "Authorization": (
            f"AWS4-HMAC-SHA256 Credential={KEY}/20261130/eu-west-1/aps/aws4_request, SignedHeaders=host;x-amz-date, "
            f"Signature={_compute_signature(url, body)}"
        ),
    }
    again = Signer("eu-west-1")
    assert again.headers("POST", url, body) == again.headers("POST", url, body) == headers
    assert Signer("eu-west-1").headers("POST", url, b"query=down") != headers
    assert "/us-east-1/execute-api/" in Signer("us-east-1", "execute-api").headers("GET", url, None)["Authorization"]


def _compute_signature(url: str, body: bytes) -> str:
    """Compute AWS Signature Version 4 from the specification, without botocore."""

    def mac(key: bytes, text: str) -> bytes:
        return hmac.new(key, text.encode(), hashlib.sha256).digest()

    parts = urlsplit(url)
    canonical = "\n".join(
        ("POST", parts.path, "", f"host:{parts.netloc}", "x-amz-date:20261130T010203Z", "", "host;x-amz-date",
         hashlib.sha256(body).hexdigest())
    )  # fmt: skip
    scope = "20261130/eu-west-1/aps/aws4_request"
    text = "\n".join(("AWS4-HMAC-SHA256", "20261130T010203Z", scope, hashlib.sha256(canonical.encode()).hexdigest()))
    key = f"AWS4{SECRET}".encode()
    for part in scope.split("/"):
        key = mac(key, part)
    return mac(key, text).hex()


def test_requests_carry_signature_and_session_token(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_SESSION_TOKEN", "session-token-1")
    with serving(OK) as store:
        ask(store, Access(sigv4_region="eu-west-1"))
    headers = store.requests[0].headers
    assert re.fullmatch(
        rf"AWS4-HMAC-SHA256 Credential={KEY}/\d{{8}}/eu-west-1/aps/aws4_request, "
        r"SignedHeaders=host;x-amz-date;x-amz-security-token, Signature=[0-9a-f]{64}",
        headers["authorization"],
    )
    assert headers["x-amz-security-token"] == "session-token-1"


def test_aws_credentials_are_reloaded_once_on_403(monkeypatch: pytest.MonkeyPatch) -> None:
    """AWS answers 403 to expired credentials."""
    denied = reply('{"message": "The security token included in the request is expired"}', 403)

    def renew(handler: Any) -> None:
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIDSECOND")
        denied(handler)

    with serving(renew, OK) as store:
        ask(store, Access(sigv4_region="eu-west-1"))
    assert [request.headers["authorization"].split("/")[0][-10:] for request in store.requests] == [
        "KIDEXAMPLE",
        "AKIDSECOND",
    ]
    with serving(denied) as store:
        text = message(store, Access(sigv4_region="eu-west-1"))
    assert text == Mentions("STORE/api/v1/query ... 403 ... AWS ... request is expired")
    assert len(store.requests) == 2


def test_missing_aws_credentials_name_the_variables_to_set(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    with pytest.raises(StoreAccessError) as caught:
        Signer("eu-west-1").headers("GET", "https://a/", None)
    assert str(caught.value) == Mentions("AWS_PROFILE ... AWS_ACCESS_KEY_ID ... AWS_SECRET_ACCESS_KEY")


def test_partial_aws_credentials_are_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    with pytest.raises(StoreAccessError, match="PartialCredentialsError"):
        Signer("eu-west-1").headers("GET", "https://a/", None)


@pytest.mark.long
def test_unknown_aws_profile_is_named() -> None:
    with pytest.raises(SettingsError) as caught:
        Signer("eu-west-1", profile="nobody").headers("GET", "https://a/", None)
    assert str(caught.value) == Mentions("nobody ... aws configure list-profiles")


def test_missing_botocore_exits_with_2_and_install_hint(monkeypatch: pytest.MonkeyPatch) -> None:
    found = importlib.import_module

    def absent(name: str) -> ModuleType:
        if name.startswith("botocore"):
            raise ModuleNotFoundError(name)
        return found(name)

    monkeypatch.setattr(importlib, "import_module", absent)
    with serving(OK) as store, pytest.raises(SettingsError) as caught:
        ask(store, Access(sigv4_region="eu-west-1"))
    assert str(caught.value) == Mentions("botocore ... pip install '.[aws]' ... pipx install --force '.[aws]'")
    assert caught.value.exit_code == 2
    assert store.requests == []


def test_debug_log_has_no_session_token(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    monkeypatch.setenv("AWS_SESSION_TOKEN", "session-token-1")
    caplog.set_level(logging.DEBUG)
    Signer("eu-west-1").headers("GET", "https://a/", None)
    assert "session-token-1" not in caplog.text
