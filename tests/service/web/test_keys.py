"""Keys and teams on the page of queues and in the API, with and without a sidecar."""

import json
import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import quote, urlsplit

import pytest
from prometheus_client import CollectorRegistry

from advisor.analysis import Options
from advisor.model.formatting import format_value
from advisor.model.reason import Loop
from advisor.model.signal import Unit, Window
from advisor.service.configuration.settings import load_config
from advisor.service.scheduling.targets import AnalysisContext, make_watch_plan
from advisor.service.server import Advisor
from advisor.service.state.history import SampleHistory
from advisor.sidecar.export.metrics_collector import SidecarCollector, SidecarView
from advisor.sidecar.export.server import HeldData, ServedData, Server
from fakes.http.servers import answer, serving
from fakes.service.running_service import World, report, target
from fakes.service.sidecar_history import (
    hot,
    key,
    keys_view,
    parse_view,
    render_exposition,
    replay_samples,
    store_views,
)
from fakes.sidecar.views import worst_case
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.service.web.api_answers import assert_matches_schema
from tests.service.web.pages import HOSTILE, ParsedPage, export_page, page

SIDECAR = "sidecar"


def make_world(kind: str = SIDECAR) -> World:
    """Store three sidecar scrapes, in which the first key becomes hot."""
    world = World(kind=kind)
    for_all = (key("team-b/rc-2", 4.0, reconciles=3), key("team-c/job", 0.5, controller="rayjob"))
    store_views(
        world,
        [
            keys_view(key("team-a/rc-1", 1.0, reconciles=10), *for_all, rest=2.0),
            keys_view(
                key("team-a/rc-1", 9.0, reconciles=90, errors=4), *for_all, rest=3.0, hot_keys=(hot("team-a/rc-1"),)
            ),
            keys_view(
                key("team-a/rc-1", 16.0, reconciles=190, errors=8), *for_all, rest=6.0, hot_keys=(hot("team-a/rc-1"),)
            ),
        ],
    )
    return world


