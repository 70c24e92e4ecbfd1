import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import RECONCILE_BOUNDS_NS
from advisor.simulator.queueing.outcome import (
    SUCCESS,
    Failure,
    ReconcileOutcome,
    Result,
)
from advisor.simulator.queueing.priority_queue import PriorityQueue
from tests.simulator.queueing.rigs import (
    ERROR,
    MILLISECOND,
    REQUEUE,
    SECOND,
    TERMINAL,
    Queue,
    Recorder,
    Rig,
    after,
    rate_limited,
)


class TestWorkLoop:
    def test_ct_35_success_forgets_key_and_queues_nothing(self, rig: Rig) -> None:
        rig.add("k")
        work = rig.begin()
        assert (work.key, work.worker) == ("k", 0)
        assert rig.end(work, SUCCESS) == ["forget", "done", "get"]
        assert (len(rig.queue), rig.queue.num_requeues("k"), rig.queue.next_deadline_ns()) == (0, 0, None)

    def test_ct_36_error_is_retried_until_success(self, rig: Rig) -> None:
        rig.add("k")
        assert rig.run(ERROR) == [rate_limited(), "done", "get"]
        assert rig.queue.num_requeues("k") == 1
        assert rig.wait() == 5 * MILLISECOND
        assert rig.run(SUCCESS) == ["forget", "done", "get"]
        assert (len(rig.queue), rig.queue.num_requeues("k"), rig.queue.next_deadline_ns()) == (0, 0, None)

    def test_ct_37_terminal_error_is_not_retried(self, rig: Rig) -> None:
        rig.add("k")
        assert rig.run(TERMINAL) == ["done", "get"]
        assert (len(rig.queue), rig.queue.next_deadline_ns()) == (0, None)
        assert (rig.loop.metrics.errors, rig.loop.metrics.terminal_errors) == (1, 1)

    def test_ct_38_only_success_resets_backoff(self, rig: Rig) -> None:
        rig.add("k")
        assert rig.run(ERROR) == [rate_limited(), "done", "get"]
        assert rig.wait() == 5 * MILLISECOND
        assert rig.run(ERROR) == [rate_limited(), "done", "get"]
        assert rig.queue.num_requeues("k") == 2
        assert rig.wait() == 10 * MILLISECOND
        assert rig.run(SUCCESS) == ["forget", "done", "get"]
        assert rig.queue.num_requeues("k") == 0

    def test_ct_39_requeue_is_rate_limited(self, rig: Rig) -> None:
        rig.add("k")
        assert rig.run(REQUEUE) == [rate_limited(), "done", "get"]
        assert rig.queue.num_requeues("k") == 1
        assert rig.wait() == 5 * MILLISECOND
        assert rig.run(SUCCESS) == ["forget", "done", "get"]
        assert rig.queue.num_requeues("k") == 0

    def test_ct_40_requeue_keeps_priority(self, urgent: Rig) -> None:
        assert urgent.run(REQUEUE) == [rate_limited(10), "done", "get"]
        urgent.wait()
        assert urgent.begin().priority == 10

    def test_ct_41_result_priority_overrides_on_requeue(self, urgent: Rig) -> None:
        assert urgent.run(ReconcileOutcome(requeue=True, priority=99)) == [rate_limited(99), "done", "get"]
        urgent.wait()
        assert urgent.begin().priority == 99

    @pytest.mark.parametrize("flag", [True, False])
    def test_ct_42_requeue_after_overrides_requeue_flag(self, rig: Rig, flag: bool) -> None:
        rig.add("k")
        outcome = ReconcileOutcome(requeue=flag, requeue_after_ns=100 * MILLISECOND)
        assert rig.run(outcome) == ["forget", after(100 * MILLISECOND), "done", "get"]
        assert rig.queue.num_requeues("k") == 0
        assert rig.wait() == 100 * MILLISECOND
        assert rig.begin().key == "k"

    def test_ct_43_requeue_after_keeps_priority(self, urgent: Rig) -> None:
        assert urgent.run(ReconcileOutcome(requeue_after_ns=100 * MILLISECOND))[1] == after(100 * MILLISECOND, 10)
        assert urgent.wait() == 100 * MILLISECOND
        assert urgent.begin().priority == 10

    def test_ct_44_result_priority_overrides_on_requeue_after(self, urgent: Rig) -> None:
        outcome = ReconcileOutcome(requeue_after_ns=100 * MILLISECOND, priority=99)
        assert urgent.run(outcome)[1] == after(100 * MILLISECOND, 99)
        urgent.wait()
        assert urgent.begin().priority == 99

    def test_ct_45_error_overrides_requeue_after(self, rig: Rig) -> None:
        rig.add("k")
        outcome = ReconcileOutcome(failure=Failure.RETRIABLE, requeue_after_ns=SECOND, requeue=True)
        assert rig.run(outcome) == [rate_limited(), "done", "get"]
        assert rig.wait() == 5 * MILLISECOND
        assert rig.run(ReconcileOutcome(requeue_after_ns=SECOND)) == ["forget", after(SECOND), "done", "get"]
        assert rig.wait() == SECOND

    def test_ct_46_error_keeps_priority(self, urgent: Rig) -> None:
        assert urgent.run(ERROR)[0] == rate_limited(10)
        urgent.wait()
        assert urgent.begin().priority == 10

    def test_ct_47_result_priority_overrides_on_error(self, urgent: Rig) -> None:
        assert urgent.run(ReconcileOutcome(failure=Failure.RETRIABLE, priority=99))[0] == rate_limited(99)
        urgent.wait()
        assert urgent.begin().priority == 99

    @pytest.mark.parametrize(
        ("outcome", "result"),
        [
            pytest.param(SUCCESS, "success", id="ct_51"),
            pytest.param(ERROR, "error", id="ct_52"),
            pytest.param(REQUEUE, "requeue", id="ct_53"),
            pytest.param(ReconcileOutcome(requeue_after_ns=1), "requeue_after", id="ct_54"),
        ],
    )
    def test_ct_51_to_54_reconcile_counts_under_one_result(
        self, rig: Rig, outcome: ReconcileOutcome, result: str
    ) -> None:
        assert rig.counted == {}
        rig.add("k")
        rig.run(outcome)
        assert rig.counted == {result: 1}

    def test_ct_55_error_increments_only_error_counter(self, rig: Rig) -> None:
        rig.add("k")
        rig.run(ERROR)
        metrics = rig.loop.metrics
        assert (metrics.errors, metrics.terminal_errors, metrics.panics, metrics.timeouts) == (1, 0, 0, 0)

    def test_ct_56_duration_is_observed_in_inclusive_bucket(self, rig: Rig) -> None:
        rig.add("k")
        rig.end(rig.begin(), SUCCESS, took_ns=250 * MILLISECOND)
        time = rig.loop.metrics.reconcile_time
        assert (time.count, time.sum_ns) == (1, 250 * MILLISECOND)
        assert time.buckets[RECONCILE_BOUNDS_NS.index(250 * MILLISECOND)] == 1
        assert len(RECONCILE_BOUNDS_NS) == 40


