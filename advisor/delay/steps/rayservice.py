"""The next steps of a RayService (rayservice_controller.go: Reconcile); those after its RayCluster depend on Serve."""

from collections.abc import Iterator
from typing import Final

from advisor.delay.state import Family
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import OperatorStep, Owed, get_details, get_spec_time, owe_cleanup, owe_start
from advisor.model.inputs.source_data import ObjectChange

_FINALIZER: Final = "ray.io/rayservice-finalizer"


def list_service_steps(service: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the next steps of a RayService, without those of its RayClusters."""
    details = get_details(service)
    has_live_cluster = any(cluster.deletion is None for cluster in family.list_clusters())
    if service.deletion is not None:
        if _FINALIZER in service.deletion.message:
            step = (
                OperatorStep.DELETE_CLUSTER
                if has_live_cluster
                else OperatorStep.WAIT
                if family.clusters
                else OperatorStep.REMOVE_FINALIZER
            )
            yield owe_cleanup(step, service, service.deletion.since)
    elif any(statement.reason == "InitializingTimeout" for statement in service.statements):
        return  # KubeRay has given it up
    elif details.is_suspended:
        if has_live_cluster and not details.cluster:
            yield owe_cleanup(OperatorStep.DELETE_CLUSTER, service, get_spec_time(service))
        elif has_live_cluster and _is_outdated(service) and behaviour.acknowledges_updates:
            yield owe_cleanup(OperatorStep.SUSPEND, service, get_spec_time(service))
    else:
        yield from _list_start(service, family, behaviour)


def _is_outdated(service: ObjectChange) -> bool:
    return service.observed is not None and service.observed < (service.generation or 0)


def _list_start(service: ObjectChange, family: Family, behaviour: Behaviour) -> Iterator[Owed]:
    details = get_details(service)
    if not details.cluster:
        if not family.clusters:  # otherwise it is only the watch of RayServices that is behind
            yield owe_start(OperatorStep.INITIALISE, service.id, service, get_spec_time(service))
    elif details.cluster not in family.clusters and family.selected is None:
        is_lost = service.ready and not details.is_upgrading
        yield owe_start(OperatorStep.CREATE_CLUSTER, service.id, service, None if is_lost else details.written_at)
    # Only releases that acknowledge updates have the condition Ready, which gives that time.
    elif _is_outdated(service) and (behaviour.acknowledges_updates or details.reached_at is not None):
        # KubeRay writes no status for a new generation alone, and renews that condition only while Serve runs.
        update = owe_start(OperatorStep.UPDATE, service.id, service, get_spec_time(service))
        yield update._replace(is_certain=service.ready is not False)
