"""The shadow queue against the gauges, counters and verbose log of real operators."""

import gzip
from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import cache, partial
from operator import itemgetter
from pathlib import Path
from typing import Final

import pytest

from advisor.model.inputs.source_data import LogRecord
from advisor.sidecar.log.log_reader import QueueContent, is_queue_content, queue_content
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.sources.logs.operator_log import LogParser
from fakes.paths import ROOT, shared_recordings
from fakes.sidecar.replay import DepthRow, Replay, WaitRow, replay

REFERENCE: Final = ("restart-resync", "saturated-one-worker", "verbose-log")
"""Recordings that must meet the promised tolerances."""
OTHERS: Final = (
    "after-ten-workers",
    "api-server-overloaded-429",
    "api-server-slow",
    "cpu-limited",
    "cpu-limited-classic-queue",
    "errors-quota-refused",
    "expectation-blocked",
    "healthy-steady",
    "hot-key-annotation-writer",
    "hot-key-big-scale-up",
    "over-provisioned",
    "pods-stay-pending",
    "retry-bucket-classic-queue",
    "saturated-classic-queue",
    "services-polling",
    "slow-dashboard",
    "throttled-classic-queue",
    "throttled-client",
    "throttled-one-worker",
    "write-conflicts",
    *(f"{name}-1.8.0" for name in ("api-server-slow", "cpu-limited", "errors-quota-refused", "healthy-steady")),
    *(f"{name}-1.8.0" for name in ("hot-key-annotation-writer", "restart-resync", "saturated-one-worker")),
    *(f"{name}-1.8.0" for name in ("slow-dashboard", "throttled-client")),
)
SMALL: Final = (
    ROOT / "advisor" / "examples" / "saturated-one-worker",
    ROOT / "tests" / "data" / "recordings" / "throttled-one-worker",
    ROOT / "tests" / "data" / "recordings" / "hot-key-big-scale-up",
    ROOT / "tests" / "data" / "recordings" / "verbose-log",
)
"""Recordings that are in the repository."""
COUNT_TOLERANCE: Final = 0.05
DEPTH_TOLERANCE: Final = 0.1
WAIT_TOLERANCE: Final = 0.1
OTHERS_WAIT_TOLERANCE: Final = 0.15
MIN_PEAK_DEPTH: Final = 10
"""Minimum peak of ready keys for a comparison of depths."""
MIN_WAIT_SECONDS: Final = 0.5
"""Minimum mean wait for a comparison of waits."""
NEAR_SECONDS: Final = 0.05
"""Allowed time offset between two sources that report the same event."""
TICK_SECONDS: Final = 0.001
"""The log's times are cut to milliseconds."""

replayed: Final = cache(replay)


def depth_errors(result: Replay) -> dict[tuple[str, str], tuple[float, float]]:
    """Return peak depth and mean shadow error by backlogged controller and priority."""
    rows: defaultdict[tuple[str, str], list[DepthRow]] = defaultdict(list)
    for row in result.depths:
        rows[row.controller, row.priority].append(row)
    found = {
        which: (max(pair.own for pair in depths), sum(abs(pair.own - pair.shadow) for pair in depths) / len(depths))
        for which, depths in rows.items()
    }
    return {which: (peak, error) for which, (peak, error) in found.items() if peak >= MIN_PEAK_DEPTH}


def wait_totals(result: Replay) -> dict[str, WaitRow]:
    """Return each active controller's counter increases from first to last scrape."""
    rows: defaultdict[str, list[WaitRow]] = defaultdict(list)
    for row in result.waits:
        rows[row.controller].append(row)
    totals = {
        name: WaitRow(
            last.time,
            name,
            last.own_reconciles - first.own_reconciles,
            last.own_seconds - first.own_seconds,
            last.reconciles - first.reconciles,
            last.seconds - first.seconds,
        )
        for name, (first, *_, last) in rows.items()
    }
    return {name: row for name, row in totals.items() if row.own_reconciles or row.reconciles}


def check_counts(result: Replay) -> None:
    """Assert that the shadow's reconcile count matches the operator's."""
    totals = wait_totals(result)
    assert totals
    for name, row in totals.items():
        assert row.reconciles == pytest.approx(row.own_reconciles, rel=COUNT_TOLERANCE), name


def check_depths(result: Replay, *, has_queue: bool) -> None:
    """Assert that the shadow's depth by priority matches the operator's gauge."""
    found = depth_errors(result)
    assert bool(found) is has_queue
    for which, (peak, error) in found.items():
        assert error <= DEPTH_TOLERANCE * peak, which


def check_waits(result: Replay, tolerance: float) -> None:
    """Assert that the shadow's mean wait matches the operator's, unless negligible."""
    for name, row in wait_totals(result).items():
        own = row.own_seconds / max(row.own_reconciles, 1)
        if own > MIN_WAIT_SECONDS:
            assert row.seconds / row.reconciles == pytest.approx(own, rel=tolerance), name


