"""What a report says about a paste: its verdict, times, notes and advice."""

import json

import msgspec
import pytest

from advisor.errors import InputFormatError
from advisor.model.report import Report
from advisor.report.summary import make_summary
from advisor.sources.pastes import reader, splitter
from tests.sources.pastes.pasting import EXAMPLES, list_kinds, read

REFUSED = 'Get "http://train-head-svc:8265/api/jobs/x": connection refused'


def make_log(seconds, failing):
    """Return a log with one reconcile a second; those in ``failing`` fail."""
    for second in range(seconds):
        line = {"level": "info", "ts": 1.7e9 + second, "logger": "controllers.RayJob", "msg": "RayJob"}
        line |= {"RayJob": {"name": "train", "namespace": "ml"}, "reconcileID": str(second)}
        line |= {"level": "error", "msg": "Reconciler error", "error": REFUSED} if second in failing else {}
        yield json.dumps(line, separators=(",", ":"))


def test_reason_leads_and_no_setting_is_moved(analyse):
    report = analyse(EXAMPLES["JSON log"].text)
    assert (report["findings"][0]["is_stated"], report["state"]["is_ongoing"], report["candidates"]) == (True, True, [])
    assert {report["advice"][name]["direction"] for name in ("concurrency", "qps", "burst")} == {"keep"}
    assert report["reasons"][0]["next_step"] == "kubectl describe service hook --namespace policy"


def test_lost_lease_is_one_finding(analyse):
    report = analyse(EXAMPLES["klog beside seconds since 1970"].text)
    assert [finding["code"] for finding in report["findings"]] == ["operator-fails"]


def test_lost_lease_counts_once_for_its_two_lines(analyse):
    lines = (
        "I0928 18:{0}:03.622848       1 leaderelection.go:283] failed to renew lease ray/leader: timed out\n"
        '2022-09-28T18:{0}:03.622Z\tERROR\tsetup\tproblem running manager\t{{"error": "leader election lost"}}\n'
    )
    (reason,) = analyse(lines.format(56) + lines.format(58))["reasons"]
    assert (reason["kind"], reason["count"]) == ("lease-lost", 2)


def test_killed_operator_gets_more_than_its_pasted_limit(analyse):
    memory = analyse(EXAMPLES["operator out of memory"].text)["advice"]["memory_bytes"]
    assert memory["current"] == 1 << 30 < memory["value"]


def test_harmless_errors_are_called_harmless_and_raise_no_warning(analyse):
    report = analyse(EXAMPLES["control flow and a deleted object"].text)
    assert "harmless" in report["verdict"]
    assert ([finding["severity"] for finding in report["findings"]], report["ask"]) == (["info"], [])
    assert sum("harmless" in note["message"] for note in report["source"]["notes"]) == 2


def test_failed_submission_leads_as_a_failure_that_is_not_over(analyse):
    report = analyse("jobDeploymentStatus: Failed\nreason: SubmissionFailed\nendTime: 2025-03-04T10:00:00Z\n")
    assert report["state"] == {"is_ongoing": False, "since": "2025-03-04T10:00:00Z", "until": "2025-03-04T10:00:00Z"}
    assert "has failed" in report["verdict"]
    assert "over" not in report["verdict"]


def test_scrape_and_events_in_one_paste_are_both_read(analyse):
    report = analyse(f'workqueue_depth{{name="raycluster"}} 3\n\n{EXAMPLES["kubectl events"].text}')
    assert report["source"]["kind"] == "scrape and paste"
    assert report["reasons"][0]["kind"] == "sandbox-failed"


@pytest.mark.parametrize(
    ("name", "when"),
    [
        ("JSON log", "logged once, at 2025-03-04 10:00:20 UTC"),
        ("structured klog", "logged once"),
        ("kubectl events", "for about 8 min"),
        ("described Workload", "stated at 2025-03-04 10:00:00 UTC"),
        ("message alone", "no time is stated"),
    ],
)
def test_only_stated_times_are_shown(name, when):
    assert read(EXAMPLES[name].text).reasons[0].when == when


