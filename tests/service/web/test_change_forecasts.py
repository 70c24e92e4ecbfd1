"""A recommended change says what to expect, and the page Changes holds the measurement against that."""

import pytest
from msgspec.structs import replace

from advisor.model.advice import Cut, Recommendation, RecommendationState, Status
from advisor.model.incident import Objective
from advisor.model.inputs.change import ChangedSetting
from advisor.report.forecast_wording import format_pod_range
from advisor.report.summary.entries import describe_gain
from advisor.service.state.change_wording import explain_verdict
from advisor.simulator.workload import Arrival
from benchmarks.regret.admission import AdmissionQueue, Webhook
from fakes.reports import UNSIMULATED
from fakes.service.running_service import World
from fakes.service.watching import NAME, open_behind, set_workers
from tests.analysis.report_examples import make_load
from tests.service.web.pages import page
from tests.service.web.setting_changes import BEGIN, Watched, advised, before

STREAM = tuple(Arrival(60.0 + index, f"team-c/stream-{index}", 2) for index in range(300))


def read_page(platform, name):
    return page(World(store=platform.watcher.store, now=platform.watcher.clock.now), f"/{name}/{NAME}").text


def follow(report):
    """Apply the four workers of a report. They serve 100 RayClusters with a delay of 8 s."""
    watched = Watched()
    watched.sees(BEGIN, report)
    for time in (BEGIN + 300.0, BEGIN + 900.0):
        watched.sees(time, advised(time - 30.0))
    return watched


@pytest.mark.untraced
@pytest.mark.parametrize(
    ("seats", "workers", "result"),
    [
        pytest.param(64, 10, "as predicted", id="room"),
        pytest.param(2, 10, "below the forecast", id="full webhook"),
        pytest.param(64, 3, "is 3 instead of the advised 10", id="other values"),
    ],
)
@pytest.mark.long
def test_step_for_a_backlog_is_checked_against_the_range_that_came_with_it(seats, workers, result):
    with open_behind(AdmissionQueue(Webhook(seats=seats, seconds=1.5, timeout_seconds=30.0))) as platform:
        platform.watcher.options = UNSIMULATED
        pod_range = format_pod_range(platform.run(3, arrivals=STREAM).pod_forecast)
        assert pod_range in describe_gain(platform.report)
        assert pod_range in read_page(platform, "advisory")

        set_workers(platform, workers, minutes=3)
        changes = read_page(platform, "changes")
        assert result in changes
        assert (pod_range in changes) == (workers == 10)


def go_back(load, earlier_workers=4.0):
    report = before()
    cut = Cut(time=BEGIN - 900.0, settings=(ChangedSetting("concurrency", earlier_workers, 1.0),), load=load)
    recommendation = Recommendation(
        state=RecommendationState.GOING_BACK,
        status=Status.CHANGE,
        advice=report.advice,
        since=BEGIN,
        why="",
        objective=Objective(),
        cut=cut,
    )
    return replace(report, predictions=(), recommendation=recommendation)


@pytest.mark.parametrize(
    ("delay_seconds", "count", "result"),
    [(7.75, 100, "as predicted"), (2.25, 100, "above the forecast"), (7.75, 400, "another load")],
)
@pytest.mark.long_except("7.75-400-another load")
def test_going_back_expects_the_delay_from_before_the_cut(delay_seconds, count, result):
    report = go_back(make_load(delay_seconds, count=count))
    waiting = Watched()
    waiting.sees(BEGIN, report)
    changes = page(follow(report).world(), "/changes/one").text
    for text in (describe_gain(report), page(waiting.world(), "/advisory/one").text, changes):
        assert f"{delay_seconds} s" in text
    assert result in changes


def test_neither_a_partial_way_back_nor_an_unfinished_load_gives_a_delay_to_expect():
    assert not describe_gain(go_back(make_load(2.0), earlier_workers=10.0))
    assert not describe_gain(go_back(make_load(2.0, is_complete=False)))


def test_range_for_another_load_says_so():
    report = before()
    of_harder_load = tuple(replace(made, now=10.0 * made.now) for made in report.predictions)
    watched = follow(replace(report, predictions=of_harder_load))
    explanation = explain_verdict(watched.changes()[0])
    overview, _ = page(watched.world(), "/changes/one").text.split(explanation)
    assert "another load" in overview
