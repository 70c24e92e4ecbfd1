"""The lines of the default report, and the charts of its first finding."""

import pytest
from msgspec.structs import replace

from advisor.model.advice import Contribution, Direction, KnobAdvice, Patch, Risk, Upgrade
from advisor.model.finding import FindingCode
from advisor.model.harm import FAILED_JOB, HARM_KINDS, Harm, count_harms
from advisor.model.inputs.source_data import ReadNote
from advisor.model.reason import Reason, ReasonKind
from advisor.model.start import StartPhase, UnreadyClusters, UnreadyGroup
from advisor.report.renderers import render
from advisor.report.summary import make_summary
from advisor.report.timeline_charts import make_finding_charts
from fakes.reports import example
from tests.analysis.report_examples import make_ongoing
from tests.report.forms import plain_report
from tests.report.readability import MAX_LINES, list_faults

REASON = Reason(
    kind=ReasonKind.QUOTA_EXCEEDED,
    message="exceeded quota: cpu",
    objects=("RayCluster a/one", "RayCluster b/two"),
    object_count=120,
    count=500,
    first_seen="2026-11-29T19:32:00Z",
    last_seen="2026-11-29T19:32:01Z",
    next_step="kubectl describe resourcequota cpu --namespace a",
    fix="Raise the quota.",
    summary="120 RayClusters are held up: a quota refuses them",
    is_ongoing=True,
)


def make_outage(*reasons, is_stated=True, code=FindingCode.ERROR_RETRIES):
    """The example's burst, followed by a failure that lasts."""
    report = example()
    failure = replace(report.findings[0], code=code, until=None, is_stated=is_stated, evidence=(), next_steps=())
    failure = replace(failure, incident_since=None)
    state = replace(report.state, is_ongoing=True, since=REASON.first_seen, until=None)
    return replace(report, findings=(failure, *report.findings), reasons=reasons, state=state)


def read_entries(report):
    """Return the text behind each label."""
    entries, label = {}, ""
    for line in plain_report(report, width=2000).splitlines():
        label = line.partition("  ")[0] or label
        entries[label] = f"{entries.get(label, '')} {line.removeprefix(label).strip()}".strip()
    return entries


def test_outage_leads_and_the_earlier_burst_keeps_its_own_advice():
    entries = read_entries(make_outage(REASON))
    assert entries["CRITICAL"].startswith("Since 19:32:00 UTC")
    assert "at least 2 namespaces" in entries["Affected"]
    assert REASON.message in entries["Cause"]
    assert entries["Do"].endswith(REASON.next_step)
    assert "--reconcile-concurrency" in entries["Earlier"]
    assert "--reconcile-concurrency" not in entries["Do"]
    assert "Patch" not in entries


def test_error_of_no_known_kind_is_quoted_with_its_command():
    entries = read_entries(make_outage(replace(REASON, kind=ReasonKind.OTHER), is_stated=False))
    assert (entries["Error"], "Also" in entries) == (REASON.message, False)
    assert entries["Do"].endswith(REASON.next_step)


def test_long_messages_and_many_notes_leave_the_next_step_within_the_limit():
    reasons = [replace(REASON, message=f"{number} " + "word\n" * 800) for number in range(20)]
    report = make_outage(*reasons, replace(REASON, is_ongoing=False))
    notes = (ReadNote(where="file", message="skipped " * 40),) * 9
    text = render(replace(report, source=replace(report.source, notes=notes)), "text")
    assert len(text.splitlines()) <= MAX_LINES
    assert REASON.next_step in text
    assert '"Also"' in text.splitlines()[-1]


def test_address_in_a_message_is_not_broken():
    address = "https://example.org/" + "long-path/" * 20
    assert address in render(make_outage(replace(REASON, message=f"see {address} now")), "text")


def test_line_break_in_a_name_forges_no_line_and_splits_no_command():
    reason = replace(REASON, objects=("RayCluster a/x\nOK",), next_step="kubectl get 'x\ntouch y'")
    lines = [line.strip() for line in render(make_outage(reason), "text").splitlines()]
    assert not [line for line in lines if line.startswith(("OK", "touch"))]


