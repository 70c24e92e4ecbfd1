"""PromQL syntax trees and known metrics, for static checks of the rules."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

import promql_parser as promql

from advisor.knowledge.metrics.catalogue import METRICS
from advisor.sidecar.export.metric_families import EXPOSED
from fakes.paths import ROOT

TARGET: Final = frozenset({"cluster", "namespace", "job", "instance", "pod"})
"""Labels that scrapes add."""
_SUFFIX: Final = re.compile(r"_(sum|count|bucket)$")
_SERVICE_ROW: Final = re.compile(r"^\| (`kuberay_advisor_.*?`) \| (.*?) \|", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Known:
    """Type and labels of an exposed metric, without the target's labels."""

    type: str
    labels: frozenset[str]


def known() -> Mapping[str, Known]:
    """Return the documented metric families of operator, sidecar and service."""
    found = {exposed.family.name: Known(exposed.family.type, frozenset(exposed.family.labels)) for exposed in EXPOSED}
    for metric in METRICS:
        found[metric.name] = Known(metric.kind, frozenset(metric.labels))
    for names, labels in _SERVICE_ROW.findall((ROOT / "docs" / "service.md").read_text("utf-8")):
        for name in re.findall(r"`(\w+)`", names):
            found[name] = Known("counter" if name.endswith("_total") else "gauge", frozenset(labels.split(", ")))
    return found


def lookup_family(name: str, families: Mapping[str, Known]) -> Known:
    """Return the family of a series; parts of histograms are counters.

    Raises:
        KeyError: no component exposes the series.
    """
    if name in families:
        return families[name]
    family = families[_SUFFIX.sub("", name)]
    assert family.type == "histogram", name
    return Known("counter", family.labels | ({"le"} if name.endswith("_bucket") else set()))


def is_a(node: object, kind: type) -> bool:
    """Like `isinstance`, but without narrowing: the parser's type hints are incomplete."""
    return isinstance(node, kind)


def walk(node: Any, above: tuple[Any, ...] = ()) -> Iterator[tuple[Any, tuple[Any, ...]]]:
    """Yield every node with its ancestors, nearest last."""
    yield node, above
    below: list[Any] = []
    match node:
        case promql.BinaryExpr():
            below = [node.lhs, node.rhs]
        case promql.AggregateExpr() | promql.ParenExpr() | promql.UnaryExpr() | promql.SubqueryExpr():
            below = [node.expr]
        case promql.Call():
            below = list(node.args)
        case promql.MatrixSelector():
            below = [node.vector_selector]
        case _:
            pass
    for child in below:
        yield from walk(child, (*above, node))
