"""Several copies of one process's series in a store, and several operators that share its labels.

Each Prometheus of an HA pair scrapes every target and writes it with a label of its own, such as ``prometheus_replica``
(prometheus-operator, Documentation/high-availability.md). A store keeps both, so sums count everything twice.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import combinations
from typing import Final

from advisor.errors import UnknownNameError
from advisor.model.inputs.source_data import Series
from advisor.signals.samples.instances import get_instance
from advisor.sources.prometheus.http.query_result import SeriesKey, make_series_key
from advisor.sources.prometheus.promql import Matcher

COMPARED: Final = ("process_cpu_seconds_total", "process_start_time_seconds")
"""Series that every scrape of a process has, and that no two processes have in common."""
TARGET_LABELS: Final = frozenset({"container", "endpoint", "instance", "node", "pod", "pod_template_hash", "uid"})
"""Labels that differ between the Pods of one operator."""
_COMPARISONS: Final = 200
_MAJORITY: Final = 0.5

Values = tuple[str, ...]
"""A copy's values of the labels that distinguish copies; "" for a missing label."""


def find_copy_labels(found: Iterable[Mapping[str, str]], own: Iterable[str]) -> tuple[str, ...]:
    """Return the labels that differ between series of the same metric and target.

    Args:
        found: labels of series, with their names.
        own: labels that the process itself gives to these series.
    """
    kept = (*own, "__name__", "pod")
    by_target: dict[Values, list[Mapping[str, str]]] = {}
    for labels in found:
        key = (get_instance(labels), *(labels.get(label, "") for label in kept))
        by_target.setdefault(key, []).append(labels)
    differing = {
        label
        for members in by_target.values()
        for label in {label for labels in members for label in labels}
        if len({labels.get(label, "") for labels in members}) > 1
    }
    return tuple(sorted(differing))


@dataclass(frozen=True, slots=True)
class Copies:
    """The copy to read of each process, by the values of ``labels``."""

    labels: tuple[str, ...] = ()
    chosen: frozenset[Values] = frozenset()
    others: frozenset[Values] = frozenset()

    def matchers(self) -> tuple[Matcher, ...]:
        """Return matchers for the chosen copies; with several labels they may select others too."""
        if not self.others:
            return ()
        columns = zip(self.labels, zip(*sorted(self.chosen), strict=True), strict=True)
        return tuple(Matcher.one_of(label, sorted(set(values))) for label, values in columns)

    def select(self, found: Iterable[Series]) -> list[Series]:
        """Return one copy of each series: the chosen one, or else the longest."""
        if not self.others:
            return list(found)
        copies: dict[SeriesKey, list[Series]] = {}
        for series in found:
            rest = {label: value for label, value in series.labels.items() if label not in self.labels}
            copies.setdefault(make_series_key(series.name, rest), []).append(series)
        selected: list[Series] = []
        for group in copies.values():
            chosen = [series for series in group if get_values(series.labels, self.labels) in self.chosen]
            selected += chosen or [max(group, key=len)]
        return selected

    def describe(self) -> str:
        """Describe the choice for the report."""
        taken, left = (" and ".join(map(self._format, sorted(values))) for values in (self.chosen, self.others))
        return (
            "the store has the operator's series several times, as an HA pair of Prometheus writes them: "
            f"those with {taken} are read, which have the fewest gaps, and those with {left} are left out"
        )

    def _format(self, values: Values) -> str:
        return " ".join(f'{label}="{value}"' for label, value in zip(self.labels, values, strict=True))


def get_values(labels: Mapping[str, str], wanted: Iterable[str]) -> Values:
    """Return the values of some labels, "" for missing ones."""
    return tuple(labels.get(label, "") for label in wanted)


