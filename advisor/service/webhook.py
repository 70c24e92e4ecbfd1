"""Sends notices to a webhook, as JSON or in Slack's format, from a separate thread.

The URL is a secret: it is read from its file for each notice, and no error or log shows anything of it.
"""

import logging
import os
import ssl
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from http.client import HTTPException
from pathlib import Path
from typing import Final

import msgspec

from advisor.model.reason import Owner
from advisor.report.rendering.markup import printable
from advisor.service.configuration.settings import NotificationSettings
from advisor.service.state.notices import Notice, NoticeKind
from advisor.sources.net.backoff import Backoff, retry_after_seconds
from advisor.sources.net.failures import Hints, explain_failure
from advisor.sources.net.http_client import send_request
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import ProxyError, find_proxy
from advisor.sources.net.transport.deadline import Deadline

SCHEMA: Final = "kuberay-advisor/notices/v1"
_LOG: Final = logging.getLogger("advisor.web.webhook")
_MAX_WAITING: Final = 200
_MAX_SLACK_NOTICES: Final = 20
_MAX_SLACK_TEXT_LENGTH: Final = 600
_MAX_URL_BYTES: Final = 8192
_HEADERS: Final = {"Content-Type": "application/json", "User-Agent": "kuberay-advisor"}
_SUCCESS: Final = range(200, 300)
_RETRY_STATUSES: Final = frozenset({408, 425, 429, *range(500, 600)})
_JITTER: Final = (0.5, 1.5)

Body = Callable[[Sequence[Notice]], bytes]
"""Encodes notices as the body of one request."""


def make_json_body(notices: Sequence[Notice]) -> bytes:
    """Return ``{"schema": ..., "notices": [...]}``, each with the fields of `Notice`."""
    return msgspec.json.encode({"schema": SCHEMA, "notices": notices})


def make_slack_body(notices: Sequence[Notice]) -> bytes:
    """Return one message for all notices, in which nothing is a mention, link or format."""
    lines = [_slack_text(notice) for notice in notices[:_MAX_SLACK_NOTICES]]
    if len(notices) > _MAX_SLACK_NOTICES:
        lines.append(f"and {len(notices) - _MAX_SLACK_NOTICES} more")
    return msgspec.json.encode({"text": "\n".join(lines), "mrkdwn": False})


def _slack_text(notice: Notice) -> str:
    """Return state and impact, the affected objects, the next step and the link, each on its own lines."""
    severity = notice.severity.value.upper()
    states = {NoticeKind.NEW: severity, NoticeKind.WORSE: f"{severity} (worse)", NoticeKind.PAST: "OVER"}
    state = states.get(notice.kind, notice.kind.value.upper())
    summary = f"{notice.title}. {notice.summary}" if notice.kind is NoticeKind.RESOLVED else notice.summary
    lines = [
        f"{state} {_escape(notice.operator)}: {_escape(summary)}",
        notice.affected and f"Affected: {_escape(notice.affected)}",
        _describe_owner(notice),
        *(f"Do: {_escape(step)}" for step in notice.next_step.splitlines()),
        # Neither shortened nor joined, since a patch must stay valid.
        *(_escape_markup(printable(line)) for line in notice.patch.splitlines()),
        _escape(notice.link),
    ]
    return "\n".join(filter(None, lines))


def _describe_owner(notice: Notice) -> str:
    if notice.owner is Owner.PLATFORM:
        return "Owner: the platform"
    return _escape(f"Owner: the workload's team{' in ' * bool(notice.namespaces)}{', '.join(notice.namespaces)}")


def _escape(text: str) -> str:
    """Shorten and escape text for Slack's API."""
    plain = " ".join(printable(text).split())
    if len(plain) > _MAX_SLACK_TEXT_LENGTH:
        plain = f"{plain[: _MAX_SLACK_TEXT_LENGTH - 3]}..."
    return _escape_markup(plain)


def _escape_markup(text: str) -> str:
    return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


@dataclass(frozen=True, slots=True, kw_only=True)
class WebhookSettings:
    """One webhook; its URL is on the only line of a file.

    Each pause after a failed request is twice the one before, up to the longest, even if Retry-After is longer.
    """

    name: str
    url_file: Path
    body: Body = make_json_body
    use_proxy: bool = False
    timeout_seconds: float = 10.0
    attempts: int = 5
    first_pause_seconds: float = 1.0
    longest_pause_seconds: float = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class WebhookFigures:
    """Counts of notices; `last_error` is "" after a success."""

    sent: int = 0
    lost: int = 0
    waiting: int = 0
    last_error: str = ""


def make_webhooks(notify: NotificationSettings) -> tuple[WebhookSettings, ...]:
    """Return the configured webhooks."""
    named = (("webhook", notify.webhook_url_file, make_json_body), ("slack", notify.slack_url_file, make_slack_body))
    return tuple(
        WebhookSettings(name=name, url_file=file, body=body, use_proxy=notify.use_proxy)
        for name, file, body in named
        if file is not None
    )


class _RequestFailedError(Exception):
    """A request failed; the message shows nothing of the URL."""

    def __init__(self, message: str, *, is_final: bool = False, pause_seconds: float = 0.0) -> None:
        super().__init__(message)
        self.is_final = is_final
        self.pause_seconds = pause_seconds


