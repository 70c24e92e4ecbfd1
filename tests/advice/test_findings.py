"""Which episode's findings the advice follows, and what they then allow."""

import pytest
from msgspec.structs import replace

from advisor.advice.loads.findings import Findings, allows_offer, find_decisive, read_findings, settle_findings
from advisor.advice.loads.rulings import Effect
from advisor.diagnosis.present import Present
from advisor.model.finding import FindingCode as Code
from advisor.model.finding import Severity
from advisor.model.inputs.policy import Policy
from advisor.model.reason import Reason, ReasonKind
from advisor.model.signals import EpisodeKind
from tests.advice.built_loads import build_advice
from tests.diagnosis.builders import (
    a_finding,
    case,
    controller,
    loaded_client,
    make_diagnosis,
    process,
    saturated,
    settings,
)

INFO, WARNING, CRITICAL = Severity.INFO, Severity.WARNING, Severity.CRITICAL


def diagnose_as(code, *parts, severity=WARNING, refuses=False, **options):
    return make_diagnosis(a_finding(code, severity, refuses=refuses), of=case(*parts, **options))


def lead_with(diagnosis, **given):
    return Present(diagnosis.findings, None, diagnosis, **given)


def make_reason(kind):
    texts = dict.fromkeys(("message", "first_seen", "last_seen", "next_step", "fix", "summary"), "")
    return Reason(kind=kind, objects=(), object_count=1, count=1, is_ongoing=True, **texts)


HEALTHY = diagnose_as(Code.HEALTHY, severity=INFO)
SATURATED = diagnose_as(Code.WORKERS_SATURATED, saturated())
WORSE = diagnose_as(Code.WORKERS_SATURATED, saturated(backlog_mean=500.0))
QUEUED = diagnose_as(Code.HEALTHY, controller(queue_wait_seconds_mean=0.5, waiting_key_seconds=50.0), severity=INFO)
HOT_KEY, FAILING = diagnose_as(Code.HOT_KEY), diagnose_as(Code.ERROR_RETRIES)
REFUSAL = diagnose_as(Code.HEALTHY, refuses=True)
THROTTLED = diagnose_as(Code.HEALTHY, process(cpu_cores=0.1, cpu_limit_cores=0.1), severity=INFO)
STARTUP = diagnose_as(Code.WORKERS_SATURATED, saturated(), kind=EpisodeKind.STARTUP)


@pytest.mark.parametrize(
    ("leading", "others", "decisive"),
    [
        pytest.param(HOT_KEY, [SATURATED, WORSE, QUEUED], WORSE, id="the shortage that lost most time"),
        pytest.param(HEALTHY, [QUEUED, SATURATED], SATURATED, id="a shortage before brief waits"),
        pytest.param(HEALTHY, [QUEUED], QUEUED, id="brief waits before none"),
        pytest.param(HOT_KEY, [QUEUED], HOT_KEY, id="but not before a warning"),
        pytest.param(THROTTLED, [QUEUED], THROTTLED, id="nor before a reached limit"),
        pytest.param(HEALTHY, [STARTUP], HEALTHY, id="a start is no load"),
        pytest.param(FAILING, [SATURATED], FAILING, id="failures do not yield"),
        pytest.param(REFUSAL, [SATURATED], REFUSAL, id="nor does a refusal"),
    ],
)
def test_decisive_episode(leading, others, decisive):
    assert find_decisive([leading, *others], leading, lead_with(leading)) is decisive


def test_what_holds_now_decides_if_a_setting_fixes_it_or_it_overrules():
    present = Present((*SATURATED.findings, *FAILING.findings), None, SATURATED)
    assert find_decisive([WORSE, SATURATED], WORSE, present) is SATURATED
    assert find_decisive([WORSE, FAILING], WORSE, lead_with(FAILING)) is WORSE
    assert find_decisive([HEALTHY, SATURATED], HEALTHY, lead_with(HEALTHY, overrules=True)) is HEALTHY


