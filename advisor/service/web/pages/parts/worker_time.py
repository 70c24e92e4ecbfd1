"""Two bars of the controller for which an incident's requests queued: what its time was for, and what in."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from advisor.diagnosis.time_wording import PART_NAMES
from advisor.model.formatting import format_kind
from advisor.model.worker_time import TimeShare, WorkerTime
from advisor.report.charts import draw_range, draw_shares
from advisor.report.document_model import Block, Chart, Paragraph, Section, Table
from advisor.report.report_wording import BudgetShare

_MIN_SHOWN_SHARE: Final = 0.005
_NO_LOG: Final = "This needs the operator's log and its objects, which a watcher reads."
_POOLED: Final = (
    "The operator's metrics pool all controllers, so the bar shows only what is certain, and a wide range proves no "
    "cause. KubeRay's external calls go to Ray's dashboards."
)


def list_time_sections(time: WorkerTime | None) -> Iterator[Section]:
    """Yield a section for each bar; none if the requests did not wait in a queue."""
    if time is None:
        return
    busy = (
        f"The {format_kind(time.controller)} controller had {time.busy_workers:.2g} of {time.workers:g} reconcile "
        "workers busy on average."
    )
    logged = [share for share in time.purposes if share.low >= _MIN_SHOWN_SHARE]
    purposes = [*_draw(logged, "for what"), Paragraph(busy if logged else f"{_NO_LOG} {busy}", is_note=True)]
    yield Section("Worker time: for what", purposes, "purposes", "half")
    places = [*_draw(time.places, "in what"), Paragraph(_POOLED, is_note=True)]
    yield Section("Worker time: in what", places, "places", "half")


def _draw(shares: Sequence[TimeShare], title: str) -> Iterator[Block]:
    """Draw the least share of each part. What they leave is not known, and may belong to any of them."""
    if not shares:
        return
    parts = [
        BudgetShare(share.part, PART_NAMES[share.part], share.low, share.low, share.high)
        for share in shares
        if share.part in PART_NAMES and share.high >= _MIN_SHOWN_SHARE
    ]
    if (unknown := 1.0 - sum(part.share for part in parts)) >= _MIN_SHOWN_SHARE:
        parts.append(BudgetShare("rest", "not known", unknown, unknown, unknown))
    summary = ", ".join(f"{part.name} {_format_range(part)}" for part in parts)
    yield Chart(partial(draw_shares, parts, f"Worker time, {title}: {summary}"))
    rows = [(part.name, Chart(partial(draw_range, part)), _format_range(part)) for part in parts]
    yield Table(f"Shares of worker time, {title}", ("part", "", "share"), rows, (2,))


def _format_range(part: BudgetShare) -> str:
    return f"{part.share:.0%}" if f"{part.low:.0%}" == f"{part.high:.0%}" else part.bounds
