"""The product's sidecar, fed with the raw inputs of a shift instead of a cluster."""

import heapq
import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from operator import attrgetter
from pathlib import Path
from typing import Final, NoReturn, cast

import msgspec
from prometheus_client.samples import Sample

from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.export.metrics_collector import SidecarCollector
from advisor.sidecar.export.server import ServedData, Server
from advisor.sidecar.log.log_reader import LogReader
from advisor.sidecar.process import CpuBudget
from advisor.sidecar.scraper import RestartWatch
from advisor.sidecar.server_scraper import is_read_due
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.queueing.informer import Change, InformerCache
from advisor.simulator.queueing.object_store import EventType, WatchEvent
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.kinds import KINDS, OPERATOR_PODS, WARNING_EVENTS, Kind, ObservedObject, Selection
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.kubernetes.objects.image_pulls import ImagePulls
from advisor.sources.kubernetes.server_metrics import parse_server_metrics
from advisor.sources.kubernetes.webhooks import read_webhook_configurations
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, KnownSeries
from lab.control_plane import OPERATOR_NAMESPACE
from lab.shift.inputs import (
    EXISTING,
    SCRAPE_SECONDS,
    WEBHOOKS,
    LogLine,
    Scrape,
    Watched,
    read_log,
    read_scrapes,
    read_server_scrapes,
    read_watches,
    read_watches_since,
)

_HOST: Final = "127.0.0.1"
_INSTANCE: Final = "127.0.0.1:8080"
_IGNORED_REASONS: Final = frozenset(term.removeprefix("reason!=") for term in WARNING_EVENTS.field_selector.split(","))


class _Metadata(msgspec.Struct):
    namespace: str = ""


class _Selectable(msgspec.Struct):
    """The fields by which the product's watches select objects."""

    metadata: _Metadata
    reason: str = ""


def _select_kind(event: Watched) -> Kind | None:
    """Return as which kind the product watches an object, None if it does not."""
    if event.kind not in ("Pod", "Event"):
        return KINDS[event.kind]
    fields = msgspec.json.decode(event.object, type=_Selectable)
    if event.kind == "Event":
        return None if fields.reason in _IGNORED_REASONS else WARNING_EVENTS
    return OPERATOR_PODS if fields.metadata.namespace == OPERATOR_NAMESPACE else KINDS["Pod"]


class ObjectReader:
    """Decodes recorded objects with the product's decoders, and reports changes as its informers do."""

    def __init__(self) -> None:
        self._decoders: dict[Kind, ObjectDecoder] = {}
        self._caches: dict[Kind, InformerCache[ObservedObject]] = defaultdict(InformerCache)

    def decode(self, event: Watched) -> tuple[Kind, WatchEvent[ObservedObject]] | None:
        if (kind := _select_kind(event)) is None:
            return None
        if kind not in self._decoders:
            self._decoders[kind] = ObjectDecoder(kind)
        if (obj := self._decoders[kind].object(event.object)) is None:
            return None
        if event.type == "DELETED":
            return kind, WatchEvent(EventType.DELETED, obj, None)
        return kind, WatchEvent(EventType.MODIFIED if event.type == "MODIFIED" else EventType.ADDED, None, obj)

    def list_changes(
        self, kind: Kind, event: WatchEvent[ObservedObject], *, is_initial: bool
    ) -> list[Change[ObservedObject]]:
        cache = self._caches[kind]
        if not cache.has_synced:
            cache.receive_list(0, ())
        return [change._replace(is_initial_list=is_initial) for change in cache.receive(0, event)]


class _RecordedLists:
    """Gives the product's reader of webhook configurations the recorded lists, in place of its client."""

    def __init__(self, path: Path) -> None:
        self._lists = msgspec.json.decode(path.read_bytes(), type=dict[str, list[msgspec.Raw]])

    def list_objects(
        self, selection: Selection, decode: Callable[[msgspec.Raw], object], **_: float
    ) -> Iterator[object]:
        return map(decode, self._lists[selection.kind.name])


def parse_scrape(text: str, instance: str = _INSTANCE) -> Exposition:
    """Return the samples of a scrape that the product reads."""
    parser = ExpositionParser(SELECTION, instance)
    parser.feed(text.encode())
    return parser.finish()


