"""Authentication settings: valid combinations, and the headers that a store receives."""

import base64
from pathlib import Path
from typing import Any

import pytest

from advisor.errors import SettingsError, StoreAccessError
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.http.secret import Secret
from tests.messages import Mentions
from tests.sources.prometheus.stores import AT, OK, UP, ask, message, reply, serving

PATH = Path("/nowhere/file")
KEEP = " ... exclude each other"
HEADER = "header ... ASCII"


def encode_basic_auth(user: str, password: str) -> str:
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


class TestSettings:
    @pytest.mark.parametrize(
        ("settings", "text"),
        [
            (
                {"bearer_token": Secret("abc"), "user": "u", "password": Secret("p")},
                "bearer token ... user" + KEEP,
            ),
            (
                {"bearer_token_file": PATH, "token_command": ("a",), "sigv4_region": "eu-west-1"},
                "bearer token file ... token command ... AWS region" + KEEP,
            ),
            (
                {"bearer_token": Secret("abc"), "headers": {"authorization": "Bearer x"}},
                "bearer token ... Authorization" + KEEP,
            ),
            (
                {"user": "u", "password": Secret("p"), "password_file": PATH},
                "password ... password file ... exclude",
            ),
            ({"password_file": PATH}, "password ... needs ... user"),
            ({"user": "u"}, "user ... needs ... password"),
            (
                {"user": "a:b", "password": Secret("p")},
                "user ... colon",
            ),
            ({"client_key": PATH}, "client key ... client certificate"),
            ({"ca_file": PATH, "insecure": True}, "CA file ... not checked"),
            ({"sigv4_profile": "p"}, "AWS profile ... region"),
            ({"sigv4_region": "eu west"}, "AWS region ... eu-west-1"),
            ({"headers": {"X": "a\r\nb"}}, HEADER),
            ({"header_files": {"X y": PATH}}, HEADER),
            ({"tenant": "a\nb"}, HEADER),
            ({"tenant": "a", "headers": {"x-scope-orgid": "b"}}, "x-scope-orgid ... twice"),
            ({"headers": {"X-A": "b"}, "header_files": {"x-a": PATH}}, "x-a ... twice"),
            ({"headers": {"Content-Type": "text/plain"}}, "Content-Type"),
        ],
    )  # fmt: skip
    def test_conflicting_access_settings_exit_with_2(self, settings: dict[str, Any], text: str) -> None:
        with pytest.raises(SettingsError) as caught:
            Access(**settings)
        assert str(caught.value) == Mentions(text)
        assert caught.value.exit_code == 2

    @pytest.mark.parametrize(
        ("access", "text"),
        [
            (
                Access(user="u", password=Secret("p")),
                "URL ... user ... settings",
            ),
            (
                Access(bearer_token=Secret("t")),
                "bearer token ... user" + KEEP,
            ),
        ],
    )
    def test_user_in_url_conflicts_with_other_credentials_and_hides_password(self, access: Access, text: str) -> None:
        with pytest.raises(SettingsError) as caught:
            PrometheusClient("http://u:hidden@127.0.0.1:1", access)
        assert str(caught.value) == Mentions(text)
        assert "hidden" not in str(caught.value)

    def test_header_option_is_split_into_name_and_value(self) -> None:
        assert Access.header("X-Team:  ray ") == ("X-Team", "ray")
        with pytest.raises(ValueError, match="expected 'Name: value'"):
            Access.header("X-Team")

    def test_access_repr_hides_secrets(self) -> None:
        shown = repr(Access(user="me", password=Secret("pass-1"), headers={"X-Key": "key-1"}))
        assert "user='me'" in shown
        assert "pass-1" not in shown
        assert "key-1" not in shown
        assert "arg-1" not in repr(Access(token_command=("program", "arg-1")))


