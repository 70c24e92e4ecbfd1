"""Two reports with their figures by name, and the load of both."""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from advisor.analysis.options import ComparisonRules
from advisor.diagnosis.leading import get_measured_period
from advisor.knowledge.versions import lookup
from advisor.model.report import Report
from advisor.model.results.comparison import LoadMeasure
from advisor.model.signal import Unit, divide
from advisor.model.signals import EpisodeKind

_DEFAULT_REASON = "not among its figures"
_MAX_LOGARITHM = 600.0
"""Keeps the exponential finite."""


def log_ratio(before: float | None, after: float | None) -> float | None:
    """Return log(after / before); swapping the sides changes only its sign."""
    if not before or not after:
        return None
    return limit_logarithm(math.log(after) - math.log(before))


def limit_logarithm(logarithm: float) -> float:
    """Limit a logarithm to the range in which its exponential is finite."""
    return max(-_MAX_LOGARITHM, min(_MAX_LOGARITHM, logarithm))


@dataclass(frozen=True)
class ReportFigures:
    """The figures of a report, by name."""

    report: Report

    def figure(self, name: str) -> float | None:
        """Return a figure's value; None if it is unknown or negative."""
        figure = self.report.figures.get(name)
        return figure.value if figure is not None and 0.0 <= figure.value < math.inf else None

    def get_missing_reason(self, name: str) -> str:
        """Return why a figure is missing."""
        return next((figure.reason for figure in self.report.missing if figure.name == name), "") or _DEFAULT_REASON

    def controllers(self, field: str) -> dict[str, float]:
        """Return a figure of every controller that has it."""
        values = {}
        for name in self.report.figures:
            value = self.figure(name) if name.startswith("controllers.") and name.endswith(f".{field}") else None
            if value is not None:
                values[name.removeprefix("controllers.").removesuffix(f".{field}")] = value
        return values

    def total(self, field: str) -> float | None:
        """Return the sum of a figure over all controllers; None if none has it."""
        values = self.controllers(field).values()
        total = sum(values)
        return total if values and math.isfinite(total) else None

    @cached_property
    def seconds(self) -> float:
        """Length of the verdict's episode; zero if there is none."""
        period = get_measured_period(self.report)
        return 0.0 if period is None else max(0.0, period.episode.window.seconds)

    @property
    def kind(self) -> EpisodeKind:
        """Kind of the verdict's episode; quiet if there is none."""
        period = get_measured_period(self.report)
        return EpisodeKind.QUIET if period is None else period.episode.kind

    @cached_property
    def reconciles(self) -> float | None:
        """Reconciles of all controllers: counted, or computed from their rate."""
        counted = self.total("reconciles")
        rate = self.total("reconciles_per_second")
        return counted if counted is not None or rate is None else rate * self.seconds

    @cached_property
    def pods(self) -> float | None:
        """Number of Pods created."""
        return self.figure("demand.pods_created")

    @cached_property
    def clusters(self) -> float | None:
        """Number of clusters created."""
        return self.figure("demand.clusters_created")

    @cached_property
    def queue(self) -> str:
        """``priority``, ``classic``, or "" if neither figures nor version show it."""
        depths = [name.partition(".depth_by_priority.")[2] for name in self.report.figures]
        priorities = {depth.partition(".")[0] for depth in depths if depth}
        if priorities:
            return "classic" if priorities == {"none"} else "priority"
        release = lookup(self.report.settings.version)
        return release.queue if release is not None else ""


@dataclass(frozen=True)
class ReportPair:
    """Both reports, and the controller to compare."""

    before: ReportFigures
    after: ReportFigures

    @property
    def sides(self) -> tuple[tuple[str, ReportFigures], ...]:
        """Both reports with their names in a sentence."""
        return ("before", self.before), ("after", self.after)

    @cached_property
    def controller(self) -> str:
        """Return the controller with the longest waits on both sides, or else with the most work."""
        waited, worked = self._add_up("waiting_key_seconds"), self._add_up("busy_worker_seconds")
        names = sorted({*waited, *worked})
        return max(names, key=lambda name: (waited.get(name, 0.0), worked.get(name, 0.0)), default="raycluster")

    def _add_up(self, field: str) -> dict[str, float]:
        """Return a figure of each controller, summed over both sides."""
        before, after = self.before.controllers(field), self.after.controllers(field)
        return {name: before.get(name, 0.0) + after.get(name, 0.0) for name in (*before, *after)}

    def both(self, name: str) -> bool:
        """Return whether both sides know a figure."""
        return self.before.figure(name) is not None and self.after.figure(name) is not None


