"""The operator delay that the sidecar exports, and its route for the requests."""

import json
from pathlib import Path

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.model.incident import Category, Objective, RequestKind
from advisor.model.inputs.source_data import RayDetails
from advisor.service.record.follower import Follower
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.keys.request_meter import DelayView, RequestMeter
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import RecentRequests, parse_sidecar_url, read_requests
from fakes.http.servers import answer, serving
from fakes.kubernetes.api_server import ApiServer, raw, served, write_kubeconfig
from fakes.ports import free_port
from fakes.sidecar.processes import operator, samples, sidecar, value
from fakes.waiting import until
from tests.served import get
from tests.sidecar.metered_starts import cluster, head, make_meter, start_cluster


def view(meter: RequestMeter, now: float) -> DelayView:
    return meter.view(now)[RequestKind.RAYCLUSTER]


def list_recent(meter: RequestMeter, now: float, since: float = 0.0) -> RecentRequests:
    recent = meter.list_recent(now, since)
    assert recent is not None
    return recent


def list_names(recent: RecentRequests) -> list[str]:
    return [request.subject.rpartition("/")[2] for request in recent.requests]


def test_every_kind_has_figures_once_clusters_and_pods_are_listed() -> None:
    listed = {"RayCluster"}
    meter = RequestMeter(Objective(), lambda: listed)
    assert (meter.view(1.0), meter.list_recent(1.0, 0.0)) == ({}, None)
    listed.add("Pod")
    assert list(meter.view(2.0)) == [*RequestKind, *Category]
    assert meter.list_recent(3.0, 0.0) == RecentRequests(time=3.0, observed_since=2.0, requests=())


def test_request_is_late_while_it_waits_although_no_pod_was_ever_seen() -> None:
    meter = make_meter()
    meter.add_change(cluster(100.0))
    figures = [view(meter, now) for now in (105.0, 111.0, 200.0)]
    assert [(each.waiting, each.late_waiting, each.late, each.oldest_seconds) for each in figures] == [
        (1, 0, 0, 5.0),
        (1, 1, 1, 11.0),
        (1, 1, 1, 100.0),
    ]
    assert sum(figures[-1].finished.buckets) == 0


def test_large_request_has_an_allowance_for_its_pods() -> None:
    meter = make_meter()
    meter.add_change(cluster(100.0, workers=199))
    assert [view(meter, now).late for now in (129.0, 131.0)] == [0, 1]


def test_request_whose_pods_start_does_not_wait_but_is_listed() -> None:
    meter = make_meter()
    meter.add_change(cluster(100.0))
    meter.add_change(head(120.0))
    figures = view(meter, 500.0)
    assert (figures.waiting, figures.late_waiting, figures.late, figures.oldest_seconds) == (0, 0, 1, 0.0)
    (request,) = list_recent(meter, 500.0, since=499.0).requests
    assert (request.subject, request.pod_count, request.turns) == ("RayCluster a/one", 1, ((100.0, 120.0),))


@given(
    delays=st.lists(st.integers(0, 40), max_size=6),
    scrapes=st.lists(st.integers(100, 200), max_size=10),
)
def test_each_late_request_counts_once_whenever_it_is_scraped(delays: list[int], scrapes: list[int]) -> None:
    changes = [
        change
        for number, delay in enumerate(delays)
        for change in (
            cluster(100.0 + number, name=str(number)),
            head(100.0 + number + delay, str(number)),
            cluster(130.0 + number + delay, "MODIFIED", str(number), state="ready"),
        )
    ]
    steps = [*((change.t, change) for change in changes), *((float(time), None) for time in scrapes)]
    meter = make_meter()
    for time, change in sorted(steps, key=lambda step: step[0]):
        if change is None:
            meter.view(time)
        else:
            meter.add_change(change)
    figures = view(meter, 300.0)
    assert figures.late == sum(delay > 10 for delay in delays)
    assert (sum(figures.finished.buckets), figures.finished.sum_ns) == (len(delays), sum(delays) * 10**9)


