"""Finds the loads in one operator's observation. Each time that a load is found is a *sighting* of that load.

A load is a piece of work that settings can be judged by. There are four sorts:

- the work behind a *run* of late requests, which is an incident or a series of late requests too mild to be one;
- a burst of creations that has no such run;
- any other *episode* (a period of the report with one kind of load) in which objects queued, but usually not a start of
  the operator or a resync (see `LoadFinder._find_queued_windows`), and never an ordinary restart;
- the ordinary work: the window of `MIN_OBSERVED_SECONDS` with most creations apart from all bursts, late requests and
  starts of the operator, unless the operator was idle in it.

The report's episodes alone would not do. A platform with running jobs is never idle, and a burst that is served in time
hardly shows in the queues. So each load gets its own window, unless an episode covers about the same time.

Suppose that the samples reach from 09:00 to 10:00. A burst at 09:10 was served in time, and requests were late from
09:30 to 09:36. That gives three sightings: the burst, the late run, and a window of ordinary work. The next analysis
has most of these samples again. `Seen` tells it up to when each sort of load has been taken, so that none is counted
twice.

Calls to Ray's dashboards that time out are a fault, and no load. Workers for that fault would be useless once the head
answers again. So such a time is never kept. It counts for the present recommendation as long as the calls time out,
because more workers are a relief until then.
"""

import dataclasses
from functools import cached_property
from itertools import pairwise
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.rulings import has_queued, is_users_work
from advisor.analysis.diagnosing import Diagnosed
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing.disturbance import is_outage
from advisor.analysis.standing.reading import LoadReader
from advisor.analysis.standing.run_windows import RunWindows
from advisor.delay.measure import CALM_SECONDS, MIN_OBSERVED_SECONDS
from advisor.diagnosis import causes
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.incidents import explain_incidents
from advisor.model.advice import HardLoad, LoadKind, Writes
from advisor.model.finding import FindingCode
from advisor.model.incident import Incident
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.requests.estimate import list_observed
from advisor.signals.samples.curves import select_scrapes

_MIN_LASTING_SECONDS: Final = 600.0
"""A run of late requests, or a time with a queue, is normally taken as a load only when it is over. Once this much of
it is in the data, it is taken although its beginning or its end is missing. A shorter run fits whole into the data that
a watcher holds, together with the calm time that ends it. If no later analysis follows, a load without an end is taken
however short it is."""
_AROUND_BURST_SECONDS: Final = 600.0
"""The operator's writes are also measured for this long before and after a burst. If they were slow or failed then too,
the API server had a problem of its own, and the burst was not its cause. `mark_disturbed` has the rule."""
_CAUSE_KINDS: Final = {
    FindingCode.EXTERNAL_CALL_SLOW: LoadKind.HELD_WORKERS,
    FindingCode.HOT_KEY: LoadKind.HELD_WORKERS,
    FindingCode.API_SERVER_SLOW: LoadKind.SLOW_API_SERVER,
}
"""The kind of a late load that is no burst, by the cause of its late requests. With any other cause it is steady. But
if a few objects occupied the workers, the kind is `HELD_WORKERS` with any cause (`_classify_lasting_load`)."""


class Seen(msgspec.Struct, frozen=True, kw_only=True):
    """For each sort of load, the Unix time up to which earlier analyses have taken such loads; 0 if none was taken.

    Consecutive analyses have mostly the same samples. These times keep them from counting one load again and again.
    After a change of a setting that no metric shows, the times are also moved on past loads that were never taken
    (`skip_to`).
    """

    incidents: float = 0.0  # the runs of late requests
    bursts: float = 0.0  # the bursts without such a run
    ordinary: float = 0.0  # the ordinary work
    episodes: float = 0.0  # the other times in which objects queued

    def skip_to(self, time: float) -> "Seen":
        """Return the times with which all loads before a Unix time count as taken. A later time stays as it is."""
        return Seen(
            incidents=max(self.incidents, time),
            bursts=max(self.bursts, time),
            ordinary=max(self.ordinary, time),
            episodes=max(self.episodes, time),
        )


