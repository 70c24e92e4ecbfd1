"""Draws Ray objects and sequences of actions on them, without regard to whether they make sense."""

import random
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

from lab.turns.case import SEQUENCES, Action, Case, combine
from lab.workload import Workload

_CLUSTER_OPTIONS: Final[Mapping[str, Sequence[Any]]] = {
    "workers": (0, 1, 3, 4),
    "cluster": ({"enableInTreeAutoscaling": True}, {"gcsFaultToleranceOptions": {"redisAddress": "redis:6379"}}),
    "group": ({"numOfHosts": 2}, {"minReplicas": 2}, {"maxReplicas": 3}),
    "worker_pod": ({"restartPolicy": "Never"}, {"nodeSelector": {"pool": "none"}}),
}
# Nothing here starts a timer that could run out during a round, since the judge could not tell when its step was due.
_OPTIONS: Final[Mapping[str, Mapping[str, Sequence[Any]]]] = {
    "RayCluster": {"suspend": (True, False)},
    "RayJob": {
        "suspend": (True, False),
        "jobId": ("drawn-SUCCEEDED-after-0", "drawn-FAILED-after-0"),
        "submissionMode": ("SidecarMode", "InteractiveMode"),
        "backoffLimit": (1,),
        "ttlSecondsAfterFinished": (9999,),
    },
    "RayService": {"upgradeStrategy": ({"type": "None"}, {"type": "NewCluster"})},
}
_OPTION_SHARE: Final = 0.4


def _add_group(workload: Workload) -> None:
    groups = workload.read_groups()
    added = groups[0] | {"groupName": f"g{len(groups)}", "replicas": 2, "scaleStrategy": {}}
    workload.edit_cluster(workerGroupSpecs=[*groups, added])


def _delete_clusters(workload: Workload) -> None:
    for cluster in workload.list_clusters():
        cluster.delete()


_COMMON_ACTIONS: Final[Mapping[str, Action]] = {
    **{f"set {count} replicas": partial(Workload.edit_group, replicas=count) for count in (0, 5)},
    **{f"autoscale to {count}": partial(Workload.autoscale, workers=count) for count in (1, 4)},
    "lose the head": partial(Workload.lose_pods, role="head"),
    "lose a worker": partial(Workload.lose_pods, role="worker", count=1),
    "lose all workers": partial(Workload.lose_pods, role="worker"),
    "evict the head": partial(Workload.evict_pod, role="head"),
    "evict a worker": partial(Workload.evict_pod, role="worker"),
    "add a group": _add_group,
    "change the version": partial(Workload.edit_cluster, rayVersion="2.51.0"),
    "suspend": partial(Workload.edit, suspend=True),
    "resume": partial(Workload.edit, suspend=False),
    "delete": Workload.delete,
}
_ACTIONS: Final[Mapping[str, Mapping[str, Action]]] = {
    "RayCluster": {
        "raise the minimum": partial(Workload.edit_group, minReplicas=3),
        "lower the maximum": partial(Workload.edit_group, maxReplicas=1),
        "suspend the group": partial(Workload.edit_group, suspend=True),
        "resume the group": partial(Workload.edit_group, suspend=False),
        "stop autoscaling": partial(Workload.edit, enableInTreeAutoscaling=False),
    },
    "RayJob": {
        "pass the deadline": partial(Workload.edit, activeDeadlineSeconds=1),
        "pass the TTL": partial(Workload.edit, ttlSecondsAfterFinished=0),
        "set the id": partial(Workload.edit, jobId="given"),
        "delete its cluster": _delete_clusters,
    },
    "RayService": {"delete its cluster": _delete_clusters},
}


def draw_sequences(seed: int, count: int, round_count: int) -> Iterator[Case]:
    """Yield cases with one or two actions before the first round, and in each round."""
    dice = random.Random(seed)
    for number in range(count):
        (kind,) = dice.choices(list(_OPTIONS), (2, 2, 1))
        options = {**_CLUSTER_OPTIONS, **_OPTIONS[kind]}
        fields = {name: dice.choice(values) for name, values in options.items() if dice.random() < _OPTION_SHARE}
        if kind == "RayService":
            fields["rayClusterDeletionDelaySeconds"] = 1
        actions = {**_COMMON_ACTIONS, **_ACTIONS[kind]}
        phases = list(_draw_phases(dice, list(actions), 1 + round_count))
        first, *rounds = (combine(*(actions[name] for name in names)) for names in phases)
        description = f"{kind} {fields}: {'; '.join(' and '.join(names) for names in phases)}"
        yield Case(kind, SEQUENCES, f"drawn-{number}", (partial(Workload.create, **fields), first), rounds, description)


def _draw_phases(dice: random.Random, names: Sequence[str], count: int) -> Iterator[list[str]]:
    """Yield the names of each phase's actions; nothing follows a deletion."""
    for _ in range(count):
        drawn = dice.sample(names, dice.randint(1, 2))
        if "delete" in drawn:
            yield drawn[: drawn.index("delete") + 1]
            return
        yield drawn
