"""The steps of a RayCluster, whose spec was written at 20 s. A Pod's group is the first letter of its name."""

from advisor.delay.state import Cluster
from advisor.delay.steps import Behaviour
from advisor.delay.steps.raycluster import count_wanted_pods, is_scaled_by_operator, list_cluster_steps
from advisor.model.reason import Statement, StatementSource
from advisor.model.start import PodStart
from tests.delay.changes import cluster, pod
from tests.delay.tables import cases, deleted, sized, without_details

GOING = {"statements": deleted()}
FAILED = {"phase": "Failed"}
REDIS = {"statements": deleted(50, "ray.io/gcs-ft-redis-cleanup-finalizer")}


def make_state(fields, names, **changed):
    """Return a RayCluster with the named Pods, and with further Pods that have the given fields."""
    pods = {name: {} for name in names.split()} | changed
    changes = [pod(0, name, **{"group": name[0]} | own) for name, own in pods.items()]
    return Cluster.from_objects(cluster(0, spec_written_at=20, **fields), changes)


def list_steps(state, **behaviour):
    return list(list_cluster_steps(state.latest, state, state.latest.id, Behaviour(**behaviour)))


def outline(state, **behaviour):
    """Return for each step its request, its name, its number of Pods and its due time."""
    found = list_steps(state, **behaviour)
    purposes = ["scale-up" if (owed.kind, owed.category) == ("scale-up", "start") else owed.category for owed in found]
    return [(purpose, owed.step, owed.pod_count, owed.due_at) for purpose, owed in zip(purposes, found, strict=True)]


def ready(desired, **groups):
    return sized(**groups) | {"state": "ready", "desired": desired}


def up(time=None):
    return {"ready": True, "pod_start": PodStart(created=0, ready=time)}


def stating(about):
    return {"statements": (Statement(source=StatementSource.CONDITION, about=about),)}


