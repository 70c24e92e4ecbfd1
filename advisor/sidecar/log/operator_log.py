"""Finds the operator's Pod, and reads its log through the API server."""

import logging
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path

from advisor.model.inputs.source_data import LogRecord
from advisor.model.reason import OPERATOR_KIND, Statement
from advisor.sidecar.embedded.operator_pods import OperatorPods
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
_LEAD_MARGIN_SECONDS = 2.0
"""A log is requested by whole seconds."""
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
    """The log of the operator's Pod, across restarts, new Pods and changes of the leader.

    Args:
        pods: knows the leader, if the Pods are scraped.
        on_previous: called with the last records of a container that has ended.
    """

    def __init__(
        self, settings: Settings, pod: LogPod, pods: OperatorPods, on_previous: Callable[[Iterable[LogRecord]], None]
    ) -> None:
        self._on_previous = on_previous
        self._settings = settings
        self._pod = pod
        self._pods = pods
        self._log: PodLog | None = None
        self._since: float | None = None  # Unix time from which the next connection reads; None for the whole log
        self._disconnect: Callable[[], None] = lambda: None
        pods.on_follow.append(self._follow_leader)

    @property
    def problem(self) -> str:
        """Why the log is not followed now; "" while it is."""
        log = self._log
        return "not connected yet" if log is None or not (log.pod or log.problem) else log.problem

    def chunks(self, stop: Stop) -> Iterator[bytes]:
        """Yield the log until the event is set."""
        self._since = None if self._settings.from_start else time.time()
        threading.Thread(target=self._disconnect_at, args=(stop,), name="log end", daemon=True).start()
        while not stop.is_set():
            cancellation = threading.Event()
            with closing(connect(make_client_settings(self._settings), cancellation)) as client:
                self._disconnect = partial(_close, client, cancellation)
                since_seconds = None if self._since is None else max(0, round(time.time() - self._since))
                finder = _make_finder(client, self._pod, self._pods)
                self._log = PodLog(client, finder, cancellation.wait, since_seconds=since_seconds)
                if not stop.is_set():
                    yield from self._log.chunks()

    def _disconnect_at(self, stop: Stop) -> None:
        stop.wait()
        self._disconnect()

    def _follow_leader(self, last_scrape: float | None) -> None:
        """Leave another Pod's log, which does not end by itself: a standby is silent for as long as it runs."""
        if self._pod.name or self._log is None or self._log.pod == self._pods.followed:
            return
        if last_scrape is not None:
            # The Pod has taken over since. Older lines of it may have been read before.
            self._since = last_scrape - _LEAD_MARGIN_SECONDS
        self._disconnect()

    def read_previous(self, now: float, change: Change[ObservedObject]) -> None:
        """Read the last log lines of each container exit that a change of the operator's Pod adds.

        Following the log misses a container that ended before the sidecar started, or between two connections.
        """
        pod, known = change.new, () if change.old is None else change.old.statements
        if pod is None or pod.kind != OPERATOR_KIND:
            return
        for statement in pod.statements:
            if statement.count and statement not in known and (statement.at or 0.0) >= now - _PREVIOUS_SECONDS:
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


def _close(client: KubeClient, cancellation: threading.Event) -> None:
    """Close a client, which ends a stream that waits for the server."""
    cancellation.set()
    client.close()


def _make_finder(client: KubeClient, pod: LogPod, pods: OperatorPods) -> Callable[[], LogSource | None]:
    namespace = pod.namespace or _read_own_namespace()
    if pod.name:
        return lambda: get_pod(client, namespace, pod.name)
    selectors = (pod.selector,) if pod.selector else OPERATOR_SELECTORS
    return make_pod_finder(client, namespace, selectors=selectors, leader=lambda: pods.followed)


def _read_own_namespace() -> str:
    """Return the namespace of this Pod, or "default" outside of a Pod."""
    try:
        return _OWN_NAMESPACE.read_text(encoding="utf-8").strip()
    except OSError:
        return "default"
