"""What the metrics show of a load from scrape to scrape: objects, reconciles and requests."""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate, pairwise
from operator import itemgetter
from statistics import fmean
from typing import Final

from msgspec.structs import replace

from advisor.knowledge.defaults import (
    LEASE_WRITES_PER_SECOND,
    MIN_WEBHOOK_TIMEOUT_SECONDS,
    RAYJOB_POLL_SECONDS,
    RAYSERVICE_POLL_SECONDS,
)
from advisor.knowledge.reconcile_programs import WRITE_VERBS
from advisor.model.advice import OUTAGE_RATIO, Writes
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.reason import FINISHED_STATES
from advisor.model.signal import Window, divide
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.metrics.server_parts import Calls
from advisor.signals.samples.curves import Gauge, increase, increases
from advisor.signals.samples.instances import Instances
from advisor.signals.samples.series_names import JOB_STATUS, OBJECT_SERIES, PROVISIONED

_POLL_SECONDS: Final = {"RayJob": RAYJOB_POLL_SECONDS, "RayService": RAYSERVICE_POLL_SECONDS}
"""The timer of each kind of polled object."""
_CLUSTERS: Final = OBJECT_SERIES["RayCluster"]
_DURATION: Final = "kuberay_cluster_provisioned_duration_seconds"
_POLLED_STATUSES: Final = ("Initializing", "Running")
_TRUNCATED_SECONDS: Final = 0.5
"""Mean excess of that duration, which counts from a creation timestamp in whole seconds."""
_CALM_SHARE: Final = 0.15
"""A queue wait up to this share of the time until ready leaves most of that to the Pods."""
_BATCH_FACTOR: Final = 1.1
"""A new batch raises the number of RayJobs by more than this; single ones come at any time."""
_STEADY_SECONDS: Final = 55.0
"""Of a steady load, this much shows all: nearly twenty rounds of polls, and two of Prometheus' usual intervals."""
_STEADY_SHARE: Final = 0.67
_MANY_POLLED: Final = 100
"""A time is steady if that share of its RayJobs runs throughout. Fewer than these are quick to simulate anyway."""
_MAX_POSTS_PER_POLLED: Final = 5.0
"""A new RayJob takes about ten creations, so this is the work of half as many new jobs as are running."""
_MIN_REFUSED: Final = 10.0
"""Fewer server errors are no outage."""
_MIN_TIMEOUT_MEAN_SECONDS: Final = MIN_WEBHOOK_TIMEOUT_SECONDS / 3.0
"""The least mean time of a creation if a webhook times out: in an outage at least a third of them fail."""
_MAX_RETRY_PAUSE_SECONDS: Final = 60.0
_MIN_CREATIONS: Final = 20
"""Those of a few small clusters. Fewer may lack Pods, which admission makes the slowest."""
_BUSY_TOLERANCE: Final = 1.15
"""A request is counted when it ends, so some of its time can lie before the first scrape."""
_POLLS_PER_POST: Final = 3.0
"""Polls that take as long to simulate as one POST request with all that follows it."""


@dataclass(frozen=True, slots=True)
class Activity:
    """One window. Lists have a value for each scrape, or for each interval between two."""

    start: float  # Unix time of the first scrape
    times: Sequence[float]  # seconds from the start
    # RayCluster reconciles that ended in each interval: their approximate seconds, and how many took that long.
    reconciles: Sequence[Sequence[tuple[float, int]]]
    running_seconds: float  # age of the oldest RayCluster reconcile at the end
    depths: Sequence[float]  # of the RayCluster queue
    objects: Mapping[str, Sequence[float]]  # by kind; empty if the release does not count them
    owned_clusters: Sequence[float]  # those of RayJobs and RayServices
    polled: Mapping[str, Sequence[float]]  # by kind, the objects that are polled
    requests: Mapping[str, float]  # successful ones in the window, by verb
    ready_seconds_mean: float | None  # of the RayClusters that got ready


