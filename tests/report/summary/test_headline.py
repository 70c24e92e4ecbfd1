"""The state, the headline and the affected objects of a report."""

from msgspec.structs import replace

from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.change import CausingChange, ChangedSetting
from advisor.model.report import Timeline
from advisor.model.signals import NamespaceLoad
from advisor.reasons.grouping import UNNAMED
from advisor.report.summary import (
    headline,
    make_summary,
)
from tests.analysis.rule_tables import table
from tests.diagnosis.builders import key
from tests.report.summary.built_reports import (
    BUG,
    CANDIDATES,
    CRITICAL,
    ELSEWHERE,
    FINDING,
    HEALTHY,
    RETRYING,
    STATED,
    check_facts,
    make_finding,
    make_incident,
    make_reason,
    make_report,
    make_unready,
)

OVER = make_finding(until=840.0)
JOBS, CLUSTERS = "controllers.rayjob.", "controllers.raycluster."
WAIT = {f"{JOBS}queue_wait_seconds_mean": 5.0}


@table(
    "report, state, label",
    {
        "healthy": (make_report(HEALTHY), "ok", "OK"),
        "warning": (make_report(), "ongoing", "WARNING"),
        "over": (make_report(OVER), "over", "WAS WARNING"),
        "no times": (make_report(state=None), "undated", "WARNING"),
        "refusal": (make_report(make_finding(refuses=True)), "unknown", "WARNING"),
        "little data": (make_report(make_finding(FindingCode.INSUFFICIENT_DATA, Severity.INFO)), "unknown", "UNKNOWN"),
        "failed for good": (
            make_report(replace(STATED, until=840.0), reasons=(make_reason(has_failed=True),)),
            "over",
            "WARNING",
        ),
        "incident": (make_report(CRITICAL, incidents=(make_incident(),), state=None), "ongoing", "CRITICAL"),
    },
)
def test_summary_has_the_state_of_the_first_finding(report, state, label):
    summary = make_summary(replace(report, findings=(*report.findings, HEALTHY)))
    assert (summary.state, summary.label, summary.severity) == (state, label, report.findings[0].severity)


def change(severity):
    return CausingChange(time=300, settings=(ChangedSetting("concurrency", 8, 1),), severity_before=severity)


def depth(value, **parts):
    return make_report(
        figures={f"{JOBS}depth_mean": value, f"{CLUSTERS}depth_mean": 1.0},
        **{"state": None, "candidates": CANDIDATES} | parts,
    )


TIMELINE = Timeline(bounds=(), series=())
REFUSAL = make_finding(refuses=True)