def test_finished_request_is_listed_until_the_reader_has_had_it() -> None:
    meter = make_meter()
    start_cluster(meter, "first", 100.0, 1.0)
    first = list_recent(meter, 200.0)
    # Its last change was stamped before that answer, and arrives after it.
    start_cluster(meter, "second", 160.0, 1.0)
    second = list_recent(meter, 210.0, first.time)
    assert [list_names(first), list_names(second)] == [["first"], ["second"]]
    assert list_names(list_recent(meter, 220.0, second.time)) == []


def test_history_is_bounded_by_age_and_number_and_says_so(monkeypatch) -> None:
    monkeypatch.setattr("advisor.sidecar.keys.request_meter._MAX_FINISHED", 3)
    meter = make_meter()
    for number in range(4):
        start_cluster(meter, str(number), 100.0 * number, 1.0)
    recent = list_recent(meter, 400.0)
    assert (list_names(recent), recent.observed_since) == (["1", "2", "3"], 31.0)
    recent = list_recent(meter, 6 * 3600.0 + 300.0)
    assert (list_names(recent), recent.observed_since) == (["3"], 231.0)
    assert sum(view(meter, 6 * 3600.0 + 300.0).finished.buckets) == 4


def test_change_of_the_clock_makes_no_request_late() -> None:
    data = CollectedData(ObserverSettings(), lambda: KINDS)
    created = ObservedObject(kind="RayCluster", namespace="a", name="one", details=RayDetails())
    data.add_change(100.0, Change(ChangeType.CREATE, None, created))
    data.reset_clock(4000.0)
    figures = view(data.requests, 4005.0)
    assert (figures.waiting, figures.late, figures.oldest_seconds) == (1, 0, 5.0)


def test_time_whose_changes_were_dropped_is_left_to_the_metrics() -> None:
    data = CollectedData(ObserverSettings(), lambda: KINDS)
    for seconds in (100.0, 110.0, 120.0):
        data.add_scrape(seconds, Exposition([Sample("workqueue_depth", (), 1.0)], {}, 0, ended=True))
        created = ObservedObject(kind="RayCluster", namespace="a", name=str(seconds))
        data.add_change(seconds, Change(ChangeType.CREATE, None, created))
    held = data.held(lambda: 10.0)
    assert held.setup().unwatched == ()
    data.limit_changes(0.0)
    assert held.setup().unwatched == ((100.0, 110.0),)


def read(address: str, since: float = 0.0) -> RecentRequests | None:
    return read_requests(parse_sidecar_url(address), ScrapeAccess(), since)


