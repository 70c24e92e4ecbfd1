"""Finds the operator's Pod, and reads its log through the API server."""

import logging
import socket
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from advisor.model.inputs.source_data import LogRecord
from advisor.model.reason import OPERATOR_KIND, Statement
from advisor.sidecar.log.file_follower import Stop
from advisor.sidecar.settings import LogPod, Settings
from advisor.simulator.queueing.informer import Change
from advisor.sources.kubernetes.api.client import ClientSettings, KubeClient, connect
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.kubernetes.pod_log import OPERATOR_SELECTORS, LogSource, PodLog, get_pod, make_pod_finder
from advisor.sources.logs.operator_log import LogParser

_LOG = logging.getLogger(__name__)
_PREVIOUS_LINES = 2000
"""Enough for the stack traces that Go prints after a fatal error."""
_PREVIOUS_SECONDS = 3600.0
"""An older exit does not explain a current problem."""
_OWN_NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


def make_client_settings(settings: Settings) -> ClientSettings:
    """Return the settings of the sidecar's API clients."""
    return ClientSettings(kubeconfig=settings.kubeconfig, qps=settings.qps, burst=settings.burst)


def make_client(settings: Settings) -> KubeClient:
    """Return a new client of the API server."""
    return connect(make_client_settings(settings), threading.Event())


def find_operator_pod(settings: Settings) -> LogPod | None:
    """Return which Pods are the operator's, with their namespace; None if that is unknown."""
    pod = settings.operator_pod or settings.log_pod
    if pod is None and settings.watch and settings.log_file is not None and _OWN_NAMESPACE.exists():
        # A sidecar is in the operator's Pod, whose name is its host name.
        pod = LogPod(name=socket.gethostname())
    return None if pod is None else replace(pod, namespace=pod.namespace or _read_own_namespace())


class OperatorLog:
    """The log of the operator's Pod, across restarts and new Pods.

    Args:
        on_previous: called with the last records of a container that has ended.
    """

    def __init__(self, settings: Settings, pod: LogPod, on_previous: Callable[[Iterable[LogRecord]], None]) -> None:
        self._on_previous = on_previous
        self._settings = settings
        self._pod = pod
        self._log: PodLog | None = None

    @property
    def problem(self) -> str:
        """Why the log is not followed now; "" while it is."""
        log = self._log
        return "not connected yet" if log is None or not (log.pod or log.problem) else log.problem

    def chunks(self, stop: Stop) -> Iterator[bytes]:
        """Yield the log until the event is set."""
        cancellation = threading.Event()
        client = connect(make_client_settings(self._settings), cancellation)
        # Closing the client ends a stream that waits for the server.
        threading.Thread(target=_close_at, args=(stop, client, cancellation), name="log end", daemon=True).start()
        since_seconds = None if self._settings.from_start else 0
        self._log = PodLog(client, _make_finder(client, self._pod), cancellation.wait, since_seconds=since_seconds)
        yield from self._log.chunks()

    def read_previous(self, time: float, change: Change[ObservedObject]) -> None:
        """Read the last log lines of each container exit that a change of the operator's Pod adds.

        Following the log misses a container that ended before the sidecar started, or between two connections.
        """
        pod, known = change.new, () if change.old is None else change.old.statements
        if pod is None or pod.kind != OPERATOR_KIND:
            return
        for statement in pod.statements:
            if statement.count and statement not in known and (statement.at or 0.0) >= time - _PREVIOUS_SECONDS:
                self._read_exit(pod, statement)

    def _read_exit(self, pod: ObservedObject, statement: Statement) -> None:
        try:
            with closing(make_client(self._settings)) as client:
                text = client.get_log(
                    pod.namespace, pod.name, statement.about, previous="true", tailLines=str(_PREVIOUS_LINES)
                )
        except KubeError as error:
            _LOG.warning("cannot read the log of the operator's previous container: %s", error)
        else:
            self._on_previous(LogParser().records(text.splitlines()))


def _close_at(stop: Stop, client: KubeClient, cancellation: threading.Event) -> None:
    stop.wait()
    cancellation.set()
    client.close()


def _make_finder(client: KubeClient, pod: LogPod) -> Callable[[], LogSource | None]:
    namespace = pod.namespace or _read_own_namespace()
    if pod.name:
        return lambda: get_pod(client, namespace, pod.name)
    selectors = (pod.selector,) if pod.selector else OPERATOR_SELECTORS
    return make_pod_finder(client, namespace, selectors=selectors)


def _read_own_namespace() -> str:
    """Return the namespace of this Pod, or "default" outside of a Pod."""
    try:
        return _OWN_NAMESPACE.read_text(encoding="utf-8").strip()
    except OSError:
        return "default"
