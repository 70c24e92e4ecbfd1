"""Records the log of one Pod of the operator, beginning with its previous container."""

import heapq
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from advisor.model.formatting import format_age
from advisor.model.inputs.source_data import ReadNote
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import LOG_RULE, describe_failure, is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError, Wait
from advisor.sources.kubernetes.pod_log import LogSource, PodLog, parse_time, split_time

PAST_SECONDS: Final = 600
"""How much of the log's past is read: a reconcile may have begun long before."""
_PREVIOUS_LINES: Final = 2000
"""Enough for the stack traces that Go prints after a fatal error."""
_TIME_BYTES: Final = 64
_MAX_PAUSE_SECONDS: Final = 2.0
"""A container that crashes may run for seconds only, so its log is asked for without a long back-off."""
_START_SECONDS: Final = 10.0
"""A log whose first line comes this soon after the container's start is whole."""


class ContainerLog:
    """Writes a container's log into a file, each line prefixed with the kubelet's timestamp.

    ``wait`` sleeps between attempts, and returns whether to end.
    """

    def __init__(self, client: KubeClient, source: LogSource, path: Path, wait: Wait) -> None:
        self._client = client
        self._source = source
        self._path = path
        self._log = PodLog(
            client,
            lambda: source,
            lambda seconds: wait(min(seconds, _MAX_PAUSE_SECONDS)),
            since_seconds=PAST_SECONDS,
            keep_times=True,
        )
        self._error: KubeError | None = None
        self._shortfall = ""
        self._written_bytes = 0
        self.has_past = False  # whether the past has been read, or that has failed
        path.touch()

    @property
    def is_empty(self) -> bool:
        """Whether no line has been read."""
        return not self._written_bytes

    def run(self) -> None:
        """Read the past, then follow the log across restarts of the container."""
        # Without a previous container the kubelet refuses. While a crashed one waits to restart, it serves the same log
        # as the previous and the current one; `PodLog` drops the repeated lines.
        with suppress(KubeError):
            self._write(self._read_past(previous="true", tailLines=str(_PREVIOUS_LINES)))
        try:
            self._write(self._read_past(sinceSeconds=str(PAST_SECONDS)))
            self._shortfall = self._describe_shortfall(self._get(limitBytes=str(_TIME_BYTES)))
        except KubeError as error:
            self._error = error
        self.has_past = True
        if self._error is None or not is_forbidden(self._error):
            for chunk in self._log.chunks():
                self._write(chunk)

    def make_note(self, *, is_ready: bool) -> ReadNote | None:
        """Return what is missing so far and why, None if nothing is; only a ready Pod must have a log to follow."""
        if self._error is not None and is_forbidden(self._error):
            return ReadNote(where="the log", message=describe_failure(self._error, LOG_RULE))
        message = self._shortfall
        if not self.has_past:
            message = "not read: the kubelet had not answered yet"
        elif self._error is not None and self.is_empty:
            message = f"not read: {self._error.message}"
        elif self._log.problem and is_ready:
            message = f"its last lines may be missing: {self._log.problem}"
        return ReadNote(where=f"the log of the Pod {self._source.pod.key}", message=message) if message else None

    def read_lines(self) -> Iterator[bytes]:
        """Yield the whole lines that were written before the call."""
        remaining = self._written_bytes
        with self._path.open("rb") as file:
            while remaining > 0 and (line := file.readline()):
                remaining -= len(line)
                yield line

    def _read_past(self, **parameters: str) -> bytes:
        return self._log.read_past(self._source.pod, self._get(**parameters))

    def _get(self, **parameters: str) -> bytes:
        pod, container = self._source
        return self._client.get_log(pod.namespace, pod.name, container, timeout_seconds=None, **parameters)

    def _write(self, lines: bytes) -> None:
        with self._path.open("ab") as file:
            self._written_bytes += file.write(lines)

    def _describe_shortfall(self, beginning: bytes) -> str:
        """Say how far back the current log file reaches, if the kubelet has rotated recent lines away."""
        first = parse_time(split_time(beginning)[0])
        if first is None:
            return "the container's current log file was empty at the start"
        seconds, start = self._client.now() - first, self._source.pod.pod_start
        # A container that waits for its restart has no start time, and has run too briefly for a rotation.
        started = None if start is None else start.started
        if seconds >= PAST_SECONDS or started is None or first - started <= _START_SECONDS:
            return ""
        return f"it reaches back only {format_age(seconds)}: the kubelet serves only the current log file"


def merge_logs(logs: Sequence[ContainerLog], path: Path) -> None:
    """Write the lines of all Pods so far into one file, in order of time and without the kubelet's times."""
    streams = [map(split_time, log.read_lines()) for log in logs if not log.is_empty]
    with path.open("wb") as file:
        file.writelines(text for _, text in heapq.merge(*streams, key=lambda line: parse_time(line[0]) or 0.0))
