"""Stale watches and standbys: the sidecar knows when it cannot measure requests."""

import time
from datetime import UTC, datetime

import pytest

from advisor.analysis import load_source
from advisor.sidecar.embedded.embedded_operator import EmbeddedOperator
from advisor.sidecar.embedded.freshness import WatchChecker
from advisor.sidecar.export.blind_times import BlindTimes
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import SidecarSource, parse_sidecar_url, read_requests
from fakes.http.servers import answer, serving
from fakes.kubernetes.api_server import ApiServer, connected, owned_by, raw, served, write_kubeconfig
from fakes.sidecar.processes import METRICS, sidecar, value
from fakes.waiting import HANG_SECONDS, until

JOB = raw("RayJob", "job") | {"status": {"rayClusterName": "one"}}
CLUSTER = raw("RayCluster", "one", ownerReferences=owned_by("RayJob", "job"))
WAITING = "kuberay_advisor_waiting_requests"
DEPTH = "kuberay_advisor_workqueue_depth"


@pytest.fixture
def api():
    return ApiServer()


@pytest.fixture
def watched(api, tmp_path):
    """An embedded operator, and a function that checks its watches some seconds into the wait of a RayJob."""
    for body in (JOB, CLUSTER, raw("Pod", "head")):
        api.put(body)
    with served(api) as address, connected(address, tmp_path) as (client, _):
        operator = EmbeddedOperator(client, lambda *_: None)
        operator.start()
        until(lambda: operator.has_synced)
        api.bookmark()
        until(lambda: {group.members[""].reflector.version for group in operator.informers.values()} == {"104"})
        checker, since = WatchChecker(client, operator.informers, lambda _: False), time.time()
        yield operator, lambda seconds: checker.check(since + seconds, [(since, "RayJob team-a/job")])
        operator.stop(HANG_SECONDS)


def count_reads(api):
    return sum("/namespaces/team-a/" in request.path for request in api.requests)


def test_silent_watches_that_missed_nothing_are_read_once_each_time_the_wait_doubles(api, watched):
    operator, check = watched
    counts = []
    for seconds in (1, 5, 7, 9):
        check(seconds)
        counts.append(count_reads(api))
    assert counts == [0, 4, 4, 8]
    assert operator.stale_since is None


@pytest.mark.parametrize(
    ("plural", "change"),
    [
        ("pods", lambda api: api.put(raw("Pod", "worker"))),
        ("pods", lambda api: api.delete("Pod", "team-a/head")),
        ("rayclusters", lambda api: api.delete("RayCluster", "team-a/one")),
        ("rayjobs", lambda api: api.put(JOB)),
        ("jobs", lambda api: api.put(raw("Job", "job"))),
    ],
)
@pytest.mark.long
def test_watch_that_missed_a_change_is_stale_until_it_delivers(api, watched, plural, change):
    operator, check = watched
    api.stalled.add(plural)
    changed_at = time.time()
    change(api)
    check(5)
    until(lambda: sum(request.path.endswith(f"/{plural}") and "watch" in request.query for request in api.requests) > 1)
    assert operator.stale_since <= changed_at
    api.stalled.clear()
    until(lambda: operator.stale_since is None)


def test_watch_that_stays_silent_is_replaced_by_a_list(api, watched):
    operator, check = watched
    api.stalled.add("pods")
    api.put(raw("Pod", "worker"))
    check(5)
    until(lambda: check(1000) or len(operator.list_pods("team-a/one")) == 2)
    assert operator.stale_since is not None


def test_watches_are_stale_while_the_api_server_does_not_serve(api, watched):
    operator, check = watched
    api.refuse = lambda _: 503
    check(5)
    assert operator.stale_since is not None
    api.refuse = lambda _: None
    until(lambda: operator.stale_since is None)


def test_blind_time_runs_from_the_last_delivery_until_the_watch_has_caught_up():
    times, states = BlindTimes(), []
    for now, since in [(10, 9), (11, None), (20, 12), (21, 12), (22, None), (23, None), (40, 35)]:
        times.update(now, since)
        states.append(times.is_blind)
    assert states == [False, False, True, True, True, False, True]
    assert times.list_unwatched(41) == ((12, 23), (35, 41))


def test_failed_scrapes_are_zeros_of_up_in_order_after_the_clock_was_set_back():
    times = BlindTimes()
    for stamp in (100, 10, 20, 30):
        times.add_failed_scrape(stamp)
    assert [(up.name, list(up.times), list(up.values)) for up in times.list_series(15, 200)] == [
        ("up", [20, 30], [0, 0])
    ]


@pytest.mark.process_coverage
@pytest.mark.long
def test_sidecar_shows_no_requests_beside_a_standby_or_with_a_stale_watch(api, tmp_path):
    text = ["leader_election_master_status 0\nprocess_start_time_seconds 1700000000\n"]
    (log := tmp_path / "operator.log").touch()

    def respond(handler):
        answer(text[0].encode())(handler)

    with serving(respond) as metrics, served(api) as server:
        kubeconfig = str(write_kubeconfig(tmp_path / "kubeconfig", server))
        with sidecar("--operator-metrics", metrics.url, "--kubeconfig", kubeconfig, "--log-file", str(log)) as (url, _):
            endpoint = parse_sidecar_url(url)
            until(lambda: (value(url, "kuberay_advisor_sidecar_scrapes_total", outcome="ok") or 0) >= 2)
            api.put(raw("RayCluster", "one", generation=1, creationTimestamp=f"{datetime.now(UTC):%FT%TZ}"))
            until(lambda: (value(url, "kuberay_advisor_sidecar_scrapes_total", outcome="ok") or 0) >= 5)
            until(lambda: read_requests(endpoint, ScrapeAccess()) is None)
            assert (value(url, WAITING), value(url, DEPTH)) == (None, None)

            text[0] = f"{METRICS}leader_election_master_status 1\n"
            until(lambda: value(url, WAITING, kind="raycluster") == 1)

            api.stalled.add("pods")
            api.put(raw("Pod", "head", ownerReferences=owned_by("RayCluster", "one")))
            until(lambda: read_requests(endpoint, ScrapeAccess()) is None)
            with SidecarSource(endpoint, ScrapeAccess()) as source:
                assert all(request.waiting_since is None for request in load_source(source).observed.requests)
