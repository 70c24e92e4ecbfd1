import pytest

from advisor._legacy.event_sources import Sources
from advisor._legacy.leader_election import Elector, Lease, Role
from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import ControllerLoop, StartupError
from advisor.simulator.queueing.outcome import (
    SUCCESS,
)
from advisor.simulator.queueing.priority_queue import PriorityQueue
from tests.simulator.queueing.rigs import ERROR, SECOND, Queue, Recorder, Rig


class TestWorkers:
    """Cases that upstream declares but leaves empty."""

    @pytest.mark.parametrize("kind", [PriorityQueue, ClassicQueue])
    def test_ct_48_workers_exit_at_shutdown_after_their_reconcile(self, kind: type[Queue]) -> None:
        rig = Rig(Recorder(kind()), workers=3)
        rig.start()
        rig.add("k")
        work = rig.begin()
        rig.loop.stop(0)
        assert rig.begin_all() == []
        assert sorted(map(str, rig.stopped_workers)) == ["1", "2"]
        rig.end(work, ERROR)
        assert rig.begin_all() == []
        assert sorted(map(str, rig.stopped_workers)) == ["0", "1", "2"]
        assert (rig.loop.in_work, rig.loop.metrics.active_workers, rig.queue.next_deadline_ns()) == ({}, 0, None)

    def test_ct_48_priority_queue_is_not_drained_at_shutdown(self) -> None:
        rig = Rig(Recorder(PriorityQueue()))
        rig.start()
        rig.add("a", "b")
        work = rig.begin()
        rig.loop.stop(0)
        rig.end(work, SUCCESS)
        assert rig.begin_all() == []
        assert rig.stopped_workers == [0]
        assert len(rig.queue) == 1

    def test_ct_48_classic_queue_is_drained_at_shutdown(self) -> None:
        rig = Rig(Recorder(ClassicQueue()))
        rig.start()
        rig.add("a", "b", "c")
        rig.loop.stop(0)
        ran = []
        while not rig.stopped_workers:
            for work in rig.begin_all():
                ran.append(work.key)
                rig.end(work, SUCCESS)
        assert ran == ["a", "b", "c"]

    def test_ct_49_workers_wait_for_the_initial_list(self, rig: Rig) -> None:
        fresh = Rig(Recorder(type(rig.queue.inner)()))
        sources = Sources("raycluster")
        started: list[str] = []
        for name in ("RayCluster", "Pod"):
            sources.watch(name, lambda name=name: started.append(name))
        sources.start(0)
        assert started == ["RayCluster", "Pod"]
        fresh.add(*(f"k{number}" for number in range(20)))
        sources.synced("RayCluster")
        assert (sources.is_synced, len(fresh.queue), fresh.begin_all()) == (False, 20, [])
        fresh.now_ns = SECOND
        sources.synced("Pod")
        assert sources.is_synced
        fresh.start()
        assert fresh.begin().key == "k0"
        # Queue wait includes the time spent waiting for the cache sync.
        assert fresh.queue.metrics.queue_duration.sum_ns == SECOND

    @pytest.mark.parametrize("kind", [PriorityQueue, ClassicQueue])
    @pytest.mark.parametrize("workers", [1, 2, 5])
    def test_ct_50_concurrency_limits_active_workers(self, kind: type[Queue], workers: int) -> None:
        rig = Rig(Recorder(kind()), workers=workers)
        rig.start()
        rig.add(*(f"k{number}" for number in range(10)))
        begun = rig.begin_all()
        assert [work.key for work in begun] == [f"k{number}" for number in range(workers)]
        assert {work.worker for work in begun} == set(range(workers))
        metrics = rig.loop.metrics
        assert (metrics.active_workers, metrics.max_concurrent_reconciles) == (workers, workers)
        rig.end(begun[0], SUCCESS)
        assert rig.begin().key == f"k{workers}"

    def test_starting_workers_twice_is_rejected(self, rig: Rig) -> None:
        with pytest.raises(StartupError, match=r"^raycluster: .*workers"):
            rig.start()

    def test_zero_workers_are_rejected(self) -> None:
        with pytest.raises(ValueError, match=r"^raycluster: max_concurrent_reconciles .*\b0\b.*\b1$"):
            ControllerLoop("raycluster", PriorityQueue(), 0)

    @pytest.mark.parametrize("kind", [PriorityQueue, ClassicQueue])
    def test_only_leader_reconciles_until_standby_takes_over(self, kind: type[Queue]) -> None:
        lease = Lease()
        replicas = {name: (Elector(name), Rig(Recorder(kind()), workers=2)) for name in ("one", "two")}
        ran: dict[str, list[str]] = {"one": [], "two": []}
        working: set[str] = set()
        for second in range(40):
            for name, (elector, rig) in replicas.items():
                rig.now_ns = second * SECOND
                if elector.tick(rig.now_ns, lease, reachable=not (name == "one" and second >= 10)) is Role.LEADER:
                    if name not in working:
                        working.add(name)
                        rig.start()
                elif elector.role is Role.LOST and name in working:
                    working.remove(name)
                    rig.loop.stop(rig.now_ns)
                rig.add(f"k{second}")
                while begun := rig.begin_all():
                    for work in begun:
                        ran[name].append(work.key)
                        rig.end(work, SUCCESS)
        assert working == {"two"}
        # The leader last renews at 8 s and fails from 10 s to 20 s. The lease expires 15 s after the renewal.
        assert ran["one"] == [f"k{second}" for second in range(20)]
        # A standby without warmup would have no queue at all; here it was filled, so all keys are run late.
        assert sorted(ran["two"]) == sorted(f"k{second}" for second in range(40))
        assert lease.transitions == 1