class TestSidecar:
    @pytest.mark.parametrize(
        ("seconds", "is_hot", "is_listed"), [(3.0, False, False), (3.0, True, True), (20.0, False, True)]
    )
    def test_minor_key_is_listed_only_if_it_was_hot(self, seconds: float, *, is_hot: bool, is_listed: bool) -> None:
        world, hot_keys = World(kind=SIDECAR), (hot("team-a/rc-1"),) if is_hot else ()
        views = [
            keys_view(key("team-a/rc-1", seconds * step), rest=(100.0 - seconds) * step, hot_keys=hot_keys)
            for step in (1, 2, 3)
        ]
        store_views(world, views)
        seen = page(world, "/queues/one")
        assert seen.has_row("team-a/rc-1", "", f"{seconds:.0f}%") is is_listed
        assert seen.has_row("all keys", "", "100%") is not is_listed
        assert seen.has_row("team-a/rc-1", "raycluster")  # among all top keys

    def test_top_keys_are_listed_with_share_and_writers(self) -> None:
        seen = page(make_world(), "/queues/one")
        assert seen.has_row("team-a/rc-1", "raycluster", "79%", "15 s", "180", "8", "4")
        assert seen.text == Mentions("hot key team-a/rc-1 is reconciled ... Hot key since ... written by annotator")
        assert seen.has_row("all other keys", "", "21%")
        assert "all keys: 19 s" in seen.text
        assert "team-b/rc-2" not in seen.text
        assert "more than 500 ms" in seen.text

    def test_load_of_other_keys_is_not_attributed_without_counters_by_namespace(self) -> None:
        seen = page(make_world(), "/queues/one")
        assert seen.has_row("team-a", "", "79%")
        assert seen.has_row("others, or not attributed", "", "21%")

    def test_each_key_has_its_own_page(self) -> None:
        world = make_world()
        links = list({href for href in page(world, "/queues/one?window=6h").hrefs() if "key=team-a" in href})
        assert links == ["/queues/one?window=6h&key=team-a/rc-1&controller=raycluster"]
        seen = page(world, links[0])
        assert "Key team-a/rc-1" in seen.text
        assert "raycluster: highest 89%" in seen.text
        assert "6.67/s" in seen.text
        assert not seen.has_row("team-a")
        assert "/queues/one?window=24h&key=team-a/rc-1&controller=raycluster" in seen.hrefs()

    @pytest.mark.parametrize("asked", ["key=none/such", "key=team-a/rc-1&controller=rayjob"])
    def test_unknown_key_page_explains_and_links_back(self, asked: str) -> None:
        seen = page(make_world(), f"/queues/one?{asked}")
        assert seen.text == Mentions("last hour ... top keys")
        assert "/queues/one?window=1h" in seen.hrefs()

    def test_key_of_two_controllers_shows_both(self) -> None:
        world = World(kind=SIDECAR)
        both = [(key("n/a", busy), key("n/a", busy, controller="rayjob")) for busy in (1.0, 2.0)]
        store_views(world, [keys_view(*totals) for totals in both])
        seen = page(world, "/queues/one?key=n/a")
        assert seen.has_row("n/a", "raycluster", "50%")
        assert seen.has_row("n/a", "rayjob", "50%")

    def test_totals_add_up_across_a_sidecar_restart(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [keys_view(key("n/a", busy)) for busy in (90.0, 100.0, 3.0)])
        assert page(world, "/queues/one").has_row("n/a", "raycluster", "100%", "13 s")

    def test_hot_key_comes_before_keys_that_took_more_time(self) -> None:
        world = World(kind=SIDECAR)
        heavy = [[key(f"n/heavy-{number}", 20.0 * step) for number in range(8)] for step in (1, 2)]
        store_views(world, [keys_view(key("n/a", 1.0 + step), *heavy[step], hot_keys=(hot("n/a"),)) for step in (0, 1)])
        name, *_, why = page(world, "/queues/one").rows[1]
        assert (name, why) == ("n/a", Mentions("Hot key since before ... written by annotator"))

    def test_formerly_hot_key_shows_the_share_that_it_reached(self) -> None:
        world = World(kind=SIDECAR)
        views = [keys_view(key("n/a", busy), key("n/b", 1.0), hot_keys=(hot("n/a"),)) for busy in (1.0, 2.0)]
        store_views(world, [*views, *(keys_view(key("n/a", 2.0), key("n/b", busy)) for busy in (1.0, 1.0, 100.0))])
        name, _, share, why = page(world, "/queues/one").rows[1]
        assert (name, share, why) == ("n/a", "1%", Mentions("reached 100%"))

    def test_formerly_hot_key_shows_its_duration(self) -> None:
        world = World(kind=SIDECAR)
        views = [keys_view(key("n/a", busy), hot_keys=(hot("n/a"),) if busy < 3.0 else ()) for busy in (1.0, 2.0, 3.0)]
        store_views(world, views)
        assert "Was a hot key for 30 s" in page(world, "/queues/one").text

    @pytest.mark.parametrize("path", ["/queues/one", "/queues/one?window=6h", "/operators/one"])
    def test_key_in_a_loop_has_its_driver_even_if_it_is_no_top_key(self, path: str) -> None:
        world = World(kind=SIDECAR)
        rates = {"count": 9, "since": world.now, "last": world.now, "per_second": 0.1, "requests_per_second": 0.2}
        loop = Loop(
            kind="RayCluster", namespace="n", name="b", step="replace-head", action="", driver="Sysctl", **rates
        )
        store_views(world, [replace(keys_view(key("n/a", step)), loops=(loop,)) for step in range(20)], step=300.0)
        assert "in a loop: replace-head, driven by Sysctl" in page(world, path).text

    def test_unlisted_keys_are_counted(self) -> None:
        world = World(kind=SIDECAR)
        store_views(
            world,
            [keys_view(*(key(f"n/{number}", step + number * step) for number in range(23))) for step in (1.0, 2.0)],
        )
        assert "not listed: 3." in page(world, "/queues/one").text

    def test_log_lag_and_dropped_series_are_shown(self) -> None:
        world = World(kind=SIDECAR)
        whole = worst_case(keys=200)
        assert whole.own is not None
        store_views(world, [replace(whole, own=replace(whole.own, log_lag_seconds=lag)) for lag in (0.0, 300.0)])
        text = page(world, "/queues/one").text
        assert "5.0 min late" in text
        assert "series at its limit" in text

    def test_stored_sidecar_series_are_bounded(self) -> None:
        samples = parse_view(worst_case()).samples
        assert 300 < len(samples) < 400
        assert all(name.startswith("kuberay_advisor_") for name, _, _ in samples)

    def test_window_parameter_sets_the_time_range(self) -> None:
        world = make_world()
        world.now += 3 * 3600.0
        world.store.prune(world.now)
        assert "reported no keys" in page(world, "/queues/one").text
        seen = page(world, "/queues/one?window=6h")
        assert seen.has_row("team-a/rc-1", "raycluster", "79%")
        assert "3 h ago" in seen.text
        assert "1h, 6h, 24h, 7d" in page(world, "/queues/one?window=2h", 400).text


