"""Only the late ends of jobs are measured, so people see their number, and no share that includes them."""

import pytest

from advisor.analysis.standing.days import list_days
from advisor.delay.measure import measure_requests
from advisor.model.incident import JOB_END_KEY_SUFFIX, Category, Objective, Request, RequestKind
from advisor.report.documents.recommendation import make_day_table
from advisor.report.summary.incident_wording import describe_delay
from advisor.service.record.follower import Follower
from tests.service.record.explained_incidents import Watched
from tests.service.record.followed_requests import BEGIN, make_answer
from tests.service.web.pages import ParsedPage

NOW = BEGIN + 400.0


def make_requests(count, seconds, kind=RequestKind.DELETION, **fields):
    turns = ((BEGIN + 10.0, BEGIN + 10.0 + seconds),)
    return [Request(kind=kind, subject=f"RayJob a/{number}", turns=turns, **fields) for number in range(count)]


ENDS = make_requests(13, 40.0, category=Category.CLEANUP, key=f"1{JOB_END_KEY_SUFFIX}", deadline_seconds=30.0)
STARTS = make_requests(20, 1.0, RequestKind.RAYJOB)
CLEANUPS = [
    *make_requests(1, 1.0, category=Category.CLEANUP, key="quick"),
    *make_requests(1, 200.0, category=Category.CLEANUP, key="slow"),
]


@pytest.mark.parametrize(
    ("others", "share", "counted"),
    [
        pytest.param([], None, "", id="nothing else"),
        pytest.param(STARTS, "100%", "20 requests", id="starts in time"),
        pytest.param([*STARTS, *CLEANUPS], "50%", "2 clean-ups", id="a late clean-up"),
    ],
)
def test_report_counts_late_ends_apart_from_the_share(others, share, counted):
    measure = measure_requests([*ENDS, *others], BEGIN, NOW, Objective())
    text = describe_delay(measure.delay)
    assert text.startswith("13 jobs" if share is None else f"{share} of {counted}")
    assert "13 jobs" in text

    ((_, day_share, day_counted, verdict),) = make_day_table(list_days(measure, BEGIN), Objective()).rows
    assert day_share == share if share else "%" not in day_share
    assert day_counted.startswith(counted)
    assert "13 jobs" in day_counted
    assert verdict.text == "missed"


@pytest.mark.parametrize("address", ["/", "/operators/eu"])
def test_pages_count_late_ends_apart_from_the_share(address):
    watched = Watched()
    watched.world.now = NOW
    watched.sink.add_entry(Follower("eu", Objective()).add_requests(make_answer([*ENDS, *STARTS], NOW, 0.0)), NOW)
    watched.world.analysed("eu", NOW)
    text = ParsedPage(watched.world.client().get(address).text).text
    assert "100%" in text
    assert "13 jobs were ended late" in text
    assert "13 clean-ups" not in text
