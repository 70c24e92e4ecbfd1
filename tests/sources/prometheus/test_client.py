"""The Prometheus client: requests, their cost, and store detection."""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from advisor.errors import SettingsError, StoreQueryError, StoreUnreachableError
from advisor.sources.prometheus.client import PrometheusClient, Query
from advisor.sources.prometheus.http.authentication import Access, Address
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.secret import Secret
from fakes.http.certificates import server_context
from fakes.http.servers import FastClock
from tests.messages import Mentions
from tests.sources.kubernetes.proxies import proxying
from tests.sources.prometheus.conftest import Certificates
from tests.sources.prometheus.stores import (
    AT,
    OK,
    UP,
    Behaviour,
    Handler,
    Store,
    evaluate,
    message,
    refuse,
    reply,
    serving,
    succeed,
)


@contextmanager
def open_store_and_client(*behaviours: Behaviour, **limits: Any) -> Iterator[tuple[Store, PrometheusClient]]:
    with (
        serving(*behaviours) as store,
        PrometheusClient(store.url, None, Limits(**limits), clock=FastClock()) as client,
    ):
        yield store, client


class TestAddresses:
    @pytest.mark.parametrize(
        ("url", "base"),
        [
            ("http://a", "http://a"),
            ("http://a:9090/", "http://a:9090"),
            ("https://mimir/prometheus/", "https://mimir/prometheus"),
            ("https://mimir/prometheus/api/v1/", "https://mimir/prometheus"),
            ("http://u:p%40@[::1]:9090/x", "http://[::1]:9090/x"),
        ],
    )
    def test_base_url_keeps_path_prefix_and_drops_user(self, url: str, base: str) -> None:
        assert Address.parse(url).url == base

    @pytest.mark.parametrize(
        "url",
        ["", "a:9090", "ftp://a", "http://", "http://a b", "http://ä", "http://u:hidden@a:x", "http://u:hid/den@a"],
    )
    def test_invalid_url_is_not_shown_in_the_error(self, url: str) -> None:
        """It may contain a password."""
        with pytest.raises(SettingsError) as caught:
            Address.parse(url)
        hint = "http://a:9090" if url == "a:9090" else "https://HOST[:PORT][/PATH]"
        assert caught.value.hint == Mentions(hint)
        assert (caught.value.where, caught.value.message) == ("", Mentions("URL"))
        assert not any(part in str(caught.value) for part in ("hid", "u:", "ftp"))
        assert caught.value.__context__ is None

    def test_url_with_query_is_refused(self) -> None:
        with pytest.raises(SettingsError, match="query"):
            Address.parse("http://a/graph?g0.expr=up")

    def test_requests_go_below_the_path_prefix(self) -> None:
        with serving(OK) as store, PrometheusClient(f"{store.url}/prometheus/") as client:
            client.instant(UP, AT)
        assert store.requests[0].path == "/prometheus/api/v1/query"


class TestInstant:
    def test_instant_query_posts_query_time_and_timeout(self) -> None:
        with open_store_and_client(OK) as (store, client):
            result = client.instant(Query("up{a='b'}", "a test"), 1_796_000_000.1234)
        (request,) = store.requests
        assert (request.method, request.path) == ("POST", "/api/v1/query")
        assert request.params == {"query": ["up{a='b'}"], "time": ["1796000000.123"], "timeout": ["54.000"]}
        assert [series.name for series in result.series] == ["up"]

    def test_costs_record_bytes_attempts_series_and_samples(self) -> None:
        body = {
            "status": "success",
            "data": {"resultType": "vector", "result": [{"metric": {}, "value": [1, "2"]}] * 3},
        }
        text = json.dumps(body)
        with open_store_and_client(reply("", 503, ""), reply(text), refuse("bad_data", "no", 400)) as (_, client):
            client.instant(UP, AT)
            with pytest.raises(StoreQueryError):
                client.instant(Query("up{", "a typo"), AT)
            good, bad = client.costs
        assert (good.purpose, good.path, good.method) == ("whether it is up", "/api/v1/query", "POST")
        assert (good.attempts, good.series, good.samples) == (2, 3, 3)
        assert good.received_bytes == good.body_bytes == len(text)
        assert 0.25 <= good.pause_seconds <= 0.5
        assert (bad.purpose, bad.attempts, bad.series) == ("a typo", 1, 0)