@dataclasses.dataclass(frozen=True, slots=True)
class Sighting:
    """One occurrence of a load in the present samples, with the reader that can make the load's model from them."""

    load: HardLoad  # has exactly this one occurrence
    reader: LoadReader
    # Whether it counts only for the present recommendation. It is not noted as taken, so a later analysis can still
    # take the load whole.
    is_provisional: bool = False
    # Whether it is a late burst that higher settings would not have helped: a stated failure or stuck objects are its
    # cause, its writes look like an outage (`is_outage`), or nothing points to a setting
    # (`LoadFinder._make_sighting_in_window`). Such a burst is no load, unless its own parallel writes made writes fail.
    # `hardest.pick_hardest` tells the two apart.
    has_failed: bool = False
    # For a burst, the writes in the `_AROUND_BURST_SECONDS` before it and in those after it. A side with too few
    # successful creations is left out.
    around: tuple[Writes, ...] = ()
    has_timeouts: bool = False  # whether its cause is that calls to Ray's dashboards time out

    @property
    def is_ongoing(self) -> bool:
        """Whether the sighting is provisional and reaches the end of the data, so that the load may still grow.

        A window that ends at most one scrape interval before the end of the data counts as reaching it.
        """
        return self.is_provisional and self.reader.is_near_end(self.window)

    @property
    def window(self) -> Window:
        """The time in which the load was measured."""
        return Window(self.load.occurrences[0].since, self.load.occurrences[0].until)

    def make_model(self, *, may_simulate: bool) -> Load:
        """Return the model of the load, with which it is predicted under other settings.

        The simulator is fitted to the load only if `may_simulate` is true and the sighting has not failed. Even then,
        it is not fitted to a mere clean-up, during which starts and repairs met the objective. The model of a
        provisional sighting is marked as having just begun, so that its size is not trusted.
        """
        model = self.reader.make_model(self.load, self.window, may_simulate=may_simulate and not self.has_failed)
        return replace(model, has_just_begun=model.has_just_begun or self.is_provisional)


