"""The embedded operator against a loopback API server: reconciled keys and their priorities."""

import contextlib
import threading
import time
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from advisor.sidecar.embedded.embedded_operator import EmbeddedOperator, EmbeddedSettings, ObjectWatcher
from advisor.sidecar.keys.key_state import KeyState, ObjectCache
from advisor.sidecar.views import Reconcile
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import EventType, WatchEvent
from advisor.sources.kubernetes.informer import SharedInformer
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject, Selection
from fakes.kubernetes.api_server import ApiServer, connected, owned_by, raw, served
from fakes.kubernetes.operator_cluster import put_pulled_pod
from fakes.waiting import HANG_SECONDS, until

LOW = "-100"


class RecordingReconciler:
    """A reconciler that records each key and its cached object."""

    def __init__(self) -> None:
        self.calls: list[tuple[str, str, ObservedObject | None]] = []
        self.again: float | None = None
        self.fails = 0

    def __call__(self, now: float, controller: str, key: str, cache: ObjectCache) -> float | None:
        assert abs(now - time.time()) < 60.0
        self.calls.append((controller, key, cache.get(controller, key)))
        if self.fails:
            self.fails -= 1
            raise ValueError("as the test asks for")
        again, self.again = self.again, None
        return again

    def keys(self) -> Counter[tuple[str, str]]:
        """Count the reconciles of each controller and key."""
        return Counter((controller, key) for controller, key, _ in self.calls)


@contextlib.contextmanager
def operating(
    api: ApiServer, folder: Path, reconciler: RecordingReconciler, settings: EmbeddedSettings | None = None
) -> Iterator[EmbeddedOperator]:
    """Serve the API and run an embedded operator against it."""
    with served(api) as address, connected(address, folder) as (client, _):
        operator = EmbeddedOperator(client, reconciler, settings)
        operator.start()
        try:
            yield operator
        finally:
            assert operator.stop(HANG_SECONDS)


def cluster(name: str, owner: str) -> dict[str, object]:
    """Build a RayCluster owned by a RayJob."""
    return raw("RayCluster", name, generation=1, ownerReferences=owned_by("RayJob", owner))


@pytest.fixture
def api() -> ApiServer:
    """A server with a RayJob, its RayCluster, Pod and Services."""
    api = ApiServer()
    api.put(raw("RayJob", "job"))
    api.put(cluster("one", "job"))
    api.put(raw("Pod", "pod", ownerReferences=owned_by("RayCluster", "one")))
    api.put(raw("Service", "svc", ownerReferences=owned_by("RayCluster", "one")))
    api.put(raw("Service", "stranger"))
    return api


def count_adds_by_priority(operator: EmbeddedOperator, label: str) -> dict[str, int]:
    """Count one controller's queue adds by priority."""
    driver = operator.drivers[label]
    return {priority: level.adds for priority, level in driver.snapshot().by_priority.items() if level.adds}


def test_initial_objects_are_reconciled_at_low_priority(api: ApiServer, tmp_path: Path) -> None:
    reconciler = RecordingReconciler()
    with operating(api, tmp_path, reconciler) as operator:
        until(lambda: len(reconciler.keys()) == 2)
        until(lambda: operator.has_synced)
        assert set(reconciler.keys()) == {("raycluster", "team-a/one"), ("rayjob", "team-a/job")}
        assert (
            set(count_adds_by_priority(operator, "raycluster"))
            == set(count_adds_by_priority(operator, "rayjob"))
            == {LOW}
        )
        assert {name: len(informer.objects()) for name, informer in operator.informers.items()} == {
            "RayCluster": 1,
            "RayJob": 1,
            "RayService": 0,
            "Pod": 1,
            "Service": 1,
            "Job": 0,
        }
        assert all(cache.has_synced and not cache.members[""]._failure for cache in operator.informers.values())
    found = next(call for controller, _, call in reconciler.calls if controller == "raycluster")
    assert found is not None
    assert found.uid == "uid-one"
    assert api.verbs == {"GET"}
    assert not any("secrets" in request.path for request in api.requests)


def test_changes_come_at_priority_zero(api: ApiServer, tmp_path: Path) -> None:
    reconciler = RecordingReconciler()
    with operating(api, tmp_path, reconciler) as operator:
        until(lambda: len(reconciler.keys()) == 2 and operator.has_synced)
        until(lambda: not any(driver.snapshot().active_workers for driver in operator.drivers.values()))
        reconciler.calls.clear()
        api.put(raw("Pod", "pod", ownerReferences=owned_by("RayCluster", "one")))
        until(lambda: reconciler.keys() == Counter({("raycluster", "team-a/one"): 1}))
        assert count_adds_by_priority(operator, "raycluster").get("0") == 1
        reconciler.calls.clear()
        api.put(cluster("one", "job"))
        until(lambda: reconciler.keys() == Counter({("raycluster", "team-a/one"): 1, ("rayjob", "team-a/job"): 1}))
        reconciler.calls.clear()
        api.delete("RayCluster", "team-a/one")
        until(lambda: len(reconciler.calls) == 2)
        assert ("raycluster", "team-a/one", None) in reconciler.calls


