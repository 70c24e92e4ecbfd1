"""The steps that KubeRay takes, and one that is owed."""

import enum
from typing import Final, NamedTuple

from advisor.model.incident import Category, RequestKind
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.reason import ObjectId

_NO_DETAILS: Final = RayDetails()


class OperatorStep(enum.StrEnum):
    """What comes next for an object; all but the last are the operator's."""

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
    WAIT = "wait"  # for the scheduler, the kubelet, Ray or the user


class Owed(NamedTuple):
    """The next step of one request; ``actor`` is the object in whose reconcile KubeRay takes it."""

    step: OperatorStep
    kind: RequestKind
    category: Category
    subject: ObjectId
    actor: ObjectChange
    due_at: float | None = None  # Unix time; None if no object has one
    pod_count: int = 0  # Pods that the step has yet to create or delete
    is_timed: bool = False  # a deadline or TTL, which may lie in the future
    is_certain: bool = True  # otherwise it depends on something that is not known
    terminating_pod: str = ""  # for which KubeRay waits; for a step of its own, only if it has deleted that Pod itself
    mistake: str = ""  # of its team, because of which KubeRay silently does nothing


def get_details(change: ObjectChange) -> RayDetails:
    """Return the details, which older recordings lack."""
    return change.details or _NO_DETAILS


def get_spec_time(change: ObjectChange) -> float | None:
    """Return a time since which an object has had its present spec."""
    details = get_details(change)
    return details.spec_written_at or details.written_at or change.created_at


def owe_start(step: OperatorStep, top: ObjectId, actor: ObjectChange, due_at: float | None = None) -> Owed:
    """Return a step of the start of the object that a user has created."""
    return Owed(step, RequestKind(top.kind.lower()), Category.START, top, actor, due_at)


def owe_cleanup(
    step: OperatorStep, actor: ObjectChange, due_at: float | None = None, *, is_certain: bool = True
) -> Owed:
    """Return a step of an object's clean-up."""
    return Owed(step, RequestKind.DELETION, Category.CLEANUP, actor.id, actor, due_at, is_certain=is_certain)