@pytest.mark.parametrize(
    ("seconds", "failing", "kinds"),
    [
        (3, range(3), ["dashboard-unreachable"]),
        (300, range(290, 300), []),
        (300, range(200, 300), ["dashboard-unreachable"]),
    ],
)
def test_long_log_needs_the_usual_time_and_an_excerpt_does_not(seconds, failing, kinds):
    assert list_kinds("\n".join(make_log(seconds, failing))) == kinds


def test_error_that_later_reconciles_do_not_repeat_is_a_note():
    pasted = read("\n".join(make_log(10, range(2))))
    assert pasted.reasons == ()
    assert REFUSED in pasted.notes[0].message


@pytest.mark.parametrize("kept_lines", [10, 1000])
def test_newest_first_log_has_the_same_reason(kept_lines, monkeypatch):
    monkeypatch.setattr(reader, "_MAX_KEPT_LINES", kept_lines)
    lines = list(make_log(50, range(30, 50)))
    assert read("\n".join(reversed(lines)) + "\n").reasons == read("\n".join(lines)).reasons != ()


@pytest.mark.parametrize(
    ("name", "named"),
    [
        ("restarts of the operator", "coredns"),
        ("young Pods", "train-head"),
        ("failure of the user's program", "AppFailed"),
    ],
)
def test_pasted_state_without_a_reason_becomes_a_note(name, named):
    assert any(named in note.message for note in read(EXAMPLES[name].text).notes)


def test_empty_listing_asks_for_the_ray_objects():
    with pytest.raises(InputFormatError, match="describe rayjobs"):
        read("No resources found in ml namespace.")


def test_namespace_in_one_message_holds_for_the_other_rows():
    events = "9m  Normal  Scheduled  pod/train-head-k2x9q  Successfully assigned ml/train-head-k2x9q to node-1"
    (reason,) = read(f"{EXAMPLES['rows without a header'].text}{events}").reasons
    assert reason.next_step == "kubectl describe pod train-head-k2x9q --namespace ml"


def test_eviction_is_over_once_the_pod_is_replaced():
    (reason,) = read(f"{EXAMPLES['evicted worker'].text}train-gpu-worker-x7k2p  1/1  Running  0  30m").reasons
    assert (reason.kind, reason.is_ongoing) == ("evicted", False)


def test_output_beyond_the_limit_is_a_note(monkeypatch):
    monkeypatch.setattr(splitter, "FIRST_BYTES", 100)
    monkeypatch.setattr(splitter, "LAST_BYTES", 100)
    first, last = "a-head-k2x9q  0/1  ImagePullBackOff  0  9m\n", "b-head-k2x9q  0/1  OOMKilled  0  9m\n"
    pasted = read(first + "epoch done\n" * 1000 + EXAMPLES["JSON log"].text + "epoch done\n" * 1000 + last)
    kinds = {reason.kind for reason in pasted.reasons}
    assert kinds == {"image-pull-failed", "webhook-unreachable", "container-oom-killed"}
    assert "1,989 lines were not read" in pasted.notes[0].message


def test_failed_job_is_the_verdict_although_nothing_is_held_up(analyse):
    assert "failed within Ray" in analyse(EXAMPLES["failure of the user's program"].text)["verdict"]


@pytest.mark.parametrize(("name", "is_ruled_out"), [("unknown error", False), ("console log of 0.4", True)])
def test_settings_are_ruled_out_only_by_a_known_cause(analyse, name, is_ruled_out):
    step = make_summary(msgspec.convert(analyse(EXAMPLES[name].text), Report)).next_step
    assert ("No operator setting" in step) is is_ruled_out


def test_chained_exception_is_quoted_without_its_joining_line():
    joint = "During handling of the above exception, another exception occurred:\nTraceback (most recent call last):"
    error = "ray.exceptions.RaySystemError: failed to connect to all addresses; ipv4:10.0.0.1:6379: RPC Error details:"
    frame = '  File "python/ray/_raylet.pyx", line 468, in ray._raylet.check_status'
    (reason,) = read(f"{frame}\n{error}\n\n{joint}").reasons
    assert (reason.kind, reason.message) == ("waits-for-head", error)
