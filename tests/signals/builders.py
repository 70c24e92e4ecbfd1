"""Builds samples, log records and object changes from short descriptions."""

from array import array
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

import msgspec

from advisor.model.inputs.source_data import LogRecord, ObjectChange, Series, SeriesStore, Setup, Subject
from advisor.model.signal import Signal
from advisor.model.signals import UNSTATED
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.observations import Observations
from advisor.signals.samples.instances import Instances

ORIGIN: Final = "metrics.om.gz"

_COLUMNS: Final[Mapping[str, tuple[str, Mapping[str, str]]]] = {
    "workers": ("controller_runtime_max_concurrent_reconciles", {}),
    "active": ("controller_runtime_active_workers", {}),
    "success": ("controller_runtime_reconcile_total", {"result": "success"}),
    "error": ("controller_runtime_reconcile_total", {"result": "error"}),
    "requeue": ("controller_runtime_reconcile_total", {"result": "requeue"}),
    "requeue_after": ("controller_runtime_reconcile_total", {"result": "requeue_after"}),
    "errors": ("controller_runtime_reconcile_errors_total", {}),
    "terminal": ("controller_runtime_terminal_reconcile_errors_total", {}),
    "time_sum": ("controller_runtime_reconcile_time_seconds_sum", {}),
    "time_count": ("controller_runtime_reconcile_time_seconds_count", {}),
    "depth": ("workqueue_depth", {"priority": "0"}),
    "initial": ("workqueue_depth", {"priority": "-100"}),
    "classic": ("workqueue_depth", {"priority": ""}),
    "adds": ("workqueue_adds_total", {}),
    "retries": ("workqueue_retries_total", {}),
    "wait": ("workqueue_queue_duration_seconds_sum", {}),
    "gets": ("workqueue_queue_duration_seconds_count", {}),
    "work": ("workqueue_work_duration_seconds_sum", {}),
    "done": ("workqueue_work_duration_seconds_count", {}),
    "unfinished": ("workqueue_unfinished_work_seconds", {}),
    "longest": ("workqueue_longest_running_processor_seconds", {}),
}


def series(name: str, labels: Mapping[str, str], samples: Mapping[float, float]) -> Series:
    """One series: ``series("up", {}, {0: 1, 10: 1})``."""
    return Series(name, dict(labels), array("d", samples), array("d", samples.values()))


def every(step: float, *values: float, start: float = 0.0) -> dict[float, float]:
    """Evenly spaced samples: ``every(10, 1, 2)`` is ``{0: 1, 10: 2}``."""
    return {start + step * index: value for index, value in enumerate(values)}


def store(*found: Series, origin: str = ORIGIN) -> SeriesStore:
    return SeriesStore(found, origin=origin)


def instances(*found: Series) -> Instances:
    return Instances(store(*found))


def controller(
    name: str = "raycluster",
    times: Sequence[float] = (0.0, 10.0, 20.0),
    *,
    instance: str = "",
    given: Mapping[str, Sequence[float]] | None = None,
    **columns: Sequence[float],
) -> list[Series]:
    """Build a controller's series, one per column.

    A column shorter than ``times`` starts later.

    Columns: workers, active, success, error, requeue, requeue_after, errors, terminal, time_sum, time_count, depth
    (priority 0), initial (priority -100), classic (no priority), adds, retries, wait, gets, work, done, unfinished,
    longest; ``given`` holds further columns.
    """
    found = []
    for column, numbers in {**(given or {}), **columns}.items():
        metric, labels = _COLUMNS[column]
        every_label = {"controller": name, **labels, **({"instance": instance} if instance else {})}
        taken = times[len(times) - len(numbers) :]
        found.append(series(metric, every_label, dict(zip(taken, numbers, strict=True))))
    return found


