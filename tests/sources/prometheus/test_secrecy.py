"""Secrets never appear in logs, errors or reprs."""

import base64
import io
import logging
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from advisor.errors import AdvisorError
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.http.credentials import Credentials, SentHeaders
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.secret import FixedSource, Secret
from fakes.http.servers import FastClock
from tests.sources.prometheus.stores import (
    AT,
    HTML,
    OK,
    UP,
    Behaviour,
    Handler,
    break_off,
    hang,
    refuse,
    reply,
    serving,
    vector,
)

SECRET = "S3cr3t-v4lue"
BASIC = base64.b64encode(f"me:{SECRET}".encode()).decode()
FORMS = (SECRET, BASIC)
LIMITS = Limits(attempts=2, silence_seconds=0.4, first_pause_seconds=0.001)


def write_secret(folder: Path) -> Path:
    path = folder / "secret"
    path.write_text(SECRET, encoding="utf-8")
    return path


WAYS: dict[str, Callable[[Path], Access]] = {
    "token": lambda _: Access(bearer_token=Secret(SECRET)),
    "token file": lambda folder: Access(bearer_token_file=write_secret(folder)),
    "command": lambda _: Access(token_command=("echo", SECRET)),
    "user": lambda _: Access(user="me", password=Secret(SECRET)),
    "password file": lambda folder: Access(user="me", password_file=write_secret(folder)),
    "header": lambda _: Access(headers={"X-Key": f"Key {SECRET}"}),
    "header file": lambda folder: Access(header_files={"X-Key": write_secret(folder)}),
    "url": lambda _: Access(),
}


def echo_credentials(status: int, kind: str) -> Behaviour:
    """Echo the request's credentials in the response."""

    def behave(handler: Handler) -> None:
        seen = handler.request_seen.headers
        text = f"you sent {seen.get('authorization')} and {seen.get('x-key')}"
        if kind == "error":
            refuse("bad_data", text, status)(handler)
        elif kind == "warning":
            vector(("up", "1"), warnings=[text])(handler)
        else:
            reply(text, status, kind)(handler)

    return behave


STORES: dict[str, Behaviour] = {
    "good": OK,
    "401": echo_credentials(401, "text/plain"),
    "403": echo_credentials(403, "application/json"),
    "500": echo_credentials(500, "text/plain"),
    "html": echo_credentials(200, HTML),
    "text": echo_credentials(200, "text/plain"),
    "error": echo_credentials(400, "error"),
    "warning": echo_credentials(200, "warning"),
    "json": echo_credentials(200, "application/json"),
    "cut": reply("{", Content_Length="99", Connection="close"),
    "break": break_off,
    "hang": hang,
    "redirect": reply("", 302, "", Location="http://elsewhere.example/"),
    "circle": reply("", 307, "", Location="/again"),
    "get": reply("", 405, ""),
}


@pytest.fixture
def log() -> Iterator[io.StringIO]:
    """Capture the logs of all libraries at DEBUG level."""
    stream = io.StringIO()
    handler = logging.StreamHandler(stream)
    root = logging.getLogger()
    before = root.level
    root.addHandler(handler)
    root.setLevel(logging.DEBUG)
    yield stream
    root.removeHandler(handler)
    root.setLevel(before)


def collect_error_texts(error: BaseException) -> Iterator[str]:
    """Yield every text in an error, its causes, contexts and attributes."""
    seen: set[int] = set()
    waiting: list[BaseException | None] = [error]
    while waiting:
        current = waiting.pop()
        if current is None or id(current) in seen:
            continue
        seen.add(id(current))
        waiting += [current.__cause__, current.__context__]
        yield from (str(current), repr(current), repr(current.args), repr(vars(current)))
        for member in vars(current).values():
            # Errors from requests hold the request, including its headers.
            yield repr(getattr(member, "headers", ""))
            yield repr(getattr(member, "body", ""))
    yield "".join(traceback.format_exception(error))


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("behaviour", STORES)
def test_no_log_or_error_contains_a_secret(way: str, behaviour: str, tmp_path: Path, log: io.StringIO) -> None:
    access = WAYS[way](tmp_path)
    texts = [repr(access), str(access)]
    with serving(STORES[behaviour]) as store:
        url = store.url.replace("//", f"//me:{SECRET}@") if way == "url" else store.url
        client = PrometheusClient(url, access, LIMITS)
        with client:
            try:
                texts.append(repr(client.instant(UP, AT)))
            except AdvisorError as error:
                texts += collect_error_texts(error)
            texts += [client.name, repr(client), str(client.costs), str(client.warnings), repr(vars(client))]
            texts += [repr(vars(part)) for part in vars(client).values() if hasattr(part, "__dict__")]
    sent = [f"{request.headers.get('authorization')} {request.headers.get('x-key')}" for request in store.requests]
    assert any(form in request for request in sent for form in FORMS)
    for text in (*texts, log.getvalue()):
        assert not any(form in text for form in FORMS)


@pytest.mark.parametrize("padding", [0, 100, 190, 290])
@pytest.mark.parametrize("status", [200, 401, 500])
def test_truncated_error_leaks_no_token_prefix(padding: int, status: int) -> None:
    token = "".join(f"{number:03}" for number in range(200))
    text = "x" * padding + token
    with serving(refuse("bad_data", text, status), reply(text, 500, "text/plain")) as store:
        client = PrometheusClient(store.url, Access(bearer_token=Secret(token)), LIMITS)
        with client, pytest.raises(AdvisorError) as caught:
            client.instant(UP, AT)
    assert token[:8] not in str(caught.value)


def test_secret_types_hide_their_value_when_printed() -> None:
    secret = Secret(SECRET)
    sent = SentHeaders({"Authorization": f"Bearer {SECRET}"}, (secret,))
    source = FixedSource(secret, "of the settings")
    texts = [repr(secret), str(secret), f"{secret}", f"{secret!r:>20}", "%s" % (secret,), repr([secret]), repr(sent)]  # noqa: UP031
    assert not any(SECRET in text for text in (*texts, repr(vars(source))))
    assert secret.reveal() == SECRET
    assert secret == Secret(SECRET)
    assert secret != SECRET
    assert len({secret, Secret(SECRET)}) == 1


def test_tenant_and_short_header_values_are_not_redacted() -> None:
    credentials = Credentials(Access(headers={"X-Team": "ray"}, tenant="ray-prod"), FastClock())
    credentials.headers("GET", "http://a/", None)
    assert credentials.redact("ray in ray-prod") == "ray in ray-prod"


def test_redaction_remembers_only_recent_secrets() -> None:
    count = 0

    class Counting(FixedSource):
        def current(self) -> Secret:
            nonlocal count
            count += 1
            return Secret(f"secret-{count}")

    credentials = Credentials(Access(bearer_token=Secret("x")), FastClock())
    credentials._parts = tuple(
        type(part)(part.header, part.what, Counting(Secret("x"), ""), part.make) for part in credentials._parts
    )
    for _ in range(200):
        with suppress(ValueError):
            credentials.headers("GET", "http://a/", None)
    assert credentials.redact("secret-200 secret-150 secret-1 ") == "*** *** secret-1 "
