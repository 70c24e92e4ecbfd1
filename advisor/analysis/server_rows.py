"""Measures the rows of the API server's table (`advisor.advice.server`), and those on both sides of a rollout.

Nothing here judges a capacity. A backlog or a burst gives a row for each minute. The calm time around them gives a row
too, and so do the peaks of a load (`peak_rows.py`).
"""

import math
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from typing import Final

from msgspec.structs import replace

from advisor.advice.server.rows import (
    MIN_FAILURES,
    NEAR_SECONDS,
    SAME_FACTOR,
    Pressure,
    Row,
    has_more_failures,
    pool_pods,
)
from advisor.advice.server.table import ServerTable
from advisor.analysis.options import Options
from advisor.analysis.peak_rows import find_peak_row
from advisor.delay.work import TRIAL_SECONDS
from advisor.model.advice import KEPT_SECONDS, PodSpan, RolloutTrial, Writes
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.pod_spans import list_pod_spans
from advisor.signals.samples.curves import select_scrapes

_ROW_SECONDS: Final = 60.0
_JITTER_SECONDS: Final = 1.0
"""Real scrapes come a little earlier or later than their interval says."""
_MIN_AGE_SECONDS: Final = 20.0
_MAX_PAUSE_SECONDS: Final = 30.0
"""A backlog goes on through a rollout if the workers were free for at most this long around it."""
_MIN_PODS: Final = 10
_MIN_BUSY_PODS: Final = 2.0
"""With fewer Pods under way, none has to wait for another."""
_MIN_SHARP_SPANS: Final = 3
"""A burst may fill only a part of its first and its last span. Only a span between them shows its parallel Pods."""


