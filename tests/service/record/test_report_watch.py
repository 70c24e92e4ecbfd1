"""Which reports and readings hurry an analysis outside an incident."""

import math

import pytest
from msgspec.structs import replace

from advisor.model.finding import FindingCode, Severity
from advisor.service.record.report_watch import ReportWatch
from fakes.reports import example


def list_analyses(*, warnings=(), started_at=lambda _now: -100.0, do_analyses_fail=False):
    """The times of the hurried analyses in 1,000 s after a first report. A warning is its code, begin and end."""

    def list_findings(now):
        return [
            replace(example().findings[0], code=code, severity=Severity.WARNING, until=None if now < end else end)
            for code, begin, end in warnings
            if begin <= now
        ]

    watch, times = ReportWatch(), []
    watch.add_report(0, list_findings(0))
    for now in range(0, 1000, 15):
        watch.add_reading(started_at(now), now, now)
        if watch.take_due(now):
            times.append(now)
            if not do_analyses_fail:
                watch.add_report(now, list_findings(now))
    return times


def test_healthy_operator_needs_only_the_regular_analyses():
    assert list_analyses() == []


@pytest.mark.parametrize(("end", "times"), [(20, [60]), (math.inf, [60, 180, 420, 900])])
def test_ongoing_warning_is_checked_at_doubling_pauses_until_it_is_over(end, times):
    assert list_analyses(warnings=[(FindingCode.API_SERVER_SLOW, 0, end)]) == times


def test_new_warning_beside_an_old_one_is_checked_after_a_minute():
    warnings = [(FindingCode.HOT_KEY, 0, math.inf), (FindingCode.API_SERVER_SLOW, 400, 430)]
    assert list_analyses(warnings=warnings) == [60, 180, 420, 480]


@pytest.mark.parametrize("earlier_start", [-100.0, None])
def test_new_process_is_analysed_immediately_and_when_it_has_the_lease(earlier_start):
    assert list_analyses(started_at=lambda now: 290.0 if now >= 300 else earlier_start) == [300, 360]


def test_failed_analysis_is_not_hurried_again():
    assert list_analyses(warnings=[(FindingCode.HOT_KEY, 0, math.inf)], do_analyses_fail=True) == [60]


def test_hot_object_is_analysed_when_it_appears_and_not_again_while_it_comes_and_goes():
    watch, times = ReportWatch(), []
    for now in (0, 15, 30, 200, 400, 900):
        watch.add_hot_object(now)
        if watch.take_due(now):
            times.append(now)

    assert times == [0, 900]