class ReplayedSidecar:
    """Reads the inputs up to the times that it is given, and serves on a free loopback port until `close`."""

    def __init__(self, folder: Path, *, start: float | None = None, has_log: bool = True) -> None:
        """With ``start``, it knows nothing from before that time, like one that has restarted."""
        watches = read_watches(folder) if start is None else read_watches_since(folder, start)
        self._now = since = start or next(read_watches(folder)).time
        scrapes = (scrape for scrape in read_scrapes(folder) if scrape.target == "operator" and scrape.time >= since)
        log = (line for line in (read_log(folder) if has_log else ()) if line.time >= since)
        server = (scrape for scrape in read_server_scrapes(folder) if scrape.time >= since)
        self._server_read_at = 0.0
        self._inputs: Iterator[Watched | Scrape | LogLine]
        self._inputs = iter(heapq.merge(watches, scrapes, server, log, key=attrgetter("time")))
        self._next = next(self._inputs, None)
        self._lines: list[bytes] = []
        self._is_scrape_failing = False
        self._known_series: KnownSeries | None = None
        self._data = data = CollectedData(ObserverSettings(), lambda: KINDS, since=since)
        if (folder / WEBHOOKS).exists():
            data.set_webhooks(read_webhook_configurations(cast("KubeClient", _RecordedLists(folder / WEBHOOKS))))
        self._objects, self._restarts = ObjectReader(), RestartWatch()
        self._embedded = ReplayOperator(data.key_state)
        self._log = LogReader(_open_no_log, data.add_log_batch, CpuBudget())
        self._registry = SidecarCollector(lambda: data.view(self._now))
        self.held = data.held(lambda: SCRAPE_SECONDS, ImagePulls().get_start, self._get_outage_time)
        served = ServedData(
            registry=self._registry,
            held=self.held,
            is_alive=lambda: True,
            is_ready=lambda: True,
            list_requests=lambda since: data.list_recent(self._now, since),
        )
        self._server, self._stop = Server(_HOST, 0, served), threading.Event()
        threading.Thread(target=self._server.run, args=(self._stop,), name="sidecar", daemon=True).start()

    @property
    def url(self) -> str:
        return f"http://{_HOST}:{self._server.port}"

    def close(self) -> None:
        self._stop.set()

    def advance(self, until: float) -> None:
        """Read all inputs up to a time; call it for each second, as the real sidecar's main loop ticks."""
        while (item := self._next) is not None and item.time <= until:
            if isinstance(item, LogLine):
                self._lines.append(item.text)
            elif isinstance(item, Watched):
                self._add_object(item)
            elif item.target == "apiserver":
                self._add_server_scrape(item)
            else:
                self._read_lines()
                self._add_scrape(item)
            self._next = next(self._inputs, None)
        self._read_lines()
        self._now = until
        self._data.observer.advance(until)
        self._data.mark_loops(until)
        self._embedded.advance(until)

    def count_reconciles(self) -> Counter[str]:
        """Return the reconciles that its metrics count, by controller."""
        counts = Counter[str]()
        for sample in self.list_samples():
            if sample.name == "kuberay_advisor_reconcile_total":
                counts[sample.labels["controller"]] += round(sample.value)
        return counts

    def list_samples(self) -> list[Sample]:
        """Return what a scrape of its metrics would have now."""
        return [sample for family in self._registry.collect() for sample in family.samples]

    def _get_outage_time(self) -> float | None:
        return self._now if self._is_scrape_failing else None

    def _read_lines(self) -> None:
        if self._lines:
            self._log.read(self._lines)
            self._lines = []

    def _add_object(self, watched: Watched) -> None:
        if (decoded := self._objects.decode(watched)) is None:
            return
        kind, event = decoded
        if kind is WARNING_EVENTS:
            self._data.events.event(watched.time, event)
            return
        for change in self._objects.list_changes(kind, event, is_initial=watched.type == EXISTING):
            if kind is OPERATOR_PODS:
                self._data.add_reason_change(watched.time, change)
            else:
                self._data.add_change(watched.time, change)
                self._embedded.add_change(watched.time, change)

    def _add_server_scrape(self, scrape: Scrape) -> None:
        passed_seconds = scrape.time - self._server_read_at
        if scrape.text and is_read_due(scrape.time, passed_seconds, self._data.requests.list_waiting):
            self._server_read_at = scrape.time
            self._data.server_samples.take(round(scrape.time, 3), parse_server_metrics([scrape.text.encode()]))

    def _add_scrape(self, scrape: Scrape) -> None:
        self._is_scrape_failing = scrape.text is None
        if scrape.text is None:
            self._data.add_failed_scrape(round(scrape.time, 3))
            return
        parser = ExpositionParser(SELECTION, _INSTANCE, self._known_series)
        parser.feed(scrape.text.encode())
        exposition, self._known_series = parser.finish(), parser.known
        values = {sample.name: sample.value for sample in exposition.samples}
        start = values["process_start_time_seconds"]
        if self._restarts.look(scrape.time, start, values["process_cpu_seconds_total"]):
            self._data.observer.add_restart(start)
        self._data.add_scrape(round(scrape.time, 3), exposition)


def _open_no_log() -> NoReturn:
    raise AssertionError("the lines of a replayed log are handed to its reader")