class RowReader:
    """Measures rows in one operator's observation.

    Args:
        observed: the observation. The time before its last rollout counts too.
        options: give the share of its CPU limit from which the operator counts as held back by it.
        likely_cores: the CPU limits that the operator may have while the data shows none.
    """

    def __init__(self, observed: Observations, options: Options, likely_cores: Sequence[float] = ()) -> None:
        self._observed = observed.with_earlier_time()
        self._likely_cores = likely_cores
        self._cpu_used_ratio = options.thresholds.cpu_used_ratio

    def list_new_rows(self, table: ServerTable) -> list[Row]:
        """Return the rows that a table lacks. Its newest rows are measured again, since they may have grown."""
        scrapes = self._observed.answered_scrapes
        if not scrapes:
            return []
        newest = max((row.until for row in table.rows if row.until <= scrapes[-1]), default=-math.inf)
        since = max(scrapes[0], newest - NEAR_SECONDS)
        # A row whose beginning is no longer read stays as it is.
        cut_rows = [row for row in table.rows if row.since < since < row.until and row.pressure is not Pressure.PEAKS]
        rows = self.list_rows(since)
        return [row for row in rows if not any(_is_part_of(row, cut) for cut in cut_rows)]

    def list_rows(self, since: float) -> list[Row]:
        """Return the rows from a Unix time on."""
        rows: list[Row] = []
        for lifetime in _list_working_times(self._observed):
            workers = self._observed.settings(lifetime).concurrency.value
            if lifetime.end <= since or not workers:
                continue
            spans = self._list_spans(Window(max(since, lifetime.start), lifetime.end))
            for stretch in _split_into_stretches(spans):
                rows += _make_rows(stretch, workers)
            rows += _list_peak_rows(spans, workers)
        measurable = (row for row in rows if _is_measurable(row, self._observed.answered_scrapes[-1]))
        return [replace(row, can_skip_unseen=self._observed.can_skip_unseen) for row in measurable]

    def measure_pods(self, window: Window) -> Writes | None:
        """Return the Pods of one process in a window, at their mean rate; None if there were too few."""
        parts = [span.pods for span in self._list_spans(window)]
        if sum(part.count for part in parts) < _MIN_PODS:
            return None
        pods = pool_pods(parts)
        return replace(pods, parallel=pods.attempt_count * pods.seconds / window.seconds)

    def find_trial(self, known: RolloutTrial | None) -> RolloutTrial | None:
        """Return the Pods on both sides of the last rollout; None unless they show its result.

        They do if the rollout met a backlog, or if its fewer workers have ended failures.
        The `known` trial of an earlier analysis stays until another rollout follows.
        """
        time = max(self._observed.all_rollouts, default=-math.inf)
        if known is not None and known.time >= time:
            return known if self._observed.scrapes[-1] - known.time <= KEPT_SECONDS else None
        return self._measure_trial(time)

    def _measure_trial(self, time: float) -> RolloutTrial | None:
        observed = self._observed
        sides = [(old, new) for old, new in pairwise(_list_working_times(observed)) if old.end <= time <= new.start]
        if not sides:
            return None
        old, new = sides[0]
        reach_seconds = max(TRIAL_SECONDS, 2.0 * observed.usual_pause_seconds)
        earlier = self._list_busiest_spans(Window(max(old.start, old.end - reach_seconds), old.end))
        later = self._list_busiest_spans(Window(new.start, min(new.end, new.start + reach_seconds)))
        if any(sum(span.pods.count for span in side) < _MIN_PODS for side in (earlier, later)):
            return None
        before, after = (pool_pods([span.pods for span in side]) for side in (earlier, later))
        workers_before = observed.settings(old).concurrency.value or before.parallel
        workers = observed.settings(new).concurrency.value or after.parallel

        has_ended = later[-1].window.end < observed.answered_scrapes[-1] or new.seconds >= TRIAL_SECONDS
        is_served = later[-1].has_backlog and not _count_waiting(observed)
        has_early_result = new.seconds >= _MIN_AGE_SECONDS and (is_served or has_more_failures(after, before))
        pause_seconds = (old.end - earlier[-1].window.end) + (later[0].window.start - new.start)
        is_one_backlog = earlier[-1].has_backlog and later[0].has_backlog and pause_seconds <= _MAX_PAUSE_SECONDS
        has_ended_failures = workers < workers_before and has_more_failures(before, after)
        if not (has_ended or has_early_result) or not (is_one_backlog or has_ended_failures):
            return None
        return RolloutTrial(
            time=time,
            workers_before=workers_before,
            workers=workers,
            before=before,
            after=after,
            cpu_cores=observed.measure_cpu_cores(Window(new.start, later[-1].window.end)),
        )

    def _list_busiest_spans(self, window: Window) -> list[PodSpan]:
        """Return the spans of a window that had a backlog, or else those that were busy."""
        spans = [span for span in self._list_spans(window) if _get_pressure(span) is not Pressure.CALM]
        return [span for span in spans if span.has_backlog] or spans

    def _list_spans(self, window: Window) -> list[PodSpan]:
        """Return the spans of a window, marked as distorted where the operator's own limits may have slowed Pods."""
        observed = self._observed
        values = observed.settings(window).values
        spans = []
        for span in list_pod_spans(observed, select_scrapes(observed.answered_scrapes, window)):
            if observed.resizes:  # a limit has changed without a restart
                values = observed.settings(span.window).values
            is_distorted = span.pods.is_distorted or self._is_held_back(span, values)
            spans.append(span._replace(pods=replace(span.pods, is_distorted=is_distorted)))
        return spans

    def _is_held_back(self, span: PodSpan, values: SettingValues) -> bool:
        """Whether the operator's QPS or CPU limit, rather than the server, may have decided the rate of Pods."""
        if SAME_FACTOR * span.pods.per_second >= values.get_limit(SettingName.QPS):
            return True
        mean_cores = self._observed.measure_cpu_cores(span.window) or 0.0
        peak_cores = mean_cores * span.window.seconds / span.sending_seconds
        if values.is_known(SettingName.CPU):
            return peak_cores >= self._cpu_used_ratio * values.get_limit(SettingName.CPU)
        possible_cores = [cores for cores in self._likely_cores if mean_cores <= SAME_FACTOR * cores]
        may_be_at_limit = any(peak_cores >= self._cpu_used_ratio * cores for cores in possible_cores)
        return may_be_at_limit and not span.are_only_pods_slow


def list_all_spans(observed: Observations) -> list[PodSpan]:
    """Return the spans with Pods of all the operator's processes, also of those before the last rollout."""
    whole = observed.with_earlier_time()
    lifetimes = (select_scrapes(whole.answered_scrapes, lifetime) for lifetime in _list_working_times(whole))
    return [span for scrapes in lifetimes for span in list_pod_spans(whole, scrapes)]


def find_working_since(observed: Observations) -> float | None:
    """Return the first scrape at which the operator's present process worked; None if no scrape shows that."""
    lifetimes = _list_working_times(observed)
    is_working = bool(lifetimes) and lifetimes[-1].end == observed.answered_scrapes[-1]
    return lifetimes[-1].start if is_working else None


