"""A backtest as a document."""

from collections.abc import Iterable, Sequence
from statistics import median

from advisor.model.formatting import format_value
from advisor.model.results.comparison import BacktestRow
from advisor.model.signal import Unit
from advisor.report.document_model import Document, Headline, Paragraph, Section, Table

NOISE_SECONDS = {"limiter_wait_seconds_mean": 0.005}
"""Noise floors: measured values below these do not judge a prediction; 0.2 s for all other quantities."""
_NOISE_SECONDS = 0.2
_HEADS = ("recording", "quantity", "predicted", "80 % low", "high", "measured", "error", "held")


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


def make_backtest_document(rows: Sequence[BacktestRow]) -> Document:
    """Build the table and its summary."""
    table = Table("Backtest", _HEADS, list(map(_cells, rows)))
    return Document(Headline(), [Section("", [table, Paragraph(summarise_rows(rows))])])


def _cells(row: BacktestRow) -> tuple[str, ...]:
    is_noise = not drop_noise([row])
    error = "" if row.relative_error is None or is_noise else f"{row.relative_error:+.0%}"
    mark = "noise" if is_noise else "yes" if row.holds else "no"
    seconds = (format_value(value, Unit.SECONDS) for value in (row.predicted, row.low, row.high, row.measured))
    return (row.recording, row.quantity, *seconds, error, mark)
