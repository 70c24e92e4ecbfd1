"""Rebuilds the load from metrics, where no object changes show it.

KubeRay's count of RayClusters gives their arrivals, POST requests give their Pods, and the reconcile histogram shows a
cluster that is much larger than the others. Long reconciles without new clusters are scale-ups. Scrapes do not show
when objects came between them: runs fit that to the measured waits.
"""

import math
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from operator import sub
from statistics import fmean, median_low
from typing import Final, NamedTuple

from advisor.knowledge.defaults import LEASE_WRITES_PER_SECOND, MAX_EVENTS_PER_OBJECT
from advisor.model.inputs.demand_trace import ClusterTrace, DemandTrace, PodTimes
from advisor.signals.metrics.activity import Activity
from advisor.signals.operator_signals import OperatorSignals
from advisor.simulator.fitting.calibration import RandomSource
from advisor.simulator.fitting.numerics import adjust, shape
from advisor.simulator.fitting.operating_point import OperatingPoint, get_settings, make_operating_point
from advisor.simulator.fitting.reduced_load import FIXED_WRITES, ReducedLoad

_NO_PODS: Final = PodTimes(0, None, None, 0.0, None)
_OWNER_POSTS: Final = 4
"""POST requests of a new RayJob or RayService: its cluster, a Service, a Job or a second Service, and an Event."""
_MIN_CLUSTER_POSTS: Final = 6
"""POST requests of a new RayCluster with one worker: a Service and two Pods, each with an Event."""
_CREATING_WRITES: Final = 2.2
"""A reconcile that takes as long as this many writes does more than write a status."""
_MIN_GROWN_SHARE: Final = 0.5
"""With fewer new clusters than this share of such reconciles, the load is one of scale-ups, or deletions hide it."""
_HUGE_FACTOR: Final = 4.0
"""Reconciles of equal clusters differ by less, although a client's burst or a retry makes them differ."""
_FULL_BUCKET_RATIO: Final = 0.8
"""A limiter that holds workers up lets its QPS pass; the count of Pods and the busy time are estimates, hence less."""
_MAX_PODS: Final = 1_000_000
_MAX_EXISTING: Final = 2000
"""These two only bound the work for absurd counters."""
_MIN_ENDED_SHARE: Final = 0.1
"""If fewer of the RayJobs have ended, they say too little about how long one runs."""
_POD_START_SPREAD: Final = (0.8, 1.0, 1.2)
"""Assumed, since metrics have no times of single Pods."""
_WAITING_KEYS_FACTOR: Final = 1.5
"""From an earliness of two thirds on, every key in the queue is taken for a scale-up that has come."""
_SLOWEST_POD_FACTOR: Final = 1.15
"""A cluster waits for the slowest of its Pods."""
_CLOSE_RATIO: Final = 0.1
"""Queue waits differ about this much between equal runs (docs/validation/fidelity.md#noise-of-equal-runs)."""
_USUAL_EARLINESS: Final = 0.5


def rebuild_point(
    name: str, signals: OperatorSignals, activity: Activity, calm_ready_seconds: float | None, random: RandomSource
) -> OperatingPoint | None:
    """Return the operating point that reproduces the metrics; None if they show neither new Pods nor polls.

    `calm_ready_seconds` is the time until ready without queue waits. Without it, these waits hide the start of
    Pods, so the point has no time until ready.
    """
    work = _Work.find(signals, activity, random)
    own_seconds = (median_low(work.sizes or (0,)) + FIXED_WRITES) * (work.write_seconds or 0.0)
    pod_start_seconds = max(0.0, (calm_ready_seconds or 0.0) - own_seconds) / _SLOWEST_POD_FACTOR
    has_ready_time = work.is_new and bool(calm_ready_seconds)
    inferred = (("POST", work.write_seconds),) if work.write_seconds else ()

    def make_point(earliness: float) -> OperatingPoint:
        point = make_operating_point(name, signals, add_polled(work.make_trace(earliness), activity))
        measured = replace(
            point.measured,
            ready_seconds_mean=activity.ready_seconds_mean if has_ready_time else None,
            pod_running_seconds=pod_start_seconds,
            conflicts=None,  # they depend on the times of single Pods
            write_seconds=work.write_seconds,
            api_seconds_by_verb=point.measured.api_seconds_by_verb or inferred,
            is_limiter_hidden=work.is_limiter_hidden,
            interval_quantiles=tuple(factor * work.pod_seconds for factor in shape(()) if work.pod_seconds),
            running_quantiles=_POD_START_SPREAD,
        )
        return replace(point, measured=measured, is_rebuilt=True)

    point = make_point(_USUAL_EARLINESS)
    if not work.sizes:
        return None if point.measured.polling is None else point
    load, waited_seconds = ReducedLoad(point, random), point.measured.waiting_key_seconds or 0.0

    def estimate_waiting_seconds(earliness: float) -> float:
        return load.estimate_waiting_seconds(make_point(earliness))

    tolerance = _CLOSE_RATIO * waited_seconds
    return make_point(adjust(estimate_waiting_seconds, waited_seconds, tolerance, _USUAL_EARLINESS, (0.0, 1.0)))


