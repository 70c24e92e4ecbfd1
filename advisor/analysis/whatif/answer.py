"""The answer to "what would these values do?": one forecast, and the recommendation beside it."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from advisor.analysis.whatif import wording
from advisor.analysis.whatif.scenario import AnalysedInput
from advisor.model.advice import DelayForecast
from advisor.model.formatting import uncapitalise
from advisor.model.results.whatif import Advised, WhatIf
from advisor.report.document_model import Document, Headline, Paragraph, Section
from advisor.report.forecast_wording import describe_delay, describe_doubt
from advisor.simulator.forecast import GridAxes
from advisor.simulator.parameters import OperatorSettings


class Answer(NamedTuple):
    """The forecast for one set of values."""

    settings: str  # in words
    load: str
    forecast: DelayForecast | None  # None if the load has no requests, or no model can tell
    advised: Advised | None

    @property
    def summary(self) -> str:
        """The forecast in one sentence."""
        if self.forecast is None:
            return f"With {self.settings}, the data gives no forecast of the operator delay."
        return f"With {self.settings}, {uncapitalise(describe_delay(self.forecast, self.load))}."

    def list_remarks(self) -> Iterator[str]:
        """Yield how sure the forecast is, and the recommendation."""
        if self.forecast is not None and (doubt := describe_doubt(self.forecast)):
            yield doubt
        if self.advised is not None:
            yield wording.describe_recommendation(self.advised)


def complete_axes(stated: GridAxes, now: OperatorSettings) -> GridAxes:
    """Give the settings that were not stated their present values. A new QPS still brings its own burst."""
    keeps_qps = stated.qps in ((), (now.qps,))
    if keeps_qps and not stated.burst:
        stated = replace(stated, burst=(now.burst,))
    return replace(stated, concurrency=stated.concurrency or (now.concurrency,), qps=stated.qps or (now.qps,))


def answer_from_analysis(analysed: AnalysedInput, stated: GridAxes) -> Answer | None:
    """Forecast single values with the model that the analysis has made; None if that model cannot tell.

    Raises:
        ValueError: a value is out of range.
    """
    leading = analysed.leading
    if leading is None:
        return None
    (settings,) = complete_axes(stated, leading.present).settings(leading.present)
    forecast = leading.forecast(settings)
    if forecast is None:
        return None
    return Answer(wording.describe_settings(settings), leading.name, forecast, analysed.advised)


def read_answer(result: WhatIf) -> Answer:
    """Return the answer of a result that has only the present and the stated settings."""
    cell = next((cell for cell in result.cells if not cell.is_now), result.cells[0])
    settings = wording.describe_settings(cell)
    if cell.forecast is not None and result.advised is not None:
        return Answer(settings, result.advised.load, cell.forecast, result.advised)
    return Answer(settings, "the simulated load", wording.read_simulated_delay(result, cell), result.advised)


def make_answer_document(answer: Answer) -> Document:
    """Build the document of an answer."""
    remarks = Section("Remarks", [Paragraph(remark) for remark in answer.list_remarks()])
    return Document(Headline(answer.summary), [remarks], title=wording.TITLE)
