"""Finds statements in a report that contradict each other."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Figure, Report
from advisor.model.signal import Quality

_CONTROLLERS: Final = "controllers."
_ASCENDING: Final = (
    ("queue_wait_seconds_mean", "oldest_wait_seconds_peak"),
    ("backlog_mean", "backlog_peak"),
    ("depth_mean", "depth_peak"),
    ("busy_workers_mean", "max_concurrent_reconciles"),
    ("active_workers_peak", "max_concurrent_reconciles"),
)
"""Figures of a controller of which the first cannot be above the second."""
_ROUNDING: Final = 1.01
_LOG_REQUESTS: Final = ("--log", "operator's log")


def find_contradictions(report: Report) -> Iterator[str]:
    """Yield each contradiction in words; none for a report that is right."""
    yield from _compare_figures(report.figures)
    codes = {one.code for one in report.findings}
    severe = [one for one in report.findings if one.severity is not Severity.INFO and not one.refuses]
    if FindingCode.HEALTHY in codes and severe:
        yield f"healthy beside {severe[0].code.value}"
    for finding in report.findings:
        for check in finding.checks:
            if check.refuted is False and "unknown" in check.answer:
                yield f"{finding.code.value}: ruled out by an unknown figure: {check.question} {check.answer}"
            if check.refuted:
                yield f"{finding.code.value}: claimed though refuted: {check.question} {check.answer}"
        for step in finding.next_steps:
            if report.source.log_lines and any(one in step for one in _LOG_REQUESTS):
                yield f"{finding.code.value}: requests the log that was read: {step}"
    for name, knob in report.advice.knobs():
        if knob.current is not None and knob.value is not None:
            rises = (knob.value > knob.current) - (knob.value < knob.current)
            if rises != {Direction.RAISE: 1, Direction.LOWER: -1}.get(knob.direction, 0):
                yield f"{name}: {knob.direction.value} from {knob.current:g} to {knob.value:g}"
    if any(one.refuses for one in report.findings) and any(knob.moves for _, knob in report.advice.knobs()):
        yield "advice though no cause is claimed"


def _compare_figures(figures: dict[str, Figure]) -> Iterator[str]:
    for name, one in figures.items():
        ends = [end for end in (one.low, one.value, one.high) if end is not None]
        if any(after < before / _ROUNDING - 1e-9 for before, after in pairwise(ends)):
            yield f"{name}: {one.value:g} is not from {one.low} to {one.high}"
    controllers = {name.split(".")[1] for name in figures if name.startswith(_CONTROLLERS)}
    for controller in sorted(controllers):
        for lower, upper in _ASCENDING:
            first, second = (figures.get(f"{_CONTROLLERS}{controller}.{name}") for name in (lower, upper))
            if first is None or second is None or second.quality is Quality.LOWER_BOUND:
                continue
            if first.value > _ROUNDING * second.value:
                yield f"{controller}: {lower} {first.value:g} is above {upper} {second.value:g} ({second.quality})"