def add_polled(trace: DemandTrace, activity: Activity) -> DemandTrace:
    """Add the RayJobs and RayServices that are polled from the start, and for how long a RayJob runs."""
    arrivals = {"RayJob": len(trace.jobs), "RayService": len(trace.services)}
    standing = {
        kind: _count_standing(counts, has_arrivals=arrivals[kind] > 0) for kind, counts in activity.polled.items()
    }
    job_seconds = None
    if arrivals["RayJob"]:
        job_seconds = _estimate_job_seconds(activity, standing["RayJob"] + arrivals["RayJob"])
    polled = tuple((kind, count) for kind, count in standing.items() if count)
    return replace(trace, polled=polled, job_seconds=job_seconds)


def _count_standing(counts: Sequence[float], *, has_arrivals: bool) -> int:
    """Return how many objects of a kind are polled from the start, given their number at each scrape."""
    if has_arrivals:
        return round(counts[0])
    # Objects whose arrivals do not show are taken to be there all the time, as many as while there were most.
    high_count = max(counts) / 2.0
    return round(fmean(count for count in counts if count >= high_count))


def _estimate_job_seconds(activity: Activity, job_count: int) -> float | None:
    """Return for how long a RayJob runs once its cluster is ready; None if hardly any of them has ended."""
    polled = activity.polled["RayJob"]
    ended_count = job_count - polled[-1]
    if ended_count <= _MIN_ENDED_SHARE * job_count:
        return None
    stay_seconds = fmean(polled) * activity.times[-1] / ended_count  # Little's law
    # The time until ready is that of all clusters, so it may not take away most of a job's stay.
    start_seconds = min(activity.ready_seconds_mean or 0.0, stay_seconds / 2.0)
    return stay_seconds - start_seconds


class _Writes(NamedTuple):
    """What the RayCluster controller wrote."""

    new_clusters: int
    posts: float  # of Pods, Services and their Events
    statuses: float
    busy_seconds: float
    seconds: float | None  # mean time of one, if the release exposes it


def _count_writes(signals: OperatorSignals, activity: Activity) -> _Writes:
    requests, main = activity.requests, signals.controller("raycluster")
    new = {kind: _list_growth(counts)[-1] for kind, counts in activity.objects.items()}
    clusters = round(new.pop("RayCluster", 0.0))
    # Before 1.7, repeated Events are patches.
    posts = requests["POST"] + (0.0 if get_settings(signals).events_as_series else requests["PATCH"])
    return _Writes(
        new_clusters=clusters,
        posts=max(0.0, posts - _OWNER_POSTS * min(sum(new.values()), clusters)),
        statuses=max(0.0, requests["PUT"] - LEASE_WRITES_PER_SECOND * activity.times[-1]),
        busy_seconds=0.0 if main is None else main.busy_worker_seconds.or_else(0.0),
        seconds=signals.client.write_api_seconds_mean.value,
    )


def _count_served(activity: Activity, reconciles: Sequence[tuple[float, float]], writes: _Writes) -> tuple[int, bool]:
    """Return how many reconciles created Pods, and whether they were those of new clusters."""
    # Up to every second POST is an Event, which no worker waits for.
    creations = writes.posts / 2.0
    max_count = min(len(reconciles), round(creations))
    write_seconds = writes.seconds or writes.busy_seconds / max(1.0, creations + writes.statuses)
    long_count = min(max_count, sum(seconds >= _CREATING_WRITES * write_seconds for seconds, _ in reconciles))
    # Under a CPU quota many reconciles are long without creating anything, so the requests count as well.
    served_count = min(long_count, writes.posts / _MIN_CLUSTER_POSTS)
    are_clusters_new = writes.new_clusters > 0 and writes.new_clusters >= _MIN_GROWN_SHARE * served_count
    if not are_clusters_new:
        return long_count or max_count, False  # with one new Pod, a reconcile is too short to stand out
    # A new cluster that is no longer in the queue has been served, however short its reconcile was.
    dequeued_count = writes.new_clusters - round(activity.depths[-1])
    return min(max(long_count, dequeued_count), writes.new_clusters, len(reconciles)), True