def test_unready_clusters_are_named_by_what_they_wait_for():
    group = UnreadyGroup(phase=StartPhase.SCHEDULING, count=2, names=("a/one",), seconds=90.0)
    unready = UnreadyClusters(total=30, groups=(*[group] * 5, replace(group, is_suspended=True)))
    report = replace(make_outage(is_stated=False, code=FindingCode.BOTTLENECK_ELSEWHERE), unready=unready)
    summary = make_summary(report)
    assert "10 of 30 RayClusters" in summary.headline
    assert (summary.affected.count("a/one"), "2 more wait" in summary.affected) == (4, True)
    assert "Objects that are held up" in render(report, "html")
    assert list_faults(report) == []


@pytest.mark.parametrize(("share", "is_named"), [(0.5, False), (0.9, True)])
@pytest.mark.long
def test_namespace_with_most_of_the_load_is_in_the_headline(share, is_named):
    first, *others = example().namespaces
    report = replace(example(), namespaces=(replace(first, busy_share=share), *others))
    assert (first.namespace in make_summary(report).headline) == is_named


def test_figures_of_an_earlier_time_carry_that_time():
    report = make_ongoing(example())
    entries = read_entries(replace(report, state=replace(report.state, since=REASON.first_seen)))
    assert "9.1 s" not in entries["CRITICAL"]
    assert entries["Evidence"].startswith("At 19:31:31 UTC")


def test_change_has_its_contributions_limit_risk_and_one_patch():
    advice = replace(
        example().advice,
        contributions=(Contribution(setting="qps", with_seconds=2.0, without_seconds=17.0),),
        next_limit="then the API server limits",
        risk=Risk(summary="writes may slow down", watch="their time", rollback={"concurrency": 1.0}),
        patches=(
            Patch(kind="helm-values", title="values", text="a: 1\n"),
            Patch(kind="deployment-args", title="file", text="[]\n", command="kubectl patch x", is_preferred=True),
        ),
    )
    entries = read_entries(replace(example(), advice=advice))
    assert "--qps" in entries["Needed"]
    assert "17 s" in entries["Needed"]
    assert "API server" in entries["Limit"]
    assert "set --reconcile-concurrency to 1." in entries["Check"]
    assert "slow down" in entries["Risk"]
    assert entries["Patch"] == "kubectl patch x"


def test_entry_that_is_too_long_leaves_its_room_to_less_important_ones():
    patch = Patch(kind="helm-values", title="values", text="a: 1\n" * MAX_LINES)
    entries = read_entries(replace(example(), advice=replace(example().advice, patches=(patch,))))
    assert "Patch" not in entries
    assert {"Check", "Requests"} <= entries.keys()


def test_hint_at_many_omitted_entries_stays_within_the_limit():
    report = example()
    advice = replace(report.advice, next_limit="then the API server limits")
    notes = (ReadNote(where="file", message="it is cut off"),) * 3
    for word_count in range(0, 300, 20):
        risk = Risk(summary="word " * word_count, watch="their time", rollback={})
        crowded = replace(report, advice=replace(advice, risk=risk), source=replace(report.source, notes=notes))
        lines = render(crowded, "text").splitlines()
        assert len(lines) <= MAX_LINES
        assert "--verbose" in " ".join(lines[-2:])


def test_patch_of_any_length_leaves_room_for_a_note_on_the_input():
    source = replace(example().source, notes=(ReadNote(where="file", message="it is cut off"),))
    for line_count in range(1, MAX_LINES):
        patch = Patch(kind="helm-values", title="values", text="a: 1\n" * line_count)
        advice = replace(example().advice, patches=(patch,))
        assert "Input" in read_entries(replace(example(), advice=advice, source=source))


def test_crowded_report_keeps_the_risk_and_the_patch_of_its_change():
    risk = Risk(summary="Pods may be admitted unchecked", watch="the webhook", rollback={"concurrency": 1.0})
    advice = replace(example().advice, risk=risk, arithmetic="a long calculation " * 100)
    lines = render(replace(example(), advice=advice), "text").splitlines()
    assert len(lines) <= MAX_LINES
    assert {"Do", "Risk", "Patch"} <= {line.partition(" ")[0] for line in lines}
    assert '"Why"' in lines[-1]


