"""PromQL queries as syntax trees."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from functools import cache
from typing import Final

import promql_parser

RANGES: Final = {"$__rate_interval": "11m", "$__range": "13m"}
"""Unusual durations that stand in for Grafana's ranges; its other variables are inside strings, so they parse."""
_WRITTEN: Final = {timedelta(minutes=11): "$__rate_interval", timedelta(minutes=13): "$__range"}


@dataclass(frozen=True, slots=True)
class Selected:
    """A selector's name, matchers, enclosing function and range; "" where absent."""

    name: str
    matchers: tuple[str, ...]
    function: str
    range: str


def tree(expr: str) -> promql_parser.Expr:
    """Parse a panel's query.

    Raises:
        ValueError: the query is not valid PromQL.
    """
    for name, duration in RANGES.items():
        expr = expr.replace(name, duration)
    return promql_parser.parse(expr)


@cache
def _nodes(expr: str) -> tuple[promql_parser.Expr, ...]:
    found: list[promql_parser.Expr] = []

    def visit(node: promql_parser.Expr) -> None:
        found.append(node)

    promql_parser.walk(tree(expr), visit)
    return tuple(found)


@cache
def selected(expr: str) -> tuple[Selected, ...]:
    return tuple(_find_selectors(expr))


def _find_selectors(expr: str) -> Iterator[Selected]:
    nodes = _nodes(expr)
    functions: dict[str, str] = {}
    for node in nodes:
        if isinstance(node, promql_parser.Call):
            for argument in node.args:
                if isinstance(argument, promql_parser.MatrixSelector):
                    functions[str(argument)] = node.func.name
    ranged: set[str] = set()
    for node in nodes:
        if isinstance(node, promql_parser.MatrixSelector):
            ranged.add(str(node.vector_selector))
            yield _selected(
                node.vector_selector, functions.get(str(node), ""), _WRITTEN.get(node.range, str(node.range))
            )
        elif isinstance(node, promql_parser.VectorSelector) and str(node) not in ranged:
            yield _selected(node, "", "")


def _selected(selector: promql_parser.VectorSelector, function: str, over: str) -> Selected:
    name = selector.name or next(matcher.value for matcher in selector.matchers.matchers if matcher.name == "__name__")
    return Selected(name, tuple(str(matcher) for matcher in selector.matchers.matchers), function, over)


def calls(expr: str) -> Iterator[promql_parser.Call]:
    return (node for node in _nodes(expr) if isinstance(node, promql_parser.Call))


def divisions(expr: str) -> Iterator[promql_parser.BinaryExpr]:
    return (node for node in _nodes(expr) if isinstance(node, promql_parser.BinaryExpr) and str(node.op) == "/")
