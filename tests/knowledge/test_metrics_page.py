from typing import Any

from advisor.knowledge import METRICS
from advisor.knowledge.metrics.catalogue import render_markdown
from advisor.knowledge.metrics.metric import Metric
from fakes.paths import ROOT

PAGE = ROOT / "docs" / "metrics.md"


def series(name: str, **changes: object) -> Metric:
    """Build a metric with the minimum fields for a table row."""
    fields: dict[str, Any] = {
        "name": name,
        "labels": (),
        "unit": "keys",
        "family": "queue",
        "exposed_by": "kuberay",
        "meaning": "Means.",
        "not_meaning": "Means not.",
    }
    return Metric(**(fields | changes))


def test_the_page_is_not_stale() -> None:
    assert PAGE.read_text(encoding="utf-8") == render_markdown(METRICS)


def test_every_series_has_one_row() -> None:
    rows = [line for line in render_markdown(METRICS).splitlines() if line.startswith("| `")]
    assert sorted(row.split("`")[1] for row in rows) == sorted(metric.name for metric in METRICS)
    assert {row.replace(r"\|", "").count("|") for row in rows} == {8}


def test_row_shows_first_and_last_release() -> None:
    page = render_markdown(
        [series("a", since=None), series("b", since="1.4"), series("c", until="1.4", labels=("x", "y"), note="Note.")]
    )
    assert "| `a` | gauge | - | keys | any | Means. | Means not. |" in page
    assert "| `b` | gauge | - | keys | 1.4 | Means. | Means not. |" in page
    assert "| `c` | gauge | x, y | keys | 1.0, gone in 1.4 | Means. Note. | Means not. |" in page


def test_pipe_in_a_cell_is_escaped() -> None:
    assert r"| A \| B. |" in render_markdown([series("a", meaning="A | B.")])


def test_bucket_bounds_are_listed_only_for_histograms() -> None:
    page = render_markdown([series("a", buckets=(1e-8, 0.5, 1000.0))])
    assert "- `a`: 1e-08, 0.5, 1000\n" in page
    assert "Kubernetes client" not in page
    assert "Bucket bounds" not in render_markdown([series("a")])
