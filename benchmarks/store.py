"""Size of the history of twenty operators over thirty days, and the time to read the status of two hundred.

``python -m benchmarks.store [OPERATORS] [PERIOD_SECONDS]``. Operators share no data in the file, so the benchmark
writes two and scales the size to twenty; the argument 20 writes all. It writes what retention keeps: each analysis of
two days and one per hour before; a scrape every five seconds for three hours, every minute for three days, and every
ten minutes before. Reports and samples come from the recording in the package, with growing counters and changing
figures. The alternative is the same data in plain tables: documents and verdicts uncompressed, and eight bytes per
sample with time and number of its series.
"""

import random
import sys
import tempfile
import time as clock
from collections.abc import Iterator
from pathlib import Path

from advisor.analysis import Options, analyse
from advisor.analysis.fleet import summarise_report
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.results.fleet import FleetVerdict
from advisor.model.signal import Window
from advisor.report.rendering.json_report import render_json
from advisor.service.store.store import Store
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.recordings.recording import RecordingSource
from benchmarks.material import EXAMPLE

OPERATORS = 20
MEASURED = 2
PERIOD_SECONDS = 60.0
STATUSES = 200
BAR_BYTES = 500e6
START = 1_799_971_200.0
DAY = 86_400.0
_VACUUMS = 20
PLAIN_SAMPLE_BYTES = 8 + 8 + 4
_GROWING = ("_total", "_sum", "_count", "_bucket")
_Sample = tuple[str, tuple[tuple[str, str], ...], float]


class Scrapes:
    """An endless sequence of scrapes of one operator, made from the recording."""

    def __init__(self, series: list[Series]) -> None:
        self._series = [(member.name, tuple(sorted(member.labels.items())), member) for member in series]
        self._most = max(len(member) for member in series)

    def at(self, number: int) -> Iterator[_Sample]:
        """Yield the samples of a scrape by number. Counters keep growing when the recording repeats."""
        rounds, place = divmod(number, self._most)
        for name, labels, series in self._series:
            value = series.values[min(place, len(series) - 1)]
            grown = rounds * (series.values[-1] - series.values[0]) if name.endswith(_GROWING) else 0.0
            yield name, labels, value + grown


def analyses() -> list[tuple[FleetVerdict, bytes]]:
    """Return reports on parts of the recording with different lengths, so that figures change."""

    class Part(RecordingSource):
        """A recording that ends at a given time."""

        share = 1.0

        def series(self, selection: object) -> SeriesStore:
            whole = super().series(SELECTION)
            parts = []
            for member in whole:
                most = max(2, int(len(member) * self.share))
                parts.append(Series(member.name, member.labels, member.times[:most], member.values[:most]))
            return SeriesStore(parts, origin=whole.origin)

    made = []
    for step in range(12):
        part = Part(EXAMPLE)
        part.share = 0.45 + 0.05 * step
        report = analyse(part, Options())
        made.append((summarise_report(report), render_json(report).encode()))
    return made


def times_kept(now: float, period_seconds: float) -> tuple[list[float], list[tuple[float, float]]]:
    """Return the times of kept reports, and of kept scrapes with their interval."""
    hours = [now - 30 * DAY + hour * 3600 for hour in range(28 * 24)]
    reports = hours + [now - 2 * DAY + at * period_seconds for at in range(int(2 * DAY / period_seconds))]
    stretches = ((30 * DAY, 3 * DAY, 600.0), (3 * DAY, 3 * 3600.0, 60.0), (3 * 3600.0, 0.0, 5.0))
    scrapes = [
        (now - begin + at * pause, pause)
        for begin, end, pause in stretches
        for at in range(1, int((begin - end) / pause) + 1)
    ]
    return reports, scrapes


def fill(store: Store, operator: str, made: list[tuple[FleetVerdict, bytes]], period_seconds: float) -> int:
    """Write thirty days of one operator; return the size of the same data in plain tables."""
    source = list(RecordingSource(EXAMPLE).series(SELECTION))
    scrapes, noise = Scrapes(source), random.Random(operator)
    reports, sampled = times_kept(START, period_seconds)
    plain = 0
    for number, time in enumerate(reports):
        verdict, text = made[noise.randrange(len(made))]
        # Figures that no two reports have alike.
        marks = (f'"seconds": {noise.random() * 100:.4f}' for _ in range(40))
        document = text.replace(b"\n}", f',\n "made": [{{{"}, {".join(marks)}}}], "number": {number}}}'.encode())
        plain += len(document) + 600
        store.add_report(operator, time, verdict, document)
    for number, (time, _) in enumerate(sampled):
        store.add_samples(operator, time, scrapes.at(number))
    return plain + len(sampled) * len(source) * PLAIN_SAMPLE_BYTES


def main() -> None:
    """Write the history, prune it, and print size and times."""
    operators = int(sys.argv[1]) if len(sys.argv) > 1 else MEASURED
    period_seconds = float(sys.argv[2]) if len(sys.argv) > 2 else PERIOD_SECONDS
    made = analyses()
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "history.db"
        with Store.open(path, now=START) as store:
            begin = clock.perf_counter()
            plain = 0
            for number in range(operators):
                plain += fill(store, f"operator-{number}", made, period_seconds)
                store.prune(START)
            print(f"filled in {clock.perf_counter() - begin:.0f} s")
            for _ in range(_VACUUMS):
                store.prune(START)
        # Closed, so that no log of changes is beside the file: that one is as large for one operator as for many.
        size = path.stat().st_size
        print(f"{operators} operators, 30 days, an analysis in {period_seconds:.0f} s: {size:,} bytes", end="")
        print(f", for {OPERATORS}: {size * OPERATORS / operators / 1e6:.0f} MB of {BAR_BYTES / 1e6:.0f} MB")
        print(f"as a ratio to plain tables, {plain:,} bytes: {size / plain:.3f}")
        with Store.open(path, now=START) as store:
            for name, seconds in (("two hours", 7200.0), ("30 days", 30 * DAY)):
                begin = clock.perf_counter()
                series = store.series("operator-0", Window(START - seconds, START))
                taken = clock.perf_counter() - begin
                print(f"series of {name}: {sum(map(len, series)):,} samples in {taken * 1e3:.0f} ms")
            for number in range(STATUSES):
                for at in range(5):
                    store.add_report(f"other-{number}", START + at, *made[at])
            taken = min(_status_seconds(store) for _ in range(20))
            alone = min(_operators_seconds(store) for _ in range(20))
            print(f"statuses of {STATUSES + operators}: {taken * 1e3:.2f} ms, {taken / alone:.1f} x their names alone")


def _status_seconds(store: Store) -> float:
    begin = clock.perf_counter()
    store.statuses()
    return clock.perf_counter() - begin


def _operators_seconds(store: Store) -> float:
    begin = clock.perf_counter()
    store.operators()
    return clock.perf_counter() - begin


if __name__ == "__main__":
    main()
