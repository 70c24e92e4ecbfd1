"""Measures how many Pods the operator gets through, and compares the two sides of a rollout by that.

The mean time of all creations would not do. A webhook for Pods does not see Services and Events, so that mean rises
whenever the share of Pods does, although no Pod has become slower.
"""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from advisor.advice.loads.server_capacity import SAME_FACTOR, has_new_failures
from advisor.analysis.diagnosing import Diagnosed
from advisor.delay.work import POD_CONTROLLER, TRIAL_SECONDS
from advisor.diagnosis import causes
from advisor.diagnosis.engine import Diagnosis
from advisor.model.advice import RolloutTrial, Writes
from advisor.model.signal import Window
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.observations import Observations
from advisor.signals.requests.periods import skip_handover
from advisor.signals.requests.queue_work import measure_long_seconds
from advisor.signals.samples.curves import select_scrapes

_MIN_BUSY_SECONDS: Final = 15.0
"""The shortest time that gives a rate, for a backlog that is gone sooner or for writes that fail. Ten workers serve in
20 s what one worker had left for three minutes. That may be the only time in which they show a webhook's capacity
before the next step is recommended."""
_MIN_PODS: Final = 10
_RECENT_SECONDS: Final = 600.0
"""Peaks of the load are looked for in twice the usual time between two analyses, so that several peaks add up."""
_SPAN_SECONDS: Final = 15.0
"""Peaks are found in spans of at least this length. It is longer than a webhook's default timeout of 10 s, so a Pod
that times out was sent in the same span or in the span before it."""


def find_working_since(observed: Observations) -> float | None:
    """Return the first scrape at which the operator's present process worked; None if no scrape shows that."""
    scrapes = observed.answered_scrapes
    if len(scrapes) < 2:  # an interval has two ends
        return None
    start = max((*observed.starts, *observed.all_rollouts), default=scrapes[0])
    if start <= scrapes[0]:
        return scrapes[0]
    since = skip_handover(observed.select_series(), Window(start, max(start, scrapes[-1]))).start
    return since if since < scrapes[-1] else None


def select_recent_scrapes(observed: Observations) -> Sequence[float]:
    """Return the scrapes of the last ten minutes at which the operator's present process worked."""
    working_since = find_working_since(observed)
    if working_since is None:
        return ()
    scrapes = observed.answered_scrapes
    return select_scrapes(scrapes, Window(max(working_since, scrapes[-1] - _RECENT_SECONDS), scrapes[-1]))


def select_span_ends(scrapes: Sequence[float]) -> list[float]:
    """Return scrapes that are at least `_SPAN_SECONDS` apart, in rising order. The newest scrape is one of them."""
    ends: list[float] = []
    for time in reversed(scrapes):
        if not ends or ends[-1] - time >= _SPAN_SECONDS:
            ends.append(time)
    return ends[::-1]


def measure_pods(observed: Observations, diagnosis: Diagnosis) -> Writes | None:
    """Return how the creations of Pods went in the window of a diagnosis; None if there were too few.

    Their time is the RayCluster controller's busy time for each Pod that it tried to create. The watcher counts the
    Pods. Without it, the durations of the creations may tell Pods from other objects. If they do not, the number is
    only an estimate, and the result has a `pod_share` of 0.
    """
    case = diagnosis.case
    window, controller = case.episode.window, case.signals.controller(POD_CONTROLLER)
    creations = observed.activity.measure_writes(select_scrapes(observed.answered_scrapes, window))
    if controller is None or creations is None or not controller.busy_worker_seconds.value:
        return None
    count = case.signals.demand.pods_created.value
    if count is None and creations.pod_seconds is not None:
        count = creations.pod_share * creations.count
    is_counted = count is not None
    if count is None:
        # Metrics count all creations together. KubeRay records an Event for each Pod that it has created.
        # The RayClusters of new RayJobs are the work of another controller.
        count = creations.count / 2.0 - observed.count_new_objects(window)["RayJob"]
    if count < _MIN_PODS:
        return None
    busy_seconds = controller.busy_worker_seconds.value
    return Writes(
        parallel=round(busy_seconds / window.seconds, 2),
        seconds=float(f"{busy_seconds / (count + creations.failed_count):.3g}"),
        count=round(count),
        failed_count=creations.failed_count,
        is_distorted=bool(causes.is_cpu_bound(case) or causes.is_limiter_bound(case)),
        has_outage=creations.has_outage,
        pod_share=1.0 if is_counted else 0.0,
        pod_seconds=creations.pod_seconds,
    )


def measure_trial(observed: Observations, diagnosed: Diagnosed) -> RolloutTrial | None:
    """Return the trial of the last rollout; None if it met no backlog, or its result is not known yet."""
    series = observed.select_series()
    controller = series.pod_controller
    if controller is None or not observed.all_rollouts:
        return None
    time, scrapes = observed.all_rollouts[-1], observed.answered_scrapes
    next_start = min((start for start in observed.starts if start > time), default=max(time, scrapes[-1]))
    working = skip_handover(series, Window(time, next_start))
    earlier = _select_busy(controller, scrapes[: bisect_left(scrapes, time)][::-1])
    later = _select_busy(controller, select_scrapes(scrapes, working))
    if earlier is None or later is None:
        return None

    diagnosis = diagnosed.diagnose(later)
    before, after = measure_pods(observed, diagnosed.diagnose(earlier)), measure_pods(observed, diagnosis)
    if before is None or after is None or after.has_outage:
        return None
    # The busy time ends before the data does if it has lasted for the whole trial, or if the backlog is gone.
    is_complete = later.seconds >= TRIAL_SECONDS or later.end < scrapes[-1]
    if not (is_complete or has_new_failures(before, after)):
        return None
    are_pods_counted = before.pod_share and after.pod_share
    if not are_pods_counted and not _have_turns_slowed(controller, earlier, later):
        after = replace(after, is_distorted=True)
    return RolloutTrial(
        time=time,
        workers_before=controller.concurrency(earlier) or before.parallel,
        workers=controller.concurrency(later) or after.parallel,
        before=before,
        after=after,
        cpu_cores=diagnosis.case.signals.process.cpu_cores.value,
    )


def _select_busy(controller: ControllerSeries, times: Sequence[float]) -> Window | None:
    """Return the time from the first of some scrapes for which keys waited without a pause, up to a trial's length.

    The scrapes may be in either order. None means that this time is too short to give a rate.
    """
    busy_times = takewhile(lambda time: (controller.backlog.get(time) or 0.0) >= 1.0, times)
    seconds = 0.0
    for time in busy_times:
        seconds = abs(time - times[0])
        if seconds >= TRIAL_SECONDS:
            break
    if seconds < _MIN_BUSY_SECONDS:
        return None
    return Window(times[0], times[0] + seconds) if times[0] < times[-1] else Window(times[0] - seconds, times[0])


def _have_turns_slowed(controller: ControllerSeries, earlier: Window, later: Window) -> bool:
    """Whether the reconciles that create Pods have become longer.

    The creations that metrics count include the RayClusters of RayJobs. Those come at the same pace with any
    number of workers, which would make the rate of Pods seem not to rise.
    """
    old_seconds, new_seconds = (measure_long_seconds(controller, window) for window in (earlier, later))
    return old_seconds is None or new_seconds is None or new_seconds >= SAME_FACTOR * old_seconds
