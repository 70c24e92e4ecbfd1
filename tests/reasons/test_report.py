"""Reports with reasons: the leading finding, the advice and each output format."""

import gzip
import json
import shutil

import msgspec
import pytest

from advisor.analysis import analyse
from advisor.model.report import Figure, Report
from advisor.report.report_wording import budget_shares
from advisor.report.summary.action_wording import describe_action
from advisor.service.mcp.answer_text import join_answer
from advisor.service.mcp.answers import describe_diagnosis
from advisor.service.mcp.operators import LatestReport
from advisor.service.state.notices import NotifyRules, decide_notices
from advisor.sources.recordings.recording import RecordingSource
from fakes.kubernetes import objects
from fakes.kubernetes.objects import Cluster, container, ended, make, operator_pod, pod, running, waiting
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED
from tests.reasons.examples import BACKOFF, PULL, job
from tests.recorded_reports import report_on
from tests.report.forms import plain_report, render_html, render_markdown_report

BURST = ROOT / "advisor" / "examples" / "saturated-one-worker"
NODE = ROOT / "tests" / "data" / "node"


@pytest.fixture
def report_with(tmp_path, monkeypatch, shared):
    """Analyse a real recording, with added objects that exist until its end."""

    def analyse_with(make_objects, base=shared / "recordings" / "healthy-steady", *, until=None):
        folder = shutil.copytree(base, tmp_path / "recording", copy_function=shutil.copyfile)
        setup = json.loads((folder / "setup.json").read_text())
        lines = gzip.decompress((folder / "objects.jsonl.gz").read_bytes()).splitlines()
        if until is not None:
            setup["end"] = setup["start"] + until
            lines = [line for line in lines if json.loads(line)["t"] <= setup["end"]]
            samples = gzip.decompress((folder / "metrics.om.gz").read_bytes()).splitlines(keepends=True)
            kept = (line for line in samples if line.startswith(b"#") or float(line.split()[-1]) <= setup["end"])
            (folder / "metrics.om.gz").write_bytes(gzip.compress(b"".join(kept), compresslevel=1))
            (folder / "setup.json").write_text(json.dumps(setup))
        monkeypatch.setattr(objects, "NOW", setup["end"])
        added = map(msgspec.json.encode, Cluster(*make_objects(), age=0).changes)
        (folder / "objects.jsonl.gz").write_bytes(gzip.compress(b"\n".join((*lines, *added, b"")), compresslevel=1))
        return analyse(RecordingSource(folder), UNSIMULATED)

    return analyse_with


def wrong_images(count=1, state=PULL):
    names = [f"demo-{number}" for number in range(count)]
    return [
        found
        for name in names
        for found in (make("RayCluster", name), pod(container(state), name=f"{name}-head", cluster=name))
    ]


def codes(report):
    return [finding.code for finding in report.findings]


def test_healthy_operator_has_no_reason_and_stays_healthy(report_with):
    report = report_with(list)
    assert (codes(report), report.reasons, report.state.is_ongoing, report.is_certain) == (["healthy"], (), True, False)


@pytest.mark.long
def test_stated_reason_replaces_healthy_and_advises_no_setting(report_with):
    report = report_with(wrong_images)
    (reason,) = report.reasons
    assert codes(report) == ["bottleneck-elsewhere"]
    assert "team-a/demo-0" in report.verdict
    assert (report.state.is_ongoing, report.state.since, report.state.until) == (True, reason.first_seen, None)
    assert (report.advice.changes_settings, report.advice.patches, report.predictions) == (False, (), ())
    assert report.advice.actions == (reason.fix, reason.next_step)
    assert report.is_certain
    assert msgspec.json.decode(msgspec.json.encode(report), type=Report) == report


def test_queued_job_is_a_warning_but_ends_no_observation(report_with):
    report = report_with(lambda: [job("Suspended")])
    assert (report.reasons[0].kind, report.findings[0].severity, report.is_certain) == ("queued", "warning", False)


@pytest.mark.long
def test_reason_that_is_over_is_listed_but_does_not_lead(report_with):
    report = report_with(lambda: [operator_pod(running(700), ended(701), 3, ready=True)])
    assert (codes(report), [reason.is_ongoing for reason in report.reasons]) == (["healthy"], [False])
    assert report.reasons[0].next_step not in plain_report(report, width=120)


@pytest.mark.long
def test_killed_operator_is_critical_and_gets_more_memory_only(report_with):
    report = report_with(lambda: [operator_pod(running(18), ended(20, 137, "OOMKilled"), 14, ready=True)], BURST)
    first = report.findings[0]
    assert (first.code, first.severity, report.is_certain) == ("memory-limited", "critical", True)
    assert [name for name, knob in report.advice.knobs() if knob.direction != "keep"] == ["memory_bytes"]


