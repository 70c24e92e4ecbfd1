"""Episodes: periods of start-up, load or quiet in an observation.

Start-up: from a process start until the initial list has drained, or changes keep it from draining.
Load: keys wait or workers are busy. Quiet: the rest.
Short pauses do not end a load, and a load shorter than ``shortest_seconds`` is part of the quiet around it.
An operator that is always busy has no quiet, so a time of long waits is a load of its own within a longer one.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise

import msgspec
from msgspec.structs import replace

from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.initial_list import MIN_LIST_KEYS, follow_initial_list
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.samples.curves import increases, select_scrapes

_MIN_CALM_SCRAPES = 4


class CutRules(msgspec.Struct, frozen=True, kw_only=True):
    """Limits between start-up, load and quiet."""

    busy_workers: float = 0.05
    """Mean busy workers at which an interval is load; below it the operator hardly works."""
    unfinished_seconds: float = 1.0
    """Total running time of unfinished reconciles at which an interval is load."""
    merge_seconds: float = 10.0
    """Longest pause within a load, since polling comes in bursts. A pause of one scrape interval never ends a load."""
    shortest_seconds: float = 3.0
    """Shortest load that is an episode of its own."""
    startup_seconds: float = USUAL_HANDOVER_SECONDS
    """Longest time from a process start until its initial list begins to drain."""
    startup_keys: float = MIN_LIST_KEYS
    """Depth at which the initial list is an episode of its own."""
    long_wait_seconds: float = 5.0
    """Mean queue wait between two scrapes at which a part of a load is set apart from the rest."""
    short_wait_seconds: float = 1.0
    """Queue wait below which that part ends."""
    calm_seconds: float = 60.0
    """Shortest time of short waits that is set apart from long ones; at least four scrape intervals."""


def cut_episodes(
    controllers: Sequence[ControllerSeries],
    scrapes: Sequence[float],
    starts: Sequence[float],
    rules: CutRules,
) -> tuple[Episode, ...]:
    """Return the episodes of the whole scraped time; empty with fewer than two scrapes."""
    if len(scrapes) < 2:  # an interval has two ends
        return ()
    episodes: list[Episode] = []
    reached = scrapes[0]
    for start in starts:
        startup = _startup(controllers, scrapes, start, rules)
        if startup is not None and startup.window.start >= reached:
            before = select_scrapes(scrapes, Window(reached, startup.window.start))
            episodes.extend(_loads_and_quiet(controllers, before, rules))
            episodes.append(startup)
            reached = startup.window.end
    episodes.extend(_loads_and_quiet(controllers, select_scrapes(scrapes, Window(reached, scrapes[-1])), rules))
    return tuple(episodes)


def set_apart(episodes: Sequence[Episode], incident: Window, pause_seconds: float, rules: CutRules) -> list[Episode]:
    """Return the episodes with one for an incident, so that its figures are those of its time alone.

    What little an episode has before or after the incident stays with it. Start-ups and outages keep their bounds.
    """
    result: list[Episode] = []
    is_joining = False
    for episode in episodes:
        window = episode.window
        # The incident's ends are known only to a scrape interval.
        is_outside = window.overlap(incident.start, incident.end) < min(pause_seconds, window.seconds)
        if is_outside or episode.is_outage or episode.kind is EpisodeKind.STARTUP:
            result.append(episode)
            is_joining = False
            continue
        start = incident.start if incident.start - window.start >= rules.calm_seconds else window.start
        end = incident.end if window.end - incident.end >= rules.calm_seconds else window.end
        inner = replace(episode, window=Window(start, end))
        if start > window.start:
            result.append(replace(episode, window=Window(window.start, start)))
        result.append(_join(result.pop(), inner) if is_joining else inner)
        if end < window.end:
            result.append(replace(episode, window=Window(end, window.end)))
        is_joining = True
    return result


def _join(first: Episode, second: Episode) -> Episode:
    busier = first if first.kind is EpisodeKind.LOAD else second
    return replace(busier, window=Window(first.window.start, second.window.end))


def _startup(
    controllers: Sequence[ControllerSeries], scrapes: Sequence[float], started: float, rules: CutRules
) -> Episode | None:
    """Return the start-up episode after a process start; None if no sample shows it."""
    if not scrapes[0] - rules.startup_seconds <= started < scrapes[-1]:
        return None
    begin = scrapes[max(0, bisect_right(scrapes, started) - 1)]
    reach = Window(max(begin, started), max(begin, started) + rules.startup_seconds)
    list_end = follow_initial_list(controllers, scrapes, reach, rules.startup_keys)
    if list_end is None:
        return None
    reason = "the process had just started: every object entered the queue at priority -100, until all were reconciled"
    return Episode(EpisodeKind.STARTUP, Window(begin, list_end.time), reason)


_QUIET_REASON = "no object waited and hardly a worker was busy"


def _loads_and_quiet(
    controllers: Sequence[ControllerSeries], times: Sequence[float], rules: CutRules
) -> Iterator[Episode]:
    if len(times) < 2:  # an interval has two ends
        return
    interval_seconds = (times[-1] - times[0]) / (len(times) - 1)
    loads = _merge(_active_intervals(controllers, times, rules), max(rules.merge_seconds, 1.5 * interval_seconds))
    reached = times[0]
    for load in loads:
        if load.seconds < rules.shortest_seconds:
            continue
        if load.start > reached:
            yield Episode(EpisodeKind.QUIET, Window(reached, load.start), _QUIET_REASON)
        calm_seconds = max(rules.calm_seconds, _MIN_CALM_SCRAPES * interval_seconds)
        cuts = _cut_at_long_waits(controllers, select_scrapes(times, load), calm_seconds, rules)
        for start, end in pairwise((load.start, *cuts, load.end)):
            yield Episode(EpisodeKind.LOAD, Window(start, end), "objects waited or workers were busy")
        reached = load.end
    if reached < times[-1]:
        yield Episode(EpisodeKind.QUIET, Window(reached, times[-1]), _QUIET_REASON)


def _active_intervals(
    controllers: Sequence[ControllerSeries], times: Sequence[float], rules: CutRules
) -> Iterator[Window]:
    busy, waiting, unfinished = [0.0] * (len(times) - 1), [0.0] * len(times), [0.0] * len(times)
    waited = [0.0] * len(busy)
    for controller in controllers:
        waited = _sums(waited, increases(controller.wait, times))
        busy = _sums(busy, controller.busy_seconds_each(times))
        waiting = _sums(waiting, controller.backlog.get_each(times))
        unfinished = _sums(unfinished, controller.unfinished.get_each(times))
    for index, (start, end) in enumerate(pairwise(times)):
        is_working = busy[index] >= rules.busy_workers * (end - start)
        is_unfinished = max(unfinished[index : index + 2]) >= rules.unfinished_seconds
        # A backlog that comes and goes between two scrapes shows only in the total of the waits.
        has_unseen_backlog = not waiting[index] and waited[index] - busy[index] >= end - start
        if is_working or is_unfinished or has_unseen_backlog or waiting[index + 1] > 0:
            yield Window(start, end)


def _cut_at_long_waits(
    controllers: Sequence[ControllerSeries], times: Sequence[float], calm_seconds: float, rules: CutRules
) -> list[float]:
    """Return the times within a load at which long waits begin after a calm period, or end before one."""
    if times[-1] - times[0] <= calm_seconds:
        return []
    waiting, long_waits = set[int](), list[float]()
    for controller in controllers:
        waits, gets = increases(controller.wait, times), increases(controller.gets, times)
        for index, backlog in enumerate(controller.backlog.get_each(times)[1:]):
            count, seconds = gets[index] or 0.0, times[index + 1] - times[index]
            wait_seconds = (waits[index] or 0.0) / count if count else 0.0
            # A wait is counted when it ends; until then only the backlog shows it (Little's law).
            is_backlogged = backlog and backlog * seconds >= rules.short_wait_seconds * count
            if is_backlogged or wait_seconds >= rules.short_wait_seconds:
                waiting.add(index)
            if wait_seconds >= rules.long_wait_seconds:
                long_waits.append(times[index + 1])
    parts = _merge((Window(times[index], times[index + 1]) for index in sorted(waiting)), calm_seconds)
    parts = [part for part in parts if any(time in part for time in long_waits)]
    begins = [part.start for part in parts if part.start - times[0] >= calm_seconds]
    return sorted((*begins, *(part.end for part in parts if times[-1] - part.end >= calm_seconds)))


def _sums(values: Sequence[float], others: Sequence[float | None]) -> list[float]:
    return [value + (other or 0.0) for value, other in zip(values, others, strict=True)]


def _merge(intervals: Iterator[Window], pause_seconds: float) -> list[Window]:
    """Join intervals with a pause of at most ``pause_seconds`` between them."""
    merged: list[Window] = []
    for interval in intervals:
        if merged and interval.start - merged[-1].end <= pause_seconds:
            merged[-1] = Window(merged[-1].start, interval.end)
        else:
            merged.append(interval)
    return merged
