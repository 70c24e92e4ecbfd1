"""One cache for each watched kind, kept up to date by a paged list, then a watch, with back-off.

A watch that ends is resumed from the last version reported, by an event or a bookmark. Only a version that the server
no longer has (410) leads to a new list. Errors never end an informer: it retries ever more slowly.
"""

import logging
import math
import threading
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass
from http import HTTPStatus
from random import random as evenly
from typing import Protocol

from advisor.simulator.queueing.informer import Change, ChangeType, InformerCache
from advisor.simulator.queueing.object_store import WatchEvent
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import AnswerStream, KubeError, SilenceError, Wait, split_lines
from advisor.sources.kubernetes.kinds import ObservedObject, Selection, get_parent_key
from advisor.sources.kubernetes.objects.decoding import Bookmark, ObjectDecoder
from advisor.sources.kubernetes.watch_lag import WatchLag
from advisor.sources.net.backoff import Backoff

_LOGGER = logging.getLogger("advisor.sidecar")
_FIRST_PAUSE_SECONDS = 0.8
_MAX_PAUSE_SECONDS = 30.0
_JITTER = (1.0, 2.0)
_WATCH_SECONDS = 300
"""Shortest time after which the server is asked to end a watch; up to twice that, as in client-go."""
_SHORT_WATCH_SECONDS = 1.0
"""A shorter watch without any event counts as a failure, so that it is not resumed in a tight loop."""
_RELIST_STATUSES = frozenset({400, 404, 410, 504})
"""Refusals of an unusable version: expired, not understood, or in the future, as after etcd was restored."""

Listener = Callable[[float, Change[ObservedObject]], None]
"""Called in the informer's thread with the Unix time and each change; its errors are logged."""


def make_backoff(random: Callable[[], float]) -> Backoff:
    """Return the back-off of requests to the API server, with client-go's pauses."""
    return Backoff(_FIRST_PAUSE_SECONDS, _MAX_PAUSE_SECONDS, _JITTER, random)


class Receiver(Protocol):
    """Receives a reflector's lists, events and failures; times are Unix times."""

    def listed(self, time: float, objects: list[ObservedObject]) -> None:
        """Process a full list."""

    def event(self, time: float, event: WatchEvent[ObservedObject]) -> None:
        """Process one event."""

    def failed(self, text: str) -> None:
        """Process a failed attempt."""


