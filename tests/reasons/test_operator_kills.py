"""An operator that is killed again and again has one reason and one harm, also between the kills."""

import pytest

from advisor.model import kill_loop
from advisor.model.harm import Harm
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Reason, ReasonKind
from advisor.reasons.judge import Judge
from tests.reasons.killed_operators import (
    CONTAINER,
    CREATED,
    REFUSED,
    TIMEOUT,
    make_killing,
    make_pod,
    make_unhealthy,
)

DAY = 86_400.0
TWO_KILLS = (make_unhealthy(TIMEOUT, 15.0, 85.0), make_killing(35.0, 85.0, count=2))


def judge(now: float, *pods: ObjectChange) -> tuple[list[Reason], list[Harm]]:
    """Return the reasons that go on at a time, and all kill loops."""
    judged = Judge(CONTAINER)
    for pod in pods:
        judged.add_change(pod)
    reasons = [reason for reason in judged.list_reasons(CREATED, CREATED + now) if reason.is_ongoing]
    return reasons, list(judged.kills.list_harms(CREATED, CREATED + now))


def test_second_kill_by_a_probe_lasts_while_the_container_is_ready_again() -> None:
    pod = make_pod(100.0, started=95.0, last_run=(50.0, 94.0), restarts=2, events=TWO_KILLS)
    (reason,), (harm,) = judge(200.0, pod)
    assert (reason.kind, reason.is_operator) == (ReasonKind.PROBE_FAILS, True)
    assert TIMEOUT in reason.message
    assert (harm.since - CREATED, harm.until - CREATED, harm.count) == (35.0, 200.0, 2)
    assert (harm.is_ongoing, harm.cause) == (True, kill_loop.METRICS_TIMEOUT)


def test_event_of_the_second_kill_is_enough_before_the_status_shows_it() -> None:
    _, (harm,) = judge(86.0, make_pod(85.0, started=50.0, last_run=(1.0, 49.0), restarts=1, events=TWO_KILLS))
    assert harm.is_ongoing


@pytest.mark.parametrize("started", [95.0, None], ids=["running", "in back-off"])
def test_clean_exits_without_events_are_kills_by_a_signal(started: float | None) -> None:
    (reason,), (harm,) = judge(120.0, make_pod(100.0, started=started, last_run=(50.0, 94.0), restarts=2))
    assert reason.kind is ReasonKind.PROBE_FAILS
    assert (harm.is_ongoing, harm.cause) == (True, kill_loop.SIGNAL)


def test_probe_that_is_refused_is_not_taken_for_a_slow_page() -> None:
    events = (make_unhealthy(REFUSED, 15.0, 85.0), make_killing(35.0, 85.0, count=2))
    (reason,), (harm,) = judge(120.0, make_pod(100.0, started=95.0, last_run=(50.0, 94.0), restarts=2, events=events))
    assert REFUSED in reason.message
    assert harm.cause == kill_loop.PROBE


def test_kills_for_memory_are_a_loop_with_their_own_reason() -> None:
    pod = make_pod(100.0, started=95.0, last_run=(50.0, 94.0), restarts=2, ending=("OOMKilled", 137))
    (reason,), (harm,) = judge(120.0, pod)
    assert (reason.kind, harm.cause) == (ReasonKind.OPERATOR_OOM_KILLED, kill_loop.MEMORY)


def test_cause_stays_when_its_events_have_expired() -> None:
    first = make_pod(100.0, started=95.0, last_run=(50.0, 94.0), restarts=2, events=TWO_KILLS)
    later = make_pod(150.0, started=145.0, last_run=(95.0, 140.0), restarts=3)
    _, (harm,) = judge(160.0, first, later)
    assert (harm.since - CREATED, harm.count, harm.cause) == (35.0, 3, kill_loop.METRICS_TIMEOUT)


def test_loop_ends_when_the_container_has_run_for_five_minutes() -> None:
    reasons, (harm,) = judge(500.0, make_pod(100.0, started=95.0, last_run=(50.0, 94.0), restarts=2, events=TWO_KILLS))
    assert (reasons, harm.is_ongoing, harm.until - CREATED) == ([], False, 395.0)


def test_loop_ends_with_its_pod() -> None:
    looping = make_pod(100.0, started=95.0, last_run=(50.0, 94.0), restarts=2, events=TWO_KILLS)
    reasons, (harm,) = judge(130.0, looping, make_pod(120.0, started=95.0, events=TWO_KILLS, is_deleted=True))
    assert (reasons, harm.is_ongoing, harm.until - CREATED) == ([], False, 120.0)


def test_second_loop_of_a_pod_does_not_reach_back_across_the_calm() -> None:
    first = make_pod(100.0, started=95.0, last_run=(50.0, 94.0), restarts=2, events=TWO_KILLS)
    events = (make_killing(35.0, 1250.0, count=4),)
    second = make_pod(1270.0, started=1260.0, last_run=(1210.0, 1259.0), restarts=4, events=events)
    _, harms = judge(1300.0, first, second)
    assert [(harm.since - CREATED, harm.until - CREATED) for harm in harms] == [(35.0, 395.0), (1259.0, 1300.0)]


@pytest.mark.parametrize(
    "pod",
    [
        make_pod(60.0, started=50.0, last_run=(1.0, 49.0), restarts=1, events=[make_killing(35.0, 35.0, count=1)]),
        make_pod(60.0, started=1.0, events=[make_unhealthy(TIMEOUT, 15.0, 55.0)]),
        make_pod(DAY, started=DAY - 5.0, last_run=(50.0, DAY - 6.0), restarts=2),
        make_pod(DAY, started=50.0, last_run=(1.0, 49.0), restarts=1, events=[make_killing(35.0, DAY, count=2)]),
        make_pod(1800.0, started=400.0, last_run=(1.0, 49.0), restarts=1, events=[make_killing(35.0, 1800.0, count=7)]),
        make_pod(90.0, started=1.0, events=[make_killing(35.0, 85.0, count=2, container="proxy")]),
    ],
    ids=[
        "one kill",
        "a slow start without a kill",
        "a restart a day after another",
        "a kill a day after another",
        "a kill long after a loop",
        "kills of a sidecar",
    ],
)
def test_no_loop(pod: ObjectChange) -> None:
    assert judge(pod.t - CREATED + 1.0, pod) == ([], [])
