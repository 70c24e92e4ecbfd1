"""Each reader spares an operator that answers slowly: the tests count the requests at a server on loopback."""

import json
import logging
import threading
import time

import pytest

from advisor.analysis import load_source
from advisor.service.scheduling.background_scraper import BackgroundScraper, Pace
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.scraper import Scraper
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.signals.samples.series_names import SCRAPE_DURATION, SELECTION
from advisor.sources.metrics.scraping import Clock, ScrapePlan, ScrapeSource
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.recording import RecordingSource
from fakes.http.servers import send, serving
from fakes.kubernetes.operator_cluster import NODE, POD, get_metrics_path, install_operator, read_idle_metrics
from tests.cli.live_cluster import LIVE_RECORDING, serve_cluster
from tests.messages import Mentions
from tests.service.scheduling.inline_plans import MemoryHistory, configured, make_inline_plan
from tests.sources.paced_scrapes import SLOW_CPU_SECONDS, SLOW_SECONDS
from tests.support import run

RUN_SECONDS = 180.0
MAX_REQUESTS = 0.15 * 0.1 * RUN_SECONDS / SLOW_CPU_SECONDS  # 15% of a limit of 0.1 cores
TIMEOUT_SECONDS = 10.0


class SlowOperator(Clock):
    """An operator, and the virtual clock that its answers advance; the time is over after `RUN_SECONDS`.

    With ``answer_count``, it drops each later request after `TIMEOUT_SECONDS`.
    """

    def __init__(self, seconds, answer_count=None):
        self._seconds, self._answer_count = seconds, answer_count
        self._now = 0.0
        self.request_times = []

    def monotonic(self):
        return self._now

    def wall(self):
        return 1_800_000_000.0 + self._now

    def pause(self, stop, seconds):
        self._now += seconds
        if self._now > RUN_SECONDS + TIMEOUT_SECONDS:
            stop.set()
        return stop.is_set()

    def respond(self, handler):
        self.request_times.append(self._now)
        if self._answer_count is not None and len(self.request_times) > self._answer_count:
            self._now += TIMEOUT_SECONDS
            return
        self._now += self._seconds
        send(handler, read_idle_metrics())


def read_as_watcher(endpoint, clock):
    data = CollectedData(ObserverSettings(has_log=False, has_watches=False))
    listeners = {"on_scrape": data.add_scrape, "on_duration": data.scrape_durations.take}
    Scraper(endpoint, SELECTION, clock=clock, **listeners).run(threading.Event())
    return data.held(lambda: None).series()


def read_as_service(endpoint, clock):
    history = MemoryHistory()
    scraper = BackgroundScraper("one", endpoint, ScrapeAccess(), 2.0, history=history, clock=clock, pace=Pace.PACED)
    scraper.run(threading.Event())
    return history.source("one", None).series(SELECTION)


def read_as_command(endpoint, clock):
    plan = ScrapePlan.from_options(RUN_SECONDS, None)
    return ScrapeSource([endpoint], ScrapeAccess(), plan, clock=clock).series(SELECTION)


def get_durations(store):
    (series,) = (series for series in store if series.name == SCRAPE_DURATION)
    return list(series.values)


@pytest.mark.parametrize("read", [read_as_watcher, read_as_service, read_as_command])
class TestDirectReaders:
    def test_slow_scrapes_stay_within_the_budget(self, read):
        operator = SlowOperator(SLOW_SECONDS)
        with serving(operator.respond) as server:
            store = read(server.endpoint, operator)
        assert MAX_REQUESTS / 2 <= len(server.requests) <= MAX_REQUESTS
        assert get_durations(store) == [SLOW_SECONDS] * len(server.requests)

    def test_timeouts_after_cheap_answers_are_a_minute_apart(self, read):
        operator = SlowOperator(0.01, answer_count=3)
        with serving(operator.respond) as server:
            store = read(server.endpoint, operator)
        first, second, *_ = timeouts = operator.request_times[3:]
        assert second - first == pytest.approx(60.0)
        assert len(timeouts) <= 1 + RUN_SECONDS / 60.0
        assert get_durations(store)[3:] == [TIMEOUT_SECONDS] * len(timeouts)


def test_abandoned_scrapes_are_not_taken_for_answers():
    operator = SlowOperator(0.01, answer_count=3)
    with serving(operator.respond) as server:
        source = ScrapeSource([server.endpoint], ScrapeAccess(), ScrapePlan.from_options(60.0, None), clock=operator)
        assert len(load_source(source).observed.answered_scrapes) == 3


