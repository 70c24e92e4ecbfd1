"""Finds the loads in an observation: runs of late requests, bursts, other times with a queue, and the usual work.

A platform with running jobs is never idle, and a burst that is served in time hardly shows in the queues. So a load has
a window of its own, unless an episode of the report is about the same.
"""

import dataclasses
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from functools import cached_property
from itertools import accumulate, pairwise
from random import Random
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.loads.capacity import refine_writes
from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.rulings import has_queued, is_users_work
from advisor.advice.loads.server_capacity import is_outage
from advisor.analysis.diagnosing import Diagnosed, list_operating_points
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing.bursts import Bursts
from advisor.analysis.standing.outages import cut_request, find_outages
from advisor.delay.measure import CALM_SECONDS, MIN_OBSERVED_SECONDS, LateWait, Measure
from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis, diagnose, rule_for
from advisor.diagnosis.incidents import explain_incidents
from advisor.model.advice import HardLoad, LoadKind, Occurrence, Writes
from advisor.model.finding import FindingCode
from advisor.model.incident import Category, Incident, Request
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.observations import Observations
from advisor.signals.requests.estimate import list_observed
from advisor.signals.requests.loads import get_slow_seconds, is_late_load
from advisor.signals.samples.curves import select_scrapes
from advisor.signals.settings import get_known_values

LASTING_SECONDS: Final = 600.0
"""An incident of this length is a load without its begin or its end. A shorter one fits whole into the 15 minutes
that a sidecar holds, with the calm time that ends it."""
_HANDOVER_SECONDS: Final = 17.0
"""A new process may wait 15 s for the old one's lease, and asks for it every 2 s."""
_MIN_PASSES: Final = 2
"""A start passes the queue for its Pods, and again for its status."""
_MAX_NAMED: Final = 3
_CORE_SHARE: Final = 0.9
"""An episode with this share of a load's waiting stands for the load in the simulator."""
_MIN_LATE_COUNT: Final = 5
"""Fewer late requests are no load of their own, as long as all requests together meet the objective."""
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
    episodes: float = 0.0

    def skip_to(self, time: float) -> "Seen":
        """Return the times with which no load before a Unix time is taken any more."""
        return Seen(
            incidents=max(self.incidents, time),
            bursts=max(self.bursts, time),
            ordinary=max(self.ordinary, time),
            episodes=max(self.episodes, time),
        )


@dataclasses.dataclass(frozen=True, slots=True)
class Sighting:
    """One occurrence of a load, and the data that shows it."""

    load: HardLoad
    finder: "LoadFinder"
    is_provisional: bool = False  # whether a later analysis will take it whole
    # Whether writes failed. That is an outage and no load, unless its own parallel writes made them fail.
    has_failed: bool = False
    before_restart: Occurrence | None = None  # the part of its backlog that an earlier process served
    around: tuple[Writes, ...] = ()  # the writes before and after a burst, where there were enough

    @property
    def goes_on(self) -> bool:
        """Whether the data ends in it, so that its size is not known yet."""
        return self.is_provisional and self.finder.is_near_end(self.window)

    @property
    def window(self) -> Window:
        """When it was."""
        return Window(self.load.occurrences[0].since, self.load.occurrences[0].until)


