"""The requests of a recording, whose log and metrics are read before its object changes."""

from collections.abc import Iterator

from advisor.delay.blame import OperatorActivity
from advisor.delay.health import SCRAPED_SERIES, Sample, Scrape
from advisor.delay.ledger import Ledger
from advisor.delay.steps import Behaviour
from advisor.model.incident import Request
from advisor.model.inputs.source_data import ObjectChange, SeriesStore, Setup
from advisor.model.reason import FINISHED_STATES, RAY_KINDS


class RecordedRequests:
    """Takes the object changes in order, and gives a `Ledger` the scrapes between them."""

    def __init__(self, activity: OperatorActivity, store: SeriesStore, setup: Setup) -> None:
        self._ledger = Ledger(activity, Behaviour.from_setup(setup))
        self._store = store
        self._scrapes: list[Scrape] | None = None  # the latest first; not made for a source without objects
        ups = (sample for up in store.get("up") for sample in zip(up.times, up.values, strict=True))
        self._failed_at = {time for time, value in ups if not value}
        self._has_pods = False
        self._implies_pods = False
        self._has_details = True

    def add(self, change: ObjectChange) -> None:
        """Add one change."""
        self._has_pods |= change.kind == "Pod"
        self._implies_pods = self._implies_pods or _may_have_pods(change)
        self._has_details &= bool(change.details) or change.kind not in ("RayJob", "RayService")
        self._add_scrapes(change.t)
        self._ledger.add_change(change)

    def finish(self, end: float) -> tuple[list[Request], list[Request]]:
        """Return the finished requests, and those that are open at the end.

        There are none if Pods were left out, so that every start would seem to wait, and none in early recordings that
        do not link a RayJob or RayService to its RayCluster.
        """
        if (self._implies_pods and not self._has_pods) or not self._has_details:
            return [], []
        self._add_scrapes(end)
        self._ledger.review(end)
        return self._ledger.take_finished(), self._ledger.list_open(end)

    def list_downtimes(self) -> tuple[tuple[float, float], ...]:
        """Return start and end of the operator's downtimes; call `finish` first."""
        return self._ledger.downtimes.list_since(0.0)

    def _add_scrapes(self, until: float) -> None:
        if self._scrapes is None:
            self._scrapes = list(_list_scrapes(self._store, self._failed_at))
        while self._scrapes and self._scrapes[-1].time <= until:
            scrape = self._scrapes.pop()
            if scrape.time in self._failed_at and not scrape.queues:
                self._ledger.downtimes.add_silence(scrape.time)
            else:
                self._ledger.downtimes.add_answer()
            if scrape.queues:
                self._ledger.add_scrape(scrape)


def _may_have_pods(change: ObjectChange) -> bool:
    """Whether it is a Ray object that the operator may have begun to serve, and that has not ended."""
    if change.kind not in RAY_KINDS or change.state in FINISHED_STATES:
        return False
    has_status = change.state or change.observed or change.desired is not None
    return bool(has_status or not change.details or change.details.cluster)


def _list_scrapes(store: SeriesStore, failed_at: set[float]) -> Iterator[Scrape]:
    """Yield the scrapes, the latest first; only those of the replica that leads have queues."""
    by_time: dict[float, list[Sample]] = {}
    for series in (series for name in SCRAPED_SERIES for series in store.get(name)):
        for time, value in zip(series.times, series.values, strict=True):
            by_time.setdefault(time, []).append((series.name, series.labels, value))
    return (Scrape.from_samples(time, by_time.get(time, ())) for time in sorted({*by_time, *failed_at}, reverse=True))
