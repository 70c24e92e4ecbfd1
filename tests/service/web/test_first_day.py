"""A new installation on a quiet day: from no data, through an assumed answer, to a preparation that is applied."""

import re
from dataclasses import replace

import pytest

from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.errors import NothingToAnalyseError
from advisor.model.inputs.policy import Policy
from advisor.report.summary.readiness_wording import describe_capability
from advisor.service.configuration.settings import load_config
from fakes.ports import free_port
from fakes.service.running_service import NOW, World, failure, target
from fakes.service.watching import NAME, ONE_WORKER, Platform, make_sweep, open_platform, set_workers
from fakes.waiting import until
from tests.messages import Mentions
from tests.service.mcp.tool_calls import call
from tests.service.web.listening_service import get, run_service
from tests.service.web.pages import export_page, page

NO_SAMPLES = describe_failure(NothingToAnalyseError("no series in this time", hint="is it scraped?"))
PATCH = "reconcileConcurrency:"


def read_answers(world: World) -> dict[str, str]:
    """Return what people and agents are told."""
    paths = {"list": "/", "overview": f"/operators/{NAME}", "advisory": f"/advisory/{NAME}"}
    answers = {name: page(world, path).text for name, path in paths.items()}
    return answers | {tool: call(world, tool) for tool in ("list_operators", "diagnose")}


def serve(platform: Platform, *, is_new: bool = False) -> World:
    return World(store=platform.watcher.store, now=platform.watcher.clock.now, targets=[target(NAME, is_new=is_new)])


@pytest.mark.parametrize(
    ("kind", "error"), [("prometheus", NO_SAMPLES), ("sidecar", NO_SAMPLES), ("sidecar", failure())]
)
@pytest.mark.long_except("sidecar-error1")
def test_new_source_without_data_is_collecting_and_has_an_assumed_answer(kind, error):
    world = World(kind=kind, targets=[target(NAME, is_new=True)])
    world.store.add_failure(NAME, NOW, error)
    answers = read_answers(world)
    for text in answers.values():
        assert "collecting" in text
        assert "analysis failed" not in text
        assert PATCH not in text  # it might lower the unknown settings
    for channel in ("overview", "advisory", "diagnose"):
        assert answers[channel].lower() == Mentions("assumed ... rayclusters ... at the same time")
    assert error.error in answers["overview"]


@pytest.mark.parametrize(("is_new", "error"), [(False, NO_SAMPLES), (True, failure())], ids=["for long", "unreachable"])
def test_prometheus_that_needs_a_fix_is_not_collecting(is_new, error):
    world = World(targets=[target(NAME, is_new=is_new)])
    world.store.add_failure(NAME, NOW, error)
    answers = read_answers(world)
    assert not any("collecting" in text for text in answers.values())
    assert "analysis failed" in answers["overview"]


def test_restarted_service_with_a_diagnosis_is_not_collecting():
    world = World(targets=[target(NAME, is_new=True)])
    world.analysed(NAME)
    assert not any("collecting" in text for text in read_answers(world).values())


def test_search_that_first_found_nothing_leaves_no_unknown_operator():
    world = World(targets=[target("all", last_success=NOW)])
    world.store.add_failure("all", NOW - 30.0, NO_SAMPLES)
    world.analysed("all/one")
    assert "1 in total" in page(world, "/").text
    assert 'state{operator="all",' not in world.client().get("/metrics").text


@pytest.mark.usefixtures("inline_analyses")
def test_service_that_starts_before_its_watcher_is_collecting(tmp_path):
    operators = [{"name": NAME, "sidecar": {"url": f"http://127.0.0.1:{free_port()}"}}]
    flags = {"listen.port": 0, "store.path": tmp_path / "history.db", "operators": operators}
    with run_service(load_config(None, {}, flags)) as advisor:
        until(lambda: advisor.sink.has_failed(NAME))
        assert get(advisor, f"/operators/{NAME}")[1] == Mentions("collecting ... Connection refused")


@pytest.mark.parametrize("has_sidecar", [True, False])
@pytest.mark.long
def test_two_scrapes_give_an_assumed_preparation(has_sidecar):
    with open_platform(has_sidecar=has_sidecar) as platform:
        platform.step()
        platform.watcher.hurry()
        platform.run(minutes=0.25)
        answers = read_answers(serve(platform, is_new=True))
    for channel in ("overview", "diagnose"):
        assert all(words in answers[channel].lower() for words in ("collecting", "to prepare", "assumed"))
        assert "Too little" not in answers[channel]
    assert answers["advisory"] == Mentions(f"assumed ... {PATCH}")


@pytest.mark.parametrize("planned_burst", [None, 100])
@pytest.mark.long
def test_preparation_is_the_one_answer_until_it_is_applied(planned_burst):
    with open_platform(has_sidecar=True) as platform:
        platform.watcher.options = Options(policy=Policy(planned_burst=planned_burst))
        recommendation = platform.run(minutes=5.5)
        workers, world = recommendation.preparation.concurrency.value, serve(platform)
        answers = read_answers(world)
        answers["export"] = export_page(world.client(), f"/advisory/{NAME}", "markdown")
        for text in answers.values():
            assert re.search(rf"prepare.*concurrency[^,]* {workers:g}\b", text)
            assert not re.search(r"\b[Kk]eep\b|Change nothing|no change", text)
        for channel in ("advisory", "diagnose"):
            assert describe_capability(recommendation) in answers[channel]
            assert re.findall(rf"{PATCH} (\d+)", answers[channel]) == [f"{workers:g}"]
        assert f"{PATCH} {workers:g}" in page(world, f"/reports/latest/{NAME}").text
        metrics, labels = world.client().get("/metrics").text, f'{{operator="{NAME}",setting="concurrency"}}'
        assert f"kuberay_advisor_prepared{labels} {workers:.1f}" in metrics
        count = recommendation.readiness.present.burst_count
        assert f'costs="measured",load="burst",operator="{NAME}"}} {count:.1f}' in metrics
        assert (f"recommended_direction{labels} 1.0" in metrics) == (planned_burst is not None)
        assert platform.watcher.notices == []

        applied = set_workers(platform, workers, minutes=2)
        answers = read_answers(serve(platform))
        assert not any("prepare" in text or PATCH in text for text in answers.values())
        assert describe_capability(applied) in answers["advisory"]
        assert "kuberay_advisor_prepared{" not in serve(platform).client().get("/metrics").text


@pytest.mark.long
def test_chart_has_both_settings_the_objective_and_the_largest_burst():
    writes = dict.fromkeys(("POST", "PUT"), 0.16)
    with open_platform(
        has_sidecar=True, settings=replace(ONE_WORKER, concurrency=3), rates=None, request_seconds=writes
    ) as platform:
        platform.run(minutes=5.5, arrivals=make_sweep(60.0, jobs=12, kind="RayCluster"))
        seen = page(serve(platform), f"/advisory/{NAME}")
    assert "largest seen: 12" in seen.text
    present, prepared = (float(found["cy"].removesuffix("%")) for tag, found in seen.elements if tag == "circle")
    (objective,) = (found for _, found in seen.elements if found.get("class") == "line limit" and "y1" in found)
    assert present < float(objective["y1"].removesuffix("%")) < prepared  # from the top


@pytest.mark.long
def test_late_burst_leads_with_its_gain_instead_of_a_preparation():
    with open_platform(has_sidecar=True) as platform:
        platform.run(minutes=6, arrivals=make_sweep(60.0))
        answers = read_answers(serve(platform))
    assert not any("prepare" in text for text in answers.values())
    assert answers["overview"] == Mentions("Set concurrency ... operator delay of a burst ... between")
