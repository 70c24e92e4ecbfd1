"""An operator's series with its histograms in classic form, in native form, and stored in both."""

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from tests.prometheusserver.remote_write import Histogram, WrittenSeries
from tests.rules.cases import BAD, Case, labelled

FORMS: Final = ("classic", "native", "both")
START: Final = 1_796_000_000
MINUTES: Final = BAD + 30
_PART: Final = re.compile(r"_(sum|count|bucket)$")
_LABEL: Final = re.compile(r'(\w+)="([^"]*)"')


def _histogram(name: str, labels: str, seconds: float) -> dict[str, tuple[float, float]]:
    """Return 60 observations a minute; a third are fast during the fault."""
    return {
        f"{name}_sum{{{labels}}}": (1, seconds),
        f"{name}_count{{{labels}}}": (60, 60),
        f'{name}_bucket{{{labels},le="0.005"}}': (60, 20),
    }


WHOLE: Final = Case(
    {
        **{
            series: levels
            for controller in ("raycluster", "rayjob")
            for name in (
                "workqueue_queue_duration_seconds",
                "workqueue_work_duration_seconds",
                "controller_runtime_reconcile_time_seconds",
            )
            for series, levels in _histogram(name, f'controller="{controller}"', 90).items()
        },
        **_histogram("rest_client_request_duration_seconds", 'verb="PUT"', 40),
        **_histogram("rest_client_rate_limiter_duration_seconds", 'verb="PUT"', 10),
        **_histogram("kuberay_advisor_cluster_start_seconds", 'phase="operator_queue"', 90),
        **_histogram("rest_client_request_size_bytes", 'verb="PUT"', 5000),
        **_histogram("kuberay_advisor_workqueue_queue_duration_seconds", 'controller="raycluster",priority="0"', 90),
        **_histogram("kuberay_advisor_request_delay_seconds", 'category="start"', 90),
        # Without the bucket +Inf, a quantile is NaN.
        'controller_runtime_reconcile_time_seconds_bucket{controller="raycluster",le="+Inf"}': (60, 60),
        'kuberay_advisor_request_delay_seconds_bucket{category="start",le="+Inf"}': (60, 60),
        'kuberay_advisor_overdue_requests_total{category="start"}': (0, 6),
        'kuberay_advisor_overdue_open_requests{category="start"}': (0, 2),
        # This verb has no requests at any time.
        'rest_client_rate_limiter_duration_seconds_sum{verb="GET"}': (0, 0),
        'rest_client_rate_limiter_duration_seconds_count{verb="GET"}': (0, 0),
        'rest_client_rate_limiter_duration_seconds_bucket{verb="GET",le="0.005"}': (0, 0),
        'workqueue_unfinished_work_seconds{controller="raycluster"}': (0, 0),
        'workqueue_unfinished_work_seconds{controller="rayjob"}': (0, 0),
        "workqueue_adds_total": (60, 70),
        "workqueue_depth": (1, 9),
        "controller_runtime_max_concurrent_reconciles": (2, 2),
        'kuberay_advisor_oldest_ready_age_seconds{controller="raycluster",priority="0"}': (1, 60),
        'rest_client_requests_total{code="200",method="PUT"}': (60, 60),
        "process_cpu_seconds_total": (1, 1),
    },
    fires=0,
)
"""An operator with every histogram that rules and dashboards read."""


def make_samples(name: str, case: Case) -> dict[int, float]:
    """Return a series' samples by minute; a counter's increases are accumulated."""
    levels = case.series[name]
    assert not isinstance(levels, str)
    is_counter = re.search(r"_(total|sum|count|bucket)$", name.partition("{")[0]) is not None
    found, total = {}, 0.0
    for minute in range(MINUTES):
        level = levels[minute >= BAD]
        if level is not None:
            total += level if minute else 0
            found[minute] = total if is_counter else level
    return found


def make_series(case: Case, cluster: str, form: str) -> Iterator[WrittenSeries]:
    """Yield an operator's series with histograms in the given form."""
    parts: dict[frozenset[tuple[str, str]], dict[str, dict[int, float]]] = defaultdict(dict)
    for name in case.series:
        text = labelled(name, cluster)
        labels = {"__name__": text.partition("{")[0], **dict(_LABEL.findall(text))}
        samples = make_samples(name, case)
        part = _PART.search(labels["__name__"])
        if part is None or form != "native":
            yield WrittenSeries(labels, [(START + 60 * minute, value) for minute, value in samples.items()])
        if part is not None and form != "classic" and labels.get("le") != "+Inf":
            whole = {key: value for key, value in labels.items() if key != "le"}
            whole["__name__"] = _PART.sub("", labels["__name__"])
            parts[frozenset(whole.items())][part[1]] = samples
    for key, found in parts.items():
        count, total, fast = (found.get(part, {}) for part in ("count", "sum", "bucket"))
        yield WrittenSeries(
            dict(key),
            [
                (
                    START + 60 * minute,
                    Histogram(round(count.get(minute, 0)), total.get(minute, 0.0), round(fast.get(minute, 0))),
                )
                for minute in range(MINUTES)
            ],
        )
