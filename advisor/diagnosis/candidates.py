"""Possible causes that the figures neither prove nor exclude, and figures that would decide between them.

Weights order the causes and decide whether a finding by exclusion is certain enough. They are estimates of what is
usual, and never prove or exclude a cause.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from advisor.diagnosis.case import Case
from advisor.model.finding import FindingCode, Question, Severity
from advisor.model.signals import ControllerSignals
from advisor.signals.facts_signals import CONTROLLER_KEYS

LIKELY, EVEN, SLIGHT, REMOTE = 0.8, 0.5, 0.2, 0.1
LONG_RECONCILE_SECONDS = 10.0
"""A reconcile this long waits for another service: CPU and API server seldom take so long."""
USUAL_CALLS = 5.0
"""Usual largest number of requests of a reconcile, if unknown."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A possible cause; ``figures`` are the facts that would prove or exclude it, the best first."""

    code: FindingCode
    weight: float
    reason: str
    figures: tuple[str, ...]


def get_main_controller(case: Case) -> ControllerSignals | None:
    """Return the controller whose keys wait longest, or may wait and have the fewest workers."""
    if case.longest_waiting is not None and case.harm is not Severity.INFO:
        return case.longest_waiting
    unknown = [controller for controller in case.signals.controllers if not controller.queue_wait_seconds_mean.known]
    return min(
        unknown or case.signals.controllers,
        key=lambda controller: controller.max_concurrent_reconciles.or_else(1.0),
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


_MAX_QUESTIONS = 3
_SETTLED = 1.5
"""Factor between the ends of a range up to which the figure counts as known."""
_SIGNALS: Final = {key: name for name, key in CONTROLLER_KEYS.items()}
_RATE: Final = "sum(rate({0}[5m]))"
_MEAN: Final = "sum(rate({0}_sum[5m])) / sum(rate({0}_count[5m]))"

_WAYS: Final = {
    "limiter_wait_seconds_mean": _MEAN.format("rest_client_rate_limiter_duration_seconds")
    + "; or 'Waited for ... due to client-side throttling' lines in the operator's log",
    "request_seconds_mean": _MEAN.format("rest_client_request_duration_seconds"),
    "requests_per_second": _RATE.format("rest_client_requests_total"),
    "write_requests_per_second": 'sum(rate(rest_client_requests_total{method=~"POST|PUT|PATCH|DELETE"}[5m]))',
    "conflict_ratio": 'sum(rate(rest_client_requests_total{code="409",method=~"PUT|PATCH"}[5m])) / '
    'sum(rate(rest_client_requests_total{method=~"PUT|PATCH"}[5m]))',
    "api_calls_per_reconcile": "sum(rate(rest_client_requests_total[5m])) / "
    "sum(rate(controller_runtime_reconcile_total[5m]))",
    "queue_wait_seconds_mean": _MEAN.format("workqueue_queue_duration_seconds"),
    "reconcile_seconds_mean": _MEAN.format("controller_runtime_reconcile_time_seconds"),
    "reconciles_per_second": _RATE.format("controller_runtime_reconcile_total"),
    "utilisation": "avg_over_time(controller_runtime_active_workers[5m]) / "
    "controller_runtime_max_concurrent_reconciles",
    "depth_mean": "sum(avg_over_time(workqueue_depth[5m]))",
    "depth_max": "max_over_time(sum(workqueue_depth)[5m:])",
    "error_ratio": 'sum(rate(controller_runtime_reconcile_total{result="error"}[5m])) / '
    "sum(rate(controller_runtime_reconcile_total[5m]))",
    "retries_per_second": _RATE.format("workqueue_retries_total"),
    "hottest_key_share": "the operator's log (--log), which names the object of each reconcile",
    "distinct_keys": "how many objects of this kind exist: kubectl get KIND -A --no-headers | wc -l",
    "objects": "how many objects of this kind exist: kubectl get KIND -A --no-headers | wc -l",
    "resync_seconds": "how often each object is reconciled without a change: the operator's sync or poll interval",
    "scaling": "the reconciles a second at two numbers of reconcile workers",
    "call_seconds_mean": "how long the operator waits for services other than the API server: its log, or a trace",
    "cpu_throttled_ratio": "rate(container_cpu_cfs_throttled_periods_total[5m]) / "
    "rate(container_cpu_cfs_periods_total[5m]); "
    "or nr_throttled and nr_periods in /sys/fs/cgroup/cpu.stat of the container",
    "cpu_cores": "rate(process_cpu_seconds_total[5m]), or kubectl top pod",
    "memory_bytes": "container_memory_working_set_bytes, or kubectl top pod",
    "oom_kills": "kubectl describe pod: how often the last state was OOMKilled",
    "leader": "leader_election_master_status of this Pod, or kubectl get lease",
}
"""How to get each figure, by the last part of its name."""


def best_questions(candidates: Sequence[Candidate], case: Case) -> tuple[Question, ...]:
    """Return the unknown figures that split the candidates' weight most evenly, the best first."""
    total = sum(candidate.weight for candidate in candidates)
    gains: dict[str, float] = {}
    for candidate in candidates:
        for place, figure in enumerate(figure for figure in candidate.figures if not _is_known(figure, case)):
            gains[figure] = gains.get(figure, 0.0) + candidate.weight / (1.0 + place)
    ranked = sorted(gains, key=lambda figure: abs(gains[figure] - total / 2.0))
    return tuple(
        Question(figure=figure, tells_apart=_decided_causes(figure, candidates), how=_describe_way(figure))
        for figure in ranked[:_MAX_QUESTIONS]
    )


def _is_known(figure: str, case: Case) -> bool:
    """Whether a figure is given or follows from others."""
    part, _, key = figure.rpartition(".")
    if part == "external":
        return bool(getattr(case.signals.external, key).known)
    known = case.ranges[f"{part}.{_SIGNALS.get(key, key)}"]
    return known.high <= _SETTLED * known.low


def _decided_causes(figure: str, candidates: Sequence[Candidate]) -> tuple[FindingCode, ...]:
    """Return the causes that the figure proves or excludes, and the likeliest other one."""
    settled = [candidate.code for candidate in candidates if figure in candidate.figures]
    others = [candidate.code for candidate in candidates if candidate.code not in settled]
    return tuple(dict.fromkeys((*settled, *others[:1])))


def _describe_way(figure: str) -> str:
    name = "objects" if figure.startswith("demand.objects.") else figure.rsplit(".", 1)[-1]
    return _WAYS.get(name, "measure it, and state it in a facts file")
