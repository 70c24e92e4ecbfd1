"""All signals of an operator, with the profile that explains them."""

import msgspec

from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import KUBERAY
from advisor.model.handover import Handover
from advisor.model.harm import Harm
from advisor.model.hotspot import Hotspot
from advisor.model.inputs.work import Purpose
from advisor.model.signal import Window
from advisor.model.signals import (
    ApiServerSignals,
    ControllerSignals,
    ExternalSignals,
    Figures,
    KeyLoad,
    LogSignals,
    NamespaceLoad,
    TimeBudget,
)


class ControllerWork(msgspec.Struct, frozen=True, kw_only=True):
    """One controller's reconciles in the log, and the objects that it polls."""

    seconds: dict[Purpose, float] = {}
    reconciles: float = 0.0
    poll_count: float = 0.0
    running_count: int = 0  # at the window's end
    running_peak: int = 0


class LackingWorkers(msgspec.Struct, frozen=True):
    """The worker Pods that a RayCluster has yet to get, of all that its spec asks for."""

    missing_count: int
    wanted_count: int


class CpuResize(msgspec.Struct, frozen=True, kw_only=True):
    """A change of the running operator's CPU limit: the new limit, and what the operator used before."""

    limit_cores: float
    used_cores: float


class ProbeFigures(msgspec.Struct, frozen=True, kw_only=True):
    """What decides whether the operator answers a probe on /metrics in time. A figure is None if it is unknown."""

    time: float  # the Unix time up to which the figures hold
    kills: Harm | None = None  # the kill loop that they are about; None for a quiet operator
    timeout_seconds: float | None = None  # of the liveness probe; 0 if that does not read /metrics
    answer_seconds: float | None = None  # of the median scrape
    limit_cores: float | None = None  # 0 for none
    throttled_ratio: float | None = None
    job_count: int = 0  # at least
    object_count: int = 0  # likewise, of all Ray objects
    is_kuberay: bool = True


class SavedMetrics(msgspec.Struct, frozen=True, kw_only=True):
    """What saved scrapes show besides their facts. People filter them, so a share may lack its total."""

    names: tuple[str, ...]  # of the metrics that were kept
    error_count: float = 0.0  # failed reconciles of all controllers
    answer_shares: dict[str, float] = {}  # of all API requests, by HTTP status; known also where no rate is


class LoggedThrottling(msgspec.Struct, frozen=True, kw_only=True):
    """The lines about waits in the client's limiter, in a log that is analysed without samples."""

    line_count: int
    log_seconds: float  # 0 if the lines have no times


class OperatorSignals(Figures, frozen=True, kw_only=True, omit_defaults=True):
    """All signals of one operator in one window."""

    log: LogSignals
    external: ExternalSignals
    budget: TimeBudget
    keys: tuple[KeyLoad, ...]
    namespaces: tuple[NamespaceLoad, ...]
    queue: str  # ``priority``, ``classic`` or ``unknown``
    absent_series: tuple[str, ...]  # missing series that this operator should expose
    api_server: ApiServerSignals | None = None  # None if the input has no series of the API server
    saved_metrics: SavedMetrics | None = None  # None unless the figures are from saved scrapes
    logged_throttling: LoggedThrottling | None = None
    profile: Profile = KUBERAY
    restart_times: tuple[float, ...] = ()  # without rollouts
    throttled_time_share: float | None = None  # of the window, the CFS periods in which the CPU quota was used up
    cpu_resize: CpuResize | None = None  # if the window begins in the minutes after one
    work: dict[str, ControllerWork] = msgspec.field(default_factory=dict)
    failing_writes: tuple[Window, ...] = ()  # times of the whole observation in which many got 5xx or no answer
    # By namespace and name, at the window's end.
    lacking_workers: dict[tuple[str, str], LackingWorkers] = msgspec.field(default_factory=dict)
    lost_leases: tuple[Window, ...] = ()  # likewise, in which the operator lost its lease or could not get it
    handovers: tuple[Handover, ...] = ()  # those that overlap the window; only samples show them
    starved: tuple[Harm, ...] = ()  # the running objects that got no polls at some time of the window
    hotspot: Hotspot | None = None  # needs the log and the objects
    # Whether reconciles that ended just after KubeRay's timeout for a dashboard took most of their controllers' time.
    has_timed_out_reconciles: bool = False
    do_timeouts_last: bool = False  # whether the window reaches the last scrape, and the last scrapes still show them

    def controller(self, name: str) -> ControllerSignals | None:
        """Return the controller with this label, or None."""
        return next((controller for controller in self.controllers if controller.controller == name), None)
