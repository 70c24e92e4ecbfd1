"""Rules over histograms in classic form, in native form, and stored in both, by a real Prometheus.

promtool 2.42 has no notation for native histograms, so they are written into a server.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final

import pytest

from fakes.paths import ROOT
from fakes.prometheus.server import running
from fakes.prometheus.tools import Tool
from scripts.rules.replaying import Rules, fired, inlined, parse_groups
from tests.prometheusserver.direct_queries import instant
from tests.prometheusserver.remote_write import FLAGS, write
from tests.rules.cases import BAD, CASES
from tests.rules.histogram_forms import FORMS, MINUTES, START, WHOLE, make_series

pytestmark = pytest.mark.long

HISTOGRAM_CASES: Final = {
    name: case
    for name, case in CASES.items()
    if any(re.match(r"\w+_(sum|count|bucket)\b", series) for series in case.series)
}
"""Alerts whose condition reads a histogram."""


@pytest.fixture(scope="module")
def address(prometheus_tool: Tool, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """A server that holds each operator three times, in clusters named by case and form."""
    with running(prometheus_tool, tmp_path_factory.mktemp("tsdb"), flags=FLAGS) as found:
        cases = {**HISTOGRAM_CASES, "whole": WHOLE}
        write(
            found,
            [
                series
                for name, case in cases.items()
                for form in FORMS
                for series in make_series(case, f"{name}-{form}", form)
            ],
        )
        yield found


def rules() -> tuple[str, str]:
    """Return the texts of the committed recording rules and alerts."""
    recording, alerts = ((ROOT / "rules" / name).read_text("utf-8") for name in ("recording.yaml", "alerts.yaml"))
    return recording, alerts


def test_alerts_fire_in_the_same_minute_in_every_form(address: str) -> None:
    found: dict[tuple[str, str], float] = {}
    for firing in fired(address, Rules.of(*rules()), START, START + 60 * (MINUTES - 1)):
        found.setdefault((firing.alert, firing.labels.get("cluster", "")), (firing.since - START) / 60 - BAD)
    assert "KubeRayWorkersSaturated" in HISTOGRAM_CASES
    for name, case in HISTOGRAM_CASES.items():
        minutes = {form: found.get((name, f"{name}-{form}")) for form in FORMS}
        assert len(set(minutes.values())) == 1, (name, minutes)
        assert minutes["native"] is not None, name
        assert 0 < minutes["native"] <= case.fires, (name, minutes)


def recorded() -> Mapping[str, str]:
    """Return the recording rules' expressions in terms of scraped series."""
    groups = parse_groups(rules()[0])
    records = {rule["record"]: rule["expr"] for group in groups for rule in group["rules"]}
    return {name: inlined(expr, records) for name, expr in records.items()}


@pytest.mark.parametrize("name", [name for name, expr in recorded().items() if "histogram_" in expr])
def test_recorded_figures_are_the_same_in_every_form(address: str, name: str) -> None:
    found = instant(address, recorded()[name], START + 60 * (BAD + 20))
    figures = {
        form: {
            frozenset(series["metric"].items()) - {("cluster", f"whole-{form}"), ("namespace", f"whole-{form}")}: float(
                series["value"][1]
            )
            for series in found
            if series["metric"]["cluster"] == f"whole-{form}"
        }
        for form in FORMS
    }
    assert figures["classic"]
    assert figures["native"] == pytest.approx(figures["classic"])
    assert figures["both"] == pytest.approx(figures["classic"])
