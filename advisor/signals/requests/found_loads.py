"""Finds the loads of an observation, both for the verdicts on changes and for the recommendation.

A load shows in what arrives, as a *run* of requests or of counted objects. It also shows in what the operator then
does, as a *burst* of creations. Scale-ups in metrics show only as a burst.

Suppose that a script submits 60 RayJobs from second 100 to 110, that the operator creates their Pods until second 300,
and that people submit 9 more meanwhile. The load is the run of 60. Its `LoadDelay` has the times 100 and 110, which no
setting changes. Its `Occurrence` has the time of the burst, since a model needs all the work. Both count 60 RayJobs.
"""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from functools import cached_property
from itertools import pairwise, starmap
from typing import NamedTuple

from advisor.model.handover import Handover
from advisor.model.incident import Arrivals, Request, RequestKind
from advisor.model.signal import Window
from advisor.signals.requests.arrivals import Arrival, Rise, group_requests, list_rises
from advisor.signals.requests.bursts import Creations
from advisor.signals.requests.estimate import OperatorSeries
from advisor.signals.samples.curves import select_scrapes


class _Run(NamedTuple):
    """Objects that arrived without a pause, from either source."""

    size: int
    window: Window


class FoundLoads:
    """The runs and bursts of one operator. Each is found when it is first asked for."""

    def __init__(
        self,
        series: OperatorSeries,
        requests: Sequence[Request],
        creations: Creations,
        rollouts: Sequence[Handover],
        end: float,
    ) -> None:
        self.series = series
        self.creations = creations
        self._requests = requests
        self._rollouts = {rollout.began_at: rollout for rollout in rollouts}
        self.periods = list(starmap(Window, pairwise((*series.scrapes[:1], *self._rollouts, end))))
        """The times with the same settings, in order. No run reaches beyond the end of its period."""
        self._groups: dict[Window, list[list[Arrival]]] = {}
        self._rises: dict[Window, list[Rise]] = {}

    @cached_property
    def bursts(self) -> list[Window]:
        """The times of the bursts of creations, in order."""
        return self.creations.list_bursts()

    def skip_handover(self, period: Window) -> Window:
        """Return one of the `periods` without the handover of the rollout with which it began."""
        rollout = self._rollouts.get(period.start)
        return period if rollout is None else rollout.find_serving_time(period.end)

    def list_groups(self, period: Window) -> list[list[Arrival]]:
        """Return the requests that arrived together, up to the end of a period."""
        if period not in self._groups:
            self._groups[period] = group_requests(self._requests, period.end)
        return self._groups[period]

    def list_rises(self, period: Window) -> list[Rise]:
        """Return the Ray objects that arrived together in a period, by the series that count them."""
        if period not in self._rises:
            self._rises[period] = list_rises(self.series.object_counts, select_scrapes(self.series.scrapes, period))
        return self._rises[period]

    def measure_arrivals(self, kind: RequestKind, window: Window, times: Sequence[float]) -> Arrivals:
        """Return how the requests of a kind that were served in a window had arrived, given their Unix times."""
        whole = _Run(len(times), Window(min(times), max(times)))
        groups = (group for group in self.list_groups(self._find_period(window)) if group[0].request.kind is kind)
        runs = (_Run(len(group), Window(group[0].time, group[-1].time)) for group in groups)
        return _choose_arrivals(_select_runs(runs, whole.window), whole)

    def estimate_arrivals(self, kind: RequestKind, window: Window, count: int) -> Arrivals | None:
        """Return the same for a number of new objects in metrics; None if it never rose as fast as in a run."""
        rises = (rise for rise in self.list_rises(self._find_period(window)) if rise.kind is kind)
        runs = _select_runs((_Run(rise.size, rise.window) for rise in rises), window)
        if not runs:
            return None
        arrived = Window(max(window.start, runs[0].window.start), min(window.end, runs[-1].window.end))
        return _choose_arrivals(runs, _Run(count, arrived))

    def _find_period(self, window: Window) -> Window:
        middle = (window.start + window.end) / 2.0
        return self.skip_handover(self.periods[bisect_right(list(self._rollouts), middle)])


def _select_runs(runs: Iterable[_Run], window: Window) -> list[_Run]:
    return [run for run in runs if run.window.start <= window.end and window.start <= run.window.end]


def _choose_arrivals(runs: Iterable[_Run], whole: _Run) -> Arrivals:
    """Return the run that stands for the ``whole`` of a window's objects, or else that whole.

    The run must have at least half of them. One with over twice as many is a long stream, of which they are a part.
    """
    fitting = (run for run in runs if whole.size / 2.0 <= run.size <= 2.0 * whole.size)
    chosen = max(fitting, key=lambda run: run.size, default=whole)
    return Arrivals(count=chosen.size, seconds=round(chosen.window.seconds, 3))
