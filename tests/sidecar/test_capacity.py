"""The sidecar knows when it is behind or short of memory, says what to raise, and does not blame the operator."""

import os
import signal
import threading
import time
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest

from advisor.model.results.checks import Outcome
from advisor.sidecar.export.capacity import Overload, check_capacity
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.log.file_follower import StreamFollower
from advisor.sidecar.process import SelfView
from advisor.sidecar.settings import Settings
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.sources.kubernetes.kinds import KINDS, PODS, ObservedObject, Selection
from advisor.sources.kubernetes.watch_lag import WatchLag
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import parse_sidecar_url, read_checks, read_requests
from fakes.http.servers import FastClock
from fakes.kubernetes.api_server import ApiServer, connected, owned_by, raw, served, write_kubeconfig
from fakes.sidecar.processes import operator, sidecar, value
from fakes.waiting import until
from tests.sidecar.metered_starts import start_cluster


def test_lag_grows_while_events_are_unread_and_ends_with_the_last(tmp_path):
    api, clock, lags = ApiServer(), FastClock(), []
    lag = WatchLag(clock.monotonic)
    with served(api) as address, connected(address, tmp_path) as (client, _):
        stream = client.watch(Selection(PODS), "100", 300)
        chunks = lag.follow(stream)
        for number in range(3):
            api.put(raw("Pod", f"pod-{number}"))
            until(stream.has_unread_bytes)
            next(chunks)
            clock.move(10.0)
            lags.append(lag.measure_seconds())
        assert lags == [10.0, 20.0, 30.0]
        reader = threading.Thread(target=list, args=(chunks,))
        reader.start()
        until(lambda: lag.measure_seconds() == 0.0)
        stream.close()
        reader.join()


@pytest.mark.parametrize(("created", "seconds"), [(999.0, 0.0), (979.0, 20.0), (1.0, 60.0), (None, 60.0)])
def test_reader_that_is_never_idle_is_only_as_far_behind_as_its_newest_object(created, seconds):
    clock = FastClock()
    lag = WatchLag(clock.monotonic)
    clock.move(60.0)
    lag.add_object(ObservedObject(kind="Pod", namespace="a", name="one", created=created), lambda: 1000.0)
    assert lag.measure_seconds() == seconds


def test_overload_is_dated_back_and_lasts_until_the_watch_has_caught_up():
    overload, begins = Overload(), []
    for now, lag_seconds in [(100, 4), (102, 6), (110, 9), (120, 3), (121, 1), (130, 4)]:
        overload.update(now, lag_seconds)
        begins.append(overload.since)
    assert begins == [None, 96, 96, 96, None, None]
    assert (overload.total_seconds, overload.get_peak_seconds(900), overload.get_peak_seconds(1100)) == (24, 9, 0)


def test_log_stream_whose_writer_has_to_wait_is_behind():
    with closing(StreamFollower(lambda _: iter([b"line\n"] * 3), waiting_bytes=10)) as follower:
        until(lambda: follower.behind_bytes == 10)
        assert (len(follower.poll()), follower.is_behind) == (2, True)
        until(follower.poll)
        assert not follower.is_behind


@pytest.mark.parametrize(
    ("figures", "value", "option"),
    [
        ({"memory_share": 0.25}, "watcher.memoryLimit=320 and watcher.resources.limits.memory=480Mi", "--memory=480Mi"),
        ({"log_lag_seconds": 90.0, "is_log_behind": True}, "watcher.cpuBudget=1", "--sidecar-arg=--cpu-budget=1"),
    ],
)
def test_check_names_the_chart_value_or_the_option_of_inject(figures, value, option):
    own = SelfView(cpu_seconds=1.0, resident_bytes=200 << 20, **figures)
    assert value in check_capacity(own, 0.0, Settings()).fix
    assert option in check_capacity(own, 0.0, Settings(log_file=Path("operator.log"))).fix


def test_memory_limit_leaves_samples_and_requests():
    data = CollectedData(ObserverSettings(), lambda: KINDS)
    data.resize(0.00001)
    for number in range(9):
        data.add_scrape(100.0 * number, Exposition([Sample("workqueue_depth", (), 0.0)], {}, 0, ended=False))
        start_cluster(data.requests, str(number), 100.0 * number, 1.0)
    assert [len(series) for series in data.held(lambda: None).series()] == [9]
    assert len(data.requests.list_recent(900.0, 0.0).requests) == 9


@pytest.mark.process_coverage
@pytest.mark.parametrize("is_still_owed", [True, False])
@pytest.mark.long
def test_time_without_cpu_is_reported_and_only_charged_if_the_step_is_still_owed(tmp_path, is_still_owed):
    api = ApiServer()
    with operator() as metrics, served(api) as server:
        kubeconfig = str(write_kubeconfig(tmp_path / "kubeconfig", server))
        with sidecar("--operator-metrics", metrics, "--kubeconfig", kubeconfig) as (url, process):
            endpoint = parse_sidecar_url(url)
            until(lambda: value(url, "kuberay_advisor_waiting_requests") is not None)
            api.put(raw("RayCluster", "zero") | {"status": {"state": "ready"}})
            api.put(raw("RayCluster", "one", generation=1, creationTimestamp=f"{datetime.now(UTC):%FT%TZ}"))
            until(lambda: value(url, "kuberay_advisor_waiting_requests", kind="raycluster"))
            process.send_signal(signal.SIGSTOP)
            os.waitpid(process.pid, os.WUNTRACED)  # its threads run on until one of them takes the signal
            stopped_at = time.time()
            if not is_still_owed:
                api.put(raw("Pod", "head", ownerReferences=owned_by("RayCluster", "one")))
                api.delete("RayCluster", "team-a/one")
            time.sleep(6.0)
            process.send_signal(signal.SIGCONT)

            until(lambda: value(url, "kuberay_advisor_sidecar_behind_seconds_total") >= 6.0)
            until(lambda: read_requests(endpoint, ScrapeAccess()))
            recent = read_requests(endpoint, ScrapeAccess())
            assert recent.observed_since >= stopped_at + 6.0
            own = (request for request in recent.requests if request.subject == "RayCluster team-a/one")
            is_charged = any(end > stopped_at for request in own for _, end in request.list_turns(recent.time))
            assert is_charged == is_still_owed
            check = read_checks(endpoint, ScrapeAccess())[-1]
            assert (check.outcome, "watcher.resources.requests.cpu" in check.fix) == (Outcome.FAILED, True)
