"""Recordings as several scrapers or clusters write them into one store, and the reports on them."""

import gzip
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Final

from advisor.analysis import load_source, make_report
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.sources.prometheus.source import PrometheusSource
from fakes.prometheus.targets import target, with_target
from fakes.reports import UNSIMULATED
from tests.prometheusserver.remote_write import Histogram, WrittenSeries

_PART: Final = re.compile(r"_(sum|count|bucket)$")
_LABEL: Final = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


def read_text(recording: Path) -> list[str]:
    """The lines of a recording's metrics."""
    return gzip.decompress((recording / "metrics.om.gz").read_bytes()).decode().splitlines(keepends=True)


def write_history(
    source: Path | Iterable[str], path: Path, labels: Mapping[str, str], *, late: float = 0.0, gap: Window | None = None
) -> Path:
    """Write samples with extra labels, ``late`` seconds later, omitting those in ``gap``."""
    if isinstance(source, Path):
        source = read_text(source)
    with path.open("w", encoding="utf-8") as file:
        for line in with_target(source, target(labels, "replace")):
            if line.startswith("#"):
                file.write(line)
                continue
            series, _, time = line.rpartition(" ")
            if gap is None or float(time) not in gap:
                file.write(f"{series} {float(time) + late:.3f}\n")
    return path


def read_recording_window(recording: Path) -> Window:
    """Return the recording's time range, with two seconds added at each end."""
    setup = json.loads((recording / "setup.json").read_text(encoding="utf-8"))
    return Window(setup["start"] - 2, setup["end"] + 2)


def report_on(url: str, span: Window, where: OperatorFilter | None = None, access: Access | None = None) -> Report:
    """The report on an operator in a store."""
    with PrometheusClient(url, access) as client:
        return report_with(client, span, where)


def report_with(client: PrometheusClient, span: Window, where: OperatorFilter | None = None) -> Report:
    """Build the report with the caller's client, which records the query costs."""
    source = PrometheusSource(client, find_operator(client, where or OperatorFilter(), span), span)
    return make_report(load_source(source), UNSIMULATED)


def numbers(report: Report) -> dict[str, object]:
    """Return a report's finding codes, advice and figures."""
    return {
        "findings": [finding.code.value for finding in report.findings],
        "advice": [(name, knob.direction, knob.value) for name, knob in report.advice.knobs()],
        **{name: figure.value for name, figure in report.figures.items()},
    }


def source_notes(report: Report) -> str:
    return "\n".join(note.message for note in report.source.notes)


def read_written(recording: Path, *, native: bool) -> Iterator[WrittenSeries]:
    """A recording's series for remote write, with its histograms in classic or in native form."""
    histograms: dict[frozenset[tuple[str, str]], dict[float, dict[str, float]]] = {}
    plain: dict[frozenset[tuple[str, str]], list[tuple[float, float]]] = {}
    for line in read_text(recording):
        if line.startswith("#"):
            continue
        series, value, time = line.rsplit(" ", 2)
        name, _, text = series.partition("{")
        labels = dict(_LABEL.findall(text))
        part = _PART.search(name)
        if native and part is not None:
            bound = labels.pop("le", None)
            key = frozenset({**labels, "__name__": _PART.sub("", name)}.items())
            if bound in (None, "0.005"):
                histograms.setdefault(key, {}).setdefault(float(time), {})[part[1]] = float(value)
        else:
            key = frozenset({**labels, "__name__": name}.items())
            plain.setdefault(key, []).append((float(time), float(value)))
    for key, samples in plain.items():
        yield WrittenSeries(dict(key), samples)
    for key, parts in histograms.items():
        yield WrittenSeries(
            dict(key),
            [
                (time, Histogram(int(part["count"]), part["sum"], int(part.get("bucket", 0.0))))
                for time, part in sorted(parts.items())
            ],
        )
