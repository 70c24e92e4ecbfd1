"""Decides whether the tag of the operator's image may be taken for its release of KubeRay.

A vendor or a company that builds its own image also numbers it in its own way. A tag such as "2025.03.1" is no release
at all. A tag such as "1.0.0" could be one, but the labels of the work queue may show that it is not: they changed in
KubeRay 1.3, and again in 1.7. A missing series proves nothing, since a store may have dropped it.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from advisor.knowledge.versions import KubeRayVersion, find_controller, is_plausible_tag, lookup_or_oldest
from advisor.model.inputs.source_data import SeriesStore
from advisor.model.signal import Window
from advisor.signals.samples.newest import list_newest

QUEUE_DEPTH: Final = "workqueue_depth"


def is_misleading_tag(tag: str | None, store: SeriesStore, window: Window) -> bool:
    """Whether a tag names a release that the operator cannot have had at the end of a window."""
    # Only the newest series count, since those from before an upgrade are of another release.
    depths = list_newest((depth for depth in store.get(QUEUE_DEPTH) if is_cluster_queue(depth.labels)), window)
    return is_misleading_for_queue(tag, [depth.labels for depth in depths])


def is_misleading_for_queue(tag: str | None, depth_labels: Sequence[Mapping[str, str]]) -> bool:
    """Whether a tag names a release that an operator cannot have, given the labels of its queue of RayClusters."""
    if not is_plausible_tag(tag):
        return True
    release = lookup_or_oldest(tag)
    if release is None or not depth_labels:
        return False
    return not any(_can_expose(release, labels) for labels in depth_labels)


def is_cluster_queue(labels: Mapping[str, str]) -> bool:
    """Whether a series of a work queue is that of RayClusters, which every release has."""
    return find_controller(labels.get("name", "")) == "raycluster"


def _can_expose(release: KubeRayVersion, labels: Mapping[str, str]) -> bool:
    has_same_controller_label = ("controller" in labels) == ("controller" in release.depth_labels)
    has_same_queue = bool(labels.get("priority")) == release.has_priority_queue
    return has_same_controller_label and has_same_queue
