import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.analysis.whatif.job_queue import JobQueue, JobQueueRules, Phase

RULES = JobQueueRules(at_a_time=1, most_waiting=2, lease_seconds=15.0, limit_seconds=35.0, most_kept=4)


def line(*asked: str, rules: JobQueueRules = RULES) -> JobQueue:
    """A line in which some have been asked for at 0 s."""
    made = JobQueue(rules)
    for request_id in asked:
        assert made.submit(request_id, 0.0)
    return made


def test_jobs_run_in_submission_order() -> None:
    made = line("a", "b")
    assert made.start_waiting(0.0) == ["a"]
    assert (made.renew("a", 1.0), made.renew("b", 1.0), made.count_ahead("b")) == (Phase.RUNNING, Phase.WAITING, 0)
    assert made.start_waiting(1.0) == []
    assert made.ended("a", is_ok=True) is Phase.DONE
    assert made.start_waiting(2.0) == ["b"]
    assert made.ended("b", is_ok=False) is Phase.FAILED


def test_concurrent_jobs_are_limited() -> None:
    made = line("a", "b", "c", "d", rules=JobQueueRules(at_a_time=2))
    assert made.start_waiting(0.0) == ["a", "b"]
    assert [made.count_ahead(request_id) for request_id in ("a", "c", "d")] == [0, 0, 1]


def test_full_queue_rejects_only_new_jobs() -> None:
    made = line("a", "b", "c")
    assert made.is_full
    assert not made.submit("d", 0.0)
    assert made.start_waiting(0.0) == ["a"]
    assert not made.submit("d", 0.0)
    assert made.submit("b", 0.0)
    made.ended("a", is_ok=True)
    assert made.start_waiting(0.0) == ["b"]
    assert made.submit("d", 0.0)
    assert made.renew("never", 0.0) is None


def test_finished_job_is_reused_and_cancelled_one_requeued() -> None:
    made = line("a", "b")
    made.start_waiting(0.0)
    made.ended("a", is_ok=True)
    assert made.submit("a", 1.0)
    assert made.renew("a", 1.0) is Phase.DONE
    made.cancel("b")
    assert made.submit("c", 1.0)
    assert made.submit("b", 1.0)
    assert made.start_waiting(1.0) == ["c"]
    assert made.count_ahead("b") == 0


def test_job_is_abandoned_when_its_lease_expires() -> None:
    made = line("a", "b")
    made.start_waiting(0.0)
    assert made.next_deadline() == 15.0
    made.renew("a", 10.0)
    assert made.end_overdue(15.0) == []
    assert made.renew("b", 15.0) is Phase.ABANDONED
    assert made.end_overdue(24.9) == []
    assert made.end_overdue(25.0) == ["a"]
    assert made.ended("a", is_ok=True) is Phase.ABANDONED
    assert made.next_deadline() is None


def test_job_times_out_despite_renewals() -> None:
    made = line("a")
    made.start_waiting(5.0)
    made.renew("a", 39.0)
    assert made.next_deadline() == 40.0
    assert made.end_overdue(40.0) == ["a"]
    assert made.end_overdue(41.0) == []
    assert made.renew("a", 41.0) is Phase.TIMED_OUT


def test_cancelled_job_frees_its_slot_when_its_process_ends() -> None:
    made = line("a", "b", "c")
    made.start_waiting(0.0)
    assert not made.cancel("b")
    assert made.is_running("a")
    assert made.cancel("a")
    assert not made.cancel("a")
    assert not made.cancel("unknown")
    assert made.start_waiting(1.0) == []
    assert made.ended("a", is_ok=True) is Phase.CANCELLED
    assert made.start_waiting(1.0) == ["c"]


def test_resubmitted_job_waits_for_its_old_process() -> None:
    made = line("a", rules=JobQueueRules(at_a_time=2))
    made.start_waiting(0.0)
    made.cancel("a")
    assert made.submit("a", 1.0)
    assert made.start_waiting(1.0) == []
    assert made.ended("a", is_ok=True) is Phase.WAITING
    assert made.start_waiting(2.0) == ["a"]


def test_least_recently_used_finished_job_is_forgotten() -> None:
    made = JobQueue(RULES)
    for index in range(4):
        made.submit(f"r{index}", float(index))
        made.start_waiting(float(index))
        made.ended(f"r{index}", is_ok=True)
    made.renew("r0", 50.0)
    made.submit("new", 51.0)
    made.start_waiting(51.0)
    assert made.forget() == ["r1"]
    assert made.forget() == []
    assert made.renew("r1", 52.0) is None
    assert made.renew("new", 52.0) is Phase.RUNNING


@pytest.mark.parametrize(
    "wrong", [{"at_a_time": 0}, {"most_waiting": -1}, {"most_kept": 3}, {"lease_seconds": 0.0}, {"limit_seconds": 0.0}]
)
def test_invalid_rules_are_rejected(wrong: dict[str, float]) -> None:
    with pytest.raises(ValueError, match=r"at least 1|greater than 0"):
        JobQueueRules(**{"at_a_time": 2, "most_waiting": 2, **wrong})


@given(st.lists(st.tuples(st.sampled_from(["ask", "cancel", "ended", "look", "pass"]), st.integers(0, 7)), max_size=60))
def test_limits_hold_under_random_operations(steps: list[tuple[str, int]]) -> None:
    rules = JobQueueRules(at_a_time=2, most_waiting=3, lease_seconds=5.0, limit_seconds=9.0, most_kept=6)
    made, alive, now = JobQueue(rules), set[str](), 0.0
    for what, number in steps:
        name = f"r{number}"
        if what == "ask":
            made.submit(name, now)
        elif what == "cancel":
            made.cancel(name)
        elif what == "ended" and name in alive:
            alive.remove(name)
            made.ended(name, is_ok=number % 2 == 0)
        elif what == "look":
            made.renew(name, now)
        now += 1.0
        assert set(made.end_overdue(now)) <= alive
        taken = made.start_waiting(now)
        assert not set(taken) & alive
        alive |= set(taken)
        made.forget()
        assert len(alive) <= rules.at_a_time
    phases = [made.renew(f"r{index}", now) for index in range(8)]
    assert phases.count(Phase.WAITING) <= rules.most_waiting
    assert len(phases) - phases.count(None) <= rules.most_kept