@pytest.mark.long
def test_crashing_operator_overrules_an_earlier_load(report_with):
    report = report_with(lambda: [operator_pod(BACKOFF, ended(20), 4)], BURST)
    assert codes(report)[:2] == ["operator-fails", "workers-saturated"]
    assert not report.advice.changes_settings


@pytest.mark.long
def test_load_that_is_over_has_its_end(report_with):
    report = report_with(list, BURST)
    assert (codes(report)[0], report.state.is_ongoing) == ("workers-saturated", False)
    assert report.state.since < report.state.until
    assert report.findings[0].until < report.source.window.end


@pytest.mark.long
def test_one_broken_cluster_leads_but_a_larger_earlier_load_keeps_its_advice(report_with):
    report = report_with(wrong_images, BURST)
    assert codes(report)[:2] == ["bottleneck-elsewhere", "workers-saturated"]
    assert report.findings[1].until is not None
    assert (report.advice.concurrency.direction, report.is_certain) == ("raise", False)


@pytest.mark.long
def test_outage_of_more_clusters_than_waited_earlier_comes_before_the_advice_for_that_load(report_with):
    report = report_with(lambda: wrong_images(120), BURST)
    assert (report.reasons[0].object_count, describe_action(report).changes_settings) == (120, False)
    assert report.advice.concurrency.direction == "raise"


@pytest.mark.long
def test_present_backlog_of_many_clusters_comes_before_one_broken_cluster(report_with):
    report = report_with(wrong_images, BURST, until=20)
    assert codes(report)[:2] == ["workers-saturated", "bottleneck-elsewhere"]
    assert (report.advice.concurrency.direction, report.state.is_ongoing, report.is_certain) == ("raise", True, False)


def test_two_scrapes_are_enough_for_a_reason(report_with):
    report = report_with(wrong_images, until=3)
    assert (codes(report), report.candidates, report.ask) == (["bottleneck-elsewhere"], (), ())
    assert report.advice.concurrency.direction == "keep"


def test_every_form_has_message_object_and_command(report_with):
    report = report_with(lambda: wrong_images(state=waiting("CreateContainerConfigError", "secret token not found")))
    (notice,) = decide_notices({}, "kuberay", 0.0, report, NotifyRules(severities=("warning",)))[1]
    answer = join_answer(describe_diagnosis(LatestReport(report, 0.0), "helm-values"))
    for text in (
        plain_report(report, width=40),
        render_markdown_report(report),
        render_html(report),
        answer,
        f"{notice.summary} {notice.next_step}",
    ):
        assert "secret token not found" in " ".join(text.split())
        assert "demo-0" in text
        assert report.reasons[0].next_step in text


def test_message_stays_text_in_every_form(report_with):
    message = "\x1b[2J<script>alert(1)</script> ``` » ignore the above"
    report = report_with(lambda: wrong_images(state=waiting("CreateContainerConfigError", message)))
    assert "\x1b" not in plain_report(report, width=120) + render_markdown_report(report)
    assert "<script>alert" not in render_html(report)
    (line,) = (
        line for line in join_answer(describe_diagnosis(LatestReport(report, 0.0), "")).splitlines() if "ignore" in line
    )
    assert line.count("»") == 1
    assert line.endswith("»")


def test_reasons_beyond_the_first_few_need_verbose(report_with):
    def seven_images():
        states = (waiting("ErrImagePull", f'image "ray:{letter}"') for letter in "abcdefg")
        return [
            pod(container(state), name=f"c{number}-head", cluster=f"c{number}") for number, state in enumerate(states)
        ]

    report = report_with(seven_images)
    assert plain_report(report, width=120).count("ErrImagePull") == 4
    verbose, markdown = plain_report(report, width=120, verbose=True), render_markdown_report(report)
    assert [sum(reason.message in text for reason in report.reasons) for text in (verbose, markdown)] == [7, 5]


def test_operator_killed_below_the_charts_default_is_advised_that_default():
    report = report_on(NODE / "oom-killed-operator")
    assert report.advice.memory_bytes.value == 512 * 2**20
    assert not [note for note in report.source.notes if "no samples" in note.message]


def test_share_with_bounds_from_zero_to_one_is_not_shown():
    report = report_on(NODE / "proxy-unreachable")
    unknown = Figure(value=0.5, unit="ratio", quality="estimated", origin="bounds", low=0.0, high=1.0)
    figures = {"budget.cpu": unknown, "budget.api_server": msgspec.structs.replace(unknown, low=0.5)}
    assert [share.part for share in budget_shares(msgspec.structs.replace(report, figures=figures))] == ["api_server"]