def test_slowest_starts_link_to_their_phases() -> None:
    world = World()
    world.analysed("one")
    slowest = report().starts[0]
    key = f"{slowest.namespace}/{slowest.name}"
    seen = page(world, "/queues/one")
    assert seen.has_row(key, format_value(slowest.seconds, Unit.SECONDS))
    (link,) = (href for href in seen.hrefs() if href.endswith(f"key={key}"))
    assert page(world, link).has_row("operator's queue")


class TestEmpty:
    def test_page_without_sidecar_explains_how_to_get_one(self) -> None:
        world = World()
        world.analysed("one")
        assert page(world, "/queues/one").text == Mentions("no metrics by key ... watcher")

    def test_page_without_samples_shows_the_storage_problem(self) -> None:
        world = World(kind=SIDECAR, problem="connection refused <b>")
        world.analysed("one")
        seen = page(world, "/queues/one")
        assert "No data" in seen.text
        assert "connection refused <b>" in seen.text

    def test_sidecar_without_keys_suggests_a_check(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [SidecarView(own=worst_case().own)] * 3)
        assert "can reach it" in page(world, "/queues/one").text

    def test_log_without_reconciles_is_explained(self) -> None:
        world = World(kind=SIDECAR)
        store_views(world, [keys_view(key("n/a", 5.0))] * 3)
        assert "no finished reconcile" in page(world, "/queues/one").text

    def test_old_keys_are_marked_stale(self) -> None:
        world = make_world()
        world.now += 600.0
        seen = page(world, "/queues/one")
        stale = [found for tag, found in seen.elements if tag == "p" and found.get("class") == "stale"]
        assert len(stale) == 1
        assert "10 min ago" in seen.text

    def test_new_operator_has_a_keys_page(self) -> None:
        world = World(kind=SIDECAR, targets=[target("new")])
        assert "No data" in page(world, "/queues/new").text

    def test_unknown_operator_is_404(self) -> None:
        assert "operator 'x' is unknown" in page(World(), "/queues/x", 404).text.lower()


