"""Panels over histograms in classic form, in native form, and stored in both, by a real Prometheus."""

import re
from collections.abc import Iterator
from typing import Any, Final

import httpx
import pytest

from fakes.prometheus.server import CLIENT, running
from fakes.prometheus.tools import Tool
from scripts.dashboards.panels import Query, filled, queries
from tests.prometheusserver.remote_write import FLAGS, write
from tests.rules.cases import BAD
from tests.rules.histogram_forms import FORMS, START, WHOLE, make_series

HISTOGRAM_QUERIES: Final = [query for query in queries() if re.search(r"_(sum|count|bucket)\{", query.expr)]
"""Queries that read a histogram."""


@pytest.fixture(scope="module")
def address(prometheus_tool: Tool, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """A server that holds one operator three times, each in a cluster named by the form."""
    with running(prometheus_tool, tmp_path_factory.mktemp("tsdb"), flags=FLAGS) as found:
        write(found, [series for form in FORMS for series in make_series(WHOLE, form, form)])
        yield found


def results(address: str, query: Query, form: str) -> list[dict[str, Any]]:
    """Run a panel's query on the operator with this histogram form."""
    expr = filled(query.expr.replace("$cluster", form), "5m", "10m")
    answer = httpx.post(
        f"{address}/api/v1/query", data={"query": expr, "time": f"{START + 60 * (BAD + 20)}"}, **CLIENT
    ).json()
    assert answer["status"] == "success", answer
    found: list[dict[str, Any]] = answer["data"]["result"]
    return found


def figures(found: list[dict[str, Any]]) -> dict[frozenset[tuple[str, str]], float]:
    """Return values by label set, ignoring the cluster and namespace labels."""
    return {
        frozenset(
            (key, value) for key, value in series["metric"].items() if key not in {"cluster", "namespace"}
        ): float(series["value"][1])
        for series in found
    }


@pytest.mark.parametrize("query", HISTOGRAM_QUERIES, ids=str)
@pytest.mark.long
def test_panel_works_with_classic_native_or_both_histograms(address: str, query: Query) -> None:
    classic, native, both = (results(address, query, form) for form in FORMS)
    assert classic
    if query.panel.type == "heatmap":
        assert all("histogram" in series for series in native)
        assert native
        assert figures(both) == figures(classic)
    elif "histogram_quantile" in query.expr:
        assert native
    else:
        assert figures(native) == pytest.approx(figures(classic))
        assert figures(both) == pytest.approx(figures(classic))