class Webhook:
    """Sends notices one batch after the other; `random` spreads the pauses."""

    def __init__(self, settings: WebhookSettings, random: Callable[[], float]) -> None:
        self._settings = settings
        self._random = random
        self._lock = threading.Lock()
        self._waiting: deque[Notice] = deque()
        self._figures = WebhookFigures()
        self._stop = threading.Event()
        self._wake = threading.Event()
        self._thread = threading.Thread(target=self._run, name=f"webhook {settings.name}", daemon=True)

    @property
    def name(self) -> str:
        """Return its name for figures and logs."""
        return self._settings.name

    @property
    def figures(self) -> WebhookFigures:
        """Return a consistent copy of the figures."""
        with self._lock:
            return replace(self._figures, waiting=len(self._waiting))

    def start(self) -> None:
        """Start the thread that sends notices."""
        self._thread.start()

    def stop(self, seconds: float = 2.0) -> bool:
        """Stop, waiting at most `seconds`; return whether the thread has ended."""
        self._stop.set()
        self._wake.set()
        if self._thread.is_alive():
            self._thread.join(seconds)
        return not self._thread.is_alive()

    def rest(self) -> tuple[Notice, ...]:
        """Remove and return the notices that were not sent when it stopped."""
        with self._lock:
            unsent = tuple(self._waiting)
            self._waiting.clear()
        return unsent

    def send(self, notices: Iterable[Notice]) -> None:
        """Queue notices without waiting; if too many wait, the oldest are lost."""
        with self._lock:
            self._waiting.extend(notices)
            lost = max(0, len(self._waiting) - _MAX_WAITING)
            for _ in range(lost):
                self._waiting.popleft()
            self._figures = replace(self._figures, lost=self._figures.lost + lost)
        self._wake.set()

    def _run(self) -> None:
        """Send notices until stopped; body of the thread."""
        while not self._stop.is_set():
            self._wake.wait()
            self._wake.clear()
            with self._lock:
                batch = tuple(self._waiting)
                self._waiting.clear()
            if batch:
                self._deliver(batch)

    def _deliver(self, batch: Sequence[Notice]) -> None:
        """Send one batch, with retries after temporary errors, and count the result."""
        longest = self._settings.longest_pause_seconds
        backoff = Backoff(self._settings.first_pause_seconds, longest, _JITTER, self._random)
        for attempt in range(1, self._settings.attempts + 1):
            if self._stop.is_set():
                with self._lock:
                    self._waiting.extendleft(reversed(batch))
                return
            try:
                self._post(batch)
            except _RequestFailedError as error:
                is_last = error.is_final or attempt == self._settings.attempts
                self._count_failure(str(error), len(batch) if is_last else 0)
                if is_last:
                    return
                self._stop.wait(backoff.next_seconds(min(longest, error.pause_seconds)))
            else:
                with self._lock:
                    sent = self._figures.sent + len(batch)
                    self._figures = replace(self._figures, sent=sent, last_error="")
                return

    def _count_failure(self, error: str, lost: int) -> None:
        _LOG.warning("%s: %s%s", self.name, error, f"; {lost} notices are given up" if lost else "")
        with self._lock:
            self._figures = replace(self._figures, last_error=error, lost=self._figures.lost + lost)

    def _post(self, batch: Sequence[Notice]) -> None:
        """Send one request, or raise a _RequestFailedError."""
        settings = self._settings
        url = _read_url(settings.url_file)
        deadline = Deadline(time.monotonic, settings.timeout_seconds, settings.timeout_seconds)
        try:
            body = settings.body(batch)
            with send_request("POST", url, _HEADERS, deadline, body=body, use_proxy=settings.use_proxy) as response:
                status, retry_seconds = response.status, retry_after_seconds(response.headers.get("Retry-After")) or 0.0
        except ProxyError as error:
            failure = explain_failure(error, deadline, Hints(authority=""))
            raise _RequestFailedError(f"{failure.message}; {failure.hint}") from None
        except OSError as error:
            raise _RequestFailedError(_describe_network_error(error, url, settings)) from None
        except HTTPException as error:
            raise _RequestFailedError(f"no HTTP answer that can be read: {type(error).__name__}") from None
        except Exception as error:  # noqa: BLE001 - no error may end the sending thread
            raise _RequestFailedError(f"a fault of this program: {type(error).__name__}", is_final=True) from None
        if status not in _SUCCESS:
            note = "; redirects are not followed" if status in range(300, 400) else ""
            raise _RequestFailedError(
                f"status {status}{note}", is_final=status not in _RETRY_STATUSES, pause_seconds=retry_seconds
            )


def _describe_network_error(error: OSError, url: HttpUrl, settings: WebhookSettings) -> str:
    if isinstance(error, TimeoutError):
        text = f"no answer within {settings.timeout_seconds:g} s"
    else:
        # The message of a certificate error contains the host.
        reason = getattr(error, "reason", None) if isinstance(error, ssl.SSLError) else error.strerror
        text = f"no connection: {reason or type(error).__name__}"
    with suppress(ValueError):
        if not settings.use_proxy and find_proxy(url, os.environ) is not None:
            return f"{text}; to send through the proxy of the environment, set notify.use_proxy"
    return text


def _read_url(url_file: Path) -> HttpUrl:
    try:
        with url_file.open("rb") as file:
            text = file.read(_MAX_URL_BYTES + 1).strip().decode("ascii", "replace")
    except OSError as error:
        raise _RequestFailedError(f"the file {url_file} cannot be read: {error.strerror}") from None
    if len(text) <= _MAX_URL_BYTES:
        with suppress(ValueError):
            return HttpUrl.parse(text)
    raise _RequestFailedError(f"the file {url_file} holds no http or https URL on one line")