class Reflector:
    """Lists and watches one kind.

    It reports to the receiver in the thread that calls `run`. ``wait`` sleeps between attempts, and returns whether to
    end. With ``by_page`` each page is reported as a list, which saves memory for a receiver that only adds.
    """

    def __init__(
        self,
        client: KubeClient,
        selection: Selection,
        receiver: Receiver,
        wait: Wait,
        *,
        by_page: bool = False,
        clock: Callable[[], float] = time.time,
        random: Callable[[], float] = evenly,
    ) -> None:
        self._client = client
        self._selection = selection
        self._receiver = receiver
        self._by_page = by_page
        self._wait = wait
        self._clock = clock
        self._random = random
        self._backoff = make_backoff(random)
        self._decoder = ObjectDecoder(selection.kind)
        # The last version reported, "" before a list.
        self.version = ""
        self.error: KubeError | None = None  # why the last attempt failed, until a watch is open again
        self.heard_at = clock()  # when a watch last opened, or delivered an event or a bookmark
        self.stale_since: float | None = None  # from when on changes may be missing; None while the watch is fresh
        self._has_missed = False
        self._needs_list = False
        self._stream: AnswerStream | None = None
        self._lag = WatchLag()
        self._is_following = False

    def measure_lag_seconds(self) -> float:
        """Return how far the receiver is behind the open watch, from any thread; 0 without one."""
        return self._lag.measure_seconds() if self._is_following else 0.0

    def reopen(self, *, has_missed: bool) -> None:
        """End a suspect watch, from any thread; it is stale until the next one is open.

        After a missed change the next one also has to deliver something. If it does not, the objects are listed again.
        """
        stream, self._stream = self._stream, None
        if self.stale_since is None:
            self.stale_since = self.heard_at if has_missed else self._clock()
        self._needs_list = self._has_missed
        self._has_missed |= has_missed
        if stream is not None:
            stream.close()

    def run(self) -> None:
        """List and watch until `wait` returns True."""
        while not self._wait(self._step()):
            pass

    def _step(self) -> float:
        """List or watch once; return the seconds to wait before the next attempt."""
        try:
            if not self.version or self._needs_list:
                self.list_objects()
                self._needs_list = False
            return self._watch()
        except KubeError as error:
            if self._wait(0.0):
                # The stream was closed on purpose.
                return 0.0
            self.error = error
            self.stale_since = self.stale_since or self._clock()
            self._receiver.failed(str(error))
            return self._backoff.next_seconds(error.retry_after_seconds)

    def list_objects(self) -> None:
        """List once, or raise a KubeError; `run` then starts with the watch."""
        objects: list[ObservedObject] = []
        for page in self._client.list_pages(self._selection, self._decoder.object):
            objects += page.objects
            if self._by_page and page.continue_token:
                self._receiver.listed(self._clock(), objects)
                objects = []
        if not page.version:
            raise KubeError(f"the list of {self._selection.kind.plural} has no version")
        self._receiver.listed(self._clock(), objects)
        self.version = page.version
        self._lag.excuse(math.inf)

    def _watch(self) -> float:
        """Watch once; return the seconds to wait before the next attempt."""
        seconds = round(_WATCH_SECONDS * (1.0 + self._random()))
        began = time.monotonic()
        try:
            stream = self._client.watch(self._selection, self.version, seconds)
            self.error, self.heard_at, self._stream = None, self._clock(), stream
            # The wait for the server's answer is not the receiver's lag, nor is a time without a watch.
            self._lag.excuse(time.monotonic() - began if self.stale_since is None else math.inf)
            self._is_following = True
            if not self._has_missed:
                self.stale_since = None
            try:
                has_reported = self._follow(stream)
            except SilenceError:
                # Events have no watch cache, and so no bookmarks. If the server is lost, the next request fails.
                self._backoff.reset()
                return 0.0
            finally:
                self._is_following = False
                stream.close()
        except KubeError as error:
            if error.status in _RELIST_STATUSES:
                self.version = ""
                self.stale_since, self._has_missed = self.stale_since or self._clock(), False
            if error.status == HTTPStatus.GONE:
                # The version of an idle watch expires routinely.
                return self._backoff.next_seconds()
            raise
        if not has_reported and self._stream is stream and time.monotonic() - began < _SHORT_WATCH_SECONDS:
            raise KubeError(f"the watch of {self._selection.kind.plural} ended immediately")
        return 0.0

    def _follow(self, stream: AnswerStream) -> bool:
        """Report the events of a watch until it ends; return whether there were any."""
        has_reported = False
        for event in map(
            self._decoder.event, (line for lines in split_lines(self._lag.follow(stream)) for line in lines)
        ):
            if event is None:
                continue
            self.heard_at, self.stale_since, self._has_missed = self._clock(), None, False
            if isinstance(event, Bookmark):
                self.version = event.version
            else:
                obj = event.old if event.new is None else event.new
                if obj is not None:
                    self._lag.add_object(obj, self._client.now)
                self._receiver.event(self._clock(), event)
                self.version = self.version if obj is None else str(obj.resource_version)
            if not has_reported:
                has_reported = True
                self._backoff.reset()
        return has_reported


@dataclass(frozen=True, slots=True)
class _Subscriber:
    listener: Listener
    synced: Callable[[], None]