class ActivitySeries:
    """The series that show a load, for any window."""

    def __init__(
        self, store: SeriesStore, instances: Instances, controllers: Iterable[ControllerSeries], client: ClientSeries
    ) -> None:
        self._store = store
        self._instances = instances
        self._client = client
        self._controllers = {controller.name: controller for controller in controllers}

    def read(self, times: Sequence[float]) -> Activity | None:
        """Return the activity between scrapes; None without a RayCluster controller or without an interval."""
        main = self._controllers.get("raycluster")
        if main is None or len(times) < 2:  # an interval has two ends
            return None
        window, clusters = Window(times[0], times[-1]), self._store.get(_CLUSTERS)
        objects = {kind: self._count(self._store.get(name), times) for kind, name in OBJECT_SERIES.items()}
        objects = objects if any(map(self._store.get, OBJECT_SERIES.values())) else {}
        owned = (cluster for cluster in clusters if cluster.labels.get("owner_kind") in _POLL_SECONDS)
        return Activity(
            start=times[0],
            times=[time - times[0] for time in times],
            reconciles=main.time.list_observations(times),
            running_seconds=main.longest.last(window) or 0.0,
            depths=[depth or 0.0 for depth in main.depth.get_each(times)],
            objects=objects,
            owned_clusters=self._count(owned, times),
            polled={kind: self._count_polled(kind, times, objects.get(kind)) for kind in _POLL_SECONDS},
            requests={verb: self._count_requests(verb, window) for verb in WRITE_VERBS},
            ready_seconds_mean=self._measure_ready_seconds(times),
        )

    def measure_writes(self, times: Sequence[float]) -> Writes | None:
        """Return how the creations between scrapes went; None if there were too few.

        The time is that of the interval with the median creation that succeeded. The rate is that of the busiest
        interval among those that were as slow. So neither the quiet ends of a burst count, nor an outage after which
        it was served quickly. If the durations tell Pods from other objects, the result has their share and time too.
        """
        main = self._controllers.get("raycluster")
        if main is None or len(times) < 2:  # an interval has two ends
            return None
        counts = self._client.list_creations(times, lambda code: code.startswith("2"))
        failures = self._client.list_creations(times, lambda code: code == "429" or code.startswith("5"))
        if self._client.exposes_durations:
            durations = self._client.list_creation_seconds(times)
        else:  # a worker that creates objects does little else
            durations = list(map(divide, main.busy_seconds_each(times), counts))
        refused = sum(self._count_refused(times)) if any(failures) else 0.0
        rows = zip(counts, failures, pairwise(times), strict=True)
        rates = [(count + failed) / (end - start) for count, failed, (start, end) in rows]
        intervals = sorted((seconds, counts[place], place) for place, seconds in enumerate(durations) if seconds)
        totals = list(accumulate(count for _, count, _ in intervals))
        if not totals or totals[-1] < _MIN_CREATIONS:
            return None
        slow = intervals[bisect_left(totals, totals[-1] / 2.0) :]
        (seconds, _, _), (_, _, busiest) = slow[0], max(slow, key=itemgetter(1))
        # An interval may be mostly quiet, unless the burst was under way before it and went on after it.
        is_inner = 0 < busiest < len(rates) - 1 and 2.0 * min(rates[busiest - 1], rates[busiest + 1]) >= rates[busiest]
        writes = Writes(
            parallel=round(max(1.0, rates[busiest] * seconds), 1),
            seconds=float(f"{seconds:.3g}"),
            count=round(totals[-1]),
            failed_count=round(sum(failures)),
            has_outage=refused >= max(_MIN_REFUSED, sum(failures) / 2.0),
            is_blurred=not is_inner,
        )
        pods = self.list_pod_creations(times)
        return writes if pods is None else _add_pods(writes, pods)

    def list_pod_creations(self, times: Sequence[float]) -> list[Calls] | None:
        """Return the attempts to create a Pod between consecutive times; None unless their durations tell them apart.

        Only the RayCluster controller's workers create Pods, one at a time. If the slow creations took more time than
        those workers had, Events are among them, as behind a full webhook that judges every write.
        """
        slow = self._client.list_pod_creations(times)
        main = self._controllers.get("raycluster")
        if slow is None or main is None:
            return None
        busy_seconds = main.busy_seconds(Window(times[0], times[-1])) or math.inf
        return slow if sum(calls.seconds for calls in slow) <= _BUSY_TOLERANCE * busy_seconds else None

    def list_outages(self, times: Sequence[float]) -> list[Window]:
        """Return the times in which the server refused the creation of Pods, whatever their number."""
        if len(times) < 2:  # an interval has two ends
            return []
        runs: list[tuple[Window, float]] = []
        for place, count in enumerate(self._count_refused(times)):
            # The interval in which an outage begins has too few errors to show it.
            start, end = times[max(0, place - 1)], times[place + 1]
            if count and runs and start - runs[-1][0].end <= _MAX_RETRY_PAUSE_SECONDS:
                runs[-1] = Window(runs[-1][0].start, end), runs[-1][1] + count
            elif count:
                runs.append((Window(start, end), count))
        return [window for window, count in runs if count >= _MIN_REFUSED]

    def _count_refused(self, times: Sequence[float]) -> list[float]:
        """Return the server errors of each interval in which no Pod may have got through.

        An overload fails as well, but only after a wait.
        """
        errors = self._client.list_creations(times, lambda code: code.startswith("5"))
        if not (any(errors) and self._client.exposes_durations):
            return [0.0] * len(errors)
        counts = self._client.list_creations(times, lambda code: code.startswith("2"))
        rows = zip(errors, counts, self._client.list_creation_seconds(times), strict=True)
        return [
            failed if failed >= OUTAGE_RATIO * count and (seconds or 0.0) < _MIN_TIMEOUT_MEAN_SECONDS else 0.0
            for failed, count, seconds in rows
        ]

    def find_worst_part(self, times: Sequence[float], max_posts: float) -> Window:
        """Return the part of a long load in which keys waited most, weighted by the creations that they held up.

        It begins and ends where no new object waits, so it stands by itself. It has about `max_posts` POST requests, or
        more if the longest backlog does.
        """
        posts, updates = (self._client.list_requests(verb, times) for verb in ("POST", "PUT"))
        costs = list(posts)
        jobs = self._count(self._store.get(OBJECT_SERIES["RayJob"]), times)
        waits, is_open = [0.0] * len(costs), [False] * len(costs)
        for name, controller in self._controllers.items():
            backlogs, done = controller.backlog.get_each(times), increases(controller.done, times)
            for index, waited in enumerate(increases(controller.wait, times)):
                waits[index] += waited or 0.0
                if name == "raycluster":
                    is_open[index] |= bool(backlogs[index])
                    continue
                costs[index] += (done[index] or 0.0) / _POLLS_PER_POST
                # Polled objects may wait for ever. Only a batch that is still being started must not be cut.
                is_starting = updates[index] > 2.0 * LEASE_WRITES_PER_SECOND * (times[index + 1] - times[index])
                is_same_batch = jobs[index + 1] <= _BATCH_FACTOR * jobs[index]
                is_open[index] |= bool(backlogs[index]) and is_starting and is_same_batch
        cuts = [0, *(index for index in range(1, len(costs)) if not is_open[index]), len(costs)]
        first, last = _grow_around_worst(
            # Polls wait as long after a sweep as during it, but only the sweep shows what its requests need.
            [sum(waits[low:high]) * (1.0 + sum(posts[low:high])) for low, high in pairwise(cuts)],
            [sum(costs[low:high]) for low, high in pairwise(cuts)],
            max_posts,
        )
        low, high = cuts[first], cuts[last + 1]
        return self._shorten_steady(times[low : high + 1], posts[low:high])

    def _shorten_steady(self, times: Sequence[float], posts: Sequence[float]) -> Window:
        """Return the time of some scrapes; only its busiest part if many RayJobs run, and that part has no burst."""
        whole = Window(times[0], times[-1])
        if whole.seconds < 2.0 * _STEADY_SECONDS:
            return whole
        polled = self._count_polled("RayJob", times, None)
        totals = [0.0, *accumulate(posts)]
        parts = ((bisect_right(times, end - _STEADY_SECONDS) - 1, last) for last, end in enumerate(times))
        # Both the number of waiting jobs and the wait of each grow with those that are polled.
        first, last = max(
            ((first, last) for first, last in parts if first >= 0),
            key=lambda part: polled[part[0]] ** 2 * (1.0 + totals[part[1]] - totals[part[0]]),
        )
        has_burst = totals[last] - totals[first] > _MAX_POSTS_PER_POLLED * polled[first]
        is_steady = polled[first] >= max(_MANY_POLLED, _STEADY_SHARE * polled[last]) and not has_burst
        return Window(times[first], times[last]) if is_steady else whole

    def list_running(self, window: Window) -> dict[str, Sequence[float]]:
        """Return the number of running RayJobs and of RayServices at each scrape of a window, by controller."""
        return {controller: count.slice(window)[1] for controller, count in self.running.items()}

    @cached_property
    def unfinished_jobs(self) -> Gauge:
        """The number of RayJobs that have not finished; without samples if the release does not count them."""
        jobs = self._store.get(JOB_STATUS)
        unfinished = (job for job in jobs if job.labels.get("deployment_status") not in FINISHED_STATES)
        return self._instances.count_objects(unfinished)

    @cached_property
    def running(self) -> dict[str, Gauge]:
        """The number of running RayJobs and of RayServices, by controller."""
        jobs = (job for job in self._store.get(JOB_STATUS) if job.labels.get("deployment_status") == "Running")
        services = self._store.get(OBJECT_SERIES["RayService"])
        return {"rayjob": self._instances.count_objects(jobs), "rayservice": self._instances.count_objects(services)}

    def _count(self, series: Iterable[Series], times: Sequence[float]) -> list[float]:
        """Return the number of objects at each time."""
        return [count or 0.0 for count in self._instances.count_objects(series).get_each(times)]

    def _count_requests(self, verb: str, window: Window) -> float:
        return self._client.requests(window, lambda code, method: method == verb and code.startswith("2")) or 0.0

    def _count_polled(self, kind: str, times: Sequence[float], objects: Sequence[float] | None) -> Sequence[float]:
        """Count the polled objects by their status, or else by Little's law: each waits for its timer or a worker."""
        controller, statuses = self._controllers.get(kind.lower()), self._store.get(JOB_STATUS)
        if controller is None:
            return [0.0] * len(times)
        if kind == "RayJob" and statuses:
            return self._count(
                (job for job in statuses if job.labels.get("deployment_status") in _POLLED_STATUSES), times
            )
        timers, busy = increases(controller.results["requeue_after"], times), controller.busy_seconds_each(times)
        depths, polled = controller.depth.get_each(times), []
        for index, (start, end) in enumerate(pairwise(times)):
            seconds = (timers[index] or 0.0) * _POLL_SECONDS[kind] + (busy[index] or 0.0)
            polled.append(seconds / (end - start) + (depths[index + 1] or 0.0))
        return list(map(min, [polled[0], *polled], objects or [math.inf] * len(times)))

    def measure_calm_ready_seconds(self, times: Sequence[float]) -> float | None:
        """Return the mean time until ready of the clusters that hardly waited for a worker; None if all did."""
        main, total_seconds, total = self._controllers["raycluster"], 0.0, 0.0
        for end, count, seconds in self._list_ready(times):
            window = Window(end - seconds - (times[1] - times[0]), end)
            wait_seconds = (increase(main.wait, window) or 0.0) / (increase(main.gets, window) or 1.0)
            is_huge = (main.longest.peak(window) or 0.0) > max(1.0, seconds / 2.0)
            if wait_seconds <= _CALM_SHARE * seconds and not is_huge:
                # A cluster waits before its first reconcile, and before the last.
                total_seconds, total = total_seconds + count * (seconds - 2.0 * wait_seconds), total + count
        return total_seconds / total if total else None

    def _list_ready(self, times: Sequence[float]) -> Iterator[tuple[float, float, float]]:
        """Yield the end of each interval in which clusters got ready, their number, and their mean time until then."""
        clusters, ready = self._count(self._store.get(_CLUSTERS), times), self._count_ready(times)
        totals = self._count(self._store.get(_DURATION), times)
        for index in range(1, len(times)):
            count, seconds = ready[index] - ready[index - 1], totals[index] - totals[index - 1]
            # A deletion takes its cluster's figures along.
            if count > 0.0 and seconds > 0.0 and clusters[index] >= clusters[index - 1]:
                yield times[index], count, max(seconds / count - _TRUNCATED_SECONDS, seconds / count / 2.0)

    def _count_ready(self, times: Sequence[float]) -> list[float]:
        provisioned = self._store.get(PROVISIONED)
        return self._count((series for series in provisioned if series.labels.get("condition") == "true"), times)

    def _measure_ready_seconds(self, times: Sequence[float]) -> float | None:
        ready = list(self._list_ready(times))
        return fmean([seconds for _, _, seconds in ready], [count for _, count, _ in ready]) if ready else None


