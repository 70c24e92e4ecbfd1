"""The sidecar's data about the operator: recent history, and the state derived from it."""

import threading
from array import array
from collections.abc import Callable, Collection, Iterable, Sequence

import msgspec

from advisor.delay.kinds import LEDGER_KINDS
from advisor.model.incident import Objective
from advisor.model.inputs.source_data import LogRecord, Series, Setup
from advisor.model.measurements import Measurements
from advisor.model.reason import OPERATOR_KIND, Statement
from advisor.model.webhooks import PodWebhook
from advisor.sidecar.embedded.operator_pods import OperatorPods
from advisor.sidecar.export.blind_times import BlindTimes
from advisor.sidecar.export.metrics_collector import SidecarView, list_pod_samples
from advisor.sidecar.export.object_ring import RECORDED_KINDS, ObjectRing
from advisor.sidecar.export.server import HeldData
from advisor.sidecar.history_rings import FAILURE_SUBJECTS, Peaks, RecordRing, Ring, RingBounds
from advisor.sidecar.keys.blocked_objects import BlockedObjects
from advisor.sidecar.keys.key_state import KeyState
from advisor.sidecar.keys.request_meter import RequestMeter
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import Observer, ObserverSettings
from advisor.signals.metrics.image_tags import QUEUE_DEPTH, is_cluster_queue, is_misleading_for_queue
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import ObservedObject, StartLookup, as_object_change
from advisor.sources.kubernetes.objects.warning_events import WarningEvents
from advisor.sources.kubernetes.ray_log_watch import RayLogWatch
from advisor.sources.kubernetes.webhooks import WebhookConfigurations
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.webhook_samples import list_webhook_samples
from advisor.sources.recordings.sidecar import RecentRequests

_MARK_SECONDS = 5.0
_LEAD_SECONDS = 3600.0
"""Requests from this long before the samples show when an incident began."""
_MAX_MARKED_LOOPS = 50
_MAX_RAY_NAMESPACES = 1000
_SERVER_BOUNDS = RingBounds(most_bytes=4 << 20, most_series=2000)


