"""Chooses the time window in which the load behind a run of late requests is measured.

A *run* is an incident, or a series of late requests that was too mild to be one. Its own time is a poor window for the
load: it misses the first requests of a burst, which were in time, and it may span a restart or a change of settings.

Suppose that a burst begins at 10:00, requests are late from 10:01 to 10:20, and the user rolls out more workers at
10:08. The window then reaches from 10:00 to the last scrape of the old process. The new workers have only inherited the
backlog, so their part of the run is no load of theirs.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import pairwise

from advisor.analysis.standing.reading import LoadReader
from advisor.delay.measure import CALM_SECONDS
from advisor.model.handover import LEASE_WAIT_SECONDS
from advisor.model.incident import Incident
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.observations import Observations
from advisor.signals.samples.curves import select_scrapes


class RunWindows:
    """Finds the windows of loads in one operator's observation, whose periods with one kind of load are `episodes`."""

    def __init__(self, observed: Observations, episodes: Sequence[Episode], reader: LoadReader) -> None:
        self._observed = observed
        self._episodes = episodes
        self._reader = reader

    def fit_to_episode(self, window: Window) -> Window:
        """Return the report's episode that covers about the same work as a window; if there is none, the window itself.

        The load and the report then show the same figures. An episode is taken if it is the only one that overlaps the
        window and is not quiet, if the operator did not start in it, and if its length is within `CALM_SECONDS` of the
        window's.
        """
        busy_windows = [episode.window for episode in self._episodes if episode.kind is not EpisodeKind.QUIET]
        overlapping = [busy for busy in busy_windows if busy.overlap(window.start, window.end)]
        if len(overlapping) != 1:
            return window
        episode_window = overlapping[0]
        has_start = any(start in episode_window for start in self._observed.starts)
        has_similar_length = abs(episode_window.seconds - window.seconds) <= CALM_SECONDS
        return episode_window if has_similar_length and not has_start else window

    def find_window(self, run: Incident) -> Window | None:
        """Return the window in which to measure the load behind a run of late requests.

        The window includes any burst that overlaps the run, and ends at the first rollout in the middle of the run,
        which means more than `LEASE_WAIT_SECONDS` after the run began. If the operator restarted, the window is
        the part with one process that has most of the run's time. If an episode covers about the same work as that
        part, the episode's window is returned instead (`fit_to_episode`).

        The result is None if that part has fewer than two scrapes. It is also None if the operator was down or starting
        for at least half of that part, unless the requests waited mostly for busy workers all the same.
        """
        part = self._find_part_with_one_process(run)
        times = select_scrapes(self._observed.scrapes, part)
        # A scrape at the very instant of a restart already shows the new process, and would give the load its settings.
        times = [time for time in times if time < part.end or time not in self._observed.starts]
        if len(times) < 2:
            return None
        window = Window(times[0], times[-1])
        if self._is_mostly_stopped(part) and not self._has_waited_for_busy_workers(run, window):
            return None
        return self.fit_to_episode(window)

    def _find_part_with_one_process(self, run: Incident) -> Window:
        """Return the time around a run in which one process of the operator ran, and that overlaps the run longest.

        The first rollout that comes more than `LEASE_WAIT_SECONDS` after the run began ends that time, even if
        most of the run follows. The new settings have inherited the backlog, so its delay says nothing about them; they
        are judged by their throughput instead (see `advisor.analysis.server_rows`).
        """
        around = self._widen_to_scrapes_and_bursts(run)
        # A rollout within the run's first `LEASE_WAIT_SECONDS` is not in its middle. The requests may have waited
        # for that restart.
        inherited_after = max(around.start, run.since) + LEASE_WAIT_SECONDS
        rollouts = [time for time in self._observed.all_rollouts if inherited_after < time <= around.end]
        end = min(rollouts, default=around.end)
        restarts = [start for start in self._observed.starts if around.start < start <= end]
        parts = [Window(since, until) for since, until in pairwise((around.start, *restarts, end))]
        return max(parts, key=lambda part: part.overlap(run.since, run.last_late))

    def _widen_to_scrapes_and_bursts(self, run: Incident) -> Window:
        """Return the time from the last scrape before a run to the first scrape after it, plus any overlapping burst.

        The first and the last requests of a burst may have been in time. They still belong to the load.
        """
        scrapes = self._observed.scrapes
        scrape_before = scrapes[max(0, bisect_right(scrapes, run.since) - 1)]
        scrape_after = scrapes[min(len(scrapes) - 1, bisect_left(scrapes, run.last_late))]
        bursts = [burst for burst in self._reader.bursts.windows if burst.overlap(scrape_before, scrape_after)]
        start = min((scrape_before, *(burst.start for burst in bursts)))
        end = max((scrape_after, *(burst.end for burst in bursts)))
        return Window(start, end)

    def _is_mostly_stopped(self, window: Window) -> bool:
        """Whether the operator was down or starting for at least half of a window.

        Two estimates of that time are made, and the larger one counts: the episodes in which the operator was down or
        starting, and the times in which new processes waited for the lease.
        """
        stops = (episode for episode in self._episodes if episode.is_outage or episode.kind is EpisodeKind.STARTUP)
        stopped_seconds = sum(window.overlap(stop.window.start, stop.window.end) for stop in stops)
        lease_waits = (handover.lease_wait for handover in self._observed.list_handovers())
        lease_wait_seconds = sum(window.overlap(wait.start, wait.end) for wait in lease_waits)
        return 2.0 * max(stopped_seconds, lease_wait_seconds) >= window.seconds

    def _has_waited_for_busy_workers(self, run: Incident, window: Window) -> bool:
        """Whether the late requests of a run waited mostly for busy workers, and not for a new process or its lease.

        That is so if the busiest controller's workers were busy in the window for more than half as long as the run
        lasted. The run must also have counted requests, or the window a burst of creations. Otherwise the workers may
        only have been going through the existing objects after the start.
        """
        controllers = self._reader.diagnose(window).case.signals.controllers
        utilisation = max((controller.utilisation.or_else(0.0) for controller in controllers), default=0.0)
        has_requests = bool(run.request_count) or self._reader.has_new_objects(window)
        run_seconds = run.last_late - run.since
        return has_requests and 2.0 * utilisation * window.seconds > run_seconds
