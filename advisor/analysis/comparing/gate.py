"""Checks the figures of a report against allowed ranges."""

from collections.abc import Iterator, Mapping

from advisor.errors import nearest
from advisor.model.report import Report
from advisor.model.results.gate import AllowedRange, CheckedFigure


def check_ranges(report: Report, allowed: Mapping[str, AllowedRange]) -> tuple[CheckedFigure, ...]:
    """Return each figure beside its range, those outside first."""
    return tuple(sorted(_check(report, allowed), key=lambda result: result.is_allowed))


def _check(report: Report, allowed: Mapping[str, AllowedRange]) -> Iterator[CheckedFigure]:
    missing = {figure.name: figure.reason for figure in report.missing}
    for name, bounds in allowed.items():
        figure, reason = report.figures.get(name), ""
        value = None if figure is None else figure.value
        if value is None:
            hint = nearest(name, (*report.figures, *missing), "analyze --output json lists the figures")
            reason = missing.get(name) or f"the report has no such figure; {hint}"
        is_allowed = (
            value is not None
            and (bounds.least is None or value >= bounds.least)
            and (bounds.most is None or value <= bounds.most)
        )
        yield CheckedFigure(
            name=name,
            least=bounds.least,
            most=bounds.most,
            value=value,
            unit="" if figure is None else figure.unit,
            is_allowed=is_allowed,
            reason=reason,
        )
