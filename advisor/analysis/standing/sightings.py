"""Finds the loads in an observation: runs of late requests, bursts, other times with a queue, and the usual work.

A platform with running jobs is never idle, and a burst that is served in time hardly shows in the queues. So a load has
a window of its own, unless an episode of the report is about the same.
"""

import dataclasses
from bisect import bisect_left, bisect_right
from functools import cached_property
from itertools import pairwise
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.rulings import has_queued, is_users_work
from advisor.advice.loads.server_capacity import is_outage
from advisor.analysis.diagnosing import Diagnosed
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing.reading import LoadReader
from advisor.delay.measure import CALM_SECONDS, MIN_OBSERVED_SECONDS
from advisor.diagnosis import causes
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.incidents import explain_incidents
from advisor.model.advice import HardLoad, LoadKind, Writes
from advisor.model.finding import FindingCode
from advisor.model.incident import Incident
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from advisor.signals.observations import Observations
from advisor.signals.requests.estimate import list_observed
from advisor.signals.samples.curves import select_scrapes

LASTING_SECONDS: Final = 600.0
"""An incident of this length is a load without its begin or its end. A shorter one fits whole into the 15 minutes
that a sidecar holds, with the calm time that ends it."""
_HANDOVER_SECONDS: Final = 17.0
"""A new process may wait 15 s for the old one's lease, and asks for it every 2 s."""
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
    reader: LoadReader
    is_provisional: bool = False  # whether a later analysis will take it whole
    # Whether writes failed. That is an outage and no load, unless its own parallel writes made them fail.
    has_failed: bool = False
    around: tuple[Writes, ...] = ()  # the writes before and after a burst, where there were enough

    @property
    def goes_on(self) -> bool:
        """Whether the data ends in it, so that its size is not known yet."""
        return self.is_provisional and self.reader.is_near_end(self.window)

    @property
    def window(self) -> Window:
        """When it was."""
        return Window(self.load.occurrences[0].since, self.load.occurrences[0].until)

    def make_model(self, *, simulates: bool) -> Load:
        """Return it as the advice needs it. Writes that failed are not simulated."""
        model = self.reader.make_model(self.load, self.window, simulates=simulates and not self.has_failed)
        return replace(model, has_just_begun=model.has_just_begun or self.is_provisional)


class LoadFinder:
    """Finds the loads of one observation, from before and after its rollouts."""

    def __init__(self, loaded: LoadedInput, diagnosed: Diagnosed, options: Options, *, is_last: bool) -> None:
        """``is_last`` means that no later analysis follows, so that a part of a load is better than none."""
        assert isinstance(loaded.observed, Observations)
        self._loaded, self._observed, self._whole = loaded, loaded.observed, loaded.info.window
        self._diagnosed, self._options, self.is_last = diagnosed, options, is_last
        self._episodes = [diagnosis.case.episode for diagnosis in diagnosed.diagnoses]
        self._reader = LoadReader(loaded, diagnosed, options)
        self._bursts, self.outages = self._reader.bursts, self._reader.outages
        self._runs = [] if diagnosed.measure is None else diagnosed.measure.list_late_runs()

    def list_sightings(self, seen: Seen) -> tuple[list[Sighting], Seen]:
        """Return the loads that are new, in order of time, and up to when all are seen now."""
        runs = [run for run in self._runs if self._can_size(run) and not self._is_seen(run, seen)]
        bursts = [burst for burst in self._own_bursts if burst.start >= seen.bursts]
        episodes = self._find_queued(max(seen.incidents, seen.bursts, seen.episodes))
        ordinary = self._find_ordinary(seen.ordinary)
        loads = [
            *map(self._reader.describe, dict.fromkeys((*map(self._fit_to_episode, bursts), *episodes))),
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

    def _sight(self, load: HardLoad) -> Sighting:
        since, until = load.worst.since, load.worst.until
        sides = (
            (Window(since - LASTING_SECONDS, since), Window(until, until + LASTING_SECONDS)) if load.is_burst else ()
        )
        return Sighting(load, self._reader, around=tuple(filter(None, map(self._reader.measure_writes, sides))))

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
        load = self._reader.describe(burst)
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
        if window is None or (load := self._reader.describe(window, run)) is None:
            return None
        diagnosis = self._reader.diagnose(window)
        (explained,), _ = explain_incidents((run,), (diagnosis,), self._loaded.reasons)
        cause = explained.incident.cause
        is_stuck = explained.reason is not None or (cause is not None and rule_for(cause).is_about_stuck_objects)
        is_stuck |= load.worst.writes is not None and is_outage(load.worst.writes)
        model = make_load(diagnosis, self._options.policy, requests=self._reader.list_requests(window), is_late=True)
        workers = model.rulings.concurrency
        depends_on_settings = bool(model.can_size or model.queued_seconds or workers.lower_value or workers.is_untried)
        if not load.is_burst:
            kind = _CAUSE_KINDS.get(cause, LoadKind.STEADY) if cause is not None else LoadKind.STEADY
            load = replace(load, kind=LoadKind.HELD_WORKERS if explained.incident.holders else kind, cause=cause)
            return Sighting(load, self._reader) if depends_on_settings and not is_stuck else None
        # A burst that queued is late whatever the finding, and the figures of a short one may prove no shortage.
        has_backlog = diagnosis.case.backlogged and not causes.server_sheds_load(diagnosis.case)
        has_failed = is_stuck or not (depends_on_settings or workers.may_help or has_backlog)
        return dataclasses.replace(self._sight(replace(load, cause=cause)), has_failed=has_failed)

    def _find_running_part(self, run: Incident) -> Window | None:
        """Return the longest part of a late run with one process; None if that was mostly not working.

        A rollout in the middle of a backlog ends the load. The new settings have inherited that backlog, so its delay
        says nothing about them. The rollout's trial judges them instead.
        """
        scrapes = self._observed.scrapes
        first = scrapes[max(0, bisect_right(scrapes, run.since) - 1)]
        last = scrapes[min(len(scrapes) - 1, bisect_left(scrapes, run.last_late))]
        # The first and the last requests of a burst may be in time.
        for burst in [burst for burst in self._bursts.windows if burst.overlap(first, last)]:
            first, last = min(first, burst.start), max(last, burst.end)
        inherited_after = max(first, run.since) + _HANDOVER_SECONDS
        rollouts = (time for time in self._observed.all_rollouts if inherited_after < time <= last)
        last = min(rollouts, default=last)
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
        controllers = self._reader.diagnose(window).case.signals.controllers
        utilisation = max((controller.utilisation.or_else(0.0) for controller in controllers), default=0.0)
        has_requests = bool(run.request_count) or self._reader.has_new_objects(window)
        return has_requests and 2.0 * utilisation * window.seconds > run.last_late - run.since

    def _describe_ordinary(self, window: Window) -> HardLoad | None:
        """Return the ordinary work of a window; None if the operator was idle."""
        times = select_scrapes(self._observed.scrapes, window)
        if not times[1:]:
            return None
        window = Window(times[0], times[-1])
        is_idle = self._reader.diagnose(window).case.busy_workers < self._options.cut_rules.busy_workers
        return None if is_idle else self._reader.describe(window)