def _list_working_times(observed: Observations) -> list[Window]:
    """Return the time from the first to the last scrape at which each process of the operator worked, in order."""
    scrapes = observed.answered_scrapes
    if len(scrapes) < 2:  # a window has two ends
        return []
    starts = sorted({start for start in (*observed.starts, *observed.all_rollouts) if scrapes[0] < start})
    windows = []
    for start, end in pairwise((scrapes[0], *starts, math.inf)):
        lifetime = Window(start, max(start, min(end, scrapes[-1])))
        if start > scrapes[0]:
            lifetime = observed.find_handover(start).find_serving_time(lifetime.end)
        times = [time for time in select_scrapes(scrapes, lifetime) if time < end]
        if len(times) > 1:
            windows.append(Window(times[0], times[-1]))
    return windows


def _list_peak_rows(spans: Sequence[PodSpan], workers: float) -> Iterator[Row]:
    """Yield the peaks of each `NEAR_SECONDS`, counted back from the last span."""
    for _, group in groupby(spans, lambda span: (spans[-1].window.end - span.window.end) // NEAR_SECONDS):
        if (row := find_peak_row(list(group), workers)) is not None:
            yield row


def _is_measurable(row: Row, now: float) -> bool:
    """Whether a row has enough Pods, and is not so young that its first timeouts may still be to come."""
    has_shown_result = now - row.since >= _MIN_AGE_SECONDS or row.pods.failed_count >= MIN_FAILURES
    return row.pods.count >= _MIN_PODS and has_shown_result


def _count_waiting(observed: Observations) -> float:
    """Return the RayClusters that waited for a worker at the last scrape."""
    controller = observed.select_series().pod_controller
    return 0.0 if controller is None else controller.backlog.get(observed.answered_scrapes[-1]) or 0.0


def _is_part_of(row: Row, other: Row) -> bool:
    return row.pressure is other.pressure and row.since < other.until


def _get_pressure(span: PodSpan) -> Pressure:
    if span.has_backlog:
        return Pressure.BACKLOG
    return Pressure.BUSY if span.pods.parallel >= _MIN_BUSY_PODS else Pressure.CALM


def _split_into_stretches(spans: Sequence[PodSpan]) -> Iterator[list[PodSpan]]:
    """Yield the runs of spans with the same pressure. Only a calm run goes on through a time without Pods."""
    stretch: list[PodSpan] = []
    for span in spans:
        if stretch and not _continues(stretch[-1], span):
            yield stretch
            stretch = []
        stretch.append(span)
    if stretch:
        yield stretch


def _continues(last: PodSpan, span: PodSpan) -> bool:
    pressure = _get_pressure(span)
    max_gap_seconds = NEAR_SECONDS if pressure is Pressure.CALM else 0.0
    return pressure is _get_pressure(last) and span.window.start - last.window.end <= max_gap_seconds


def _make_rows(stretch: Sequence[PodSpan], workers: float) -> Iterator[Row]:
    """Yield the rows of one run of spans. They end on the clock, and a short piece joins its neighbour."""
    pressure = _get_pressure(stretch[0])
    row_seconds = NEAR_SECONDS / 2.0 if pressure is Pressure.CALM else _ROW_SECONDS
    short_seconds = row_seconds / 2.0 + _JITTER_SECONDS
    pieces: list[list[PodSpan]] = []
    for _, group in groupby(stretch, lambda span: span.window.start // row_seconds):
        piece = list(group)
        is_short_end = piece[-1] is stretch[-1] and _measure_seconds(piece) <= short_seconds
        if pieces and (is_short_end or _measure_seconds(pieces[-1]) <= short_seconds):
            pieces[-1] += piece
        else:
            pieces.append(piece)
    is_blurred = pressure is Pressure.BUSY and len(stretch) < _MIN_SHARP_SPANS
    for piece in pieces:
        pods = replace(pool_pods([span.pods for span in piece]), is_blurred=is_blurred)
        yield Row(
            since=piece[0].window.start, until=piece[-1].window.end, workers=workers, pressure=pressure, pods=pods
        )


def _measure_seconds(spans: Sequence[PodSpan]) -> float:
    return spans[-1].window.end - spans[0].window.start
