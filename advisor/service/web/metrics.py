"""Prometheus metrics of the service, and its health endpoints."""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Final

import msgspec
from flask import Blueprint, Response, request
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.exposition import choose_encoder
from prometheus_client.metrics_core import Metric
from prometheus_client.registry import Collector

from advisor.analysis.comparing.setting_changes import error_ratio
from advisor.model.advice import Direction
from advisor.model.results.comparison import PredictionCheck, PredictionResult
from advisor.model.results.fleet import FleetForecast, FleetVerdict
from advisor.service.state.change_log import read_changed
from advisor.service.state.freshness import Health, explain_outdated, get_health, get_platform_health
from advisor.service.state.service_state import DeliveryFigures, Service
from advisor.service.store.records import ChangeRow, OperatorStatus
from advisor.service.store.store import Store
from advisor.sources.text.json_text import decode_json

_PLAIN: Final = "text/plain; charset=utf-8"
_FAMILY: Final = re.compile(rb"(?P<head># HELP (?P<name>\S+).*\n# TYPE .*\n)(?P<lines>(?:[^#].*\n)*)")
"""A metric family in either text format; sample lines never start with "#"."""
_Encode = Callable[[Collector], bytes]
_DIRECTIONS: Final = {Direction.RAISE: 1, Direction.KEEP: 0, Direction.LOWER: -1}
_STATES: Final = (
    ("kuberay_advisor_operator_state", "the operator's present state", get_health),
    (
        "kuberay_advisor_platform_state",
        "the present state without the problems that the workloads' teams own",
        get_platform_health,
    ),
)


class _Families(Collector):
    """Adapts metric families to the encoders."""

    def __init__(self, families: Iterable[Metric]) -> None:
        self._families = families

    def collect(self) -> Iterable[Metric]:
        """Return the families."""
        return self._families


def _gauge(name: str, about: str, *labels: str) -> GaugeMetricFamily:
    return GaugeMetricFamily(name, about, labels=("operator", *labels))


def _families(service: Service) -> Iterator[Metric]:
    """Yield all metric families, without the samples of `_collect_statuses`; their names must not change."""
    *advice, until, success = _collect_statuses(())
    yield from advice
    yield _collect_prediction_errors([row for row in service.store.get_last_measured() if service.is_watched(row[0])])
    yield _collect_changes([row for row in service.store.get_last_changes() if service.is_watched(row.operator)])
    yield from (until, success)
    took = _gauge("kuberay_advisor_analysis_duration_seconds", "Duration of the last analysis.", "source")
    failing = _gauge(
        "kuberay_advisor_analysis_failures_in_a_row",
        "Failed analyses of the operator since the last successful one.",
        "source",
    )
    errors = CounterMetricFamily(
        "kuberay_advisor_analysis_errors", "Failed analyses of the operator.", labels=("operator", "source")
    )
    for target in service.targets():
        labels = (target.name, service.kind(target.name))
        failing.add_metric(labels, target.failures)
        errors.add_metric(labels, target.failures_total)
        if target.last_duration_seconds is not None:
            took.add_metric(labels, target.last_duration_seconds)
    yield from (took, failing, errors)
    yield from _collect_scrapes(service)
    yield from _collect_incidents(service, service.list_watched())
    yield from _collect_deliveries(service.deliveries())
    yield from _collect_storage(service.store)


def _collect_states(statuses: Sequence[OperatorStatus], *, is_outdated: bool) -> Iterator[Metric]:
    for name, about, get_state in _STATES:
        family = _gauge(name, f"1 for {about}, 0 for the others.", "state")
        for status in statuses:
            present = get_state(status, is_outdated=is_outdated)
            for state in Health:
                family.add_metric((status.operator, state.value), int(state is present))
        yield family


