"""Finds out from the histogram of reconcile times whether KubeRay's calls to Ray's dashboards time out.

No metric counts these calls. But a reconcile ends at its first failed call, and KubeRay gives each call a fixed time.
So a reconcile whose call times out takes slightly more than that time, and falls into the bucket just above it.

Suppose that the RayJob controller is busy for 100 s, and that 48 of its reconciles take between 2 and 2.5 s. With a
timeout of 2 s, these account for 96 s, which is most of the time. Dashboards that answer after 1.5 s fill another
bucket. Slow writes can fill the same one, so the diagnosis first has to show that the time went into external calls.
"""

import math
from collections.abc import Iterable
from itertools import pairwise
from typing import Final

from advisor.knowledge.command_line import flag_values, without_program
from advisor.knowledge.defaults import DASHBOARD_TIMEOUT_SECONDS, PROXIED_DASHBOARD_TIMEOUT_SECONDS
from advisor.model.signal import Window
from advisor.signals.metrics.controllers import ControllerSeries

_PROXY_FLAG: Final = "use-kubernetes-proxy"
_MIN_SHARE: Final = 0.5


def has_timed_out_reconciles(callers: Iterable[ControllerSeries], args: tuple[str, ...], window: Window) -> bool:
    """Whether the reconciles that ended just after a timeout took most of the callers' time in a window.

    ``callers`` are the controllers that call dashboards, and ``args`` are the operator's arguments, if they are known.
    """
    timeouts = _list_possible_timeouts(args)
    all_seconds = 0.0
    timed_out_seconds = 0.0
    for caller in callers:
        all_seconds += caller.time.sum(window) or 0.0
        for (bound, count_within), (_, count_within_next) in pairwise(caller.time.count_buckets(window)):
            if any(math.isclose(bound, timeout) for timeout in timeouts):
                timed_out_seconds += bound * (count_within_next - count_within)
    return timed_out_seconds > _MIN_SHARE * all_seconds > 0.0


def _list_possible_timeouts(args: tuple[str, ...]) -> tuple[float, ...]:
    """Return the timeout that the operator's arguments give its calls; both timeouts if the arguments are unknown.

    >>> _list_possible_timeouts(("--qps=5",)), _list_possible_timeouts(("--use-kubernetes-proxy",))
    ((2.0,), (10.0,))
    """
    if not args:
        return (DASHBOARD_TIMEOUT_SECONDS, PROXIED_DASHBOARD_TIMEOUT_SECONDS)
    uses_proxy = flag_values(without_program(args)).get(_PROXY_FLAG) == "true"
    return (PROXIED_DASHBOARD_TIMEOUT_SECONDS if uses_proxy else DASHBOARD_TIMEOUT_SECONDS,)