@table(
    "report, facts",
    {
        "ongoing": (make_report(figures=WAIT), ["Since 00:10:00", "50 min", "wait 5 s", "the title"]),
        "over": (make_report(OVER, figures=WAIT), ["At 00:10:00", "4 min", "waited 5 s", "!the title"]),
        "no problem": (make_report(HEALTHY, figures=WAIT), ["!UTC", "!5 s"]),
        "possible causes": (make_report(HEALTHY, figures=WAIT, candidates=CANDIDATES), ["!UTC", "5 s"]),
        "figures of another time": (make_report(figures=WAIT, episodes=()), ["UTC", "!5 s"]),
        "unrelated waits": (make_report(RETRYING, figures=WAIT), ["!5 s"]),
        "queue of two": (depth(2.0), ["2 RayJobs", "!UTC"]),
        "long queue": (depth(40.0), ["40 RayJobs"]),
        "short queue": (depth(1.9), ["!queue"]),
        "queue with times": (depth(40.0, state=make_report().state), ["!queue"]),
        "queue with a proven cause": (depth(40.0, candidates=()), ["!queue"]),
        "wait before queue": (
            make_report(figures=WAIT | {f"{JOBS}depth_mean": 40}, state=None, candidates=CANDIDATES),
            ["5 s", "!queue"],
        ),
        "one stuck": (make_report(RETRYING, unready=make_unready(1)), ["1 of 50", " is not", "the title"]),
        "two stuck": (make_report(ELSEWHERE, unready=make_unready(2)), ["2 of 50", " are not", "outside"]),
        "suspended": (make_report(ELSEWHERE, unready=make_unready(2, is_suspended=True)), ["!of 50"]),
        "was stuck": (make_report(replace(ELSEWHERE, until=840.0), unready=make_unready(2)), ["!of 50"]),
        "stated": (make_report(STATED, reasons=(make_reason(),)), ["Since", "it fails"]),
        "pasted": (make_report(STATED, reasons=(make_reason(when="a day ago"),)), ["!Since", "a day ago"]),
        "only a bug": (make_report(REFUSAL, known_bugs=(BUG, replace(BUG, fixed_in="2.0"))), ["1.4.2"]),
        "unfixed bug": (make_report(REFUSAL, known_bugs=(replace(BUG, fixed_in=""),)), ["bug", "!fixed"]),
        "earlier release": (make_report(state=None, timeline=TIMELINE, verdict="Stored."), ["Stored"]),
        "nothing stored": (make_report(state=None, timeline=TIMELINE), ["title"]),
        "present release": (make_report(timeline=TIMELINE, verdict="Stored."), ["!Stored"]),
        "facts": (make_report(state=None, verdict="Stored."), ["!Stored"]),
        "change from OK": (make_report(change=change(Severity.INFO)), ["8 to 1", "00:05:00", "OK"]),
        "change from a warning": (make_report(change=change(Severity.WARNING)), ["warning"]),
        "change in an incident": (make_report(change=change(Severity.CRITICAL)), ["during"]),
    },
)
def test_headline_has_the_time_effect_and_cause_that_are_known(report, facts):
    check_facts(headline.make_headline(report), facts)


def queue(controller, mean, **others):
    return {controller + name: value for name, value in {"queue_wait_seconds_mean": mean, **others}.items()}


@table(
    "figures, facts",
    {
        "too short": (queue(JOBS, 0.49), []),
        "half a second": (queue(JOBS, 0.5), ["500 ms", "!up to"]),
        "peak of one": (queue(JOBS, 5, depth_peak=1.4), ["!up to"]),
        "peak of two": (queue(JOBS, 5, depth_peak=1.6), ["up to 2 RayJobs"]),
        "longest in total": (queue(JOBS, 9) | queue(CLUSTERS, 5, waiting_key_seconds=0.5), ["RayClusters wait 5 s"]),
        "equal totals": (queue(JOBS, 5) | queue(CLUSTERS, 9), ["RayClusters wait 9 s"]),
    },
)
def test_wait_is_that_of_the_controller_with_most_noticeable_waiting(figures, facts):
    check_facts(headline.describe_wait(make_report(figures=figures), is_over=False), facts)


def make_keys(*shares, **fields):
    return tuple(replace(key(f"k{n}", share), **{"hot_share": None} | fields) for n, share in enumerate(shares))


def make_namespaces(*shares):
    return tuple(
        NamespaceLoad(namespace=f"n{n}", reconciles=1, busy_share=share, errors=0, pods_created=0)
        for n, share in enumerate(shares)
    )


HOT = make_finding(FindingCode.HOT_KEY, subject="team/k0", measured="RayCluster team/k0 had 900 reconciles.")
BUSY_NAMESPACE = {"namespaces": make_namespaces(0.8, 0.2)}


