"""Finds timeouts of Pods that the operator's own workers cause, by sending a webhook more Pods than it can judge.

A webhook that is down or hangs makes Pods time out too, and then fewer workers would not help. Two patterns rule that
out:

- During a backlog, the timeouts last. In both halves of the last minute, some Pods time out while others get through.
- Without a backlog, the timeouts come only at the peaks of a load. Suppose that a webhook judges two Pods at a time in
  1.2 s, and has a timeout of 3 s. Usually one or two Pods are under way. But every few minutes six RayClusters happen
  to arrive together, and some of their Pods time out. If seven Pods have timed out, all of them during the busiest
  third of the creations, then chance is no explanation. Three workers would have caused no timeout.
"""

import math
from collections.abc import Sequence
from itertools import pairwise, takewhile
from typing import Final, NamedTuple

from advisor.advice.loads.backlog import Overload
from advisor.advice.loads.server_capacity import SAME_FACTOR
from advisor.analysis.diagnosing import Diagnosed
from advisor.analysis.pod_rates import measure_pods, select_recent_scrapes, select_span_ends
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.advice import Writes
from advisor.model.signal import Window
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.observations import Observations
from advisor.signals.samples.curves import select_scrapes

_LASTING_SECONDS: Final = 60.0
_MIN_LASTING_SECONDS: Final = 30.0
"""Timeouts are looked for in the last minute. A process that is younger than that must have worked for this long."""
_MIN_LASTING_SHARE: Final = 0.1
_PEAK_SHARE: Final = 1.0 / 3.0
"""The peaks of a load are its busiest spans that together have this share of its creations."""
_MIN_PEAKS: Final = 2
_MAX_CHANCE: Final = 0.01
_MIN_TIMEOUTS: Final = 5
_SERVICES_PER_OBJECT: Final = 2
"""A RayCluster gets a head Service, and may get a second Service for Serve or for its workers."""
_TIMEOUT_CODES: Final = ("500", "504")
"""The API server answers 500 if a webhook times out, and 504 if the whole request does."""


class _Span(NamedTuple):
    """The operator's creations between two scrapes, and the busy time of the controller that creates the Pods."""

    window: Window
    created_count: float
    timeout_count: float
    busy_seconds: float

    @property
    def busy_workers(self) -> float:
        return self.busy_seconds / self.window.seconds

    @property
    def created_per_second(self) -> float:
        return self.created_count / self.window.seconds

    @property
    def is_overloaded(self) -> bool:
        """Whether some Pods timed out, and more was created than the Events of those failures can explain."""
        return 0.0 < self.timeout_count < self.created_count / SAME_FACTOR


def find_overload(observed: Observations, diagnosed: Diagnosed) -> Overload | None:
    """Return the timeouts that the workers of the operator's present process cause; None if there are none."""
    times = select_recent_scrapes(observed)
    controller = observed.select_series().pod_controller
    if not times or controller is None:
        return None
    spans = _list_spans(select_span_ends(times), controller, observed)
    lasting = _find_lasting(times, spans, controller, observed, diagnosed)
    return lasting or _find_at_peaks(spans, observed, diagnosed)


