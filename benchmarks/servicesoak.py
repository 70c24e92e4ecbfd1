"""24 hours of the service's schedule, history and notifications in one minute, to find what grows.

``python -m benchmarks.servicesoak [SECONDS]``. Scheduler, store and notifier of the service run with an accelerated
clock. Twenty operators are analysed every five minutes; reports are prepared, every tenth analysis fails, and findings
change. Retention is short, so that from a sixth of the day on as much is deleted as is added. The result is the ratio
of the end to a third of the day for memory, threads, open files, the history's file and the notifier's state.
"""

import itertools
import os
import random
import sys
import tempfile
import threading
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec

from advisor.analysis import Options, analyse
from advisor.errors import InputError
from advisor.model.finding import FindingCode
from advisor.model.report import Report
from advisor.service.configuration.settings import ScheduleSettings
from advisor.service.scheduling.scheduler import Scheduler
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import Notice, Notifier, NotifyRules
from advisor.service.store.retention import Retention
from advisor.service.store.store import Store
from advisor.sources.metrics.scraping import Clock
from advisor.sources.recordings.recording import RecordingSource
from benchmarks.material import EXAMPLE

DAY = 86_400.0
HOUR = 3600.0
SECONDS = 60.0
OPERATORS = 4
INTERVAL_SECONDS = 300.0
PRUNE_SECONDS = 1800.0
_FAILS = 0.1


class FastClock(Clock):
    """An accelerated clock."""

    def __init__(self, times: float) -> None:
        self._times = times
        self._began = time.monotonic()

    def monotonic(self) -> float:
        """Return accelerated monotonic seconds."""
        return (time.monotonic() - self._began) * self._times

    def wall(self) -> float:
        """Return an accelerated Unix time."""
        return 1_799_971_200.0 + self.monotonic()

    def pause(self, stop: threading.Event, seconds: float) -> bool:
        """Wait for a number of accelerated seconds."""
        return stop.wait(seconds / self._times)


class ReadyMade:
    """A target with prepared reports whose findings change, and with some failures."""

    limit_seconds = 3600.0
    retry_seconds = None

    def __init__(self, name: str, reports: Sequence[Report]) -> None:
        self.name = name
        self._reports = reports
        self._lot = random.Random(name)

    def analyse(self, stop: threading.Event) -> Report:
        """Return the next report.

        Raises:
            InputError: for every tenth analysis.
        """
        if self._lot.random() < _FAILS:
            raise InputError("no answer", where=self.name)
        return msgspec.structs.replace(self._lot.choice(self._reports), operator=self.name)


def ready_made() -> list[Report]:
    """Return reports on the recording, each with another first finding."""
    report = analyse(RecordingSource(EXAMPLE), Options())
    first = report.findings[0]
    return [
        msgspec.structs.replace(report, findings=(msgspec.structs.replace(first, code=code),))
        for code in itertools.islice(FindingCode, 6)
    ]


def size(store: Store, path: Path, notifier: Notifier) -> dict[str, float]:
    """Return the sizes that could grow."""
    statm = Path("/proc/self/statm").read_text(encoding="ascii").split()
    return {
        "resident MB": int(statm[1]) * os.sysconf("SC_PAGE_SIZE") / 1e6,
        "threads": threading.active_count(),
        "open files": len(os.listdir("/proc/self/fd")),
        "history MB": (path.stat().st_size + path.with_name(f"{path.name}-wal").stat().st_size) / 1e6,
        "reports": sum(len(store.reports(operator, limit=10_000)) for operator in store.operators()),
        "remembered": sum(map(len, notifier.known.values())),
    }


def main() -> None:
    """Run the day, measure after a third and at the end, and print the ratios."""
    seconds = float(sys.argv[1]) if len(sys.argv) > 1 else SECONDS
    reports = ready_made()
    clock = FastClock(DAY / seconds)
    sent: list[int] = []
    retention = Retention(each_report_seconds=2 * HOUR, reports_seconds=4 * HOUR, failures_seconds=4 * HOUR)
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "history.db"
        with Store.open(path, now=clock.wall(), retention=retention) as store:
            notifier = Notifier(NotifyRules(cooldown_seconds=HOUR))

            def send(notices: Sequence[Notice]) -> None:
                sent.append(len(notices))

            sink = StoreSink(store, notifier, send)
            rules = ScheduleSettings(interval_seconds=INTERVAL_SECONDS)
            scheduler = Scheduler(rules, sink, random.Random(2).random, clock)
            scheduler.replace([ReadyMade(f"operator-{number}", reports) for number in range(OPERATORS)])
            scheduler.start()
            third: dict[str, float] = {}
            never = threading.Event()
            while clock.monotonic() < DAY:
                clock.pause(never, PRUNE_SECONDS)
                store.prune(clock.wall())
                sink.forget()
                if not third and clock.monotonic() >= DAY / 3:
                    third = size(store, path, notifier)
            states = scheduler.states()
            scheduler.stop(30.0)
            last = size(store, path, notifier)
            newest = max(status.report.id for status in store.statuses() if status.report is not None)
    failures = sum(state.failures_total for state in states)
    wanted = OPERATORS * DAY / INTERVAL_SECONDS
    print(f"{newest} reports and {failures} failures in a day, {(newest + failures) / wanted:.2f} x the schedule's")
    print(f"{sum(sent)} notices; {sink.write_failures} not kept, {scheduler.sink_errors} errors")
    for name, value in last.items():
        print(f"{name:12s} {third[name]:8.1f} after a third, {value:8.1f} at the end: {value / third[name]:.2f} x")
    print(f"load of the machine {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")


if __name__ == "__main__":
    main()