def test_key_is_requeued_on_request_and_retried_on_failure(api: ApiServer, tmp_path: Path) -> None:
    reconciler = RecordingReconciler()
    reconciler.again, reconciler.fails = 0.01, 1
    with operating(api, tmp_path, reconciler):
        until(lambda: len(reconciler.calls) == 4)


def test_early_and_late_listeners_get_every_change(api: ApiServer, tmp_path: Path) -> None:
    early: list[tuple[float, Change[ObservedObject]]] = []
    late: list[Change[ObservedObject]] = []
    with served(api) as address, connected(address, tmp_path) as (client, _):
        operator = EmbeddedOperator(client, RecordingReconciler())
        operator.listen(lambda now, change: early.append((now, change)))
        operator.start()
        until(lambda: operator.has_synced and len(early) == 4)
        operator.listen(lambda _, change: late.append(change))
        assert len(late) == 4
        assert all(change.is_initial_list for change in late)
        api.put(raw("Pod", "pod", ownerReferences=owned_by("RayCluster", "one")))
        until(lambda: len(early) == len(late) == 5)
        assert operator.stop(HANG_SECONDS)
    now, change = early[-1]
    assert change == late[-1]
    assert change.type is ChangeType.UPDATE
    assert abs(now - time.time()) < 60.0


def test_failing_listener_does_not_affect_others(api: ApiServer, tmp_path: Path) -> None:
    received: list[Change[ObservedObject]] = []

    def fail(now: float, change: Change[ObservedObject]) -> None:
        raise ValueError("as the test asks for")

    with served(api) as address, connected(address, tmp_path) as (client, _):
        operator = EmbeddedOperator(client, RecordingReconciler())
        operator.listen(fail)
        operator.listen(lambda _, change: received.append(change))
        operator.start()
        until(lambda: len(received) == 4)
        operator.stop(HANG_SECONDS)


def test_unserved_kind_blocks_only_its_controllers(api: ApiServer, tmp_path: Path) -> None:
    api.refuse = lambda request: 404 if "rayservices" in request.path else None
    reconciler = RecordingReconciler()
    with operating(api, tmp_path, reconciler) as operator:
        until(lambda: len(reconciler.keys()) == 2)
        until(lambda: "404" in operator.informers["RayService"].members[""]._failure)
        assert not operator.has_synced


def test_unreachable_server_is_retried_until_the_stop(api: ApiServer, tmp_path: Path) -> None:
    reconciler = RecordingReconciler()
    with connected("http://127.0.0.1:9", tmp_path) as (client, _):
        operator = EmbeddedOperator(client, reconciler)
        operator.start()
        until(lambda: all(cache.members[""]._failure for cache in operator.informers.values()))
        assert operator.stop(HANG_SECONDS)
    assert reconciler.calls == []


@pytest.mark.parametrize("namespaces", [("team-b",), ("team-a", "team-b")])
def test_only_configured_namespaces_are_read_and_reconciled(api, tmp_path, namespaces):
    api.put(raw("RayCluster", "b", namespace="team-b"))
    api.put(raw("RayCluster", "c", namespace="team-c"))
    reconciler = RecordingReconciler()
    with operating(api, tmp_path, reconciler, EmbeddedSettings(namespaces=namespaces)) as operator:
        until(lambda: operator.has_synced)
        keys = {obj.key for obj in operator.informers["RayCluster"].objects()}
        assert {key.partition("/")[0] for key in keys} == set(namespaces)
        until(lambda: ("raycluster", "team-b/b") in [call[:2] for call in reconciler.calls])
        assert operator.get("raycluster", "team-b/b").name == "b"
        assert (operator.get("raycluster", "team-c/c"), operator.list_pods("team-c/c")) == (None, ())
    assert {request.path.partition("/namespaces/")[2].partition("/")[0] for request in api.requests} == set(namespaces)


