import threading
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from advisor.analysis import Options
from advisor.analysis.fleet import summarise_report
from advisor.model.chain import ChainState
from advisor.report.rendering.json_report import render_json
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget
from advisor.service.state.object_index import ObjectIndex
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.specs import ScrapeSpec
from fakes.paths import ROOT
from fakes.service.running_service import NOW, World
from tests.service.web.api_answers import assert_matches_schema
from tests.service.web.pages import HOSTILE, ParsedPage, page
from tests.service.web.ray_objects import make_chain, make_list, make_object_world


def list_names(world, query=""):
    """Return the names on all pages of the API's list."""
    client, address, names = world.client(), f"/api/v1/objects?limit=7&{query}", []
    while address:
        answer = client.get(address).json
        names += [listed["chain"]["name"] for listed in answer["objects"]]
        address = answer["next"]
    assert answer["count"] == len(names)
    return names


def analyse_recording(case):
    """Return a service that has analysed a recording of the real node."""
    world = World()
    history = SimpleNamespace(source=lambda *_: RecordingSource(ROOT / "tests" / "data" / "node" / case))
    context = AnalysisContext(Options(), 60.0, 3600.0, objects=world.objects)
    report = OperatorTarget(OperatorSpec(name="one", scrape=ScrapeSpec()), context, history).analyse(threading.Event())
    world.now = report.source.window.end
    world.store.add_report("one", world.now, summarise_report(report), render_json(report).encode())
    return world


@pytest.fixture(scope="module")
def world():
    ready, waiting = make_chain(1, name="done", state=ChainState.READY), make_chain(0, state=ChainState.WAITING)
    return make_object_world(a=[ready, waiting, *map(make_chain, range(1, 40))], b=map(make_chain, range(40, 70)))


def test_all_objects_of_all_operators_are_listed_blocked_and_oldest_first(world):
    assert list_names(world) == [f"job-{number}" for number in (*range(1, 70), 0)]
    assert_matches_schema("/api/v1/objects", world.client().get("/api/v1/objects").json)


def test_pages_of_the_list_have_each_object_once(world):
    first, second = page(world, "/objects?q=job-"), page(world, "/objects?q=job-&page=2")
    assert "/objects?q=job-&page=2" in first.hrefs()
    assert [row[0].split()[0].partition("/")[2] for row in first.rows[1:] + second.rows[1:]] == list_names(world)
    assert "70 of 71" in first.text


def test_many_objects_with_the_same_problem_share_a_row_that_links_to_them_all():
    equal = [replace(make_chain(1), name=f"sweep-{number}") for number in range(8)]
    world = make_object_world(a=[*equal, replace(make_chain(1), namespace="other")])
    listed = page(world, "/objects")
    assert len(listed.rows[1:]) == 2
    assert "and 7 more" in listed.text
    (address,) = (href for href in listed.hrefs() if "reason=" in href)
    names = [row[0].split()[0].partition("/")[2] for row in page(world, address).rows[1:]]
    assert names == [chain.name for chain in equal]
    assert len(world.client().get("/objects?export=json").json["data"]["objects"]) == 9


@pytest.mark.parametrize(
    ("query", "numbers"),
    [
        ("namespace=team-1&kind=RayService", [10, 25, 40, 55]),
        ("reason=image-pull-failed&kind=rayservice&operator=b", [45, 55, 65]),
        ("reason=none&state=waiting", [0]),
        ("q=JOB-69", [69]),
        ("q=job-69-x7k-head", [69]),
        ("q=rayservice+team-2/job-5", [5, 50]),
        ("q=back-off+job-69", [69]),
        ("namespace=team", []),
    ],
)
def test_search_and_filters_select_objects(world, query, numbers):
    assert list_names(world, query) == [f"job-{number}" for number in numbers]


def test_search_finds_ready_objects_and_puts_the_exact_name_first():
    world = make_object_world(a=[make_chain(1, name="demo-2"), make_chain(2, name="demo", state=ChainState.READY)])
    assert list_names(world, "q=demo") == ["demo", "demo-2"]


