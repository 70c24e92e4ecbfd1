"""A report names a failed job under "Failed", and only the other late requests under "Affected"."""

import pytest

from advisor.model.harm import FAILED_JOB, Harm, count_harms
from advisor.model.incident import Category, RequestCount, RequestKind
from advisor.report.summary import make_summary
from advisor.report.summary.entries import make_entries
from tests.report.summary.built_reports import CRITICAL, make_incident, make_report, read_entries

JOBS = tuple(f"RayJob a/job-{number}" for number in range(13))
CLUSTER = "RayCluster a/cluster"


def report_failures(failed_count, objects, start_count):
    harms = count_harms(Harm(kind=FAILED_JOB, subject=job, since=600.0, until=640.0) for job in JOBS[:failed_count])
    kinds = [RequestCount(RequestKind.DELETION, failed_count, Category.CLEANUP, has_deadline=True)]
    if start_count:
        kinds.append(RequestCount(RequestKind.RAYCLUSTER, start_count))
    incident = make_incident(harms=harms, objects=objects, kinds=tuple(kinds), request_count=failed_count + start_count)
    return make_report(CRITICAL, incidents=(incident,))


@pytest.mark.parametrize(
    ("failed_count", "objects", "start_count", "affected"),
    [
        pytest.param(2, JOBS[:2], 0, None, id="only failed jobs"),
        pytest.param(13, JOBS[:5], 0, None, id="more failed jobs than names"),
        pytest.param(2, JOBS[:3], 1, [JOBS[2]], id="a late job that has not failed"),
        pytest.param(13, (*JOBS[:4], CLUSTER), 20, [f"{CLUSTER} and 19 more"], id="a late cluster"),
        pytest.param(13, JOBS[:5], 20, ["20 other late requests"], id="failed jobs have all the names"),
    ],
)
def test_affected_leaves_out_the_failed_jobs(failed_count, objects, start_count, affected):
    entries = read_entries(make_entries(report_failures(failed_count, objects, start_count)))
    assert JOBS[0] in entries["Failed"][0]
    assert entries.get("Affected") == affected


def test_summary_without_an_entry_for_failed_jobs_still_names_them():
    assert JOBS[0] in make_summary(report_failures(2, JOBS[:2], 0)).affected
