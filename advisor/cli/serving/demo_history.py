"""The demo's stored history: what the real service read and concluded while it watched the simulated operators.

Analysing that past takes minutes, so `make demo-history` does it once. The file has a line of JSON for each `Step`.
The demo moves the steps to the present, and gives them to its own record and store. Those then find the incidents and
judge the changes as usual. The file is part of the program, and is no format that users store.
"""

import lzma
import re
import threading
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cache
from importlib.resources import files
from typing import Final

import msgspec

from advisor.analysis.comparing.blame import Installation
from advisor.analysis.standing.collecting import Standing
from advisor.model.report import Report
from advisor.service.scheduling.analysis_task import AnalysisResult, AnalysisTask
from advisor.service.scheduling.targets import OperatorTarget
from advisor.service.state.object_index import ObjectList
from advisor.sources.metrics.exposition_parser import Sample
from advisor.sources.recordings.sidecar import RecentRequests

HISTORY_NAME: Final = "history.jsonl.xz"
STORED_START: Final = 1_767_225_600
"""The Unix time at which the stored story begins: 2026-01-01 00:00 UTC."""
_UNIX_SECONDS: Final = re.compile(r"17672\d{5}(?<![\d.]\d{10})(?!\d)")
"""The whole seconds of a time within some hours of `STORED_START`."""
_WRITTEN_TIMES: Final = re.compile(r"\d\d(?:\d\d-\d\d-\d\d(?:[T ]\d\d:\d\d)?|:\d\d(?=(?::\d\d)? UTC))")
"""A date, a date with a time, or a time of day in a sentence; each without its seconds."""


class StoredResult(msgspec.Struct, frozen=True):
    """An `AnalysisResult` whose snapshot is text, so that the times in the snapshot are moved too."""

    report: Report
    objects: ObjectList | None
    installation: Installation
    snapshot: str
    missing: str
    standing: Standing | None


class Step(msgspec.Struct, omit_defaults=True):
    """What the service got from one operator at one Unix time: a scrape, and perhaps requests and analyses."""

    operator: str
    time: float
    samples: list[Sample]
    requests: RecentRequests | None = None
    quick: StoredResult | None = None  # the analysis with which the record explained a turn of an incident
    regular: StoredResult | None = None


@dataclass(frozen=True, kw_only=True)
class StoredTarget(OperatorTarget):
    """An operator whose requests and analyses come from a step of the history."""

    step: Step

    def read_requests(self, since: float) -> RecentRequests | None:
        """Return the stored requests."""
        return self.step.requests

    def run_task(self, task: AnalysisTask, stop: threading.Event) -> AnalysisResult:
        """Return the stored result."""
        stored = self.step.quick if task.is_quick and self.step.quick else self.step.regular
        assert stored is not None
        objects = stored.objects or ObjectList.from_report(stored.report)
        snapshot = stored.snapshot.encode() or None
        return AnalysisResult(stored.report, objects, stored.installation, snapshot, stored.missing, stored.standing)


def read_history(minutes_later: int, addresses: Mapping[str, str]) -> Iterator[Step]:
    """Yield the steps in order of time, moved by whole minutes, and with an address for each of its stored names."""
    decoder = msgspec.json.Decoder(Step)
    lines = lzma.decompress(files("advisor.service.demo").joinpath(HISTORY_NAME).read_bytes()).splitlines()
    for line in lines:
        text = move_times(line.decode(), minutes_later)
        for name, address in addresses.items():
            text = text.replace(name, address)
        yield decoder.decode(text)


def move_times(text: str, minutes: int) -> str:
    """Move the Unix times and the written times of the history. Some of those lack seconds, hence whole minutes.

    >>> move_times('{"since":1767225610.5,"summary":"late since 00:00:10 UTC"}', 90)
    '{"since":1767231010.5,"summary":"late since 01:30:10 UTC"}'
    """
    text = _UNIX_SECONDS.sub(lambda match: str(int(match[0]) + 60 * minutes), text)
    return _WRITTEN_TIMES.sub(lambda match: _move_written(match[0], minutes), text)


@cache
def _move_written(written: str, minutes: int) -> str:
    shift = timedelta(minutes=minutes)
    if "-" not in written:
        return f"{datetime.fromisoformat(f'2026-01-01T{written}') + shift:%H:%M}"
    moved = datetime.fromisoformat(written) + shift
    return moved.isoformat("T" if "T" in written else " ")[: len(written)]
