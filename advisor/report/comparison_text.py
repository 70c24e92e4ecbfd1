"""Comparisons and backtests as text for a terminal or pipe, and as Markdown."""

from collections.abc import Iterable, Iterator, Sequence
from statistics import median

from rich.console import Console, RenderableType
from rich.text import Text

from advisor.model.comparison import BacktestRow, Comparison, Outcome, PredictionResult, Trend
from advisor.model.formatting import format_value
from advisor.model.signal import Unit
from advisor.report import comparison_wording as wording
from advisor.report.markdown_text import escape_markdown, markdown_table
from advisor.report.text_layout import bullet, indent, render_plain, table, title

_OUTCOME_STYLE = {
    Outcome.BETTER: "bold green",
    Outcome.WORSE: "bold red",
    Outcome.NO_CLEAR_CHANGE: "bold yellow",
    Outcome.NOT_COMPARABLE: "bold yellow",
}
_TREND_STYLE = {Trend.BETTER.value: "green", Trend.WORSE.value: "red", Trend.SAME.value: "dim"}


def print_comparison(comparison: Comparison, console: Console, *, verbose: bool = False) -> None:
    """Print the comparison; ``verbose`` adds unchanged settings, tolerances and all unknown figures."""
    for part in _parts(comparison, verbose=verbose):
        console.print(part)


def plain_comparison(comparison: Comparison, *, width: int, verbose: bool = False) -> str:
    """Render the comparison as plain text, for pipes and files."""
    return render_plain(_parts(comparison, verbose=verbose), width=width)


def _sections(comparison: Comparison, *, verbose: bool) -> Iterator[tuple[str, Sequence[str], Sequence[Sequence[str]]]]:
    """Yield title, heads and rows of each table; a list has no heads, and a row for each line."""
    for name, lines in wording.make_lists(comparison):
        yield name, (), [(line,) for line in lines]
    if settings := wording.setting_rows(comparison.settings, verbose=verbose):
        yield "Settings", wording.SETTING_HEADS, settings
    else:
        yield "Settings", (), [("none that is known changed",)]
    yield "Load", wording.LOAD_HEADS, list(map(wording.load_cells, comparison.load))
    yield "Figures (* decides)", *wording.quantity_rows(comparison.quantities, verbose=verbose)
    title = "What was predicted before"
    if checked := [one for one in comparison.predictions if one.result is not PredictionResult.NOT_CHECKED]:
        yield title, wording.CHECK_HEADS, list(map(wording.prediction_check_cells, checked))
        title = ""
    if unchecked := wording.unchecked_lines(comparison.predictions):
        yield title, (), [(line,) for line in unchecked]
    if unknown := wording.unknown_lines(comparison.quantities, verbose=verbose):
        yield "Not known", (), [(line,) for line in unknown]


def _parts(comparison: Comparison, *, verbose: bool) -> Iterator[RenderableType]:
    for name, side in wording.side_lines(comparison):
        yield Text(f"{name}: {side}", style="dim")
    yield Text(comparison.summary, style=_OUTCOME_STYLE[comparison.outcome])
    for name, heads, rows in _sections(comparison, verbose=verbose):
        if name:
            yield title(name)
        if heads:
            yield indent(
                table(
                    heads,
                    (
                        [Text(cell, style=_TREND_STYLE[cell]) if cell in _TREND_STYLE else cell for cell in row]
                        for row in rows
                    ),
                )
            )
        else:
            yield from (bullet(line) for (line,) in rows)


def comparison_markdown(comparison: Comparison, *, verbose: bool = False) -> str:
    """Render the comparison as Markdown, for a pull request."""
    return "\n".join(_markdown(comparison, verbose=verbose)) + "\n"


def _markdown(comparison: Comparison, *, verbose: bool) -> Iterator[str]:
    yield f"## {escape_markdown(wording.comparison_title(comparison))}"
    yield ""
    yield f"**{escape_markdown(comparison.summary)}**"
    yield ""
    yield from (f"- {name}: {escape_markdown(side)}" for name, side in wording.side_lines(comparison))
    for name, heads, rows in _sections(comparison, verbose=verbose):
        yield f"\n### {escape_markdown(name)}\n" if name else ""
        if heads:
            yield markdown_table(heads, (map(escape_markdown, row) for row in rows))
        else:
            yield from (f"- {escape_markdown(line)}" for (line,) in rows)


NOISE_SECONDS = {"limiter_wait_seconds_mean": 0.005}
"""Noise floors: measured values below these do not judge a prediction; 0.2 s for all other quantities."""
_NOISE_SECONDS = 0.2
_HEADS = ("recording", "quantity", "predicted", "80 % low", "high", "measured", "error", "")


def drop_noise(rows: Iterable[BacktestRow]) -> list[BacktestRow]:
    """Return the rows whose measured value is above noise."""
    return [
        row
        for row in rows
        if row.relative_error is not None and row.measured >= NOISE_SECONDS.get(row.quantity, _NOISE_SECONDS)
    ]


def summarise_rows(rows: Iterable[BacktestRow]) -> str:
    """Summarise the errors and how many intervals held the measured value."""
    above = drop_noise(rows)
    if not above:
        return "Nothing above noise was predicted and measured."
    errors = [abs(row.relative_error or 0.0) for row in above]
    held = sum(row.holds for row in above)
    return (
        f"{len(above)} figures above noise: off by {median(errors):.0%} (median) and {max(errors):.0%} (worst); "
        f"the interval held {held} of them ({held / len(above):.0%})."
    )


def backtest_parts(rows: Sequence[BacktestRow]) -> Iterator[RenderableType]:
    """Yield the table and its summary."""
    yield table(_HEADS, map(_cells, rows))
    yield Text(summarise_rows(rows), style="bold")


def backtest_markdown(rows: Sequence[BacktestRow]) -> str:
    """Render the backtest as Markdown."""
    return f"{markdown_table((*_HEADS[:-1], 'held'), map(_cells, rows))}\n\n{summarise_rows(rows)}\n"


def _cells(row: BacktestRow) -> tuple[str, ...]:
    is_noise = not drop_noise([row])
    error = "" if row.relative_error is None or is_noise else f"{row.relative_error:+.0%}"
    mark = "noise" if is_noise else "yes" if row.holds else "no"
    seconds = (format_value(value, Unit.SECONDS) for value in (row.predicted, row.low, row.high, row.measured))
    return (row.recording, row.quantity, *seconds, error, mark)