class LoadFinder:
    """Finds the loads of one observation, from before and after its rollouts."""

    def __init__(self, loaded: LoadedInput, diagnosed: Diagnosed, options: Options, *, is_last: bool) -> None:
        """``is_last`` means that no later analysis follows, so that a part of a load is better than none."""
        assert isinstance(loaded.observed, Observations)
        self._loaded, self._observed, self._whole = loaded, loaded.observed, loaded.info.window
        self._diagnosed, self._options, self.is_last = diagnosed, options, is_last
        self._diagnoses = {diagnosis.case.episode.window: diagnosis for diagnosis in diagnosed.diagnoses}
        self._episodes = [diagnosis.case.episode for diagnosis in diagnosed.diagnoses]
        self._bursts = Bursts(self._observed)
        self._runs = [] if diagnosed.measure is None else _list_late_runs(diagnosed.measure)
        self._now = self._whole.end if diagnosed.measure is None else diagnosed.measure.now
        self.outages = find_outages(self._observed, diagnosed)
        self._loops = [loop for reason in loaded.reasons for loop in reason.loops]

    def list_sightings(self, seen: Seen) -> tuple[list[Sighting], Seen]:
        """Return the loads that are new, in order of time, and up to when all are seen now."""
        runs = [run for run in self._runs if self._can_size(run) and not self._is_seen(run, seen)]
        bursts = [burst for burst in self._own_bursts if burst.start >= seen.bursts]
        episodes = self._find_queued(max(seen.incidents, seen.bursts, seen.episodes))
        ordinary = self._find_ordinary(seen.ordinary)
        loads = [
            *map(self._describe, dict.fromkeys((*map(self._fit_to_episode, bursts), *episodes))),
            *map(self._describe_ordinary, ordinary),
        ]
        now_seen = Seen(
            incidents=max((seen.incidents, *(run.last_late for run in runs))),
            bursts=max((seen.bursts, *(burst.end for burst in bursts))),
            ordinary=max((seen.ordinary, *(window.end for window in ordinary))),
            episodes=max((seen.episodes, *(window.end for window in episodes))),
        )
        sightings = (*filter(None, map(self._sight_late, runs)), *map(self._sight, filter(None, loads)))
        return sorted(sightings, key=lambda sighting: sighting.window.start), now_seen

    def list_provisional(self, seen: Seen) -> list[Sighting]:
        """Return the late loads that no analysis has taken yet, as far as they have come."""
        sightings = (self._sight_late(run) for run in self._runs if not self._is_seen(run, seen))
        return [dataclasses.replace(sighting, is_provisional=True) for sighting in sightings if sighting]

    def is_near_end(self, window: Window) -> bool:
        """Whether a window ends with the last scrapes."""
        return window.end + self._observed.usual_pause_seconds >= self._whole.end

    def _sight(self, load: HardLoad) -> Sighting:
        since, until = load.worst.since, load.worst.until
        sides = (
            (Window(since - LASTING_SECONDS, since), Window(until, until + LASTING_SECONDS)) if load.is_burst else ()
        )
        return Sighting(load, self, around=tuple(filter(None, map(self._measure_writes, sides))))

    def _has_new_objects(self, window: Window) -> bool:
        return self._bursts.count_creations(window, self._list_requests(window)) > 0.0

    def _measure_writes(self, window: Window) -> Writes | None:
        return self._observed.activity.measure_writes(select_scrapes(self._observed.scrapes, window))

    def make_model(self, sighting: Sighting, *, simulates: bool) -> Load:
        """Return a load as the advice needs it; one that can be simulated takes a calibration."""
        window, is_late = sighting.window, sighting.load.worst.is_late
        requests = self._list_requests(window)
        others = [request for request in requests if request.category is not Category.CLEANUP]
        is_cleanup = sighting.load.category is Category.CLEANUP
        # Metrics show what a start would have waited behind it.
        is_cleanup &= not (is_late_load(others, self._now, self._options.objective) if requests else is_late)
        simulates &= not (is_cleanup or sighting.has_failed)
        core = self._find_core(window)
        model = make_load(
            self._diagnose(core),
            self._options.policy,
            points=list_operating_points(self._loaded, self._episodes, core) if simulates else (),
            requests=requests,
            is_late=is_late,
            has_new_objects=self._has_new_objects(window),
            random=Random if simulates else None,
        )
        return replace(model, is_cleanup=is_cleanup, has_just_begun=model.has_just_begun or sighting.is_provisional)

    def name_busiest(self, load: HardLoad, window: Window) -> HardLoad:
        """Return a load with the keys and namespaces that kept the workers busiest in a window."""
        signals = self._diagnose(window).case.signals
        return replace(load, keys=signals.keys[:_MAX_NAMED], namespaces=signals.namespaces[:_MAX_NAMED])

    def _is_seen(self, run: Incident, seen: Seen) -> bool:
        """Whether an earlier analysis has taken a late run, and it has not gone on since."""
        is_of_new_process = any(seen.incidents <= start < run.since for start in self._observed.starts)
        # While it goes on, its first minute is left to the verdict on the change, which may be to go back.
        if is_of_new_process and run.until is not None:
            return False
        return run.last_late < seen.incidents + CALM_SECONDS

    def _can_size(self, run: Incident) -> bool:
        """Whether a run of late requests is over or has lasted, or no more of it will be seen."""
        is_over = run.until is not None
        return is_over or self.is_last or self._whole.overlap(run.since, run.last_late) >= LASTING_SECONDS

    @cached_property
    def _own_bursts(self) -> list[Window]:
        """The complete bursts that count as loads without a run of late requests."""
        whole = filter(self._is_whole, self._bursts.windows)
        return [burst for burst in whole if self._stands_alone(burst) or self._is_hidden_by_restart(burst)]

    def _is_whole(self, burst: Window) -> bool:
        return self._whole.start < burst.start and (self.is_last or burst.end + CALM_SECONDS <= self._whole.end)

    def _stands_alone(self, burst: Window) -> bool:
        return not any(burst.overlap(*bounds) for bounds in self._troubles)

    def _is_hidden_by_restart(self, burst: Window) -> bool:
        """Whether a burst may have been late, and nothing troubled it but a restart.

        Metrics mix the waits of its objects with those of the initial list, and so prove neither answer. What piles up
        during an outage is no such burst.
        """
        runs = ((run.since, run.last_late) for run in self._runs)
        outages = (episode.window for episode in self._episodes if episode.is_outage)
        recoveries = ((outage.start, outage.end + CALM_SECONDS) for outage in outages)
        if any(burst.overlap(*bounds) for bounds in (*runs, *recoveries)):
            return False
        load = self._describe(burst)
        return load is not None and load.worst.is_doubtful

    @cached_property
    def _troubles(self) -> list[tuple[float, float]]:
        """Begin and end of each run of late requests, and of the scrapes around each start of the operator."""
        runs = ((run.since, run.last_late) for run in self._runs)
        pause_seconds = self._observed.usual_pause_seconds
        return [*runs, *((start - pause_seconds, start + pause_seconds) for start in self._observed.starts)]

    def _find_queued(self, since: float) -> list[Window]:
        """Return the episodes from a time on in which keys queued, although they have no burst and no late run."""
        taken = [run.window for run in self._runs]
        taken += self._own_bursts
        windows = []
        for diagnosis in filter(has_queued, self._diagnosed.diagnoses):
            whole = diagnosis.case.episode.window
            window = Window(min(max(since, whole.start), whole.end), whole.end)
            is_whole = window == whole and (self.is_last or whole.end < self._whole.end)
            is_own = not any(window.overlap(other.start, other.end) for other in taken)
            counts = diagnosis is self._diagnosed.decisive or is_users_work(diagnosis)
            if is_own and counts and (is_whole or window.seconds >= LASTING_SECONDS):
                windows.append(window)
        return windows

    def _fit_to_episode(self, window: Window) -> Window:
        """Return the episode that has all the work of a window and little else; without one, the window."""
        busy = [episode.window for episode in self._episodes if episode.kind is not EpisodeKind.QUIET]
        shared = [other for other in busy if other.overlap(window.start, window.end)]
        if len(shared) != 1 or any(start in shared[0] for start in self._observed.starts):
            return window
        return shared[0] if abs(shared[0].seconds - window.seconds) <= CALM_SECONDS else window

    def _find_core(self, window: Window) -> Window:
        """Return the episode within a load that has nearly all its waiting; the usual work around it blurs a fit.

        That work also hides a CPU limit in the mean use, so most of the waiting suffices where one was reached.
        """
        seconds = self._diagnose(window).case.backlog_key_seconds
        for case in (diagnosis.case for diagnosis in self._diagnosed.diagnoses):
            if (core := case.episode.window).start not in window or core.end not in window:
                continue
            if case.backlog_key_seconds > (0.5 if causes.cpu_bound(case) else _CORE_SHARE) * seconds:
                return core
        return window

    def _find_ordinary(self, since: float) -> list[Window]:
        """Return the five minutes with most creations that are apart from all bursts, troubles and gaps, if any are."""
        free, reached = list[Window](), max(since, self._whole.start)
        bursts = ((burst.start, burst.end) for burst in self._bursts.windows)
        gaps = ((before.end, after.start) for before, after in pairwise(list_observed(self._observed.scrapes)))
        measure = self._diagnosed.measure
        late = () if measure is None else ((wait.since, wait.until) for wait in measure.late)
        taken = sorted((*self._troubles, *late, *bursts, *gaps))
        for start, end in (*taken, (self._whole.end - CALM_SECONDS, self._whole.end)):
            while reached + MIN_OBSERVED_SECONDS <= start:
                free.append(Window(reached, reached + MIN_OBSERVED_SECONDS))
                reached += MIN_OBSERVED_SECONDS
            reached = max(reached, end + CALM_SECONDS)
        return sorted(free, key=self._bursts.creations.count)[-1:]

    def _sight_late(self, run: Incident) -> Sighting | None:
        """Return the load behind late requests. An outage in the middle of a backlog leaves the time before it."""
        whole = self._sight_part(run, self._find_running_part(run))
        if whole is not None and not (whole.has_failed or whole.load.worst.is_disturbed):
            return whole
        begins = (outage.start for outage in self.outages if outage.end > run.since)
        if not run.since + CALM_SECONDS <= (cut := min(begins, default=run.since)) < run.last_late:
            return whole
        before = replace(run, last_late=cut, until=cut)
        times = select_scrapes(self._observed.scrapes, Window(run.since - self._observed.usual_pause_seconds, cut))
        return self._sight_part(before, Window(times[0], cut) if times[1:] else None) or whole

    def _sight_part(self, run: Incident, window: Window | None) -> Sighting | None:
        """Return the load of a late run's window; None for a loop, a stop, and whatever else no setting decides."""
        if window is None or (load := self._describe(window, run)) is None:
            return None
        diagnosis = self._diagnose(window)
        (explained,), _ = explain_incidents((run,), (diagnosis,), self._loaded.reasons)
        cause = explained.incident.cause
        is_stuck = explained.reason is not None or (cause is not None and rule_for(cause).is_about_stuck_objects)
        is_stuck |= load.worst.writes is not None and is_outage(load.worst.writes)
        model = make_load(diagnosis, self._options.policy, requests=self._list_requests(window), is_late=True)
        workers = model.rulings.concurrency
        depends_on_settings = bool(model.can_size or model.queued_seconds or workers.lower_value)
        if not load.is_burst:
            kind = _CAUSE_KINDS.get(cause, LoadKind.STEADY) if cause is not None else LoadKind.STEADY
            load = replace(load, kind=LoadKind.HELD_WORKERS if explained.incident.holders else kind, cause=cause)
            return Sighting(load, self) if depends_on_settings and not is_stuck else None
        # A burst that queued is late whatever the finding, and the figures of a short one may prove no shortage.
        has_backlog = diagnosis.case.backlogged and not causes.server_sheds_load(diagnosis.case)
        has_failed = is_stuck or not (depends_on_settings or workers.may_help or has_backlog)
        earlier = self._describe_before_restart(run, window)
        return dataclasses.replace(
            self._sight(replace(load, cause=cause)), has_failed=has_failed, before_restart=earlier
        )

    def _describe_before_restart(self, run: Incident, window: Window) -> Occurrence | None:
        """Return the first part of a late run, if its window begins after a restart."""
        restart = next((start for start in self._observed.starts if run.since < start <= window.start), run.since)
        times = select_scrapes(self._observed.scrapes, Window(run.since, restart))
        load = self._describe(Window(times[0], times[-1]), run) if times[1:] else None
        return None if load is None else load.occurrences[0]

    def _find_running_part(self, run: Incident) -> Window | None:
        """Return the longest part of a late run with one process; None if that was mostly not working."""
        scrapes = self._observed.scrapes
        first = scrapes[max(0, bisect_right(scrapes, run.since) - 1)]
        last = scrapes[min(len(scrapes) - 1, bisect_left(scrapes, run.last_late))]
        # The first and the last requests of a burst may be in time.
        for burst in [burst for burst in self._bursts.windows if burst.overlap(first, last)]:
            first, last = min(first, burst.start), max(last, burst.end)
        restarts = (start for start in self._observed.starts if first < start <= last)
        parts = (Window(*bounds) for bounds in pairwise((first, *restarts, last)))
        part = max(parts, key=lambda part: part.overlap(run.since, run.last_late))
        times = [time for time in select_scrapes(scrapes, part) if time < part.end or time not in self._observed.starts]
        if not times[1:]:
            return None
        window = Window(times[0], times[-1])
        is_running = not self._is_mostly_stopped(part) or self._has_worked_through(run, window)
        return self._fit_to_episode(window) if is_running else None

    def _is_mostly_stopped(self, window: Window) -> bool:
        """Whether the operator was down or starting for most of a time."""
        stops = (episode for episode in self._episodes if episode.is_outage or episode.kind is EpisodeKind.STARTUP)
        stopped_seconds = sum(window.overlap(stop.window.start, stop.window.end) for stop in stops)
        handover_seconds = sum(window.overlap(start, start + _HANDOVER_SECONDS) for start in self._observed.starts)
        return 2.0 * max(stopped_seconds, handover_seconds) >= window.seconds

    def _has_worked_through(self, run: Incident, window: Window) -> bool:
        """Whether requests waited mostly for busy workers, and not for a process or its lease."""
        controllers = self._diagnose(window).case.signals.controllers
        utilisation = max((controller.utilisation.or_else(0.0) for controller in controllers), default=0.0)
        has_requests = bool(run.request_count) or self._has_new_objects(window)
        return has_requests and 2.0 * utilisation * window.seconds > run.last_late - run.since

    def _describe_ordinary(self, window: Window) -> HardLoad | None:
        """Return the ordinary work of a window; None if the operator was idle."""
        times = select_scrapes(self._observed.scrapes, window)
        if not times[1:]:
            return None
        window = Window(times[0], times[-1])
        is_idle = self._diagnose(window).case.busy_workers < self._options.cut_rules.busy_workers
        return None if is_idle else self._describe(window)

    def _describe(self, window: Window, run: Incident | None = None) -> HardLoad | None:
        """Return the load of a window, judged by its own requests; None if loops did most of its work."""
        looped_seconds = sum((loop.busy_share or 0.0) * window.overlap(loop.since, loop.last) for loop in self._loops)
        requests, objective = self._list_requests(window), self._options.objective
        if 2.0 * looped_seconds > window.seconds:
            return None
        delays = [request.get_delay_seconds(self._now) for request in requests]
        estimated_seconds = None if run is None else run.delay_seconds
        writes = self._describe_writes(window, requests)
        may_be_late = _estimate_longest_delay(self._diagnose(window).case) >= objective.delay_seconds
        may_be_late |= writes is not None and writes.failed_count > 0  # no queue shows the back-off after a failure
        occurrence = Occurrence(
            since=window.start,
            until=window.end,
            settings=get_known_values(self._observed.settings(window)),
            is_late=is_late_load(requests, self._now, objective) if requests else run is not None,
            delay_seconds=_find_usual_delay(requests, self._now) if requests else estimated_seconds,
            slow_seconds=get_slow_seconds(delays, objective),
            is_doubtful=may_be_late and not requests and run is None and self._has_new_objects(window),
            writes=writes,
            is_disturbed=run is not None and writes is not None and writes.has_outage,
        )
        if (burst := self._bursts.describe(occurrence, requests)) is not None:
            return burst
        size = _count_in_work(self._diagnose(window).case)
        return HardLoad(kind=LoadKind.STEADY, size=size, occurrences=(occurrence,))

    def _describe_writes(self, window: Window, requests: Sequence[Request]) -> Writes | None:
        """Return the writes of a load, with what its diagnosis and its requests show of them."""
        if (writes := self._measure_writes(window)) is None:
            return None
        writes = refine_writes(writes, self._diagnose(window).case, is_burst=self._has_new_objects(window))
        is_distorted = writes.is_distorted or bool(causes.cpu_bound(self._diagnose(self._find_core(window)).case))
        pod_count = sum(request.pod_count for request in requests if request.category is not Category.CLEANUP)
        return replace(writes, is_distorted=is_distorted, pod_share=round(min(1.0, pod_count / writes.count), 2))

    @cached_property
    def _requests(self) -> list[Request]:
        """The requests that waited for the operator, without those of loops."""
        return [
            request
            for request in self._observed.requests
            if (turns := request.list_turns(self._now))
            and not any(loop.covers(request.subject, turns[0][0]) for loop in self._loops)
        ]

    def _list_requests(self, window: Window) -> list[Request]:
        """Return the requests that waited longest in a window; the last steps of a burst make no load after it."""
        requests = self._requests
        if any(outage.start == window.end for outage in self.outages):
            requests = list(filter(None, (cut_request(request, window.end) for request in requests)))
        turns = ((request, request.get_longest_turn(self._now)) for request in requests)
        return [request for request, (start, end) in turns if start < window.end and end >= window.start]

    def _diagnose(self, window: Window) -> Diagnosis:
        if window not in self._diagnoses:
            episode = Episode(EpisodeKind.LOAD, window, "one of the hardest loads")
            everything, scrape_count = self._diagnosed.verdict.case.whole, len(self._observed.scrapes)
            case = Case(self._observed.signals(window), everything, episode, scrape_count, self._options.thresholds)
            self._diagnoses[window] = diagnose(case)
        return self._diagnoses[window]


