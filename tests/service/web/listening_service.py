"""Runs the whole service on a loopback port, and sends requests to it."""

from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlencode, urlsplit

from advisor.service.configuration.settings import Config, load_config
from advisor.service.server import Advisor
from advisor.sources.metrics.scraping import Clock
from fakes.waiting import HANG_SECONDS
from tests.served import get as ask


def make_config(folder: Path, *urls: str, interval: str = "1s", **flags: str) -> Config:
    """Build a configuration that scrapes the URLs as ``op0``, ``op1``, and so on."""
    operators = [
        {"name": f"op{number}", "scrape": {"urls": [url], "interval": interval}} for number, url in enumerate(urls)
    ]
    given: dict[str, object] = {name.replace("__", "."): value for name, value in flags.items()}
    usual = {"listen.port": 0, "store.path": folder / "history.db", "schedule.interval": "1s"}
    return load_config(None, {}, {**usual, **given, "operators": operators})


@contextmanager
def run_service(config: Config, clock: Clock | None = None) -> Iterator[Advisor]:
    advisor = Advisor(config, clock)
    advisor.start()
    try:
        yield advisor
    finally:
        advisor.stop()


def get(advisor: Advisor, path: str, token: str = "") -> tuple[int, str]:
    """Return a page's status and text."""
    port = urlsplit(advisor.address).port
    assert port is not None
    return ask(port, path, {"Authorization": f"Bearer {token}"} if token else None)


def get_newest_report_id(advisor: Advisor, name: str = "op0") -> int:
    """Return the id of an operator's newest report, or 0."""
    status = advisor.store.status(name)
    return 0 if status is None or status.report is None else status.report.id


def send_request(
    advisor: Advisor, method: str, address: str, given: dict[str, str] | None = None
) -> tuple[int, str, str]:
    """Return a response's status, Location header and text."""
    found = urlsplit(advisor.address)
    connection = HTTPConnection(found.hostname or "", found.port, timeout=HANG_SECONDS)
    try:
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        connection.request(method, address, urlencode(given or {}), headers)
        response = connection.getresponse()
        return response.status, response.headers.get("Location", ""), response.read().decode()
    finally:
        connection.close()
