"""Whether keys waited for a worker, by the operator's gauges: a file has no reconstructed queue."""

from advisor.knowledge.versions import find_controller
from advisor.model.inputs.source_data import SeriesStore


def may_have_backlog(store: SeriesStore, controller: str, time: float) -> bool:
    """Whether a scrape next to a time has more queued keys than running ones, or the gauges are missing."""
    depths = _read(store, "workqueue_depth", controller, time)
    running = _read(store, "controller_runtime_active_workers", controller, time)
    return not depths or not running or any(depth > active for depth, active in zip(depths, running, strict=True))


def _read(store: SeriesStore, name: str, controller: str, time: float) -> list[float]:
    """Return a gauge's sums at the scrapes before and after a time; none if it has no such samples."""
    pairs = [
        series.values[at : at + 2]
        for series in store.get(name)
        if find_controller(series.labels.get("controller") or series.labels.get("name", "")) == controller
        and 0 <= (at := series.index_at(time)) < len(series) - 1
    ]
    return [sum(column) for column in zip(*pairs, strict=True)]
