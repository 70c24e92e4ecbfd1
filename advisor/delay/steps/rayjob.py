"""The next steps of a RayJob, by its jobDeploymentStatus (rayjob_controller.go: Reconcile)."""

from collections.abc import Iterator
from typing import Final

from advisor.delay.state import Family
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import OperatorStep, Owed, get_details, get_spec_time, owe_cleanup, owe_start
from advisor.model.inputs.source_data import DeletionPolicy, ObjectChange
from advisor.model.reason import FINISHED_STATES

_FINALIZER: Final = "ray.io/rayjob-finalizer"
UNSUBMITTED_STATES: Final = ("Initializing", "WaitForDashboard", "WaitForDashboardReady")
"""The last two are those of KubeRay 1.0."""


def list_job_steps(job: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the next steps of a RayJob, without those of its RayCluster."""
    details = get_details(job)
    if job.deletion is not None:
        if _FINALIZER in job.deletion.message:
            yield owe_cleanup(OperatorStep.REMOVE_FINALIZER, job, job.deletion.since)
    elif job.state in FINISHED_STATES:
        yield from _list_deletions(job, family, behaviour)
    elif job.state in ("Suspending", "Retrying"):
        yield _find_reset_step(job, family)
    elif job.state in (None, "", "Suspended"):
        if not details.is_suspended:  # otherwise no user waits for its status
            # With a RayCluster, it is only the watch of RayJobs that is behind.
            yield owe_start(
                OperatorStep.WAIT if family.clusters else OperatorStep.INITIALISE, job.id, job, _get_state_time(job)
            )
    elif job.state in (*UNSUBMITTED_STATES, "Running") and details.is_suspended:
        yield owe_cleanup(OperatorStep.SUSPEND, job, get_spec_time(job))
    elif job.state in (*UNSUBMITTED_STATES, "Running", "Waiting"):
        yield from _list_start(job, family)
        yield from _list_end(job, family)


def _list_end(job: ObjectChange, family: Family) -> Iterator[Owed]:
    """Yield the failure of a RayJob at its deadline, or for the loss of the head Pod that has its submitter."""
    details = get_details(job)
    if details.plan is not None and details.plan.deadline_at is not None:
        yield _owe_at(OperatorStep.END_JOB, job, details.plan.deadline_at)
    cluster = family.clusters.get(details.cluster)
    has_lost_head = cluster is not None and not (cluster.head_count or cluster.unseen_count)
    if job.state == "Running" and details.submission_mode == "SidecarMode" and has_lost_head:
        yield owe_cleanup(OperatorStep.END_JOB, job)


def _get_state_time(job: ObjectChange) -> float | None:
    return get_details(job).written_at or job.created_at


def _owe_at(step: OperatorStep, job: ObjectChange, time: float) -> Owed:
    """Return a step for a set time; a later change of the spec may have set that."""
    due_at = max(time, get_details(job).spec_written_at or 0.0)
    return owe_cleanup(step, job, due_at)._replace(is_timed=True)


def _list_start(job: ObjectChange, family: Family) -> Iterator[Owed]:
    details = get_details(job)
    cluster = (
        family.selected if details.is_cluster_selected else next(reversed(family.list_clusters()), family.selected)
    )
    if job.state == "Waiting":  # for its user, who submits the job
        if details.plan is not None and details.plan.has_job_id:
            yield owe_start(OperatorStep.SUBMIT_JOB, job.id, job, _get_state_time(job))
    elif cluster is None and not details.is_cluster_selected:
        yield owe_start(
            OperatorStep.CREATE_CLUSTER, job.id, job, None if job.state == "Running" else _get_state_time(job)
        )
    elif job.state != "Running" and cluster is not None and cluster.state == "ready":
        times = (get_details(cluster).reached_at, _get_state_time(job))
        yield owe_start(OperatorStep.SUBMIT_JOB, job.id, job, max(filter(None, times), default=None))
    elif job.state != "Running":
        yield owe_start(OperatorStep.WAIT, job.id, job)


def _find_reset_step(job: ObjectChange, family: Family) -> Owed:
    """Return the step of a RayJob between two attempts: its status moves on when its RayCluster is gone."""
    clusters, is_suspended = family.list_clusters(), get_details(job).is_suspended
    if any(cluster.deletion is None for cluster in clusters):
        step, due_at = OperatorStep.DELETE_CLUSTER, _get_state_time(job)
    elif clusters:
        step, due_at = OperatorStep.WAIT, None
    else:
        step, due_at = OperatorStep.SUSPEND if is_suspended else OperatorStep.INITIALISE, None
    return owe_cleanup(step, job, due_at) if is_suspended else owe_start(step, job.id, job, due_at)


def _list_deletions(job: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield what is left to delete of a RayJob that has finished."""
    plan = get_details(job).plan
    clusters = [cluster for cluster in family.list_clusters() if cluster.deletion is None]
    if plan is None:
        if clusters:
            yield owe_cleanup(OperatorStep.DELETE_CLUSTER, job, is_certain=False)
        return
    is_deleted = not get_details(job).is_cluster_selected or behaviour.deletes_selecting_jobs
    for policy, time in () if is_deleted is False else plan.deletions:
        if policy is DeletionPolicy.SELF or (policy is DeletionPolicy.SHUTDOWN and behaviour.deletes_finished_jobs):
            yield _owe_at(OperatorStep.DELETE_JOB, job, time)._replace(is_certain=bool(is_deleted))
        elif policy is DeletionPolicy.WORKERS:
            if any(get_details(cluster).workers for cluster in clusters):
                yield _owe_at(OperatorStep.SUSPEND, job, time)
        elif clusters:
            yield _owe_at(OperatorStep.DELETE_CLUSTER, job, time)
