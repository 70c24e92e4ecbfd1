"""A loop in a report: its shares, its owner, and when it is the cause of an incident."""

from dataclasses import replace

import pytest
from msgspec import structs

from advisor.analysis import make_report
from advisor.analysis.inputs.loading import load_source
from advisor.analysis.owners import list_problems
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED
from tests.reasons.looping_clusters import REJECTED, replace_pods
from tests.support import SHARED

pytestmark = pytest.mark.long


def test_loop_that_delays_nobody_is_its_teams_problem_with_its_shares():
    loaded = load_source(RecordingSource(SHARED / "field" / "lasting" / "workers-replaced-without-end"))
    report = make_report(loaded, UNSIMULATED)
    problem = next(list_problems(report))
    (loop,) = problem.reasons[0].loops
    assert (problem.finding.code, problem.owner, loop.name) == ("hot-key", "workload", "gpu")
    assert min(loop.busy_share, loop.request_share) > 0.5
    assert loop.cost_text in problem.finding.summary
    assert "find the client" not in str([episode.findings for episode in report.episodes])


@pytest.mark.parametrize(("share", "cause"), [(0.8, "hot-key"), (0.1, "workers-saturated")])
def test_loop_is_the_cause_of_late_requests_if_it_is_most_of_the_work(share, cause):
    loaded = load_source(RecordingSource(SHARED / "recordings" / "saturated-one-worker"))
    (reason,), window = replace_pods(REJECTED).reasons, loaded.info.window
    loop = structs.replace(reason.loops[0], since=window.start, last=window.end, busy_share=share)
    report = make_report(replace(loaded, reasons=(structs.replace(reason, loops=(loop,)),)), UNSIMULATED)
    (incident,) = report.incidents
    assert (incident.cause, "team-a/demo" in incident.reason) == (cause, cause == "hot-key")
    assert (report.advice.concurrency.direction == "raise") == (cause != "hot-key")
