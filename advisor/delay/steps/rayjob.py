"""Derives the next steps of a RayJob from its state, which is the field status.jobDeploymentStatus.

This follows Reconcile in KubeRay's rayjob_controller.go. An ordinary RayJob goes through these steps:

    no state                                   INITIALISE
    Initializing, without a RayCluster         CREATE_CLUSTER
    Initializing, RayCluster not ready         WAIT (the RayCluster has steps of its own)
    Initializing, RayCluster ready             SUBMIT_JOB
    Running                                    nothing
    Running, its submitter ended at 99 s       END_JOB, with a deadline at 129 s
    Complete at 100 s, with a TTL of 300 s     DELETE_CLUSTER, due at 400 s
"""

from collections.abc import Iterator
from typing import Final

from advisor.delay.state import Family
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import JobEnd, OperatorStep, Owed, get_details, get_spec_time, owe_cleanup, owe_start
from advisor.knowledge.deadlines import SUBMITTER_TIMEOUT_SECONDS
from advisor.model.inputs.source_data import DeletionPolicy, ObjectChange
from advisor.model.reason import FINISHED_STATES

_FINALIZER: Final = "ray.io/rayjob-finalizer"
UNSUBMITTED_STATES: Final = ("Initializing", "WaitForDashboard", "WaitForDashboardReady")
"""The states of a RayJob whose start has begun, but whose job the operator has not submitted yet. Only KubeRay 1.0 uses
the last two."""


