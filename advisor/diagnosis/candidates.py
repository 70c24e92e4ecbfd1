"""Candidates: causes that remain possible, because the figures neither prove nor exclude them.

Each candidate has a weight, which is a rough estimate of how likely the cause is. Weights order the candidates in a
report, and decide whether a finding that needs their absence is certain enough. They never prove or exclude a cause.

Suppose that all workers are busy, and nothing is known about the operator's CPU. If the rule ``cpu-limited`` gives its
candidate the weight `SLIGHT`, the report still says that workers are lacking, but with medium confidence. With the
weight `EVEN`, it lists both causes as possible, and asks for the CPU figures. `engine` has the limits.

All weights are assumed, not measured.
"""

import enum
from dataclasses import dataclass

from advisor.diagnosis.case import Case
from advisor.model.finding import FindingCode, Severity
from advisor.model.signals import ControllerSignals

LIKELY = 0.8
"""The weight of a possible cause to which a figure points more than to any other cause."""
EVEN = 0.5
"""The weight of a possible cause that fits a figure as well as another cause does. A single candidate of this weight is
enough to keep the diagnosis from naming a cause which the candidate would refute. The exception is a finding that all
is well, made from the operator's own metrics or log: it stands if no figure points to the candidate."""
SLIGHT = 0.2
"""The weight of a possible cause to which no figure points, but which is common."""
REMOTE = 0.1
"""The weight of a possible cause to which no figure points, while another cause explains the figures better."""
LONG_RECONCILE_SECONDS = 10.0
"""A reconcile that takes this long probably waits for another service, such as Ray's dashboard, because computing and
API requests seldom take so long. Such a reconcile proves nothing: it only makes slow external calls, or workers that
slow each other down, a possible cause. The value is assumed."""
USUAL_CALLS = 5.0
"""How many API requests a reconcile is taken to make if no figure gives the number. The value is assumed, and meant to
be on the high side: a RayCluster without worker Pods needs three."""


class Support(enum.Enum):
    """What points to a possible cause."""

    FIGURE = enum.auto()  # a measured or stated figure
    SETTING = enum.auto()  # only the operator's settings, which would make this cause the first limit under load
    NONE = enum.auto()  # nothing; the cause is possible only because no figure excludes it


@dataclass(frozen=True, slots=True)
class Candidate:
    """A cause that the figures neither prove nor exclude.

    Attributes:
        code: The finding that would be reported if the cause were proven.
        weight: How likely the cause is, from 0 to 1.
        reason: Why the cause is possible, in words for the report.
        figures: The names of the figures that would prove or exclude the cause, the most useful first.
        support: What points to the cause.
    """

    code: FindingCode
    weight: float
    reason: str
    figures: tuple[str, ...]
    support: Support = Support.FIGURE


def get_support(weight: float) -> Support:
    """Return ``Support.FIGURE`` for a weight above `SLIGHT`, and ``Support.NONE`` for any other weight.

    This is for rules that give a possible cause a higher weight only when a figure points to that cause.
    """
    return Support.FIGURE if weight > SLIGHT else Support.NONE


def get_main_controller(case: Case) -> ControllerSignals | None:
    """Return the controller that most probably delays objects, so that questions to the user are about that controller.

    If the queue wait of any controller is long enough for a warning (`Case.harm`), it is the controller with the
    largest sum of waits. Otherwise, or if no such sum is known, it is the best guess. Controllers that are known to
    reconcile nothing are then left out, unless all are. Of the rest, the more severe wait decides, then an unknown wait
    before a known one, and then the larger share of busy workers.

    Return None if there is no controller, or only controllers whose workers have never started.
    """
    if case.longest_waiting is not None and case.harm is not Severity.INFO:
        return case.longest_waiting

    def rank_controller(controller: ControllerSignals) -> tuple[int, bool, float, float, float, float]:
        """Return a sort key that is lowest for the most suspicious controller. Later entries only break ties."""
        return (
            case.harm_of(controller).rank,  # the most severe queue wait
            controller.queue_wait_seconds_mean.known,  # an unknown wait, which may be long, before a known one
            -controller.utilisation.or_else(0.0),  # the largest share of busy workers
            -controller.busy_workers_mean.or_else(0.0),  # the most busy workers
            controller.max_concurrent_reconciles.or_else(1.0),  # the fewest workers
            -controller.counted_reconciles.or_else(0.0),  # the most reconciles
        )

    active = [controller for controller in case.served if controller.reconciles_per_second.value != 0.0]
    return min(active or case.served, key=rank_controller, default=None)


def name_figures(case: Case, *names: str) -> tuple[str, ...]:
    """Return the full names that some figures have for the controller which most probably delays objects.

    For example, "utilisation" becomes "controllers.rayjob.utilisation". The result is empty without such a controller.
    """
    main_controller = get_main_controller(case)
    if main_controller is None:
        return ()
    return tuple(f"controllers.{main_controller.controller}.{name}" for name in names)


def estimate_request_seconds(case: Case) -> float:
    """Return how long an API request would take if reconciles spent all their time on API requests; 0 if unknown.

    A reconcile of 2 s with 4 API requests gives 0.5 s. If the number of API requests is unknown or 0, `USUAL_CALLS` are
    assumed. Of several controllers, the highest result counts.
    """
    request_seconds = (
        controller.work_seconds_mean.or_else(0.0) / (controller.api_calls_per_reconcile.value or USUAL_CALLS)
        for controller in case.signals.controllers
    )
    return max(request_seconds, default=0.0)
