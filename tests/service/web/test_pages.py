import re

import pytest

from advisor.diagnosis.findings import RULES
from advisor.model.finding import FindingCode, Severity
from fakes.service.running_service import NOW, World, failure, report, target
from tests.messages import Mentions
from tests.service.web.pages import HOSTILE, ParsedPage, page


class TestFleet:
    def test_operators_are_sorted_by_severity_then_lost_time(self) -> None:
        world = World()
        world.analysed("well", severity=Severity.INFO, finding=FindingCode.HEALTHY, lost_seconds=0.0)
        world.analysed("bad", severity=Severity.CRITICAL, lost_seconds=10.0)
        world.analysed("worse", severity=Severity.CRITICAL, lost_seconds=90.0)
        world.store.add_failure("gone", NOW - 5.0, failure())
        links = [href for href in page(world, "/").hrefs() if href.startswith("/operators/")]
        assert links == ["/operators/worse", "/operators/bad", "/operators/gone", "/operators/well"]

    def test_operators_are_filtered_by_name_and_severity(self) -> None:
        world = World()
        world.analysed("team-a", severity=Severity.CRITICAL)
        world.analysed("team-b", severity=Severity.INFO)
        assert "/operators/team-b" not in page(world, "/?q=TEAM-A").hrefs()
        assert "/operators/team-a" not in page(world, "/?severity=info").hrefs()
        assert "No operator matches" in page(world, "/?q=nothing").text

    def test_empty_history_shows_a_placeholder(self) -> None:
        assert "No operator" in page(World(), "/").text

    def test_old_and_failing_operators_are_marked_stale(self) -> None:
        world = World()
        world.analysed("fresh")
        world.analysed("old", NOW - 7200.0)
        world.analysed("failing")
        world.store.add_failure("failing", NOW - 1.0, failure())
        seen = page(world, "/")
        stale = [dict(found) for tag, found in seen.elements if tag == "span" and found.get("class") == "stale"]
        assert len(stale) == 2
        assert re.search(r"60 s; .*failed", seen.text)

    def test_trend_line_has_an_accessible_label(self) -> None:
        world = World()
        for minute in range(5):
            world.analysed("one", NOW - 600.0 + 60.0 * minute, queue_wait_seconds=float(minute) or None)
        labels = [found["aria-label"] for _, found in page(world, "/").elements if found.get("role") == "img"]
        assert labels == [Mentions("queue wait ... 5 reports")]


class TestOperator:
    def test_last_report_links_earlier_ones(self) -> None:
        world = World()
        first = world.analysed("one", NOW - 3600.0)
        world.analysed("one")
        seen = page(world, "/reports/latest/one")
        assert {"advice", "findings", "history"} <= {str(found.get("id")) for _, found in seen.elements}
        assert f"/reports/{first}" in seen.hrefs()
        assert "reconcile-concurrency" in seen.text

    def test_operator_without_report_shows_error_and_hint(self) -> None:
        world = World()
        world.store.add_failure("one", NOW - 5.0, failure("no such host"))
        text = page(world, "/operators/one").text
        assert "no such host (http://store:9090)" in text
        assert "check the address" in text

    def test_failed_analysis_is_shown_beside_the_last_report(self) -> None:
        world = World()
        world.analysed("one", NOW - 900.0)
        world.store.add_failure("one", NOW - 5.0, failure("timed out"))
        text = page(world, "/reports/latest/one").text
        assert "timed out" in page(world, "/operators/one").text
        assert "timed out" in text
        assert "Advice" in text

    def test_unknown_operator_is_404(self) -> None:
        assert "operator 'x' is unknown" in page(World(), "/operators/x", 404).text.lower()

    def test_report_has_a_permanent_link(self) -> None:
        world = World()
        number = world.analysed("one")
        assert "/operators/one" in page(world, f"/reports/{number}").hrefs()
        assert "eport 999 is not stored" in page(world, "/reports/999", 404).text


