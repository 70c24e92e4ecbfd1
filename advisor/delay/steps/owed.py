"""Names the steps that the KubeRay operator takes, and defines `Owed`: one such step that is still to be taken.

For example, the RayJob "train" owns a new RayCluster that lacks two Pods. That is an `Owed` with the step CREATE_PODS
and a ``pod_count`` of 2. Its ``actor`` is the RayCluster, since KubeRay creates Pods while it reconciles a RayCluster.
Its ``subject`` is the RayJob, since the user is waiting for the start of the RayJob.
"""

import enum
from typing import Final, NamedTuple

from advisor.model.incident import Category, RequestKind
from advisor.model.inputs.source_data import ObjectChange, RayDetails, SubmitterEnd
from advisor.model.reason import ObjectId

_NO_DETAILS: Final = RayDetails()


class OperatorStep(enum.StrEnum):
    """What has to happen next to a Ray object. Every step except WAIT is a step that the operator takes."""

    INITIALISE = "initialise"
    UPDATE = "update"
    CREATE_CLUSTER = "create-cluster"
    CREATE_PODS = "create-pods"
    REPORT_READY = "report-ready"
    SUBMIT_JOB = "submit-job"
    DELETE_FAILED_PODS = "delete-failed-pods"
    DELETE_PODS = "delete-pods"
    SUSPEND = "suspend"
    END_JOB = "end-job"
    DELETE_CLUSTER = "delete-cluster"
    DELETE_JOB = "delete-job"
    CLEAN_UP_REDIS = "clean-up-redis"
    REMOVE_FINALIZER = "remove-finalizer"
    WAIT = "wait"  # the operator has nothing to do until the scheduler, the kubelet, Ray or the user has acted


class JobEnd(NamedTuple):
    """The end of a job whose submitter has ended.

    From the Unix time ``deadline_at`` on, KubeRay fails the job without asking Ray. It is None if there is no such
    time, or if the job fails anyway.
    """

    submitter: SubmitterEnd
    deadline_at: float | None


class Owed(NamedTuple):
    """The next step of one request, that is, of a start, a repair or a clean-up that a user waits for.

    Attributes:
        step: what has to happen next.
        kind: the kind of the request.
        category: whether the request is a start, a repair or a clean-up.
        subject: the object that the request is for. For the RayCluster of a starting RayJob, that is the RayJob. For a
            scale-up, a repair or a clean-up of a RayCluster's Pods, it is always the RayCluster.
        actor: the object in whose reconcile KubeRay takes the step.
        due_at: the Unix time from which the step is owed, by the objects' timestamps; None if no object shows it.
        pod_count: the number of Pods that the step has yet to create or delete.
        is_timed: ``due_at`` is a deadline or the end of a TTL, so it may lie in the future.
        is_certain: False if the operator may not owe the step at all, for example because its release is unknown.
        terminating_pod: a terminating Pod that may hold the request up; "" if there is none. With the step WAIT,
            KubeRay waits until this Pod is gone. With another step, it does so only if it deleted the Pod itself.
        mistake: a mistake of the object's team, in words, because of which KubeRay silently does nothing.
        job_end: for the step END_JOB after a submitter's end, that end and its deadline.
    """

    step: OperatorStep
    kind: RequestKind
    category: Category
    subject: ObjectId
    actor: ObjectChange
    due_at: float | None = None
    pod_count: int = 0
    is_timed: bool = False
    is_certain: bool = True
    terminating_pod: str = ""
    mistake: str = ""
    job_end: JobEnd | None = None


def get_details(change: ObjectChange) -> RayDetails:
    """Return the details of a Ray object. An object that lacks them, as in older recordings, gets empty details."""
    return change.details or _NO_DETAILS


def get_spec_time(change: ObjectChange) -> float | None:
    """Return the Unix time since which an object has had its present spec, as well as the object shows it.

    That is the last write that may have changed the spec. If that is unknown, it is the last write of any kind, or else
    the object's creation. The result is None if the object has none of these times.
    """
    details = get_details(change)
    return details.spec_written_at or details.written_at or change.created_at


def owe_start(step: OperatorStep, top: ObjectId, actor: ObjectChange, due_at: float | None = None) -> Owed:
    """Return a step in the start of ``top``, the object that a user has created.

    KubeRay takes the step while it reconciles ``actor``, which is either that object itself or its RayCluster.
    """
    return Owed(step, RequestKind(top.kind.lower()), Category.START, top, actor, due_at)


def owe_cleanup(
    step: OperatorStep, actor: ObjectChange, due_at: float | None = None, *, is_certain: bool = True
) -> Owed:
    """Return a step in a clean-up of the object ``actor``, such as its deletion, suspension or scale-down."""
    return Owed(step, RequestKind.DELETION, Category.CLEANUP, actor.id, actor, due_at, is_certain=is_certain)
