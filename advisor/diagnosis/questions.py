"""Chooses which missing figures to ask the user for when several causes are possible, and says how to get each figure.

Each possible cause has a weight, which says how likely it is, and names the figures that would prove or exclude it. The
best question is the one that settles about half of the total weight, since either answer then rules out much.

Suppose that three causes have the weights 0.5, 0.2 and 0.1, so that half of the total is 0.4. A cause gives all its
weight to its first unknown figure, half of it to the second, and a third to the third. If no two causes share a figure,
the first figure of the likeliest cause scores 0.5, its second figure 0.25, and the first figures of the other causes
0.2 and 0.1. If `_MAX_QUESTIONS` is 3, the report asks for the three figures that are closest to 0.4: those with 0.5,
0.25 and 0.2.

If the figures show no delay, the first question is always about the likeliest cause; see `best_questions`.
"""

import json
import math
import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.case import Case
from advisor.knowledge.logs import THROTTLE_LINE_MIN_WAIT_SECONDS
from advisor.knowledge.versions import lookup
from advisor.model.finding import FindingCode, Question
from advisor.signals.facts.facts_signals import CONTROLLER_KEYS
from advisor.signals.operator_signals import SavedMetrics

_MAX_QUESTIONS: Final = 3
_SIGNAL_NAMES: Final = {key: name for name, key in CONTROLLER_KEYS.items()}
"""For each key that a controller has in a facts file, the name of the field in `ControllerSignals`."""
_RATE: Final = "sum(rate({0}[5m]))"
_MEAN: Final = "sum(rate({0}_sum{1}[5m])) / sum(rate({0}_count{1}[5m]))"
_RECONCILES: Final = _RATE.format("controller_runtime_reconcile_total{controller=NAME}")
_SAVED_WORDS: Final = ("workqueue_", "active_workers", "concurrent_reconciles", "reconcile_", "rest_client_")
"""The command that saves the operator's metrics keeps the metrics whose names contain one of these words. They are the
metrics that tell the causes of a delay apart. The command also keeps the metrics whose names begin with ``process_``,
and the header ``Date``. Saved scrapes in which one of these words is in no name are taken to have been filtered."""
_SAVE_METRICS: Final = (
    "for pause in 60 0; do curl --silent --include http://127.0.0.1:8080/metrics; sleep $pause; done "
    f"| grep -E '^Date|^process_|{'|'.join(_SAVED_WORDS)}' > metrics.txt"
)
"""A shell command that saves two scrapes of the operator's metrics, 60 s apart, each with its time. It saves all useful
metrics and not only the missing one, because an analysis does not combine scrapes that have different metrics."""
_OPERATOR_METRIC: Final = re.compile(r"\b(?:workqueue|controller_runtime|rest_client)_\w+")
_CLIENT_HISTOGRAMS: Final = ("rest_client_rate_limiter_duration_seconds", "rest_client_request_duration_seconds")
_SERIES_SUFFIX: Final = re.compile(r"(?:_bucket|_sum|_count|\*)$")
_CLIENT_GO_QPS: Final = 5.0
"""The default of client-go, which is the lowest QPS that operators commonly have."""


class _FigureGuide(NamedTuple):
    """What a figure means and how to get it. In each text, NAME is later replaced by the name of the controller."""

    meaning: str
    query: str = ""  # a Prometheus query of the operator's queue, controller or client metrics, if they give the figure
    other_way: str = ""  # a way to the figure that does not need those metrics, if there is one
    pod_query: str = ""  # a query of the metrics of the operator's process or container, if they give the figure

    @property
    def all_ways(self) -> str:
        """The ways that exist as one instruction; "" if there is none."""
        return "; or ".join(way for way in (self.query, self.pod_query, self.other_way) if way)