def test_upgrade_is_the_next_step_and_says_what_it_needs():
    upgrade = Upgrade(release="1.5", reason="QPS is fixed", qps=100.0, burst=200.0)
    advice = replace(example().advice, upgrade=upgrade, actions=("look again", "apply the CRDs"))
    entries = read_entries(replace(example(), advice=advice))
    assert "upgrade to KubeRay 1.5" in entries["Do"]
    assert "CRDs" in entries["Note"]


@pytest.mark.parametrize("direction", [Direction.RAISE, Direction.KEEP, Direction.NO_NUMBER])
def test_setting_without_a_value_has_its_reason(direction):
    advice, knob = example().advice, KnobAdvice(direction=direction, current=None, value=None, reason="the reason")
    kept = {name: replace(other_knob, direction=Direction.KEEP) for name, other_knob in advice.knobs()}
    step = make_summary(replace(example(), advice=replace(advice, **kept | {"concurrency": knob}))).next_step
    assert "--reconcile-concurrency" in step
    assert "the reason" in step


def test_report_of_an_earlier_version_keeps_its_verdict():
    report = replace(example(), state=None, delay=None, incidents=(), verdict="As it was stored.")
    assert (make_summary(report).headline, make_summary(report).state) == ("As it was stored.", "undated")
    assert "As it was stored." in render(report, "html")


def test_errors_are_charted_beside_their_usual_rate():
    chart = make_finding_charts(make_outage(REASON))[0]
    observed, usual = chart.lines
    assert observed.values == example().timeline.find("errors_per_second", "raycluster").values
    assert set(usual.values) == {0.0}
    (marked,) = (period.episode.window for period in chart.episodes if period.is_verdict)
    assert marked.end == example().source.window.end


def test_hot_object_is_charted_beside_the_usual_one():
    report = example()
    findings = (replace(report.findings[0], code=FindingCode.HOT_KEY),)
    periods = tuple(replace(period, findings=findings) if period.is_verdict else period for period in report.episodes)
    keys = (replace(report.keys[0], busy_share=0.6), *(replace(key, busy_share=0.03) for key in report.keys[1:]))
    page = render(replace(report, findings=findings, episodes=periods, keys=keys), "html")
    chart = page.partition("Reconciles by object")[2].partition("</table>")[0]
    assert [key.name for key in keys if key.name in chart] == [keys[0].name]
    assert "usual" in chart


def test_forecast_and_evidence_give_way_to_a_long_patch():
    patch = Patch(kind="helm-values", title="values", text="a: 1\n" * (MAX_LINES - 9))
    entries = read_entries(replace(example(), advice=replace(example().advice, patches=(patch,))))
    assert "Patch" in entries
    assert "Expect" not in entries


@pytest.mark.parametrize("kind", HARM_KINDS)
def test_no_forecast_of_waits_stands_beside_harmed_jobs(kind):
    harms = count_harms([Harm(kind=kind, subject="RayJob a/b", since=0.0, until=90.0)])
    (incident,) = example().incidents
    assert "Expect" in read_entries(example())
    assert "Expect" not in read_entries(replace(example(), incidents=(replace(incident, harms=harms),)))


@pytest.mark.parametrize(("failed_count", "total"), [(1, ""), (3, "In all, KubeRay failed 3 RayJobs")])
def test_jobs_that_an_incident_has_failed_are_not_listed_twice(failed_count, total):
    harms = count_harms([Harm(kind=FAILED_JOB, subject="RayJob a/b", since=0.0, until=90.0)])
    (incident,) = example().incidents
    failure = replace(REASON, is_ongoing=False, is_result_unread=True, object_count=failed_count)
    entries = read_entries(replace(example(), incidents=(replace(incident, harms=harms),), reasons=(failure,)))
    assert REASON.summary not in " ".join(entries.values())
    assert total in entries["Failed"]
    assert ("In all" in entries["Failed"]) is bool(total)


@pytest.mark.parametrize(("is_recognised", "is_named_other"), [(True, False), (False, True)])
def test_only_an_unknown_message_has_the_cause_other(is_recognised, is_named_other):
    ending = replace(REASON, kind=ReasonKind.OTHER, is_recognised=is_recognised, has_failed=True)
    assert read_entries(make_outage(ending))["Cause"].startswith("other") is is_named_other