@dataclass(frozen=True, slots=True)
class _Work:
    """The clusters that were created or scaled, in order of time."""

    activity: Activity
    random: RandomSource
    sizes: Sequence[int]  # new worker Pods of each
    started: Sequence[float]  # how many of them a worker had begun by each scrape
    begins: Sequence[float]  # the earliest time for them in each interval
    is_new: bool  # whether they are new clusters, which KubeRay counted
    write_seconds: float | None
    is_limiter_hidden: bool
    pod_seconds: float  # time to create a Pod, which admission can make longer than other writes; 0 if unknown

    @classmethod
    def find(cls, signals: OperatorSignals, activity: Activity, random: RandomSource) -> "_Work":
        """Find number and sizes of the clusters."""
        settings, writes = get_settings(signals), _count_writes(signals, activity)
        reconciles = _list_reconciles(activity, round(writes.posts + writes.statuses))
        count, is_new = _count_served(activity, reconciles, writes)
        served = sorted(reconciles[:count], key=lambda reconcile: reconcile[1])
        durations, starts = [seconds for seconds, _ in served], [start for _, start in served]
        sizes = _share_pods(durations, writes.posts, is_new, as_series=settings.events_as_series)
        # Each new cluster also has a head Pod and a Service.
        new_count = count if is_new else 0
        pods = sum(sizes) + new_count
        if is_new:
            waiting = writes.new_clusters - count
        else:
            # The other half of the queue are taken for clusters that only wait for a status.
            waiting = min(count, round(activity.depths[-1] / 2.0))
        # Before 1.7 no series shows the limiter, but a full bucket lets just QPS Pods pass each second.
        allowed = settings.burst + _FULL_BUCKET_RATIO * settings.qps * writes.busy_seconds / settings.concurrency
        is_hidden = writes.seconds is None and settings.qps > 0.0 and pods > allowed
        write_seconds = writes.busy_seconds / max(1.0, pods + new_count + writes.statuses)
        status_only = reconciles[count : round(writes.statuses)]
        if is_hidden and status_only:
            # A status has its own bucket, so the reconciles that only write one do not wait for the limiter.
            write_seconds = min(write_seconds, median_low(seconds for seconds, _ in status_only))
        return cls(
            activity,
            random,
            sizes=[*sizes, *[median_low(sizes)] * waiting] if sizes else [],
            started=[0, *(bisect_left(starts, time) for time in activity.times[1:-1]), len(sizes)],
            begins=_list_begins(activity, settings.concurrency),
            is_new=is_new,
            write_seconds=writes.seconds or write_seconds or None,
            is_limiter_hidden=is_hidden,
            pod_seconds=_estimate_pod_seconds(signals, durations, sizes, is_new),
        )

    def make_trace(self, earliness: float) -> DemandTrace:
        """Return the load; from 0 to 1, `earliness` lets objects come closer together and so wait longer."""
        activity = self.activity
        existing = min(_MAX_EXISTING, round(activity.objects["RayCluster"][0])) if activity.objects else 0
        clusters = list(self._list_new(earliness) if self.is_new else self._list_scaled(earliness, existing))
        idle = existing - (0 if self.is_new else len(clusters))
        owners = (self._list_times(activity.objects.get(kind), earliness) for kind in ("RayJob", "RayService"))
        jobs, services = (
            tuple((time, f"new/{prefix}-{index}") for index, time in enumerate(times))
            for prefix, times in zip(("job", "service"), owners, strict=True)
        )
        old = (ClusterTrace(f"old/cluster-{index}", None, 0, None) for index in range(idle))
        return DemandTrace(activity.start, activity.times[-1], (*old, *clusters), _NO_PODS, jobs, services)

    def _spread(self, totals: Sequence[float], closeness: float) -> list[float]:
        """Return a time for each of the objects that have come by each scrape.

        With closeness 0 they come at random times of their interval; with 1 together, next to the busier neighbour.
        """
        counts = [0, *(round(later) - round(earlier) for earlier, later in pairwise(totals)), 0]
        random, times = self.random(0), list[float]()
        for index, (start, end) in enumerate(zip(self.begins, self.activity.times[1:], strict=True), 1):
            before, count, after = counts[index - 1 : index + 2]
            width = (1.0 - closeness) ** 2 * (end - start)
            continues_in_next = after > max(before, count / 2.0)
            first = end - width if continues_in_next else start
            times += sorted(first + width * random.random() for _ in range(count))
        return times

    def _list_times(self, counts: Sequence[float] | None, earliness: float) -> list[float]:
        return self._spread(_list_growth(counts), earliness) if counts and self.sizes else []

    def _list_new(self, earliness: float) -> Iterator[ClusterTrace]:
        owned = self.activity.owned_clusters
        plain = list(map(sub, self.activity.objects["RayCluster"], owned))
        arrivals = sorted(
            (time, counts is owned) for counts in (plain, owned) for time in self._list_times(counts, earliness)
        )
        for index, ((time, is_owned), size) in enumerate(zip(arrivals, self.sizes, strict=False)):
            yield ClusterTrace(f"new/cluster-{index}", time, size, None, is_owned=is_owned)

    def _list_scaled(self, earliness: float, existing: int) -> Iterator[ClusterTrace]:
        """Scale the clusters in turn. A scale-up has come once a worker has begun it, or its key waits."""
        share, total = min(1.0, _WAITING_KEYS_FACTOR * earliness), len(self.sizes)
        come = (
            min(total, count + share * depth) for count, depth in zip(self.started, self.activity.depths, strict=True)
        )
        times = self._spread([0.0, *list(accumulate(come, max))[1:-1], total], earliness)
        keys = min(total, existing or total)
        for index in range(keys):
            scaled = tuple(zip(times[index::keys], accumulate(self.sizes[index::keys]), strict=True))
            yield ClusterTrace(f"scaled/cluster-{index}", None, 0, None, scaled)


