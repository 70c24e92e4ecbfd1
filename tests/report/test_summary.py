import gzip
import json
import shutil

import pytest
from msgspec.structs import replace

from advisor import Options, RecordingSource, analyse
from advisor.model.advice import Patch
from advisor.model.finding import FindingCode, Severity
from advisor.report.summary import make_summary
from advisor.report.summary.entries import make_patch_code
from advisor.report.summary.headline import describe_past
from advisor.report.summary.incident_wording import name_late_requests
from advisor.service.record.values import RecordedIncident
from advisor.service.state.incident_notices import describe_turn
from fakes.reports import example
from tests.analysis.report_examples import make_ongoing
from tests.messages import Mentions


def test_past_burst_is_in_the_past_tense_with_its_clock_time():
    summary = make_summary(example())
    assert (summary.state, summary.severity, summary.label) == ("over", Severity.CRITICAL, "WAS CRITICAL")
    for part in ("19:31:31 UTC", "27 s", "97 RayClusters waited 25 s", "were busy"):
        assert part in summary.headline
    assert summary.next_step.startswith("For the next such load, set --reconcile-concurrency from 1 to ")


def test_lasting_load_is_in_the_present_tense():
    summary = make_summary(make_ongoing(example()))
    assert (summary.state, summary.label) == ("ongoing", "CRITICAL")
    assert summary.headline.startswith("Since 19:31:31 UTC")
    assert "97 RayClusters have waited 25 s" in summary.headline
    assert summary.next_step.startswith("Set --reconcile-concurrency")


def test_outage_that_is_over_is_no_load_and_its_last_notice_gives_no_order():
    code, burst = FindingCode.OPERATOR_FAILS, example()
    failed = replace(burst.findings[0], code=code, is_stated=True, next_steps=("Add the rule.",))
    report = replace(burst, findings=(failed,), incidents=(replace(burst.incidents[0], cause=code),))
    assert make_summary(report).next_step == Mentions("over ... again, add the rule.")
    recorded = RecordedIncident(operator="one", incident=report.incidents[0])
    assert not describe_turn(recorded, report.data_until, report).next_step


def test_settings_for_an_earlier_load_are_not_the_next_step():
    report = make_ongoing(example())
    failing = replace(report.findings[0], code=FindingCode.ERROR_RETRIES, title="Reconciles fail", next_steps=("fix",))
    summary = make_summary(replace(report, findings=(failing, *example().findings)))
    assert "--reconcile-concurrency" not in summary.next_step
    assert "9.1 s" not in summary.headline


@pytest.mark.parametrize(("managers", "named"), [(["exporter"] * 3 + ["kubectl"], "exporter"), (["a", "b", "c"], "")])
@pytest.mark.long
def test_headline_names_the_writer_of_most_changes(shared, tmp_path, managers, named):
    folder = shutil.copytree(shared / "recordings" / "hot-key-annotation-writer", tmp_path / "recording")
    objects = folder / "objects.jsonl.gz"
    changes = map(json.loads, gzip.decompress(objects.read_bytes()).splitlines())
    lines = (
        json.dumps(change | {"details": {"written_by": managers[number % len(managers)]}}) + "\n"
        for number, change in enumerate(changes)
    )
    objects.write_bytes(gzip.compress("".join(lines).encode(), compresslevel=1))

    report = analyse(RecordingSource(folder), Options())

    assert report.keys[0].writer == named
    assert make_summary(report).headline.endswith(f"from {named}." if named else "reconcile workers.")


def test_objects_that_hold_up_the_others_come_before_the_setting_that_protects():
    report = make_ongoing(example())
    incident = replace(report.incidents[0], holders=("RayJob a/first", "RayJob b/$(second)"))
    summary = make_summary(replace(report, incidents=(incident,)))
    assert "RayJobs a/first and b/$(second) occupy" in summary.headline
    assert summary.next_step.index("a/first and b/$(second)") < summary.next_step.index("--reconcile-concurrency")
    assert summary.command == "kubectl describe rayjob/first --namespace=a"


@pytest.mark.parametrize(
    ("names", "request_count", "text"),
    [
        ("b", 2, "RayJob a/b"),
        ("bcd", 6, "RayJob a/b, RayJob a/c, RayJob a/d"),
        ("bcde", 4, "RayJob a/b, RayJob a/c, RayJob a/d and 1 more"),
        ("bcdef", 60, "RayJob a/b, RayJob a/c, RayJob a/d and 57 more"),
    ],
)
@pytest.mark.long
def test_more_late_requests_are_counted_only_if_an_object_is_not_named(names, request_count, text):
    objects = tuple(f"RayJob a/{name}" for name in names)
    incident = replace(example().incidents[0], objects=objects, request_count=request_count)
    assert name_late_requests(incident) == text


def test_patch_of_resources_is_marked_as_yaml():
    patch = Patch(kind="deployment-resources", title="kubectl patch", text="kind: Deployment\n")
    assert make_patch_code(patch).language == "yaml"


def test_problem_of_a_single_moment_has_a_time_and_no_length():
    assert describe_past(60.0, 60.0, now=600.0) == "At 00:01:00 UTC"
