"""Draw the dashboards for the docs from recordings of real operators.

``python -m scripts.dashboards.pictures [FOLDER]`` from the root of the repository, where FOLDER holds the recordings.
It runs the queries in a temporary Prometheus, so it needs prometheus and promtool.
"""

import json
import re
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import httpx

from advisor.analysis import Options, analyse
from advisor.model.formatting import format_instant
from advisor.model.report import Report
from advisor.sources.recordings.recording import RecordingSource
from fakes.prometheus.server import served
from fakes.prometheus.tools import system_tool
from scripts.dashboards.advisor_series import write_history
from scripts.dashboards.build import flat_panels
from scripts.dashboards.drawing import Cell, Curve, draw_dashboard
from scripts.dashboards.panels import DASHBOARDS, filled
from scripts.dashboards.ranges import LOOKBACK, ranged

Json = dict[str, Any]
_ROOT: Final = Path(__file__).resolve().parents[2]
_PICTURES: Final = _ROOT / "docs" / "pictures"
_RECORDED: Final = {
    "operator-overview": ("saturated-one-worker", "100 RayClusters at the same time, one worker"),
    "queue-and-priorities": ("restart-resync", "an operator that starts with 300 objects, one worker"),
    "client-and-api": ("throttled-client", "QPS 20 and 16 workers"),
    "keys": ("hot-key-annotation-writer", "a client continuously writes an annotation of one RayCluster"),
}
"""Recording and caption of each dashboard."""
_STEP: Final = 2.0
_INTERVAL: Final = "8s"
_COLOURS: Final = {"green": "fourth", "blue": "first", "red": "fifth", "orange": "second"}
_LABEL: Final = re.compile(r"\{\{(\w+)\}\}")


class QueryResults:
    """Query results of a Prometheus with one recording."""

    def __init__(self, client: httpx.Client, start: float, end: float) -> None:
        self._client = client
        self._start, self._end = start, end
        self.times = [start + _STEP * step for step in range(int((end - start) / _STEP) + 1)]

    @property
    def bounds(self) -> list[float]:
        """Bounds of the intervals that end at the times."""
        return [self.times[0] - _STEP, *self.times]

    def curves(self, target: Json) -> Iterator[Curve]:
        """Yield all series of a query; as in Grafana, an instant query has only those at the end."""
        if target.get("instant"):
            for labels, value in self.rows(target):
                yield Curve(_named(target.get("legendFormat", ""), labels), [value])
            return
        span = f"{max(1, int(self._end - self._start))}s"
        found, complaint = ranged(self._client, filled(target["expr"], _INTERVAL, span), self._start, self._end)
        if complaint:
            raise ValueError(f"{target['expr']}: {complaint}")
        for series in found:
            at = {round((time - self._start) / _STEP): value for time, value in series["values"]}
            yield Curve(
                _named(target.get("legendFormat", ""), series["metric"]),
                [at.get(step) for step in range(len(self.times))],
            )

    def rows(self, target: Json) -> Iterator[tuple[Mapping[str, str], float]]:
        """Yield labels and last value of each series."""
        span = f"{max(1, int(self._end - self._start))}s"
        parameters = {"query": filled(target["expr"], _INTERVAL, span), "time": f"{self._end}"}
        for series in self._client.post("/api/v1/query", data=parameters).json()["data"]["result"]:
            yield series["metric"], float(series["value"][1])


def _named(legend: str, labels: Mapping[str, str]) -> str:
    return _LABEL.sub(lambda label: labels.get(label[1], ""), legend)


def _cell(panel: Json, results: QueryResults) -> Cell:
    kind, title = panel["type"], panel["title"]
    if kind == "row":
        return Cell(kind=kind, title=title)
    if kind == "text":
        return Cell(kind=kind, title=title, text=panel["options"]["content"])
    defaults = panel["fieldConfig"]["defaults"]
    common: Json = {"kind": kind, "title": title, "unit": defaults["unit"], "text": defaults["noValue"]}
    if kind == "table":
        return Cell(**common, table=_table(panel, results))
    # Prometheus orders equal values arbitrarily.
    curves = [
        curve for target in panel["targets"] for curve in sorted(results.curves(target), key=lambda curve: curve.name)
    ]
    steps = defaults["thresholds"]["steps"][1:] if kind == "timeseries" else ()
    return Cell(
        **common,
        bounds=results.bounds,
        curves=curves,
        lines=[("critical" if step["color"] == "red" else "warn", step["value"]) for step in steps],
        stacked=defaults["custom"].get("stacking", {}).get("mode") == "normal",
        states={
            float(value): (option["text"], _COLOURS[option["color"]])
            for mapping in defaults.get("mappings", ())
            if mapping["type"] == "value"
            for value, option in mapping["options"].items()
        },
    )


