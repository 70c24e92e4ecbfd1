"""Which changes begin a phase, and which phase gives an incident its cause."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.diagnosis.phases import JudgedPart, add_up, join_parts, limit_phases
from advisor.model.finding import FindingCode
from advisor.model.phase import PhaseKind
from advisor.model.reason import ReasonKind
from tests.diagnosis.built_phases import BUSY, CPU, FAILS, MEMORY, RETRIES, SERVER, SLOW, WEBHOOK, phase
from tests.diagnosis.incident_cases import ONGOING, OVER

KILLED = {"reason": "it is killed", "reason_kind": ReasonKind.OPERATOR_OOM_KILLED}


def part(since, until, cause, shown=(), **values):
    return JudgedPart(phase(since, until, cause, **values), until - since >= 90, frozenset((cause, *shown)))


def join(first, *parts):
    return [(found.since, found.cause) for found in join_parts([first], parts)]


BACKLOG = phase(0, 300, BUSY, next_step="Add workers.")


@pytest.mark.parametrize("cause", [RETRIES, FAILS])
def test_stop_begins_a_phase_immediately_and_the_past_keeps_what_was_said(cause):
    past, present = join_parts([BACKLOG], [part(320, 330, cause)])
    assert past == replace(BACKLOG, until=320)
    assert (present.since, present.cause, present.next_step) == (320, cause, "")


def test_other_cause_of_a_queue_has_to_last():
    assert join(BACKLOG, part(300, 389, SLOW)) == [(0, BUSY)]
    assert join(BACKLOG, part(300, 390, SLOW)) == [(0, BUSY), (300, SLOW)]


@pytest.mark.parametrize(("cause", "since"), [(None, 300), (SLOW, 300), (CPU, None), (RETRIES, None)])
def test_short_parts_of_one_cause_last_together(cause, since):
    parts = add_up([part(300, 330, cause), part(330, 390, SLOW)], lasting_seconds=90)
    assert next((begin for begin, found in join(BACKLOG, *parts) if found is SLOW), None) == since


def test_rollout_begins_a_phase_even_without_a_cause_and_gets_one_later():
    rollout = part(300, 310, None, is_rollout=True)
    assert join(BACKLOG, rollout) == [(0, BUSY), (300, None)]
    _, present = join_parts([BACKLOG], [rollout, part(300, 360, BUSY)])
    assert (present.since, present.cause, present.is_rollout) == (300, BUSY, True)


def test_time_without_a_cause_changes_nothing():
    assert join_parts([BACKLOG], [part(300, 600, None)]) == [replace(BACKLOG, until=600)]


def test_findings_that_hold_all_the_time_do_not_take_turns():
    slow = phase(0, 300, SLOW, findings=(BUSY, CPU), next_step="Look.")
    assert join(slow, part(300, 400, BUSY, [SLOW]), part(400, 500, CPU, [SLOW])) == [(0, SLOW)]
    assert join(slow, part(300, 400, BUSY)) == [(0, SLOW), (300, BUSY)]
    assert join(replace(slow, findings=()), part(300, 400, CPU, [SLOW])) == [(0, SLOW), (300, CPU)]


def test_specific_cause_replaces_a_mere_backlog_even_if_it_was_seen_beside_it():
    assert join(replace(BACKLOG, findings=(SLOW,)), part(300, 400, SLOW, [BUSY])) == [(0, BUSY), (300, SLOW)]


def test_better_look_at_the_same_time_corrects_the_phase():
    assert join(replace(BACKLOG, until=45), part(0, 120, SLOW)) == [(0, SLOW)]


def test_stop_is_not_taken_back_when_its_evidence_is_lost():
    assert join(phase(0, 60, RETRIES, **WEBHOOK), part(0, 120, BUSY)) == [(0, RETRIES)]


def test_seconds_before_a_stop_showed_are_no_phase_unless_they_were_reported():
    assert join(phase(0, 30, None), part(30, 200, RETRIES)) == [(0, RETRIES)]
    assert join(replace(BACKLOG, until=30), part(30, 200, RETRIES)) == [(0, BUSY), (30, RETRIES)]


def test_crash_loop_is_one_phase():
    exits = [part(100, 160, BUSY), part(160, 200, MEMORY, **KILLED), part(200, 400, BUSY)]
    crashed = phase(0, 100, MEMORY, **KILLED)
    assert join(crashed, *exits, part(400, 420, MEMORY, **KILLED)) == [(0, MEMORY)]
    assert join(crashed, part(100, 500, BUSY), part(500, 520, MEMORY, **KILLED)) == [
        (0, MEMORY),
        (100, BUSY),
        (500, MEMORY),
    ]


def test_silence_gets_its_reason_and_keeps_it():
    (found,) = join_parts([phase(0, 60, FAILS)], [part(60, 70, MEMORY, **KILLED), part(70, 200, FAILS)])
    assert (found.since, found.until, found.cause, found.reason) == (0, 200, MEMORY, KILLED["reason"])


def test_other_failure_of_writes_is_another_phase_but_its_figures_are_not():
    dead = phase(0, 100, RETRIES, **WEBHOOK)
    assert join_parts([dead], [part(100, 200, RETRIES)]) == [replace(dead, until=200)]
    assert join(dead, part(100, 110, RETRIES, **SERVER)) == [(0, RETRIES), (100, RETRIES)]


def test_idle_workers_end_a_downtime_but_not_failing_writes():
    assert join(phase(0, 100, FAILS), part(100, 200, None)) == [(0, FAILS), (100, None)]
    assert join(phase(0, 100, RETRIES), part(100, 200, None)) == [(0, RETRIES)]


def test_incident_has_the_present_cause_and_afterwards_that_of_the_most_waiting():
    phases = [phase(0, 1, None, waiting_seconds=99), phase(1, 2, FAILS, waiting_seconds=9), phase(2, 3, BUSY)]
    assert (ONGOING.with_phases(phases).cause, OVER.with_phases(phases).cause) == (BUSY, FAILS)


def test_back_off_counts_for_the_failures_before_it():
    phases = [
        phase(0, 1, BUSY, waiting_seconds=5),
        phase(1, 2, RETRIES, waiting_seconds=2, **WEBHOOK),
        phase(2, 3, RETRIES, waiting_seconds=4, kind=PhaseKind.BACK_OFF, reason="the cause has been gone"),
    ]
    assert OVER.with_phases(phases).reason == WEBHOOK["reason"]


def test_incident_without_phases_reads_as_one():
    (whole,) = replace(OVER, cause=FAILS, reason="it crashes").list_phases()
    assert whole == phase(OVER.since, OVER.last_late, FAILS, reason="it crashes")


_PARTS = st.lists(st.tuples(st.integers(1, 400), st.sampled_from([None, BUSY, SLOW, RETRIES, FAILS]), st.booleans()))


@given(_PARTS)
def test_phases_follow_each_other_without_a_gap_and_keep_all_waiting(drawn):
    parts, time = [], 300
    for seconds, cause, is_rollout in drawn * 8:
        parts.append(part(time, time + seconds, cause, is_rollout=is_rollout))
        time += seconds
    joined = [replace(found, waiting_seconds=found.until - found.since) for found in join_parts([BACKLOG], parts)]
    phases = limit_phases(joined)
    assert [found.since for found in phases] == [0, *(found.until for found in phases[:-1])]
    assert phases[-1] == joined[-1]
    assert sum(found.waiting_seconds for found in phases) == time
    assert len(phases) <= 30


@pytest.mark.parametrize(
    ("suspect_parts", "is_named"),
    [
        pytest.param(frozenset({"the webhook"}), True, id="it is as slow as before"),
        pytest.param(None, True, id="the API server was not read"),
        pytest.param(frozenset(), False, id="it is quick now"),
    ],
)
def test_webhook_stays_named_until_its_own_time_clears_it(suspect_parts, is_named):
    later = part(300, 400, SLOW)._replace(suspect_parts=suspect_parts)
    (joined,) = join_parts([phase(0, 300, SLOW, slow_part="the webhook")], [later])
    assert (joined.until, joined.slow_part) == (400, "the webhook" if is_named else "")


def test_cpu_limit_stays_the_cause_of_a_downtime_when_the_lease_is_lost_but_not_after_a_kill():
    starved = phase(0, 200, CPU, kind=PhaseKind.DOWN)
    assert join(phase(0, 60, FAILS), part(60, 200, CPU, kind=PhaseKind.DOWN)) == [(0, CPU)]
    assert join(starved, part(200, 260, FindingCode.NOT_LEADER, kind=PhaseKind.DOWN), part(260, 300, FAILS)) == [
        (0, CPU)
    ]
    assert join(starved, part(200, 260, MEMORY, **KILLED)) == [(0, MEMORY)]


def test_lost_lease_explains_an_exit_that_was_only_known_as_a_crash():
    crash = phase(0, 60, FAILS, reason="it crashes", reason_kind=ReasonKind.OPERATOR_CRASHES)
    assert join(crash, part(60, 120, FindingCode.NOT_LEADER, kind=PhaseKind.DOWN)) == [(0, FindingCode.NOT_LEADER)]
