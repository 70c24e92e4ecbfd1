"""Thanos, Mimir, VictoriaMetrics, Google and Azure, imitated in front of a real Prometheus."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import chain
from pathlib import Path
from typing import Any, cast

import httpx
import pytest

from advisor.analysis import analyse
from advisor.errors import NothingToAnalyseError, StoreAccessError
from advisor.model.signal import Window
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.operators import OperatorFilter
from advisor.sources.recordings.recording import RecordingSource
from fakes.prometheus.server import CLIENT, running, served
from fakes.prometheus.synthetic import Fleet
from fakes.prometheus.targets import target
from fakes.reports import UNSIMULATED
from tests.messages import Mentions
from tests.prometheusserver.remote_write import FLAGS, write
from tests.prometheusserver.tools import find_or_leave_out
from tests.sources.prometheus.histories import (
    numbers,
    read_recording_window,
    read_written,
    report_on,
    report_with,
    source_notes,
    write_history,
)
from tests.sources.prometheus.stores import Handler, refuse, send, serving
from tests.support import run

pytestmark = pytest.mark.long

NAME = "throttled-one-worker"
Change = Callable[[dict[str, Any]], dict[str, Any]]
Ask = Callable[[dict[str, list[str]]], str]


@contextmanager
def run_proxy(
    address: str, change: Change = dict, *, prefix: str = "", tenant: str | None = None, ask: Ask = lambda _: ""
) -> Iterator[str]:
    """Run a proxy that applies ``change`` to the responses of a Prometheus.

    It can require a path prefix and a tenant. ``ask`` edits a request's parameters or returns a reason to refuse it.
    """

    def behave(handler: Handler) -> None:
        seen = handler.request_seen
        if tenant is not None and seen.headers.get("x-scope-orgid") != tenant:
            send(handler, b"no org id\n", 401, "text/plain; charset=utf-8")
        elif not seen.path.startswith(f"{prefix}/api/v1/"):
            send(handler, b"404 page not found\n", 404, "text/plain; charset=utf-8")
        elif refusal := ask(seen.params):
            refuse("bad_data", refusal, 400)(handler)
        else:
            answer = httpx.post(f"{address}{seen.path.removeprefix(prefix)}", data=seen.params, **CLIENT)
            send(handler, json.dumps(change(answer.json())).encode(), answer.status_code)

    with serving(behave) as store:
        yield f"{store.url}{prefix}"


def test_thanos_partial_response_warning_is_in_the_report(data: Path) -> None:
    recording = data / "recordings" / NAME
    warning = "No StoreAPIs matched for this query"
    labelled = target({"cluster": "eu-1"}, "keep")
    with (
        served(find_or_leave_out("system"), recording, target=labelled) as address,
        run_proxy(address, lambda answer: {**answer, "warnings": [warning]}) as url,
    ):
        report = report_on(url, read_recording_window(recording), OperatorFilter(cluster="eu-1"))
    assert report.findings[0].code == "client-throttled"
    assert warning in source_notes(report)


def test_mimir_needs_path_prefix_and_tenant(data: Path) -> None:
    recording = data / "recordings" / NAME
    with (
        served(find_or_leave_out("system"), recording) as address,
        run_proxy(address, prefix="/prometheus", tenant="team-a") as url,
    ):
        assert (
            report_on(url, read_recording_window(recording), access=Access(tenant="team-a")).findings[0].code
            == "client-throttled"
        )
        with pytest.raises(StoreAccessError, match="401"):
            report_on(url, read_recording_window(recording))


def test_victoriametrics_partial_flag_is_in_the_report(data: Path) -> None:
    recording = data / "recordings" / NAME

    def partial(answer: dict[str, Any]) -> dict[str, Any]:
        return {**answer, "isPartial": True, "stats": {"seriesFetched": "12", "executionTimeMsec": 3}}

    with (
        served(find_or_leave_out("system"), recording) as address,
        run_proxy(address, partial, prefix="/select/0/prometheus") as url,
    ):
        report = report_on(url, read_recording_window(recording))
    assert report.findings[0].code == "client-throttled"
    assert "partial" in source_notes(report)


def test_an_operator_outside_the_filter_is_named(
    data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    recording = data / "recordings" / NAME
    span, labels = read_recording_window(recording), target({"job": "kuberay", "namespace": "kuberay"}, "keep")
    with served(find_or_leave_out("system"), recording, target=labels) as address:
        for where in (OperatorFilter(cluster="eu"), OperatorFilter(namespace="ray"), OperatorFilter(job="operator")):
            with pytest.raises(NothingToAnalyseError, match=f"{where.describe()}, .* kuberay/kuberay"):
                report_on(address, span, where)
        until = ("--until", f"{span.end}", "--last", f"{span.seconds}s")
        out = ("--all", "--out", str(tmp_path / "out"))
        assert run("analyze", "--prometheus", address, "--namespace", "ray", *until, *out) == 4
    assert "kuberay/kuberay" in capsys.readouterr().err


def test_raw_samples_are_chunked_below_the_sample_limit(data: Path) -> None:
    recording = data / "recordings" / NAME
    tool, span = find_or_leave_out("system"), read_recording_window(recording)
    with served(tool, recording) as address:
        alone = report_on(address, span)
    with served(tool, recording, flags=["--query.max-samples=600"]) as address, PrometheusClient(address) as client:
        assert numbers(report_with(client, span)) == numbers(alone)
        assert len(client.costs) > 12


def test_google_is_queried_without_name_regex(data: Path) -> None:
    recording = data / "recordings" / NAME

    def ask(params: dict[str, list[str]]) -> str:
        texts = [*params.get("query", ()), *params.get("match[]", ())]
        return (
            "regular expressions on __name__ are not supported" if any("__name__=~" in text for text in texts) else ""
        )

    with served(find_or_leave_out("system"), recording) as address, run_proxy(address, ask=ask) as url:
        assert numbers(report_on(url, read_recording_window(recording))) == numbers(
            report_on(address, read_recording_window(recording))
        )


def test_azure_is_queried_by_single_name_in_twelve_hour_windows(data: Path, tmp_path: Path) -> None:
    recording = data / "recordings" / NAME
    hour, now = 3600.0, read_recording_window(recording)
    old = write_history(recording, tmp_path / "old.om", {"pod": "op-0", "instance": "10.0.0.1:8080"}, late=-13 * hour)
    new = write_history(recording, tmp_path / "new.om", {"pod": "op-1", "instance": "10.0.0.2:8080"})

    def ask(params: dict[str, list[str]]) -> str:
        if "match[]" in params:
            params["start"] = [str(max(float(params["end"][0]) - 12 * hour, float(params["start"][0])))]
            return "one name matcher is allowed" if len(params["match[]"]) > 1 else ""
        return "one name matcher is allowed" if " or " in params["query"][0] else ""

    both, before_it = Window(now.start - 13 * hour, now.end), Window(now.start - 14 * hour, now.end - hour / 2)
    with served(find_or_leave_out("system"), [old, new]) as address, run_proxy(address, ask=ask) as url:
        assert numbers(report_on(url, both)) == numbers(report_on(address, both))
        assert numbers(report_on(url, before_it)) == numbers(report_on(address, before_it))


def test_label_with_dot_survives_recording(data: Path, tmp_path: Path) -> None:
    recording = data / "recordings" / NAME
    span, name = read_recording_window(recording), "k8s.cluster.name"

    def ask(params: dict[str, list[str]]) -> str:
        for texts in params.values():
            texts[:] = [text.replace(f'"{name}"', "site") for text in texts]
        return ""

    def rename(answer: dict[str, Any]) -> dict[str, Any]:
        text = json.dumps(answer).replace('"site":', f'"{name}":')
        return cast("dict[str, Any]", json.loads(text))

    history = write_history(recording, tmp_path / "a.om", {"site": "eu"})
    with served(find_or_leave_out("system"), history) as address, run_proxy(address, rename, ask=ask) as url:
        alone = report_on(url, span, OperatorFilter(cluster="eu"))
        until = ("--until", f"{span.end}", "--last", f"{span.seconds}s")
        assert run("record", "--prometheus", url, "--cluster", "eu", *until, "--out", str(tmp_path / "out")) == 0
    assert numbers(analyse(RecordingSource(tmp_path / "out"), UNSIMULATED)) == numbers(alone)


class Thanos:
    """Returns raw data, unless ``max_source_resolution`` allows downsampled data.

    Downsampled data is averages, unless ``max`` wraps the selector (thanos-io/thanos, pkg/query/querier.go). In the
    backing Prometheus, the ``aggregate`` label marks each kind of series.
    """

    def __init__(self) -> None:
        self.functions: set[str] = set()

    def ask(self, params: dict[str, list[str]]) -> str:
        """Add an ``aggregate`` matcher to each selector."""

        def select(match: re.Match[str]) -> str:
            function = "max" if match[1] else "avg"
            self.functions.add(function)
            return f'{match[0]}aggregate="{function if "max_source_resolution" in params else "raw"}",'

        if "query" in params:
            params["query"] = [re.sub(r"(max by \([^)]*\) \()?\w*\{", select, params["query"][0])]
        return ""

    @staticmethod
    def strip(answer: dict[str, Any]) -> dict[str, Any]:
        """Remove the ``aggregate`` label from the response."""
        return cast("dict[str, Any]", json.loads(re.sub(r'"aggregate": "\w+"(, )?', "", json.dumps(answer))))


def test_thanos_reads_down_sampled_data_on_request(tmp_path: Path) -> None:
    history, thanos, tool = Fleet(1, seconds=7200.0, step=60.0), Thanos(), find_or_leave_out("system")
    span = Window(history.start, history.end)
    kept = write_down_sampled(history, tmp_path / "kept.om", apart=True)
    with served(tool, kept) as address, run_proxy(address, thanos.strip, ask=thanos.ask) as url:
        report = report_on(url, span)
    assert "300 s: down-sampled" in source_notes(report)
    assert thanos.functions == {"max", "avg"}
    with served(tool, write_down_sampled(history, tmp_path / "alone.om", apart=False)) as address:
        alone = numbers(report_on(address, span))
    assert numbers(report) == {
        name: pytest.approx(value, rel=1e-3) if isinstance(value, float) else value for name, value in alone.items()
    }


def test_down_sampled_start_of_range_is_noted(tmp_path: Path) -> None:
    history, thanos, tool = Fleet(1, seconds=7200.0, step=60.0), Thanos(), find_or_leave_out("system")
    span, old = Window(history.start, history.end), Window(history.start, history.start + 3600.0)
    kept = write_down_sampled(history, tmp_path / "kept.om", apart=True)
    raw = write_history(chain(*history.texts()), tmp_path / "raw.om", {"aggregate": "raw"}, gap=old)
    with served(tool, [kept, raw]) as address, run_proxy(address, thanos.strip, ask=thanos.ask) as url:
        report = report_on(url, span)
    assert source_notes(report) == Mentions("older ... down-sampled ... --until")
    with served(tool, raw) as address:
        assert "down-sampled" not in source_notes(report_on(address, span))


def write_down_sampled(history: Fleet, path: Path, *, apart: bool) -> Path:
    """Write each series' five-minute average and maximum at the window's end.

    ``apart`` keeps both, with a label; otherwise counters get the maximum (their last value), and gauges the average.
    """
    windows: dict[tuple[str, int], list[float]] = {}
    for line in "".join(chain(*history.texts())).splitlines():
        if not line.startswith("#"):
            series, value, time = line.rsplit(" ", 2)
            windows.setdefault((series, int(float(time) // 300)), []).append(float(value))
    with path.open("w", encoding="utf-8") as file:
        for (series, number), values in windows.items():
            name, _, labels = series.partition("{")
            is_counter = name.endswith(("_total", "_sum", "_count", "_bucket"))
            for function, value in (("avg", sum(values) / len(values)), ("max", max(values))):
                if apart or is_counter == (function == "max"):
                    added = f'aggregate="{function}",' if apart else ""
                    file.write(f"{name}{{{added}{labels} {value!r} {300 * (number + 1) - 0.001:.3f}\n")
        file.write("# EOF\n")
    return path


def test_native_histograms_give_same_figures_except_quantiles(data: Path, tmp_path: Path) -> None:
    recording = data / "recordings" / NAME
    tool, span = find_or_leave_out("system"), read_recording_window(recording)
    found = []
    for native in (False, True):
        (tmp_path / str(native)).mkdir()
        with running(tool, tmp_path / str(native), flags=FLAGS) as address:
            write(address, read_written(recording, native=native))
            found.append(numbers(report_on(address, span)))
    classic, other = found
    assert {name for name in classic.keys() | other.keys() if classic.get(name) != other.get(name)} == {
        "controllers.raycluster.reconcile_seconds_p99"
    }
