"""Possible causes that the figures neither prove nor exclude.

Weights order the causes and decide whether a finding by exclusion is certain enough. They are estimates of what is
usual, and never prove or exclude a cause.
"""

import enum
from dataclasses import dataclass

from advisor.diagnosis.case import Case
from advisor.model.finding import FindingCode, Severity
from advisor.model.signals import ControllerSignals

# The weights are assumed. A finding is a guess if the weights of its open rivals add up to about a half (engine.py).
LIKELY = 0.8
"""A figure points to this cause more than to any other."""
EVEN = 0.5
"""A figure fits this cause as well as another. One such rival is enough to prevent a claim."""
SLIGHT = 0.2
"""No figure points to this cause, but it is common."""
REMOTE = 0.1
"""No figure points to this cause, and another explains the figures better."""
LONG_RECONCILE_SECONDS = 10.0
"""A reconcile this long waits for another service: CPU and API server seldom take so long. Assumed."""
USUAL_CALLS = 5.0
"""Usual largest number of requests of a reconcile, if unknown. Assumed; a RayCluster without workers needs three."""


class Support(enum.Enum):
    """What points to a possible cause."""

    FIGURE = enum.auto()
    SETTING = enum.auto()  # the settings would make it the first limit under load
    NONE = enum.auto()  # it is only not excluded


@dataclass(frozen=True, slots=True)
class Candidate:
    """A possible cause; ``figures`` are the facts that would prove or exclude it, the best first."""

    code: FindingCode
    weight: float
    reason: str
    figures: tuple[str, ...]
    support: Support = Support.FIGURE


def get_support(weight: float) -> Support:
    """Return the support of a cause whose weight stays slight unless a figure points to it."""
    return Support.FIGURE if weight > SLIGHT else Support.NONE


def get_main_controller(case: Case) -> ControllerSignals | None:
    """Return the controller whose keys wait longest; else, of those that may wait, the busiest or smallest."""
    if case.longest_waiting is not None and case.harm is not Severity.INFO:
        return case.longest_waiting
    active = [controller for controller in case.served if controller.reconciles_per_second.value != 0.0]
    return min(
        active or case.served,
        key=lambda controller: (
            case.harm_of(controller).rank,
            controller.queue_wait_seconds_mean.known,
            -controller.utilisation.or_else(0.0),
            -controller.busy_workers_mean.or_else(0.0),
            controller.max_concurrent_reconciles.or_else(1.0),
            -controller.counted_reconciles.or_else(0.0),
        ),
        default=None,
    )


def name_figures(case: Case, *names: str) -> tuple[str, ...]:
    """Return the full names of figures of the main controller."""
    main = get_main_controller(case)
    return tuple(f"controllers.{main.controller}.{name}" for name in names) if main is not None else ()


def estimate_request_seconds(case: Case) -> float:
    """Return the time per request of the slowest controller's reconciles; 0 if unknown."""
    times = (
        controller.work_seconds_mean.or_else(0.0) / (controller.api_calls_per_reconcile.value or USUAL_CALLS)
        for controller in case.signals.controllers
    )
    return max(times, default=0.0)
