"""The fleet page's order, pages and filter; its state is in the address."""

import pytest

from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.results.fleet import FleetKnob, FleetReadiness
from advisor.model.signal import Window
from advisor.report.rendering.markdown_text import escape_markdown
from advisor.report.summary import make_summary
from fakes.service.drawn_history import add_requests
from fakes.service.running_service import NOW, World, failure, report
from tests.service.web.pages import ParsedPage, page


def list_operators(seen: ParsedPage) -> list[str]:
    return [href.removeprefix("/operators/") for href in seen.hrefs() if href.startswith("/operators/")]


def get_column_sorts(seen: ParsedPage) -> dict[str, str | None]:
    """Map each column header's link to its ``aria-sort`` value."""
    found, sort = {}, None
    for tag, attributes in seen.elements:
        if tag == "th" and attributes.get("scope") == "col":
            sort = attributes.get("aria-sort")
        elif tag == "a" and "sort=" in str(attributes.get("href")):
            found[str(attributes["href"])] = sort
    return found


def make_varied_world() -> World:
    """Three operators that differ in everything, and one that could not be analysed."""
    world = World()
    rows = (
        ("b", Severity.INFO, FindingCode.HEALTHY, 3.0, NOW - 20.0, (9.0, 9.0)),
        ("c", Severity.CRITICAL, FindingCode.WORKERS_SATURATED, 1.0, NOW - 90.0, (0.5,)),
        ("a", Severity.WARNING, FindingCode.HOT_KEY, 2.0, NOW - 50.0, (1.0, 1.0)),
    )
    for name, severity, finding, wait, until, before in rows:
        for earlier_wait in before:
            world.analysed(name, NOW - 900.0, queue_wait_seconds=earlier_wait)
        world.analysed(name, until, severity=severity, finding=finding, queue_wait_seconds=wait)
    world.store.add_failure("d", NOW, failure())
    return world


@pytest.mark.parametrize(
    ("sort", "order"),
    [
        ("", "cadb"),
        ("severity", "cadb"),
        ("-severity", "bdac"),
        ("name", "abcd"),
        ("-name", "dcba"),
        ("finding", "bacd"),
        ("wait", "bacd"),
        ("-wait", "cabd"),
        ("age", "cabd"),
        ("-age", "bacd"),
        ("trend", "acbd"),
        ("-trend", "bcad"),
    ],
)
@pytest.mark.long_except("wait-bacd")
def test_each_column_sorts_both_ways_with_unknown_last(sort: str, order: str) -> None:
    assert "".join(list_operators(page(make_varied_world(), f"/?sort={sort}"))) == order


@pytest.mark.long
def test_column_heads_show_the_order_and_keep_the_filter() -> None:
    world = make_varied_world()
    usual = get_column_sorts(page(world, "/"))
    assert usual["/?sort=-severity"] == "descending"
    assert [way for way in usual.values() if way] == ["descending"]
    found = get_column_sorts(page(world, "/?q=a&severity=warning&sort=name"))
    assert found["/?q=a&severity=warning&sort=-name"] == "ascending"
    assert found["/?q=a&severity=warning&sort=wait"] is None
    assert get_column_sorts(page(world, "/?sort=-name"))["/?sort=name"] == "descending"


def test_filter_matches_findings_and_keeps_the_order() -> None:
    seen = page(make_varied_world(), "/?q=HOT&sort=wait")
    assert list_operators(seen) == ["a"]
    hidden = [found for tag, found in seen.elements if tag == "input" and found.get("type") == "hidden"]
    assert [(field["name"], field["value"]) for field in hidden] == [("sort", "wait")]
    assert "1 matching, 4 in total" in seen.text


