"""Priorities on the page of queues and in the API, for each kind of source."""

import json
from dataclasses import replace

import msgspec
import pytest

from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.report import Figure
from advisor.model.signal import Quality
from advisor.report.rendering.json_report import render_json
from advisor.service.state.history import SampleHistory
from advisor.service.state.load_history import LoadHistory
from advisor.sidecar.export.metrics_collector import SidecarView
from advisor.signals.metrics.joined_history import join_priority_histories
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from fakes.service.running_service import NOW, World, report
from fakes.service.sidecar_history import queue_view, store_views
from fakes.sidecar.views import full, worst_case
from tests.messages import Mentions
from tests.service.web.api_answers import assert_matches_schema
from tests.service.web.pages import HOSTILE, ParsedPage, export_page, page, read_charts

SIDECAR = "sidecar"
STARVED = [queue_view(("0", 2, 0.1, 10 * scrape), ("-100", 9, 15.0 * scrape, 3)) for scrape in range(5)]
"""At priority -100 the oldest key keeps ageing, and no key is served."""


def store_scrapes(world: World, *rows: dict[str, float], **depths: str) -> None:
    """Store one scrape per row of values by series name.

    ``depths`` maps a name in the rows to the priority of a queue depth series.
    """
    history = SampleHistory(world.store)
    labels = (("controller", "raycluster"), ("instance", "o"), ("name", "raycluster"))
    for place, row in enumerate(rows):
        samples = [
            Sample("workqueue_depth", tuple(sorted((*labels, ("priority", depths[name])))), value)
            if name in depths
            else Sample(name, labels, value)
            for name, value in row.items()
        ]
        history.keep("one", world.now - 15.0 * (len(rows) - 1 - place), Exposition(samples, {}, 0, ended=True))


def with_starvation(world: World) -> int:
    """Store a report with a priority starvation finding."""
    found = report("one")
    finding = Finding(
        code=FindingCode.PRIORITY_STARVATION,
        title="t",
        severity=Severity.WARNING,
        confidence=Confidence.HIGH,
        summary="Keys of raycluster at -100 wait.",
        evidence=(),
        checks=(),
        next_steps=(),
        subject="raycluster",
        lost_seconds=1.0,
        lost_ratio=0.1,
    )
    found = msgspec.structs.replace(found, findings=(*found.findings, finding))
    world.analysed("one")
    verdict = world.store.reports("one")[0].verdict
    return world.store.add_report("one", NOW - 30.0, verdict, render_json(found).encode())


