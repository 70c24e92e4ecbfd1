"""Holds the watcher's figures by priority against a trace of the operator's own queue.

``python -m lab.shift.priorities [--sampled] [--scrape-seconds N] SHIFT...`` replays the inputs of each shift. Beside
them, ``queue-trace.txt`` has lines of Unix time, controller, event (start, ready, get or done), key and priority.
"""

import argparse
import json
import re
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec

from advisor.signals.samples import series_names as names
from lab.shift.inputs import LOG, SCRAPE_SECONDS, SCRAPES, WATCHES, LogLine, read_lines, read_log, read_scrapes
from lab.shift.replayed_sidecar import ReplayedSidecar

_HOLD_SECONDS: Final = 1.5
"""The watcher's figures are so far behind, because it sorts its inputs."""
_SAMPLED_AFTER: Final = 100
_LEVEL_AND_MESSAGE: Final = re.compile(rb'"level":"(\w+)".*?"msg":"([^"]*)"')

Row = tuple[str, str]
"""A controller and a priority label."""


@dataclass
class Figures:
    """What the workers of one controller did at one priority."""

    reconciles: float = 0.0
    waits: float = 0.0
    wait_seconds: float = 0.0
    busy_seconds: float = 0.0
    active_workers: float = 0.0

    @property
    def mean_wait_seconds(self) -> float:
        return self.wait_seconds / max(1.0, self.waits)


def read_trace(shift: Path, since: float, until: float) -> defaultdict[Row, Figures]:
    """Return the true figures for a watcher that is read between two Unix times."""
    rows: defaultdict[Row, Figures] = defaultdict(Figures)
    ready_at: dict[tuple[str, str], float] = {}
    taken: dict[tuple[str, str], tuple[str, float, float]] = {}
    for line in read_lines(shift / "queue-trace.txt"):
        stamp, controller, event, name, priority = line.decode().split()
        time, key = float(stamp), (controller, name)
        if event == "start":
            ready_at.clear()
            taken.clear()
        elif event == "ready":
            ready_at.setdefault(key, time)
        elif event == "get":
            taken[key] = priority, time, time - ready_at.pop(key, time)
        elif key in taken:
            priority, began, wait_seconds = taken.pop(key)
            if since <= began + _HOLD_SECONDS <= until:
                row = rows[controller, priority]
                row.reconciles += 1
                row.waits += 1
                row.wait_seconds += wait_seconds
                row.busy_seconds += time - began
                row.active_workers = row.busy_seconds / (until - since)
    return rows


def read_watcher(watcher: ReplayedSidecar, since: float, until: float) -> dict[Row, Figures]:
    """Return the figures in a watcher's metrics, which are read every second between two Unix times."""
    readings = [_read_metrics(watcher, since + second) for second in range(round(until - since) + 1)]
    first, last = readings[0], readings[-1]
    return {
        row: Figures(
            reconciles=values[names.RECONCILES] - first[row][names.RECONCILES],
            waits=values[names.WAIT_COUNT] - first[row][names.WAIT_COUNT],
            wait_seconds=values[names.WAIT_SUM] - first[row][names.WAIT_SUM],
            busy_seconds=values[names.BUSY] - first[row][names.BUSY],
            active_workers=sum(reading[row][names.ACTIVE] for reading in readings) / len(readings),
        )
        for row, values in last.items()
    }


def _read_metrics(watcher: ReplayedSidecar, now: float) -> defaultdict[Row, defaultdict[str, float]]:
    watcher.advance(now)
    values: defaultdict[Row, defaultdict[str, float]] = defaultdict(lambda: defaultdict(float))
    for sample in watcher.list_samples():
        if sample.name in names.PRIORITY_NAMES:
            values[sample.labels["controller"], sample.labels["priority"]][sample.name] += sample.value
    return values


def sample_log(lines: Iterable[LogLine]) -> Iterator[LogLine]:
    """Yield the lines that the operator's standard output keeps (uber-go/zap, zapcore/sampler.go)."""
    counters: dict[tuple[bytes, ...], tuple[float, int]] = {}
    for line in lines:
        match = _LEVEL_AND_MESSAGE.search(line.text)
        message = () if match is None else match.groups()
        reset_at, count = counters.get(message, (0.0, 0))
        if line.time >= reset_at:
            reset_at, count = line.time + 1.0, 0
        count += 1
        counters[message] = reset_at, count
        if count <= _SAMPLED_AFTER or count % _SAMPLED_AFTER == 0:
            yield line


def thin_inputs(inputs: Path, target: Path, *, is_sampled: bool, scrape_seconds: float) -> None:
    """Copy the inputs of a shift, with a sampled log or with fewer scrapes."""
    lines = sample_log(read_log(inputs)) if is_sampled else read_log(inputs)
    (target / LOG).write_bytes(b"".join(line.text + b"\n" for line in lines))
    scrapes = (scrape for scrape in read_scrapes(inputs) if scrape.target == "operator")
    kept = islice(scrapes, 0, None, max(1, round(scrape_seconds / SCRAPE_SECONDS)))
    (target / SCRAPES).write_bytes(msgspec.json.Encoder().encode_lines(list(kept)))
    (target / WATCHES).write_bytes(b"".join(read_lines(inputs / WATCHES)))


def _print_shift(shift: Path, *, is_sampled: bool, scrape_seconds: float) -> None:
    times = json.loads((shift / "shift.json").read_text(encoding="utf-8"))
    truth = read_trace(shift, times["start"], times["end"])
    with tempfile.TemporaryDirectory() as folder:
        thin_inputs(shift / "inputs", Path(folder), is_sampled=is_sampled, scrape_seconds=scrape_seconds)
        with closing(ReplayedSidecar(Path(folder))) as watcher:
            watched = read_watcher(watcher, times["start"], times["end"])
    sys.stdout.write(f"{shift.name}: reconciles, mean wait in seconds and active workers, each as true / watcher\n")
    for (controller, priority), seen in sorted(watched.items()):
        true = truth[controller, priority]
        sys.stdout.write(
            f"{controller:10} {priority:>7} {true.reconciles:7.0f} / {seen.reconciles:<7.0f}"
            f"{true.mean_wait_seconds:8.3f} / {seen.mean_wait_seconds:<8.3f}"
            f"{true.active_workers:7.3f} / {seen.active_workers:.3f}\n"
        )


def main() -> None:
    """Print the true figures of each shift beside the watcher's."""
    parser = argparse.ArgumentParser(prog="python -m lab.shift.priorities", description=__doc__)
    parser.add_argument("shifts", type=Path, nargs="+", metavar="SHIFT")
    parser.add_argument("--sampled", action="store_true", help="drop the lines that the standard output would lack")
    parser.add_argument("--scrape-seconds", type=float, default=SCRAPE_SECONDS, help="a multiple of 5")
    options = parser.parse_args()
    for shift in options.shifts:
        _print_shift(shift, is_sampled=options.sampled, scrape_seconds=options.scrape_seconds)


if __name__ == "__main__":
    main()