def _count_blocked(verdicts: list[tuple[str, FleetVerdict]]) -> Metric:
    about = "Ray objects that a stated reason holds up now."
    family = _gauge("kuberay_advisor_namespace_blocked_objects", about, "object_namespace", "reason", "owner")
    for operator, verdict in verdicts:
        for group in verdict.blocked:
            family.add_metric((operator, group.namespace, group.reason.value, group.owner.value), group.count)
    return family


def _collect_incidents(service: Service, statuses: Sequence[OperatorStatus]) -> Iterator[Metric]:
    met = _gauge("kuberay_advisor_objective_met_ratio", "Share of all requests that were in time.", "origin")
    worst = _gauge("kuberay_advisor_worst_met_ratio", "Share of requests in time, in the worst category.", "origin")
    since = _gauge("kuberay_advisor_incident_start_timestamp_seconds", "Begin of the ongoing incident.", "cause")
    for status in statuses:
        reading = service.reading(status.operator)
        if reading.delay is not None and not reading.is_blind:
            delay = reading.delay.without_job_ends()
            met.add_metric((status.operator, delay.origin.value), delay.met_ratio)
            worst.add_metric((status.operator, delay.origin.value), delay.worst_met_ratio)
        if status.incident is not None:
            incident = status.incident.incident
            since.add_metric((status.operator, incident.cause or "open"), incident.since)
    yield from (met, worst, since)


def _collect_deliveries(deliveries: Iterable[DeliveryFigures]) -> Iterator[Metric]:
    gauge = partial(GaugeMetricFamily, labels=("receiver",))
    counter = partial(CounterMetricFamily, labels=("receiver",))
    pending = gauge("kuberay_advisor_notices_pending", "Notices that wait for their delivery.")
    oldest = gauge("kuberay_advisor_oldest_pending_notice_seconds", "Age of the oldest notice that waits; else 0.")
    delivered = counter("kuberay_advisor_notices_delivered", "Notices that the receiver has accepted.")
    errors = counter("kuberay_advisor_notice_delivery_errors", "Failed requests to the receiver.")
    dropped = counter("kuberay_advisor_notices_dropped", "Notices that were given up.", labels=("receiver", "reason"))
    for figures in deliveries:
        pending.add_metric((figures.receiver,), figures.waiting)
        oldest.add_metric((figures.receiver,), figures.oldest_seconds)
        delivered.add_metric((figures.receiver,), figures.sent)
        errors.add_metric((figures.receiver,), figures.errors)
        dropped.add_metric((figures.receiver, "refused"), figures.refused)
        dropped.add_metric((figures.receiver, "expired"), figures.expired)
    yield from (pending, oldest, delivered, errors, dropped)


def _collect_storage(store: Store) -> Iterator[Metric]:
    yield GaugeMetricFamily("kuberay_advisor_history_writable", "0 while nothing is stored.", int(store.is_writable))
    yield GaugeMetricFamily("kuberay_advisor_history_size_bytes", "Size of the history.", store.size_bytes())


def _collect_changes(rows: Sequence[ChangeRow]) -> Metric:
    about = "Time at which the last change of settings was seen."
    family = _gauge("kuberay_advisor_change_timestamp_seconds", about, "setting", "before", "after")
    for row in rows:
        for changed in read_changed([row]):
            values = (value if isinstance(value, str) else f"{value:.15g}" for value in (changed.before, changed.after))
            family.add_metric((row.operator, changed.setting, *values), row.time)
    return family


def _collect_scrapes(service: Service) -> Iterator[Metric]:
    failing = _gauge(
        "kuberay_advisor_scrape_failures_in_a_row",
        "Failed scrapes of the address since the last successful one.",
        "url",
    )
    errors = CounterMetricFamily(
        "kuberay_advisor_scrape_errors", "Failed scrapes of the address.", labels=("operator", "url")
    )
    for scrape in service.scrapes():
        failing.add_metric((scrape.operator, scrape.url), scrape.failures)
        errors.add_metric((scrape.operator, scrape.url), scrape.failures_total)
    yield from (failing, errors)


