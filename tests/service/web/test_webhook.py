"""Webhook delivery, against real servers on loopback."""

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import msgspec
import pytest

from advisor.service.configuration.settings import load_config
from advisor.service.notifying.delivery import Sender
from advisor.service.notifying.slack import make_slack_body
from advisor.service.notifying.webhook import (
    SCHEMA,
    WebhookSettings,
    make_json_body,
    make_webhooks,
)
from advisor.service.state.notices import NoticeKind
from advisor.service.store.store import Store
from fakes.http.webhook_server import SECRET, Behaviour, Receiver, notice, serve_webhook, statuses
from fakes.ports import free_port
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions


def hang(receiver: Receiver) -> None:
    """Send nothing until the test ends."""
    receiver.server.released.wait()


def drip(receiver: Receiver) -> None:
    """Send a header one byte at a time."""
    receiver.wfile.write(b"HTTP/1.1 200 OK\r\nX-Long: ")
    while not receiver.server.released.wait(0.02):
        receiver.wfile.write(b"x")
        receiver.wfile.flush()


def send_invalid_http(receiver: Receiver) -> None:
    """Respond with invalid HTTP."""
    receiver.wfile.write(b"hello\r\n\r\n")


@contextmanager
def run_sender(url_file: Path, **settings: Any) -> Iterator[Sender]:
    """Run a sender with short retry pauses."""
    quick = {"first_pause_seconds": 0.01, "longest_pause_seconds": 0.1, "name": "webhook", "url_file": url_file}
    webhook = Sender(WebhookSettings(**{**quick, **settings}), Store.open(None, now=0.0), time.time, lambda: 0.5)
    webhook.start()
    try:
        yield webhook
    finally:
        assert webhook.stop(HANG_SECONDS)


@pytest.fixture(name="url_file")
def file_of_url(tmp_path: Path) -> Path:
    return tmp_path / "url"


def send_until_dropped(url_file: Path, lost: int = 1, **settings: Any) -> str:
    """Send notices until they are dropped; return the last error."""
    with run_sender(url_file, **settings) as webhook:
        webhook.send([notice()] * lost)
        until(lambda: webhook.figures.lost == lost)
        assert (webhook.figures.sent, webhook.figures.waiting) == (0, 0)
        return webhook.figures.last_error


def send_until_failed(url_file: Path, attempts: int, **settings: Any) -> str:
    """Send a notice until some requests have failed, after which it still waits; return the last error."""
    with run_sender(url_file, **settings) as webhook:
        webhook.send([notice()])
        until(lambda: webhook.figures.errors >= attempts)
        assert (webhook.figures.lost, webhook.figures.waiting) == (0, 1)
        return webhook.figures.last_error


def test_notices_are_posted_as_json(url_file: Path) -> None:
    with serve_webhook(statuses(204)) as hook, run_sender(url_file) as webhook:
        url_file.write_text(f"{hook.url}\n")
        webhook.send([notice(), notice("us", NoticeKind.RESOLVED)])
        until(lambda: webhook.figures.sent == 2)
        ((path, kind, body),) = hook.received
        assert (path, kind) == (f"/hooks/{SECRET}?key={SECRET}", "application/json")
        assert body["schema"] == SCHEMA
        assert [(entry["operator"], entry["kind"]) for entry in body["notices"]] == [("eu", "new"), ("us", "resolved")]
        assert body["notices"][0]["code"] == "workers-saturated"
        figures = webhook.figures
    assert (figures.lost, figures.last_error) == (0, "")