def _table(panel: Json, results: QueryResults) -> tuple[Sequence[str], list[list[str]]]:
    """Join the series of all queries by their labels, as the panel's transformations do."""
    organised = panel["transformations"][1]["options"]
    places: dict[str, int] = organised["indexByName"]
    columns = {name: organised["renameByName"][name] for name in sorted(places, key=places.__getitem__)}
    joined: dict[frozenset[tuple[str, str]], dict[str, float]] = {}
    for target in panel["targets"]:
        value = "Value" if len(panel["targets"]) == 1 else f"Value #{target['refId']}"
        for labels, found in results.rows(target):
            joined.setdefault(frozenset(labels.items()), {})[value] = found
    sort = next(name for name, head in columns.items() if head == panel["options"]["sortBy"][0]["displayName"])
    rows: list[dict[str, str | float]] = [{**dict(labels), **values} for labels, values in joined.items()]
    rows.sort(key=lambda row: (-_number(row.get(sort)), str(sorted(row.items()))))
    if panel["fieldConfig"]["defaults"]["unit"] == "dateTimeAsIso":
        rows = [row | {sort: format_instant(_number(row[sort]) / 1000.0)} if row[sort] else row for row in rows]
    texts = [[_text(row.get(name, ""), _states(panel, head)) for name, head in columns.items()] for row in rows]
    return list(columns.values()), texts


def _states(panel: Json, head: str) -> dict[str, str]:
    """Return the texts for values of a column."""
    return {
        value: text["text"]
        for override in panel["fieldConfig"]["overrides"]
        if override["matcher"]["options"] == head
        for setting in override["properties"]
        if setting["id"] == "mappings"
        for mapping in setting["value"]
        for value, text in mapping["options"].items()
    }


def _number(value: str | float | None) -> float:
    return value if isinstance(value, float) else 0.0


def _text(value: str | float, states: Mapping[str, str]) -> str:
    if isinstance(value, str):
        return value
    return states.get(f"{value:g}", f"{value:,.4g}")


def analyse_recording(name: str, recordings: Path) -> Report:
    """Return the program's report of a dashboard's recording; the service in the picture shows this report."""
    recording, _ = _RECORDED[name]
    return analyse(RecordingSource(recordings / recording), Options())


def draw(name: str, recordings: Path, folder: Path) -> str:
    """Draw a dashboard with its recording; ``folder`` is for temporary files."""
    recording, description = _RECORDED[name]
    setup = json.loads((recordings / recording / "setup.json").read_text(encoding="utf-8"))
    history = folder / f"{name}.om"
    report = analyse_recording(name, recordings)
    write_history(recordings / recording, history, report, report.incidents)
    with (
        served(system_tool(), history, flags=LOOKBACK) as address,
        httpx.Client(base_url=address, trust_env=False) as client,
    ):
        results = QueryResults(client, setup["start"] + _STEP, setup["end"])
        cells = [_cell(panel, results) for panel in flat_panels(DASHBOARDS[name])]
    caption = f"Recorded from a real KubeRay {setup['version']}: {description}. Times are UTC."
    return draw_dashboard(DASHBOARDS[name]["title"], caption, cells)


def main(arguments: Sequence[str]) -> None:
    """Write a picture of each dashboard."""
    recordings = Path(arguments[0]) if arguments else _ROOT / "tests" / "shared" / "recordings"
    _PICTURES.mkdir(parents=True, exist_ok=True)
    for name in DASHBOARDS:
        with tempfile.TemporaryDirectory() as folder:
            text = draw(name, recordings, Path(folder))
        (_PICTURES / f"dashboard-{name}.svg").write_text(f"{text}\n", encoding="utf-8")
        sys.stderr.write(f"docs/pictures/dashboard-{name}.svg: written\n")


if __name__ == "__main__":
    main(sys.argv[1:])
