"""Skipped webhooks and rejecting priority levels reach reports, pages, notices and agents."""

import pytest
from msgspec.structs import replace

from advisor.model.server_failures import LevelRejections, UncheckedCalls
from advisor.report.documents.report import MAX_BRIEF_LINES, make_report_document
from advisor.report.renderers import render_document
from advisor.service.mcp.answer_text import quote
from advisor.service.mcp.answers import describe_diagnosis
from advisor.service.mcp.operators import LatestReport
from advisor.service.state.notices import NotifyRules
from tests.recorded_reports import report_on
from tests.service.record.explained_incidents import BEGIN, Watched, incident, make_report
from tests.service.web.pages import page

BEGUN = UncheckedCalls(webhook="<script>policy", since=BEGIN, until=BEGIN + 20, count=45, own_count=40, is_over=False)
ENDED = replace(BEGUN, until=BEGIN + 50, count=173, own_count=160, is_over=True)
REJECTED = LevelRejections(level="third-party", since=BEGIN, until=BEGIN + 50, count=572, own_count=560)


def follow(*analyses, rules=None):
    """Return the notices about webhooks, given the runs of each analysis. The service restarts after each."""
    watched = Watched(rules)
    for runs in analyses:
        watched.analyse(make_report(unchecked_calls=tuple(runs)))
        watched.restart()
    return [notice for notice in watched.notices if notice.webhook]


def test_begin_and_total_are_announced_once_although_nothing_is_late():
    begin, end = follow([BEGUN], [], [BEGUN], [ENDED], [ENDED])
    assert (begin.kind, end.kind) == ("new", "resolved")
    assert "45 calls" in begin.summary
    assert "173 calls" in end.summary


@pytest.mark.parametrize(("count", "kinds"), [(20, ["past"]), (900, ["past", "new"])])
def test_repeat_during_the_cool_down_is_announced_only_if_it_is_much_larger(count, kinds):
    again = replace(BEGUN, since=BEGIN + 100, until=BEGIN + 110, count=count)
    assert [notice.kind for notice in follow([ENDED], [ENDED, again])] == kinds


def test_dead_webhook_does_not_hide_another():
    dead = replace(BEGUN, webhook="dead", own_count=None, is_immediate=True)
    assert [notice.webhook for notice in follow([dead], [dead, BEGUN])] == ["dead", BEGUN.webhook]


@pytest.mark.parametrize(("severities", "count"), [(("critical",), 0), (("critical", "warning"), 1)])
def test_calls_of_other_clients_are_announced_only_with_warnings(severities, count):
    assert len(follow([replace(BEGUN, own_count=0)], rules=NotifyRules(severities))) == count


@pytest.fixture
def recommendation(shared):
    return replace(report_on(shared / "recordings/saturated-one-worker").recommendation, revision=1)


@pytest.mark.long
def test_notices_of_incident_and_recommendation_name_both(recommendation):
    report = make_report(incident(), unchecked_calls=(BEGUN,), level_rejections=(REJECTED,))
    watched = Watched()
    watched.analyse(replace(report, recommendation=recommendation))
    summaries = {notice.kind: notice.summary for notice in watched.notices if not notice.webhook}
    for kind in ("new", "recommendation"):
        assert BEGUN.webhook in summaries[kind]
        assert REJECTED.level in summaries[kind]


@pytest.mark.long
def test_pages_name_both_after_the_end_and_the_incident_keeps_them(recommendation):
    watched = Watched()
    over = make_report(incident(is_over=True), unchecked_calls=(ENDED,), level_rejections=(REJECTED,))
    watched.analyse(make_report(incident()), replace(over, recommendation=recommendation))
    watched.world.now = watched.time
    seen = [page(watched.world, f"/{name}/eu") for name in ("operators", "advisory", "reports/latest")]
    watched.time += 7200
    watched.analyse(make_report())
    for shown in (*seen, page(watched.world, "/incidents/1")):
        assert all(text in shown.text for text in (ENDED.webhook, "173 calls", REJECTED.level))
        assert "script" not in shown.tags()


@pytest.mark.parametrize("incidents", [(), (incident(),)], ids=["nothing is late", "incident"])
def test_short_report_names_the_webhook_that_concerns_the_operator(incidents):
    foreign = [replace(ENDED, webhook=f"other-{number}", count=9000, own_count=0) for number in range(5)]
    document = make_report_document(make_report(*incidents, unchecked_calls=(*foreign, ENDED)))
    assert ENDED.webhook in " ".join(render_document(document, "text").splitlines()[:MAX_BRIEF_LINES])
    details = render_document(document, "text", verbose=True)
    assert all(run.webhook in details for run in foreign)


def test_agents_get_both_names_as_data():
    latest = LatestReport(make_report(unchecked_calls=(ENDED,), level_rejections=(REJECTED,)), age_seconds=0.0)
    answer = " ".join(line for paragraph in describe_diagnosis(latest, "helm-values") for line in paragraph)
    assert quote(ENDED.webhook) in answer
    assert quote(REJECTED.level) in answer
