"""Time and size of an operator's pages with a full history.

``python -m benchmarks.pages [DAYS [FILE]]``: 14 days with 100,000 requests and four incidents a day, and a sidecar
whose top keys keep changing. FILE keeps the history for the next run. A page is timed when it is loaded again,
and on a first visit, with nothing of the time range in a cache. The baseline is the page About, which reads no
history. Sizes are uncompressed, and include scripts and style sheets.
"""

import re
import sys
import tempfile
import time
from pathlib import Path
from statistics import quantiles

from flask.testing import FlaskClient

from advisor.model.finding import FindingCode, Severity
from advisor.model.signal import Window
from advisor.service.state.load_history import LoadHistory
from advisor.service.store.retention import DAY, HOUR
from advisor.service.store.store import Store
from fakes.service.drawn_history import add_recommendation, add_requests, add_samples, explain_incidents
from fakes.service.running_service import NOW, World

_NAME = "prod"
_REQUESTS_PER_DAY = 100_000
_RUNS = 40
_PATHS = (
    "/about",
    "/",
    *(f"/{page}/{_NAME}?window={window}" for page in ("operators", "queues") for window in ("1h", "24h", "14d")),
    f"/incidents?operator={_NAME}",
    "/incidents/1",
    f"/advisory/{_NAME}",
)


def fill_history(world: World, days: float) -> None:
    """Write some full days of one operator."""
    window, store = Window(NOW - days * DAY, NOW), world.store
    begins = range(int(window.start + HOUR), int(NOW - HOUR), int(6 * HOUR))
    outages = [Window(begin, begin + 480.0) for begin in begins]
    add_requests(store, _NAME, window, outages, pause_seconds=DAY / _REQUESTS_PER_DAY)
    explain_incidents(store, _NAME)
    add_samples(store, _NAME, window, hot_since=NOW - HOUR / 2.0)
    for age_seconds in reversed(range(0, int(window.seconds), 300)):
        if age_seconds < store.retention.each_report_seconds or age_seconds % HOUR == 0:
            world.analysed(_NAME, NOW - age_seconds, severity=Severity.INFO, finding=FindingCode.HEALTHY)
    add_recommendation(world, _NAME)
    store.add_change(_NAME, NOW - window.seconds / 2.0, "concurrency", 2.0, 1.0)
    LoadHistory(store, lambda: NOW).summarise()
    store.prune(NOW)


def _measure_p95_ms(world: World, client: FlaskClient, path: str, *, is_first: bool) -> float:
    times = []
    for _ in range(_RUNS):
        world.now -= 0.001 if is_first else 0.0  # a clock that goes back empties the cache
        start = time.perf_counter()
        client.get(path)
        times.append(1000.0 * (time.perf_counter() - start))
    return quantiles(times, n=20)[-1]


def main(days: float, file: Path) -> None:
    """Print a line for each page."""
    with Store.open(file, now=NOW) as store:
        world = World(store=store, kind="sidecar", now=NOW + 5.0)
        if not store.operators():
            fill_history(world, days)
        client, baseline_ms = world.client(), 0.0
        for path in _PATHS:
            answer = client.get(path)
            assert answer.status == "200 OK", path
            files = [answer, *map(client.get, re.findall(r'"(/assets/[^"]+)"', answer.text))]
            again_ms, first_ms = (_measure_p95_ms(world, client, path, is_first=first) for first in (False, True))
            baseline_ms, size_bytes = baseline_ms or first_ms, sum(len(part.data) for part in files)
            sys.stdout.write(
                f"{path:28} p95 {again_ms:5.1f} ms, first visit {first_ms:5.1f} ms "
                f"({first_ms / baseline_ms:3.0f} times the baseline), {size_bytes / 1e3:3.0f} kB\n"
            )


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        main(
            float(sys.argv[1]) if sys.argv[1:] else 14.0, Path(sys.argv[2] if sys.argv[2:] else f"{folder}/history.db")
        )