class TestOthers:
    def test_every_finding_is_listed_and_has_a_page(self) -> None:
        world = World()
        links = page(world, "/findings").hrefs()
        for rule in RULES:
            assert f"/findings/{rule.code.value}" in links
            assert rule.title in page(world, f"/findings/{rule.code.value}").text
        page(world, "/findings/none", 404)

    def test_runbook_of_an_alert_leads_to_its_finding(self) -> None:
        world = World()
        runbook = page(world, "/alerts/KubeRayNoLeader")
        assert "kubectl --namespace NAMESPACE get leases" in runbook.text
        assert "/findings/not-leader" in runbook.hrefs()
        page(world, "/alerts/none", 404)

    def test_data_page_shows_the_schedule_of_each_source(self) -> None:
        targets = [
            target("one"),
            target("two", running_since=NOW - 4.0, failures=3, last_duration_seconds=None, last_failure=failure("bad")),
            target("three", hangs=True),
        ]
        text = page(World(targets=targets), "/data").text
        assert re.search(r"one\s*prometheus\s*in 30 s\s*1.25 s\s*0", text)
        assert re.search(r"two\s*prometheus\s*running for 4 s\s*-\s*3\s*bad", text)
        assert re.search(r"three\s*prometheus\s*over the time limit", text)
        assert "No operator is configured." in page(World(), "/data").text

    def test_operator_data_page_shows_freshness_queries_and_gaps(self) -> None:
        world = World(targets=[target("one")])
        world.analysed("one", NOW - 7200.0)
        world.store.add_failure("one", NOW - 5.0, failure("timed out"))
        seen = page(world, "/data/one")
        assert {"schedule", "freshness", "read", "queries", "missing"} <= {
            str(found.get("id")) for _, found in seen.elements
        }
        assert "out of date" in seen.text
        assert "timed out (http://store:9090)" in seen.text
        origins = {figure.origin for figure in report().figures.values()}
        assert origins
        assert all(origin in seen.text for origin in origins)
        assert all(figure.reason in seen.text for figure in report().missing)

    def test_data_page_exists_only_for_known_operators(self) -> None:
        world = World(targets=[target("new")])
        assert "in 30 s" in page(world, "/data/new").text
        page(world, "/data/nobody", 404)

    def test_style_sheet_is_cached_by_digest(self) -> None:
        client = World().client()
        href = next(found["href"] for tag, found in ParsedPage(client.get("/").text).elements if tag == "link")
        assert href is not None
        answer = client.get(href)
        assert answer.content_type == "text/css; charset=utf-8"
        assert "immutable" in answer.headers["Cache-Control"]
        assert "immutable" not in client.get("/style-old.css").headers["Cache-Control"]

    def test_unchanged_page_is_304(self) -> None:
        client = World().client()
        tag = client.get("/findings").headers["ETag"]
        assert client.get("/findings", headers={"If-None-Match": tag}).status_code == 304


class TestHostileNames:
    @pytest.mark.parametrize("name", HOSTILE)
    @pytest.mark.long
    def test_hostile_name_is_escaped_on_every_page(self, name: str) -> None:
        world = World(targets=[target(name, last_failure=failure(name, name))])
        number = world.analysed(name)
        world.analysed(name, NOW - 10.0)
        world.store.add_failure(name, NOW - 1.0, failure(name, name))
        world.store.add_change(name, NOW - 20.0, name, 1.0, 2.0)
        data = next(href for href in page(world, "/data").hrefs() if href.startswith("/data/"))
        paths = ["/", data, f"/?q={name[:20]}".replace("&", "%26").replace("#", "%23"), "/data", f"/reports/{number}"]
        link = next(href for href in page(world, "/").hrefs() if href.startswith("/operators/"))
        for path in (*paths, *page(world, link).navigation()[1:]):
            seen = page(world, path)
            assert not seen.tags() & {"script", "img", "style", "iframe"}
            assert not any(key.startswith("on") for _, found in seen.elements for key in found)
            assert "\u202e" not in seen.text
