"""Checks whether a run of the simulator matches what was measured, so that its other runs can be trusted.

The run has the same load and the same settings as the measurement. Its work must match closely. Its queue waits need to
match only roughly, because near full use a small error in the work makes a large error in the waits.

Suppose that a burst of RayClusters kept the workers busy for 100 s, its clusters waited 1,000 s in total, and its
requests had a mean delay of 20 s. A run's work may then differ by `_CLOSE_RATIO` of the 100 s, and its waiting by
`_CLUSTER_WAIT_RATIO` of the 1,000 s. So 40% too much is accepted for the waiting, but not for the work:

>>> _is_close(simulated=1400.0, measured=1000.0, ratio=_CLUSTER_WAIT_RATIO)
True
>>> _is_close(simulated=140.0, measured=100.0, ratio=_CLOSE_RATIO)
False

The run's mean delay must reach about `_MIN_DELAY_SHARE` of the 20 s. If the time until a cluster is ready was measured,
the run must usually match that as closely as the work. `reproduces_work` has the exceptions, and the check for a load
in which polled RayJobs or RayServices suffer most.
"""

from collections.abc import Sequence
from statistics import fmean
from typing import Final

from advisor.simulator.fitting.operating_point import OperatingPoint, PollingFigures
from advisor.simulator.run_result import RunResult

_CLOSE_RATIO: Final = 0.25
"""The simulated work, and the simulated time until a cluster is ready, may differ by this share of the measured value.
The work is the busy time of the RayCluster workers, or the time of a reconcile if polls are compared
(`reproduces_work`). The time until ready may always differ by `_NOISE_SECONDS`."""
_POLL_WAIT_RATIO: Final = 2.0 * _CLOSE_RATIO
"""The simulated queue wait of polled RayJobs or RayServices may differ by this share of the measured wait, or by
`_NOISE_SECONDS` if that is more. It is compared only if it was measured as at least `_MIN_POLL_WAIT_SHARE` of the mean
wait of RayClusters."""
_CLUSTER_WAIT_RATIO: Final = 0.7
"""The simulated total queue wait of RayClusters may differ by this share of the measured wait, or by `_NOISE_SECONDS`
if that is more. It is not compared if the waits of polled RayJobs or RayServices are compared instead
(`get_leading_polls`)."""
_NOISE_SECONDS: Final = 0.2
"""A difference of up to this much in a queue wait, a delay or the time until ready is noise. It is accepted even if it
is a large share of that time. The workers' busy time and the time of a reconcile get no such allowance."""
_MIN_DELAY_SHARE: Final = 0.5
"""The requests of a run must have at least this share of the measured mean delay, less `_NOISE_SECONDS`. A run with
less lacks whatever held the real requests up, so it cannot show which settings would help them. If 60 delays were
measured, the run's mean is that of its 60 slowest requests. There is no upper limit."""
_MIN_POLL_WAIT_SHARE: Final = 0.25
"""Polled objects count as suffering most if their queue wait is at least this share of that of RayClusters. A shorter
wait weighs more for them, because they wait again at every poll."""


def reproduces_work(run: RunResult, point: OperatingPoint) -> bool:
    """Whether a simulated run with the measured settings has about the measured work and queue waits.

    If polled RayJobs or RayServices suffer most, their controller is compared: its queue wait within
    `_POLL_WAIT_RATIO`, and the time of a reconcile within `_CLOSE_RATIO`. Otherwise the RayCluster controller is
    compared: its total queue wait within `_CLUSTER_WAIT_RATIO`, and its busy time and the time until ready within
    `_CLOSE_RATIO`.

    A queue wait or a time until ready may always differ by `_NOISE_SECONDS`. The time until ready is not compared if
    the load was rebuilt from metrics, or if RayJobs or RayServices arrive in it.

    The result is false if the workers' busy time was not measured, even if polls are compared, and if the run lacks the
    compared controller. Any other figure that was not measured is ignored.
    """
    measured = point.measured
    polls = get_leading_polls(point)
    controller = run.controller("raycluster" if polls is None else polls.controller)
    if controller is None or measured.busy_worker_seconds is None:
        return False
    if polls is not None:
        is_wait_close = _is_close(controller.queue_wait_seconds_mean, polls.queue_wait_seconds_mean, _POLL_WAIT_RATIO)
        is_work_close = _is_close(controller.reconcile_seconds_mean, polls.reconcile_seconds_mean, noise_seconds=0.0)
        return is_wait_close and is_work_close

    # KubeRay's metrics call a cluster provisioned once the Pods in the operator's cache run, which may be too early. So
    # the time until ready is not compared if the load was rebuilt from metrics.
    ready_seconds = None if point.is_rebuilt else get_ready_seconds(point)
    return (
        _is_close(run.waiting_key_seconds("raycluster"), measured.waiting_key_seconds, _CLUSTER_WAIT_RATIO)
        and _is_close(run.ready_seconds_mean, ready_seconds)
        and _is_close(run.busy_worker_seconds("raycluster"), measured.busy_worker_seconds, noise_seconds=0.0)
    )


def reproduces_delay(run: RunResult, delays: Sequence[float]) -> bool:
    """Whether simulated requests wait at least `_MIN_DELAY_SHARE` of the measured ``delays``, less `_NOISE_SECONDS`.

    The run may include quiet time around the measured period, whose quick requests would lower its mean. So if 60
    delays were measured, only the 60 slowest requests of the run count. A run is never rejected for waiting too long.
    The result is true if no delays were measured.
    """
    if not delays:
        return True
    slowest_delays = sorted(run.delay_seconds, reverse=True)[: len(delays)]
    simulated_seconds = fmean(slowest_delays) if slowest_delays else 0.0
    return simulated_seconds >= _MIN_DELAY_SHARE * fmean(delays) - _NOISE_SECONDS


def get_leading_polls(point: OperatingPoint) -> PollingFigures | None:
    """Return the measured figures of the polled RayJobs or RayServices, if these suffer most from the load.

    They do if their mean queue wait is at least `_MIN_POLL_WAIT_SHARE` of that of RayClusters, or if the wait of
    RayClusters is unknown. Otherwise, and if nothing is polled, the result is None.
    """
    polls = point.measured.polling
    if polls is None:
        return None
    cluster_wait_seconds = point.measured.queue_wait_seconds_mean or 0.0
    is_leading = polls.queue_wait_seconds_mean >= _MIN_POLL_WAIT_SHARE * cluster_wait_seconds
    return polls if is_leading else None


def get_ready_seconds(point: OperatingPoint) -> float | None:
    """Return the measured mean time until a RayCluster is ready, if it can be compared with that of a simulated run.

    The result is None if RayJobs or RayServices arrive in the load. A run counts the time from their creation, whereas
    the measurement counts from the later creation of their RayCluster.
    """
    has_owners = any(arrival.kind != "RayCluster" for arrival in point.workload.arrivals)
    return None if has_owners else point.measured.ready_seconds_mean


def _is_close(
    simulated: float | None, measured: float | None, ratio: float = _CLOSE_RATIO, noise_seconds: float = _NOISE_SECONDS
) -> bool:
    """Whether a simulated time differs from the measured time by at most ``ratio`` of it, or by ``noise_seconds``.

    The result is true if nothing was measured, and false if only the simulated time is missing.
    """
    if measured is None:
        return True
    if simulated is None:
        return False
    return abs(simulated - measured) <= max(noise_seconds, ratio * measured)