class CollectedData:
    """Thread-safe data of one operator, from its scrapes, its log and its objects.

    Args:
        synced_kinds: returns the kinds whose first list has been processed.
        since: Unix time; starts of RayClusters that were created earlier are not counted.
        objective: decides which requests are late; None for the default.

    Attributes:
        events: receives the Warning Events.
        ray_logs: reads the logs of Ray's containers, if it is run.
        server_samples: takes the scrapes of the API server.
        scrape_durations: takes the durations of the operator's scrapes, also of abandoned ones.
        requests: measures the operator delay.
        blind_times: when it cannot, because a watch is stale or behind, or another replica leads.
        pods: the operator's Pods, if they are watched.
    """

    def __init__(
        self,
        settings: ObserverSettings,
        synced_kinds: Callable[[], Collection[str]] = tuple,
        since: float = 0.0,
        objective: Objective | None = None,
    ) -> None:
        self._since = since
        self._synced_kinds = synced_kinds
        self._bounds = bounds = RingBounds()
        self._operator_pod: ObservedObject | None = None
        self.pods = OperatorPods()
        self._depth_labels: list[dict[str, str]] = []  # of the queue of RayClusters, in the last scrape that had it
        self._blocked = BlockedObjects(bounds.seconds)
        self.blind_times = blind = BlindTimes()
        self.requests = RequestMeter(
            objective or Objective(), lambda: () if blind.is_blind else synced_kinds(), blind.get_begin
        )
        self._marked_at = 0.0
        self._webhooks: WebhookConfigurations | None = None
        # In order of their last use. They outlast their RayClusters, since the next load may come there again.
        self._ray_namespaces: dict[str, None] = {}
        # An Event and a change of one object come in two threads, and the later version has to be counted last.
        self._change_lock = threading.Lock()
        self.events = WarningEvents(self._add_event)
        self.key_state = KeyState(since)
        self.observer = Observer(settings, synced_kinds, self.key_state)
        self._ring, self._peaks, self._records, self._objects = Ring(bounds), Peaks(), RecordRing(), ObjectRing()
        self.server_samples = Ring(_SERVER_BOUNDS)
        self.scrape_durations = Ring(bounds)
        self.ray_logs = RayLogWatch(self._objects.list_objects, self._add_event)

    def add_scrape(self, time: float, exposition: Exposition) -> None:
        """Add a scrape of the operator; the recording gets the settings of its Pods and the webhooks with it."""
        samples = [
            *list_pod_samples(self.pods.view()),
            *list_webhook_samples(self._list_webhooks()),
            *exposition.samples,
        ]
        self._ring.take(time, exposition._replace(samples=samples))
        self._peaks.take(time, exposition)
        self.observer.add_scrape(time, exposition)
        depths = (dict(sample.labels) for sample in exposition.samples if sample.name == QUEUE_DEPTH)
        self._depth_labels = list(filter(is_cluster_queue, depths)) or self._depth_labels
        self._pass_setup(time)
        if not self.blind_times.is_blind:
            self._blocked.add_complete_lists(self._synced_kinds(), time)
        self.requests.add_scrape(time, exposition.samples)

    def set_webhooks(self, configurations: WebhookConfigurations) -> None:
        """Replace the webhook configurations."""
        self._webhooks = configurations

    def _list_webhooks(self) -> list[PodWebhook] | None:
        if self._webhooks is None:
            return None
        with self._change_lock:
            namespaces = list(self._ray_namespaces)
        return self._webhooks.select(namespaces)

    def _note_ray_namespace(self, namespace: str) -> None:
        self._ray_namespaces.pop(namespace, None)
        self._ray_namespaces[namespace] = None
        if len(self._ray_namespaces) > _MAX_RAY_NAMESPACES:
            del self._ray_namespaces[next(iter(self._ray_namespaces))]

    def add_failed_scrape(self, time: float) -> None:
        """Add a scrape that the operator did not answer."""
        self.blind_times.add_failed_scrape(time)
        self.requests.add_failed_scrape(time)

    def add_log_batch(self, batch: LogBatch) -> None:
        """Add parsed log lines."""
        self.observer.add_log_batch(batch)
        self._records.add(batch.records)
        self._blocked.add_records(batch.records)
        self.requests.add_records(batch.records)

    def add_previous_log(self, records: Iterable[LogRecord]) -> None:
        """Add the records that explain the exit of the operator's previous container; duplicates are harmless."""
        failures = [record for record in records if record.subject in FAILURE_SUBJECTS]
        self._records.add(failures)
        self._blocked.add_records(failures)

    def add_change(self, time: float, change: Change[ObservedObject]) -> None:
        """Add a change of a watched object."""
        self.observer.add_change(time, change)
        self.add_reason_change(time, change)

    def add_reason_change(self, time: float, change: Change[ObservedObject]) -> None:
        """Add a change to the recording and the reasons, but not to the operator's queues."""
        self.pods.add_change(change)
        if change.new is not None and change.new.kind == OPERATOR_KIND:
            self._operator_pod = change.new
            self._pass_setup(time)
        with self._change_lock:
            if change.new is not None and change.new.kind == "RayCluster":
                self._note_ray_namespace(change.new.namespace)
            self._objects.add(time, change)
            self._judge(time, change)

    def _pass_setup(self, time: float) -> None:
        setup = self.pods.get_setup()
        if setup == Setup():
            return
        if is_misleading_for_queue(setup.version, self._depth_labels):
            setup = msgspec.structs.replace(setup, version=None)
        self.requests.set_setup(time, setup)
        self._blocked.set_container(setup.container)

    def mark_loops(self, now: float) -> None:
        """Keep the loops of a Unix time from filling the histories; it acts only every few seconds."""
        if abs(now - self._marked_at) >= _MARK_SECONDS:
            self._marked_at = now
            loops = self._blocked.list_loops(now)[:_MAX_MARKED_LOOPS]
            self._records.set_loops(loops)
            self._objects.set_loops(loops)

    def _add_event(self, time: float, kind: str, key: str) -> None:
        with self._change_lock:
            if (observed := self._objects.get(kind, key)) is not None:
                self._judge(time, Change(ChangeType.UPDATE, observed, observed))

    def _get_statements(self, observed: ObservedObject) -> tuple[Statement, ...]:
        return self.events.get_statements(observed) + self.ray_logs.get_statements(observed)

    def _judge(self, time: float, change: Change[ObservedObject]) -> None:
        object_change = as_object_change(time, change, get_events=self._get_statements)
        if object_change is None:
            return
        if object_change.kind in RECORDED_KINDS:
            self._blocked.add_change(object_change)
        if object_change.kind in LEDGER_KINDS:
            self.requests.add_change(object_change)

    def reset_clock(self, now: float) -> None:
        """Reset everything that depends on ages, after the wall clock was set to a Unix time."""
        self.observer.reset_clock(now)
        with self._change_lock:
            listed = (
                Change(ChangeType.CREATE, None, observed, is_initial_list=True)
                for observed in self._objects.list_objects()
            )
            existing = (as_object_change(now, change, get_events=self._get_statements) for change in listed)
            self.requests.restart(now, filter(None, existing))

    def resize(self, share: float) -> None:
        """Limit the raw detail to a share of its usual size; samples and measurements, which advice needs, stay."""
        for history in (self._records, self._objects):
            history.resize(share)

    def limit_changes(self, share: float) -> None:
        """Limit only the history of object changes to a share of its usual size."""
        self._objects.resize(share)

    def held(
        self,
        interval_seconds: Callable[[], float | None],
        get_pod_start: StartLookup | None = None,
        get_outage_time: Callable[[], float | None] = lambda: None,
    ) -> HeldData:
        """Return the parts of a recording; the interval is that of scrapes.

        ``get_outage_time`` returns the Unix time while scrapes fail, else None. The recording then reaches up to that
        time, so that log and objects are analysed without metrics.
        """
        return HeldData(
            series=lambda: self._list_series(get_outage_time()),
            log=self._records.records,
            changes=lambda: self._objects.changes(get_start=get_pod_start, get_events=self._get_statements),
            setup=lambda: self._make_setup(get_outage_time()),
            measurements=lambda: self._measure(get_outage_time()),
            interval_seconds=interval_seconds,
        )

    def list_recent(self, now: float, since: float) -> RecentRequests | None:
        """Return the answer of ``/requests``; None without fresh watches."""
        recent = self.requests.list_recent(now, since)
        if recent is None:
            return None
        has_hot_writer = any(key.writer for key in self.observer.list_hot_keys(now))
        harms = (*recent.harms, *self._blocked.list_kills(since, now))
        return msgspec.structs.replace(recent, has_hot_writer=has_hot_writer, harms=harms)

    def view(self, now: float) -> SidecarView:
        """Return the operator's state for ``/metrics``."""
        observed = self.observer.look(now)
        return SidecarView(
            delays=self.requests.view(now),
            failed_job_count=self.requests.failed_job_count,
            last_job_failed_at=self.requests.last_job_failed_at,
            operator_pods=self.pods.view(),
            webhooks=self._list_webhooks(),
            shadows=observed.shadows,
            peaks=self._peaks.view(now),
            keys=observed.keys,
            hot_keys=observed.hot_keys,
            loops=self._blocked.list_loops(now),
            key_state=observed.key_state,
            blocked_objects=self._blocked.count(now),
        )

    def _list_series(self, outage_time: float | None) -> list[Series]:
        if outage_time is not None:
            self._ring.expire(outage_time)
            self.scrape_durations.expire(outage_time)
        end = outage_time or (self._ring.span() or (0.0, 0.0))[1]
        server = self.server_samples.series() if self._ring.span() else []
        failures = self.blind_times.list_series(end - self._bounds.seconds, end)
        scraped = self._ring.series()
        if failures and not scraped:
            scraped = self._list_pod_series(failures[0].times)
        return [*scraped, *server, *failures, *self.scrape_durations.series()]

    def _list_pod_series(self, times: Sequence[float]) -> list[Series]:
        """Return the present settings of the operator's Pods at some times, in place of those of answered scrapes."""
        return [
            Series(sample.name, dict(sample.labels), array("d", times), array("d", [sample.value] * len(times)))
            for sample in list_pod_samples(self.pods.view())
        ]

    def _get_span(self, outage_time: float | None) -> tuple[float, float] | None:
        """Return start and end of the recording; None before the first scrape."""
        if outage_time is None:
            return self._ring.span()
        return max(self._since, outage_time - self._bounds.seconds), outage_time

    def _list_unwatched(self, start: float, end: float, dropped_until: float) -> tuple[tuple[float, float], ...]:
        blind = self.blind_times.list_unwatched(end)
        return ((start, dropped_until), *blind) if start < dropped_until else blind

    def _measure(self, outage_time: float | None) -> Measurements:
        start, end = self._get_span(outage_time) or (self._since, self._since)
        finished, unfinished = self.requests.list_measured(start - _LEAD_SECONDS, end)
        return Measurements(
            finished=finished,
            unfinished=unfinished,
            reasons=self._blocked.list_reasons(start, end),
            unwatched=self._list_unwatched(start, end, self.requests.dropped_until),
            downtimes=self.requests.list_downtimes(start, now=end),
            harms=(*self.requests.list_harms(start - _LEAD_SECONDS), *self._blocked.list_kills(start, end)),
            risk_times=self.requests.list_risk_times(start - _LEAD_SECONDS),
            requests_since=self.requests.dropped_until,
            work=self.observer.export_work(start),
            objects_since=self._objects.dropped_until,
        )

    def _make_setup(self, outage_time: float | None) -> Setup:
        span = self._get_span(outage_time)
        start, end = span or (None, None)
        # Earlier releases measure the requests from the object changes.
        unwatched = () if span is None else self._list_unwatched(*span, self._objects.dropped_until)
        setup = msgspec.structs.replace(
            self.pods.get_setup(), start=start, end=end, has_live_log=True, unwatched=unwatched
        )
        pod = self._operator_pod
        if pod is None:
            return setup
        # A ReplicaSet has the name of its Deployment and a hash.
        names = (owner.name.rpartition("-")[0] for owner in pod.owners if owner.kind == "ReplicaSet")
        return msgspec.structs.replace(setup, namespace=pod.namespace, deployment=next(names, None))