@pytest.mark.parametrize(
    ("decisive", "overrules", "is_allowed"),
    [
        pytest.param(SATURATED, False, True, id="a shortage"),
        pytest.param(diagnose_as(Code.WORKERS_SATURATED, severity=INFO), False, True, id="a note on one"),
        pytest.param(HOT_KEY, False, True, id="a finding that yields"),
        pytest.param(FAILING, False, False, id="one that does not"),
        pytest.param(REFUSAL, False, False, id="a refusal"),
        pytest.param(SATURATED, True, False, id="a present failure"),
    ],
)
def test_gain_is_not_offered_beside_another_problem(decisive, overrules, is_allowed):
    assert allows_offer(decisive, lead_with(decisive, overrules=overrules)) is is_allowed


@pytest.mark.parametrize(
    ("overrules", "effect", "actions"), [(False, Effect.POSSIBLE, ("now", "then")), (True, Effect.USELESS, ("now",))]
)
def test_present_failure_overrules_the_episode_and_findings_that_are_over(overrules, effect, actions):
    full = diagnose_as(Code.WORKERS_SATURATED, saturated(workers=8.0), loaded_client(queueing_seconds_mean=0.2))
    now, then = (a_finding(Code.ERROR_RETRIES, next_steps=(step,)) for step in ("now", "then"))
    present = Present((now, replace(then, until="2026-01-01T00:00:00Z")), None, full, overrules=overrules)
    findings = read_findings(full, present, Policy())
    assert (findings.episode.rulings.qps.effect, findings.actions) == (effect, actions)
    assert findings.episode.is_at_server_capacity is not overrules


def test_actions_are_unique_and_at_most_six():
    steps = [a_finding(Code.HOT_KEY, next_steps=tuple(letters)) for letters in ("abcd", "cdefg")]
    assert read_findings(HOT_KEY, Present(tuple(steps), None, HOT_KEY), Policy()).actions == tuple("abcdef")


@pytest.mark.parametrize("overrules", [True, False])
@pytest.mark.parametrize("kind", [None, ReasonKind.OPERATOR_OOM_KILLED, next(iter(ReasonKind))])
def test_operator_is_killed_for_memory_only_while_that_reason_overrules(kind, overrules):
    present = lead_with(HEALTHY, reason=kind and make_reason(kind), overrules=overrules)
    is_killed = overrules and kind is ReasonKind.OPERATOR_OOM_KILLED
    assert read_findings(HEALTHY, present, Policy()).is_killed_for_memory is is_killed


def test_planned_load_has_no_time_and_nothing_against_a_change():
    findings = Findings.for_planned_load(settings())
    assert (findings.window.seconds, findings.allows_offer) == (0.0, True)
    assert not any((findings.is_behind, findings.is_killed_for_memory, findings.episode.can_size))


SHORTAGE, NOTE = (Code.WORKERS_SATURATED, WARNING), (Code.HOT_KEY, INFO)


def list_findings(*rated):
    return tuple(a_finding(code, severity, next_steps=(code.value,)) for code, severity in rated)


def test_settled_advice_turns_capacity_warnings_into_information_without_steps():
    findings = list_findings(SHORTAGE, (Code.API_SERVER_SLOW, WARNING), NOTE)
    *lowered, note = settle_findings(findings, replace(build_advice(), is_settled=True))
    assert [(finding.severity, finding.next_steps) for finding in lowered] == [(INFO, ()), (INFO, ())]
    assert note == findings[-1]


@pytest.mark.parametrize(
    ("rated", "is_settled"),
    [
        pytest.param([SHORTAGE], False, id="not settled"),
        pytest.param([NOTE], True, id="no warning"),
        pytest.param([(Code.WORKERS_SATURATED, CRITICAL)], True, id="critical"),
        pytest.param([SHORTAGE, (Code.ERROR_RETRIES, WARNING)], True, id="another problem"),
    ],
)
def test_other_findings_stay(rated, is_settled):
    findings = list_findings(*rated)
    assert settle_findings(findings, replace(build_advice(), is_settled=is_settled)) == findings
