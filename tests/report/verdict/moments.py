"""Collects what the service has rendered during a replayed shift or a story of the closed loop."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from typing import Any, Final

import httpx
import msgspec

from advisor.service.state.service_state import Service
from advisor.service.web.security import AccessPolicy
from benchmarks.regret.closed_loop import service as closed_loop
from benchmarks.regret.closed_loop.run import LIMIT_SECONDS, Reading
from benchmarks.regret.closed_loop.stories import draw_story
from fakes.service.running_service import make_app
from lab.shift.channels import Said
from lab.shift.orders import ORDER_SECONDS, read_pages

_ADDRESS: Final = "http://127.0.0.1:8091"
"""Only the Host header; the requests go to the application in this process."""


def format_notice(notice: Mapping[str, Any]) -> str:
    """Return the texts of a notice as a receiver shows them. The notice of an end shows no title."""
    title = "" if notice["kind"] in ("resolved", "past") else notice["title"]
    return f"Notice: {title}. {notice['summary']}\nDo: {notice['next_step']}"


def list_moments(statements: Iterable[Said]) -> Iterator[tuple[float, Mapping[str, str]]]:
    """Yield the texts of each reading and of each notice, with their Unix time."""
    for said in statements:
        if said.channel == "texts":
            yield said.time, said.body
        elif said.channel == "notice":
            yield said.time, {"notice": format_notice(said.body)}


def watch_closed_loop(seed: int) -> list[Said]:
    """Follow the advice during a drawn story, and return the pages of each minute and the notices."""
    said: list[Said] = []
    story = draw_story(seed)
    kind = "sidecar" if story.has_watcher else "scrape"

    # The benchmark caches its baselines by the source of its modules, so the pages are read from outside of them.
    class WatchedRun(closed_loop.ServedRun):
        def __init__(self) -> None:
            super().__init__(story)
            service = Service(self._store, tuple, self._clock.wall, lambda _: kind, reading=self._recorder.get_reading)
            transport = httpx.WSGITransport(make_app(service, AccessPolicy()))
            self._client = httpx.Client(transport=transport, base_url=_ADDRESS)

        def _read(self) -> Reading:
            earlier_count = len(self.notices)
            reading = super()._read()
            said.extend(Said(new.time, "", "notice", msgspec.to_builtins(new)) for new in self.notices[earlier_count:])
            if self.run.now % ORDER_SECONDS == 0:
                said.append(Said(self._clock.wall(), "", "texts", read_pages(self._client, closed_loop._OPERATOR)))
            return reading

    with closing(WatchedRun()) as served:
        served.follow_until(LIMIT_SECONDS)
    return said
