"""One hour of an operator with many keys, as input of the sidecar's core."""

import random
from dataclasses import dataclass
from typing import Final

from prometheus_client.registry import CollectorRegistry

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.export.metrics_collector import SidecarCollector
from advisor.sidecar.history_rings import condense_records
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.queueing.informer import Change, InformerCache
from advisor.simulator.queueing.object_store import EventType, OwnerReference, WatchEvent
from advisor.sources.kubernetes.kinds import ObservedObject, Writer
from advisor.sources.metrics.exposition_parser import ExpositionParser

_START: Final = 1_800_000_000.0
_SECONDS: Final = 3600
_SCRAPE_SECONDS: Final = 5
_LINES: Final = 8
_EACH_SECOND: Final = 40
"""Reconciles a second: those of ten thousand idle RayClusters, each after 300 s."""


@dataclass(frozen=True)
class Held:
    """State of the sidecar at the end."""

    data: CollectedData
    registry: CollectorRegistry
    caches: tuple[InformerCache[ObservedObject], ...]

    def series(self) -> int:
        """Return the number of series of a scrape."""
        return sum(len(family.samples) for family in self.registry.collect())


def hour(keys: int, *, with_watches: bool) -> Held:
    """Run one hour and return the sidecar's state."""
    data = CollectedData(
        ObserverSettings(has_watches=with_watches),
        lambda: {kind for rules in RULES.values() for kind, _ in rules.watches} if with_watches else (),
    )
    caches: tuple[InformerCache[ObservedObject], ...] = ()
    embedded = ReplayOperator(data.key_state)
    registry = CollectorRegistry()
    now = _START

    registry.register(SidecarCollector(lambda: data.view(now)))
    choose = random.Random(7)
    names = [(f"team-{number % 50:02d}", f"cluster-{number:05d}") for number in range(keys)]

    def tell(change: Change[ObservedObject]) -> None:
        data.add_change(now, change)
        embedded.add_change(now, change)

    if with_watches:
        caches = _caches(names, tell)
    for second in range(_SECONDS):
        now = _START + second
        found = [choose.choice(names) for _ in range(_EACH_SECOND)]
        batch = LogBatch(condense_records(record for name in found for record in _reconcile(now, name, choose)))
        data.add_log_batch(batch)
        for cluster in found if with_watches else ():
            _touch(caches, cluster, second, tell)
        if second % _SCRAPE_SECONDS == 0:
            parser = ExpositionParser(SELECTION, "operator")
            parser.feed(_exposition(second))
            data.add_scrape(now, parser.finish())
        data.observer.advance(now)
        embedded.advance(now)
    return Held(data, registry, caches)


def _reconcile(now: float, name: tuple[str, str], choose: random.Random) -> list[LogRecord]:
    identity = f"{choose.getrandbits(128):032x}"
    subjects = (Subject.LINE,) * (_LINES - 1) + (Subject.END,)
    return [
        LogRecord(
            time=now + 0.005 * number,
            subject=subject,
            controller="raycluster",
            namespace=name[0],
            name=name[1],
            reconcile_id=identity,
            delay_seconds=300.0 if subject is Subject.END else None,
        )
        for number, subject in enumerate(subjects)
    ]


def _caches(names: list[tuple[str, str]], tell: object) -> tuple[InformerCache[ObservedObject], ...]:
    clusters, pods = (InformerCache[ObservedObject]() for _ in range(2))
    for change in clusters.receive_list(0, [_cluster(name, 1) for name in names]):
        tell(change)  # type: ignore[operator]
    for change in pods.receive_list(0, [_pod(name, 1) for name in names]):
        tell(change)  # type: ignore[operator]
    return clusters, pods


def _touch(
    caches: tuple[InformerCache[ObservedObject], ...], name: tuple[str, str], version: int, tell: object
) -> None:
    for cache, obj in zip(caches, (_cluster(name, version + 2), _pod(name, version + 2)), strict=True):
        for change in cache.receive(0, WatchEvent(EventType.MODIFIED, None, obj)):
            tell(change)  # type: ignore[operator]


def _labels(name: str, kind: str) -> dict[str, str]:
    return {
        "ray.io/cluster": name,
        "ray.io/node-type": "head",
        "ray.io/group": "headgroup",
        "ray.io/identifier": f"{name}-{kind}",
        "ray.io/is-ray-node": "yes",
        "app.kubernetes.io/name": "kuberay",
        "app.kubernetes.io/created-by": "kuberay-operator",
    }


def _cluster(name: tuple[str, str], version: int) -> ObservedObject:
    return ObservedObject(
        kind="RayCluster",
        namespace=name[0],
        name=name[1],
        uid=f"uid-{name[1]}",
        resource_version=version,
        generation=1 + version % 5,
        labels={"team": name[0]},
        annotations={"kubectl.kubernetes.io/last-applied-configuration": f"{version:016x}"},
        created=_START,
        writers=(Writer("kubectl", _START), Writer("ray-operator", _START + version)),
        state="ready",
        desired_workers=1,
        ready_workers=1,
        observed_generation=1 + version % 5,
    )


def _pod(name: tuple[str, str], version: int) -> ObservedObject:
    return ObservedObject(
        kind="Pod",
        namespace=name[0],
        name=f"{name[1]}-head-abcde",
        uid=f"uid-{name[1]}-head",
        resource_version=version,
        labels=_labels(name[1], "head"),
        owners=(OwnerReference("RayCluster", name[1], f"uid-{name[1]}"),),
        created=_START,
        phase="Running",
        ready=True,
    )


def _exposition(second: int) -> bytes:
    done = second * _EACH_SECOND
    return (
        f'workqueue_depth{{controller="raycluster",name="raycluster",priority="0"}} {second % 7}\n'
        f'controller_runtime_active_workers{{controller="raycluster"}} {second % 3}\n'
        'controller_runtime_max_concurrent_reconciles{controller="raycluster"} 4\n'
        f'controller_runtime_reconcile_time_seconds_sum{{controller="raycluster"}} {done * 0.04}\n'
        f'controller_runtime_reconcile_time_seconds_count{{controller="raycluster"}} {done}\n'
        f'workqueue_adds_total{{controller="raycluster",name="raycluster"}} {done}\n'
        f'workqueue_queue_duration_seconds_sum{{controller="raycluster",name="raycluster"}} {done * 0.1}\n'
        f'workqueue_queue_duration_seconds_count{{controller="raycluster",name="raycluster"}} {done}\n'
        f"process_cpu_seconds_total {second * 0.05}\nprocess_start_time_seconds {_START - 1000}\n"
    ).encode()
