"""Draws a shift in which each known loop of KubeRay runs on one object, beside ordinary life."""

import random
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from lab.binaries import KubeRayRelease
from lab.pod_starts import FORBIDDEN_SYSCTL, UNHEALTHY_DEVICE
from lab.scenario import OperatorSettings
from lab.shift.ordinary_life import draw_ordinary_life
from lab.shift.plan import Happening, Key, Plan, Stock
from lab.workload import Workload

_BEGIN_SECONDS: Final = (170.0, 230.0)
_LOOP_SECONDS: Final = 210.0
_POD_START_SECONDS: Final = 80.0
_FINALIZER: Final = "example.com/backup"
_WRITERS: Final = ("python-requests", "argocd-controller")


class Loop(NamedTuple):
    """A kind of loop; `provoke` plans it from a time on, and returns its object."""

    provoke: Callable[[Plan, float], Key]
    driver_words: tuple[str, ...]
    """What the name of its driver has to contain."""


def _repeat(since: float, every_seconds: float) -> Iterator[float]:
    return (since + every_seconds * number for number in range(int(_LOOP_SECONDS / every_seconds)))


def _reject_head(plan: Plan, since: float) -> Key:
    key = plan.draw_key("RayCluster", "tuned")
    plan.act(since, key, Workload.create, head_pod=FORBIDDEN_SYSCTL)
    return key


def _reject_workers(plan: Plan, since: float) -> Key:
    key = plan.draw_key("RayCluster", "render")
    plan.act(since, key, Workload.create, plan.dice.randint(1, 3), worker_pod=UNHEALTHY_DEVICE)
    return key


def _cut_replica_short(plan: Plan, since: float) -> Key:
    """A quota has room for only some hosts of a replica (kuberay#4540).

    Several are missing, since the quota controller's count lags and soon lets one Pod too many through.
    """
    key = Key("RayCluster", "team-e", plan.make_name("slice"))
    plan.act(0.0, key, Workload.create_namespace)
    plan.act(0.0, key, Workload.add_quota, "pods", plan.dice.randint(3, 4))
    plan.act(since, key, Workload.create, 1, group={"numOfHosts": 16})
    return key


def _hold_clusters(service: Workload) -> None:
    for cluster in service.list_clusters():
        service.api.patch(cluster.path, {"metadata": {"finalizers": [_FINALIZER]}}, manager="backup-controller")


def _hold_old_cluster(plan: Plan, since: float) -> Key:
    """After an update, a foreign finalizer keeps the RayCluster that the RayService deletes (kuberay#1129).

    The loop begins when the new head is ready: at the given time, or up to a minute later.
    """
    key = plan.draw_key("RayService", "search")
    plan.act(since - 2 * _POD_START_SECONDS, key, Workload.create, rayClusterDeletionDelaySeconds=5)
    plan.act(since - 15.0, key, _hold_clusters)
    plan.act(since - 15.0, key, Workload.edit_cluster, rayVersion="2.51.0")
    return key


def _name_absent_workers(plan: Plan, since: float) -> Key:
    """Each reconcile deletes Pods that are long gone, and a client causes some reconciles (kuberay#942)."""
    key = plan.draw_key("RayCluster", "etl")
    names = [f"{key.name}-g0-worker-{number:05}" for number in range(plan.dice.randint(100, 200))]
    plan.act(since - _POD_START_SECONDS, key, Workload.create, enableInTreeAutoscaling=True)
    plan.act(since, key, Workload.edit_group, _WRITERS[0], scaleStrategy={"workersToDelete": names})
    for seconds in _repeat(since, plan.dice.uniform(10.0, 15.0)):
        plan.at(seconds, lambda platform: platform.users.annotate(key.namespace, key.name))
    return key


def _undo_replicas(plan: Plan, since: float) -> Key:
    """Two clients set `replicas` back and forth (kuberay#1120)."""
    key, sizes = plan.draw_key("RayCluster", "ranker"), (plan.dice.randint(4, 12), 2)
    plan.act(since - _POD_START_SECONDS, key, Workload.create)
    for number, seconds in enumerate(_repeat(since, plan.dice.uniform(5.0, 15.0))):
        plan.act(seconds, key, Workload.edit_group, _WRITERS[number % 2], replicas=sizes[number % 2])
    return key


LOOPS: Final = {
    "rejected-head": Loop(_reject_head, ("SysctlForbidden",)),
    "rejected-workers": Loop(_reject_workers, ("UnexpectedAdmissionError",)),
    "incomplete-replica": Loop(_cut_replica_short, ("quota",)),
    "held-cluster": Loop(_hold_old_cluster, (_FINALIZER,)),
    "absent-workers": Loop(_name_absent_workers, ("workersToDelete",)),
    "two-writers": Loop(_undo_replicas, (*_WRITERS, "replicas")),
}


def draw_loops(seed: int, release: KubeRayRelease) -> Plan:
    """Draw the shift; the operator has enough workers for the loops to delay nobody."""
    # Multi-host replicas are behind a feature gate in 1.5.
    args = ("--use-kubernetes-proxy=true", "--feature-gates=RayMultiHostIndexing=true")
    settings = OperatorSettings(release=release, concurrency=4, cpu_limit_cores=1.0, args=args)
    plan = Plan(random.Random(seed), _BEGIN_SECONDS[1] + _LOOP_SECONDS, settings, Stock(finished_jobs=20))
    draw_ordinary_life(plan)
    for name, loop in LOOPS.items():
        since = plan.dice.uniform(*_BEGIN_SECONDS)
        key = loop.provoke(plan, since)
        plan.act(since + _LOOP_SECONDS, key, Workload.delete)
        plan.happenings.append(Happening(name, since, since + _LOOP_SECONDS, mistaken=(key.path,)))
    plan.steps.sort(key=lambda step: step.seconds)
    return plan