class TestService:
    def test_only_an_operator_without_a_stated_interval_is_paced(self):
        with serving(lambda handler: (time.sleep(SLOW_SECONDS), send(handler, read_idle_metrics()))) as server:
            config = configured(
                {"name": "paced", "scrape": {"urls": [server.url]}},
                {"name": "stated", "scrape": {"urls": [server.url], "interval": "2s"}},
            )
            paced, stated = make_inline_plan(config).scrapes
            paced.once()
            stated.once()
        assert paced.interval_seconds > stated.interval_seconds == 2.0

    def test_stated_interval_is_obeyed_with_one_warning(self, caplog):
        operator = SlowOperator(SLOW_SECONDS)
        with serving(operator.respond) as server, caplog.at_level(logging.WARNING):
            scraper = BackgroundScraper(
                "one", server.endpoint, ScrapeAccess(), 5.0, history=MemoryHistory(), clock=operator
            )
            scraper.run(threading.Event())
        assert operator.request_times[:20] == pytest.approx(range(0, 100, 5))
        assert caplog.messages == [Mentions("every 5 s ... liveness probe ... scrape.interval")]

    def test_one_timeout_shows_that_there_is_no_data(self):
        operator = SlowOperator(0.01, answer_count=1)
        with serving(operator.respond) as server:
            scraper = BackgroundScraper(
                "one", server.endpoint, ScrapeAccess(), 2.0, history=MemoryHistory(), clock=operator, pace=Pace.PACED
            )
            scraper.once()
            scraper.once()
        assert (scraper.state.failures, scraper.state.is_down) == (1, True)


class TestCommands:
    """These run in real time. With a default interval of 0.7 s, a cheap operator would get four requests in 2.1 s."""

    FOR = ("--for", "2.1s")

    @pytest.fixture(autouse=True)
    def _short_interval(self, monkeypatch):
        monkeypatch.setattr("advisor.sources.metrics.scraping.DEFAULT_INTERVAL_SECONDS", 0.7)

    @pytest.fixture
    def cluster(self, tmp_path, capsys):
        """A cluster whose operator is slow by both routes; `scrapes` has the route of each request."""

        def respond(route):
            cluster.scrapes.append(route)
            time.sleep(cluster.answer_seconds)
            return read_idle_metrics()

        with serve_cluster(tmp_path, capsys) as cluster:
            cluster.scrapes, cluster.answer_seconds = [], SLOW_SECONDS
            install_operator(cluster.api)
            cluster.api.proxied[get_metrics_path()] = lambda: respond("proxy")
            cluster.api.forwarded[f"kuberay/{POD}"] = lambda: respond("port-forward")
            yield cluster

    def test_analyze_scrapes_only_at_the_start_and_the_end(self, cluster):
        done = cluster.run("analyze", "--kubernetes", *self.FOR, "--output", "json")
        assert cluster.scrapes == ["proxy", "proxy"]
        assert "controllers.raycluster.max_concurrent_reconciles" in json.loads(done.stdout)["figures"]
        assert "less often" in done.stderr

    @pytest.mark.long
    def test_first_answer_does_not_wait_for_the_second_scrape(self, cluster, monkeypatch):
        monkeypatch.setattr(f"{LIVE_RECORDING}._PATIENCE_SECONDS", 1.0)
        done = cluster.run("analyze", "--kubernetes", "--for", "4s")
        assert "first answer, before everything was read" in done.stderr

    @pytest.mark.long
    def test_stated_interval_is_obeyed_with_a_warning(self, cluster):
        done = cluster.run("analyze", "--kubernetes", "--for", "3s", "--interval", "1s")
        assert len(cluster.scrapes) > 2
        assert done.stderr.count("liveness probe fail") == 1

    def test_record_does_not_repeat_an_abandoned_scrape_by_another_route(self, cluster, tmp_path, monkeypatch):
        monkeypatch.setattr("advisor.sources.recordings.live.pod_metrics.TIMEOUT_SECONDS", 1.0)
        cluster.answer_seconds = 1.5
        throttling = f'container_cpu_cfs_throttled_periods_total{{container="kuberay-operator",pod="{POD}"}} 7\n'
        cluster.api.proxied[f"/api/v1/nodes/{NODE}/proxy/metrics/cadvisor"] = throttling.encode
        cluster.run("record", "--kubernetes", *self.FOR, "--out", str(tmp_path / "out"))
        assert cluster.scrapes == ["proxy"]
        store = RecordingSource(tmp_path / "out").series(SELECTION)
        (seconds,) = get_durations(store)
        assert seconds > 0.5
        assert len(store.get("container_cpu_cfs_throttled_periods_total")) == 1

    @pytest.mark.parametrize("command", ["analyze", "record", "fleet"])
    @pytest.mark.long_except("record")
    def test_commands_that_scrape_an_address_are_paced(self, command, tmp_path):
        with serving(lambda handler: (time.sleep(SLOW_SECONDS), send(handler, read_idle_metrics()))) as server:
            # A fleet's processes keep the interval of 2 s, at which a cheap operator would get three requests in 4 s.
            fleet = {"operators": [{"name": "one", "scrape": {"urls": [server.url], "for": "4s"}}]}
            (tmp_path / "fleet.yaml").write_text(json.dumps(fleet))
            arguments = {
                "analyze": ("analyze", "--scrape", server.url, *self.FOR),
                "record": ("record", "--scrape", server.url, *self.FOR, "--out", str(tmp_path / "out")),
                "fleet": ("analyze", "--fleet", str(tmp_path / "fleet.yaml"), "--out", str(tmp_path / "out")),
            }
            run(*arguments[command])
        assert 1 <= len(server.requests) <= 2
