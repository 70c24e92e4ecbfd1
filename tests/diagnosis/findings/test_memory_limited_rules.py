from advisor.diagnosis.candidates import EVEN, LIKELY, SLIGHT
from advisor.diagnosis.findings.memory_limited import RULE
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode
from advisor.model.handover import StartKind
from advisor.model.inputs.policy import Policy
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    controller,
    handover,
    must_find,
)
from tests.diagnosis.findings.asking import (
    amend,
    facts,
    of_other_operator,
    suspect,
    table,
    unknown_process,
    unknown_wait,
    weigh,
)

CODE = FindingCode.MEMORY_LIMITED
MIB = 2**20


def _memory(*parts, scrapes=None, absent=(), **figures):
    return facts(*parts, unknown_process(**figures), scrapes=scrapes, absent=absent)


@table(
    "episode, weight",
    kills_known=(_memory(oom_kills=0.0, memory_limit_bytes=1000.0, memory_bytes=850.0), None),
    use_at_limit=(_memory(memory_limit_bytes=1000.0, memory_bytes=800.0), LIKELY),
    less_use=(_memory(memory_limit_bytes=1000.0, memory_bytes=799.0), None),
    nothing_known=(_memory(), None),
    never_worked=(_memory(NO_CONTROLLERS, absent=("workqueue_depth",)), EVEN),
    only_series_missing=(_memory(absent=("workqueue_depth",)), None),
    only_controllers_missing=(_memory(NO_CONTROLLERS), None),
    no_restart=(_memory(restarts=0.0), None),
    restart_in_facts=(_memory(restarts=1.0), EVEN),
    usual_restarts=(_memory(restarts=2.0, scrapes=50), None),
    many_restarts=(_memory(restarts=3.0, scrapes=50), EVEN),
    restart_and_unknown_wait=(_memory(unknown_wait(), restarts=1.0, scrapes=50), EVEN),
    below_chart=(_memory(unknown_wait(), memory_limit_bytes=511 * MIB), LIKELY),
    as_chart=(_memory(unknown_wait(), memory_limit_bytes=512 * MIB), SLIGHT),
    above_chart=(_memory(unknown_wait(), memory_limit_bytes=513 * MIB), SLIGHT),
    below_chart_with_known_wait=(_memory(memory_limit_bytes=511 * MIB), SLIGHT),
    other_operator=(of_other_operator(_memory(unknown_wait(), memory_limit_bytes=511 * MIB)), SLIGHT),
)
def test_weight_follows_use_restarts_and_limit(episode, weight):
    assert weigh(CODE, episode) == weight


def test_reason_gives_the_used_share():
    assert "85%" in suspect(CODE, _memory(memory_limit_bytes=1000.0, memory_bytes=850.0)).reason


@table("kills, refuted, seconds", killed=(1.0, False, 4), not_killed=(0.0, None, 0))
def test_only_a_kill_explains_restarts_and_lost_time(kills, refuted, seconds):
    finding = must_find(
        CODE, _memory(oom_kills=kills, memory_limit_bytes=1000.0, memory_bytes=900.0, lease_errors_per_hour=0.0)
    )
    assert (finding.checks[0].refuted, finding.lost_seconds) == (refuted, seconds)


@table(
    "kills, busy, current, lowered",
    three_needed=(1.0, 2.1, 20.0, 3),
    rounded_up=(1.0, 2.2, 20.0, 4),
    two_needed=(1.0, 0.8, 3.0, 2),
    one_needed=(1.0, 0.7, 20.0, None),
    none_needed=(1.0, 0.0, 20.0, None),
    unknown_load=(1.0, None, 20.0, None),
    all_needed=(1.0, 2.1, 3.0, None),
    more_needed=(1.0, 3.0, 3.0, None),
    unknown_workers=(1.0, 2.1, None, None),
    no_kill=(0.0, 2.1, 20.0, None),
)
def test_kill_lowers_workers_to_what_the_load_needs(kills, busy, current, lowered):
    advice = RULE.lower_workers(_memory(controller(busy_workers_mean=busy), oom_kills=kills), current, Policy())
    assert (advice.value if advice.direction is Direction.LOWER else None) == lowered


@table("age, has_led, weight", works=(90.0, True, None), awaits_lease=(20.0, False, None), stalled=(90.0, False, EVEN))
def test_single_restart_is_suspect_if_no_reconcile_follows(age, has_led, weight):
    episode = _memory(restarts=1.0, scrapes=50)
    now = episode.whole.window.end
    restart = handover(StartKind.RESTART, now - age, led_by=now if has_led else None)
    assert weigh(CODE, amend(episode, handovers=(restart,))) == weight