class TestSidecar:
    def test_each_priority_has_a_row_highest_first(self) -> None:
        world = World(kind=SIDECAR)
        store_views(
            world,
            [queue_view(("0", 2, 0.1, 10), ("-100", 9, 2.0, 1)), queue_view(("0", 1, 0.1, 40), ("-100", 7, 3.0, 11))],
        )
        seen = page(world, "/queues/one")
        times = ("40 ms", *("\N{ALMOST EQUAL TO} 30 ms", "\N{ALMOST EQUAL TO} 50 ms") * 2, "0%")
        assert [tuple(row) for row in seen.rows[1:]] == [
            ("normal (0): changes", "30", "0.08", "2", *times),
            ("low (-100): restart and resync", "10", "0.03", "9", *times),
            ("all priorities", "40", "0.11", "11", *times),
        ]
        assert seen.text == Mentions("RayClusters waited 40 ms ... estimated ... differed ... by 1")
        charts = [tag for tag, found in seen.elements if tag == "svg" and found.get("class") == "chart"]
        assert len(charts) == 3

    @pytest.mark.parametrize(("unlogged", "has_note"), [(60, True), (2, False)])
    def test_unlogged_work_has_a_row_and_a_note_if_it_is_much(self, unlogged: int, *, has_note: bool) -> None:
        world = World(kind=SIDECAR)
        views = []
        for scrape in (1, 2):
            (shadow,) = queue_view(("0", 1, 0.1, 40 * scrape)).shadows
            busy = replace(shadow.busy, seconds={"0": 6.0 * scrape, "unknown": 3.0 * scrape})
            shadow = replace(shadow, busy=busy, unlogged_results={"success": unlogged * scrape})
            views.append(SidecarView(shadows=(shadow,)))
        store_views(world, views, step=15.0)
        seen = page(world, "/queues/one")
        reconciles_and_workers = [(int(row[1]), float(row[2])) for row in seen.rows[1:]]
        assert reconciles_and_workers == [(40, 0.4), (unlogged, 0.2), (40 + unlogged, 0.6)]
        history = LoadHistory(world.store, lambda: world.now).priorities("one", 3600.0)
        assert join_priority_histories([history, history]).controllers[0].unlogged.reconciles == 2 * unlogged
        assert ("cover only" in seen.text) is has_note
        assert ("40% of reconciles" in seen.text) is has_note

    def test_starvation_shows_priority_duration_and_finding(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, STARVED)
        with_starvation(world)
        seen = page(world, "/queues/one")
        assert seen.text == Mentions("Priority -100 of raycluster gets no worker ... starves now, 45 s ... up to 60 s")
        assert "priority-starvation: Keys of raycluster" in seen.text
        assert "/findings/priority-starvation" in seen.hrefs()

    def test_percentile_in_a_wide_bucket_stays_within_a_scrape_of_the_oldest_key(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [queue_view(("0", 2, 101.0, served), wait_ms=101_000) for served in (1, 20, 40)])
        *_, waits = read_charts(page(world, "/queues/one"))
        assert waits["lines"][0]["values"] == [101.0 + 15.0] * 2

    def test_worker_whose_reconcile_never_ends_is_active(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [queue_view(("0", 2, 0.1, 10))] * 3)
        assert page(world, "/queues/one").has_row("normal (0): changes", "0", "1")

    def test_past_starvation_is_marked_as_over(self) -> None:
        world = World(kind=SIDECAR)
        over = [queue_view(("0", 0, 0.0, 40), ("-100", 0, 0.0, 12))] * 2
        store_views(world, [*STARVED, *over])
        assert "earlier, 45 s" in page(world, "/queues/one").text

    def test_classic_queue_from_sidecar_has_one_priority(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [queue_view(("", 2, 0.1, served), quality=Quality.LOWER_BOUND) for served in (1, 5)])
        seen = page(world, "/queues/one")
        assert seen.has_row("all priorities", "4", "0.01", "2", "40 ms")
        assert "first in, first out" in seen.text
        assert "lower bounds:" in seen.text

    def test_controller_is_chosen_in_the_address_and_stays_with_another_range(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [worst_case()] * 2)
        (link,) = (href for href in page(world, "/queues/one").hrefs() if href.endswith("controller=rayjob"))
        seen = page(world, link)
        assert "Priorities of rayjob" in {found.get("aria-label") for _, found in seen.elements}
        assert "/queues/one?window=14d&controller=rayjob" in seen.hrefs()


class TestScraped:
    def test_scraped_operator_has_depths_but_no_waits_by_priority(self) -> None:
        world = World(kind="scrape")
        names = {"high": "0", "low": "-100"}
        total, counted = "workqueue_queue_duration_seconds_sum", "workqueue_queue_duration_seconds_count"
        rows = [{"high": 1.0, "low": 4.0 + at, total: 2.0 * at, counted: 4.0 * at} for at in range(4)]
        store_scrapes(world, *rows, **names)
        seen = page(world, "/queues/one")
        assert seen.has_row("low (-100): restart and resync", "-", "-", "7", *"------")
        assert seen.has_row("all priorities", "-", "-", "8", "500 ms")
        assert "waits only for all" in seen.text
        assert "starves now, 45 s" in seen.text
        assert "all priorities: highest 500 ms" in seen.text

    def test_scraped_classic_queue_has_one_row(self) -> None:
        world = World(kind="scrape")
        total, counted = "workqueue_queue_duration_seconds_sum", "workqueue_queue_duration_seconds_count"
        store_scrapes(world, *({"depth": 2.0, total: 2.0 * at, counted: 4.0 * at} for at in range(3)), depth="")
        seen = page(world, "/queues/one")
        assert seen.has_row("all priorities", "-", "-", "2", "500 ms")

    def test_peak_survives_thinning_of_samples(self) -> None:
        world = World(kind="scrape")
        store_scrapes(world, *({"depth": 40.0 if at == 101 else 1.0} for at in range(240)), depth="0")
        world.now += 5 * 3600.0
        world.store.prune(world.now)
        assert page(world, "/queues/one?window=6h").has_row("normal (0): changes", "-", "-", "40")