QUEUELESS: Final = frozenset(
    {"healthy-steady", "hot-key-annotation-writer", "hot-key-big-scale-up", "over-provisioned", "pods-stay-pending"}
    | {"expectation-blocked"}
)
"""Recordings without ten ready keys of one priority at any scrape after the objects were listed."""


@pytest.mark.untraced
class TestRecordings:
    """All recordings with a log."""

    def test_every_recording_with_a_log_is_replayed(self, shared: Path) -> None:
        with_log = {
            name for name, recording in shared_recordings(shared).items() if (recording / "operator.log.gz").is_file()
        }
        assert with_log == {*REFERENCE, *OTHERS}

    @pytest.mark.parametrize("name", REFERENCE + OTHERS)
    @pytest.mark.long
    def test_reconcile_count_matches_the_operator(self, shared: Path, name: str) -> None:
        check_counts(replayed(shared_recordings(shared)[name]))

    @pytest.mark.parametrize("name", REFERENCE + OTHERS)
    @pytest.mark.long
    def test_depth_by_priority_matches_the_operator(self, shared: Path, name: str) -> None:
        check_depths(replayed(shared_recordings(shared)[name]), has_queue=name.removesuffix("-1.8.0") not in QUEUELESS)

    @pytest.mark.parametrize("name", REFERENCE)
    @pytest.mark.long
    def test_mean_wait_is_within_10_percent(self, shared: Path, name: str) -> None:
        result = replayed(shared_recordings(shared)[name])
        (row,) = wait_totals(result).values()
        assert row.own_seconds / row.own_reconciles > MIN_WAIT_SECONDS
        check_waits(result, WAIT_TOLERANCE)

    @pytest.mark.parametrize("name", OTHERS)
    @pytest.mark.long
    def test_mean_wait_of_other_recordings_is_within_15_percent(self, shared: Path, name: str) -> None:
        check_waits(replayed(shared_recordings(shared)[name]), OTHERS_WAIT_TOLERANCE)


class TestSmallRecordings:
    """The same checks on the recordings in the repository."""

    @pytest.mark.parametrize("folder", SMALL, ids=lambda path: path.name)
    @pytest.mark.long_except("hot-key-big-scale-up")
    def test_counts_depths_and_waits_match_the_operator(self, folder: Path) -> None:
        result = replayed(folder)
        check_counts(result)
        check_depths(result, has_queue=folder.name.removesuffix("-1.8.0") not in QUEUELESS)
        check_waits(result, WAIT_TOLERANCE)

    def test_depth_is_not_compared_before_the_first_list(self) -> None:
        result = replayed(ROOT / "tests" / "data" / "recordings" / "hot-key-big-scale-up")
        first = min(row.time for row in result.waits)
        assert first not in {row.time for row in result.depths}
        assert first + 5 > min(row.time for row in result.depths)


def verbose_lines(folder: Path) -> list[bytes]:
    with gzip.open(folder / "operator.stdout.log.gz") as file:
        return file.read().splitlines()


def info_records(folder: Path) -> list[LogRecord]:
    """Parse the log file, or else the verbose stream without debug levels."""
    path = folder / "operator.log.gz"
    if path.is_file():
        with gzip.open(path) as file:
            lines = file.read().splitlines()
    else:
        lines = [
            line for line in verbose_lines(folder) if not line.startswith((b'{"level":"Level(', b'{"level":"debug"'))
        ]
    return list(LogParser().records(lines))


def sum_by_key(result: Replay) -> tuple[Counter[str], Counter[str]]:
    """Return reconcile counts and total milliseconds by RayCluster key."""
    counts, milliseconds = Counter[str](), Counter[str]()
    for event, _ in result.ended:
        assert event.began.controller == "raycluster"
        counts[event.began.key] += 1
        milliseconds[event.began.key] += round((event.time - event.began.time) * 1000)
    return counts, milliseconds


@pytest.fixture(scope="module", params=["small", "shared"])
def verbose(request: pytest.FixtureRequest, data: Path) -> Path:
    """The recording with a verbose log: the repository's excerpt, then the whole."""
    root: Path = data if request.param == "small" else request.getfixturevalue("shared")
    return root / "recordings" / "verbose-log"


@pytest.fixture
def exact(verbose: Path) -> Replay:
    """A replay of the verbose stream."""
    return replayed(verbose)


@pytest.fixture(scope="module")
def bounded(verbose: Path) -> Replay:
    """A replay of the info-level log."""
    return replay(verbose, log=info_records(verbose))


