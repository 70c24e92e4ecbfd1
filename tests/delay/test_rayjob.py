"""The steps of a RayJob itself. Each job was created at 10 s, got its spec at 20 s and was last written at 30 s."""

from advisor.delay.state import Cluster, Family
from advisor.delay.steps import Behaviour, list_owed
from advisor.delay.steps.rayjob import list_job_steps
from advisor.model.inputs.source_data import DeletionPolicy, JobPlan
from tests.delay.changes import cluster, job, pod
from tests.delay.tables import cases, deleted

STARTING = Cluster(cluster(0))
READY = Cluster(cluster(0, state="ready", reached_at=40))
GOING = Cluster(cluster(0, statements=deleted()))
SELECTS = {"is_cluster_selected": True}
SUSPENDS = {"is_suspended": True}


def list_steps(state, fields, owned=None, selected=None, **behaviour):
    latest = job(0, state=state, **{"created_at": 10, "spec_written_at": 20, "written_at": 30, "cluster": "a"} | fields)
    family = Family(latest.id, latest, {"a": owned} if owned else {}, selected)
    return list(list_job_steps(latest, family, Behaviour(**behaviour)))


def deletes(policy, time=400):
    return {"plan": JobPlan(deletions=((policy, time),))}


@cases(
    ("state", "fields", "owned", "steps"),
    {
        "new": (None, {}, None, [("initialise", 30)]),
        "new without a write": ("", {"written_at": None}, None, [("initialise", 10)]),
        "new with a cluster": (None, {}, STARTING, [("wait", 30)]),
        "resumed": ("Suspended", {}, None, [("initialise", 30)]),
        "stays suspended": ("Suspended", SUSPENDS, None, []),
        "without a cluster": ("Initializing", {}, None, [("create-cluster", 30)]),
        "cluster starts": ("Initializing", {}, STARTING, [("wait", None)]),
        "cluster is suspended": ("Initializing", {}, Cluster(cluster(0, state="suspended")), [("wait", None)]),
        "cluster failed": ("Initializing", {}, Cluster(cluster(0, state="failed")), [("wait", None)]),
        "cluster is ready": ("WaitForDashboard", {}, READY, [("submit-job", 40)]),
        "written after ready": ("Initializing", {"written_at": 45}, READY, [("submit-job", 45)]),
        "selected cluster is missing": ("Initializing", SELECTS, READY, [("wait", None)]),
        "runs": ("Running", {}, READY, []),
        "runs and lost its cluster": ("Running", {}, None, [("create-cluster", None)]),
        "runs on a selected cluster": ("Running", SELECTS, None, []),
        "user has submitted": ("Waiting", {"plan": JobPlan(has_job_id=True)}, READY, [("submit-job", 30)]),
        "user has not submitted": ("Waiting", {"plan": JobPlan()}, READY, []),
        "waits without a plan": ("Waiting", {}, READY, []),
        "unknown state": ("Other", {}, None, []),
        "retries": ("Retrying", {}, READY, [("delete-cluster", 30)]),
        "retries behind its cluster": ("Retrying", {}, GOING, [("wait", None)]),
        "retries without a cluster": ("Retrying", {}, None, [("initialise", None)]),
    },
)
def test_start_has_the_step_and_due_time_of_its_state(state, fields, owned, steps):
    found = list_steps(state, fields, owned)
    assert [(owed.step, owed.due_at) for owed in found] == steps
    assert all((owed.kind, owed.category, owed.pod_count) == ("rayjob", "start", 0) for owed in found)


@cases("fields", {"selected": SELECTS, "restored": {}})
def test_job_is_submitted_to_a_ready_cluster_that_it_does_not_own(fields):
    assert [owed.step for owed in list_steps("Initializing", fields, selected=READY.latest)] == ["submit-job"]


def test_job_with_two_clusters_waits_for_the_later_one():
    latest = job(0, state="Initializing")
    family = Family(latest.id, latest, {"old": STARTING, "new": READY})
    assert [owed.step for owed in list_job_steps(latest, family, Behaviour())] == ["submit-job"]