@cases(
    ("state", "steps"),
    {
        "new": (make_state(sized(a=2, b=3), ""), [("start", "create-pods", 6, 20)]),
        "one missing": (make_state(sized(a=1), "head"), [("start", "create-pods", 1, 20)]),
        "not ready": (make_state(sized(a=1), "a1", head=up(30)), [("start", "wait", 0, 20)]),
        "all ready": (make_state(sized(a=1), "", head=up(40), a1=up(30)), [("start", "report-ready", 0, 40)]),
        "ready before the edit": (make_state(sized(), "", head=up(10)), [("start", "report-ready", 0, 20)]),
        "ready at an unknown time": (make_state(sized(), "", head=up()), [("start", "report-ready", 0, None)]),
        "ready but terminating": (make_state(sized(), "", head=up(30) | GOING), [("start", "wait", 0, 20)]),
        "ready with a removed group": (make_state(sized(), "", head=up(30), x1=up(30)), [("start", "wait", 0, 20)]),
        "lost in the start": (make_state(sized(a=2) | {"desired": 2}, "head a1"), [("start", "create-pods", 1, None)]),
        "lost after a status": (make_state(sized() | {"observed": 1}, ""), [("start", "create-pods", 1, None)]),
        "resumed": (
            make_state(sized(a=2) | {"state": "suspended", "desired": 0}, "head"),
            [("start", "create-pods", 2, 20)],
        ),
        "grown in the start": (
            make_state(sized(a=3) | {"desired": 1}, "head a1"),
            [("scale-up", "create-pods", 2, 20), ("start", "wait", 0, 20)],
        ),
        "grown and lost in the start": (
            make_state(sized(a=3) | {"desired": 1}, "head"),
            [("start", "create-pods", 3, None)],
        ),
        "complete": (make_state(ready(1, a=1), "head a1"), []),
        "grown from none": (make_state(ready(0, a=3), "head"), [("scale-up", "create-pods", 3, 20)]),
        "grown and partly served": (make_state(ready(0, a=3), "head a1 a2"), [("scale-up", "create-pods", 1, 20)]),
        "grown and lost": (
            make_state(ready(4, a=6), "head a1 a2 a3"),
            [("scale-up", "create-pods", 2, 20), ("repair", "create-pods", 1, None)],
        ),
        "failed and lost": (
            make_state(ready(6, a=4, b=2), "head b1", a1={"ended_at": 5}, a2={"ended_at": 7}, b2={"ended_at": 9}),
            [("repair", "delete-failed-pods", 5, 7)],
        ),
        "failed at an unknown time": (
            make_state(ready(1, a=1), "head", a1=FAILED),
            [("repair", "delete-failed-pods", 1, None)],
        ),
        "terminating": (make_state(ready(2, a=2), "head a2", a1=GOING), [("repair", "wait", 0, None)]),
        "terminating surplus": (make_state(ready(1, a=1), "head a2", a1=GOING), []),
        "terminating beside a scale-up": (
            make_state(ready(1, a=2), "head", a1=GOING),
            [("scale-up", "create-pods", 1, 20)],
        ),
        "shrunk": (make_state(ready(1, a=1, b=0), "head a1 a2 a3 b1", a4=GOING), [("clean-up", "delete-pods", 3, 20)]),
        "shrunk and failed": (
            make_state(ready(1, a=1), "head a1 a2", a3=FAILED),
            [("repair", "delete-failed-pods", 1, None), ("clean-up", "delete-pods", 1, 20)],
        ),
        "moved by an edit": (
            make_state(ready(2, a=0, b=2) | {"generation": 2, "observed": 1}, "head a1 a2"),
            [("scale-up", "create-pods", 2, 20), ("clean-up", "delete-pods", 2, 20)],
        ),
        "moved from a suspended group": (
            make_state(
                ready(2, a={"pods": 0, "is_suspended": True}, b=2) | {"generation": 2, "observed": 1}, "head a1 a2"
            ),
            [("scale-up", "create-pods", 2, 20), ("clean-up", "delete-pods", 2, 20)],
        ),
        "moved and observed": (
            make_state(ready(2, a=0, b=2) | {"generation": 2, "observed": 2}, "head a1 a2"),
            [("repair", "create-pods", 2, None), ("clean-up", "delete-pods", 2, 20)],
        ),
        "groups of Pods unknown": (make_state(ready(2, a=1, b=1), "head a1", a2={"group": ""}), []),
        "two heads": (make_state(ready(1, a=1), "head head2"), []),
        "suspended": (make_state({"is_suspended": True}, "head a1 a2", a3=GOING), [("clean-up", "delete-pods", 3, 20)]),
        "suspended and terminating": (make_state({"is_suspended": True}, "", head=GOING), []),
        "suspension taken back": (
            make_state(stating("RayClusterSuspending"), "head"),
            [("clean-up", "delete-pods", 1, None)],
        ),
        "suspension is complete": (make_state(stating("RayClusterSuspending"), ""), [("start", "create-pods", 2, 20)]),
        "head condition": (make_state(stating("HeadPodReady"), "head"), [("start", "create-pods", 1, 20)]),
        "failure condition": (make_state(stating("ReplicaFailure"), "head"), [("start", "create-pods", 1, 20)]),
        "deleted": (make_state(GOING, "head"), []),
        "deleted with Redis": (make_state(REDIS, "head a1"), [("clean-up", "delete-pods", 2, 50)]),
    },
)
def test_difference_from_the_spec_is_divided_among_the_requests(state, steps):
    assert outline(state) == steps


def test_deletion_owes_nothing_if_the_redis_clean_up_is_off():
    assert not list_steps(make_state(REDIS, "head"), cleans_up_redis=False)


def test_known_scale_up_keeps_its_pods_although_the_status_has_the_new_size():
    state = make_state(ready(3, a=3), "head")
    state.scale_up_pod_count = 2
    assert outline(state) == [("scale-up", "create-pods", 2, 20), ("repair", "create-pods", 1, None)]


@cases(
    ("fields", "steps"),
    {
        "grown": (ready(3, a=5), [("scale-up", "create-pods", 2, 20)]),
        "not known to be ready": (sized(a=3) | {"desired": 3}, [("start", "wait", 0, 20)]),
    },
)
def test_unseen_pods_count_as_existing_but_not_as_ready(fields, steps):
    state = make_state(fields, "", head=up(30))
    state.unseen_count = 3
    assert outline(state) == steps