class TestApi:
    def test_api_matches_schema_and_page_export(self) -> None:
        world = make_world()
        answer = world.client().get("/api/v1/operators/one/keys?window=6h")
        assert answer.json is not None
        assert_matches_schema("/api/v1/operators/{name}/keys", answer.json)
        assert answer.json["history"]["keys"][0]["writers"] == ["annotator"]
        assert json.loads(export_page(world.client(), "/keys/one?window=6h", "json"))["data"] == answer.json

    def test_limit_cuts_the_keys_and_counts_the_rest(self) -> None:
        world = World(kind=SIDECAR)
        store_views(
            world,
            [keys_view(*(key(f"n/{number}", step + number * step) for number in range(5))) for step in (1.0, 2.0)],
        )
        answer = world.client().get("/api/v1/operators/one/keys?limit=2").json
        assert answer is not None
        assert [entry["name"] for entry in answer["history"]["keys"]] == ["4", "3"]
        assert answer["history"]["keys_left_out"] == 3

    def test_history_is_null_without_samples(self) -> None:
        world = World()
        world.analysed("one")
        answer = world.client().get("/api/v1/operators/one/keys").json
        assert_matches_schema("/api/v1/operators/{name}/keys", answer)
        assert answer is not None
        assert (answer["history"], answer["sampled_until"]) == (None, None)

    @pytest.mark.parametrize(("path", "status"), [("one/keys?window=1y", 400), ("none/keys", 404)])
    def test_invalid_window_or_operator_is_a_problem_response(self, path: str, status: int) -> None:
        answer = make_world().client().get(f"/api/v1/operators/{path}")
        assert (answer.status_code, answer.content_type) == (status, "application/problem+json")


class TestHostile:
    @pytest.mark.parametrize("name", HOSTILE)
    @pytest.mark.parametrize("form", ["", "html", "markdown"])
    @pytest.mark.long
    def test_hostile_names_are_escaped(self, name: str, form: str) -> None:
        world = World(kind=SIDECAR)
        names = [key(f"{name}/{name}", busy, controller=name) for busy in (1.0, 2.0)]
        store_views(world, [keys_view(view_key, hot_keys=(hot(f"{name}/{name}", name, name),)) for view_key in names])
        for path in ("/queues/one", f"/queues/one?key={quote(f'{name}/{name}')}"):
            text = export_page(world.client(), path, form) if form else world.client().get(path).text
            assert "\u202e" not in text
            if form == "markdown":
                assert not re.search(r"(?<!\\)<(script|img)", text)
                continue
            seen = ParsedPage(text)
            assert not seen.tags() & {"script", "img", "iframe", "object"}
            assert all(not found.keys() & {"onerror", "onclick"} for _, found in seen.elements)
            assert name.replace("\u202e", "\ufffd") in seen.text

    def test_key_link_works_with_special_characters(self) -> None:
        world = World(kind=SIDECAR)
        name = "a&b=c#d/<e>?f%20 g"
        store_views(world, [keys_view(key(name, busy)) for busy in (1.0, 2.0)])
        (link,) = {href for href in page(world, "/queues/one").hrefs() if "key=" in href}
        assert page(world, link).has_row(name, "raycluster", "100%")


@pytest.mark.long
def test_recorded_hot_key_appears_on_the_page(shared: Path) -> None:
    world, last = World(kind=SIDECAR), 0.0
    history = SampleHistory(world.store)
    for last, exposition in replay_samples(shared / "recordings" / "hot-key-annotation-writer", step=10.0):
        history.keep("one", last, exposition)
    world.now = last + 1.0
    seen = page(world, "/queues/one")
    assert seen.has_row("team-b/rc-001", "raycluster", "100%", "6.11 s", "2,400")
    assert "since 29 Nov 19:40" in seen.text


def make_sidecar_server(views: list[SidecarView]) -> Server:
    """Build a real sidecar server that returns the next view on each scrape."""
    registry, left = CollectorRegistry(), list(views)
    registry.register(SidecarCollector(lambda: left.pop(0) if len(left) > 1 else left[0]))
    served_data = ServedData(registry=registry, held=HeldData(), is_alive=lambda: True, is_ready=lambda: True)
    return Server("127.0.0.1", 0, served_data)