@cases(
    ("state", "fields", "owned", "steps"),
    {
        "deleted": (
            "Running",
            {"statements": deleted(50, "ray.io/rayjob-finalizer")},
            None,
            [("remove-finalizer", 50)],
        ),
        "foreign finalizer": ("Running", {"statements": deleted()}, None, []),
        "suspended": ("Running", SUSPENDS | {"plan": JobPlan(deadline_at=90)}, READY, [("suspend", 20)]),
        "suspending": ("Suspending", SUSPENDS, READY, [("delete-cluster", 30)]),
        "suspending without a cluster": ("Suspending", SUSPENDS, None, [("suspend", None)]),
        "deadline": ("Running", {"plan": JobPlan(deadline_at=90)}, READY, [("end-job", 90)]),
        "no deadline": ("Running", {"plan": JobPlan()}, READY, []),
        "TTL": ("Complete", deletes(DeletionPolicy.CLUSTER), READY, [("delete-cluster", 400)]),
        "shortened TTL": ("Failed", deletes(DeletionPolicy.CLUSTER, 15), READY, [("delete-cluster", 20)]),
        "cluster goes already": ("Complete", deletes(DeletionPolicy.CLUSTER), GOING, []),
        "workers": ("Complete", deletes(DeletionPolicy.WORKERS), READY, [("suspend", 400)]),
        "no workers left": ("Complete", deletes(DeletionPolicy.WORKERS), Cluster(cluster(0, workers=0)), []),
        "itself": ("Complete", deletes(DeletionPolicy.SELF), None, [("delete-job", 400)]),
    },
)
def test_clean_up_has_the_step_and_due_time_of_its_rule(state, fields, owned, steps):
    found = list_steps(state, fields, owned)
    assert [(owed.step, owed.due_at) for owed in found] == steps
    assert all((owed.kind, owed.category, owed.is_certain) == ("deletion", "clean-up", True) for owed in found)


@cases(
    ("fields", "owned", "behaviour", "steps"),
    {
        "no rules in the data": ({}, READY, {}, [("delete-cluster", False, False)]),
        "no rules and no cluster": ({}, GOING, {}, []),
        "unknown release": (SELECTS | deletes(DeletionPolicy.SELF), None, {}, [("delete-job", False, True)]),
        "old release": (SELECTS | deletes(DeletionPolicy.SELF), None, {"deletes_selecting_jobs": False}, []),
        "variable is only for a shutdown": (
            deletes(DeletionPolicy.CLUSTER),
            READY,
            {"deletes_finished_jobs": True},
            [("delete-cluster", True, True)],
        ),
    },
)
def test_deletion_is_certain_only_if_its_rule_is_known_to_apply(fields, owned, behaviour, steps):
    found = list_steps("Complete", fields, owned, **behaviour)
    assert [(owed.step, owed.is_certain, owed.is_timed) for owed in found] == steps


@cases(
    ("state", "mode", "owned", "is_ended"),
    {
        "head is gone": ("Running", "SidecarMode", READY, True),
        "not running yet": ("Initializing", "SidecarMode", READY, False),
        "user submits": ("Waiting", "SidecarMode", READY, False),
        "job mode": ("Running", "K8sJobMode", READY, False),
        "unknown mode": ("Running", "UnknownMode", READY, False),
        "failed head": (
            "Running",
            "SidecarMode",
            Cluster.from_objects(cluster(0), [pod(0, "head", phase="Failed")]),
            False,
        ),
        "unseen Pods": ("Running", "SidecarMode", Cluster(cluster(0), unseen_count=1), False),
        "cluster is gone": ("Running", "SidecarMode", None, False),
    },
)
def test_running_job_in_sidecar_mode_is_ended_once_its_head_is_gone(state, mode, owned, is_ended):
    assert ("end-job" in [owed.step for owed in list_steps(state, {"submission_mode": mode}, owned)]) == is_ended


@cases(
    ("job_manager", "cluster_manager", "namespaces", "actors"),
    {
        "watched": ("", "", {"team"}, ["RayJob", "RayCluster"]),
        "not watched": ("", "", {"other"}, []),
        "foreign job": ("kueue", "", None, ["RayCluster"]),
        "foreign cluster": ("", "kueue", None, ["RayJob"]),
    },
)
def test_only_objects_that_the_operator_manages_have_steps(job_manager, cluster_manager, namespaces, actors):
    latest = job(0, state="Initializing", other_manager=job_manager)
    family = Family(latest.id, latest, {"a": Cluster(cluster(0, other_manager=cluster_manager))})
    assert [owed.actor.kind for owed in list_owed(family, Behaviour(namespaces=namespaces))] == actors