@cases(
    ("state", "name"),
    {
        "own group": (make_state(ready(2, a=2), "head", a1=GOING), "a1"),
        "only waiting": (make_state(ready(1, a=1), "head", a1=GOING), "a1"),
        "beside a failed Pod": (make_state(ready(2, a=2), "head", a1=GOING, a2=FAILED), "a1"),
        "another group can go on": (make_state(ready(3, a=2, b=1), "head", a1=GOING), ""),
        "old head": (make_state(ready(1, a=1), "", head=GOING), "head"),
        "scale-down": (make_state(ready(0, a=0), "head a2", a1=GOING), "a1"),
    },
)
def test_step_names_a_terminating_pod_only_if_no_group_can_go_on(state, name):
    assert [owed.terminating_pod for owed in list_steps(state)] == [name]


@cases(
    ("fields", "deletes_surplus", "certainties"),
    {
        "no autoscaler": (ready(0, a=0), False, [True]),
        "unknown variable": (ready(0, a=0, has_autoscaler=True), None, [False]),
        "variable is off": (ready(0, a=0, has_autoscaler=True), False, []),
        "named": (ready(0, a={"pods": 0, "to_delete": ("a1",)}, has_autoscaler=True), False, [True]),
        "named and gone": (ready(0, a={"pods": 0, "to_delete": ("a9",)}, has_autoscaler=True), False, []),
        "suspended group": (ready(0, a={"pods": 0, "is_suspended": True}, has_autoscaler=True), False, [True]),
        "unknown groups": ({"state": "ready", "workers": 0}, True, [False]),
    },
)
def test_scale_down_is_certain_if_kuberay_is_known_to_delete_the_pod(fields, deletes_surplus, certainties):
    found = list_steps(make_state(fields, "head a1"), deletes_surplus=deletes_surplus)
    assert [owed.is_certain for owed in found] == certainties


@cases(
    ("fields", "unseen_count", "replaces", "is_scaled"),
    {
        "never ready": ({"reached_at": None, "is_head_final": True}, 0, False, True),
        "suspended": ({"state": "suspended", "is_head_final": True}, 0, False, True),
        "head may be unseen": ({"is_head_final": True}, 1, False, True),
        "final head": ({"is_head_final": True, "state": "ready"}, 0, True, False),
        "final head and unhealthy": ({"is_head_final": True, "state": "unhealthy"}, 0, True, False),
        "of a service": ({"owner": "RayService/s"}, 0, False, True),
        "of a job": ({"owner": "RayJob/job"}, 0, False, False),
        "of a job in an unknown release": ({"owner": "RayJob/job"}, 0, None, None),
    },
)
def test_lost_head_is_replaced_unless_annotation_or_release_forbids_it(fields, unseen_count, replaces, is_scaled):
    state = Cluster(cluster(0, **{"reached_at": 5} | fields), unseen_count=unseen_count)
    assert is_scaled_by_operator(state.latest, state, Behaviour(replaces_job_head=replaces)) is is_scaled


@cases(
    ("fields", "steps"),
    {
        "no status": ({}, [("create-pods", True)]),
        "ready": ({"state": "ready", "desired": 2}, [("create-pods", False)]),
        "unhealthy": ({"state": "unhealthy", "desired": 2}, [("create-pods", True)]),
        "suspended": ({"state": "suspended"}, [("delete-pods", True)]),
    },
)
def test_cluster_without_a_spec_in_the_data_is_judged_by_its_status(fields, steps):
    state = Cluster.from_objects(without_details(cluster(0, **fields)), [pod(0, "head")])
    assert [(owed.step, owed.is_certain) for owed in list_steps(state)] == steps


@cases(
    ("workers", "desired", "count"),
    {"spec": (3, 5, 4), "no workers": (0, 5, 1), "status": (None, 5, 6), "neither": (None, None, 1)},
)
def test_wanted_pods_are_the_head_and_the_workers_of_spec_or_status(workers, desired, count):
    assert count_wanted_pods(cluster(0, workers=workers, desired=desired)) == count
