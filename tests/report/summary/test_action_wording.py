"""A decided action in words."""

from msgspec.structs import replace

from advisor.advice.action import decide_action
from advisor.model.action import Situation
from advisor.model.advice import (
    RecommendationState,
    Status,
    Upgrade,
)
from advisor.model.finding import FindingCode, Question, Severity
from advisor.model.inputs.change import CausingChange, ChangedSetting
from advisor.report.summary import (
    action_wording,
)
from tests.advice.built_loads import build_advice, build_capacity
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import make_hard, make_occurrence
from tests.diagnosis.builders import key
from tests.report.summary.built_reports import (
    ADVICE,
    BUG,
    CANDIDATES,
    CRITICAL,
    FINDING,
    HEALTHY,
    RETRYING,
    SETTINGS,
    check_facts,
    make_finding,
    make_incident,
    make_recommendation,
    make_report,
)

RAISED = build_advice(concurrency=10.0)
UPGRADE = Upgrade(release="1.5", reason="why", qps=300.0)
QUESTION = Question(figure="a_key", tells_apart=(), how="save it")
TIMED = {"advice": replace(RAISED, timing="Restart now.")}
OVER = {"findings": (make_finding(until=840.0), FINDING)}
LIMITED = {"advice": replace(ADVICE, next_limit="A limit.")}
CHANGE = CausingChange(
    time=0,
    settings=(ChangedSetting("version", "1.4", "1.5"), ChangedSetting("qps", 100, 5)),
    severity_before=Severity.INFO,
)


def recommend(status=Status.NEAREST, **fields):
    return {"recommendation": make_recommendation(status, **fields)}


def lead(code=CRITICAL.code, **fields):
    return {"findings": (make_finding(code, **fields),)}


def last(code=CRITICAL.code, next_steps=(), **incident):
    """Return the parts of a report whose first finding causes an incident that lasts."""
    finding = lead(code, severity=Severity.CRITICAL, next_steps=next_steps)
    return finding | {"incidents": (make_incident(cause=code, **incident),)}


def hold(reconciles, pods_created):
    keys = (key("b", reconciles=reconciles, pods_created=pods_created),)
    return last(holders=("RayCluster team/b", "RayCluster c/d")) | {"keys": keys}


CALM = {"findings": (HEALTHY,)}
FEWER = {"advice": build_advice(concurrency=1.0)}
STUCK = last(RETRYING.code, ("look",)) | TIMED
NEEDED = {"status": Status.CHANGE, "needed": {"concurrency": 10.0}}
EARLIER_LOAD = make_hard(make_occurrence(settings={"concurrency": 1, "qps": 5, "burst": 9}), cause=FINDING.code)
THROTTLED = lead(FindingCode.CLIENT_THROTTLED)


