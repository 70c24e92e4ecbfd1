import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.analysis.whatif.job_queue import JobQueue, JobQueueRules, Phase

RULES = JobQueueRules(at_a_time=1, most_waiting=2, lease_seconds=15.0, limit_seconds=35.0, most_kept=4)


def make_queue(*request_ids: str, rules: JobQueueRules = RULES) -> JobQueue:
    """Build a queue with these requests submitted at 0 s."""
    queue = JobQueue(rules)
    for request_id in request_ids:
        assert queue.submit(request_id, 0.0)
    return queue


def test_jobs_run_in_submission_order() -> None:
    queue = make_queue("a", "b")
    assert queue.start_waiting(0.0) == ["a"]
    assert (queue.renew("a", 1.0), queue.renew("b", 1.0), queue.count_ahead("b")) == (Phase.RUNNING, Phase.WAITING, 0)
    assert queue.start_waiting(1.0) == []
    assert queue.ended("a", is_ok=True) is Phase.DONE
    assert queue.start_waiting(2.0) == ["b"]
    assert queue.ended("b", is_ok=False) is Phase.FAILED


def test_concurrent_jobs_are_limited() -> None:
    queue = make_queue("a", "b", "c", "d", rules=JobQueueRules(at_a_time=2))
    assert queue.start_waiting(0.0) == ["a", "b"]
    assert [queue.count_ahead(request_id) for request_id in ("a", "c", "d")] == [0, 0, 1]


def test_full_queue_rejects_only_new_jobs() -> None:
    queue = make_queue("a", "b", "c")
    assert queue.is_full
    assert not queue.submit("d", 0.0)
    assert queue.start_waiting(0.0) == ["a"]
    assert not queue.submit("d", 0.0)
    assert queue.submit("b", 0.0)
    queue.ended("a", is_ok=True)
    assert queue.start_waiting(0.0) == ["b"]
    assert queue.submit("d", 0.0)
    assert queue.renew("never", 0.0) is None


def test_finished_job_is_reused_and_cancelled_one_requeued() -> None:
    queue = make_queue("a", "b")
    queue.start_waiting(0.0)
    queue.ended("a", is_ok=True)
    assert queue.submit("a", 1.0)
    assert queue.renew("a", 1.0) is Phase.DONE
    queue.cancel("b")
    assert queue.submit("c", 1.0)
    assert queue.submit("b", 1.0)
    assert queue.start_waiting(1.0) == ["c"]
    assert queue.count_ahead("b") == 0


def test_job_is_abandoned_when_its_lease_expires() -> None:
    queue = make_queue("a", "b")
    queue.start_waiting(0.0)
    assert queue.next_deadline() == 15.0
    queue.renew("a", 10.0)
    assert queue.end_overdue(15.0) == []
    assert queue.renew("b", 15.0) is Phase.ABANDONED
    assert queue.end_overdue(24.9) == []
    assert queue.end_overdue(25.0) == ["a"]
    assert queue.ended("a", is_ok=True) is Phase.ABANDONED
    assert queue.next_deadline() is None


def test_job_times_out_despite_renewals() -> None:
    queue = make_queue("a")
    queue.start_waiting(5.0)
    queue.renew("a", 39.0)
    assert queue.next_deadline() == 40.0
    assert queue.end_overdue(40.0) == ["a"]
    assert queue.end_overdue(41.0) == []
    assert queue.renew("a", 41.0) is Phase.TIMED_OUT


def test_cancelled_job_frees_its_slot_when_its_process_ends() -> None:
    queue = make_queue("a", "b", "c")
    queue.start_waiting(0.0)
    assert not queue.cancel("b")
    assert queue.is_running("a")
    assert queue.cancel("a")
    assert not queue.cancel("a")
    assert not queue.cancel("unknown")
    assert queue.start_waiting(1.0) == []
    assert queue.ended("a", is_ok=True) is Phase.CANCELLED
    assert queue.start_waiting(1.0) == ["c"]


def test_resubmitted_job_waits_for_its_old_process() -> None:
    queue = make_queue("a", rules=JobQueueRules(at_a_time=2))
    queue.start_waiting(0.0)
    queue.cancel("a")
    assert queue.submit("a", 1.0)
    assert queue.start_waiting(1.0) == []
    assert queue.ended("a", is_ok=True) is Phase.WAITING
    assert queue.start_waiting(2.0) == ["a"]


def test_least_recently_used_finished_job_is_forgotten() -> None:
    queue = JobQueue(RULES)
    for index in range(4):
        queue.submit(f"r{index}", float(index))
        queue.start_waiting(float(index))
        queue.ended(f"r{index}", is_ok=True)
    queue.renew("r0", 50.0)
    queue.submit("new", 51.0)
    queue.start_waiting(51.0)
    assert queue.forget() == ["r1"]
    assert queue.forget() == []
    assert queue.renew("r1", 52.0) is None
    assert queue.renew("new", 52.0) is Phase.RUNNING


@pytest.mark.parametrize(
    "wrong", [{"at_a_time": 0}, {"most_waiting": -1}, {"most_kept": 3}, {"lease_seconds": 0.0}, {"limit_seconds": 0.0}]
)
def test_invalid_rules_are_rejected(wrong: dict[str, float]) -> None:
    with pytest.raises(ValueError, match=r"at least 1|greater than 0"):
        JobQueueRules(**{"at_a_time": 2, "most_waiting": 2, **wrong})


@given(st.lists(st.tuples(st.sampled_from(["ask", "cancel", "ended", "look", "pass"]), st.integers(0, 7)), max_size=60))
def test_limits_hold_under_random_operations(steps: list[tuple[str, int]]) -> None:
    rules = JobQueueRules(at_a_time=2, most_waiting=3, lease_seconds=5.0, limit_seconds=9.0, most_kept=6)
    queue, alive, now = JobQueue(rules), set[str](), 0.0
    for what, number in steps:
        name = f"r{number}"
        if what == "ask":
            queue.submit(name, now)
        elif what == "cancel":
            queue.cancel(name)
        elif what == "ended" and name in alive:
            alive.remove(name)
            queue.ended(name, is_ok=number % 2 == 0)
        elif what == "look":
            queue.renew(name, now)
        now += 1.0
        assert set(queue.end_overdue(now)) <= alive
        taken = queue.start_waiting(now)
        assert not set(taken) & alive
        alive |= set(taken)
        queue.forget()
        assert len(alive) <= rules.at_a_time
    phases = [queue.renew(f"r{index}", now) for index in range(8)]
    assert phases.count(Phase.WAITING) <= rules.most_waiting
    assert len(phases) - phases.count(None) <= rules.most_kept
