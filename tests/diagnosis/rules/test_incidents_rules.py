"""The precedence among the causes of an incident from 110 s to 200 s, and when it ends or keeps its cause."""

import dataclasses

from msgspec.structs import replace

from advisor.delay.measure import Measure
from advisor.diagnosis.engine import Diagnosis
from advisor.diagnosis.incidents import explain_incidents, explain_time, make_stated_finding
from advisor.diagnosis.rule import evidence
from advisor.model.finding import Confidence, FindingCode
from advisor.model.formatting import format_instant
from advisor.model.incident import Delay, DelayOrigin, Objective
from advisor.model.phase import PhaseKind
from advisor.model.reason import ReasonKind
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from tests.diagnosis.builders import a_finding, signal
from tests.diagnosis.built_phases import BUSY, CPU, FAILS, MEMORY, RETRIES, phase
from tests.diagnosis.incident_cases import AFTER, BEFORE, DURING, ONGOING, OVER, stated
from tests.diagnosis.rules.reasons import loop, of_operator
from tests.diagnosis.rules.tables import sparse_case, table

DOWN, WRITES, QUEUE = PhaseKind.DOWN, PhaseKind.FAILING_WRITES, PhaseKind.QUEUE
LEADER, OPEN = FindingCode.NOT_LEADER, FindingCode.INSUFFICIENT_DATA
KILL, LEASE = of_operator(ReasonKind.OPERATOR_OOM_KILLED), of_operator(ReasonKind.LEASE_LOST)
WEBHOOK = stated(ReasonKind.WEBHOOK_UNREACHABLE)
RETRYING = replace(WEBHOOK, retry_by=format_instant(400.0))
STARVED = {"throttled_time_share": 0.9}
FAILING = {"failing_writes": (DURING,)}
QUIET = {"kind": EpisodeKind.QUIET}
SERVED = replace(ONGOING, waiting_count=0)


def lost_at(time):
    return {"lost_leases": (Window(time, time),)}


def make_measure(*, is_down):
    delay = Delay(objective=Objective(), origin=DelayOrigin.REQUESTS, met_ratio=0.5)
    return Measure(delay, 200.0, (), lambda *_: 0.0, has_enough_data=True, downtimes=[DURING] if is_down else [])


def episode(window, code=BUSY, **fields):
    return Diagnosis(sparse_case(episode={"window": window, **fields}), (a_finding(code),))


@table(
    "is_down, figures, reasons, cause, kind",
    {
        "running with little cpu": (False, STARVED, [], BUSY, QUEUE),
        "starved": (True, STARVED, [], CPU, DOWN),
        "starved with a lost lease": (False, STARVED | FAILING | lost_at(120.0), [LEASE], CPU, DOWN),
        "starved and killed": (True, STARVED, [KILL], MEMORY, DOWN),
        "silent": (True, {}, [], FAILS, DOWN),
        "whole outage": (True, {"episode": {"is_outage": True}}, [], BUSY, QUEUE),
        "lease lost a minute before": (True, lost_at(50.0), [], LEADER, DOWN),
        "lease lost earlier": (True, lost_at(49.0), [], FAILS, DOWN),
        "lease lost at the end": (True, lost_at(200.0), [], LEADER, DOWN),
        "lease lost afterwards": (True, lost_at(201.0), [], FAILS, DOWN),
        "lease lost and killed": (True, lost_at(120.0), [KILL], MEMORY, DOWN),
        "lease lost and crashed": (True, lost_at(120.0), [of_operator(ReasonKind.OPERATOR_CRASHES)], LEADER, DOWN),
        "lease lost while all works": (False, lost_at(120.0), [], BUSY, QUEUE),
        "writes fail and lease lost in the middle": (False, FAILING | lost_at(155.0), [], LEADER, DOWN),
        "writes fail and lease lost later": (False, FAILING | lost_at(156.0), [], RETRIES, WRITES),
        "writes fail and lease lost before": (False, FAILING | lost_at(109.0), [], RETRIES, WRITES),
        "writes fail without controllers": (False, FAILING | {"controllers": ()}, [], RETRIES, WRITES),
        "webhook": (False, {}, [WEBHOOK], RETRIES, WRITES),
        "retry awaited": (False, {}, [RETRYING], RETRIES, PhaseKind.BACK_OFF),
        "loop": (False, {}, [stated(ReasonKind.EVICTED, loops=(loop(),))], FindingCode.HOT_KEY, QUEUE),
    },
)
def test_cause_and_kind_of_a_phase_follow_the_first_explanation_that_applies(is_down, figures, reasons, cause, kind):
    measure = make_measure(is_down=is_down)
    found, _, _ = explain_time(ONGOING, Diagnosis(sparse_case(**figures), (a_finding(BUSY),)), None, reasons, measure)
    assert (found.cause, found.kind) == (cause, kind)


@table(
    "codes, cause, others",
    {
        "circumstance last": ((FindingCode.RESYNC_LOAD, BUSY), BUSY, (FindingCode.RESYNC_LOAD,)),
        "not leader": ((BUSY, LEADER), LEADER, (BUSY,)),
        "unready clusters": ((FindingCode.BOTTLENECK_ELSEWHERE,), None, ()),
    },
)
def test_phase_lists_the_other_findings_that_can_delay_requests(codes, cause, others):
    found, _, _ = explain_time(ONGOING, Diagnosis(sparse_case(), tuple(map(a_finding, codes))), None, [], None)
    assert (found.cause, found.findings, found.waiting_seconds) == (cause, others, 0.0)
    assert (found.finding and found.finding.code) is cause


