"""Derives the next steps of a RayService, following Reconcile in KubeRay's rayservice_controller.go.

A new RayService needs two steps. First the operator writes the name of a RayCluster to the status (INITIALISE), and
then it creates that RayCluster (CREATE_CLUSTER). Later, a spec of generation 3 beside a status that has only observed
generation 2 means that the operator has yet to react to an edit (UPDATE). Releases before 1.3 do not acknowledge an
edit, so they owe no such step.

What follows once the RayCluster is ready, such as deploying the applications or moving the traffic, depends on the
answers of Ray Serve. The objects do not show those answers, so these steps are not measured.
"""

from collections.abc import Iterator
from typing import Final

from advisor.delay.state import Family
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import OperatorStep, Owed, get_details, get_spec_time, owe_cleanup, owe_start
from advisor.model.inputs.source_data import ObjectChange

SERVICE_FINALIZER: Final = "ray.io/rayservice-finalizer"


def list_service_steps(service: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the next step of a RayService itself, if it has one. The steps of its RayClusters are not included.

    A RayService that is being deleted has a step only while it has KubeRay's finalizer. Any other RayService whose
    start has timed out has no step, because KubeRay has given it up.
    """
    deletion = service.deletion
    if deletion is not None:
        if SERVICE_FINALIZER in deletion.message:
            yield owe_cleanup(_find_deletion_step(family), service, deletion.since)
        return
    has_timed_out = any(statement.reason == "InitializingTimeout" for statement in service.statements)
    if has_timed_out:
        return
    if get_details(service).is_suspended:
        yield from _list_suspension(service, family, behaviour)
    else:
        yield from _list_start(service, family, behaviour)


def _has_live_cluster(family: Family) -> bool:
    """Whether a RayService owns a RayCluster that is not being deleted."""
    return any(cluster.deletion is None for cluster in family.list_clusters())


def _is_status_outdated(service: ObjectChange) -> bool:
    """Whether a RayService's status has observed an older generation of the spec. False if it has observed none."""
    return service.observed is not None and service.observed < (service.generation or 0)


def _find_deletion_step(family: Family) -> OperatorStep:
    """Return the next step in the deletion of a RayService.

    KubeRay deletes the RayClusters, waits until they are gone, and then removes its finalizer.
    """
    if _has_live_cluster(family):
        return OperatorStep.DELETE_CLUSTER
    if family.clusters:
        return OperatorStep.WAIT
    return OperatorStep.REMOVE_FINALIZER


def _list_suspension(service: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the next step of a RayService whose spec suspends it; nothing once its RayClusters are being deleted.

    The operator first acknowledges the new spec in the status (SUSPEND). Once the status names no RayCluster any more,
    the operator deletes the RayClusters (DELETE_CLUSTER).

    SUSPEND is yielded only if the status has observed an older generation of the spec, and the release is known to
    acknowledge updates. Otherwise nothing is yielded while the status names a RayCluster. Nothing is yielded for a
    RayService without a RayCluster either.
    """
    if not _has_live_cluster(family):
        return
    if not get_details(service).cluster:
        yield owe_cleanup(OperatorStep.DELETE_CLUSTER, service, get_spec_time(service))
    elif _is_status_outdated(service) and behaviour.acknowledges_updates:
        yield owe_cleanup(OperatorStep.SUSPEND, service, get_spec_time(service))


def _list_start(service: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the step that starts or updates a RayService; nothing if its RayCluster exists and its status is current.

    The step is INITIALISE if the status names no RayCluster, CREATE_CLUSTER if the named RayCluster does not exist, and
    otherwise UPDATE if the spec has been edited since the last status.

    INITIALISE is left out if the RayService already owns a RayCluster. UPDATE is left out unless the release is known
    to acknowledge updates, or the RayService has a time at which it became ready. UPDATE is marked as uncertain if the
    RayService is known not to be ready.
    """
    details = get_details(service)
    if not details.cluster:
        # If a RayCluster already exists, the operator has done this step, and only the watch of RayServices lags.
        if not family.clusters:
            yield owe_start(OperatorStep.INITIALISE, service.id, service, get_spec_time(service))
        return

    is_cluster_missing = details.cluster not in family.clusters and family.selected is None
    if is_cluster_missing:
        # A RayService that is ready and not upgrading has lost its RayCluster, and no object says when.
        was_cluster_lost = service.ready and not details.is_upgrading
        due_at = None if was_cluster_lost else details.written_at
        yield owe_start(OperatorStep.CREATE_CLUSTER, service.id, service, due_at)
        return

    # `reached_at` comes from the condition Ready, which only the releases that acknowledge updates write. So that time
    # shows such a release even if the operator's version is unknown.
    is_update_acknowledged = behaviour.acknowledges_updates or details.reached_at is not None
    if is_update_acknowledged and _is_status_outdated(service):
        # KubeRay writes no status for a new generation alone. It does when it renews the condition Ready, but that
        # happens only while Serve runs. So a RayService that is not ready may never get this step.
        update = owe_start(OperatorStep.UPDATE, service.id, service, get_spec_time(service))
        yield update._replace(is_certain=service.ready is not False)
