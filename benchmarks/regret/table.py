"""The results of many trials as Markdown: what settings did, what reports promised, and the bars."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import fmean, median
from typing import Final

from advisor.report.rendering.markdown_text import markdown_table
from benchmarks.regret.evidence import LEVELS
from benchmarks.regret.scoring import BASELINES, TEN_WORKERS, ForecastError, Outcome, Step
from benchmarks.regret.trial import ADVICE

_Column = Sequence[Outcome]
_Rows = Iterator[tuple[str, str]]
VERDICTS: Final = {True: "met", False: "**missed**", None: "not measured"}


def format_tables(outcomes: Sequence[Outcome]) -> str:
    """Return the tables of the columns that have outcomes."""
    columns = {name: [item for item in outcomes if item.column == name] for name in (ADVICE, *BASELINES)}
    tables = [{name: dict(_summarise_settings(column)) for name, column in columns.items() if column}]
    if advised := columns[ADVICE]:
        tables.append({ADVICE: dict(_summarise_reports(advised))})
        by_level = {level: [item for item in advised if item.level == level] for level in LEVELS}
        tables.append({f"{ADVICE}, {level}": dict(_summarise_effects(column)) for level, column in by_level.items()})
        tables.append({ADVICE: {bar: VERDICTS[is_met] for bar, is_met in _judge_bars(advised, columns[TEN_WORKERS])}})
    return "\n".join(map(format_table, filter(None, tables)))


def format_table(columns: Mapping[str, Mapping[str, str]]) -> str:
    """Return a table of columns that have the same rows."""
    names = next(iter(columns.values()))
    rows = [(name, *(column[name] for column in columns.values())) for name in names]
    return markdown_table(("", *columns), rows) + "\n"


def format_share(results: Iterable[bool]) -> str:
    """Return the share of true results, with their count."""
    listed = list(results)
    return f"{100 * fmean(listed):.0f} % ({sum(listed)} of {len(listed)})" if listed else "none"


def has_share(results: Sequence[bool], ratio: float) -> bool | None:
    """Whether this share of the results is true; None without any."""
    return fmean(results) >= ratio if results else None


def _list_steps(outcomes: _Column) -> list[Step]:
    return [step for outcome in outcomes for step in outcome.steps]


def _list_errors(outcomes: _Column, *, is_conditional: bool) -> list[ForecastError]:
    return [step.error for step in _list_steps(outcomes) if step.error and step.error.is_conditional == is_conditional]


def _summarise_effects(outcomes: _Column) -> _Rows:
    late = [outcome for outcome in outcomes if outcome.can_be_fixed]
    yield (
        "fixed in one step, of late loads that settings can fix",
        format_share(item.steps[0].is_good for item in late),
    )
    yield "fixed in three", format_share(item.last_applied.is_good for item in late)
    yield "harmed", format_share(item.is_harmed for item in outcomes)
    yield "stays harmed", format_share(item.stays_harmed for item in outcomes)


def _summarise_settings(outcomes: _Column) -> _Rows:
    yield from _summarise_effects(outcomes)
    yield "goes back and forth", format_share(item.goes_back_and_forth for item in outcomes)
    yield "rollouts", str(sum(item.rollouts for item in outcomes))
    yield "of these, for loads that were in time", str(sum(item.rollouts for item in outcomes if not item.was_late))
    settings = [item.last_applied.answer.settings for item in outcomes]
    # An operator without a limit has no figure to compare.
    limited = [item.last_applied.answer.settings for item in outcomes if item.steps[0].before.cpu_limit_cores]
    yield "mean workers", f"{fmean(item.concurrency for item in settings):.1f}"
    yield "mean CPU limit, cores", f"{fmean([item.cpu_limit_cores or 0.0 for item in limited] or [0.0]):.2f}"
    yield "mean QPS", f"{fmean(item.qps for item in settings):.0f}"


def _summarise_reports(outcomes: _Column) -> _Rows:
    steps = _list_steps(outcomes)
    promises = [step for step in steps if step.answer.meets_objective]
    yield '"meets the objective" is true', format_share(step.is_in_time for step in promises)
    yield (
        "the same, of reports that change settings",
        format_share(step.is_in_time for step in promises if step.is_change),
    )
    yield "`suffices` is false", format_share(not step.is_in_time for step in steps if step.says_suffices)
    yield "changes with a scored forecast", format_share(step.error is not None for step in steps if step.is_change)
    for name, is_conditional in (("inside the measured range", False), ("beyond it", True)):
        errors, text = _list_errors(outcomes, is_conditional=is_conditional), "none"
        if errors:
            text = (
                f"{100 * median(item.ratio for item in errors):.0f} %, {median(item.seconds for item in errors):.1f} s"
            )
        yield f"delay {name}: median error", text
        yield f"delay {name}: within 20 % or 1 s", format_share(item.tolerances <= 1.0 for item in errors)


def _judge_bars(outcomes: _Column, with_ten: _Column) -> Iterator[tuple[str, bool | None]]:
    late, steps = [outcome for outcome in outcomes if outcome.can_be_fixed], _list_steps(outcomes)
    yield "fixes 80 % in one step", has_share([item.steps[0].is_good for item in late], 0.8)
    yield "fixes 95 % in three", has_share([item.last_applied.is_good for item in late], 0.95)
    harmed, harmed_by_ten = (sum(item.is_harmed for item in column) for column in (outcomes, with_ten))
    yield f"harms no more than {TEN_WORKERS}", harmed <= harmed_by_ten if with_ten else None
    yield "none stays harmed", not any(item.stays_harmed for item in outcomes)
    promises = [step.is_in_time for step in steps if step.answer.meets_objective]
    yield '"meets the objective" is true in 95 %', has_share(promises, 0.95)
    yield "no false `suffices`", all(step.is_in_time for step in steps if step.says_suffices)
    yield "never goes back and forth", not any(item.goes_back_and_forth for item in outcomes)
    errors = [error.tolerances for error in _list_errors(outcomes, is_conditional=False)]
    yield "median delay within 20 % or 1 s inside the measured range", median(errors) <= 1.0 if errors else None
