"""Decides whether the tag of the operator's image may be taken for its release of KubeRay.

A vendor or a company that builds its own image also numbers it in its own way. A tag such as "2025.03.1" is no release
at all. A tag such as "1.0.0" could be one, but the labels of the work queue may show that it is not: they changed in
KubeRay 1.3, and again in 1.7. A missing series proves nothing, since a store may have dropped it.
"""

from advisor.knowledge.versions import KubeRayVersion, find_controller, is_plausible_tag, lookup_or_oldest
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.signal import Window
from advisor.signals.samples.newest import list_newest


def is_misleading_tag(tag: str | None, store: SeriesStore, window: Window) -> bool:
    """Whether a tag names a release that the operator cannot have had at the end of a window."""
    if not is_plausible_tag(tag):
        return True
    release = lookup_or_oldest(tag)
    if release is None:
        return False
    # Only the newest series count, since those from before an upgrade are of another release.
    depths = list_newest(filter(_is_of_ray_clusters, store.get("workqueue_depth")), window)
    return bool(depths) and not any(_can_expose(release, depth) for depth in depths)


def _is_of_ray_clusters(depth: Series) -> bool:
    return find_controller(depth.labels.get("name", "")) == "raycluster"


def _can_expose(release: KubeRayVersion, depth: Series) -> bool:
    has_same_controller_label = ("controller" in depth.labels) == ("controller" in release.depth_labels)
    has_same_queue = bool(depth.labels.get("priority")) == release.has_priority_queue
    return has_same_controller_label and has_same_queue
