"""What the pages say on a quiet day: what the operator can take, and what a preparation gains."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from advisor.model.advice import Recommendation
from advisor.model.incident import LoadDelay
from advisor.model.readiness import Readiness
from advisor.report.document_model import Block, Chart, Paragraph, Section
from advisor.report.forecast_wording import format_forecast, make_burst_forecast
from advisor.report.summary import readiness_wording as wording
from advisor.report.summary.burst_curve import draw_burst_curve
from advisor.service.web.pages.components import make_tile, use_arrows


def summarise_readiness(readiness: Readiness) -> str:
    """Say briefly which burst the operator can take, and what the preparation gains."""
    costs, present = readiness.costs, readiness.present
    text = (
        f"The operator can take {wording.format_estimate(present.burst_count, costs)} {costs.kind}s at the same time."
    )
    if not present.burst_count:
        text = f"Even a single {costs.kind} is expected to be late."
    if readiness.prepared is not None:
        before, after = _list_delays(readiness)
        text += f" A burst of {readiness.burst_count:,} would wait {before}; once prepared, {after}."
    return f"Assumed: {text}" if readiness.is_assumed else text


def list_readiness_tiles(readiness: Readiness) -> Iterator[Section]:
    """Yield the burst that is in time, and the delay of the reference burst."""
    costs = readiness.costs
    capabilities = [capability for capability in (readiness.present, readiness.prepared) if capability is not None]
    counts = _join_figures(wording.format_estimate(capability.burst_count, costs) for capability in capabilities)
    delays = _join_figures(_list_delays(readiness))
    origin = "from assumed costs" if readiness.is_assumed else "estimated"
    note = origin if readiness.prepared is None else f"now, and once prepared; {origin}"
    yield make_tile("capability", f"{costs.kind}s that it can take at the same time", counts, note)
    yield make_tile("effect", f"Mean delay in a burst of {readiness.burst_count:,}", delays, note)


def _list_delays(readiness: Readiness) -> Iterator[str]:
    yield wording.format_delay(readiness.present.delay_seconds, readiness.costs)
    if readiness.prepared is not None:
        yield format_forecast(make_burst_forecast(readiness, readiness.prepared))


def _join_figures(figures: Iterable[str]) -> str:
    """Join the figures of a tile, whose note says that they are not exact."""
    return use_arrows(" -> ".join(figure.removeprefix("about ") for figure in figures))


def explain_readiness(
    recommendation: Recommendation, readiness: Readiness, recent: Sequence[LoadDelay]
) -> Iterator[Block]:
    """Yield the sentences that `analyze` also prints, and the chart."""
    is_kept = recommendation.preparation is None and not readiness.is_assumed
    opening = "No load needs a change. " if is_kept else ""
    yield Paragraph(opening + wording.describe_capability(recommendation))
    sentences = (wording.describe_preparation(recommendation), wording.describe_prepared(recommendation))
    yield Paragraph(" ".join(filter(None, sentences)))
    if recommendation.preparation is not None and not readiness.is_final:
        yield Paragraph("These values may still change, once a few more starts have been measured.")
    yield Chart(partial(draw_burst_curve, recommendation, readiness, recent))
    yield Paragraph(wording.describe_assumptions(recommendation), is_note=True)