@pytest.mark.long
def test_sidecar_exports_and_serves_the_start_of_a_cluster(tmp_path: Path) -> None:
    api, labels = ApiServer(), {"kind": "raycluster"}
    with operator() as metrics, served(api) as server:
        kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", server)
        options = ("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig), "--objective-delay", "100ms")
        with sidecar(*options) as (address, _):
            until(lambda: value(address, "kuberay_advisor_late_requests_total", **labels) == 0.0)
            api.put(raw("RayCluster", "one", generation=1))
            until(lambda: value(address, "kuberay_advisor_late_waiting_requests", **labels) == 1.0)
            waiting = read(address)
            assert waiting is not None
            api.put(raw("Pod", "one-head"))
            until(lambda: value(address, "kuberay_advisor_waiting_requests", **labels) == 0.0)
            api.put(raw("RayCluster", "one", generation=1) | {"status": {"state": "ready"}})
            until(lambda: value(address, "kuberay_advisor_operator_delay_seconds_count", **labels) == 1.0)
            assert value(address, "kuberay_advisor_late_requests_total", **labels) == 1.0
            finished = read(address, waiting.time)
            statuses = [get(int(address.rpartition(":")[2]), f"/requests?since={text}")[0] for text in ("x", "nan")]
    assert finished is not None
    (before,), (after,) = waiting.requests, finished.requests
    assert (after.subject, after.waiting_since) == ("RayCluster team-a/one", None)
    assert after.turns[0][0] == before.waiting_since
    assert statuses == [400, 400]


@pytest.mark.long
def test_earlier_releases_get_no_repair_among_their_requests_and_series(tmp_path: Path) -> None:
    api = ApiServer()
    api.put(raw("RayCluster", "one", generation=1) | {"status": {"state": "ready"}})
    api.put(raw("Pod", "one-head"))
    with operator() as metrics, served(api) as server:
        kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", server)
        with sidecar("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig)) as (address, _):
            until(lambda: "kuberay_advisor_open_requests" in samples(address))
            api.put(raw("Pod", "one-head") | {"status": {"phase": "Failed"}})
            until(lambda: value(address, "kuberay_advisor_open_requests", category="repair", blame="operator") == 1.0)
            assert value(address, "kuberay_advisor_waiting_requests", kind="scale-up") == 0.0
            assert [request.category for request in read(address).requests] == [Category.REPAIR]
            assert json.loads(get(int(address.rpartition(":")[2]), "/requests")[-1])["requests"] == []


@pytest.mark.long
def test_sidecar_without_watches_has_neither_series_nor_requests() -> None:
    with operator() as metrics, sidecar("--operator-metrics", metrics, "--no-watch") as (address, _):
        until(lambda: samples(address))
        assert "kuberay_advisor_waiting_requests" not in samples(address)
        assert read(address) is None


def test_unreachable_sidecar_is_an_error() -> None:
    with pytest.raises(InputNotFoundError):
        read(f"http://127.0.0.1:{free_port()}")


def test_answer_of_another_form_is_an_error() -> None:
    with serving(answer(b'{"time": "now"}', kind="application/json")) as server, pytest.raises(InputFormatError):
        read(server.url)


def test_requests_keep_what_is_known_of_their_waits_through_a_blind_time() -> None:
    listed = set(KINDS)
    meter = RequestMeter(Objective(), lambda: listed, lambda: 120.0)
    start_cluster(meter, "earlier", 0.0, 1.0)
    for name in ("waits", "served", "undated"):
        meter.add_change(cluster(100.0, name=name))
    listed.clear()
    meter.add_change(msgspec.structs.replace(head(170.0, "served"), created_at=130.0))
    meter.add_change(head(170.0, "undated"))
    for name in ("served", "undated"):
        meter.add_change(cluster(171.0, "MODIFIED", name, state="ready"))
    known = [((100.0, 120.0),), ((100.0, 130.0),), ((100.0, 120.0),)]
    assert [request.list_turns(175.0) for request in meter.list_measured(50.0, 175.0)[1]] == known

    listed.update(KINDS)
    recent = list_recent(meter, 180.0, 50.0)
    assert list_names(recent) == ["served", "undated", "waits"]
    waits = [(request.get_delay_seconds(180.0), request.is_lower_bound) for request in recent.requests]
    assert waits == [(30.0, True), (20.0, True), (80.0, False)]
    assert view(meter, 180.0).late == 3


@pytest.mark.parametrize("interval_seconds", [5, 30, 60])
def test_operator_stays_down_between_two_failed_scrapes(interval_seconds: int) -> None:
    meter = make_meter()
    follower = Follower("eu", Objective())
    are_down = []
    for now in range(60, 600, 5):
        if now % interval_seconds == 0:
            meter.add_failed_scrape(now)
        entry = follower.add_requests(list_recent(meter, now + 1.0))
        if now >= 120:
            are_down.append(entry.measure.is_down)
    assert all(are_down)

    meter.add_scrape(600.0, ())
    entry = follower.add_requests(list_recent(meter, 615.0))
    assert not entry.measure.is_down
    assert [found.incident.since for found in entry.incidents] == [60]


def test_downtime_stops_growing_once_the_silent_operator_creates_a_pod() -> None:
    meter = make_meter()
    meter.add_failed_scrape(60.0)
    meter.add_failed_scrape(120.0)
    start_cluster(meter, "one", created=130.0, delay_seconds=1.0)
    assert list_recent(meter, 170.0).downtimes == ((60.0, 120.0),)