_OBJECTS: Final = _FigureGuide(
    "how many objects of NAME exist", other_way="kubectl get KIND --all-namespaces --no-headers | wc -l"
)
_GUIDES: Final = {
    "limiter_wait_seconds_mean": _FigureGuide(
        "how long API requests wait in the client's limiter on average",
        query=_MEAN.format("rest_client_rate_limiter_duration_seconds", ""),
        other_way="'Waited for ... due to client-side throttling' lines in the operator's log",
    ),
    "request_seconds_mean": _FigureGuide(
        "how long an API request takes", query=_MEAN.format("rest_client_request_duration_seconds", "")
    ),
    "requests_per_second": _FigureGuide(
        "how many API requests the operator sends", query=_RATE.format("rest_client_requests_total")
    ),
    "write_requests_per_second": _FigureGuide(
        "how many writes the operator sends",
        query=_RATE.format('rest_client_requests_total{method=~"POST|PUT|PATCH|DELETE"}'),
    ),
    "conflict_ratio": _FigureGuide(
        "how many updates are refused with 409",
        query=(
            'sum(rate(rest_client_requests_total{code="409",method=~"PUT|PATCH"}[5m])) / '
            'sum(rate(rest_client_requests_total{method=~"PUT|PATCH"}[5m]))'
        ),
    ),
    "api_calls_per_reconcile": _FigureGuide(
        "how many API requests a reconcile of NAME makes",
        query="sum(rate(rest_client_requests_total[5m])) / sum(rate(controller_runtime_reconcile_total[5m]))",
    ),
    "queue_wait_seconds_mean": _FigureGuide(
        "how long objects of NAME wait in the queue",
        query=_MEAN.format("workqueue_queue_duration_seconds", "{name=NAME}"),
    ),
    "reconcile_seconds_mean": _FigureGuide(
        "how long a reconcile of NAME takes",
        query=_MEAN.format("controller_runtime_reconcile_time_seconds", "{controller=NAME}"),
    ),
    "reconciles_per_second": _FigureGuide("how often NAME reconciles", query=_RECONCILES),
    "utilisation": _FigureGuide(
        "how busy the reconcile workers of NAME are",
        query=(
            "avg_over_time(controller_runtime_active_workers{controller=NAME}[5m]) / "
            "controller_runtime_max_concurrent_reconciles"
        ),
    ),
    "depth_mean": _FigureGuide(
        "how many objects of NAME wait", query="sum(avg_over_time(workqueue_depth{name=NAME}[5m]))"
    ),
    "depth_max": _FigureGuide(
        "how many objects of NAME wait at a peak", query="max_over_time(sum(workqueue_depth{name=NAME})[5m:])"
    ),
    "error_ratio": _FigureGuide(
        "how many reconciles of NAME fail",
        query=f"{_RATE.format('controller_runtime_reconcile_errors_total{controller=NAME}')} / {_RECONCILES}",
    ),
    "retries_per_second": _FigureGuide(
        "how often NAME requeues an object", query=_RATE.format("workqueue_retries_total{name=NAME}")
    ),
    "hottest_key_share": _FigureGuide(
        "whether one object takes most of the time of NAME",
        other_way="the operator's log (--log), which names the object of each reconcile",
    ),
    "distinct_keys": _OBJECTS,
    "objects": _OBJECTS,
    "resync_seconds": _FigureGuide(
        "how often an object is reconciled without a change", other_way="the operator's sync or poll interval"
    ),
    "pending_seconds": _FigureGuide(
        "how long Pods have been pending", other_way="kubectl get pods, then kubectl describe pod POD"
    ),
    "scaling": _FigureGuide(
        "whether more reconcile workers of NAME get more done",
        other_way="the reconciles a second at two numbers of reconcile workers",
    ),
    "call_seconds_mean": _FigureGuide(
        "how long the operator waits for services other than the API server", other_way="its log, or a trace"
    ),
    "cpu_throttled_ratio": _FigureGuide(
        "whether the operator's CPU is throttled",
        pod_query="rate(container_cpu_cfs_throttled_periods_total[5m]) / rate(container_cpu_cfs_periods_total[5m])",
        other_way="nr_throttled and nr_periods in /sys/fs/cgroup/cpu.stat of the container",
    ),
    "cpu_cores": _FigureGuide(
        "how much CPU the operator uses", pod_query="rate(process_cpu_seconds_total[5m])", other_way="kubectl top pod"
    ),
    "memory_bytes": _FigureGuide(
        "how much memory the operator uses", pod_query="container_memory_working_set_bytes", other_way="kubectl top pod"
    ),
    "oom_kills": _FigureGuide(
        "why the operator's last container ended",
        other_way="kubectl logs --previous POD; kubectl describe pod POD shows OOMKilled",
    ),
    "lease_errors_per_hour": _FigureGuide(
        "whether the operator loses its lease", other_way="kubectl logs --previous POD: 'leader election lost'"
    ),
    "leader": _FigureGuide(
        "whether this replica leads",
        pod_query="leader_election_master_status of this Pod",
        other_way="kubectl get lease",
    ),
}
"""The guide to each figure, by the last part of the figure's name."""