def _list_late_runs(measure: Measure) -> list[Incident]:
    """Return the incidents, and in the same form the runs of late requests that were too mild to be one."""
    incidents = measure.find_incidents()
    groups: list[list[LateWait]] = []
    reached = 0.0
    for wait in measure.select_counting():
        if any(incident.since <= wait.until and wait.since <= incident.last_late for incident in incidents):
            continue
        if not groups or wait.late_at - reached >= measure.calm_seconds:
            groups.append([])
        groups[-1].append(wait)
        reached = max(reached, wait.until)
    min_count = _MIN_LATE_COUNT if measure.delay.is_met else 0
    mild = (group for group in groups if sum(wait.weight for wait in group) >= min_count)
    return sorted((*incidents, *map(measure.make_incident, mild)), key=lambda run: run.since)


def _find_usual_delay(requests: Sequence[Request], now: float) -> float:
    """Return the median delay by Pods, so that the small requests around a burst do not hide its own."""
    awaited = [request for request in requests if request.category is not Category.CLEANUP] or requests
    pairs = sorted((request.get_delay_seconds(now), 1 + request.pod_count) for request in awaited)
    totals = list(accumulate(weight for _, weight in pairs))
    return round(pairs[bisect_left(totals, totals[-1] / 2.0)][0], 3)


def _estimate_longest_delay(case: Case) -> float:
    """Return the seconds that a request may have waited if it met each queue and reconcile at its longest."""
    seconds = 0.0
    for queue in case.served:
        # Scrapes can miss the whole backlog. The last key of a burst waits twice as long as the mean.
        wait_seconds = max(
            queue.oldest_wait_seconds_peak.or_else(0.0), 2.0 * queue.queue_wait_seconds_mean.or_else(0.0)
        )
        # They can also miss every running reconcile.
        work_seconds = max(queue.longest_running_seconds.or_else(0.0), queue.reconcile_seconds_mean.or_else(0.0))
        seconds += _MIN_PASSES * wait_seconds + work_seconds
    return seconds


def _count_in_work(case: Case) -> float:
    """Return the mean number of objects that are reconciled or wait for a worker."""
    return round(case.worker_bound_seconds / case.episode.window.seconds, 3)
