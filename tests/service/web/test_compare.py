"""Comparing two reports on the page and in the API."""

import json
from urllib.parse import urlencode

import pytest

from advisor.analysis.fleet import summarise_report
from fakes.service.running_service import NOW, World, report
from tests.analysis.report_examples import after_ten, shift_report
from tests.messages import Mentions
from tests.service.web.api_answers import assert_matches_schema
from tests.service.web.pages import HOSTILE, ParsedPage, page
from tests.service.web.setting_changes import Watched, before

HOUR = 3600.0


def store_two_reports() -> tuple[World, int, int]:
    """Store a report with one worker, and one with ten an hour later."""
    watched = Watched()
    watched.sees(NOW - HOUR - 60.0, before(NOW - 2 * HOUR))
    watched.sees(NOW - 60.0, shift_report(after_ten(), NOW - 300.0))
    second, first = (report.id for report in watched.store.reports("one"))
    return watched.world(), first, second


def get_selected_options(seen: ParsedPage) -> list[str | None]:
    return [found["value"] for tag, found in seen.elements if tag == "option" and "selected" in found]


def test_comparison_shows_outcome_and_links_to_both_reports() -> None:
    world, first, second = store_two_reports()
    seen = page(world, f"/compare?a={first}&b={second}")
    assert "It got better" in seen.text
    assert {f"/reports/{first}", f"/reports/{second}", f"/compare?a={second}&b={first}"} <= set(seen.hrefs())
    assert get_selected_options(seen) == ["one", str(first), "one", str(second)]
    assert "It got worse" in page(world, f"/compare?a={second}&b={first}").text


def test_default_compares_newest_report_with_one_hour_earlier() -> None:
    world, first, second = store_two_reports()
    for path in ("/compare", "/compare?from=one&to=one", "/compare?from=one"):
        assert get_selected_options(page(world, path)) == ["one", str(first), "one", str(second)]
    assert get_selected_options(page(world, f"/compare?a={first}")) == ["one", str(first), "one", str(second)]


def test_default_falls_back_to_the_oldest_report() -> None:
    world = World()
    numbers = [world.analysed("one", NOW - 600.0 + 60.0 * at) for at in range(3)]
    assert get_selected_options(page(world, "/compare")) == ["one", str(numbers[0]), "one", str(numbers[2])]


def test_two_operators_are_compared_by_their_newest_reports() -> None:
    world, first, _ = store_two_reports()
    other = world.analysed("other")
    seen = page(world, f"/compare?from=other&a={first}&to=one&b=")
    assert get_selected_options(seen)[:3] == ["other", str(other), "one"]
    assert "/operators/other" in seen.hrefs()


def test_older_report_choices_are_thinned_out() -> None:
    world = World()
    chosen, verdict = {}, summarise_report(report("one"))
    for step in range(289):
        time = NOW - 48 * HOUR + 600.0 * step
        if step in (7, 288):
            chosen[step] = world.analysed("one", time)
        else:  # only the chosen reports' documents are read
            world.store.add_report("one", time, verdict, b"{}")
    seen = page(world, f"/compare?a={chosen[7]}&b={chosen[288]}")
    assert get_selected_options(seen) == ["one", str(chosen[7]), "one", str(chosen[288])]
    offered = [found for tag, found in seen.elements if tag == "option"]
    assert 60 < len(offered) < 100


def test_page_explains_too_few_reports() -> None:
    world = World()
    assert "No operator" in page(world, "/compare").text
    only = world.analysed("one")
    seen = page(world, "/compare")
    assert "only one report" in seen.text
    assert "only one report" in page(world, f"/compare?a={only}&b={only}").text


@pytest.mark.parametrize(
    ("query", "status", "text"),
    [
        ("a=x", 400, "a must ... not 'x'"),
        ("a=1&b=-1", 400, "b must ... not '-1'"),
        ("a=1&b=99999999999999999999999", 400, "b must"),
        ("a=1&b=999", 404, "report 999 is not stored (any more)"),
        ("from=none", 404, "no report ... 'none'"),
    ],
)
@pytest.mark.long
def test_unknown_report_or_operator_is_an_error(query: str, status: int, text: str) -> None:
    world, _, _ = store_two_reports()
    assert page(world, f"/compare?{query}", status).text.lower() == Mentions(text)


def test_report_pruned_meanwhile_is_404(monkeypatch: pytest.MonkeyPatch) -> None:
    world, first, second = store_two_reports()
    monkeypatch.setattr(world.store, "document", lambda _: None)
    page(world, f"/compare?a={first}&b={second}", 404)


def test_operator_page_links_to_available_comparisons() -> None:
    world = World()
    old = [world.analysed("one", NOW - 60.0 - age) for age in (8 * 24 * HOUR, 24.5 * HOUR, 3.0 * HOUR)]
    newest = world.analysed("one")
    links = [href for href in page(world, "/reports/latest/one").hrefs() if href.startswith("/compare?")]
    assert links == [f"/compare?a={old[1]}&b={newest}", f"/compare?a={old[0]}&b={newest}"]


@pytest.mark.parametrize("name", HOSTILE)
@pytest.mark.long
def test_hostile_name_is_escaped_in_page_and_exports(name: str) -> None:
    watched = Watched(operator=name)
    watched.sees(NOW - HOUR, before(NOW - 2 * HOUR))
    watched.sees(NOW, shift_report(after_ten(), NOW - 60.0))
    world = watched.world()
    for path in (f"/compare?{urlencode({'from': name, 'to': name})}", "/compare"):
        seen = page(world, path)
        assert not seen.tags() & {"script", "img"}
        for form in ("html", "markdown", "json"):
            separator = "&" if "?" in path else "?"
            answer = world.client().get(f"{path}{separator}export={form}")
            assert answer.status_code == 200
            assert form == "json" or "\u202e" not in answer.text
            assert form == "json" or "<script>alert" not in answer.text.replace("\\<", "")


class TestApi:
    def test_api_comparison_matches_the_page(self) -> None:
        world, first, second = store_two_reports()
        client = world.client()
        answer = client.get(f"/api/v1/compare?a={first}&b={second}").json
        assert answer is not None
        assert_matches_schema("/api/v1/compare", answer)
        assert (answer["before"]["id"], answer["after"]["id"]) == (first, second)
        assert answer["comparison"]["outcome"] == "better"
        shown = json.loads(client.get(f"/compare?a={first}&b={second}&export=json").data)
        assert shown["data"]["comparison"] == answer["comparison"]

    @pytest.mark.parametrize("query", ["", "?a=1", "?a=1&b=x"])
    def test_api_without_two_report_ids_is_400(self, query: str) -> None:
        world, _, _ = store_two_reports()
        answer = world.client().get(f"/api/v1/compare{query}")
        assert (answer.status_code, answer.content_type) == (400, "application/problem+json")
