"""Follows the log of the operator's Pod through the API server, across restarts and new Pods.

A log can only be requested from a whole second on. So each line is requested with its time, which the kubelet adds with
nanoseconds: after a reconnect, repeated lines are recognised by that time and dropped, whatever the local clock
says. Lines that the kubelet has rotated away in between are lost without notice.
"""

import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from http import HTTPStatus
from math import ceil
from random import random as evenly
from typing import NamedTuple

import msgspec

from advisor.knowledge.defaults import CONTAINER_NAME
from advisor.model.formatting import format_instant
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import KubeError, SilenceError, Wait, split_lines
from advisor.sources.kubernetes.deployment import Pod
from advisor.sources.kubernetes.informer import make_backoff
from advisor.sources.kubernetes.kinds import PODS, ObservedObject, Selection
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.text.json_text import decode_json

_DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
"""Annotation with the name of a Pod's main container."""


OPERATOR_SELECTORS = (
    "app.kubernetes.io/name=kuberay-operator",
    "app.kubernetes.io/component=kuberay-operator",
    "app.kubernetes.io/part-of=kuberay,app.kubernetes.io/component=operator",
)
"""Labels of the operator's Pods in KubeRay's chart, in its plain manifests, and in Bitnami's chart.

Only the last may have several labels: a watch excludes the earlier ones by negating them.
"""
_HEALTHY_SECONDS = 10.0
"""A connection of this length counts as a success, even without a line."""
_TIME = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)")
_T_AT = 10
"""Index of the T in a time in RFC 3339."""


class LogSource(NamedTuple):
    """A Pod, and its container with the log; "" for a Pod with only one."""

    pod: ObservedObject
    container: str


def _decode_source(body: bytes | msgspec.Raw) -> LogSource | None:
    observed, pod = ObjectDecoder(PODS).object(body), decode_json(body, Pod)
    return None if observed is None or pod is None else LogSource(observed, _choose_container(pod))


def _choose_container(pod: Pod) -> str:
    """Return the container with the log, "" for a Pod with only one.

    Among several, prefer the one that the Pod's annotation names, then the one named as in KubeRay's chart, then the
    first, as kubectl does.
    """
    names = [container.name for container in pod.spec.containers]
    wanted = ((pod.metadata.annotations or {}).get(_DEFAULT_CONTAINER), CONTAINER_NAME)
    return next((name for name in wanted if name in names), names[0]) if len(names) > 1 else ""


def make_pod_finder(
    client: KubeClient, namespace: str, selectors: Sequence[str] = OPERATOR_SELECTORS, leader: Callable[[], str] = str
) -> Callable[[], LogSource | None]:
    """Return a function that finds the operator's Pod by its labels.

    The selectors are tried one after the other until there are running Pods. Of several the one is preferred whose
    ``namespace/name`` is returned by ``leader``, then a ready one, then the newest.
    """

    def rank(found: LogSource) -> tuple[bool, bool, float]:
        return found.pod.key == leader(), bool(found.pod.ready), found.pod.created or 0.0

    def find() -> LogSource | None:
        for selector in selectors:
            sources = client.list_objects(Selection(PODS.select(selector), namespace), _decode_source)
            running = [found for found in sources if found.pod.phase == "Running" and found.pod.deleting_since is None]
            if running:
                return max(running, key=rank)
        return None

    return find


def get_pod(client: KubeClient, namespace: str, name: str) -> LogSource | None:
    """Return the Pod with a name, or None."""
    try:
        return client.get(Selection(PODS, namespace), name, _decode_source)
    except KubeError as error:
        if error.status == HTTPStatus.NOT_FOUND:
            return None
        raise