def _collect_statuses(statuses: Sequence[OperatorStatus], *, is_outdated: bool = False) -> Iterator[Metric]:
    """Yield the metrics that follow from the last reports; findings of outdated reports are left out."""
    rows = [status.report for status in statuses if status.report is not None]
    verdicts = [(row.operator, row.verdict) for row in rows]
    yield from _collect_states(statuses, is_outdated=is_outdated)
    yield from _advice(verdicts)
    yield from _collect_readiness(verdicts)
    yield from _findings([] if is_outdated else verdicts)
    yield _count_blocked([] if is_outdated else verdicts)
    yield _forecasts(verdicts)
    until = _gauge("kuberay_advisor_data_until_timestamp_seconds", "Time of the newest data in the last report.")
    success = _gauge("kuberay_advisor_analysis_last_success_timestamp_seconds", "Time of the last successful analysis.")
    for row in rows:
        success.add_metric((row.operator,), row.time)
        if row.verdict.data_until is not None:
            until.add_metric((row.operator,), row.verdict.data_until)
    yield from (until, success)


def _advice(verdicts: list[tuple[str, FleetVerdict]]) -> Iterator[Metric]:
    current = _gauge("kuberay_advisor_current", "Current value of the setting.", "setting")
    advised = _gauge("kuberay_advisor_recommended", "Recommended value of the setting.", "setting")
    direction = _gauge(
        "kuberay_advisor_recommended_direction", "1: raise the setting, 0: keep it, -1: lower it.", "setting"
    )
    for operator, verdict in verdicts:
        for setting, knob in verdict.knobs():
            if knob.current is not None:
                current.add_metric((operator, setting), knob.current)
            if knob.value is not None:
                advised.add_metric((operator, setting), knob.value)
            if knob.direction in _DIRECTIONS:
                direction.add_metric((operator, setting), _DIRECTIONS[knob.direction])
    return iter((current, advised, direction))


def _collect_readiness(verdicts: list[tuple[str, FleetVerdict]]) -> Iterator[Metric]:
    """Yield the preparation apart from the recommended values, on which alerts fire."""
    about = "Objects that the present settings can take: in a burst, each minute, or running."
    capability = _gauge("kuberay_advisor_capability_objects", about, "load", "costs")
    prepared = _gauge("kuberay_advisor_prepared", "Value of the setting that prepares for a burst.", "setting")
    for operator, verdict in verdicts:
        if (readiness := verdict.readiness) is None:
            continue
        costs = "assumed" if readiness.is_assumed else "measured"
        capability.add_metric((operator, "burst", costs), readiness.burst_count)
        capability.add_metric((operator, "per_minute", costs), readiness.per_minute)
        capability.add_metric((operator, "running", costs), readiness.running_count)
        for setting, value in readiness.preparation:
            prepared.add_metric((operator, setting), value)
    yield from (capability, prepared)


def _findings(verdicts: list[tuple[str, FleetVerdict]]) -> Iterator[Metric]:
    labels = ("code", "severity")
    ongoing = _gauge("kuberay_advisor_finding", "Findings of the last report: 1 if ongoing, 0 if over.", *labels)
    lost = _gauge(
        "kuberay_advisor_finding_lost_time_ratio",
        "Share of lost time that the finding explains, in the report's main episode.",
        *labels,
    )
    ended = _gauge("kuberay_advisor_finding_end_timestamp_seconds", "Time by which the finding was over.", *labels)
    for operator, verdict in verdicts:
        if not verdict.findings:  # older versions stored only the first
            ongoing.add_metric((operator, verdict.finding.value, verdict.severity.value), 1)
        for finding in verdict.findings:
            values = (operator, finding.code.value, finding.severity.value)
            ongoing.add_metric(values, int(finding.until is None))
            lost.add_metric(values, finding.lost_ratio)
            if finding.until is not None:
                ended.add_metric(values, finding.until)
    return iter((ongoing, lost, ended))


