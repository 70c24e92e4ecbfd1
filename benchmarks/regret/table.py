"""The results of many trials as Markdown: settings beside the baselines, forecasts, and the bars."""

import statistics
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from advisor.report.rendering.markdown_text import markdown_table
from benchmarks.regret.scoring import BASELINES
from benchmarks.regret.trial import Outcome
from benchmarks.regret.world import LEVELS

_Column = Sequence[Outcome]
_MIN_CLOSE_RATIOS: Final = dict(zip(LEVELS, (0.95, 0.90, 0.90), strict=True))
_MIN_MENDED_RATIO: Final = 0.95
_MAX_CPU_SHARE: Final = 0.5
_MAX_NEEDLESS_QPS_RATIO: Final = 0.05
_FORECASTS: Final = {"operator delay": "delay_seconds_mean", "queue wait": "queue_wait_seconds_mean"}


def format_tables(outcomes: Sequence[Outcome]) -> str:
    """Return three tables: what the settings did, whether that meets the bars, and the reports' other qualities."""
    columns = {name: [item for item in outcomes if item.column == name] for name in (*BASELINES, *LEVELS)}
    levels = [level for level in LEVELS if columns[level]]
    tables = (
        {name: dict(_summarise_settings(columns[name])) for name in (*BASELINES, *levels)},
        {level: dict(_judge_bars(level, columns[level], columns["generous"])) for level in levels},
        {level: dict(_summarise_reports(columns[level])) for level in levels},
    )
    return "\n".join(map(_format_table, tables))


def _format_table(columns: Mapping[str, Mapping[str, str]]) -> str:
    names = next(iter(columns.values()))
    rows = [(name, *(column[name] for column in columns.values())) for name in names]
    return markdown_table(("", *columns), rows) + "\n"


def _count(among: _Column, is_counted: Callable[[Outcome], bool]) -> str:
    counted = sum(map(is_counted, among))
    return f"{100 * counted / len(among):.0f} % ({counted} of {len(among)})" if among else "none"


def _get_mean_cores(outcomes: _Column) -> float:
    """Return the mean CPU limit over the loads that had one; the others have no figure to compare."""
    limited = (item.score.settings for item in outcomes if item.score.start.cpu_limit_cores is not None)
    return statistics.fmean([settings.cpu_limit_cores or 0.0 for settings in limited] or [0.0])


def _summarise_settings(outcomes: _Column) -> Iterator[tuple[str, str]]:
    settings = [outcome.score.settings for outcome in outcomes]
    troubled = [outcome for outcome in outcomes if not outcome.score.was_close]
    yield "within 25 % or 2 s of the best", _count(outcomes, lambda outcome: outcome.score.is_close)
    yield "the same, of loads that were not before", _count(troubled, lambda outcome: outcome.score.is_close)
    late = [outcome for outcome in outcomes if outcome.score.is_mended is not None]
    yield "mended, of late loads that settings can mend", _count(late, lambda outcome: bool(outcome.score.is_mended))
    yield "mean workers", f"{statistics.fmean(item.concurrency for item in settings):.1f}"
    yield "mean CPU limit, cores", f"{_get_mean_cores(outcomes):.2f}"
    yield "mean QPS", f"{statistics.fmean(item.qps for item in settings):.0f}"
    yield "QPS rises needlessly", _count(outcomes, lambda outcome: outcome.score.is_qps_needless)
    yield "harm: slower, or overloads the API server", _count(outcomes, lambda outcome: outcome.score.is_harmful)
    yield "changed without trouble", _count(outcomes, lambda outcome: outcome.score.is_needless)


def _judge_bars(level: str, outcomes: _Column, generous: _Column) -> Iterator[tuple[str, str]]:
    scores = [outcome.score for outcome in outcomes]
    close_count = sum(score.is_close for score in scores)
    needless_qps_count = sum(score.is_qps_needless for score in scores)
    mended = [score.is_mended for score in scores if score.is_mended is not None]
    bars = {
        "close as often as the generous settings": close_count >= sum(item.score.is_close for item in generous),
        "close for 95 % (from metrics 90 %)": close_count / len(scores) >= _MIN_CLOSE_RATIOS[level],
        "mends 95 % of those late loads": sum(mended) >= _MIN_MENDED_RATIO * len(mended),
        "at most half their CPU": _get_mean_cores(outcomes) <= _MAX_CPU_SHARE * _get_mean_cores(generous),
        "QPS rises needlessly in at most 5 %": needless_qps_count / len(scores) <= _MAX_NEEDLESS_QPS_RATIO,
        "no harm": not any(score.is_harmful for score in scores),
        "no change without trouble": not any(score.is_needless for score in scores),
    }
    for name, is_met in bars.items():
        yield name, "met" if is_met else "**missed**"


def _summarise_reports(outcomes: _Column) -> Iterator[tuple[str, str]]:
    yield "asks for more evidence", _count(outcomes, lambda outcome: outcome.is_request)
    yield "QPS or CPU above three times what sufficed", _count(outcomes, lambda outcome: bool(outcome.score.oversized))
    repeated = [outcome for outcome in outcomes if outcome.is_turned is not None]
    turned = _count(repeated, lambda outcome: bool(outcome.is_turned)) if repeated else "not tried"
    yield "CRITICAL, and other noise turns the advice", turned
    changed = [outcome for outcome in outcomes if outcome.score.is_changed]
    yield "changes with a simulated forecast", _count(changed, lambda outcome: outcome.forecast is not None)
    for name, quantity in _FORECASTS.items():
        made = [item for item in changed if item.forecast and item.forecast.quantity == quantity]
        errors = [outcome.forecast_error for outcome in made if outcome.forecast_error is not None]
        yield f"{name}: median error", f"{100 * statistics.median(errors):.0f} %" if errors else "none"
        yield f"{name}: intervals that hold", _count(made, lambda outcome: outcome.interval_holds)