@dataclass(frozen=True)
class LoadComparison:
    """The load of both sides.

    ``amount``, ``clusters`` and ``pods_per_cluster`` are logarithms of after / before. ``by_pods`` says that both
    sides created Pods, so that waits can be given per Pod. ``reconciles_only`` says that ``amount`` counts
    reconciles, which are partly a result. ``paced`` says that work arrived over time on both sides.
    """

    measures: tuple[LoadMeasure, ...]
    alike: bool
    known: bool
    amount: float
    clusters: float
    pods_per_cluster: float
    by_pods: bool
    reconciles_only: bool
    paced: bool


def compare_load(pair: ReportPair, rules: ComparisonRules) -> LoadComparison:
    """Measure the load by its objects if both sides know them, else by reconciles."""
    paced = _is_paced(pair.before, pair.controller, rules) and _is_paced(pair.after, pair.controller, rules)
    measures = tuple(_measures(pair, rules, paced=paced))
    judged = [measure for measure in measures if measure.alike is not None]
    logs = {measure.name: log_ratio(measure.before, measure.after) for measure in judged}
    pods, clusters, reconciles = (logs.get(name) for name in ("pods_created", "clusters_created", "reconciles"))
    objects = clusters if pods is None else pods
    return LoadComparison(
        measures=measures,
        alike=all(measure.alike for measure in judged),
        known=bool(judged),
        amount=(reconciles if objects is None else objects) or 0.0,
        clusters=clusters or 0.0,
        pods_per_cluster=logs.get("pods_per_cluster") or 0.0,
        by_pods=pods is not None,
        reconciles_only=objects is None,
        paced=paced,
    )


def _is_paced(view: ReportFigures, controller: str, rules: ComparisonRules) -> bool:
    """Whether work arrived over time: the queue never held more than a small part of it."""
    share = divide(view.figure(f"controllers.{controller}.depth_peak"), view.reconciles)
    return view.seconds > 0 and share is not None and share <= rules.paced_depth_ratio


def _measures(pair: ReportPair, rules: ComparisonRules, *, paced: bool) -> Iterator[LoadMeasure]:
    """Yield each measure of the load; one without a factor is shown, but not judged."""
    before, after = pair.before, pair.after
    seconds = (before.seconds, after.seconds) if paced else None

    clusters = (before.clusters, after.clusters)
    clusters_factor = rules.load_factor if _has_enough(clusters, rules) else None
    yield _measure("clusters_created", "clusters created", clusters, clusters_factor, seconds)

    pods = (before.pods, after.pods)
    pods_factor = rules.load_factor if _has_enough(pods, rules) else None
    yield _measure("pods_created", "Pods created", pods, pods_factor, seconds)

    sizes = (divide(before.pods, before.clusters), divide(after.pods, after.clusters))
    sizes_factor = None if None in sizes else clusters_factor
    yield _measure("pods_per_cluster", "Pods per cluster created", sizes, sizes_factor, None)

    # Reconciles are partly a result of the settings, so they count only where objects do not.
    reconciles = (before.reconciles, after.reconciles)
    do_objects_count = clusters_factor is not None or pods_factor is not None
    do_reconciles_count = not do_objects_count and _has_enough(reconciles, rules)
    reconciles_factor = rules.reconciles_factor if do_reconciles_count else None
    yield _measure("reconciles", "reconciles", reconciles, reconciles_factor, seconds)


def _measure(
    name: str,
    title: str,
    values: tuple[float | None, float | None],
    factor: float | None,
    seconds: tuple[float, float] | None,
) -> LoadMeasure:
    """Compare a measure, per second if durations are given; without a factor it is not judged."""
    before, after = values if seconds is None else (divide(values[0], seconds[0]), divide(values[1], seconds[1]))
    shift = log_ratio(before, after)
    return LoadMeasure(
        name=name,
        title=title if seconds is None else f"{title} per second",
        unit=(Unit.COUNT if seconds is None else Unit.PER_SECOND).value,
        before=before,
        after=after,
        ratio=divide(after, before),
        # The margin keeps a ratio of exactly the factor alike despite rounding.
        alike=None if factor is None else shift is not None and abs(shift) < math.log(factor) + 1e-9,
    )


def _has_enough(values: tuple[float | None, float | None], rules: ComparisonRules) -> bool:
    """Return whether both sides know the amount, and it is above noise on at least one."""
    before, after = values
    return before is not None and after is not None and max(before, after) >= rules.fewest_counted