def test_pagination_keeps_order_and_filter() -> None:
    world = World()
    for number in range(230):
        world.store.add_failure(f"op-{number:03d}", NOW, failure())
    first = page(world, "/?q=op&sort=name")
    assert "1 to 100 of 230" in first.text
    assert "/?q=op&sort=name&page=3" in first.hrefs()
    assert list_operators(page(world, "/?sort=name&page=2"))[0] == "op-100"
    last = page(world, "/?sort=name&page=99")
    assert list_operators(last) == [f"op-{number:03d}" for number in range(200, 230)]
    current = [found["href"] for tag, found in last.elements if tag == "a" and found.get("aria-current") == "page"]
    assert "/?sort=name&page=3" in current
    data = world.client().get("/?sort=name&page=3&export=json").json
    assert data is not None
    assert (data["data"]["count"], data["data"]["page"], len(data["data"]["operators"])) == (230, 3, 30)


@pytest.mark.parametrize("address", ["/?sort=none", "/?sort=--name", "/?page=x", "/?page=-1", "/?page=99999999"])
def test_invalid_query_parameter_is_400(address: str) -> None:
    page(World(), address, 400)


def test_trend_is_redrawn_with_each_report() -> None:
    world = World()
    client = world.client()
    world.analysed("a", queue_wait_seconds=1.0)
    assert "spark" not in client.get("/").text
    world.analysed("a", queue_wait_seconds=2.0)
    assert "last 2 reports" in client.get("/").text
    world.analysed("a", queue_wait_seconds=3.0)
    assert "last 3 reports" in client.get("/").text


def test_pruned_report_is_404_despite_the_cache() -> None:
    world = World()
    number = world.analysed("a")
    client = world.client()
    assert client.get(f"/reports/{number}").status_code == 200
    world.store.prune(NOW)
    world.store.prune(NOW + 40 * 86_400.0)
    world.store.prune(NOW + 40 * 86_400.0 + 3600.0)
    assert client.get(f"/reports/{number}").status_code == 404


def test_every_problem_has_a_next_step() -> None:
    world = World()
    world.analysed("slow")
    world.analysed("old", NOW - 86_400.0)
    world.store.add_failure("never", NOW, failure())
    seen = page(world, "/")
    assert {"/data/old", "/data/never"} <= set(seen.hrefs())
    assert seen.text.count(make_summary(report()).next_step) == 1


def test_wrapped_name_is_escaped_as_a_whole_in_markdown() -> None:
    name = "team_of_the_platform/www.example.com/<b>"
    world = World()
    world.analysed(name)
    assert f"[{escape_markdown(name)}]" in world.client().get("/?export=markdown").text


def test_kept_rows_follow_reports_and_time() -> None:
    world = World()
    world.analysed("a", NOW - 600.0, severity=Severity.INFO, queue_wait_seconds=1.0)
    add_requests(world.store, "a", Window(NOW - 600.0, NOW))
    client = world.client()

    def change(seconds: float) -> str:
        world.now += seconds
        assert client.get("/").text == world.client().get("/").text
        return client.get("/").text

    assert "none in 10 min" in change(0.0)
    assert "none in 12 min" in change(120.0)
    world.analysed("a", world.now, queue_wait_seconds=77.0)
    assert "77 s" in change(0.0)
    assert "check the source" not in change(899.0)
    assert "check the source" in change(2.0)


@pytest.mark.parametrize("present_cores", [None, 0.1])
@pytest.mark.parametrize("is_preparation", [False, True])
def test_cpu_limit_is_a_minimum_if_the_present_one_is_unknown(present_cores, is_preparation) -> None:
    capability = {"kind": "RayJob", "burst_count": 9, "per_minute": 9, "running_count": 9, "is_assumed": False}
    readiness = FleetReadiness(**capability, preparation=(("cpu_cores", 0.5),), is_cpu_minimum=present_cores is None)
    knob = FleetKnob(direction=Direction.RAISE, current=present_cores, value=0.5)
    advice = {"readiness": readiness} if is_preparation else {"cpu_cores": knob}
    world = World()
    world.analysed("one", severity=Severity.INFO, finding=FindingCode.HEALTHY, **advice)
    text = page(world, "/").text
    assert "0.5 cores" in text
    assert ("at least 0.5 cores" in text) == (present_cores is None)
