"""Questions for the figures that would decide between possible causes, and how to get each."""

import json
import re
from collections.abc import Sequence
from typing import Final

from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.case import Case
from advisor.model.finding import FindingCode, Question
from advisor.signals.facts.facts_signals import CONTROLLER_KEYS
from advisor.signals.operator_signals import SavedMetrics

_MAX_QUESTIONS = 3
_SIGNALS: Final = {key: name for name, key in CONTROLLER_KEYS.items()}
_RATE: Final = "sum(rate({0}[5m]))"
_MEAN: Final = "sum(rate({0}_sum{1}[5m])) / sum(rate({0}_count{1}[5m]))"
_RECONCILES: Final = _RATE.format("controller_runtime_reconcile_total{controller=NAME}")
_OBJECTS: Final = ("how many objects of NAME exist", "kubectl get KIND --all-namespaces --no-headers | wc -l")
_SAVED_WORDS: Final = ("workqueue_", "active_workers", "concurrent_reconciles", "reconcile_", "rest_client_")
"""Parts of the names of the metrics that tell the causes of a delay apart."""
_SAVE_METRICS: Final = (
    "for pause in 60 0; do curl --silent --include http://127.0.0.1:8080/metrics; sleep $pause; done "
    f"| grep -E '^Date|^process_|{'|'.join(_SAVED_WORDS)}' > metrics.txt"
)
"""Two scrapes and their times. They replace the earlier paste, since scrapes of different metrics are not combined."""
_METRIC: Final = re.compile(r"\b(?:workqueue|controller_runtime|rest_client)_\w+")
_OR: Final = "; or "

_QUESTIONS: Final = {
    "limiter_wait_seconds_mean": (
        "how long API requests wait in the client's limiter",
        _MEAN.format("rest_client_rate_limiter_duration_seconds", "")
        + f"{_OR}'Waited for ... due to client-side throttling' lines in the operator's log",
    ),
    "request_seconds_mean": ("how long an API request takes", _MEAN.format("rest_client_request_duration_seconds", "")),
    "requests_per_second": ("how many API requests the operator sends", _RATE.format("rest_client_requests_total")),
    "write_requests_per_second": (
        "how many writes the operator sends",
        _RATE.format('rest_client_requests_total{method=~"POST|PUT|PATCH|DELETE"}'),
    ),
    "conflict_ratio": (
        "how many updates are refused with 409",
        (
            'sum(rate(rest_client_requests_total{code="409",method=~"PUT|PATCH"}[5m])) / '
            'sum(rate(rest_client_requests_total{method=~"PUT|PATCH"}[5m]))'
        ),
    ),
    "api_calls_per_reconcile": (
        "how many API requests a reconcile of NAME makes",
        "sum(rate(rest_client_requests_total[5m])) / sum(rate(controller_runtime_reconcile_total[5m]))",
    ),
    "queue_wait_seconds_mean": (
        "how long objects of NAME wait in the queue",
        _MEAN.format("workqueue_queue_duration_seconds", "{name=NAME}"),
    ),
    "reconcile_seconds_mean": (
        "how long a reconcile of NAME takes",
        _MEAN.format("controller_runtime_reconcile_time_seconds", "{controller=NAME}"),
    ),
    "reconciles_per_second": ("how often NAME reconciles", _RECONCILES),
    "utilisation": (
        "how busy the reconcile workers of NAME are",
        (
            "avg_over_time(controller_runtime_active_workers{controller=NAME}[5m]) / "
            "controller_runtime_max_concurrent_reconciles"
        ),
    ),
    "depth_mean": ("how many objects of NAME wait", "sum(avg_over_time(workqueue_depth{name=NAME}[5m]))"),
    "depth_max": ("how many objects of NAME wait at a peak", "max_over_time(sum(workqueue_depth{name=NAME})[5m:])"),
    "error_ratio": (
        "how many reconciles of NAME fail",
        f"{_RATE.format('controller_runtime_reconcile_errors_total{controller=NAME}')} / {_RECONCILES}",
    ),
    "retries_per_second": ("how often NAME requeues an object", _RATE.format("workqueue_retries_total{name=NAME}")),
    "hottest_key_share": (
        "whether one object takes most of the time of NAME",
        "the operator's log (--log), which names the object of each reconcile",
    ),
    "distinct_keys": _OBJECTS,
    "objects": _OBJECTS,
    "resync_seconds": ("how often an object is reconciled without a change", "the operator's sync or poll interval"),
    "pending_seconds": (
        "how long Pods have been pending",
        "kubectl get pods, then kubectl describe pod POD",
    ),
    "scaling": (
        "whether more reconcile workers of NAME get more done",
        "the reconciles a second at two numbers of reconcile workers",
    ),
    "call_seconds_mean": (
        "how long the operator waits for services other than the API server",
        "its log, or a trace",
    ),
    "cpu_throttled_ratio": (
        "whether the operator's CPU is throttled",
        (
            "rate(container_cpu_cfs_throttled_periods_total[5m]) / rate(container_cpu_cfs_periods_total[5m]); "
            "or nr_throttled and nr_periods in /sys/fs/cgroup/cpu.stat of the container"
        ),
    ),
    "cpu_cores": ("how much CPU the operator uses", "rate(process_cpu_seconds_total[5m]), or kubectl top pod"),
    "memory_bytes": ("how much memory the operator uses", "container_memory_working_set_bytes, or kubectl top pod"),
    "oom_kills": (
        "why the operator's last container ended",
        "kubectl logs --previous POD; kubectl describe pod POD shows OOMKilled",
    ),
    "lease_errors_per_hour": (
        "whether the operator loses its lease",
        "kubectl logs --previous POD: 'leader election lost'",
    ),
    "leader": ("whether this replica leads", "leader_election_master_status of this Pod, or kubectl get lease"),
}
"""What each figure is in words, and how to get it, by the last part of its name; NAME is the controller."""