def test_log_and_timers_trigger_reconciles(api: ApiServer, tmp_path: Path) -> None:
    state, settings = KeyState(), EmbeddedSettings(workers=3)
    with served(api) as address, connected(address, tmp_path) as (client, _):
        watcher, stop = ObjectWatcher(lambda: client, settings, lambda *_: None, state), threading.Event()
        thread = threading.Thread(target=watcher.run, args=(stop,), daemon=True)
        thread.start()
        until(lambda: state.view(time.time() + 10.0).lag_seconds.get("raycluster"))
        state.add_reconcile(Reconcile(controller="raycluster", key="team-a/one", began=time.time(), ended=time.time()))
        until(lambda: not state.view(time.time() + 10.0).lag_seconds["raycluster"])
        deleted = datetime.fromtimestamp(time.time() - 59.7, UTC).isoformat()
        api.put(raw("Pod", "pod", ownerReferences=owned_by("RayCluster", "one"), deletionTimestamp=deleted))
        until(lambda: state.view(time.time()).blocked_keys["stuck_terminating"])
        assert watcher.controllers()[0].max_concurrent_reconciles == 3
        stop.set()
        thread.join()


@pytest.mark.parametrize(("status", "sandbox"), [(None, 102.0), (403, None)])
def test_pulling_event_gives_the_sandbox_time(
    api: ApiServer, tmp_path: Path, status: int | None, sandbox: float | None
) -> None:
    """Without the Event, a sandbox time later than the container's start is unusable."""
    put_pulled_pod(api, 100.0)
    api.refuse = lambda received: status if received.path.endswith("/events") else None
    with operating(api, tmp_path, RecordingReconciler()) as operator:
        until(
            lambda: (
                [operator.get_start(listed_pod).sandbox for listed_pod in operator.list_pods("team-a/one")] == [sandbox]
            )
        )
        until(lambda: any(request.path.endswith("/events") for request in api.requests))
    assert {request.query["fieldSelector"] for request in api.requests if request.path.endswith("/events")} == {
        "reason=Pulling"
    }


def test_controllers_have_the_advisor_prefix(api: ApiServer, tmp_path: Path) -> None:
    with operating(api, tmp_path, RecordingReconciler()) as operator:
        names = {driver.snapshot().name for driver in operator.drivers.values()}
    assert names == {"advisor-raycluster", "advisor-rayjob", "advisor-rayservice"}


class _UnusedReader:
    """A reader that is never called."""


def informer(resync_ns: int | None = None, now_ns: list[int] | None = None) -> SharedInformer:
    """Build an informer that the test feeds directly."""
    times = now_ns if now_ns is not None else [0]
    return SharedInformer(
        _UnusedReader(),
        Selection(KINDS["Pod"]),
        lambda _: True,
        resync_period_ns=resync_ns,
        monotonic_ns=lambda: times[0],
    )


def pod(version: int) -> ObservedObject:
    return ObservedObject(kind="Pod", namespace="team-a", name="p", resource_version=version)


def test_resync_redelivers_unchanged_objects() -> None:
    now_ns = [0]
    one = informer(1000, now_ns)
    received: list[Change[ObservedObject]] = []
    one.listed(1.0, [pod(1)])
    one.listen(lambda _, change: received.append(change))
    now_ns[0] = 1500
    one.event(2.0, WatchEvent(EventType.MODIFIED, None, pod(2)))
    versions = [(change.old, change.new) for change in received[1:]]
    assert versions == [(pod(1), pod(1)), (pod(1), pod(2))]


def test_blocked_listener_does_not_block_lookups() -> None:
    one = informer()
    held = threading.Lock()
    seen: list[ObservedObject | None] = []

    def listen(now: float, change: Change[ObservedObject]) -> None:
        with held:
            seen.append(one.get("team-a/p"))

    one.listen(listen)
    with held:
        thread = threading.Thread(target=one.listed, args=(1.0, [pod(1)]))
        thread.start()
        until(lambda: len(one.objects()) == 1)
        assert one.get("team-a/p") == pod(1)
    thread.join(HANG_SECONDS)
    assert seen == [pod(1)]


def test_the_end_of_the_initial_list_is_reported_once() -> None:
    one = informer()
    received: list[Change[ObservedObject]] = []
    synced: list[int] = []
    one.listen(lambda _, change: received.append(change), lambda: synced.append(len(received)))
    one.listed(1.0, [pod(1)])
    one.listed(2.0, [pod(1)])
    assert synced == [1]
    assert len(received) == 2
    assert one.join(0.0)


def test_repeated_failure_is_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    one = informer()
    with caplog.at_level("INFO", "advisor.sidecar"):
        for text in ("away", "away", "refused", "away"):
            one.failed(text)
        one.listed(1.0, [])
    assert [record.message for record in caplog.records] == [
        "Pod: away",
        "Pod: refused",
        "Pod: away",
        "Pod: watched again",
    ]