def best_questions(candidates: Sequence[Candidate], case: Case) -> tuple[Question, ...]:
    """Return up to `_MAX_QUESTIONS` questions for the figures that best decide between possible causes, the best first.

    The best figure is the one that settles closest to half of the total weight of ``candidates``, which are ordered the
    likeliest first. If the figures show no delay, the first question is instead the one that would confirm the
    likeliest cause: the first unknown figure of the first candidate that has any. The result is empty if there are no
    candidates, or if all their figures are known or cannot be had.
    """
    settled_weights: dict[str, float] = {}
    for candidate in candidates:
        unknown_figures = [figure for figure in candidate.figures if not _is_known(figure, case)]
        obtainable_figures = [figure for figure in unknown_figures if _find_guide(figure, case).all_ways]
        for position, figure in enumerate(obtainable_figures, start=1):
            settled_weights[figure] = settled_weights.get(figure, 0.0) + candidate.weight / position

    half_weight = sum(candidate.weight for candidate in candidates) / 2.0
    ranked_figures = sorted(settled_weights, key=lambda figure: abs(settled_weights[figure] - half_weight))
    if not case.shows_delay and ranked_figures:
        # Without a delay, the question is not which cause explains it, but whether the likeliest cause exists at all.
        figure_of_likeliest = next(iter(settled_weights))
        ranked_figures.remove(figure_of_likeliest)
        ranked_figures.insert(0, figure_of_likeliest)

    return tuple(_make_question(figure, candidates, case) for figure in ranked_figures[:_MAX_QUESTIONS])


def _is_known(figure: str, case: Case) -> bool:
    """Whether a figure such as "client.conflict_ratio" is in the input, or follows closely enough from the others.

    It follows closely enough if its range is narrow (see `Interval.is_open`). A figure about calls to other services
    must be in the input.
    """
    section, _, key = figure.rpartition(".")
    if section == "external":
        return bool(getattr(case.signals.external, key).known)
    signal_name = _SIGNAL_NAMES.get(key, key)
    return not case.ranges[f"{section}.{signal_name}"].is_open


def _make_question(figure: str, candidates: Sequence[Candidate], case: Case) -> Question:
    """Return the question for one figure: what it means, how to get it, and between which causes it decides.

    A user who has saved the operator's metrics in a file may have no Prometheus. So instead of a query, that user gets
    a command that saves two scrapes.
    """
    controller, _ = _split_figure_name(figure)
    guide = _find_guide(figure, case)
    is_scrape = case.signals.saved_metrics is not None and bool(guide.query)
    how = _SAVE_METRICS if is_scrape else guide.all_ways
    return Question(
        figure=figure,
        tells_apart=_list_decided_causes(figure, candidates),
        how=how.replace("NAME", json.dumps(controller)),
        text=guide.meaning.replace("NAME", controller),
        is_scrape=is_scrape,
    )