class TestRange:
    def test_short_range_is_one_request_aligned_to_the_step(self) -> None:
        with open_store_and_client(evaluate) as (store, client):
            result = client.range(Query("clock", "time"), 1_000.0, 1_200.0, 60.0)
        assert [request.params for request in store.requests] == [
            {"query": ["clock"], "start": ["1020.000"], "end": ["1200.000"], "step": ["60.000"], "timeout": ["54.000"]}
        ]
        assert list(result.series[0].values) == [1020.0, 1080.0, 1140.0, 1200.0]
        assert client.costs[0].samples == 4

    @pytest.mark.parametrize("in_flight", [1, 2])
    def test_long_range_is_chunked_without_gaps_or_duplicates(self, in_flight: int) -> None:
        with open_store_and_client(evaluate, points=100, in_flight=in_flight) as (store, client):
            result = client.range(Query("clock", "time"), 0.0, 999.0, 1.0)
        (series,) = result.series
        assert list(series.times) == list(series.values) == [float(second) for second in range(1000)]
        assert len(store.requests) == 10
        for request in store.requests:
            start, end = (float(request.params[name][0]) for name in ("start", "end"))
            assert end - start <= 99.0
        assert {cost.purpose for cost in client.costs} == {"time"}

    @pytest.mark.parametrize(
        "refusal",
        [
            refuse("bad_data", "exceeded maximum resolution of 11,000 points per timeseries. Try decreasing", 400),
            refuse("execution", "query processing would load too many samples into memory in query execution", 422),
            refuse("timeout", "query timed out in expression evaluation", 503),
            refuse("execution", "the query exceeded the maximum number of chunks (limit: 2000000 chunks)", 422),
            refuse("execution", "the query time range exceeds the limit (query length: 769h, limit: 768h)", 422),
            refuse("execution", "exceeded series limit: rpc error: code = ResourceExhausted", 422),
            refuse("execution", "the query hit the max number of series limit (limit: 100000 series)", 422),
            refuse("execution", "the query hit the aggregated data size limit (limit: 5368709120 bytes)", 422),
            reply("the query hit the max number of chunks limit (limit: 2000000 chunks)", 422, "text/plain"),
            refuse("422", "cannot select more than -search.maxSamplesPerQuery=1000000000 samples", 422),
            refuse("422", "too many points for the given step=1, start=0 and end=9: 9; cannot exceed -search.max", 422),
            reply("upstream timed out", 504, "text/plain"),
            reply(b" " * 2000),
        ],
    )  # fmt: skip
    @pytest.mark.long
    def test_too_large_range_is_retried_in_halves(self, refusal: Behaviour) -> None:
        def limited(handler: Handler) -> None:
            start, end = (float(handler.request_seen.params[name][0]) for name in ("start", "end"))
            (refusal if end - start > 30.0 else evaluate)(handler)

        with open_store_and_client(limited, body_bytes=1800, attempts=1) as (store, client):
            result = client.range(Query("clock", "time"), 0.0, 99.0, 1.0)
        assert list(result.series[0].values) == [float(second) for second in range(100)]
        # 100, then 50, then four times 25.
        assert len(store.requests) == 6

    def test_halving_gives_up_with_the_error_of_the_store(self) -> None:
        timed_out = refuse("timeout", "query timed out in expression evaluation", 503)
        with open_store_and_client(timed_out) as (store, client), pytest.raises(StoreQueryError) as caught:
            client.range(Query("clock", "a test"), 0.0, 9_999.0, 1.0)
        assert caught.value.message == Mentions("a test ... timeout: query timed out")
        assert len(store.requests) == 7

    def test_range_without_a_step_multiple_sends_no_request(self) -> None:
        with open_store_and_client(evaluate) as (store, client):
            assert client.range(UP, 61.0, 119.0, 60.0).series == ()
        assert store.requests == []

    def test_reversed_range_is_refused(self) -> None:
        with open_store_and_client(evaluate) as (_, client), pytest.raises(ValueError, match=r"end.*start"):
            client.range(UP, 2.0, 1.0, 1.0)

    def test_ctrl_c_closes_the_client(self) -> None:
        """Threads that wait for the store would keep the program alive."""

        class Impatient(FastClock):
            def pause(self, stop: threading.Event, seconds: float) -> bool:
                raise KeyboardInterrupt

        with serving(reply("", 503, "")) as store, PrometheusClient(store.url, clock=Impatient()) as client:
            with pytest.raises(KeyboardInterrupt):
                client.range(UP, 0.0, 9.0, 1.0)
            with pytest.raises(StoreUnreachableError, match="the client was closed"):
                client.instant(UP, AT)

    def test_concurrent_requests_are_limited_across_threads(self) -> None:
        lock, running, most = threading.Lock(), 0, 0

        def count(handler: Handler) -> None:
            nonlocal running, most
            with lock:
                running += 1
                most = max(most, running)
            handler.server.released.wait(0.02)
            with lock:
                running -= 1
            evaluate(handler)

        with open_store_and_client(count, points=10) as (store, client):
            threads = [threading.Thread(target=client.range, args=(UP, 0.0, 99.0, 1.0)) for _ in range(3)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
        assert (len(store.requests), most) == (30, 2)


class TestIndex:
    def test_series_request_returns_label_sets(self) -> None:
        with open_store_and_client(succeed([{"__name__": "up", "job": "a"}])) as (store, client):
            assert client.series(["up"], 1.0, 2.0) == ({"__name__": "up", "job": "a"},)
        (request,) = store.requests
        assert (request.method, request.path) == ("POST", "/api/v1/series")
        assert request.params == {"match[]": ["up"], "limit": ["10000"], "start": ["1.0"], "end": ["2.0"]}
        assert (client.costs[0].series, client.costs[0].samples) == (1, 0)

    def test_truncated_series_list_tries_narrower_selectors_then_warns(self) -> None:
        full, part = (succeed([{"a": str(number)} for number in range(count)]) for count in (7, 2))
        with open_store_and_client(full, part, full, series=5) as (store, client):
            assert len(client.series(["up"], 1.0, 2.0, narrower=["up{a='b'}"])) == 2
            assert client.warnings == ()
            assert len(client.series(["up"], 1.0, 2.0)) == 5
            assert len(client.warnings) == 1
        assert [request.params["match[]"] for request in store.requests] == [["up"], ["up{a='b'}"], ["up"]]


class TestProxies:
    @pytest.mark.parametrize("variable", ["HTTP_PROXY", "http_proxy", "ALL_PROXY"])
    def test_proxy_from_environment_is_used(self, monkeypatch: pytest.MonkeyPatch, variable: str) -> None:
        with serving(OK) as proxy:
            monkeypatch.setenv(variable, proxy.url)
            monkeypatch.setenv("NO_PROXY", "store.example:9091")
            with PrometheusClient("http://store.example:9090", Access(bearer_token=Secret("t"))) as client:
                client.instant(UP, AT)
        assert proxy.requests[0].url == "http://store.example:9090/api/v1/query"

    def test_insecure_also_skips_the_check_of_an_https_proxy(
        self, monkeypatch: pytest.MonkeyPatch, certificates: Certificates
    ) -> None:
        context = server_context(certificates.server)
        with serving(OK, tls=context) as store, proxying("https", store.server_address[1], context) as (url, tunnels):
            monkeypatch.setenv("HTTPS_PROXY", url.replace("//", "//user:päss@"))
            with PrometheusClient("https://store.example", Access(insecure=True)) as client:
                assert client.instant(UP, AT).samples == 1
        assert tunnels[0].startswith(b"CONNECT store.example:443 ")

    def test_unreachable_proxy_is_named_without_its_password(self, monkeypatch: pytest.MonkeyPatch) -> None:
        with serving(OK) as proxy:
            pass
        monkeypatch.setenv("HTTPS_PROXY", proxy.url.replace("//", "//user:hidden@"))
        with (
            PrometheusClient("https://store.example", limits=Limits(attempts=1)) as client,
            pytest.raises(StoreUnreachableError) as caught,
        ):
            client.instant(UP, AT)
        assert str(caught.value) == Mentions("https://store.example/api/v1/query ... proxy ... refused ... HTTPS_PROXY")
        assert "hidden" not in str(caught.value)


class TestRedirects:
    def test_redirect_to_https_is_followed_with_a_warning(self, certificates: Certificates) -> None:
        access = Access(ca_file=certificates.authority, bearer_token=Secret("token-1"))
        with serving(OK, tls=server_context(certificates.server)) as secure:
            moved = reply("", 308, "", Location=f"{secure.url}/prom/api/v1/query")
            with serving(moved) as store, PrometheusClient(store.url, access) as client:
                assert client.instant(UP, AT).samples == 1
                assert client.warnings == (Mentions(f"{store.url} ... {secure.url}/prom"),)
        assert secure.requests[0].headers["authorization"] == "Bearer token-1"

    def test_redirect_from_https_to_http_is_not_followed(self, certificates: Certificates) -> None:
        access = Access(ca_file=certificates.authority, bearer_token=Secret("token-1"))
        with serving(OK) as plain:
            moved = reply("", 307, "", Location=f"{plain.url}/api/v1/query")
            with serving(moved, tls=server_context(certificates.server)) as store:
                assert message(store, access) == Mentions(f"{plain.url} ... not followed")
        assert plain.requests == []

    def test_redirect_to_other_port_sends_no_request(self) -> None:
        with serving(OK) as other:
            with serving(reply("", 307, "", Location=f"{other.url}/api/v1/query")) as store:
                text = message(store, Access(bearer_token=Secret("token-1")))
            assert text == Mentions(f"STORE/api/v1/query ... {other.url} ... not followed")
        assert other.requests == []