def buckets(
    name: str,
    labels: Mapping[str, str],
    bounds: Mapping[str, Mapping[float, float]],
) -> list[Series]:
    """Build ``_bucket`` series; ``bounds`` maps each ``le`` label to cumulative samples."""
    return [series(f"{name}_bucket", {**labels, "le": bound}, samples) for bound, samples in bounds.items()]


def histogram(
    name: str,
    labels: Mapping[str, str],
    *,
    total: Mapping[float, float],
    count: Mapping[float, float],
    bounds: Mapping[str, Mapping[float, float]] | None = None,
) -> list[Series]:
    return [
        *buckets(name, labels, bounds or {}),
        series(f"{name}_sum", labels, total),
        series(f"{name}_count", labels, count),
    ]


def requests(code: str, method: str, samples: Mapping[float, float], **labels: str) -> Series:
    return series("rest_client_requests_total", {"code": code, "method": method, **labels}, samples)


def record(
    time: float,
    subject: Subject = Subject.LINE,
    name: str = "a",
    reconcile_id: str = "1",
    *,
    controller: str = "raycluster",
    namespace: str = "team",
    delay_seconds: float | None = None,
    detail: str = "",
    exact: bool = False,
) -> LogRecord:
    return LogRecord(
        time=time,
        subject=subject,
        controller=controller,
        namespace=namespace,
        name=name,
        reconcile_id=reconcile_id,
        delay_seconds=delay_seconds,
        detail=detail,
        exact=exact,
    )


def digest(*records: LogRecord) -> LogDigest:
    result = LogDigest()
    for log_record in records:
        result.add(log_record)
    return result


def cluster(
    t: float,
    event: str,
    name: str = "a",
    *,
    state: str | None = None,
    desired: int | None = None,
    ready_workers: int | None = None,
    generation: int | None = None,
    observed: int | None = None,
) -> ObjectChange:
    return ObjectChange(
        t=t,
        event=event,
        kind="RayCluster",
        namespace="team",
        name=name,
        state=state,
        desired=desired,
        ready_workers=ready_workers,
        generation=generation,
        observed=observed,
    )


def pod(t: float, event: str, name: str, *, of: str | None = "a", ready: bool | None = None) -> ObjectChange:
    return ObjectChange(t=t, event=event, kind="Pod", namespace="team", name=name, ready=ready, cluster=of)


def timeline(*changes: ObjectChange) -> ObjectTimeline:
    result = ObjectTimeline()
    for change in changes:
        result.add(change)
    return result


def observations(
    found: Iterable[Series] = (),
    *,
    log: Iterable[LogRecord] = (),
    changes: Iterable[ObjectChange] = (),
    setup: Setup | None = None,
    origin: str = ORIGIN,
) -> Observations:
    return Observations(store(*found, origin=origin), digest(*log), timeline(*changes), setup or Setup())


def signals_in(value: object, path: str = "") -> dict[str, Signal]:
    """Return all signals by dotted path, such as ``client.verbs.0.api_seconds_mean``.

    Signals that only a facts file can provide are omitted when unstated.
    """
    if isinstance(value, Signal):
        return {} if value.missing == UNSTATED else {path: value}
    if isinstance(value, msgspec.Struct):
        items: Iterable[tuple[str, object]] = [(name, getattr(value, name)) for name in value.__struct_fields__]
    elif isinstance(value, dict):
        items = [(str(key), item) for key, item in value.items()]
    elif isinstance(value, tuple):
        items = [(str(index), item) for index, item in enumerate(value)]
    else:
        return {}
    found: dict[str, Signal] = {}
    for name, child in items:
        found.update(signals_in(child, f"{path}.{name}" if path else name))
    return found


def values(value: object) -> dict[str, float | None]:
    """Every signal's value by its dotted path; None where it is missing."""
    return {path: signal.value for path, signal in signals_in(value).items()}


def reasons(value: object) -> dict[str, str]:
    """Return the reason for each missing signal, by dotted path."""
    return {path: signal.missing for path, signal in signals_in(value).items() if signal.missing is not None}