class TestProxy:
    def test_setting_sends_notices_through_the_proxy(self, url_file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        url = f"http://hooks.example/{SECRET}"
        url_file.write_text(url)
        environ = {"KUBERAY_ADVISOR_NOTIFY_SLACK_URL_FILE": str(url_file), "KUBERAY_ADVISOR_NOTIFY_USE_PROXY": "true"}
        (settings,) = make_webhooks(load_config(None, environ, {}).notify)
        with serve_webhook(statuses(200)) as proxy, run_sender(url_file, use_proxy=settings.use_proxy) as webhook:
            monkeypatch.setenv("HTTP_PROXY", f"127.0.0.1:{proxy.server_address[1]}")
            webhook.send([notice()])
            until(lambda: webhook.figures.sent == 1)
        assert proxy.received[0][0] == url

    def test_failure_without_the_setting_names_it(self, url_file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        url_file.write_text(f"http://no..host/{SECRET}")
        with serve_webhook(statuses(200)) as proxy:
            monkeypatch.setenv("HTTP_PROXY", f"127.0.0.1:{proxy.server_address[1]}")
            assert "notify.use_proxy" in send_until_failed(url_file, attempts=1)
        assert proxy.received == []

    @pytest.mark.parametrize("scheme", ["http", "ftp"])
    def test_failure_of_the_proxy_shows_no_secret(
        self, url_file: Path, monkeypatch: pytest.MonkeyPatch, scheme: str
    ) -> None:
        url_file.write_text(f"https://{SECRET}.example/{SECRET}")
        monkeypatch.setenv("HTTPS_PROXY", f"{scheme}://user:{SECRET}@127.0.0.1:{free_port()}")
        error = send_until_failed(url_file, attempts=1, use_proxy=True)
        assert "HTTPS_PROXY" in error
        assert SECRET.lower() not in error.lower()


def test_slack_message_escapes_names(url_file: Path) -> None:
    hostile = "<!channel> & <http://evil|ok>\n\u202eCRITICAL"
    with serve_webhook(statuses(200)) as hook, run_sender(url_file, body=make_slack_body) as webhook:
        url_file.write_text(hook.url)
        long = msgspec.structs.replace(notice(hostile, summary="Slow."), affected="x" * 5000)
        resolved = msgspec.structs.replace(notice("us", NoticeKind.RESOLVED, summary="Now OK."), title="It has ended")
        webhook.send([long, msgspec.structs.replace(resolved, next_step="Look.\nkubectl get pods", link="http://a/b")])
        until(lambda: webhook.figures.sent == 2)
        ((_, _, body),) = hook.received
    first, second, *rest = body["text"].splitlines()
    shown = "&lt;!channel&gt; &amp; &lt;http://evil|ok&gt; \ufffdCRITICAL"
    assert first == f"CRITICAL {shown}: Slow."
    assert len(second.removeprefix("Affected: ")) == 600
    assert rest == [
        "Owner: the platform",
        "RESOLVED us: Now OK. It has ended.",
        "Owner: the platform",
        "Do: Look.",
        "Do: kubectl get pods",
        "http://a/b",
    ]
    assert body["mrkdwn"] is False


def test_slack_message_is_capped_and_json_is_complete() -> None:
    notices = [notice(f"t{number}", NoticeKind.RESOLVED) for number in range(50)]
    lines = json.loads(make_slack_body(notices))["text"].splitlines()
    assert (len(lines), lines[-1]) == (41, "and 30 more")
    assert len(json.loads(make_json_body(notices))["notices"]) == 50


def test_503_and_429_are_retried(url_file: Path) -> None:
    with serve_webhook(statuses(503, 429, 200)) as hook, run_sender(url_file) as webhook:
        url_file.write_text(hook.url)
        webhook.send([notice()])
        until(lambda: webhook.figures.sent == 1)
        assert (webhook.figures.last_error, len(hook.received)) == ("", 3)


def test_retry_after_is_honoured_up_to_the_maximum(url_file: Path) -> None:
    with (
        serve_webhook(statuses(429, 200, Retry_After="3600")) as hook,
        run_sender(url_file, longest_pause_seconds=0.3) as webhook,
    ):
        url_file.write_text(hook.url)
        began = time.monotonic()
        webhook.send([notice()])
        until(lambda: webhook.figures.sent == 1)
        assert time.monotonic() - began >= 0.3
    with (
        serve_webhook(statuses(429, 200, Retry_After="Mon, 30 Nov 2026 09:00:00 GMT")) as hook,
        run_sender(url_file) as webhook,
    ):
        url_file.write_text(hook.url)
        webhook.send([notice()])
        until(lambda: webhook.figures.sent == 1)


def test_404_is_not_retried(url_file: Path) -> None:
    with serve_webhook(statuses(404)) as hook:
        url_file.write_text(hook.url)
        assert send_until_dropped(url_file, lost=2) == "status 404"
        assert len(hook.received) == 1


def test_redirects_are_not_followed(url_file: Path) -> None:
    with serve_webhook(statuses(302, Location="http://127.0.0.1:1/")) as hook:
        url_file.write_text(hook.url)
        assert send_until_dropped(url_file) == Mentions("status 302 ... redirects")


@pytest.mark.parametrize("behave", [hang, drip])
def test_silent_or_dripping_server_times_out(behave: Behaviour, url_file: Path) -> None:
    with serve_webhook(behave) as hook:
        url_file.write_text(hook.url)
        assert send_until_failed(url_file, timeout_seconds=0.2, attempts=2) == "no answer within 0.2 s"
        until(lambda: len(hook.received) >= 2)


def test_non_http_answer_is_reported(url_file: Path) -> None:
    with serve_webhook(send_invalid_http) as hook:
        url_file.write_text(hook.url)
        assert send_until_failed(url_file, attempts=1) == Mentions("no HTTP answer ... BadStatusLine")


def test_refused_connection_is_reported(url_file: Path) -> None:
    url_file.write_text(f"http://127.0.0.1:{free_port()}/{SECRET}")
    assert send_until_failed(url_file, attempts=2) == "no connection: Connection refused"


def test_https_to_plain_http_server_is_reported(url_file: Path) -> None:
    with serve_webhook(statuses(200)) as hook:
        url_file.write_text(hook.url.replace("http://", "https://"))
        assert send_until_failed(url_file, attempts=1).startswith("no connection: ")


@pytest.mark.parametrize(
    "text",
    ["", "ftp://x/y", "http://", "http://x:99999/", "http://x/ y", "http://x/\nhttp://y/", "http://x/" + "y" * 9000],
)
def test_invalid_url_file_is_named_without_its_content(text: str, url_file: Path) -> None:
    url_file.write_text(text)
    error = send_until_failed(url_file, attempts=1)
    assert error == Mentions(f"{url_file} ... http or https")
    assert SECRET not in error


def test_url_file_is_reread_on_each_attempt(url_file: Path) -> None:
    """A mounted secret may arrive late or change."""
    with (
        serve_webhook(statuses(200)) as hook,
        run_sender(url_file, longest_pause_seconds=0.02) as webhook,
    ):
        webhook.send([notice()])
        until(lambda: "No such file" in webhook.figures.last_error)
        url_file.write_text(hook.url)
        until(lambda: webhook.figures.sent == 1)


def test_logs_and_errors_hide_the_url(url_file: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(0)
    with serve_webhook(statuses(500)) as hook:
        url_file.write_text(hook.url)
        assert send_until_failed(url_file, attempts=3) == "status 500"
    assert Mentions("webhook ... status 500") in caplog.messages
    assert SECRET not in caplog.text


def test_a_malformed_answer_puts_no_url_in_the_log(url_file: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(0)

    def malform(receiver: Receiver) -> None:
        receiver.wfile.write(b"HTTP/1.1 500 Oops\r\nX: y\r\nno header\r\n\r\n")

    with serve_webhook(malform) as hook:
        url_file.write_text(hook.url)
        assert send_until_failed(url_file, attempts=1) == "status 500"
    assert SECRET not in caplog.text


def test_send_does_not_block_and_loses_nothing(url_file: Path) -> None:
    with serve_webhook(hang) as hook, run_sender(url_file, timeout_seconds=0.5) as webhook:
        url_file.write_text(hook.url)
        webhook.send([notice()])
        until(lambda: hook.received)
        webhook.send([notice()] * 300)
        assert (webhook.figures.waiting, webhook.figures.lost) == (301, 0)


def test_internal_error_is_reported_as_failure(url_file: Path) -> None:
    def faulty(_notices: object) -> bytes:
        raise ZeroDivisionError

    with serve_webhook(statuses(200)) as hook:
        url_file.write_text(hook.url)
        assert send_until_dropped(url_file, body=faulty) == Mentions("fault ... ZeroDivisionError")


def test_webhooks_are_made_from_configured_url_files() -> None:
    config = load_config(None, {}, {"notify.slack_url_file": "slack", "notify.webhook_url_file": "hook"})
    hook, slack = make_webhooks(config.notify)
    assert (hook.name, hook.url_file, hook.body) == ("webhook", Path("hook"), make_json_body)
    assert (slack.name, slack.url_file, slack.body) == ("slack", Path("slack"), make_slack_body)
    assert make_webhooks(load_config(None, {}, {}).notify) == ()


def test_stop_before_start_succeeds(url_file: Path) -> None:
    assert Sender(
        WebhookSettings(name="webhook", url_file=url_file), Store.open(None, now=0.0), time.time, lambda: 0.5
    ).stop()