class PodLog:
    """The log of the Pods that are found, as one stream.

    ``find`` is called before each connection. ``wait`` sleeps between attempts, and returns whether to end. Without
    ``since_seconds`` the first Pod's log is read from its start. With ``keep_times`` each line keeps the kubelet's time
    and a space before it.
    """

    def __init__(
        self,
        client: KubeClient,
        find: Callable[[], LogSource | None],
        wait: Wait,
        *,
        since_seconds: int | None = None,
        keep_times: bool = False,
        monotonic: Callable[[], float] = time.monotonic,
        random: Callable[[], float] = evenly,
    ) -> None:
        self._client = client
        self._find = find
        self._wait = wait
        self._since_seconds = since_seconds
        self._keep_times = keep_times
        self._monotonic = monotonic
        self._backoff = make_backoff(random)
        self._uid = ""
        self._first_opened: float | None = None
        self._last = _LastLine()
        self.pod = ""
        self.connections = 0
        self.errors = 0
        self.repeated = 0  # lines that came twice and were dropped
        self.problem = ""  # why no log is followed now

    def chunks(self) -> Iterator[bytes]:
        """Yield whole lines as they come, until ``wait`` returns True."""
        while True:
            began = self._monotonic()
            try:
                yield from self._read_connection()
                if self._monotonic() - began > _HEALTHY_SECONDS:
                    self._backoff.reset()
                # The container has ended, and the next one takes a moment.
                seconds = self._backoff.next_seconds()
            except KubeError as error:
                self.errors += 1
                self.problem = str(error)
                seconds = self._backoff.next_seconds(error.retry_after_seconds)
            if self._wait(seconds):
                return

    def read_past(self, pod: ObservedObject, text: bytes) -> bytes:
        """Return the new lines of a log that was read separately, with times; `chunks` continues after them."""
        self._select(pod)
        return b"".join(self._new_lines((text if text.endswith(b"\n") else text + b"\n",))) if text else b""

    def _select(self, pod: ObservedObject) -> None:
        if pod.uid != self._uid:
            self._uid, self._last = pod.uid, _LastLine()
        self.pod = pod.key

    def _read_connection(self) -> Iterator[bytes]:
        source = self._find()
        if source is None:
            self.pod = ""
            raise KubeError("no running Pod of the operator is found")
        pod = source.pod
        self._select(pod)
        since_time = self._last.second()
        since_seconds = None if since_time else self._past_seconds()
        try:
            stream = self._client.pod_log(
                pod.namespace, pod.name, container=source.container, since_time=since_time, since_seconds=since_seconds
            )
            self.connections += 1
            self.problem = ""
            try:
                yield from self._new_lines(stream)
            finally:
                stream.close()
        except SilenceError:
            # An idle operator writes nothing for minutes, and before its first line not even the response starts.
            self.problem = ""

    def _past_seconds(self) -> int | None:
        """Return how far back to read until a line has arrived: ``since_seconds`` plus the time since the start.

        This loses no lines of a Pod that started later, or that wrote nothing before the connection was lost.
        """
        now = self._monotonic()
        if self._first_opened is None:
            self._first_opened = now
        if self._since_seconds is None:
            return None
        # The API accepts whole seconds from 1 on.
        return max(1, ceil(self._since_seconds + now - self._first_opened))

    def _new_lines(self, stream: Iterable[bytes]) -> Iterator[bytes]:
        last = self._last
        last.resume()
        for lines in split_lines(stream):
            kept: list[bytes] = []
            for line in lines:
                stamp, _, text = line.partition(b" ")
                if stamp[_T_AT : _T_AT + 1] != b"T":
                    # Without a time a repeated line cannot be recognised.
                    kept.append(line)
                elif last.is_repeated(stamp):
                    self.repeated += 1
                else:
                    kept.append(line if self._keep_times else text)
            if kept:
                self._backoff.reset()
                yield b"\n".join((*kept, b""))


def split_time(line: bytes) -> tuple[bytes, bytes]:
    """Split a line into the kubelet's time, empty if it has none, and its text."""
    stamp, _, text = line.partition(b" ")
    return (stamp, text) if stamp[_T_AT : _T_AT + 1] == b"T" else (b"", line)


def parse_time(stamp: bytes) -> float | None:
    """Return the Unix time of a kubelet's time; None if it is invalid."""
    order = _order(stamp)
    return None if order is None else order[0] + float(f"0.{order[1]}")


def _order(stamp: bytes) -> tuple[int, str] | None:
    """Return Unix seconds and nine digits of a time, for comparisons; None if it is invalid."""
    match = _TIME.fullmatch(stamp.decode("ascii", "replace"))
    if match is None:
        return None
    second, fraction, zone = match.groups(default="")
    try:
        return int(datetime.fromisoformat(second + zone).timestamp()), fraction.ljust(9, "0")
    except ValueError:
        return None


@dataclass(slots=True)
class _LastLine:
    """Time of the last line, and the number of lines with that time."""

    stamp: bytes = b""
    count: int = 0
    _is_resuming: bool = False
    _seen_again: int = 0

    def second(self) -> str:
        """Return the second from which to continue, in RFC 3339; "" before the first line."""
        order = _order(self.stamp)
        return "" if order is None else format_instant(order[0])

    def resume(self) -> None:
        """Expect repeated lines, up to the last one."""
        self._is_resuming = bool(self.stamp)
        self._seen_again = 0

    def is_repeated(self, stamp: bytes) -> bool:
        """Return whether a line with this time has come before; if not, record it as the last."""
        if self._is_resuming:
            now, before = _order(stamp), _order(self.stamp)
            if now is not None and before is not None and now < before:
                return True
            if now == before and self._seen_again < self.count:
                self._seen_again += 1
                return True
            self._is_resuming = False
        if stamp == self.stamp:
            self.count += 1
        else:
            self.stamp, self.count = stamp, 1
        return False
