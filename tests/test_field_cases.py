"""What people bring, judged by tests/shared/tools/field.py. A case must stay right once it is listed."""

import contextlib
import sys

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from advisor.analysis.inputs.loading import load_source
from advisor.analysis.owners import list_problems
from advisor.analysis.pipeline import make_report
from advisor.cli import main
from advisor.diagnosis.rating import Grounds, rate
from advisor.model.incident import Incident
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED
from tests.shell_blocks import copy_commands
from tests.support import SHARED, import_file

FIELD = SHARED / "field"
RIGHT_CASES = "field-cases.txt"
LISTED = (ROOT / "tests" / "golden" / RIGHT_CASES).read_text().split()
LONG = {
    "admission/native-buckets",
    "admission/webhook-sees-every-write",
    "advice/one-worker-and-slow-dashboards",
    "advice/trickle",
    "advice/trickle-metrics-alone",
    "agreement/advice-already-applied",
    "agreement/late-sweeps-59-minutes",
    "agreement/late-sweeps-61-minutes",
    "backlogs/cpu-limit-was-cut",
    "backlogs/doubled-and-still-growing",
    "backlogs/doubled-from-metrics",
    "backlogs/second-turns-are-short",
    "causes/dead-webhook-beside-many-jobs",
    "claims/loop-log-asks-for-log",
    "joined/patch-ignores-cpu-limit-in-file",
    "lasting/old-clusters-deleted-for-ever",
    "lasting/two-writers-fight",
    "lasting/workers-replaced-without-end",
    "one-step/defaults-burst",
    "one-step/low-qps-large-clusters",
    "owed/deletions-fail",
    "owed/jobs-lack-the-dashboard-port",
    "owed/lost-workers-wait",
    "owed/one-worker-stays-terminating",
    "pastes/dashboard-rejects-json-log",
    "pastes/quota-exceeded-twenty-clusters",
    "pastes/rayjob-waits-json-log",
    "patches/release-with-fixed-qps",
    "quotes/cut-paste-refused",
    "ready/quiet-at-the-defaults",
    "recordings/burst-is-over-three-clusters-broken",
    "recordings/more-workers-did-not-help",
    "recordings/none-of-30-gets-ready",
    "recordings/old-burst-hides-outage",
    "shift/after-a-restart",
    "shift/back-off-after-an-outage",
    "shift/hot-key-began-later",
    "shift/no-pod-can-be-created",
    "shift/ordinary-sidecar",
    "standing/critical-and-no-change",
    "standing/sweep-from-prometheus",
    "standing/sweep-is-forgotten",
    "starved/jobs-from-metrics",
    "steps/late-again-after-the-advice",
    "steps/one-worker-behind-a-webhook",
    "steps/the-same-from-metrics",
    "trials/slow-webhook-two-workers",
    "unfolding/backlog-after-repairs",
    "unfolding/lease-lost-in-a-backlog",
    "unfolding/two-scale-ups-hold-the-workers",
    "unfolding/webhook-dies-in-a-backlog",
}
"""The cases that take over half a second each, and so are left to `make test-long`."""

pytestmark = pytest.mark.untraced


def call_in_process(_binary, case, folder, words):
    """Replace the tool's `call`, which starts a process for each command. A shell must accept what is printed."""
    stdin = (folder / case["stdin"]).read_bytes() if "stdin" in case else b""
    with contextlib.chdir(folder), CliRunner().isolation(stdin, {"COLUMNS": "120", "NO_COLOR": "1"}) as streams:
        with pytest.raises(SystemExit) as exit_request:
            main([str(word) for word in words])
        sys.stdout.flush()
        sys.stderr.flush()
        out, err = (stream.getvalue().decode(errors="replace") for stream in streams[:2])
    copy_commands(out, "markdown" if "--write-patch" in words else "text")
    copy_commands(err, "text")
    return exit_request.value.code, out, err


@pytest.fixture(scope="module")
def judge():
    """A function that returns the grade of a case, and its faults in words."""
    tool = import_file(SHARED / "tools" / "field.py")
    tool.call = call_in_process
    return lambda name: tool.judge(None, FIELD / name / "case.yaml")


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=pytest.mark.long) if name in LONG else name for name in LISTED]
)
def test_listed_case_is_right(judge, name):
    assert judge(name) == ("right", "")


@pytest.mark.release
@pytest.mark.timeout(900)
def test_every_right_case_is_listed(judge, golden):
    names = {str(path.parent.relative_to(FIELD)) for path in FIELD.rglob("case.yaml")}
    right = [name for name in sorted(names) if name in LISTED or judge(name)[0] == "right"]
    golden.check(RIGHT_CASES, "".join(f"{name}\n" for name in right))


@pytest.mark.parametrize(
    ("case", "step"), [("lost-workers-wait", "--reconcile-concurrency"), ("deletions-fail", "API server")]
)
@pytest.mark.long
def test_next_step_fits_the_cause_and_the_advice(case, step, capsys):
    with pytest.raises(SystemExit):
        main(["analyze", "--recording", str(FIELD / "owed" / case)])
    assert step in next(line for line in capsys.readouterr().out.splitlines() if line.startswith("Do "))


@pytest.mark.long
def test_skipped_worker_group_is_a_problem_of_the_platform_only_in_an_incident():
    def get_owner(report):
        return {problem.finding.code: problem.owner for problem in list_problems(report)}["cache-lag"]

    report = make_report(load_source(RecordingSource(FIELD / "owed" / "one-worker-stays-terminating")), UNSIMULATED)
    outage = Incident(since=0.0, until=None, last_late=report.data_until, delay_seconds=60.0, longest_seconds=60.0)
    grounds = Grounds.from_report(replace(report, incidents=(outage,)))
    during = replace(report, findings=tuple(rate(finding, grounds) for finding in report.findings))
    assert (get_owner(report), get_owner(during)) == ("workload", "platform")