def _find_guide(figure: str, case: Case) -> _FigureGuide:
    """Return the guide to a figure, without the ways that are known not to work for this operator."""
    _, key = _split_figure_name(figure)
    guide = _GUIDES.get(key, _FigureGuide(figure, other_way="measure it, and state it in a facts file"))
    saved_metrics = case.signals.saved_metrics
    is_unexposed = saved_metrics is not None and not _can_scrape_give(guide.query, saved_metrics)
    if is_unexposed or _needs_absent_metric(guide.query, case):
        guide = guide._replace(query="")
    if _needs_absent_metric(guide.pod_query, case):
        guide = guide._replace(pod_query="")
    if key == "limiter_wait_seconds_mean" and not _can_log_limiter_waits(case):
        guide = guide._replace(other_way="")
    return guide


def _needs_absent_metric(query: str, case: Case) -> bool:
    """Whether a query has a metric that the input says is missing, or that this release of KubeRay does not expose."""
    absent = [_SERIES_SUFFIX.sub("", name) for name in case.signals.absent_series]
    release = lookup(case.signals.settings.version) if case.signals.profile.is_kuberay else None
    if release is not None and not release.has_client_histograms:
        absent += _CLIENT_HISTOGRAMS
    return any(name in query for name in absent if name)


def _can_log_limiter_waits(case: Case) -> bool:
    """Whether a wait in the limiter may be long enough for client-go to log it.

    Each of KubeRay's workers sends one request at a time, so ten workers at QPS 100 wait 0.1 s at most. Other operators
    may send many at the same time.
    """
    if not case.signals.profile.is_kuberay or not case.signals.controllers:
        return True
    workers = sum(controller.max_concurrent_reconciles.or_else(math.inf) for controller in case.signals.controllers)
    qps = case.signals.settings.qps.value or _CLIENT_GO_QPS
    return workers / qps >= THROTTLE_LINE_MIN_WAIT_SECONDS


def _split_figure_name(figure: str) -> tuple[str, str]:
    """Return the controller that a figure is about, or "" if it is about none, and the figure's key in `_GUIDES`.

    >>> _split_figure_name("controllers.rayjob.utilisation")
    ('rayjob', 'utilisation')
    >>> _split_figure_name("demand.objects.rayjob")
    ('rayjob', 'objects')
    >>> _split_figure_name("client.conflict_ratio")
    ('', 'conflict_ratio')
    """
    if figure.startswith("demand.objects."):
        return figure.removeprefix("demand.objects."), "objects"
    _, _, name_in_section = figure.partition(".")
    controller, _, key = name_in_section.rpartition(".")
    return controller, key


def _can_scrape_give(query: str, saved_metrics: SavedMetrics) -> bool:
    """Whether new scrapes of the operator can be expected to have all metrics that a Prometheus query uses.

    If the user's saved scrapes were not filtered and still lack one of those metrics, the operator does not expose it.
    If they were filtered, the result is always True.
    """
    queried_metrics = set(_OPERATOR_METRIC.findall(query))
    return _was_filtered(saved_metrics) or queried_metrics <= set(saved_metrics.names)


def _was_filtered(saved_metrics: SavedMetrics) -> bool:
    """Whether saved scrapes lack a whole group of metrics, such as all of ``rest_client_*``, as after a ``grep``.

    There is one group for each of `_SAVED_WORDS`, and one missing group is enough.
    """
    for word in _SAVED_WORDS:
        if not any(word in name for name in saved_metrics.names):
            return True
    return False


def _list_decided_causes(figure: str, candidates: Sequence[Candidate]) -> tuple[FindingCode, ...]:
    """Return the possible causes that a figure would prove or exclude, followed by the likeliest of the other causes.

    That other cause is what remains if the figure excludes the rest. It is absent if the figure settles all causes.
    """
    settled_codes = [candidate.code for candidate in candidates if figure in candidate.figures]
    other_codes = [candidate.code for candidate in candidates if candidate.code not in settled_codes]
    return tuple(dict.fromkeys((*settled_codes, *other_codes[:1])))
