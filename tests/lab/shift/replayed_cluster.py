"""An API server that replays the raw inputs of a shift to the live command, in virtual time.

Time passes only while all threads of the observation sleep, and each change of an object has arrived before the next
is sent. So minutes take seconds, and the result does not depend on the machine's load. The log is served whole from the
start, since its lines carry their own times.
"""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.pod_log import PodLog
from advisor.sources.recordings import live_recording
from advisor.sources.recordings.live import kind_watch, pod_metrics, pod_observer
from fakes.kubernetes.api_server import ApiServer, raw, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import format_time, get_metrics_path
from fakes.waiting import HANG_SECONDS, until
from lab.control_plane import OPERATOR_NAMESPACE
from lab.shift.inputs import EXISTING, read_log, read_scrapes, read_watches
from lab.shift.virtual_clock import VirtualClock, VirtualEvent

_POLL_SECONDS = 1.0
_AFTERMATH_SECONDS = 30.0


class _VirtualObservation:
    """Makes the threads of a live observation sleep on a virtual clock, and counts the changes that arrive."""

    def __init__(self, start):
        self._timed = {threading.current_thread()}
        self.clock = VirtualClock(start, self._timed.__contains__)
        self.arrivals = threading.Semaphore(0)

    def install(self, patch):
        for module in (live_recording, pod_observer, pod_metrics):
            patch.setattr(module, "time", self.clock)
        patch.setattr(KubeClient, "now", lambda _client: self.clock.wall())
        patch.setattr(live_recording, "threading", SimpleNamespace(Event=lambda: VirtualEvent(self.clock)))
        patch.setattr(live_recording, "_POLL_SECONDS", _POLL_SECONDS)
        patch.setattr(live_recording, "Tasks", self._make_tasks_class())
        patch.setattr(kind_watch, "Reflector", self._make_reflector_class())
        patch.setattr(PodLog, "chunks", self._untime(PodLog.chunks))
        patch.setattr(pod_metrics, "_FIRST_TIMEOUT_SECONDS", HANG_SECONDS)

    def _untime(self, follow):
        """A thread that follows a stream waits for the server, so the clock must not wait for that thread."""

        def follow_untimed(*args):
            self._timed.discard(threading.current_thread())
            return follow(*args)

        return follow_untimed

    def _make_tasks_class(self):
        clock, timed = self.clock, self._timed

        class VirtualTasks(live_recording.Tasks):
            def start(self, function):
                has_begun = threading.Event()

                def run():
                    timed.add(threading.current_thread())
                    has_begun.set()
                    function()

                super().start(run)
                has_begun.wait()

            def wait(self, seconds):
                return clock.pause(self._stopped, seconds) if seconds > 0.0 else self._stopped.is_set()

            def stop(self):
                super().stop()
                timed.clear()
                clock.release()

        return VirtualTasks

    def _make_reflector_class(self):
        arrivals = self.arrivals

        class CountingReflector(kind_watch.Reflector):
            run = self._untime(kind_watch.Reflector.run)

            def __init__(self, client, selection, receiver, wait, **options):
                def count(time, event):
                    receiver.event(time, event)
                    arrivals.release()

                counting = SimpleNamespace(listed=receiver.listed, failed=receiver.failed, event=count)
                super().__init__(client, selection, counting, wait, **options)

        return CountingReflector


def _install_operator(api, pod, inputs, clock):
    """Add the Deployment of the operator's Pod, its log, and the scrape that is nearest to the present time."""
    name, labels = pod["metadata"]["name"], pod["metadata"]["labels"]
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": {"spec": pod["spec"]}}
    api.put(raw("Deployment", "kuberay-operator", namespace=OPERATOR_NAMESPACE, labels=labels) | {"spec": spec})
    api.logs[f"{OPERATOR_NAMESPACE}/{name}"] = [(format_time(time), text.decode()) for time, text in read_log(inputs)]
    scrapes = list(read_scrapes(inputs))
    path = get_metrics_path(name, OPERATOR_NAMESPACE)

    def find_text():
        return min(scrapes, key=lambda scrape: abs(scrape.time - clock.wall())).text

    def refuse(request):
        if request.path == path and find_text() is None:
            return 503
        return 403 if "/nodes/" in request.path else None

    api.proxied[path] = lambda: find_text().encode()
    api.refuse = refuse


def _play(api, observation, changes, end):
    until(lambda: any(request.query.get("watch") for request in api.requests))
    try:
        for change in changes:
            observation.clock.advance(change.time)
            body = json.loads(bytes(change.object))
            if change.type == "DELETED":
                api.delete(change.kind, "{namespace}/{name}".format_map(body["metadata"]))
            else:
                api.put(body)
            assert observation.arrivals.acquire(timeout=HANG_SECONDS), f"no watch has delivered a {change.kind}"
    finally:
        observation.clock.advance(end + _AFTERMATH_SECONDS)


@contextmanager
def replay_cluster(shift, inputs, folder):
    """Yield the kubeconfig for one observation in this thread. The inputs may hold only objects that it watches."""
    api, observation = ApiServer(), _VirtualObservation(shift.start)
    watched = list(read_watches(inputs))
    for existing in (json.loads(bytes(one.object)) for one in watched if one.type == EXISTING):
        api.put(existing)
        if (existing["kind"], existing["metadata"]["namespace"]) == ("Pod", OPERATOR_NAMESPACE):
            _install_operator(api, existing, inputs, observation.clock)
    changes = [one for one in watched if one.type != EXISTING]
    with served(api) as address, pytest.MonkeyPatch.context() as patch, ThreadPoolExecutor(1) as pool:
        observation.install(patch)
        playing = pool.submit(_play, api, observation, changes, shift.end)
        yield write_kubeconfig(folder / "kubeconfig", address)
        playing.result()
