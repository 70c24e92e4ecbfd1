"""The table of which kinds feed which controller."""

import pytest

from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.simulator.queueing.handlers import KUBERAY_PREDICATES, LOW_PRIORITY
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import OwnerReference
from advisor.simulator.queueing.types import AddOptions
from advisor.sources.kubernetes.kinds import ObservedObject


class RecordingQueue:
    """A fake priority queue that only records adds."""

    has_priorities = True

    def __init__(self) -> None:
        self.keys: list[tuple[str, int | None]] = []

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        self.keys += [(key, options.priority) for key in keys]


def list_enqueued(controller: str, kind: str, change: Change[ObservedObject]) -> list[tuple[str, int | None]]:
    """Return the keys and priorities that one change enqueues for a controller."""
    queue = RecordingQueue()
    for watched, watch in RULES[controller].watches:
        if watched == kind:
            watch.handle(0, change, queue)
    return queue.keys


def owned(kind: str, owner: str, *, controller: bool = True, version: int = 1) -> ObservedObject:
    """An object that belongs to team-a/one."""
    reference = OwnerReference(owner, "one", "uid", controller)
    return ObservedObject(kind=kind, namespace="team-a", name="part", owners=(reference,), resource_version=version)


@pytest.mark.parametrize(
    ("controller", "kinds"),
    [
        ("raycluster", ["RayCluster", "Pod", "Service"]),
        ("rayjob", ["RayJob", "RayCluster", "Service", "Job"]),
        ("rayservice", ["RayService", "RayCluster", "Service"]),
    ],
)
def test_each_controller_watches_its_own_kind_first_and_then_what_it_owns(controller: str, kinds: list[str]) -> None:
    """The kinds are those of KubeRay's SetupWithManager, without Secrets and volume claims."""
    rules = RULES[controller]
    assert [kind for kind, _ in rules.watches] == kinds
    assert rules.kind == kinds[0]
    assert rules.watches[0][1].predicates == KUBERAY_PREDICATES[rules.kind]


@pytest.mark.parametrize(
    ("controller", "kind"),
    [(name, kind) for name, rules in RULES.items() for kind, _ in rules.watches[1:]],
)
def test_an_owned_object_wakes_the_owner_that_manages_it(controller: str, kind: str) -> None:
    owner = RULES[controller].kind
    one, newer = owned(kind, owner), owned(kind, owner, version=2)
    assert list_enqueued(controller, kind, Change(ChangeType.UPDATE, one, newer)) == [("team-a/one", None)]
    assert list_enqueued(controller, kind, Change(ChangeType.CREATE, None, one, is_initial_list=True)) == [
        ("team-a/one", LOW_PRIORITY)
    ]
    assert list_enqueued(controller, kind, Change(ChangeType.DELETE, one, None)) == [("team-a/one", None)]
    other = owned(kind, owner, controller=False)
    assert list_enqueued(controller, kind, Change(ChangeType.CREATE, None, other)) == []


@pytest.mark.parametrize(("controller", "is_woken"), [("raycluster", False), ("rayjob", True), ("rayservice", False)])
def test_a_status_write_wakes_only_the_rayjob_controller(controller: str, *, is_woken: bool) -> None:
    """RayCluster and RayService updates need a new generation, label or annotation; RayJob has no predicate."""
    kind = RULES[controller].kind
    old = ObservedObject(kind=kind, namespace="team-a", name="one", resource_version=1, generation=1)
    new = ObservedObject(kind=kind, namespace="team-a", name="one", resource_version=2, generation=1)
    assert list_enqueued(controller, kind, Change(ChangeType.UPDATE, old, new)) == (
        [("team-a/one", None)] if is_woken else []
    )