class TestEmpty:
    def test_page_falls_back_to_reports_without_samples(self) -> None:
        world = World()
        for minute in range(4):
            world.analysed("one", NOW - 600.0 + 60.0 * minute, queue_wait_seconds=float(minute))
        found = report("one")
        name = "controllers.raycluster.depth_by_priority"
        figures = {
            f"{name}.-100.mean": Figure(value=2.5, unit="count", quality="exact", origin=""),
            f"{name}.none.peak": Figure(value=7.0, unit="count", quality="exact", origin=""),
        }
        whole = msgspec.structs.replace(found, figures={**found.figures, **figures})
        verdict = world.store.reports("one")[0].verdict
        world.store.add_report("one", NOW - 30.0, verdict, render_json(whole).encode())
        seen = page(world, "/queues/one")
        assert "No report covers" in seen.text
        assert seen.has_row("raycluster", "-100", "2.5")
        assert seen.has_row("raycluster", "all priorities", "-", "7")

    @pytest.mark.parametrize(
        ("kind", "told"),
        [
            (SIDECAR, "No data"),
            ("scrape", "Fewer than two scrapes"),
        ],
    )
    def test_page_without_samples_explains_by_source_kind(self, kind: str, told: str) -> None:
        world = World(kind=kind)
        world.analysed("one")
        assert told in page(world, "/queues/one").text

    def test_sidecar_without_queue_suggests_a_check(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [SidecarView(own=full().own)] * 2)
        assert "can reach it" in page(world, "/queues/one").text

    def test_page_without_report_mentions_no_finding(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, STARVED[:2])
        assert "finds" not in page(world, "/queues/one").text

    def test_old_samples_are_marked_stale(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, STARVED)
        world.now += 600.0
        seen = page(world, "/queues/one")
        assert any(tag == "p" and found.get("class") == "stale" for tag, found in seen.elements)
        assert "10 min ago" in seen.text

    def test_unknown_operator_is_404(self) -> None:
        assert "operator 'x' is unknown" in page(World(), "/priorities/x", 404).text.lower()


class TestApi:
    def test_api_matches_schema_and_page_export(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, STARVED)
        answer = world.client().get("/api/v1/operators/one/priorities").json
        assert answer is not None
        assert_matches_schema("/api/v1/operators/{name}/priorities", answer)
        assert answer["history"]["controllers"][0]["priorities"][1]["is_starving"] is True
        assert json.loads(export_page(world.client(), "/priorities/one", "json"))["data"] == answer

    def test_answer_without_samples_matches_the_schema(self) -> None:
        world = World()
        world.analysed("one")
        answer = world.client().get("/api/v1/operators/one/priorities").json
        assert_matches_schema("/api/v1/operators/{name}/priorities", answer)


@pytest.mark.parametrize("name", HOSTILE)
@pytest.mark.parametrize("form", ["", "html"])
def test_hostile_names_are_escaped(name: str, form: str) -> None:
    world = World(kind="scrape")
    history = SampleHistory(world.store)
    labels = tuple(sorted({"controller": name, "name": name, "instance": "o", "priority": name}.items()))
    for place in range(3):
        samples = [Sample("workqueue_depth", labels, 1.0)]
        history.keep("one", world.now - 30.0 + 15.0 * place, Exposition(samples, {}, 0, ended=True))
    text = export_page(world.client(), "/priorities/one", form) if form else world.client().get("/priorities/one").text
    seen = ParsedPage(text)
    assert not seen.tags() & {"script", "img", "iframe", "object"}
    assert name.replace("\u202e", "\ufffd") in seen.text
