"""Start and cache sync of a controller's sources."""

import pytest

from advisor._legacy.event_sources import CACHE_SYNC_TIMEOUT_NS, Sources
from advisor.simulator.queueing.controller_loop import ControllerLoop, StartupError
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import IMMEDIATE

SECOND = 1_000_000_000


class Started(list[str]):
    """Names of the sources whose start was called."""

    def register(self, name: str, sources: Sources) -> None:
        """Register a source that records its name here when started."""
        sources.watch(name, lambda: self.append(name))


@pytest.fixture
def sources() -> Sources:
    """The sources of a controller with a 10 s sync timeout."""
    return Sources("raycluster", 10 * SECOND)


@pytest.fixture
def started(sources: Sources) -> Started:
    """Register two sources and record their starts."""
    names = Started()
    names.register("RayCluster", sources)
    names.register("Pod", sources)
    return names


def test_ct_13_sync_timeout_names_the_source(sources: Sources, started: Started) -> None:
    sources.start(SECOND)
    sources.synced("RayCluster")
    sources.started("Pod")
    assert sources.next_deadline_ns() == 11 * SECOND
    sources.tick(11 * SECOND - 1)
    with pytest.raises(StartupError, match=r"^raycluster: source Pod: .*cache"):
        sources.tick(11 * SECOND)
    assert (sources.is_synced, sources.next_deadline_ns()) == (False, None)


@pytest.mark.parametrize("id_", ["ct_14", "ct_16", "ct_31"])
def test_ct_14_16_31_blocking_start_times_out(sources: Sources, started: Started, id_: str) -> None:
    sources.start(0)
    with pytest.raises(StartupError, match=r"^raycluster: source RayCluster: .*block"):
        sources.tick(10 * SECOND)


def test_ct_15_cancelled_wait_is_no_error(sources: Sources, started: Started) -> None:
    sources.start(0)
    sources.cancel()
    sources.tick(100 * SECOND)
    assert (sources.is_synced, sources.next_deadline_ns()) == (False, None)


def test_ct_17_29_synced_sources_never_time_out(sources: Sources, started: Started) -> None:
    sources.start(0)
    for name in ("RayCluster", "Pod"):
        assert not sources.is_synced
        sources.started(name)
        sources.synced(name)
    assert (sources.is_synced, sources.next_deadline_ns()) == (True, None)
    sources.tick(1000 * SECOND)


def test_ct_18_no_reconcile_before_initial_list_is_queued(sources: Sources) -> None:
    queue = PriorityQueue()
    loop = ControllerLoop("raycluster", queue)
    sources.watch("RayCluster", lambda: None)
    sources.start(0)
    sources.started("RayCluster")
    for number in range(20):
        assert not sources.is_synced
        queue.add(number, IMMEDIATE, f"k{number}")
    assert not queue.handoffs
    sources.synced("RayCluster")
    assert sources.is_synced
    loop.start_workers(20)
    assert (len(queue), len(queue.handoffs)) == (19, 1)


def test_ct_23_second_start_is_rejected(sources: Sources, started: Started) -> None:
    sources.start(0)
    for _ in range(2):
        with pytest.raises(StartupError, match=r"^raycluster: .*once"):
            sources.start(SECOND)
    assert started == ["RayCluster", "Pod"]


def test_ct_25_empty_sources_are_synced_after_start(sources: Sources) -> None:
    assert not sources.is_synced
    sources.start(0)
    assert (sources.is_synced, sources.next_deadline_ns()) == (True, None)


@pytest.mark.parametrize("id_", ["ct_22", "ct_27"])
def test_ct_22_27_start_error_propagates_and_ends_wait(sources: Sources, started: Started, id_: str) -> None:
    def fail() -> None:
        raise OSError("no such kind")

    sources.watch("Broken", fail)
    with pytest.raises(OSError, match=r"^no such kind$"):
        sources.start(0)
    assert sources.next_deadline_ns() is None
    sources.tick(100 * SECOND)


def test_ct_28_sync_error_names_the_source_and_ends_wait(sources: Sources, started: Started) -> None:
    sources.start(0)
    with pytest.raises(StartupError, match=r"^raycluster: source Pod: connection refused$"):
        sources.failed("Pod", "connection refused")
    assert sources.next_deadline_ns() is None


@pytest.mark.parametrize("id_", ["ct_32", "wu_16"])
def test_ct_32_wu_16_each_source_starts_once(sources: Sources, started: Started, id_: str) -> None:
    for _ in range(5):
        sources.warm_up(0)
    sources.start(5 * SECOND)
    assert started == ["RayCluster", "Pod"]
    # The timeout counts from the first start.
    assert sources.next_deadline_ns() == 10 * SECOND


@pytest.mark.parametrize("id_", ["ct_34", "wu_17"])
def test_ct_34_wu_17_later_watches_start_immediately(sources: Sources, started: Started, id_: str) -> None:
    assert sources.held == 2
    sources.warm_up(0)
    assert sources.held == 0
    sources.synced("RayCluster")
    sources.synced("Pod")
    started.register("Service", sources)
    assert started == ["RayCluster", "Pod", "Service"]
    assert (sources.is_synced, sources.next_deadline_ns(), sources.held) == (True, None, 0)
    sources.started("Service")
    sources.synced("Service")
    assert sources.is_synced
    with pytest.raises(StartupError, match="raycluster: source Service: gone"):
        sources.failed("Service", "gone")


@pytest.mark.parametrize("when", ["before", "at the start", "after"])
def test_duplicate_source_name_is_rejected(sources: Sources, started: Started, when: str) -> None:
    name = "Pod"
    if when != "before":
        sources.start(0)
    if when == "after":
        name = "Service"
        started.register(name, sources)
    with pytest.raises(StartupError, match=f"raycluster: a source named {name} exists already"):
        started.register(name, sources)


def test_late_start_return_keeps_source_synced(sources: Sources, started: Started) -> None:
    sources.start(0)
    sources.synced("RayCluster")
    sources.started("RayCluster")
    sources.synced("Pod")
    assert sources.is_synced


def test_default_timeout_is_cache_sync_timeout() -> None:
    sources = Sources("raycluster")
    sources.watch("Pod", lambda: None)
    sources.start(0)
    assert sources.next_deadline_ns() == CACHE_SYNC_TIMEOUT_NS