def _list_growth(counts: Sequence[float]) -> list[float]:
    """Return the total increase of a count up to each scrape."""
    return list(accumulate((max(0.0, later - earlier) for earlier, later in pairwise(counts)), initial=0.0))


def _list_reconciles(activity: Activity, writes: int) -> list[tuple[float, float]]:
    """Return duration and start of the longest reconciles, the longest first; no more than could have written."""
    found = [(activity.running_seconds, activity.times[-1], activity.times[-1], 1)] if activity.running_seconds else []
    for (start, end), ended in zip(pairwise(activity.times), activity.reconciles, strict=True):
        found += [(seconds, start, end, count) for seconds, count in ended]
    reconciles: list[tuple[float, float]] = []
    for seconds, start, end, count in sorted(found, reverse=True):
        ends = (start + (end - start) * (index + 0.5) / count for index in range(min(count, writes - len(reconciles))))
        reconciles += [(seconds, time - seconds) for time in ends]
    return reconciles


def _estimate_pod_seconds(
    signals: OperatorSignals, durations: Sequence[float], sizes: Sequence[int], is_new: bool
) -> float:
    """Return what the status and the Service leave of the reconciles' time for each Pod."""
    update = next((verb.api_seconds_mean.value for verb in signals.client.verbs if verb.verb == "PUT"), None)
    if not update or not sizes:
        return 0.0
    new_count = len(sizes) if is_new else 0  # each has a Service and a head Pod
    other_writes = len(sizes) + new_count
    return max(0.0, sum(durations) - other_writes * update) / (sum(sizes) + new_count)


def _share_pods(durations: Sequence[float], posts: float, is_new: bool, *, as_series: bool) -> list[int]:
    """Return the worker Pods of each reconcile, which together with their Events make the POST requests."""
    if not durations:
        return []
    usual = median_low(durations)
    weights = list(accumulate(seconds / usual if seconds >= _HUGE_FACTOR * usual else 1.0 for seconds in durations))
    fixed = 2 if is_new else 0  # the Service and the head
    min_size = 0 if is_new else 1  # a scale-up adds a Pod

    def list_sizes(pods: int) -> list[int]:
        totals = [0, *(round(weight / weights[-1] * pods) for weight in weights)]
        return [max(later - earlier - fixed, min_size) for earlier, later in pairwise(totals)]

    def count_posts(pods: int) -> int:
        return sum(fixed + size + count_events(size) for size in list_sizes(pods))

    def count_events(size: int) -> int:
        if as_series:
            return fixed + min(1, size)  # the workers share one
        return min(MAX_EVENTS_PER_OBJECT, fixed + size)

    # The fewest Pods that make so many requests.
    candidates = range(min(_MAX_PODS, math.ceil(posts)))
    return list_sizes(bisect_left(candidates, posts, key=count_posts))


def _list_begins(activity: Activity, workers: int) -> list[float]:
    """Return the earliest time for new objects in each interval. A backlog that began in it kept all workers busy."""
    begins = []
    for (start, end), (before, after), ended in zip(
        pairwise(activity.times), pairwise(activity.depths), activity.reconciles, strict=True
    ):
        busy_seconds = sum(seconds * count for seconds, count in ended)
        is_new_backlog = not before and after > workers and busy_seconds
        begins.append(max(start, end - busy_seconds / workers) if is_new_backlog else start)
    return begins