@table(
    "finding, parts, facts",
    {
        "two thirds": (FINDING, {"keys": make_keys(2 / 3, 0.1)} | BUSY_NAMESPACE, ["k0 causes 67%", "!n0", "!changes"]),
        "less": (FINDING, {"keys": make_keys(0.66, 0.1), "namespaces": make_namespaces(0.66, 0.1)}, ["!%"]),
        "the only ones": (FINDING, {"keys": make_keys(1.0), "namespaces": make_namespaces(1.0)}, ["!%"]),
        "unnamed": (FINDING, {"keys": make_keys(0.9, 0.1, name="")}, ["!%"]),
        "writer": (FINDING, {"keys": make_keys(0.9, 0.1, writer="argo")}, ["come from argo"]),
        "past writer": (OVER, {"keys": make_keys(0.9, 0.1, writer="argo")}, ["caused 90%", "came from argo"]),
        "namespace": (FINDING, {"namespaces": make_namespaces(2 / 3, 0.1)}, ["n0 causes 67%"]),
        "past namespace": (OVER, BUSY_NAMESPACE, ["n0 caused 80%"]),
        "hot": (HOT, BUSY_NAMESPACE, ["k0 had 900", "!n0"]),
        "hot after the main episode": (HOT, {"episodes": ()}, ["k0 had 900"]),
        "hot but not the subject": (FINDING, {"keys": make_keys(0.1, hot_share=0.3)}, ["!%"]),
        "incident": (CRITICAL, BUSY_NAMESPACE | {"incidents": (make_incident(),)}, ["39 s", "causes 80%"]),
        "holders": (CRITICAL, BUSY_NAMESPACE | {"incidents": (make_incident(holders=("RayJob a/b",)),)}, ["!%"]),
        "stated incident": (CRITICAL, BUSY_NAMESPACE | {"incidents": (make_incident(reason="it fails"),)}, ["!%"]),
        "other figures": (CRITICAL, BUSY_NAMESPACE | {"incidents": (make_incident(),), "episodes": ()}, ["!%"]),
    },
)
def test_headline_names_who_causes_two_thirds_of_the_load(finding, parts, facts):
    check_facts(headline.make_headline(make_report(finding, HEALTHY, **parts)), facts)


def held_up(*objects, more=0, **fields):
    return make_report(STATED, reasons=(make_reason(objects=objects, object_count=len(objects) + more, **fields),))


def ready_after(seconds, finding=FINDING, **parts):
    return make_report(finding, figures={"demand.ready_seconds_mean": seconds}, **parts)


@table(
    "report, facts",
    {
        "one namespace": (held_up("RayJob a/x", "RayCluster a/y", "a node"), ["a/y", "!namespaces"]),
        "two namespaces": (held_up("RayJob a/x", "RayJob b/x"), ["in 2 namespaces"]),
        "further objects": (held_up("RayJob a/x", "RayJob b/x", more=1), ["at least 2 namespaces"]),
        "unnamed": (held_up(UNNAMED), []),
        "operator's Pod": (held_up("Pod ray/op", is_operator=True), ["every object", "ray/op"]),
        "operator": (held_up(UNNAMED, is_operator=True), ["every object", "!runs as"]),
        "incident": (make_report(CRITICAL, incidents=(make_incident(objects=("RayJob a/b",)),)), ["a/b"]),
        "incident from metrics": (ready_after(25, CRITICAL, incidents=(make_incident(),)), ["25 s"]),
        "one stuck": (make_report(ELSEWHERE, unready=make_unready(1)), ["12 min", "!up to"]),
        "four groups": (make_report(ELSEWHERE, unready=make_unready(2, 2, 2, 2)), ["up to 12 min", "!something else"]),
        "six groups": (
            make_report(ELSEWHERE, unready=make_unready(1, 1, 1, 9, 3, 4)),
            ["and 8 more", "!and 2 more", "|7 more"],
        ),
        "ready after 2 s": (ready_after(2.0), ["2 s"]),
        "ready sooner": (ready_after(1.9), []),
        "no problem": (ready_after(25, HEALTHY), []),
        "figures of another time": (ready_after(25, episodes=()), []),
    },
)
def test_affected_are_the_first_known_sufferers(report, facts):
    check_facts("|".join(headline.describe_affected(report)), facts)