def best_questions(candidates: Sequence[Candidate], case: Case) -> tuple[Question, ...]:
    """Return the unknown figures that split the candidates' weight most evenly, the best first."""
    total = sum(candidate.weight for candidate in candidates)
    gains: dict[str, float] = {}
    for candidate in candidates:
        for place, figure in enumerate(figure for figure in candidate.figures if not _is_known(figure, case)):
            gains[figure] = gains.get(figure, 0.0) + candidate.weight / (1.0 + place)
    ranked = sorted(gains, key=lambda figure: abs(gains[figure] - total / 2.0))
    if not case.shows_delay:  # no rivals have to be told apart: the likeliest cause has to be confirmed
        ranked = list(dict.fromkeys((*list(gains)[:1], *ranked)))
    return tuple(_make_question(figure, candidates, case.signals.saved_metrics) for figure in ranked[:_MAX_QUESTIONS])


def _is_known(figure: str, case: Case) -> bool:
    """Whether a figure is given or follows from others."""
    part, _, key = figure.rpartition(".")
    if part == "external":
        return bool(getattr(case.signals.external, key).known)
    return not case.ranges[f"{part}.{_SIGNALS.get(key, key)}"].is_open


def _make_question(figure: str, candidates: Sequence[Candidate], saved: SavedMetrics | None) -> Question:
    controller, _, key = figure.partition(".")[2].rpartition(".")
    if figure.startswith("demand.objects."):
        controller, key = figure.removeprefix("demand.objects."), "objects"
    words, how = _QUESTIONS.get(key, (figure, "measure it, and state it in a facts file"))
    if saved is not None:
        how = _replace_query(how, saved)
    return Question(
        figure=figure,
        tells_apart=_list_decided_causes(figure, candidates),
        how=how.replace("NAME", json.dumps(controller)),
        text=words.replace("NAME", controller),
        is_scrape=how == _SAVE_METRICS,
    )


def _replace_query(how: str, saved: SavedMetrics) -> str:
    """Return a way to a figure that needs no Prometheus, for somebody who has saved the operator's metrics."""
    metrics = _METRIC.findall(how)
    if not metrics:
        return how
    is_filtered = not all(any(word in name for name in saved.names) for word in _SAVED_WORDS)
    if is_filtered or set(metrics) <= set(saved.names):
        return _SAVE_METRICS
    # The operator does not expose the metric, so another scrape would not have it either.
    return how.rpartition(_OR)[2]


def _list_decided_causes(figure: str, candidates: Sequence[Candidate]) -> tuple[FindingCode, ...]:
    """Return the causes that the figure proves or excludes, and the likeliest other one."""
    settled = [candidate.code for candidate in candidates if figure in candidate.figures]
    others = [candidate.code for candidate in candidates if candidate.code not in settled]
    return tuple(dict.fromkeys((*settled, *others[:1])))
