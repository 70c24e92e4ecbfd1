"""Sources for fleet entries, and entries for the operators of a store."""

import datetime as dt
from pathlib import Path
from typing import Self

import pytest

from advisor._legacy.loading import make_store_spec
from advisor.analysis.inputs import prometheus_source
from advisor.analysis.inputs.fleet_sources import (
    get_observation_seconds,
    load_entry,
    make_entries,
)
from advisor.analysis.inputs.prometheus_source import open_prometheus
from advisor.errors import InputNotFoundError, NothingToAnalyseError
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.sources.fleet_file import FleetEntry, PrometheusSpec, ScrapeSpec, check_entry, file_stem, make_access
from advisor.sources.prometheus import source as source_module
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.operators import Operator, OperatorFilter
from advisor.sources.prometheus.promql import Matcher
from advisor.sources.prometheus.source import PrometheusSource
from fakes.http.servers import sequence, serving, snapshots

STORE = "http://store:9090"
RAY = Operator("eu", "ray", "operator", "cluster", controllers=("raycluster",), pods=("operator-1",))
OTHER = Operator("eu", "cert", "manager", "cluster", controllers=("certificate",))


def test_scrape_entry_uses_its_duration_and_args() -> None:
    with serving(sequence(snapshots())) as server:
        scrape = ScrapeSpec(urls=(server.url,), duration="0.6s", interval="0.1s")
        entry = FleetEntry(name="live", scrape=scrape, version="1.7.0", args=("--qps=30",))
        assert get_observation_seconds(entry) == 0.6
        loaded = load_entry(entry, 0.0)
        # A scrape that is late on a busy machine is left out.
        assert 2 <= len(server.requests) <= 7
    assert (loaded.info.kind, loaded.args) == ("scrape", ("--qps=30",))
    assert loaded.info.samples > 50
    assert get_observation_seconds(FleetEntry(name="told", facts="some.yaml")) == 0.0


def test_missing_ca_file_fails_when_the_entry_is_loaded(tmp_path: Path) -> None:
    scrape = ScrapeSpec(urls=("https://127.0.0.1:1",), ca_file=str(tmp_path / "ca.pem"))
    with pytest.raises(InputNotFoundError, match="holds no certificate"):
        load_entry(FleetEntry(name="live", scrape=scrape), 0.0)


class FakeStore:
    """A fake store that records its URL and credentials."""

    name = STORE

    def __init__(self, url: str, access: Access) -> None:
        self.url = url
        self.access = access
        self.closed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.closed = True


@pytest.mark.parametrize(
    ("until", "end"),
    [
        (None, 5000.0),
        (4000.0, 4000.0),
        (dt.datetime(1970, 1, 1, 1, tzinfo=dt.UTC), 3600.0),
        (dt.datetime(1970, 1, 1, 1), 3600.0),
    ],
)
def test_store_client_gets_the_spec_and_is_closed_afterwards(
    until: dt.datetime | float | None, end: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    found: list[tuple[FakeStore, OperatorFilter, Window]] = []

    def find(client: FakeStore, where: OperatorFilter, span: Window) -> Operator:
        found.append((client, where, span))
        return RAY

    monkeypatch.setattr(prometheus_source, "PrometheusClient", FakeStore)
    monkeypatch.setattr(prometheus_source, "find_operator", find)
    spec = PrometheusSpec(
        url=STORE, cluster="eu", namespace="ray", matchers=('env="prod"',), last="10m", until=until, tenant="t"
    )
    with open_prometheus(spec, 5000.0) as source:
        assert isinstance(source, PrometheusSource)
        ((client, where, span),) = found
        was_closed = client.closed
    assert (was_closed, client.closed) == (False, True)
    assert (client.url, client.access) == (STORE, Access(tenant="t"))
    assert where == OperatorFilter("eu", "", "ray", "", (Matcher("env", "=", "prod"),))
    assert span == Window(end - 600.0, end)


def test_store_entry_without_samples_is_nothing_to_analyse(monkeypatch: pytest.MonkeyPatch) -> None:
    def empty(self: PrometheusSource, selection: object) -> object:
        raise NothingToAnalyseError("no samples", where="here")

    monkeypatch.setattr(prometheus_source, "PrometheusClient", FakeStore)
    monkeypatch.setattr(prometheus_source, "find_operator", lambda *_: RAY)
    monkeypatch.setattr(source_module.PrometheusSource, "series", empty)
    with pytest.raises(NothingToAnalyseError, match="here: no samples"):
        load_entry(FleetEntry(name="a", prometheus=PrometheusSpec(url=STORE)), 0.0)


def test_store_options_round_trip_through_a_spec(tmp_path: Path) -> None:
    access = Access(
        bearer_token_file=tmp_path / "token",
        headers={"X-A": "1"},
        header_files={"X-B": tmp_path / "b"},
        client_cert=tmp_path / "c.pem",
        ca_file=tmp_path / "ca.pem",
        tenant="t",
    )
    where = OperatorFilter("eu", "site", "ray", "", (Matcher("env", "=~", 'a"b|c'),))
    spec = make_store_spec(STORE, access, where, seconds=21600.0, until=None)
    assert make_access(spec) == access
    assert (spec.cluster, spec.cluster_label, spec.namespace, spec.job) == ("eu", "site", "ray", None)
    assert (tuple(map(Matcher.parse, spec.matchers)), spec.last, spec.until) == (where.matchers, "21600s", None)
    check_entry(FleetEntry(name="a", prometheus=spec))
    command = Access(token_command=("print-token", "of me"))
    assert make_access(make_store_spec(STORE, command, OperatorFilter(), seconds=60.0, until=7.0)) == command


def test_each_found_kuberay_operator_becomes_an_entry() -> None:
    spec = PrometheusSpec(url=STORE, matchers=('env="prod"',), last="1h")
    (entry,) = make_entries([RAY, OTHER], spec, narrowed=False, overrides=Setup(version="1.7.0", args=("--qps=1",)))
    assert entry == FleetEntry(
        name="eu/ray/operator",
        prometheus=PrometheusSpec(
            url=STORE,
            matchers=('env="prod"',),
            last="1h",
            cluster="eu",
            cluster_label="cluster",
            namespace="ray",
            job="operator",
        ),
        version="1.7.0",
        args=("--qps=1",),
    )
    assert check_entry(entry) == entry


def test_other_operators_need_an_explicit_filter() -> None:
    (entry,) = make_entries([OTHER], PrometheusSpec(url=STORE), narrowed=True)
    assert entry.name == "eu/cert/manager"
    with pytest.raises(NothingToAnalyseError, match="other operators"):
        make_entries([OTHER], PrometheusSpec(url=STORE), narrowed=False)
    with pytest.raises(NothingToAnalyseError, match="no operator"):
        make_entries([], PrometheusSpec(url=STORE), narrowed=True)


def test_found_names_are_made_printable_and_unique() -> None:
    names = ("Ray", "ray", "RAY", "r\x1bay", "", "x" * 500)
    found = [Operator("", name, "", controllers=("rayjob",)) for name in names]
    entries = make_entries(found, PrometheusSpec(url=STORE), narrowed=False)
    shown = [entry.name for entry in entries]
    assert shown[:5] == ["Ray", "ray (2)", "RAY (3)", "r\ufffday", "unnamed"]
    assert len({file_stem(name).casefold() for name in shown}) == len(names)
    assert [entry.prometheus.namespace for entry in entries if entry.prometheus][3] == "r\x1bay"
    for entry in entries:
        check_entry(entry)
