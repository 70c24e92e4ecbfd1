"""Scores the loops that the sidecar names against those that the driver provoked."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.inputs import read_log
from lab.shift.loops.cases import LOOPS

_LIMIT_SECONDS: Final = 180.0
_RECONCILE: Final = re.compile(r'\{"name":"([^"]+)","namespace":"([^"]+)"\},"reconcileID":"([^"]+)"')


class LoopScore(NamedTuple):
    """One provoked loop."""

    name: str
    named_seconds: float | None
    """From its begin until its object was first shown with the right driver."""
    drivers: list[str]
    rank: int
    """The baseline: its object's place by the number of reconciles, in its first three minutes."""

    @property
    def is_met(self) -> bool:
        return self.named_seconds is not None and self.named_seconds <= _LIMIT_SECONDS


def _get_path(labels: Mapping[str, str]) -> str:
    return f"{labels['object_namespace']}/{labels['object_name']}"


def list_false_loops(shift: Shift, statements: Iterable[Said]) -> list[str] | None:
    """Return the objects that were shown in a loop and had none; None if loops were not read."""
    listings = [said.body for said in statements if said.channel == "loops"]
    provoked = {path for happening in shift.happenings if happening.name in LOOPS for path in happening.mistaken}
    return sorted({_get_path(labels) for listing in listings for labels in listing} - provoked) if listings else None


def score_loops(shift: Shift, inputs: Path, statements: Sequence[Said]) -> Iterator[LoopScore]:
    shown = [(said.time, labels) for said in statements if said.channel == "loops" for labels in said.body]
    reconciles = {
        found[3]: (line.time, f"{found[2]}/{found[1]}")
        for line in read_log(inputs)
        if (found := _RECONCILE.search(line.text.decode()))
    }
    for loop in (happening for happening in shift.happenings if happening.name in LOOPS):
        (path,), words = loop.mistaken, LOOPS[loop.name].driver_words
        own = [(time - loop.since, labels["driver"]) for time, labels in shown if _get_path(labels) == path]
        named = min((seconds for seconds, driver in own if all(word in driver for word in words)), default=None)
        counts = Counter(key for time, key in reconciles.values() if 0.0 <= time - loop.since <= _LIMIT_SECONDS)
        rank = 1 + sum(count > counts[path] for count in counts.values())
        yield LoopScore(loop.name, named, sorted({driver for _, driver in own}), rank)


def format_loop_table(scores: Iterable[LoopScore]) -> Iterator[str]:
    yield "| loop | named with its driver after | drivers shown | baseline: place by reconciles |"
    yield "| --- " * 4 + "|"
    for score in sorted(scores):
        named = "never" if score.named_seconds is None else f"{score.named_seconds:.0f} s"
        mark = "" if score.is_met else " (missed)"
        yield f"| {score.name} | {named}{mark} | {'; '.join(score.drivers)} | {score.rank} |"