def test_overview_finds_an_object_by_its_name(world):
    assert "/objects/team-0/rayjob/job-69?operator=b" in page(world, "/?q=job-69").hrefs()


def test_page_of_a_blocked_job_has_cause_and_chain_also_under_its_clusters_name():
    world = analyse_recording("missing-secret")
    (listed,) = world.client().get("/api/v1/objects").json["objects"]
    chain = listed["chain"]
    cluster = next(link["object"] for link in chain["links"] if link["object"].startswith("RayCluster/"))
    for address in (listed["page"], f"/objects/{chain['namespace']}/{cluster.lower()}"):
        seen = page(world, address)
        assert chain["cause"]["message"] in seen.text
        assert ["head", "BLOCKED"] in [row[:2] for row in seen.rows]
        assert ["container creation"] in [row[:1] for row in seen.rows]


def test_link_keeps_working_when_the_object_is_ready_and_shows_its_start():
    world = analyse_recording("healthy-service")
    assert list_names(world) == []
    (listed,) = world.client().get("/api/v1/objects?state=ready").json["objects"]
    assert "containers until ready" in page(world, listed["page"]).text


def test_after_a_restart_the_last_report_stands_in_and_the_page_says_so():
    world = analyse_recording("missing-secret")
    names = list_names(world)
    world.objects = ObjectIndex()
    assert list_names(world) == names != []
    assert world.client().get("/api/v1/objects").json["incomplete"] == ["one"]
    assert "at least 1" in page(world, "/objects").text


def test_same_key_in_two_clusters_is_a_choice():
    world = make_object_world(a=[make_chain(1)], b=[make_chain(1, message="only in b")])
    assert "/objects/team-1/rayjob/job-1?operator=b" in page(world, "/objects/team-1/rayjob/job-1").hrefs()
    assert "only in b" in page(world, "/objects/team-1/rayjob/job-1?operator=b").text
    assert len(world.client().get("/api/v1/objects/team-1/rayjob/job-1").json["objects"]) == 2


def test_next_analysis_replaces_an_operators_objects():
    world = make_object_world(a=[make_chain(1)], b=[make_chain(2)])
    assert list_names(world) == ["job-1", "job-2"]
    world.objects.keep("a", make_list(make_chain(3)))
    assert list_names(world) == ["job-2", "job-3"]
    assert world.client().get("/objects/team-1/rayjob/job-1").status_code == 404


def test_metrics_alone_are_not_shown_as_no_blocked_object():
    world = make_object_world(a=[])
    world.objects.keep("a", make_list()._replace(has_source=False))
    assert world.client().get("/api/v1/objects").json["without_objects"] == ["a"]
    assert "0 of 0" not in page(world, "/objects").text


def test_old_data_are_not_shown_as_the_present_state():
    world = make_object_world(a=[make_chain(1)])
    world.now = NOW + 86_400.0
    assert page(world, "/objects").rows[1][1] == "was blocked"
    assert "was blocked" in page(world, "/objects/team-1/rayjob/job-1").text
    assert world.client().get("/api/v1/objects").json["objects"][0]["is_outdated"]


@pytest.mark.parametrize("query", ["limit=0", "offset=-1", f"q={'x' * 401}"], ids=["limit", "offset", "text"])
def test_invalid_query_is_400(world, query):
    assert world.client().get(f"/api/v1/objects?{query}").status_code == 400


@pytest.mark.parametrize("text", HOSTILE)
def test_hostile_text_stays_text_in_pages_and_exports(text):
    client = make_object_world(a=[make_chain(1, name=f"x{text}", message=text)]).client()
    (listed,) = client.get("/api/v1/objects").json["objects"]
    for address in ("/objects?operator=a", listed["page"]):
        answer = client.get(f"{address}&export=html")
        assert answer.status_code == 200
        assert not ParsedPage(answer.text).tags() & {"script", "img", "iframe"}
    assert "<script" not in client.get("/objects?export=markdown").text.replace("\\<", "")