def _forecasts(verdicts: list[tuple[str, FleetVerdict]]) -> Metric:
    family = _gauge(
        "kuberay_advisor_predicted_queue_wait_seconds",
        "Forecast of the mean queue wait with the recommended settings; quantiles 0 and 1 are bounds.",
        "quantile",
    )
    for operator, verdict in verdicts:
        if verdict.queue_wait_forecast is not None:
            for quantile, value in _quantiles(verdict.queue_wait_forecast):
                family.add_metric((operator, quantile), value)
    return family


def _quantiles(forecast: FleetForecast) -> tuple[tuple[str, float], ...]:
    """Return quantiles of a forecast: the 80 % interval, or bounds of the whole range."""
    if forecast.simulated:
        return ("0.1", forecast.low), ("0.5", forecast.then), ("0.9", forecast.high)
    return ("0", forecast.low), ("1", forecast.high)


class _ComparisonPart(msgspec.Struct, frozen=True):
    """The fields of a stored comparison that metrics need."""

    predictions: tuple[PredictionCheck, ...]


class _MeasurementPart(msgspec.Struct, frozen=True):
    """The fields of a stored measurement that metrics need."""

    comparison: _ComparisonPart


def _collect_prediction_errors(measured: Sequence[tuple[str, bytes]]) -> Metric:
    family = _gauge(
        "kuberay_advisor_prediction_error_ratio",
        "Error of the prediction for the last measured change of settings: measured / predicted - 1.",
        "quantity",
    )
    for operator, document in measured:
        # A document of another version has no checks.
        part = decode_json(document, _MeasurementPart)
        for check in part.comparison.predictions if part else ():
            ratio = None if check.measured is None else error_ratio(check.then, check.measured)
            if check.result is not PredictionResult.NOT_CHECKED and ratio is not None:
                family.add_metric((operator, check.quantity), ratio)
    return family


class _EncodedFamilies:
    """Metrics in one format; each report's lines are encoded only once."""

    def __init__(self) -> None:
        self._by_operator: dict[str, tuple[object, dict[bytes, bytes]]] = {}

    def answer(self, service: Service, encode: _Encode) -> bytes:
        """Return all families with all samples."""
        pieces: dict[str, tuple[object, dict[bytes, bytes]]] = {}
        statuses = service.list_watched()
        outdated = explain_outdated(service, statuses)
        for status in statuses:
            known, is_outdated = self._by_operator.get(status.operator), status.operator in outdated
            key = (status.report and (status.report.id, status.report.time), is_outdated, status.incident is None)
            if known is None or known[0] != key:
                families = _FAMILY.finditer(encode(_Families(_collect_statuses((status,), is_outdated=is_outdated))))
                known = key, {family["name"]: family["lines"] for family in families}
            pieces[status.operator] = known
        # Drops removed operators.
        self._by_operator = pieces

        def filled(frame: re.Match[bytes]) -> bytes:
            lines = (known.get(frame["name"], b"") for _, known in pieces.values())
            return b"".join((frame["head"], *lines, frame["lines"]))

        return _FAMILY.sub(filled, encode(_Families(_families(service))))


def create_metrics(service: Service) -> Blueprint:
    """Create the routes for metrics and health."""
    routes = Blueprint("metrics", __name__)
    by_format: defaultdict[str, _EncodedFamilies] = defaultdict(_EncodedFamilies)

    @routes.get("/metrics")
    def metrics() -> Response:
        encode, kind = choose_encoder(request.headers.get("Accept", ""))
        return Response(by_format[kind].answer(service, encode), content_type=kind)

    @routes.get("/healthz")
    def alive() -> Response:
        return Response("ok\n", content_type=_PLAIN)

    @routes.get("/readyz")
    def ready() -> Response:
        # Always ready: pages work without a report, and the first report depends on other services.
        return Response("ok\n", content_type=_PLAIN)

    return routes