class TestInfoLevel:
    """Per-key figures from the info-level log, against the verbose stream's markers."""

    def test_only_the_verbose_stream_is_exact(self, exact: Replay, bounded: Replay) -> None:
        assert {event.exact for event, _ in exact.ended} == {True}
        assert {event.exact for event, _ in bounded.ended} == {False}
        assert len(exact.ended) > 100

    def test_reconciles_by_key_match_the_verbose_log(self, exact: Replay, bounded: Replay) -> None:
        (wanted, _), (found, _) = sum_by_key(exact), sum_by_key(bounded)
        assert found.keys() == wanted.keys()
        for key, number in wanted.items():
            assert found[key] == pytest.approx(number, rel=COUNT_TOLERANCE), key

    def test_busy_time_by_key_is_within_its_bounds(self, exact: Replay, bounded: Replay) -> None:
        (counts, wanted), (_, found) = sum_by_key(exact), sum_by_key(bounded)
        unattributed = bounded.accounting["raycluster"].unattributed_seconds
        assert unattributed is not None
        assert unattributed > 0.0
        for key, milliseconds in wanted.items():
            rounding = counts[key] * TICK_SECONDS
            lower, real = found[key] / 1000, milliseconds / 1000
            assert lower <= real + rounding, key
            assert real <= lower + unattributed + rounding, key
        assert sum(found.values()) < sum(wanted.values())

    def test_exact_times_leave_nothing_unattributed(self, exact: Replay) -> None:
        (counts, _), unattributed = sum_by_key(exact), exact.accounting["raycluster"].unattributed_seconds
        assert unattributed is not None
        assert unattributed <= sum(counts.values()) * TICK_SECONDS

    def test_log_file_alone_gives_depths_and_waits(self, bounded: Replay) -> None:
        check_counts(bounded)
        check_depths(bounded, has_queue=True)
        check_waits(bounded, WAIT_TOLERANCE)


Ready = dict[str, int]


def ready_keys(correlator: EventCorrelator, controller: str) -> Ready:
    return {record.key: record.priority for record in correlator.controller(controller)._queue.ready()}


def read_queue_dumps(folder: Path) -> Iterator[QueueContent]:
    """Yield the queue dumps of the verbose stream."""
    for line in verbose_lines(folder):
        if is_queue_content(line):
            found = queue_content(line)
            assert found is not None
            yield found


class TestQueueContent:
    """The shadow's keys, against the queue dumps of the verbose log."""

    @pytest.mark.long
    def test_ready_keys_match_the_queue_dump(self, verbose: Path) -> None:
        received = list(read_queue_dumps(verbose))
        around: defaultdict[int, list[Ready]] = defaultdict(list)

        def look(number: int, correlator: EventCorrelator) -> None:
            around[number].append(ready_keys(correlator, received[number].controller))

        offsets = (-NEAR_SECONDS, 0.0, NEAR_SECONDS)
        looks = [
            (dump.time + offset, partial(look, number)) for offset in offsets for number, dump in enumerate(received)
        ]
        replay(verbose, looks=sorted(looks, key=itemgetter(0)))
        assert [len(views) for views in around.values()] == [3] * len(received)
        assert max(sum(item.ready_at is None for item in dump.items) for dump in received) > 50
        for number, queue_dump in enumerate(received):
            wanted = {item.key: item.priority for item in queue_dump.items if item.ready_at is None}
            for key in {key for ready in around[number] for key in ready} | wanted.keys():
                assert wanted.get(key) in [ready.get(key) for ready in around[number]], key

    @pytest.mark.long
    def test_waiting_keys_match_the_queue_dump(self, verbose: Path) -> None:
        received = list(read_queue_dumps(verbose))
        found = 0

        def look(content: QueueContent, correlator: EventCorrelator) -> None:
            nonlocal found
            queue = correlator.controller(content.controller)._queue
            for item in content.items:
                if item.ready_at is not None:
                    found += 1
                    due_ns = queue.waits_until_ns(item.key)
                    assert due_ns is not None
                    assert due_ns / 1e9 == pytest.approx(item.ready_at, abs=0.005)
                    assert queue.pending_priority(item.key) == item.priority

        replay(verbose, looks=[(dump.time, partial(look, dump)) for dump in received])
        assert found == 8

    @pytest.mark.long
    def test_shadow_equals_the_dump_after_taking_it_over(self, verbose: Path) -> None:
        found: list[tuple[Ready, Ready]] = []

        def take_over(dump: QueueContent, correlator: EventCorrelator) -> None:
            correlator.content(dump)
            wanted = {item.key: item.priority for item in dump.items if item.ready_at is None}
            found.append((ready_keys(correlator, dump.controller), wanted))

        replay(verbose, looks=[(content.time, partial(take_over, content)) for content in read_queue_dumps(verbose)])
        assert found
        assert all(mine == wanted for mine, wanted in found)
