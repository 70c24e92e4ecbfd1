"""Reads the operator's log through the API server."""

import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from advisor.kubernetes.client import ClientSettings, KubeClient, connect
from advisor.kubernetes.pod_log import OPERATOR_SELECTORS, LogSource, PodLog, get_pod, make_pod_finder
from advisor.sidecar.file_follower import Stop
from advisor.sidecar.settings import LogPod, Settings

_OWN_NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


def make_client_settings(settings: Settings) -> ClientSettings:
    """Return the settings of the sidecar's API clients."""
    return ClientSettings(kubeconfig=settings.kubeconfig, qps=settings.qps, burst=settings.burst)


class OperatorLog:
    """The log of the operator's Pod, across restarts and new Pods."""

    def __init__(self, settings: Settings, pod: LogPod) -> None:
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
