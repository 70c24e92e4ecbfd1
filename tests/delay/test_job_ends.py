"""A job that KubeRay has failed is charged to the operator only with evidence that the operator was late."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from advisor.model.harm import FAILED_JOB
from advisor.model.incident import Category, Objective
from advisor.signals.requests.arrivals import group_requests
from advisor.signals.requests.loads import is_late_load
from tests.delay.ending_jobs import ACTIVE_DEADLINE, END, Ending
from tests.sidecar.metered_starts import make_meter

DASHBOARD = 'Get "http://ray-head-svc.team.svc.cluster.local:8265/api/jobs/train": context deadline exceeded'
OUTAGE = Ending(down=range(-20, 200), result_at=201)

CHARGED = {
    "outage": OUTAGE,
    "outage-on-1.5": replace(OUTAGE, version="1.5.1"),
    "outage-of-an-unknown-release": replace(OUTAGE, version=None),
    "outage-and-retry": replace(OUTAGE, result="Retrying"),
    "stored-success-is-overwritten": replace(OUTAGE, ray_status="SUCCEEDED"),
    "slow-rollout": Ending(down=range(-10, 33)),
    "quick-rollout-and-long-initial-list": Ending(down=range(-5, 15), listed_keys=25),
    "queue-and-then-rollout": Ending(queue_seconds=20, down=range(15, 33)),
    "watcher-starts-with-the-new-operator": Ending(down=range(-10, 33), watched_from=15),
    "watcher-starts-after-a-long-outage": Ending(down=range(-10, 350), worked_at=352, watched_from=353, result_at=360),
    "frozen-operator-on-1.5": Ending(version="1.5.1", unanswered=range(-20, 100), result_at=100),
    "long-queue": Ending(queue_seconds=33),
    "long-queue-after-a-turn-in-the-first-second": Ending(queue_seconds=29, turns=(0.5,)),
    "later-than-any-punctual-operator": Ending(unanswered=range(-60, 500), result_at=46),
    "active-deadline-on-1.4": replace(OUTAGE, version="1.4.2", active_deadline=60, message=ACTIVE_DEADLINE),
    "close-active-deadline": Ending(queue_seconds=15, active_deadline=10, result_at=15, message=ACTIVE_DEADLINE),
    "watches-were-stale": replace(OUTAGE, blind=range(-10, 205)),
}
NOT_CHARGED = {
    "broken-stream": Ending(),
    "broken-stream-in-a-queue-of-20-s": Ending(queue_seconds=20, result_at=43),
    "broken-stream-beside-starved-keys": Ending(queue_seconds=2, starved_keys=50),
    "broken-stream-with-a-turn-in-a-long-queue": Ending(queue_seconds=40, turns=(10,), result_at=53),
    "broken-stream-before-an-outage": Ending(down=range(20, 200), result_at=201),
    "broken-stream-in-a-quick-rollout": Ending(down=range(-5, 15)),
    "metrics-out-of-reach-for-a-while": Ending(unanswered=range(-40, 60)),
    "metrics-never-in-reach": Ending(unanswered=range(-60, 500), result_at=45),
    "back-off-on-1.6": Ending(version="1.6.1", result_at=160),
    "back-off-on-1.6-without-metrics": Ending(version="1.6.1", unanswered=range(-60, 500), result_at=160),
    "back-off-beside-a-long-queue": Ending(
        version="1.6.1", queue_seconds=40, turns=(0.5,), error=DASHBOARD, result_at=160
    ),
    "no-timeout-on-1.4": replace(OUTAGE, version="1.4.2"),
    "submitter-has-failed": replace(OUTAGE, exit_code=1),
    "job-had-failed-in-ray": replace(OUTAGE, ray_status="FAILED"),
    "other-failure": replace(OUTAGE, message="Ray head pod not found."),
    "active-deadline-before-the-end": replace(OUTAGE, active_deadline=-5, message=ACTIVE_DEADLINE),
    "active-deadline-in-the-first-second": replace(OUTAGE, active_deadline=1, message=ACTIVE_DEADLINE),
    "failed-before-the-first-list": replace(OUTAGE, watched_from=210),
    "another-replica-was-leading": replace(OUTAGE, blind=range(-60, 350)),
}


def list_ends(answer):
    return [request for request in answer.requests if request.step == "end-job"]


@pytest.mark.parametrize("is_sidecar", [False, True])
@pytest.mark.parametrize("name", CHARGED)
def test_job_that_a_late_operator_has_failed_is_counted_once(name, is_sidecar):
    ending = replace(CHARGED[name], is_sidecar=is_sidecar)
    meter = ending.watch()
    (harm,) = meter.list_harms(0.0)
    assert (harm.kind, harm.subject) == (FAILED_JOB, "RayJob team/train")
    assert (harm.since, harm.seconds) == (END, ending.result_at)
    assert harm.is_retried == (ending.result == "Retrying")
    assert harm.submitter_pod == ("ray-head" if is_sidecar else "")
    assert meter.failed_job_count == 1
    assert meter.view(END + 400)[Category.CLEANUP].late == 1


@pytest.mark.parametrize("is_sidecar", [False, True])
@pytest.mark.parametrize("name", NOT_CHARGED)
def test_failure_without_evidence_against_the_operator_is_not_counted(name, is_sidecar):
    meter = replace(NOT_CHARGED[name], is_sidecar=is_sidecar).watch()
    assert meter.list_harms(0.0) == ()
    assert meter.failed_job_count == 0


@pytest.mark.long
@given(queue_seconds=st.integers(0, 20), first_turn=st.integers(3, 22), kept_lines=st.sets(st.integers(0, 10)))
def test_no_sampling_of_the_log_charges_a_job_that_had_turns(queue_seconds, first_turn, kept_lines):
    turns = range(first_turn, 30, queue_seconds + 3)
    logged = tuple(turn for number, turn in enumerate(turns) if number in kept_lines)
    ending = Ending(version="1.6.1", queue_seconds=queue_seconds, turns=logged, result_at=turns[-1] + turns.step)
    assert ending.answer(until=70).harms == ()


def test_punctual_end_is_no_request():
    meter = Ending(queue_seconds=20, result_at=20, result="Complete", message="").watch()
    assert list_ends(meter.list_recent(END + 400, 0.0)) == []
    assert meter.view(END + 400)[Category.CLEANUP] == make_meter().view(0.0)[Category.CLEANUP]


@pytest.mark.parametrize(("version", "limit_seconds"), [("1.8.0", 30), ("1.4.2", 120)])
def test_end_is_late_at_the_deadline_or_else_like_any_cleanup(version, limit_seconds):
    outage = replace(OUTAGE, version=version)
    assert list_ends(outage.answer(until=limit_seconds - 1)) == []
    (end,) = list_ends(outage.answer(until=limit_seconds + 5))
    assert end.waiting_since == END
    assert Objective(delay_seconds=60).get_limit_seconds(end) == limit_seconds


def test_job_that_runs_on_after_its_turn_no_longer_waits_for_the_operator():
    assert list_ends(replace(OUTAGE, version="1.4.2", result_at=900).answer()) == []


@pytest.mark.parametrize("version", ["1.4.2", None])
def test_job_that_the_operator_has_long_left_running_does_not_wait_in_a_later_outage(version):
    ending = Ending(version=version, worked_at=310, watched_from=320, down=range(315, 900), result_at=900)
    assert list_ends(ending.answer()) == []


def test_watchers_that_started_at_different_times_agree_on_the_identity():
    first, second = (replace(OUTAGE, watched_from=start).answer() for start in (-60, 100))
    assert first.harms == second.harms
    assert [end.identity for end in list_ends(first)] == [end.identity for end in list_ends(second)]


@pytest.mark.parametrize(
    ("ending", "is_at_risk"),
    [(Ending(queue_seconds=33), True), (Ending(queue_seconds=25), False), (Ending(starved_keys=50), False)],
)
def test_further_jobs_are_at_risk_while_a_changed_key_waits_beyond_the_deadline(ending, is_at_risk):
    answer = ending.answer(until=100)
    assert answer.risk_times == (((END - 30, END + 100),) if is_at_risk else ())
    assert answer.jobs_at_risk_at == (END + 100 if is_at_risk else None)


def test_one_late_end_makes_a_load_late_among_any_number_of_punctual_cleanups():
    (end,) = list_ends(OUTAGE.answer())
    punctual = 100 * [structs.replace(end, turns=((END, END + 1),), deadline_seconds=None)]
    assert is_late_load([*punctual, end], END + 400, Objective())
    assert not is_late_load([*punctual, structs.replace(end, deadline_seconds=None)], END + 400, Objective())


def test_late_ends_are_no_load_by_which_a_change_is_judged():
    assert group_requests(list_ends(OUTAGE.answer()), END + 400) == []