class SharedInformer:
    """The cache of one kind, with one reflector and any number of listeners.

    Without namespaces all selected objects are cached. A resync is reported with the first event after its period.
    """

    def __init__(
        self,
        client: KubeClient,
        selection: Selection,
        wait: Wait,
        *,
        namespaces: Collection[str] | None = None,
        resync_period_ns: int | None = None,
        monotonic_ns: Callable[[], int] = time.monotonic_ns,
    ) -> None:
        self.selection = selection
        self.reflector = Reflector(client, selection, self, wait)
        self._monotonic_ns = monotonic_ns
        self._cache: InformerCache[ObservedObject] = InformerCache(
            namespaces=namespaces, resync_period_ns=resync_period_ns, index=get_parent_key
        )
        # _notify_lock is held while changes are reported, so that they stay in order. _lock guards only the cache, so
        # that a listener, or a thread that it waits for, may look up objects.
        self._notify_lock = threading.Lock()
        self._lock = threading.Lock()
        self._subscribers: list[_Subscriber] = []
        self._failure = ""
        self._thread = threading.Thread(target=self.reflector.run, name=f"watch-{selection.kind.name}", daemon=True)
        self.has_synced = False
        """Whether the first list is in the cache, and has been reported to the listeners."""

    def get(self, key: str) -> ObservedObject | None:
        """Return the object of a ``namespace/name``, or None."""
        with self._lock:
            return self._cache.get(key)

    def objects(self, namespace: str | None = None) -> tuple[ObservedObject, ...]:
        """Return all cached objects, or those of one namespace."""
        with self._lock:
            return self._cache.objects(namespace)

    def list_children(self, key: str) -> tuple[ObservedObject, ...]:
        """Return the cached objects of a RayCluster, or the RayClusters of an owner."""
        with self._lock:
            return self._cache.group(key)

    def listen(self, listener: Listener, synced: Callable[[], None] = lambda: None) -> None:
        """Report every change, at first all cached objects as creates; then call ``synced`` once."""
        subscriber = _Subscriber(listener, synced)
        with self._notify_lock:
            now = time.time()
            for obj in self.objects():
                self._notify_one(subscriber, now, Change(ChangeType.CREATE, None, obj, is_initial_list=True))
            self._subscribers.append(subscriber)
            if self.has_synced:
                synced()

    def start(self) -> None:
        """Start to watch, in a thread."""
        self._thread.start()

    def join(self, timeout_seconds: float) -> bool:
        """Wait for the end of the thread; return whether it has ended."""
        if self._thread.ident is not None:
            self._thread.join(max(0.0, timeout_seconds))
        return not self._thread.is_alive()

    def listed(self, time: float, objects: list[ObservedObject]) -> None:
        """Process a full list, at the start and after a version was lost."""
        with self._notify_lock:
            with self._lock:
                changes = self._cache.receive_list(self._monotonic_ns(), objects)
            self._notify(time, changes)
            if not self.has_synced:
                self.has_synced = True
                for subscriber in self._subscribers:
                    subscriber.synced()
        if self._failure:
            _LOGGER.info("%s: watched again", self.selection.kind.name)
            self._failure = ""

    def event(self, time: float, event: WatchEvent[ObservedObject]) -> None:
        """Process one event."""
        with self._notify_lock:
            with self._lock:
                changes = self._cache.receive(self._monotonic_ns(), event)
            self._notify(time, changes)

    def failed(self, text: str) -> None:
        """Log a failed attempt, unless the last one had the same error."""
        if text != self._failure:
            _LOGGER.warning("%s: %s", self.selection.kind.name, text)
        self._failure = text

    def _notify(self, time: float, changes: list[Change[ObservedObject]]) -> None:
        for change in changes:
            for subscriber in self._subscribers:
                self._notify_one(subscriber, time, change)

    def _notify_one(self, subscriber: _Subscriber, time: float, change: Change[ObservedObject]) -> None:
        try:
            subscriber.listener(time, change)
        except Exception:  # an error of one listener must not end the watch of all
            _LOGGER.exception("%s: a listener failed", self.selection.kind.name)
