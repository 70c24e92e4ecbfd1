"""Release and settings of the operator's Pods, from the series that a sidecar exports about them.

The sidecar and the operator are scraped at different times, and two Pods exist during a rollout. So the values are
chosen by the name of the Pod that reconciles, not by their time: all of them then change together with its workers.
"""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple, TypeVar

from advisor.knowledge.versions import lookup, parse_release
from advisor.model.inputs.change import Rollout, list_value_changes
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.setting_table import RESOURCE_LIMITS, SettingName
from advisor.model.signal import Window
from advisor.signals.metrics.image_tags import is_misleading_tag
from advisor.signals.samples.newest import list_newest
from advisor.signals.samples.series_names import OPERATOR_INFO, OPERATOR_POD_LABEL, OPERATOR_SETTING

NO_LIMIT: Final = 0.0
"""The CPU limit of a container that is known to have none."""
_WORKERS: Final = "controller_runtime_max_concurrent_reconciles"
"""A series that only the leader has."""
_T = TypeVar("_T")


class PodValues(NamedTuple):
    """What a Pod runs with: its release, None for a tag that is none, and the known settings by their names."""

    version: str | None
    values: dict[str, float]


class PodSettings:
    """The settings of the operator's Pods over time."""

    def __init__(self, store: SeriesStore) -> None:
        self._store = store
        self._infos = store.get(OPERATOR_INFO)
        self._settings = store.get(OPERATOR_SETTING)
        self._workers = store.get(_WORKERS)

    def get(self, window: Window) -> PodValues:
        """Return the values at the end of a window; if it is open which Pod reconciles, those that all share."""
        pods = [self.read_pod(name, window.end) for name in self._find_pods(window)]
        if not pods:
            return PodValues(None, {})
        shared = {name: _get_shared(pod.values.get(name) for pod in pods) for name in pods[0].values}
        known = {name: value for name, value in shared.items() if value is not None}
        tag = _get_shared(pod.version for pod in pods)
        if is_misleading_tag(tag, self._store, window):
            return PodValues(None, _drop_defaults(known, tag))
        return PodValues(tag if parse_release(tag or "") is not None else None, known)

    def list_limit_changes(self) -> Iterator[Rollout]:
        """Yield each change of a limit within one Pod, with the time of the first sample that shows it."""
        for series in self._settings:
            if (setting := series.labels.get("setting", "")) in RESOURCE_LIMITS:
                yield from list_value_changes(setting, series.times, series.values)

    def _find_pods(self, window: Window) -> set[str]:
        """Return the Pod that last reconciled in a window, or else all that existed at its end."""
        known = {_get_pod(series) for series in self._infos}
        if not known:
            return known
        for series in list_newest(self._workers, window):
            # A sidecar that scrapes the Pods names each instance after its Pod.
            if (name := series.labels.get("pod") or series.labels.get("instance", "")) in known:
                return {name}
            if "pod" in series.labels:
                return set()  # it ran before the sidecar did
        return {_get_pod(series) for series in list_newest(self._infos, window)}

    def read_pod(self, name: str, time: float) -> PodValues:
        """Return what one Pod ran with at a time. Its version is the tag of its image, whatever that is."""
        tags = [series.labels.get("version") for series in _list_nearest(self._infos, name, time)]
        values = {
            series.labels.get("setting", ""): series.values[max(0, series.index_at(time))]
            for series in _list_nearest(self._settings, name, time)
        }
        if SettingName.MEMORY in values:  # the watcher exports all limits that are set
            values.setdefault(SettingName.CPU, NO_LIMIT)
        return PodValues(_get_shared(tags), values)


def _drop_defaults(values: dict[str, float], tag: str | None) -> dict[str, float]:
    """Return the values without those that the watcher may only have concluded from the image's tag."""
    release = lookup(tag)
    if release is None:
        return values
    defaults: dict[str, float] = {SettingName.QPS: release.default_qps, SettingName.BURST: release.default_burst}
    return {name: value for name, value in values.items() if value != defaults.get(name)}


def _get_pod(series: Series) -> str:
    return series.labels.get(OPERATOR_POD_LABEL, "")


def _list_nearest(members: Iterable[Series], pod: str, time: float) -> list[Series]:
    """Return a Pod's series of its last scrape up to a time; of any, if the sidecar saw it only later."""
    own = [series for series in members if _get_pod(series) == pod and len(series)]
    return list_newest(own, Window(0.0, time)) or own


def _get_shared(values: Iterable[_T | None]) -> _T | None:
    """Return the value that all have; None if they differ."""
    distinct = set(values)
    return distinct.pop() if len(distinct) == 1 else None
