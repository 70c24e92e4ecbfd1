"""Finds the finished loads in an observation: its incidents, its bursts, and its ordinary work.

A platform with running jobs is never idle, and a burst that is served in time hardly shows in the queues. So these
loads have windows of their own, and are not the episodes of a report.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from random import Random
from statistics import median
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.loads.load import Load, make_load
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.operating_points import list_points
from advisor.analysis.options import Options
from advisor.delay.measure import CALM_SECONDS, MIN_OBSERVED_SECONDS, Measure
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis, diagnose, rule_for
from advisor.diagnosis.incidents import explain_incidents
from advisor.model.advice import HardLoad, LoadKind, Occurrence
from advisor.model.finding import FindingCode
from advisor.model.incident import Incident, Request, RequestKind
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.observations import Observations
from advisor.signals.operator_signals import OperatorSignals
from advisor.signals.requests.estimate import list_observed
from advisor.signals.samples.curves import select_scrapes
from advisor.signals.settings import get_known_values

LASTING_SECONDS: Final = 600.0
"""An incident of this length is a load without its begin or its end. A shorter one fits whole into the 15 minutes
that a sidecar holds, with the calm time that ends it."""
_MAX_NAMED: Final = 3
_REQUEST_KINDS: Final = {
    RequestKind.RAYJOB: LoadKind.RAYJOBS,
    RequestKind.RAYSERVICE: LoadKind.RAYSERVICES,
    RequestKind.RAYCLUSTER: LoadKind.RAYCLUSTERS,
    RequestKind.SCALE_UP: LoadKind.PODS,
}
_OBJECT_KINDS: Final = {
    "RayJob": LoadKind.RAYJOBS,
    "RayService": LoadKind.RAYSERVICES,
    "RayCluster": LoadKind.RAYCLUSTERS,
}
_MAX_CREATIONS_PER_OBJECT: Final = 100.0
"""With more for each new object, a burst is one of Pods."""
_CAUSE_KINDS: Final = {
    FindingCode.EXTERNAL_CALL_SLOW: LoadKind.HELD_WORKERS,
    FindingCode.HOT_KEY: LoadKind.HELD_WORKERS,
    FindingCode.API_SERVER_SLOW: LoadKind.SLOW_API_SERVER,
}


class Seen(msgspec.Struct, frozen=True, kw_only=True):
    """The Unix times up to which earlier analyses have taken the loads of each sort."""

    incidents: float = 0.0
    bursts: float = 0.0
    ordinary: float = 0.0

    def skip_to(self, time: float) -> "Seen":
        """Return the times with which no load before a Unix time is taken any more."""
        return Seen(
            incidents=max(self.incidents, time), bursts=max(self.bursts, time), ordinary=max(self.ordinary, time)
        )


@dataclass(frozen=True, slots=True)
class Sighting:
    """One occurrence of a load, and the data that shows it."""

    load: HardLoad
    finder: "LoadFinder"

    @property
    def window(self) -> Window:
        """When it was."""
        return Window(self.load.occurrences[0].since, self.load.occurrences[0].until)


class LoadFinder:
    """Finds the loads of one observation, from before and after its rollouts."""

    def __init__(self, loaded: LoadedInput, options: Options) -> None:
        assert isinstance(loaded.observed, Observations)
        self._loaded = loaded
        self._observed = loaded.observed
        self._whole = loaded.info.window
        self._options = options
        self._creations = self._observed.read_creations()
        self.measure: Measure | None = self._observed.measure_delay(options.objective)
        self._incidents = () if self.measure is None else self.measure.find_incidents()

    def list_sightings(self, seen: Seen, *, is_calm: bool = False) -> tuple[list[Sighting], Seen]:
        """Return the finished loads that are new, in order of time, and up to when all are seen now.

        ``is_calm`` says that the last incident is over, which a report may know before the measure does.
        """
        if self.measure is None:
            return [], seen
        incidents = [incident for incident in self._incidents if self._can_size(incident, is_calm=is_calm)]
        incidents = [incident for incident in incidents if not is_seen(incident, seen)]
        bursts = [burst for burst in self._bursts if burst.start >= seen.bursts and self._is_whole_and_timely(burst)]
        ordinary = self._find_ordinary(seen.ordinary)
        loads = [
            *filter(None, map(self._describe_incident, incidents)),
            *map(self._describe_timely_burst, bursts),
            *filter(None, map(self._describe_ordinary, ordinary)),
        ]
        now_seen = Seen(
            incidents=max((seen.incidents, *(incident.last_late for incident in incidents))),
            bursts=max((seen.bursts, *(burst.end for burst in bursts))),
            ordinary=max((seen.ordinary, *(window.end for window in ordinary))),
        )
        return sorted((Sighting(load, self) for load in loads), key=lambda found: found.window.start), now_seen

    def make_model(self, window: Window) -> tuple[Load, OperatorSignals]:
        """Return a load as the choice of settings needs it, which takes a calibration, and its signals."""
        diagnosis = self._diagnose(window)
        # Its last objects become ready after it, unless another process takes them over.
        restarts = (start for start in self._observed.starts if start >= window.end)
        around = Window(window.start, min((window.end + CALM_SECONDS, self._whole.end, *restarts)))
        points = (measured.point for measured in list_points(self._loaded.operator, self._loaded, around))
        policy, requests = self._options.policy, self._observed.requests
        return make_load(diagnosis, policy, points=points, requests=requests, random=Random), diagnosis.case.signals

    def _can_size(self, incident: Incident, *, is_calm: bool) -> bool:
        """Whether the data has all of an incident, or enough of a lasting one."""
        has_begin = incident.since > self._whole.start + self._observed.usual_pause_seconds
        is_over = incident.until is not None or is_calm
        return (has_begin and is_over) or self._whole.overlap(incident.since, incident.last_late) >= LASTING_SECONDS

    def _is_whole_and_timely(self, burst: Window) -> bool:
        is_whole = self._whole.start < burst.start and burst.end + CALM_SECONDS <= self._whole.end
        return is_whole and not any(burst.overlap(*bounds) for bounds in self._troubles)

    @cached_property
    def _bursts(self) -> list[Window]:
        return self._creations.list_bursts()

    @cached_property
    def _troubles(self) -> list[tuple[float, float]]:
        """Begin and end of each incident, and of the scrapes around each start of the operator."""
        incidents = ((incident.since, incident.last_late) for incident in self._incidents)
        pause_seconds = self._observed.usual_pause_seconds
        return [*incidents, *((start - pause_seconds, start + pause_seconds) for start in self._observed.starts)]

    def _find_ordinary(self, since: float) -> list[Window]:
        """Return the five minutes with most creations that are apart from all bursts, troubles and gaps, if any are."""
        free, reached = list[Window](), max(since, self._whole.start)
        bursts = ((burst.start, burst.end) for burst in self._bursts)
        gaps = ((before.end, after.start) for before, after in pairwise(list_observed(self._observed.scrapes)))
        taken = sorted((*self._troubles, *bursts, *gaps))
        for start, end in (*taken, (self._whole.end - CALM_SECONDS, self._whole.end)):
            while reached + MIN_OBSERVED_SECONDS <= start:
                free.append(Window(reached, reached + MIN_OBSERVED_SECONDS))
                reached += MIN_OBSERVED_SECONDS
            reached = max(reached, end + CALM_SECONDS)
        return sorted(free, key=self._creations.count)[-1:]

    def _describe_incident(self, incident: Incident) -> HardLoad | None:
        """Return the load behind an incident; None for an outage, and whatever else no setting helps."""
        window = self._find_running_part(incident)
        if window is None:
            return None
        diagnosis = self._diagnose(window)
        (explained,), _ = explain_incidents((incident,), (diagnosis,), self._loaded.reasons)
        cause = explained.incident.cause
        is_failure = explained.reason is not None or (cause is not None and rule_for(cause).is_about_stuck_objects)
        model, is_burst = make_load(diagnosis, self._options.policy), bool(self._creations.count_excess(window))
        # The figures of a short burst may prove no shortage, which its simulation then finds.
        workers = model.rulings.concurrency
        if is_failure or not (model.can_size or workers.lower_value or (is_burst and workers.may_help)):
            return None
        occurrence = self._make_occurrence(window, incident)
        if is_burst:
            return replace(self._describe_burst(window, occurrence), cause=cause)
        kind = _CAUSE_KINDS.get(cause, LoadKind.STEADY) if cause is not None else LoadKind.STEADY
        kind = LoadKind.HELD_WORKERS if explained.incident.holders else kind
        return HardLoad(kind=kind, size=_count_in_work(diagnosis.case), cause=cause, occurrences=(occurrence,))

    def _find_running_part(self, incident: Incident) -> Window | None:
        """Return the longest part of an incident with one process; None if that was mostly down or starting."""
        scrapes = self._observed.scrapes
        first = scrapes[max(0, bisect_right(scrapes, incident.since) - 1)]
        last = scrapes[min(len(scrapes) - 1, bisect_left(scrapes, incident.last_late))]
        # The first and the last requests of a burst may be in time.
        for burst in [burst for burst in self._bursts if burst.overlap(first, last)]:
            first, last = min(first, burst.start), max(last, burst.end)
        restarts = (start for start in self._observed.starts if first < start < last)
        part = max((Window(*bounds) for bounds in pairwise((first, *restarts, last))), key=lambda part: part.seconds)
        stopped_seconds = sum(part.overlap(stop.start, stop.end) for stop in self._stops)
        times = select_scrapes(scrapes, part)
        return Window(times[0], times[-1]) if times[1:] and 2.0 * stopped_seconds < part.seconds else None

    @cached_property
    def _stops(self) -> list[Window]:
        """The times in which the operator was down, or worked through its initial list."""
        incidents = [Window(incident.since, incident.last_late) for incident in self._incidents]
        episodes = self._observed.episodes(self._options.cut_rules, incidents)
        return [episode.window for episode in episodes if episode.is_outage or episode.kind is EpisodeKind.STARTUP]

    def _describe_timely_burst(self, window: Window) -> HardLoad:
        return self._describe_burst(window, self._make_occurrence(window))

    def _describe_burst(self, window: Window, occurrence: Occurrence) -> HardLoad:
        size = self._creations.count_excess(window)
        kind, count = self._count_requested(window) or self._count_new(window, size)
        return HardLoad(kind=kind, size=round(size), object_count=count, occurrences=(occurrence,))

    def _count_requested(self, window: Window) -> tuple[LoadKind, int] | None:
        """Return the kind of request that brought most work, and its objects or Pods; None without requests."""
        work, counts = Counter[LoadKind](), Counter[LoadKind]()
        for request in self._list_requests(window):
            if (kind := _REQUEST_KINDS.get(request.kind)) is not None:
                work[kind] += 1 + request.pod_count
                counts[kind] += request.pod_count if kind is LoadKind.PODS else 1
        return next(((kind, counts[kind]) for kind, _ in work.most_common(1)), None)

    def _count_new(self, window: Window, creations: float) -> tuple[LoadKind, int | None]:
        """Return the kind of object that a burst brought, and their number, by the series that count objects."""
        counts = self._observed.count_new_objects(window)
        # Each RayJob and RayService brings a RayCluster.
        counts["RayCluster"] -= counts["RayJob"] + counts["RayService"]
        name = max(counts, key=counts.__getitem__)
        if counts[name] * _MAX_CREATIONS_PER_OBJECT < creations:
            return LoadKind.PODS, None
        return _OBJECT_KINDS[name], round(counts[name])

    def _describe_ordinary(self, window: Window) -> HardLoad | None:
        """Return the ordinary work of a window; None if the operator was idle."""
        times = select_scrapes(self._observed.scrapes, window)
        if not times[1:]:
            return None
        case = self._make_case(Window(times[0], times[-1]))
        if case.busy_workers < self._options.cut_rules.busy_workers:
            return None
        occurrence = self._make_occurrence(case.episode.window)
        return HardLoad(kind=LoadKind.STEADY, size=_count_in_work(case), occurrences=(occurrence,))

    def _make_occurrence(self, window: Window, incident: Incident | None = None) -> Occurrence:
        delays = [request.get_delay_seconds(self._whole.end) for request in self._list_requests(window)]
        estimate = None if incident is None else incident.delay_seconds
        return Occurrence(
            since=window.start,
            until=window.end,
            settings=get_known_values(self._observed.settings(window)),
            is_late=incident is not None,
            delay_seconds=round(median(delays), 3) if delays else estimate,
        )

    def _list_requests(self, window: Window) -> Iterator[Request]:
        """Yield the requests that were made in a window."""
        for request in self._observed.requests:
            if (turns := request.list_turns(self._whole.end)) and turns[0][0] in window:
                yield request

    def _diagnose(self, window: Window) -> Diagnosis:
        return diagnose(self._make_case(window))

    def _make_case(self, window: Window) -> Case:
        episode = Episode(EpisodeKind.LOAD, window, "one of the hardest loads")
        scrape_count, thresholds = len(self._observed.scrapes), self._options.thresholds
        return Case(self._observed.signals(window), self._everything, episode, scrape_count, thresholds)

    @cached_property
    def _everything(self) -> OperatorSignals:
        return self._observed.signals(self._whole)


def is_seen(incident: Incident, seen: Seen) -> bool:
    """Whether an earlier analysis has taken an incident, and it has not gone on since."""
    return incident.last_late < seen.incidents + CALM_SECONDS


def name_busiest(load: HardLoad, signals: OperatorSignals) -> HardLoad:
    """Return a load with the keys and namespaces that kept the workers busiest."""
    return replace(load, keys=signals.keys[:_MAX_NAMED], namespaces=signals.namespaces[:_MAX_NAMED])


def _count_in_work(case: Case) -> float:
    """Return the mean number of objects that are reconciled or wait for a worker."""
    return round(case.worker_bound_seconds / case.episode.window.seconds, 3)