def list_job_steps(job: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the next steps of a RayJob itself. The steps of its RayCluster are not included.

    Nothing is yielded for a RayJob that simply runs, that stays suspended, or that is in a state which is not known
    here. A step for a deadline or a TTL is yielded even if its time has not come yet.

    A RayJob that is being deleted has only the step that removes KubeRay's finalizer, and only while it has that
    finalizer. If the spec suspends an initialising or running RayJob, the only step is SUSPEND, even if the RayJob has
    a deadline.
    """
    details = get_details(job)
    deletion = job.deletion
    if deletion is not None:
        if _FINALIZER in deletion.message:
            yield owe_cleanup(OperatorStep.REMOVE_FINALIZER, job, deletion.since)
    elif job.state in FINISHED_STATES:
        yield from _list_deletions(job, family, behaviour)
    elif job.state in ("Suspending", "Retrying"):
        yield _find_reset_step(job, family)
    elif job.state in (None, "", "Suspended"):
        # While the spec suspends the RayJob, for example in Kueue's queue, no user is waiting for the operator.
        if not details.is_suspended:
            # If the RayCluster already exists, the operator has done this step, and only the watch of RayJobs lags.
            step = OperatorStep.WAIT if family.clusters else OperatorStep.INITIALISE
            yield owe_start(step, job.id, job, _get_state_time(job))
    elif job.state in (*UNSUBMITTED_STATES, "Running") and details.is_suspended:
        yield owe_cleanup(OperatorStep.SUSPEND, job, get_spec_time(job))
    elif job.state in (*UNSUBMITTED_STATES, "Running", "Waiting"):
        yield from _list_start(job, family)
        job_end = _find_job_end(job, family, behaviour)
        if job_end is None:
            yield from _list_failure(job, family)
        else:
            yield owe_cleanup(OperatorStep.END_JOB, job, job_end.submitter.time)._replace(job_end=job_end)


def _list_start(job: ObjectChange, family: Family) -> Iterator[Owed]:
    """Yield the next step in the start of a RayJob that the operator has initialised.

    The operator creates the RayCluster, unless the RayJob selects an existing one. It waits until the RayCluster is
    ready, and then submits the job. A running RayJob has no step, unless its own RayCluster has to be created again.

    If the selected RayCluster does not exist, the step is WAIT. In the state "Waiting", the user submits the job. The
    step is then SUBMIT_JOB once the spec has the job's id, and there is no step before that.
    """
    details = get_details(job)
    if job.state == "Waiting":
        # In this state the user submits the job. The operator has work only once the user has put its id in the spec.
        if details.plan is not None and details.plan.has_job_id:
            yield owe_start(OperatorStep.SUBMIT_JOB, job.id, job, _get_state_time(job))
        return

    owned_clusters = [] if details.is_cluster_selected else family.list_clusters()
    cluster = owned_clusters[-1] if owned_clusters else family.selected
    is_running = job.state == "Running"
    if cluster is None and not details.is_cluster_selected:
        # A running RayJob has lost its RayCluster, and no object says when.
        due_at = None if is_running else _get_state_time(job)
        yield owe_start(OperatorStep.CREATE_CLUSTER, job.id, job, due_at)
    elif is_running:
        return
    elif cluster is not None and cluster.state == "ready":
        times = (get_details(cluster).reached_at, _get_state_time(job))
        due_at = max((time for time in times if time), default=None)
        yield owe_start(OperatorStep.SUBMIT_JOB, job.id, job, due_at)
    else:
        yield owe_start(OperatorStep.WAIT, job.id, job)


def _find_job_end(job: ObjectChange, family: Family, behaviour: Behaviour) -> JobEnd | None:
    """Return the end of a running RayJob whose submitter has ended within spec.activeDeadlineSeconds; otherwise None.

    An unknown release is taken to have the deadline of the present releases. A job counts as failed by that deadline
    only once KubeRay has said so.
    """
    submitter = family.submitter_end
    if job.state != "Running" or submitter is None:
        return None
    details = get_details(job)
    deadlines = []
    if details.plan is not None and details.plan.deadline_at is not None:
        if details.plan.deadline_at <= submitter.time:
            return None
        deadlines.append(details.plan.deadline_at)
    if behaviour.has_submitter_deadline is not False:
        deadlines.append(submitter.time + SUBMITTER_TIMEOUT_SECONDS)
    fails_anyway = submitter.has_failed or details.work_state == "FAILED"
    return JobEnd(submitter, None if fails_anyway else min(deadlines, default=None))


def _list_failure(job: ObjectChange, family: Family) -> Iterator[Owed]:
    """Yield the steps by which the operator has to mark an unfinished RayJob as failed; usually there are none.

    A RayJob with a deadline has such a step, which is due at the deadline. A running RayJob in SidecarMode has such a
    step once its head Pod is gone, because its submitter ran in that Pod. A head Pod that has failed or is terminating
    is not gone yet. There is no such step if the whole RayCluster is gone, or if the data lacks some of its Pods.
    """
    details = get_details(job)
    if details.plan is not None and details.plan.deadline_at is not None:
        yield _owe_timed_cleanup(OperatorStep.END_JOB, job, details.plan.deadline_at)
    if job.state != "Running" or details.submission_mode != "SidecarMode":
        return
    cluster = family.clusters.get(details.cluster)
    has_lost_head = cluster is not None and not cluster.head_count and not cluster.unseen_count
    if has_lost_head:
        yield owe_cleanup(OperatorStep.END_JOB, job)


def _find_reset_step(job: ObjectChange, family: Family) -> Owed:
    """Return the next step of a RayJob that is "Suspending" or "Retrying".

    KubeRay deletes the RayCluster, waits until it is gone, and only then moves the RayJob's status on. If the spec
    suspends the RayJob, these steps are a clean-up. Otherwise they are the beginning of the RayJob's next start.
    """
    clusters = family.list_clusters()
    is_suspended = get_details(job).is_suspended
    due_at = None
    if any(cluster.deletion is None for cluster in clusters):
        step = OperatorStep.DELETE_CLUSTER
        due_at = _get_state_time(job)
    elif clusters:
        step = OperatorStep.WAIT
    elif is_suspended:
        step = OperatorStep.SUSPEND
    else:
        step = OperatorStep.INITIALISE
    return owe_cleanup(step, job, due_at) if is_suspended else owe_start(step, job.id, job, due_at)


def _list_deletions(job: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield a step for each deletion rule of a finished RayJob that still has something to delete.

    A rule deletes the RayJob itself, its RayCluster, or only the workers, and its step is due when its TTL ends. The
    steps are DELETE_JOB, DELETE_CLUSTER and SUSPEND, respectively. spec.shutdownAfterJobFinishes deletes the
    RayCluster, unless the operator is known to delete the RayJob itself. A RayCluster that is already being deleted
    needs no step.

    Releases before 1.8 ignore the rules of a RayJob that selects an existing RayCluster. If the release is unknown, the
    deletion of such a RayJob itself is yielded as an uncertain step. Older recordings lack the rules, so there the
    deletion of a remaining RayCluster is yielded as an uncertain step.
    """
    details = get_details(job)
    live_clusters = [cluster for cluster in family.list_clusters() if cluster.deletion is None]
    if details.plan is None:
        if live_clusters:
            yield owe_cleanup(OperatorStep.DELETE_CLUSTER, job, is_certain=False)
        return
    # This is None if the answer depends on the operator's release, and that is not known.
    are_rules_applied = behaviour.deletes_selecting_jobs if details.is_cluster_selected else True
    if are_rules_applied is False:
        return
    for policy, time in details.plan.deletions:
        is_shutdown_of_job = policy is DeletionPolicy.SHUTDOWN and behaviour.deletes_finished_jobs
        if policy is DeletionPolicy.SELF or is_shutdown_of_job:
            yield _owe_timed_cleanup(OperatorStep.DELETE_JOB, job, time)._replace(is_certain=bool(are_rules_applied))
        elif policy is DeletionPolicy.WORKERS:
            # KubeRay deletes the workers by suspending the worker groups of the RayCluster.
            if any(get_details(cluster).workers for cluster in live_clusters):
                yield _owe_timed_cleanup(OperatorStep.SUSPEND, job, time)
        elif live_clusters:
            yield _owe_timed_cleanup(OperatorStep.DELETE_CLUSTER, job, time)


def _get_state_time(job: ObjectChange) -> float | None:
    """Return a time since which a RayJob has been in its present state: its last write, or else its creation."""
    return get_details(job).written_at or job.created_at


def _owe_timed_cleanup(step: OperatorStep, job: ObjectChange, time: float) -> Owed:
    """Return a clean-up step that is due at a deadline or at the end of a TTL (``time``), which may be in the future.

    If the spec was written after that time, the step is due only from that write on. The write may have shortened the
    TTL, and the operator could not have acted on the new TTL earlier.
    """
    due_at = max(time, get_details(job).spec_written_at or 0.0)
    return owe_cleanup(step, job, due_at)._replace(is_timed=True)