def make_growing_views(count: int) -> list[SidecarView]:
    """Build views of a hot key whose busy time grows."""
    return [keys_view(key("team-a/rc-1", 1.0 + step), hot_keys=(hot("team-a/rc-1"),)) for step in range(count)]


@contextmanager
def sidecar(views: list[SidecarView]) -> Iterator[str]:
    """Run a real sidecar server and yield its URL."""
    server, stop = make_sidecar_server(views), threading.Event()
    thread = threading.Thread(target=server.run, args=(stop,))
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.port}"
    finally:
        stop.set()
        thread.join()


CONTEXT = AnalysisContext(Options(), 60.0, 3600.0)


class TestKept:
    def test_sidecar_metrics_are_scraped_into_the_store(self) -> None:
        world = World(kind=SIDECAR)
        with sidecar(make_growing_views(3)) as url:
            config = load_config(None, {}, {"operators": [{"name": "one", "sidecar": {"url": f"{url}/metrics"}}]})
            (scrape,) = make_watch_plan(config.operators, CONTEXT, SampleHistory(world.store)).scrapes
            for _ in range(3):
                scrape.once()
        assert scrape.health() == ""
        world.now = time.time()
        history = json.loads(export_page(world.client(), "/keys/one", "json"))["data"]["history"]
        assert (history["scrapes"], history["keys"][0]["busy_seconds"]) == (3, 2.0)

    def test_samples_beyond_the_limit_are_dropped(self) -> None:
        world, body = (
            World(kind=SIDECAR),
            render_exposition(keys_view(*(key(f"n/{number}", 1.0) for number in range(100)))),
        )
        lines = [f'kuberay_advisor_key_busy_seconds_total{{object_name="x{number}"}} 1\n' for number in range(900)]
        with serving(answer((body + "".join(lines)).encode())) as server:
            config = load_config(None, {}, {"operators": [{"name": "one", "sidecar": {"url": server.url}}]})
            (scrape,) = make_watch_plan(config.operators, CONTEXT, SampleHistory(world.store)).scrapes
            scrape.once()
        assert len(world.store.series("one", Window(0.0, time.time() + 1.0))) == 850

    @pytest.mark.usefixtures("inline_analyses")
    @pytest.mark.long
    def test_running_service_shows_the_key_of_its_sidecar(self, tmp_path: Path) -> None:
        with sidecar(make_growing_views(1000)) as url:
            operators = [{"name": "eu/one", "sidecar": {"url": url, "interval": "1s"}}]
            flags = {"store.path": str(tmp_path / "h.db"), "listen.port": 0, "operators": operators}
            advisor = Advisor(load_config(None, {}, flags))
            advisor.start()
            try:
                until(lambda: "team-a/rc-1" in get_page(advisor, "/queues/eu/one"))
                text = get_page(advisor, "/queues/eu/one")
                stopped = get_page(advisor, "/priorities/eu/one")
            finally:
                advisor.stop()
        assert "team-a/rc-1" in text
        assert "annotator" in text
        assert "reported no queue" in stopped


def get_page(advisor: Advisor, path: str) -> str:
    address = urlsplit(advisor.address)
    connection = HTTPConnection(address.hostname or "", address.port, timeout=HANG_SECONDS)
    connection.request("GET", path)
    found = connection.getresponse().read().decode()
    connection.close()
    return found


def test_unreachable_sidecar_is_shown_on_the_keys_page(tmp_path: Path) -> None:
    operators = [{"name": "one", "sidecar": {"url": "http://127.0.0.1:1", "interval": "1s"}}]
    flags = {"store.path": str(tmp_path / "h.db"), "listen.port": 0, "operators": operators}
    advisor = Advisor(load_config(None, {}, flags))
    advisor.start()
    try:
        until(lambda: "New samples are not stored" in get_page(advisor, "/queues/one"))
        text = get_page(advisor, "/queues/one")
    finally:
        advisor.stop()
    assert "not stored" in text
    assert "No data" in text