@table(
    "incident, diagnoses, recorded, until",
    {
        "idle": (SERVED, [episode(BEFORE), episode(DURING), episode(AFTER, **QUIET)], (), 200.0),
        "recorded": (SERVED, [episode(DURING), episode(AFTER, **QUIET)], (110.0,), None),
        "requests wait": (ONGOING, [episode(DURING), episode(AFTER, **QUIET)], (), None),
        "busy": (SERVED, [episode(DURING), episode(AFTER)], (), None),
        "outage": (SERVED, [episode(DURING), episode(AFTER, is_outage=True, **QUIET)], (), None),
        "same episode": (SERVED, [episode(BEFORE), episode(Window(100.0, 300.0), **QUIET)], (), None),
        "no later data": (SERVED, [episode(Window(0.0, 190.0)), episode(Window(190.0, 200.0), **QUIET)], (), None),
        "data ends earlier": (SERVED, [episode(Window(0.0, 190.0)), episode(Window(190.0, 195.0), **QUIET)], (), None),
    },
)
def test_incident_ends_early_if_the_operator_has_become_idle(incident, diagnoses, recorded, until):
    (explained,), _ = explain_incidents([incident], diagnoses, [], recorded=recorded)
    assert explained.incident.until == until


@table(
    "windows, index",
    {
        "later episodes": ((AFTER, Window(300.0, 400.0)), 0),
        "earlier episodes": ((Window(0.0, 50.0), Window(50.0, 100.0)), 1),
    },
)
def test_incident_outside_of_all_episodes_gets_the_closest(windows, index):
    diagnoses = [episode(window) for window in windows]
    assert explain_incidents([OVER], diagnoses, [])[0][0].diagnosis is diagnoses[index]


@table(
    "reasons, kind, index",
    {
        "quoted": ([WEBHOOK, replace(WEBHOOK, message="quoted")], WRITES, 1),
        "only one of its kind": ([stated(ReasonKind.QUOTA_EXCEEDED), replace(WEBHOOK, message="refused")], WRITES, 1),
        "two of its kind": ([WEBHOOK, WEBHOOK], WRITES, None),
        "other code": ([of_operator(WEBHOOK.kind)], WRITES, None),
        "retry in failing writes": ([RETRYING], WRITES, None),
        "retry in a back-off": ([RETRYING], PhaseKind.BACK_OFF, 0),
    },
)
def test_judged_incident_finds_its_failure_by_kind_and_quote(reasons, kind, index):
    stored = replace(a_finding(RETRIES), is_stated=True)
    known = phase(110.0, 200.0, RETRIES, kind=kind, reason_kind=WEBHOOK.kind, quote="quoted", finding=stored)
    (explained,), _ = explain_incidents([OVER.with_phases([known])], [episode(DURING)], reasons)
    assert explained.reason is (None if index is None else reasons[index])
    assert explained.finding.is_stated is (index is not None)


@table("code, expected", {"same code": (CPU, CPU), "other code": (BUSY, OPEN)})
def test_judged_incident_without_a_finding_takes_that_of_its_episode(code, expected):
    explained, _ = explain_incidents([replace(OVER, cause=CPU)] * 2, [episode(DURING, code)], [])
    assert [each.finding.code for each in explained] == [expected] * 2


COMPUTED = replace(a_finding(RETRIES, lost_seconds=7.0), evidence=(evidence("errors", signal("error_ratio", 0.5)),))


@table(
    "reason, computed, expected",
    {
        "no figures": (WEBHOOK, None, (0.0, 0, Confidence.HIGH)),
        "present figures": (WEBHOOK, COMPUTED, (7.0, 1, Confidence.HIGH)),
        "past figures of a vague failure": (
            stated(ReasonKind.OTHER),
            replace(COMPUTED, until=150.0),
            (7.0, 0, Confidence.MEDIUM),
        ),
    },
)
def test_stated_finding_takes_over_lost_time_and_present_evidence(reason, computed, expected):
    finding = make_stated_finding(reason, computed)
    assert (finding.lost_seconds, len(finding.evidence), finding.confidence) == expected


@table(
    "version, controller, wait_seconds, is_down, is_at_risk",
    {
        "RayJobs wait long": ("1.8.0", "rayjob", 31.0, False, True),
        "RayJobs wait less": ("1.8.0", "rayjob", 20.0, False, False),
        "only RayClusters wait": ("1.8.0", "raycluster", 90.0, False, False),
        "outage": ("1.5.1", "rayjob", 0.0, True, True),
        "unknown release": (None, "rayjob", 31.0, False, True),
        "release without the deadline": ("1.4.2", "rayjob", 90.0, True, False),
    },
)
def test_jobs_are_at_risk_while_they_get_no_turn_within_the_deadline(
    version, controller, wait_seconds, is_down, is_at_risk
):
    case = sparse_case()
    queue = replace(
        case.signals.controllers[0],
        controller=controller,
        oldest_wait_seconds_peak=signal("oldest_wait_seconds_peak", wait_seconds),
    )
    signals = replace(case.signals, controllers=(queue,), settings=replace(case.signals.settings, version=version))
    diagnosis = Diagnosis(dataclasses.replace(case, signals=signals, whole=signals), (a_finding(BUSY),))
    found, _, _ = explain_time(ONGOING, diagnosis, None, [], make_measure(is_down=is_down))
    assert found.endangers_jobs == is_at_risk