class TestRulesWithoutUpstreamTest:
    def test_xt_11_terminal_error_keeps_backoff(self, rig: Rig) -> None:
        rig.add("k")
        rig.run(ERROR)
        assert rig.wait() == 5 * MILLISECOND
        rig.run(TERMINAL)
        assert rig.queue.num_requeues("k") == 1
        rig.add("k")
        rig.run(ERROR)
        assert rig.wait() == 10 * MILLISECOND

    def test_xt_12_recovered_panic_counts_as_error_and_is_retried(self, rig: Rig) -> None:
        rig.add("k")
        assert rig.run(ReconcileOutcome(failure=Failure.PANIC)) == [rate_limited(), "done", "get"]
        metrics = rig.loop.metrics
        assert (metrics.panics, metrics.errors, metrics.terminal_errors, rig.counted) == (1, 1, 0, {"error": 1})

    def test_xt_12_unrecovered_panic_ends_worker_without_retry(self, rig: Rig) -> None:
        rig.add("a")
        work = rig.begin()
        rig.add("b")
        rig.queue.calls.clear()
        rig.loop.abandon(SECOND, work)
        assert rig.queue.calls == ["done"]
        metrics = rig.loop.metrics
        assert (metrics.panics, metrics.errors, rig.counted, metrics.active_workers) == (1, 0, {}, 0)
        assert (rig.loop.in_work, rig.begin_all(), len(rig.queue)) == ({}, [], 1)

    @pytest.mark.parametrize("outcome", [SUCCESS, ERROR, REQUEUE, ReconcileOutcome(requeue_after_ns=1)])
    def test_xt_13_late_reconcile_counts_as_timeout_with_any_result(self, rig: Rig, outcome: ReconcileOutcome) -> None:
        rig.add("k")
        late = ReconcileOutcome(outcome.failure, outcome.requeue_after_ns, outcome.requeue, timed_out=True)
        rig.run(late)
        assert rig.loop.metrics.timeouts == 1
        assert rig.counted == {outcome.result.value: 1}

    def test_xt_14_negative_requeue_after_is_success(self, rig: Rig) -> None:
        rig.add("k")
        rig.run(ERROR)
        rig.wait()
        assert rig.run(ReconcileOutcome(requeue_after_ns=-1)) == ["forget", "done", "get"]
        assert rig.counted == {"error": 1, "success": 1}
        assert rig.queue.num_requeues("k") == 0

    def test_xt_14_negative_requeue_after_with_flag_is_rate_limited(self, rig: Rig) -> None:
        rig.add("k")
        assert rig.run(ReconcileOutcome(requeue_after_ns=-1, requeue=True)) == [rate_limited(), "done", "get"]

    def test_event_during_failing_reconcile_skips_backoff(self, rig: Rig) -> None:
        rig.add("k")
        work = rig.begin()
        rig.add("k")
        rig.end(work, ERROR)
        assert rig.begin().key == "k"
        kept = 5 * MILLISECOND if isinstance(rig.queue.inner, ClassicQueue) else None
        assert rig.queue.next_deadline_ns() == kept