def choose_copies(found: Iterable[Series], labels: tuple[str, ...], slack: float, where: str) -> Copies:
    """Choose one copy of each process: the one with most samples.

    Args:
        found: the series in ``COMPARED``, of all copies.
        labels: labels that may distinguish copies.
        slack: seconds by which samples of two copies may differ in age.
        where: store and operator, for errors.

    Raises:
        UnknownNameError: the series belong to different processes, and so to different operators.
    """
    sets: dict[Values, dict[Values, Series]] = {}
    for series in found:
        target = (series.name, get_instance(series.labels), series.labels.get("pod", ""))
        sets.setdefault(get_values(series.labels, labels), {})[target] = series
    groups: list[list[Values]] = []
    conflict: tuple[list[Values], list[Values]] | None = None
    for values in sorted(sets, key=lambda values: (-sum(map(len, sets[values].values())), values)):
        same = [_is_same_process(sets[group[0]], sets[values], slack) for group in groups]
        if True in same:
            groups[same.index(True)].append(values)
            continue
        groups.append([values])
        if False in same:
            conflict = groups[same.index(False)], groups[-1]
    if conflict is not None:
        differing = [place for place in range(len(labels)) if len({group[0][place] for group in conflict}) > 1]
        # Within an operator's copies the label that identifies it does not change.
        fixed = [
            place for place in differing if all(len({values[place] for values in group}) == 1 for group in conflict)
        ]
        place = (fixed or differing)[0]
        raise _make_ambiguity_error(labels[place], (group[0][place] for group in conflict), where)
    return Copies(
        labels, frozenset(group[0] for group in groups), frozenset(values for group in groups for values in group[1:])
    )


def _is_same_process(first: Mapping[Values, Series], second: Mapping[Values, Series], slack: float) -> bool | None:
    """Return whether two sets of series are of the same processes; None if they have no common time."""
    shares = [_compare(first[target], second[target], slack) for target in first.keys() & second.keys()]
    known = [share for share in shares if share is not None]
    return min(known) > _MAJORITY if known else None


def _compare(reference: Series, other: Series, slack: float) -> float | None:
    """Return the share of the values of ``other`` that lie within the nearby values of ``reference``.

    None if ``reference`` has no samples near most of the samples of ``other``.
    """
    compared = range(0, len(other), max(1, len(other) // _COMPARISONS))
    agreeing = []
    for index in compared:
        time, value = other.times[index], other.values[index]
        around = reference.values[
            bisect_left(reference.times, time - slack) : bisect_right(reference.times, time + slack)
        ]
        if around:
            agreeing.append(min(around) <= value <= max(around))
    return sum(agreeing) / len(agreeing) if len(agreeing) > _MAJORITY * len(compared) else None


def check_leaders(found: Iterable[Series], longest: float, where: str, *, may_share: bool) -> str:
    """Check that no two processes run the same controller at the same time.

    Args:
        found: series that only a leading process has.
        longest: seconds for which a replaced process may still be scraped beside its successor.
        where: store and operator, for errors.
        may_share: whether Pods of one operator may share the work; KubeRay's do not.

    Returns:
        A note on Pods that share the work; "" if none do.

    Raises:
        UnknownNameError: they are two operators that have the same cluster, namespace and job.
    """
    leaders = {
        (series.labels.get("controller"), get_instance(series.labels), series.labels.get("pod")): series
        for series in found
    }
    for first, second in combinations(leaders.values(), 2):
        common = min(first.times[-1], second.times[-1]) - max(first.times[0], second.times[0])
        if common <= longest or first.labels.get("controller") != second.labels.get("controller"):
            continue
        differing = {name for name, _ in first.labels.items() ^ second.labels.items()}
        label = min(differing, key=lambda label: (label in TARGET_LABELS, label != "pod", label))
        error = _make_ambiguity_error(label, (leader.labels.get(label, "") for leader in (first, second)), where)
        if not may_share or label not in TARGET_LABELS:
            raise error
        return f"several Pods run the same controllers, and are read as one operator ({error.hint})"
    return ""


def _make_ambiguity_error(label: str, values: Iterable[str], where: str) -> UnknownNameError:
    ordered = sorted(values)
    return UnknownNameError(
        f"several operators have this cluster, namespace and job; the label {label} distinguishes them: "
        f"{', '.join(value or 'none' for value in ordered)}",
        where=where,
        hint=f"choose one with --match '{Matcher(label, '=', ordered[-1])}'",
    )
