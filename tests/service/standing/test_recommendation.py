"""The recommendation of a service that watches a simulated platform."""

import html
import re
from dataclasses import dataclass, replace

import msgspec
import pytest
from prometheus_client.parser import text_string_to_metric_families

from advisor import RecordingSource
from advisor.advice import choosing
from advisor.analysis import load_source
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.pipeline import Past, follow_operator
from advisor.model.advice import LoadKind, Recommendation, Status
from advisor.model.incident import Objective
from advisor.model.report import Report
from advisor.report.summary.entries import choose_patches
from advisor.service.state.change_wording import format_patches
from advisor.service.state.notices import Notice, Notifier, NotifyRules
from advisor.simulator.workload import Restart
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED
from fakes.service.running_service import World
from fakes.service.watching import NAME, ONE_WORKER, list_recommended, make_sweep, open_platform, roll_out
from tests.service.mcp.tool_calls import call


@pytest.fixture
def simulations(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The searches, and the forecasts, in order."""
    calls = []

    def note(function):
        def noted(*arguments, **keywords):
            calls.append(function.__name__)
            return function(*arguments, **keywords)

        return noted

    for function in (choosing.search_within, choosing.make_choice):
        monkeypatch.setattr(choosing, function.__name__, note(function))
    return calls


@pytest.mark.parametrize("has_sidecar", [False, True])
@pytest.mark.long
def test_preparation_is_quiet_outlasts_a_restart_and_ends_when_it_is_applied(has_sidecar: bool) -> None:
    with open_platform(has_sidecar=has_sidecar, rates=None, request_seconds={"POST": 0.05}) as platform:
        first = platform.run(6, arrivals=make_sweep(60, 5, "RayCluster"))
        assert first.readiness.is_final
        assert 0.05 <= first.readiness.costs.pod_seconds <= 0.075
        platform.watcher.restart()
        assert platform.run(5).preparation == first.preparation
        assert not platform.watcher.notices
        applied = platform.run(5, restarts=roll_out(670, concurrency=round(first.preparation.concurrency.value)))
        assert (applied.preparation, applied.readiness.values) == (None, first.readiness.values)
        assert not list_recommended(platform.watcher.notices)


@pytest.mark.long
def test_recurring_sweep_is_sized_once_and_stands_until_it_is_applied(simulations: list[str]) -> None:
    with open_platform() as platform:
        first = platform.run(11, arrivals=make_sweep(400))
        assert (first.status, first.meets_objective, first.is_provisional) == (Status.CHANGE, None, False)
        assert (revision := first.revision) in (1, 2)  # the first step, and its refinement
        assert first.needed["concurrency"] >= 4
        assert first.loads[0].kind is LoadKind.RAYJOBS
        during = next(report for report in platform.watcher.list_reports() if report.ongoing_incident)
        assert (during.recommendation.is_provisional, during.predictions) == (True, ())
        assert during.advice.concurrency.value == first.needed["concurrency"]

        platform.watcher.restart()
        again = platform.run(12, arrivals=make_sweep(1000, 45))
        assert (again.needed, again.revision, again.since, again.why) == (
            first.needed,
            revision,
            first.since,
            first.why,
        )
        assert again.loads[0].count == 2
        assert simulations.count("search_within") <= len(again.loads)  # none for a repeat

        workers = round(first.needed["concurrency"])
        limits = {"qps": first.advice.qps.value, "burst": round(first.advice.burst.value)}
        applied = platform.run(13, restarts=roll_out(1400, concurrency=workers, **limits), arrivals=make_sweep(1700))
        assert (applied.status, applied.revision, applied.needed) == (Status.SUFFICES, revision, first.needed)
        assert not applied.advice.changes_settings
        assert [seen.is_late for seen in applied.loads[0].occurrences] == [True, False]
        assert applied.headroom > 1.0

        # The lowered setting does harm, but what has stood all along undoes that as well.
        lowered = platform.run(11, restarts=roll_out(2200, **limits), arrivals=make_sweep(2500))
        assert (lowered.status, lowered.revision, lowered.advice.concurrency.value) == (
            Status.CHANGE,
            revision,
            workers,
        )
        assert len(list_recommended(platform.watcher.notices)) == revision


@pytest.mark.long
def test_harder_load_moves_it_and_is_named() -> None:
    with open_platform(settings=replace(ONE_WORKER, qps=5.0), rates=None) as platform:
        first = platform.run(7, arrivals=make_sweep(100, 30, "RayCluster"))
        second = platform.run(9, arrivals=make_sweep(500, 150, "RayCluster"))
        assert first.needed["concurrency"] <= second.needed["concurrency"]
        # The first fits into the client's burst.
        assert ("qps" in first.needed, "qps" in second.needed) == (
            False,
            True,
        )
        assert second.revision - first.revision in (1, 2)
        assert (second.since > first.since, second.why != first.why) == (True, True)
        assert [load.kind for load in second.loads].count(LoadKind.RAYCLUSTERS) == 1
        assert len(notices := list_recommended(platform.watcher.notices)) == second.revision
        assert notices[-1].recommended.items() >= second.needed.items()
        assert "150 RayClusters" in second.why


@pytest.mark.long
def test_platform_that_meets_the_objective_is_told_to_change_nothing(simulations: list[str]) -> None:
    with open_platform(settings=replace(ONE_WORKER, concurrency=16)) as platform:
        standing = platform.run(10, arrivals=make_sweep(200, 15))
        assert (standing.status, standing.revision, standing.needed) == (Status.SUFFICES, 0, {})
        assert not any(report.advice.changes_settings for report in platform.watcher.list_reports())
        assert [day.met_ratio for day in standing.days] == [1.0]
        assert [load.then_seconds for load in standing.loads] == [load.now_seconds for load in standing.loads]
        assert platform.watcher.notices == []
        assert "search_within" not in simulations

        simulations.clear()
        platform.watcher.hurry()
        assert platform.run(0.25).loads == standing.loads
        assert simulations == []


@pytest.mark.long
def test_load_that_a_rollout_ends_is_not_taken_for_one_with_the_newly_stated_qps() -> None:
    with open_platform(settings=replace(ONE_WORKER, concurrency=8, qps=2.0, burst=4), rates=None) as platform:
        platform.watcher.options = UNSIMULATED
        standing = platform.run(16, arrivals=make_sweep(400, 100, "RayCluster"), restarts=roll_out(640, concurrency=8))
        assert any(report.incidents for report in platform.watcher.list_reports())
        assert not any(load.worst.is_late for load in standing.loads)
        assert not standing.advice.changes_settings


@pytest.mark.long
def test_outage_is_no_load() -> None:
    with open_platform(has_sidecar=True, rates=None) as platform:
        platform.watcher.options = UNSIMULATED
        standing = platform.run(10, restarts=(Restart(120, 200.0),), arrivals=make_sweep(140, 6, "RayCluster"))
        assert any(report.incidents for report in platform.watcher.list_reports())
        assert not any(load.worst.is_late for load in standing.loads)
        assert not standing.advice.changes_settings
        assert standing.days[0].met_ratio < 0.95


@pytest.mark.long
def test_looser_objective_withdraws_the_need_without_a_notice() -> None:
    with open_platform() as platform:
        platform.watcher.options = UNSIMULATED
        first = platform.run(8, arrivals=make_sweep(200))
        assert first.status is Status.CHANGE
        platform.watcher.options = msgspec.structs.replace(UNSIMULATED, objective=Objective(delay_seconds=600.0))
        platform.watcher.hurry()
        standing = platform.run(0.25)
        assert (standing.why, standing.needed, standing.revision) == (
            "The objective has changed.",
            {},
            first.revision + 1,
        )
        assert len(list_recommended(platform.watcher.notices)) == first.revision


@dataclass
class Published:
    """A service after one sweep."""

    world: World
    report: Report
    notices: list[Notice]


@pytest.fixture(scope="module")
def published():
    with open_platform(has_sidecar=True, rates=None) as platform:
        platform.run(8, arrivals=make_sweep(200, 40, "RayCluster"))
        world = World(store=platform.watcher.store, now=platform.watcher.clock.now, kind="sidecar")
        yield Published(world, platform.report, platform.watcher.notices)


@pytest.mark.long
def test_every_channel_gives_the_same_values(published: Published) -> None:
    client, standing = published.world.client(), published.report.recommendation
    values = {name: knob.value for name, knob in standing.advice.knobs() if knob.value is not None}
    assert published.report.advice == standing.advice
    assert standing.needed
    assert standing.needed.items() <= values.items()

    page_data = client.get(f"/operators/{NAME}?export=json").json["data"]
    documents = (
        client.get(f"/api/v1/operators/{NAME}/recommendation").json,
        client.get(f"/advisory/{NAME}?export=json").json["data"],
        page_data["document"]["recommendation"],
    )
    assert all(msgspec.convert(document, Recommendation) == standing for document in documents)

    (listed,) = client.get("/api/v1/operators").json["operators"]
    assert {name: listed["report"]["verdict"][name]["value"] for name in values} == values
    families = {family.name: family for family in text_string_to_metric_families(client.get("/metrics").text)}
    samples = families["kuberay_advisor_recommended"].samples
    assert {sample.labels["setting"]: sample.value for sample in samples} == values
    *_, notice = list_recommended(published.notices)
    assert notice.recommended == values

    forms = ("", "?export=html", "?export=markdown")
    pages = [client.get(f"/{page}/{NAME}{form}").text for page in ("operators", "advisory") for form in forms]
    tools = [call(published.world, tool) for tool in ("diagnose", "list_operators")]
    for text in (*pages, *tools, client.get("/").text, notice.next_step):
        plain = html.unescape(re.sub(r"<[^>]*>|\\", "", re.sub(r"</(p|a|td|h\d)>", "\n", text)))
        assert set(re.findall(r"(?i)concurrency (?:from )?(?:1 )?(?:->|→|to) (\d+)", plain)) == {
            f"{values['concurrency']:g}"
        }
    assert notice.patch == format_patches(standing.advice.patches)


@pytest.mark.long
def test_no_notice_has_other_values(published: Published) -> None:
    workers = f" to {published.report.advice.concurrency.value:g}"
    steps = [notice.next_step for notice in published.notices if "from 1 to" in notice.next_step]
    assert all(workers in step for step in steps)
    assert [notice.kind for notice in published.notices] == ["new", "recommendation", "resolved"]


@pytest.mark.long
def test_advisory_report_has_days_loads_teams_and_patch(published: Published) -> None:
    standing, text = published.report.recommendation, published.world.client().get(f"/advisory/{NAME}").text
    sweep, (day,) = standing.loads[0], standing.days
    assert sweep.object_count == pytest.approx(40, abs=2)
    assert sweep.now_seconds > 10.0 > sweep.then_seconds
    assert sweep.namespaces[0].namespace == "team-c"
    assert day.request_count >= 40
    assert day.met_ratio < 0.5
    for part in (day.day, f"{sweep.object_count} RayClusters", "team-c", standing.advice.arithmetic):
        assert part in text
    assert sweep.keys[0].name not in text, "one of 40 equal objects is a minor key"
    assert choose_patches(standing.advice.patches)[0].text.strip() in html.unescape(text)


@pytest.mark.parametrize("rules", [NotifyRules(severities=()), NotifyRules(owners=("workload",))])
@pytest.mark.long
def test_notice_follows_the_rules(published: Published, rules: NotifyRules) -> None:
    assert Notifier(rules).recommend(NAME, 0.0, published.report) == ()


def test_operator_without_a_recommendation_says_so() -> None:
    world = World()
    world.analysed("old")
    assert world.client().get("/api/v1/operators/old/recommendation").status_code == 404
    assert world.client().get("/advisory/old").status_code == 200
    assert world.client().get("/advisory/other").status_code == 404


@pytest.mark.long
def test_values_of_an_overtaken_analysis_are_announced_when_they_replace_the_published_ones() -> None:
    loaded = load_source(RecordingSource(ROOT / "advisor" / "examples" / "saturated-one-worker"))
    few_workers = msgspec.structs.replace(
        UNSIMULATED, policy=msgspec.structs.replace(UNSIMULATED.policy, cautious=True)
    )
    last, _ = follow_operator(loaded, few_workers, None)
    published = last.recommendation
    overtaken, standing = follow_operator(loaded, UNSIMULATED, None)
    assert overtaken.recommendation.revision == published.revision

    later, _ = follow_operator(loaded, UNSIMULATED, Past(loaded, standing, ChangeHistory(recommendation=published)))
    assert later.recommendation.needed != published.needed
    assert later.recommendation.revision == published.revision + 1