@table(
    "situation, parts, facts",
    {
        "help": (
            Situation.SETTINGS_HELP,
            TIMED,
            ["Set --reconcile-concurrency from 2 to 10. Restart", "!helps", "!Upgrade"],
        ),
        "help next time": (Situation.SETTINGS_HELP, TIMED | OVER, ["next such load", "!Restart"]),
        "earlier load": (
            Situation.SETTINGS_HELP,
            TIMED | CALM | recommend(loads=(make_hard(),), **NEEDED),
            ["Before the next load"],
        ),
        "until an upgrade": (Situation.SETTINGS_HELP, TIMED | {"known_bugs": (BUG,)}, ["1.4.2", "then, set"]),
        "go back": (Situation.BEGAN_WITH_CHANGE, {"change": CHANGE}, ["release 1.4 again and set --qps to 100"]),
        "release back": (
            Situation.BEGAN_WITH_CHANGE,
            {"change": replace(CHANGE, settings=CHANGE.settings[:1])},
            ["1.4", "!set"],
        ),
        "overload": (
            Situation.OVERLOADS_SERVER,
            last() | FEWER | recommend(capacity=build_capacity(1)),
            ["2 to 1", "overload"],
        ),
        "harmful": (
            Situation.HARMFUL_CHANGE_RUNS,
            STUCK | recommend(state=RecommendationState.GOING_BACK),
            ["Go back", "2 to 10"],
        ),
        "on trial": (Situation.SETTINGS_ON_TRIAL, last() | recommend(awaits_backlog=True), ["Wait", "it can stay"]),
        "full server": (
            Situation.SERVER_IS_FULL,
            last() | LIMITED | recommend(state=RecommendationState.AT_CAPACITY),
            ["A limit"],
        ),
        "bug": (Situation.KNOWN_BUG, CALM | {"known_bugs": (BUG,)}, ["1.4.2", "!unless"]),
        "possible bug": (Situation.KNOWN_BUG, CALM | {"known_bugs": (replace(BUG, is_in_release=False),)}, ["unless"]),
        "unfixed bug": (
            Situation.KNOWN_BUG,
            CALM | {"known_bugs": (replace(BUG, fixed_in="", workaround="Avoid it."),)},
            ["Avoid"],
        ),
        "applied": (
            Situation.ALREADY_APPLIED,
            OVER | recommend(Status.SUFFICES, loads=(EARLIER_LOAD,)),
            ["concurrency to 2, --qps to 100 and --burst to 200"],
        ),
        "question": (
            Situation.CAUSE_IS_OPEN,
            {"candidates": CANDIDATES, "ask": (QUESTION,)},
            ["a_key", "save it", "!$"],
        ),
        "scrapes": (
            Situation.CAUSE_IS_OPEN,
            {"candidates": CANDIDATES, "ask": (replace(QUESTION, is_scrape=True, text="how long"),)},
            ["how long", "$ save it"],
        ),
        "instruction": (
            Situation.FINDING_HAS_INSTRUCTION,
            lead(RETRYING.code, next_steps=("is it up?",)),
            ["Is it up?", "!?.", "!No operator setting"],
        ),
        "past command": (
            Situation.FINDING_HAS_INSTRUCTION,
            lead(next_steps=("kubectl x",), until=840.0),
            ["is over", "this command", "$ kubectl x"],
        ),
        "calm": (Situation.NO_LONGER_LATE, last(last_late=3000.0), ["00:50:00"]),
        "forbidden": (
            Situation.SETTINGS_FORBIDDEN,
            last() | recommend(state=RecommendationState.HELD, needed={"qps": 200.0}),
            ["--qps: it can stay"],
        ),
        "watch": (Situation.NO_KNOWN_FIX, last(FindingCode.CPU_LIMITED), ["throttled"]),
        "stays": (Situation.SETTINGS_STAY, THROTTLED | LIMITED, ["not change --qps", "A limit"]),
        "limit repeats the reason": (
            Situation.SETTINGS_STAY,
            THROTTLED | {"advice": replace(ADVICE, next_limit="So it can stay.")},
            ["not change --qps", "!So"],
        ),
        "earlier time": (Situation.FINDING_HAS_INSTRUCTION, STUCK | recommend(**NEEDED), ["earlier time", "!2 to 10"]),
        "slow holders": (
            Situation.SETTINGS_HELP,
            TIMED | hold(50, 0),
            ["so long", "protect", "raycluster/b --namespace=team"],
        ),
        "scaled holders": (Situation.NO_KNOWN_FIX, hold(10, 500), ["what scales", "become slower"]),
        "large scale-up": (Situation.SETTINGS_HELP, TIMED | hold(9, 500), ["not speed up", "!$"]),
        "only a scale-up": (Situation.NO_KNOWN_FIX, hold(9, 500), ["!team/b"]),
    },
)
def test_action_has_the_facts_of_its_situation(situation, parts, facts):
    report = make_report(**parts)
    action, worded = decide_action(report), action_wording.describe_action(report)
    assert action.situation is situation
    check_facts(worded.text + (worded.command and f" $ {worded.command}"), facts)
    assert worded.changes_settings is action.changes_settings


@table(
    "advice, facts",
    {
        "none": (ADVICE, []),
        "two values": (build_advice(qps=200.0, burst=400.0), ["set --qps from 100 to 200 and --burst from 200 to 400"]),
        "no value": (build_advice(qps=None), ["raise --qps (", "!set"]),
        "with and without": (build_advice(concurrency=10.0, qps=None), ["10 and raise --qps"]),
        "limit": (build_advice(cpu_cores=3.0), ["limit to 3 cores"]),
        "unknown limit": (
            replace(build_advice(concurrency=10.0, cpu_cores=3.0), min_cpu_cores=3.0),
            ["to 10", "to at least 3", "!make sure"],
        ),
        "stored limit": (replace(RAISED, min_cpu_cores=3.0), ["is at least 3"]),
        "upgrade": (replace(ADVICE, upgrade=UPGRADE), ["1.5", "!and", "!qps"]),
        "upgrade and values": (
            replace(build_advice(qps=200.0, cpu_cores=3.0), upgrade=UPGRADE),
            ["1.5", "3 cores", "!qps"],
        ),
    },
)
def test_changes_name_each_setting_that_the_reader_has_to_set(advice, facts):
    check_facts(action_wording.describe_changes(make_report(advice=advice)), facts)


def test_settings_of_another_operator_are_named_without_flags():
    assert action_wording.name_setting(make_report(settings=replace(SETTINGS, is_kuberay=False)), "qps") == "QPS"
