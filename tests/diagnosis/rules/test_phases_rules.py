"""The limits at which parts of an incident count together, begin a phase, or are merged."""

from msgspec.structs import replace

from advisor.diagnosis.phases import JudgedPart, add_up, join_parts, limit_phases
from advisor.model.phase import PhaseKind
from advisor.model.reason import ReasonKind
from tests.diagnosis.built_phases import BUSY, CPU, FAILS, MEMORY, RETRIES, SERVER, SLOW, WEBHOOK, phase
from tests.diagnosis.rules.tables import table

CRASH = phase(0.0, 100.0, FAILS)
SILENCE = {"cause": FAILS}
STARVED = {"cause": CPU, "kind": PhaseKind.DOWN}
LEASE = {"cause": FAILS, "reason_kind": ReasonKind.LEASE_LOST}
KILL = {"cause": MEMORY, "reason_kind": ReasonKind.OPERATOR_OOM_KILLED}


@table(
    "first, second, has_lasted, since",
    {
        "ninety seconds": (phase(300.0, 330.0, SLOW), phase(330.0, 390.0, SLOW), False, 300.0),
        "longer": (phase(300.0, 330.0, None), phase(330.0, 400.0, SLOW), False, 300.0),
        "shorter": (phase(300.0, 330.0, SLOW), phase(330.0, 389.0, SLOW), False, None),
        "other cause": (phase(300.0, 330.0, BUSY), phase(330.0, 430.0, SLOW), False, None),
        "no cause": (phase(300.0, 330.0, None), phase(330.0, 390.0, None), False, None),
        "rollout": (phase(300.0, 330.0, SLOW), phase(330.0, 390.0, SLOW, is_rollout=True), False, None),
        "after a stop": (phase(300.0, 330.0, CPU, kind=PhaseKind.DOWN), phase(330.0, 390.0, CPU), False, None),
        "stops": (phase(300.0, 330.0, FAILS), phase(330.0, 390.0, FAILS), False, None),
        "lasted on its own": (phase(300.0, 330.0, SLOW), phase(330.0, 430.0, SLOW), True, None),
    },
)
def test_short_queues_of_one_cause_last_together_from_90_seconds(first, second, has_lasted, since):
    parts = [JudgedPart(first, has_lasted=False), JudgedPart(second, has_lasted=has_lasted)]
    last = parts[1] if since is None else JudgedPart(replace(second, since=since), has_lasted=True)
    assert list(add_up(parts, 90.0)) == [parts[0], last]


@table(
    "phases, new, starts",
    {
        "lead-in": ([phase(100.0, 189.0, None)], phase(189.0, 500.0, FAILS), [100.0]),
        "ninety seconds of queue": ([phase(100.0, 190.0, None)], phase(190.0, 500.0, FAILS), [100.0, 190.0]),
        "short stop": ([phase(100.0, 110.0, RETRIES)], phase(110.0, 500.0, FAILS), [100.0, 110.0]),
        "begins earlier": ([phase(100.0, 110.0, RETRIES)], phase(90.0, 500.0, FAILS), [100.0]),
        "pause": ([CRASH, phase(100.0, 399.0, BUSY)], phase(399.0, 500.0, FAILS), [0.0]),
        "pause after other phases": (
            [phase(0.0, 50.0, SLOW), phase(50.0, 100.0, FAILS), phase(100.0, 200.0, BUSY)],
            phase(200.0, 500.0, FAILS),
            [0.0, 50.0],
        ),
        "five minutes": ([CRASH, phase(100.0, 400.0, BUSY)], phase(400.0, 500.0, FAILS), [0.0, 100.0, 400.0]),
        "longer": ([CRASH, phase(100.0, 450.0, BUSY)], phase(450.0, 500.0, FAILS), [0.0, 100.0, 450.0]),
        "other cause": ([CRASH, phase(100.0, 200.0, BUSY)], phase(200.0, 500.0, MEMORY), [0.0, 100.0, 200.0]),
        "rollout in the pause": (
            [CRASH, phase(100.0, 200.0, BUSY, is_rollout=True)],
            phase(200.0, 500.0, FAILS),
            [0.0, 100.0, 200.0],
        ),
        "rollout after the pause": (
            [CRASH, phase(100.0, 200.0, BUSY)],
            phase(200.0, 500.0, FAILS, is_rollout=True),
            [0.0, 100.0, 200.0],
        ),
        "another stop between": (
            [CRASH, phase(100.0, 200.0, RETRIES)],
            phase(200.0, 500.0, FAILS),
            [0.0, 100.0, 200.0],
        ),
        "queue that returns": (
            [phase(0.0, 100.0, SLOW), phase(100.0, 200.0, BUSY)],
            phase(200.0, 500.0, SLOW),
            [0.0, 100.0, 200.0],
        ),
        "other failure of writes": (
            [phase(0.0, 100.0, RETRIES, **WEBHOOK)],
            phase(100.0, 500.0, RETRIES, **SERVER),
            [0.0, 100.0],
        ),
        "queue with the cause of the stop": (
            [phase(0.0, 100.0, RETRIES)],
            phase(100.0, 500.0, RETRIES, kind=PhaseKind.QUEUE),
            [0.0],
        ),
    },
)
def test_new_phase_absorbs_a_lead_in_or_resumes_a_stop_within_their_limits(phases, new, starts):
    joined = join_parts(phases, [JudgedPart(new)])
    assert [(each.since, each.until) for each in joined] == list(zip(starts, [*starts[1:], 500.0], strict=True))


@table("was_rollout, is_rollout", {"the phase": (True, False), "the part": (False, True)})
def test_corrected_phase_is_a_rollout_if_either_was(was_rollout, is_rollout):
    part = JudgedPart(phase(0.0, 50.0, FAILS, is_rollout=is_rollout))
    assert join_parts([phase(0.0, 20.0, BUSY, is_rollout=was_rollout)], [part])[0].is_rollout


@table(
    "weaker, stronger",
    {
        "stated over silence": (SILENCE, LEASE),
        "cpu over a lost lease": (LEASE, STARVED),
        "kill over cpu": (STARVED, KILL),
    },
)
def test_more_specific_cause_of_a_downtime_wins_in_either_order(weaker, stronger):
    for first, second in ((weaker, stronger), (stronger, weaker)):
        joined = join_parts([phase(0.0, 50.0, **first)], [JudgedPart(phase(50.0, 99.0, **second))])
        assert joined == [phase(0.0, 99.0, **stronger)]


@table("cause, command", {"same cause": (FAILS, "restart"), "other cause": (MEMORY, "")})
def test_phase_keeps_its_action_while_its_cause_stays(cause, command):
    (joined,) = join_parts([replace(CRASH, command="restart")], [JudgedPart(phase(100.0, 150.0, cause, command="new"))])
    assert joined.command == command


@table("index", {"second": (1), "middle": (15), "last but one": (29)})
def test_inner_phase_with_least_waiting_is_merged_into_the_one_before(index):
    waiting = {0: 1.0, 30: 1.0, index: 2.0}
    phases = [phase(float(n), n + 1.0, BUSY, waiting_seconds=waiting.get(n, 10.0)) for n in range(31)]
    previous = phases[index - 1]
    merged = replace(previous, until=index + 1.0, waiting_seconds=previous.waiting_seconds + 2.0)
    assert limit_phases(phases) == (*phases[: index - 1], merged, *phases[index + 1 :])