class LoadFinder:
    """Finds the loads in one operator's observation, including those from before a rollout of other settings.

    `is_last` means that no later analysis will see these samples, as when a recording is analysed. A load that the end
    of the data cuts off is then taken as it is. Otherwise such a load is left to a later analysis, which sees it whole.
    The exception is a run of late requests, or a time with a queue, of which `_MIN_LASTING_SECONDS` are in the data
    already.
    """

    def __init__(self, loaded: LoadedInput, diagnosed: Diagnosed, options: Options, *, is_last: bool) -> None:
        assert isinstance(loaded.observed, Observations)
        self.is_last = is_last
        self._loaded = loaded
        self._observed = loaded.observed
        self._whole = loaded.info.window
        self._diagnosed = diagnosed
        self._options = options
        self._episodes = [diagnosis.case.episode for diagnosis in diagnosed.diagnoses]
        self._reader = LoadReader(loaded, diagnosed, options)
        self._windows = RunWindows(self._observed, self._episodes, self._reader)
        self._runs = [] if diagnosed.measure is None else diagnosed.measure.list_late_runs()

    def list_sightings(self, seen: Seen) -> tuple[list[Sighting], Seen]:
        """Return the loads that no earlier analysis has taken, in order of time, and the `Seen` for the next analysis.

        `seen` says up to when earlier analyses have taken loads. Unless this is the last analysis, a run of late
        requests that still goes on is left out until `_MIN_LASTING_SECONDS` of it are in the data. A run or a window
        that turns out to give no load still counts as taken in the returned `Seen`.
        """
        runs = [run for run in self._runs if self._can_be_kept(run) and not self._was_taken(run, seen)]
        bursts = [burst for burst in self._bursts_without_run if burst.start >= seen.bursts]
        queued_windows = self._find_queued_windows(max(seen.incidents, seen.bursts, seen.episodes))
        ordinary_windows = self._find_ordinary_windows(seen.ordinary)

        # Two bursts can be fitted to the same episode, which must then be described only once.
        burst_windows = [self._windows.fit_to_episode(burst) for burst in bursts]
        episode_windows = [window for window in queued_windows if not self._is_ordinary_restart(window)]
        distinct_windows = dict.fromkeys((*burst_windows, *episode_windows))
        other_loads = [self._reader.describe(window) for window in distinct_windows]
        other_loads += [self._describe_ordinary_work(window) for window in ordinary_windows]

        late_sightings = [self._make_late_sighting(run) for run in runs]
        sightings = [sighting for sighting in late_sightings if sighting is not None]
        sightings += [self._make_sighting(load) for load in other_loads if load is not None]
        sightings = [sighting for sighting in sightings if not sighting.has_timeouts]
        next_seen = Seen(
            incidents=max((seen.incidents, *(run.last_late for run in runs))),
            bursts=max((seen.bursts, *(burst.end for burst in bursts))),
            ordinary=max((seen.ordinary, *(window.end for window in ordinary_windows))),
            episodes=max((seen.episodes, *(window.end for window in queued_windows))),
        )
        return sorted(sightings, key=lambda sighting: sighting.window.start), next_seen

    def list_provisional(self, seen: Seen) -> list[Sighting]:
        """Return the loads behind the runs of late requests that no analysis has taken yet, marked as provisional.

        Unlike `list_sightings`, this includes a run that has only just begun, as far as it has come. A run that reaches
        less than `CALM_SECONDS` beyond the last late request that was taken usually counts as taken (see `_was_taken`).
        Calls that time out are included as long as they do, and only then.
        """
        found = (self._make_late_sighting(run) for run in self._runs if not self._was_taken(run, seen))
        usable = (sighting for sighting in found if sighting is not None and not sighting.has_timeouts)
        sightings = [dataclasses.replace(sighting, is_provisional=True) for sighting in usable]
        if (timeouts := self._find_present_timeouts()) is not None:
            # The last analysis takes a load as it is, since no later one will see more of it.
            sightings.append(dataclasses.replace(timeouts, is_provisional=not self.is_last))
        return sightings

    def _find_present_timeouts(self) -> Sighting | None:
        """Return the load of the calls that still time out: by the last late requests, or else by the last queue."""
        if not self._observed.do_calls_still_time_out():
            return None
        late = self._make_late_sighting(self._runs[-1]) if self._runs else None
        if late is not None and late.has_timeouts:
            return late
        last = self._diagnosed.diagnoses[-1]
        if not last.primary.has_timeouts or not has_queued(last):
            return None
        load = self._reader.describe(last.case.episode.window)
        return None if load is None else self._make_sighting(load)

    def _make_sighting(self, load: HardLoad) -> Sighting:
        """Return the sighting of a load. For a burst, it also has the writes within `_AROUND_BURST_SECONDS` of it."""
        occurrence = load.worst
        if not load.is_burst:
            diagnosis = self._reader.diagnose(Window(occurrence.since, occurrence.until))
            return Sighting(load, self._reader, has_timeouts=diagnosis.primary.has_timeouts)
        before = Window(occurrence.since - _AROUND_BURST_SECONDS, occurrence.since)
        after = Window(occurrence.until, occurrence.until + _AROUND_BURST_SECONDS)
        measured = (self._reader.measure_writes(side) for side in (before, after))
        return Sighting(load, self._reader, around=tuple(writes for writes in measured if writes is not None))

    def _was_taken(self, run: Incident, seen: Seen) -> bool:
        """Whether a run of late requests counts as taken by an earlier analysis.

        It does unless it reaches at least `CALM_SECONDS` beyond the last late request that was taken. There is one
        exception: a run that began after a restart since then is new however short it is, as soon as it is over. While
        such a short run still goes on, it counts as taken. The verdict on the change comes first then, which may be to
        go back.
        """
        began_after_restart = any(seen.incidents <= start < run.since for start in self._observed.starts)
        is_over = run.until is not None
        if began_after_restart and is_over:
            return False
        return run.last_late < seen.incidents + CALM_SECONDS

    def _can_be_kept(self, run: Incident) -> bool:
        """Whether enough is known of a run of late requests to keep its load.

        That is so if the run is over, if `_MIN_LASTING_SECONDS` of it are in the data, or if no later analysis follows.
        """
        is_over = run.until is not None
        return is_over or self.is_last or self._whole.overlap(run.since, run.last_late) >= _MIN_LASTING_SECONDS

    @cached_property
    def _bursts_without_run(self) -> list[Window]:
        """The times of the complete bursts that are loads of their own, because no run of late requests overlaps them.

        A burst that coincides with a start of the operator is among them only if it may have been late.
        """
        complete_bursts = [burst for burst in self._reader.bursts.windows if self._is_complete(burst)]
        return [burst for burst in complete_bursts if self._is_untroubled(burst) or self._is_hidden_by_restart(burst)]

    def _is_complete(self, burst: Window) -> bool:
        """Whether a burst began after the data did, and ended at least `CALM_SECONDS` before the data does.

        If no later analysis follows, the burst's end does not matter.
        """
        has_beginning = self._whole.start < burst.start
        has_end = burst.end + CALM_SECONDS <= self._whole.end
        return has_beginning and (has_end or self.is_last)

    def _is_untroubled(self, burst: Window) -> bool:
        """Whether a burst overlaps neither a run of late requests nor a start of the operator."""
        return not any(burst.overlap(start, end) for start, end in self._troubled_times)

    def _is_hidden_by_restart(self, burst: Window) -> bool:
        """Whether a burst at a start of the operator may have been late, although the metrics show no late requests.

        A new process first goes through all existing objects. Metrics mix the waits of these objects with those of the
        burst, and so prove neither that the burst was late nor that it was in time. Such a burst is kept as doubtful.
        The result is False for a burst that overlaps a run of late requests, since the run stands for that burst. It is
        also False for a burst during an outage or in the `CALM_SECONDS` after it, which is only the work that has piled
        up.
        """
        if any(burst.overlap(run.since, run.last_late) for run in self._runs):
            return False
        outages = (episode.window for episode in self._episodes if episode.is_outage)
        if any(burst.overlap(outage.start, outage.end + CALM_SECONDS) for outage in outages):
            return False
        load = self._reader.describe(burst)
        return load is not None and load.worst.is_doubtful

    @cached_property
    def _troubled_times(self) -> list[tuple[float, float]]:
        """The start and end of each run of late requests, and of the pause of each restart."""
        runs = [(run.since, run.last_late) for run in self._runs]
        return runs + [(handover.pause.start, handover.pause.end) for handover in self._observed.list_handovers()]

    def _find_queued_windows(self, since: float) -> list[Window]:
        """Return the episodes after a Unix time in which objects queued, although no burst or late run overlaps them.

        An episode is taken if all of it lies after `since` and it is over, or no later analysis follows. Otherwise its
        part after `since` is taken if that is at least `_MIN_LASTING_SECONDS` long. Only the part after `since` has to
        be free of late runs, and of bursts that are loads of their own. Quiet episodes, starts of the operator and
        resyncs are left out, unless theirs is the episode whose findings bound the recommendation.
        """
        other_loads = [run.window for run in self._runs] + self._bursts_without_run
        windows = []
        for diagnosis in self._diagnosed.diagnoses:
            if not has_queued(diagnosis):
                continue
            if diagnosis is not self._diagnosed.decisive and not is_users_work(diagnosis):
                continue
            episode = diagnosis.case.episode.window
            new_part = Window(min(max(since, episode.start), episode.end), episode.end)
            if any(new_part.overlap(other.start, other.end) for other in other_loads):
                continue
            will_not_grow = self.is_last or episode.end < self._whole.end
            is_complete = new_part == episode and will_not_grow
            if is_complete or new_part.seconds >= _MIN_LASTING_SECONDS:
                windows.append(new_part)
        return windows

    def _is_ordinary_restart(self, episode: Window) -> bool:
        """Whether all of an episode lies within the handover of a restart during the observation.

        Its queue then consists of the existing objects, and its requests have waited for the new process. Neither says
        anything about the settings. The episode's kind cannot tell this: a start-up is recognised only if a scrape
        happens to show the existing objects in the queue.
        """
        handovers = (handover for handover in self._observed.list_handovers() if handover.began_at in self._whole)
        return any(handover.covers(episode) for handover in handovers)

    def _find_ordinary_windows(self, since: float) -> list[Window]:
        """Return the window of ordinary work after a Unix time that had most creations, as a list of one window.

        Work is ordinary outside of bursts, late requests, starts of the operator and gaps in the samples, and from
        `CALM_SECONDS` after each of these on. The last `CALM_SECONDS` of the data are left out too. Each stretch of
        ordinary work is cut into consecutive windows of `MIN_OBSERVED_SECONDS`, and only these windows are compared. If
        several have the most creations, the latest is taken. The list is empty if no stretch is that long.
        """
        special_times = [*self._troubled_times]
        if self._diagnosed.measure is not None:
            special_times += [(wait.since, wait.until) for wait in self._diagnosed.measure.late]
        special_times += [(burst.start, burst.end) for burst in self._reader.bursts.windows]
        observed_windows = list_observed(self._observed.scrapes)
        special_times += [(before.end, after.start) for before, after in pairwise(observed_windows)]
        # The last `CALM_SECONDS` are left out too: they may be the beginning of a burst or an incident that does not
        # show yet.
        end_of_data = (self._whole.end - CALM_SECONDS, self._whole.end)

        # Fill the time before each special time with windows of `MIN_OBSERVED_SECONDS`, and then go on after that
        # special time.
        candidates = []
        next_start = max(since, self._whole.start)
        for special_start, special_end in (*sorted(special_times), end_of_data):
            while next_start + MIN_OBSERVED_SECONDS <= special_start:
                candidates.append(Window(next_start, next_start + MIN_OBSERVED_SECONDS))
                next_start += MIN_OBSERVED_SECONDS
            next_start = max(next_start, special_end + CALM_SECONDS)
        return sorted(candidates, key=self._reader.bursts.creations.count)[-1:]

    def _describe_ordinary_work(self, window: Window) -> HardLoad | None:
        """Return the load between a window's first and last scrape; None without two scrapes, or if it was idle.

        The operator was idle if fewer than `cut_rules.busy_workers` workers were busy on average. The result is also
        None if loops did most of the work (see `LoadReader.describe`).
        """
        times = select_scrapes(self._observed.scrapes, window)
        if len(times) < 2:
            return None
        window = Window(times[0], times[-1])
        is_idle = self._reader.diagnose(window).case.busy_workers < self._options.cut_rules.busy_workers
        return None if is_idle else self._reader.describe(window)

    def _make_late_sighting(self, run: Incident) -> Sighting | None:
        """Return the load behind a run of late requests; None if the run says nothing about the settings.

        Suppose that a backlog has lasted for five minutes when a webhook goes down. The whole run is then spoilt by the
        outage, but its first five minutes still show that the settings were too low. So if the whole run gives no load,
        or a failed or disturbed one, and its first outage began at least `CALM_SECONDS` into the run, the time before
        that outage is taken instead. If there is no such time, or it gives no load, the result for the whole run is
        returned, even if that is failed or disturbed.
        """
        sighting = self._make_sighting_in_window(run, self._windows.find_window(run))
        if sighting is not None and not sighting.has_failed and not sighting.load.worst.is_disturbed:
            return sighting
        return self._make_sighting_before_outage(run) or sighting

    def _make_sighting_before_outage(self, run: Incident) -> Sighting | None:
        """Return the load of the part of a run that came before the run's first outage.

        The result is None if no outage began during the run, if the first one began before the run was `CALM_SECONDS`
        old, or if that part of the run gives no load.
        """
        outage_starts = [outage.start for outage in self._reader.outages if outage.end > run.since]
        if not outage_starts:
            return None
        outage_start = min(outage_starts)
        if not run.since + CALM_SECONDS <= outage_start < run.last_late:
            return None
        before_outage = Window(run.since - self._observed.usual_pause_seconds, outage_start)
        times = select_scrapes(self._observed.scrapes, before_outage)
        if len(times) < 2:
            return None
        shortened_run = replace(run, last_late=outage_start, until=outage_start)
        return self._make_sighting_in_window(shortened_run, Window(times[0], outage_start))

    def _make_sighting_in_window(self, run: Incident, window: Window | None) -> Sighting | None:
        """Return the load in the window of a run of late requests, with the cause of these late requests.

        The result is None without a window, or if loops did most of the work. Other work may also be late for a reason
        that no setting changes: its objects are stuck, its writes fail, or no finding points to a setting. If that work
        is no burst, the result is None too. If it is a burst, the sighting is returned with `has_failed` set, because
        the burst's own parallel writes may have caused the failures. Writes count as failing if they look like an
        outage (`is_outage`).

        A burst that is not stuck and whose writes do not fail needs no finding that points to a setting. It has not
        failed if more workers may help it, or if its objects queued while the API server was not refusing API requests
        with 429.
        """
        if window is None:
            return None
        load = self._reader.describe(window, run)
        if load is None:
            return None
        diagnosis = self._reader.diagnose(window)
        (explained,), _ = explain_incidents((run,), (diagnosis,), self._loaded.reasons)
        cause = explained.incident.cause
        load = replace(load, cause=cause)
        has_timeouts = explained.finding.has_timeouts

        has_stated_failure = explained.reason is not None
        has_stuck_objects = cause is not None and rule_for(cause).is_about_stuck_objects
        have_writes_failed = load.worst.writes is not None and is_outage(load.worst.writes)
        is_stuck = has_stated_failure or has_stuck_objects or have_writes_failed

        model = make_load(diagnosis, self._options.policy, requests=self._reader.list_requests(window), is_late=True)
        if not load.is_burst:
            if is_stuck or not _depends_on_settings(model):
                return None
            load = replace(load, kind=_classify_lasting_load(explained.incident))
            return Sighting(load, self._reader, has_timeouts=has_timeouts)

        # The figures of a short burst may be too few for a finding that calls for a setting. So a burst counts whenever
        # more workers may help it, or its objects queued while the API server was not refusing API requests with 429.
        has_backlog = diagnosis.case.backlogged and not causes.server_sheds_load(diagnosis.case)
        may_settings_help = _depends_on_settings(model) or model.rulings.concurrency.may_help or has_backlog
        has_failed = is_stuck or not may_settings_help
        return dataclasses.replace(self._make_sighting(load), has_failed=has_failed, has_timeouts=has_timeouts)


def _depends_on_settings(model: Load) -> bool:
    """Whether other settings may change how a load goes.

    They may if its findings call for a higher setting or for fewer workers, if it has `Load.queued_seconds` above 0, or
    if its workers waited for slow writes, so that only a step can show what more workers would do.
    """
    workers_ruling = model.rulings.concurrency
    return bool(model.can_size or model.queued_seconds or workers_ruling.lower_value or workers_ruling.is_untried)


def _classify_lasting_load(incident: Incident) -> LoadKind:
    """Return the kind of a late load that is no burst, by the explanation of its late requests.

    The kind is `HELD_WORKERS` if a few objects occupied the workers, or if the cause is a hot object or slow calls to
    other services. It is `SLOW_API_SERVER` if that is the cause, and `STEADY` with any other cause or without one.
    """
    if incident.holders:
        return LoadKind.HELD_WORKERS
    if incident.cause is None:
        return LoadKind.STEADY
    return _CAUSE_KINDS.get(incident.cause, LoadKind.STEADY)