def _add_pods(writes: Writes, pods: Sequence[Calls]) -> Writes:
    """Return some writes with the share and the usual time of their Pods, given the attempts of each interval.

    The time is that of the interval with the median attempt. A creation that timed out is among the attempts. If no
    attempt is left without those, the writes are returned unchanged.
    """
    intervals = sorted(pods, key=lambda calls: calls.mean_seconds)
    totals = list(accumulate(calls.number for calls in intervals))
    created_count = totals[-1] - writes.failed_count
    usual_seconds = intervals[bisect_left(totals, totals[-1] / 2.0)].mean_seconds
    if created_count < 1.0 or not usual_seconds:
        return writes
    pod_share = min(1.0, created_count / writes.count)
    return replace(writes, pod_share=float(f"{pod_share:.3g}"), pod_seconds=float(f"{usual_seconds:.3g}"))


def _grow_around_worst(waits: Sequence[float], costs: Sequence[float], max_cost: float) -> tuple[int, int]:
    """Return the first and the last of the parts around that with the longest wait, up to a total cost."""
    first = last = max(range(len(waits)), key=waits.__getitem__)
    # Even the largest part gets its quiet neighbours, in which its clusters become ready.
    left = max(max_cost - costs[first], 0.1 * costs[first])
    while neighbours := [index for index in (last + 1, first - 1) if 0 <= index < len(costs) and costs[index] <= left]:
        index = max(neighbours, key=waits.__getitem__)
        first, last, left = min(first, index), max(last, index), left - costs[index]
    return first, last