OUTCOMES = st.sampled_from(
    [
        SUCCESS,
        ERROR,
        TERMINAL,
        REQUEUE,
        ReconcileOutcome(failure=Failure.PANIC),
        ReconcileOutcome(requeue_after_ns=7 * MILLISECOND),
    ]
)


@pytest.mark.parametrize("kind", [PriorityQueue, ClassicQueue])
@given(
    workers=st.integers(1, 4),
    steps=st.lists(st.tuples(st.sampled_from("aeet"), st.integers(0, 4), OUTCOMES), max_size=60),
)
def test_random_steps_keep_locks_and_counters_consistent(
    kind: type[Queue], workers: int, steps: list[tuple[str, int, ReconcileOutcome]]
) -> None:
    rig = Rig(Recorder(kind()), workers=workers)
    rig.start()
    for what, number, outcome in steps:
        rig.now_ns += MILLISECOND
        in_work = sorted(rig.loop.in_work.values(), key=lambda work: work.worker)
        if what == "a":
            rig.add(f"k{number}")
        elif what == "t":
            rig.queue.tick(rig.now_ns)
        elif in_work:
            rig.end(in_work[number % len(in_work)], outcome)
        rig.begin_all()
        metrics, queue = rig.loop.metrics, rig.queue.inner
        keys = [work.key for work in rig.loop.in_work.values()]
        assert len(keys) == len(set(keys)) == metrics.active_workers <= workers
        assert set(keys) == set(queue.started_ns)
        assert queue.waiters == workers - metrics.active_workers
        # Once the queue has settled, no worker is idle while a key is available.
        assert not queue.waiters or len(queue) - (queue.blocked if kind is PriorityQueue else 0) == 0
        assert metrics.reconcile_time.count == sum(metrics.reconciles.values()) == queue.metrics.work_duration.count
        assert metrics.reconciles[Result.ERROR] == metrics.errors >= metrics.terminal_errors + metrics.panics
        assert queue.metrics.adds - queue.metrics.gets == sum(queue.metrics.depth.values())