def _find_lasting(
    scrapes: Sequence[float],
    spans: Sequence[_Span],
    controller: ControllerSeries,
    observed: Observations,
    diagnosed: Diagnosed,
) -> Overload | None:
    """Return the overload if both halves of the last minute had timeouts as well as Pods that got through.

    A webhook that drops a few calls at random can show that pattern too. So the workers must have been full, or at
    least a tenth of the Pods must have timed out.
    """
    times = select_scrapes(scrapes, Window(scrapes[-1] - _LASTING_SECONDS, scrapes[-1]))
    if len(times) < 3 or times[-1] - times[0] < _MIN_LASTING_SECONDS:  # two halves have three ends
        return None
    halves = _list_spans((times[0], times[len(times) // 2], times[-1]), controller, observed)
    if not all(half.timeout_count for half in halves) or _count_timeouts(halves) < _MIN_TIMEOUTS:
        return None
    have_both_halves_pods = all(half.is_overloaded for half in halves)
    if not have_both_halves_pods and not _have_pods_kept_passing(spans, scrapes[-1], observed):
        return None
    minute = Window(times[0], times[-1])
    writes = _measure_timeouts(minute, observed, diagnosed)
    if writes is None:
        return None
    were_workers_full = SAME_FACTOR * writes.parallel >= (controller.concurrency(minute) or math.inf)
    if were_workers_full or writes.failed_share >= _MIN_LASTING_SHARE:
        return Overload(writes)
    return None


def _have_pods_kept_passing(spans: Sequence[_Span], now: float, observed: Observations) -> bool:
    """Whether Pods have got through ever since the timeouts began, even if most attempts time out.

    Metrics count the creations of Pods, Services and Events together. Behind a webhook that hangs, a new object still
    gets its Services, and the first failure of each object creates an Event. A repeated failure only updates that
    Event. So if 150 objects exist, 50 of them new, then at most 150 + 2 x 50 = 250 creations were no Pods. Clearly more
    creations than that show Pods, unless their rate has lately fallen by half.
    """
    failing = list(takewhile(lambda span: span.timeout_count > 0.0, reversed(spans)))
    object_counts = [gauge.get(now) for gauge in observed.select_series().object_counts]
    object_count = sum(count or 0.0 for count in object_counts)
    if not failing or not object_count:
        return False
    window = Window(failing[-1].window.start, failing[0].window.end)
    new_count = sum(observed.count_new_objects(window).values())
    most_other_count = min(_count_timeouts(failing), object_count) + _SERVICES_PER_OBJECT * new_count
    has_rate_held = 2.0 * failing[0].created_per_second >= _count_creations(failing) / window.seconds
    return has_rate_held and _count_creations(failing) >= SAME_FACTOR * most_other_count


def _find_at_peaks(spans: Sequence[_Span], observed: Observations, diagnosed: Diagnosed) -> Overload | None:
    """Return the overload if the timeouts fall on the peaks of the load more often than chance explains.

    A webhook that drops some calls at random makes Pods time out at any load. One that hangs for a moment makes many
    time out together, which may fall on a peak by chance. So at least two peaks must have had timeouts.
    """
    peaks = _select_peaks(spans)
    overloaded = [span for span in peaks if span.is_overloaded]
    if len(overloaded) < _MIN_PEAKS or _count_timeouts(overloaded) < _MIN_TIMEOUTS:
        return None
    peak_share = _count_creations(peaks) / _count_creations(spans)
    if _compute_chance(round(_count_timeouts(overloaded)), round(_count_timeouts(spans)), peak_share) > _MAX_CHANCE:
        return None

    worst = max(overloaded, key=lambda span: span.timeout_count)
    first = spans[max(0, spans.index(worst) - 1)]
    writes = _measure_timeouts(Window(first.window.start, worst.window.end), observed, diagnosed)
    if writes is None:
        return None
    harmless = [span for span, following in pairwise(spans) if not span.timeout_count and not following.timeout_count]
    return Overload(writes, harmless_workers=max((span.busy_workers for span in harmless), default=0.0))


def _measure_timeouts(window: Window, observed: Observations, diagnosed: Diagnosed) -> Writes | None:
    """Return the creations of Pods in a window; None if they were too few, or too quick to have timed out."""
    writes = measure_pods(observed, diagnosed.diagnose(window))
    if writes is None or writes.has_outage or writes.seconds < MIN_WEBHOOK_TIMEOUT_SECONDS:
        return None
    return writes


def _list_spans(times: Sequence[float], controller: ControllerSeries, observed: Observations) -> list[_Span]:
    """Return the spans between consecutive times."""
    client = observed.select_series().client
    columns = (
        pairwise(times),
        client.list_creations(times, lambda code: code.startswith("2")),
        client.list_creations(times, lambda code: code in _TIMEOUT_CODES),
        controller.busy_seconds_each(times),
    )
    return [
        _Span(Window(*ends), created_count, timeout_count, busy_seconds or 0.0)
        for ends, created_count, timeout_count, busy_seconds in zip(*columns, strict=True)
    ]


def _select_peaks(spans: Sequence[_Span]) -> list[_Span]:
    """Return the spans with the highest rates of creations, until they have `_PEAK_SHARE` of all creations."""
    wanted_count = _PEAK_SHARE * _count_creations(spans)
    peaks: list[_Span] = []
    for span in sorted(spans, key=lambda span: span.created_per_second, reverse=True):
        if _count_creations(peaks) >= wanted_count:
            break
        peaks.append(span)
    return peaks


def _compute_chance(peak_count: int, total_count: int, peak_share: float) -> float:
    """Return the probability that at least some of all timeouts fall on the peaks, if they fall on any creation alike.

    This is the tail of the binomial distribution. It is summed in logarithms, since there may be thousands of timeouts.
    """
    if peak_share >= 1.0:
        return 1.0
    chance = 0.0
    for count in range(peak_count, total_count + 1):
        log_ways = math.log(math.comb(total_count, count))
        chance += math.exp(log_ways + count * math.log(peak_share) + (total_count - count) * math.log1p(-peak_share))
    return chance


def _count_timeouts(spans: Sequence[_Span]) -> float:
    return sum(span.timeout_count for span in spans)


def _count_creations(spans: Sequence[_Span]) -> float:
    return sum(span.created_count for span in spans)