class TestCredentials:
    def test_no_credentials_are_sent_by_default(self) -> None:
        with serving(OK) as store:
            ask(store)
        headers = store.requests[0].headers
        assert "authorization" not in headers
        assert "cookie" not in headers
        assert headers["user-agent"] == "kuberay-advisor"
        assert headers["accept"] == "application/json"

    def test_bearer_token_is_sent_from_setting_or_file(self, tmp_path: Path) -> None:
        file = tmp_path / "token"
        file.write_text("from-file\n", encoding="utf-8")
        with serving(OK) as store:
            ask(store, Access(bearer_token=Secret("given")))
            ask(store, Access(bearer_token_file=file))
        assert [request.headers["authorization"] for request in store.requests] == ["Bearer given", "Bearer from-file"]

    def test_basic_auth_is_sent_from_setting_file_or_url(self, tmp_path: Path) -> None:
        file = tmp_path / "password"
        file.write_text("naïve pass\r\n", encoding="utf-8")
        with serving(OK) as store:
            ask(store, Access(user="me", password=Secret("p:w")))
            ask(store, Access(user="me", password_file=file))
            with PrometheusClient(store.url.replace("//", "//me%40x:p%2Fw@")) as client:
                client.instant(UP, AT)
                assert client.name == store.url
        assert [request.headers["authorization"] for request in store.requests] == [
            encode_basic_auth("me", "p:w"),
            encode_basic_auth("me", "naïve pass"),
            encode_basic_auth("me@x", "p/w"),
        ]

    def test_custom_headers_and_tenant_are_sent(self, tmp_path: Path) -> None:
        file = tmp_path / "key"
        file.write_text("k e y\n", encoding="utf-8")
        access = Access(headers={"X-Team": "ray"}, header_files={"X-Key": file}, tenant="team-a")
        with serving(OK) as store:
            ask(store, access)
        headers = store.requests[0].headers
        assert (headers["x-team"], headers["x-key"], headers["x-scope-orgid"]) == ("ray", "k e y", "team-a")

    def test_netrc_and_cookies_are_not_sent(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        netrc = tmp_path / ".netrc"
        netrc.write_text("machine 127.0.0.1 login a password b\n", encoding="utf-8")
        netrc.chmod(0o600)
        monkeypatch.setenv("NETRC", str(netrc))
        cookie = reply('{"status":"success","data":{"resultType":"vector","result":[]}}', Set_Cookie="a=b; Path=/")
        with serving(cookie) as store, PrometheusClient(store.url) as client:
            for _ in range(2):
                client.instant(UP, AT)
        assert not any({"authorization", "cookie"} & set(request.headers) for request in store.requests)


class TestRefused:
    def test_401_without_credentials_suggests_authentication(self) -> None:
        with serving(reply("denied", 401, "text/plain")) as store:
            assert message(store) == Mentions("STORE/api/v1/query ... 401 ... denied ... token ... password ... tenant")
        assert len(store.requests) == 1

    def test_refused_token_names_its_file_and_is_not_resent(self, tmp_path: Path) -> None:
        file = tmp_path / "token"
        file.write_text("stale-token", encoding="utf-8")
        with serving(reply("token stale-token has expired", 401, "text/plain")) as store:
            text = message(store, Access(bearer_token_file=file))
        assert text == Mentions(f"STORE/api/v1/query ... 401 ... {file} ... token *** has expired")
        assert "stale-token" not in text
        assert len(store.requests) == 1

    def test_refused_basic_auth_shows_user_but_not_password(self) -> None:
        access = Access(user="me", password=Secret("hidden"))
        with serving(reply(f"who is {encode_basic_auth('me', 'hidden')} or hidden", 401, "text/plain")) as store:
            text = message(store, access)
        assert text == Mentions("STORE/api/v1/query ... 401 ... password ... me ... who is Basic *** or ***")
        assert "hidden" not in text

    def test_403_names_the_credentials_and_is_not_retried(self) -> None:
        access = Access(bearer_token=Secret("abcdef"), tenant="a")
        with serving(reply('{"message": "no"}', 403)) as store:
            text = message(store, access)
        assert text == Mentions('STORE/api/v1/query ... 403 ... bearer token ... {"message": "no"}')
        assert "abcdef" not in text
        assert len(store.requests) == 1

    def test_html_body_of_401_is_left_out_of_the_error(self) -> None:
        with serving(reply("<html>log in</html>", 401, "text/html")) as store:
            assert "log in" not in message(store)

    @pytest.mark.parametrize(
        ("content", "text"),
        [
            (None, "No such file"),
            ("", "no token"),
            ("a\nb", "no token"),
            ("a b", "no token"),
            ("ä", "no token"),
        ],
    )
    def test_invalid_token_file_fails_before_any_request(self, content: str | None, text: str, tmp_path: Path) -> None:
        file = tmp_path / "token"
        if content is not None:
            file.write_text(content, encoding="utf-8")
        with serving(OK) as store, pytest.raises(StoreAccessError) as caught:
            ask(store, Access(bearer_token_file=file))
        assert (caught.value.where, caught.value.message) == (str(file), Mentions(text))
        assert caught.value.hint
        assert store.requests == []
