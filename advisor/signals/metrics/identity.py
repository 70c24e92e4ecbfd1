"""What the series say about which operator they are from, and which release."""

from collections.abc import Sequence

from advisor.knowledge.openshift_ai import list_added_controllers
from advisor.knowledge.recognition import SeenOperator
from advisor.knowledge.versions import KubeRayVersion, infer_releases
from advisor.model.inputs.source_data import PROGRAM_SERIES, SeriesStore
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.samples.instances import LEASE, is_foreign

_OPERATOR_LABELS = frozenset({"container", "job", "namespace", "pod", "service"})


def observe_operator(store: SeriesStore, controllers: Sequence[str]) -> SeenOperator:
    """Return the signs of a profile in the operator's own series."""
    labels: dict[str, set[str]] = {}
    for series in store:
        if not is_foreign(series.name):
            for label in _OPERATOR_LABELS & series.labels.keys():
                labels.setdefault(label, set()).add(series.labels[label])
    return SeenOperator(
        controllers=controllers,
        leases={series.labels.get("name", "") for series in store.get(LEASE)},
        series=store.names() - {PROGRAM_SERIES},
        labels=labels,
        typical_series=next((series.labels.get("series") for series in store.get(PROGRAM_SERIES)), None),
    )


def list_compatible_releases(store: SeriesStore, controllers: Sequence[ControllerSeries]) -> tuple[KubeRayVersion, ...]:
    """Return the KubeRay releases that are compatible with the observed series."""
    if not controllers:
        return ()
    queue = store.get("workqueue_adds_total")
    names = {controller.name for controller in controllers}
    return infer_releases(
        series=store.names(),
        depth_priorities={priority for controller in controllers for priority in controller.depths} or None,
        queue_has_controller_label=any("controller" in series.labels for series in queue) if queue else None,
        controllers=names.difference(list_added_controllers(names)),
    )
