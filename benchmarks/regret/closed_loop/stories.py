"""Draws the stories: 20 minutes of load that the operator's starting settings cannot serve in time.

A story is sized by the time that its Pods take. Suppose that a webhook needs 1 s for each Pod, and that the story is
to keep four workers busy. Then four Pods a second arrive, for example as 48 clusters of five Pods a minute.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from random import Random
from typing import Final

from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Existing, Scaling, Workload
from benchmarks.regret.admission import Webhook
from benchmarks.regret.loads import draw_log

BEGIN_SECONDS: Final = 120
"""The service sees two quiet minutes before the load."""
LOAD_SECONDS: Final = 1200
END_SECONDS: Final = BEGIN_SECONDS + LOAD_SECONDS
VISITS: Final = "notebooks"
"""The namespace of the RayClusters that their users delete soon after they are ready."""
_ROOMY_SEATS: Final = 64
_DEFAULT_TIMEOUT_SECONDS: Final = 10.0
"""Kubernetes' default for an admission webhook."""
_MAX_WEBHOOK_SECONDS: Final = 2.0
_MAX_OWN_SECONDS: Final = 7.0
"""The Pods of one object take at most this long, so that enough workers can serve it within the objective of 10 s."""
_MAX_STREAM_PODS: Final = {"RayCluster": 3600, "RayJob": 2000}
_MAX_BURST_PODS: Final = 1200
_MAX_BURST_OBJECTS: Final = 150
"""These three limits keep a run with the service at about half a minute of CPU."""


@dataclass(frozen=True, slots=True)
class Story:
    """A load and the platform that it meets. Times are seconds of the run."""

    seed: int
    shape: str
    has_watcher: bool  # otherwise the service scrapes the operator's metrics
    settings: OperatorSettings
    write_seconds: float
    pod_start_seconds: float
    dashboard_seconds: float
    cpu_factor: float  # CPU time, as a multiple of that in the lab
    webhook: Webhook
    workload: Workload
    later_webhook: tuple[float, Webhook] | None = None  # replaces the first webhook from a time on
    surprises: tuple[float, ...] = ()  # when the load or the capacity changes abruptly, which nobody can foresee

    @property
    def name(self) -> str:
        """Seed and shape."""
        return f"{self.seed}-{self.shape}"

    def with_last_capacity(self) -> "Story":
        """Return the story as if its last webhook had been there from the beginning."""
        if self.later_webhook is None:
            return self
        return replace(self, webhook=self.later_webhook[1], later_webhook=None)


def _draw_stream(random: Random, story: Story, kind: str, peak_workers: float, *, is_growing: bool) -> Story:
    """Add random arrivals that keep `peak_workers` busy. A growing stream begins with half of the starting workers."""
    first_workers = 0.5 * story.settings.concurrency if is_growing else peak_workers
    worker_seconds = LOAD_SECONDS * (first_workers + peak_workers) / 2.0
    # A slower webhook makes the same work with fewer Pods. If even the slowest needs too many, the stream is thinner.
    webhook_seconds = min(_MAX_WEBHOOK_SECONDS, max(story.webhook.seconds, worker_seconds / _MAX_STREAM_PODS[kind]))
    pod_seconds = webhook_seconds + story.write_seconds
    share = min(1.0, _MAX_STREAM_PODS[kind] * pod_seconds / worker_seconds)
    pod_count = _draw_pod_count(random, pod_seconds)
    peak_per_second = share * peak_workers / (pod_count * pod_seconds)

    # Arrivals are drawn at the peak rate, and each is kept with the probability that gives the rate of its time.
    arrivals: list[Arrival] = []
    seconds = random.expovariate(peak_per_second)
    while seconds < LOAD_SECONDS:
        busy_workers = first_workers + (peak_workers - first_workers) * seconds / LOAD_SECONDS
        if random.random() < busy_workers / peak_workers:
            arrivals.append(_make_arrival(random, kind, BEGIN_SECONDS + seconds, f"stream-{len(arrivals)}", pod_count))
        seconds += random.expovariate(peak_per_second)
    story = replace(story, webhook=replace(story.webhook, seconds=webhook_seconds))
    return _add_load(story, Workload(arrivals=tuple(arrivals)), surprises=(BEGIN_SECONDS, END_SECONDS))


def _draw_burst(random: Random, story: Story, kind: str, minute: float) -> Story:
    """Add RayJobs, RayClusters or scale-ups within 30 s, for which the starting workers need 5 to 12 minutes."""
    pod_seconds = story.webhook.seconds + story.write_seconds
    worker_seconds = 60.0 * random.uniform(5.0, 12.0) * story.settings.concurrency
    total_pods = min(_MAX_BURST_PODS, worker_seconds / pod_seconds)
    pod_count = max(_draw_pod_count(random, pod_seconds), math.ceil(total_pods / _MAX_BURST_OBJECTS))
    begin = BEGIN_SECONDS + 60.0 * minute
    spread_seconds = random.choice((2.0, 10.0, 30.0))
    times = sorted(begin + random.uniform(0.0, spread_seconds) for _ in range(round(total_pods / pod_count)))
    names = [f"burst{minute:.0f}-{number}" for number in range(len(times))]
    if kind == "scale-up":
        existing = tuple(Existing(f"autoscaled/{name}", 1) for name in names)
        scalings = (Scaling(time, cluster.key, 1 + pod_count) for time, cluster in zip(times, existing, strict=True))
        load = Workload(existing=existing, scalings=tuple(scalings))
    else:
        arrivals = (_make_arrival(random, kind, time, name, pod_count) for time, name in zip(times, names, strict=True))
        load = Workload(arrivals=tuple(arrivals))
    return _add_load(story, load, surprises=(begin,))


def _draw_bursts(random: Random, story: Story, kinds: list[str]) -> Story:
    """Add bursts at minute 0 and between minutes 10 and 14, beside two RayJobs a minute."""
    for kind, minute in zip(kinds, (0.0, random.uniform(10.0, 14.0)), strict=True):
        story = _draw_burst(random, story, kind, minute)
    return _add_load(story, _draw_jobs(random, per_minute=2.0))


def _draw_jobs(random: Random, per_minute: float) -> Workload:
    count = round(per_minute * LOAD_SECONDS / 60.0)
    times = sorted(random.uniform(BEGIN_SECONDS, END_SECONDS) for _ in range(count))
    jobs = (_make_arrival(random, "RayJob", time, f"job-{number}", 2) for number, time in enumerate(times))
    return Workload(arrivals=tuple(jobs))


def _draw_pod_count(random: Random, pod_seconds: float) -> int:
    return min(random.choice((3, 5, 9)), int(_MAX_OWN_SECONDS / pod_seconds))


def _make_arrival(random: Random, kind: str, seconds: float, name: str, pod_count: int) -> Arrival:
    if kind == "RayCluster":
        return Arrival(seconds, f"{VISITS}/{name}", pod_count - 1)
    run_seconds = random.uniform(20.0, 60.0)
    return Arrival(seconds, f"batch/{name}", pod_count - 1, kind=kind, run_seconds=run_seconds, is_shut_down=True)


def _add_load(story: Story, load: Workload, surprises: tuple[float, ...] = ()) -> Story:
    workload = Workload(
        existing=story.workload.existing + load.existing,
        arrivals=story.workload.arrivals + load.arrivals,
        scalings=story.workload.scalings + load.scalings,
    )
    return replace(story, workload=workload, surprises=story.surprises + surprises)


def _draw_few_seats(random: Random) -> Webhook:
    """Draw a webhook whose timeout allows a queue of two to four Pods for each seat."""
    seconds = random.uniform(0.7, 1.5)
    return Webhook(random.choice((3, 4, 6)), seconds, float(math.ceil(seconds * random.uniform(2.0, 4.0))))


def _draw_kind(random: Random) -> str:
    return random.choice(("RayCluster", "RayCluster", "RayJob"))


def _draw_burst_kinds(random: Random) -> list[str]:
    return random.sample(("RayJob", "RayCluster", "scale-up"), 2)


def _draw_growing_stream(random: Random, story: Story) -> Story:
    """A platform gains users, until they need 4 to 14 workers."""
    return _draw_stream(random, story, _draw_kind(random), draw_log(random, 4.0, 14.0), is_growing=True)


def _draw_steady_stream(random: Random, story: Story) -> Story:
    """A pipeline is turned on, which needs two to four times the starting workers."""
    workers = story.settings.concurrency * random.uniform(2.0, 4.0)
    return _draw_stream(random, story, _draw_kind(random), workers, is_growing=False)


def _draw_sweeps(random: Random, story: Story) -> Story:
    """A script submits RayJobs twice."""
    return _draw_bursts(random, story, ["RayJob", "RayJob"])


def _draw_mixed_bursts(random: Random, story: Story) -> Story:
    """Two bursts of different kinds."""
    return _draw_bursts(random, story, _draw_burst_kinds(random))


def _draw_polls(random: Random, story: Story) -> Story:
    """Long RayJobs or RayServices start one after the other. The polls of their slow dashboards fill the workers."""
    kind = random.choice(("RayJob", "RayJob", "RayService"))
    count = random.randint(30, 60) * story.settings.concurrency
    times = sorted(BEGIN_SECONDS + random.uniform(0.0, LOAD_SECONDS) for _ in range(count))
    arrivals = (
        Arrival(time, f"long/{kind.lower()}-{number}", 1, kind=kind, run_seconds=10.0 * LOAD_SECONDS)
        for number, time in enumerate(times)
    )
    running = (Existing(f"long/running-{number}", 1, kind=kind) for number in range(random.randint(5, 15)))
    story = replace(
        story,
        dashboard_seconds=draw_log(random, 0.4, 1.5),
        webhook=replace(story.webhook, seconds=draw_log(random, 0.02, 0.3)),
    )
    return _add_load(story, Workload(existing=tuple(running), arrivals=tuple(arrivals)))


def _draw_stream_at_few_seats(random: Random, story: Story) -> Story:
    """A stream needs 70 to 110 % of the webhook's seats."""
    story = replace(story, webhook=_draw_few_seats(random), settings=replace(story.settings, concurrency=1))
    workers = story.webhook.seats * random.uniform(0.7, 1.1)
    story = _draw_stream(random, story, "RayCluster", workers, is_growing=random.random() < 0.5)
    return _keep_timeout_above_service(story)


def _draw_bursts_at_few_seats(random: Random, story: Story) -> Story:
    """Bursts meet a webhook that too many workers drive into its timeout."""
    return _draw_mixed_bursts(random, replace(story, webhook=_draw_few_seats(random)))


def _draw_low_qps(random: Random, story: Story) -> Story:
    """An administrator has lowered the QPS, so that the limiter binds as soon as there are a few more workers."""
    qps = random.choice((5.0, 10.0))
    settings = replace(story.settings, concurrency=1, qps=qps, burst=round(2.0 * qps))
    webhook = replace(story.webhook, seconds=random.uniform(0.25, 0.5))
    return _draw_mixed_bursts(random, replace(story, settings=settings, webhook=webhook))


def _draw_low_cpu(random: Random, story: Story) -> Story:
    """The chart's limit of 100 millicores binds with a few more workers, since the Pods have large specs."""
    settings = replace(story.settings, concurrency=1, cpu_limit_cores=0.1)
    webhook = replace(story.webhook, seconds=random.uniform(0.25, 0.5))
    story = replace(story, settings=settings, webhook=webhook, cpu_factor=random.uniform(2.0, 4.0))
    return _draw_mixed_bursts(random, story)


def _draw_changing_capacity(random: Random, story: Story) -> Story:
    """During a steady stream, the webhook loses or gains replicas: two or three seats against four times as many."""
    few = replace(_draw_few_seats(random), seats=random.choice((2, 3)))
    story = replace(story, webhook=few, settings=replace(story.settings, concurrency=1))
    story = _draw_stream(random, story, "RayCluster", few.seats * random.uniform(1.1, 1.5), is_growing=False)
    few = _keep_timeout_above_service(story).webhook
    first, later = random.sample((few, replace(few, seats=4 * few.seats)), 2)
    seconds = BEGIN_SECONDS + 60.0 * random.uniform(8.0, 12.0)
    return replace(story, webhook=first, later_webhook=(seconds, later), surprises=(*story.surprises, seconds))


def _keep_timeout_above_service(story: Story) -> Story:
    """A stream may have made the webhook slower. Its timeout must still allow a queue of one Pod for each seat."""
    timeout_seconds = max(story.webhook.timeout_seconds, float(math.ceil(2.0 * story.webhook.seconds)))
    return replace(story, webhook=replace(story.webhook, timeout_seconds=timeout_seconds))


SHAPES: Final[Mapping[str, Callable[[Random, Story], Story]]] = {
    "growing-stream": _draw_growing_stream,
    "steady-stream": _draw_steady_stream,
    "sweeps": _draw_sweeps,
    "polls": _draw_polls,
    "stream-few-seats": _draw_stream_at_few_seats,
    "mixed-bursts": _draw_mixed_bursts,
    "low-qps": _draw_low_qps,
    "low-cpu": _draw_low_cpu,
    "changing-capacity": _draw_changing_capacity,
    "bursts-few-seats": _draw_bursts_at_few_seats,
}
"""Consecutive seeds take the shapes in turn."""


def draw_story(seed: int) -> Story:
    """Draw a story. In 30 consecutive seeds, each shape comes twice with the watcher and once with metrics alone."""
    random = Random(f"closed-loop-{seed}")
    shape = list(SHAPES)[seed % len(SHAPES)]
    standing = (Existing(f"standing/cluster-{number}", 2) for number in range(random.randint(10, 40)))
    platform = Story(
        seed=seed,
        shape=shape,
        has_watcher=seed % 3 != 2,
        settings=OperatorSettings(concurrency=random.choice((1, 1, 2)), cpu_limit_cores=random.choice((0.5, 1.0))),
        write_seconds=draw_log(random, 0.015, 0.06),
        pod_start_seconds=draw_log(random, 2.0, 20.0),
        dashboard_seconds=draw_log(random, 0.005, 0.05),
        cpu_factor=draw_log(random, 0.7, 1.5),
        webhook=Webhook(_ROOMY_SEATS, draw_log(random, 0.4, 1.5), _DEFAULT_TIMEOUT_SECONDS),
        workload=Workload(existing=tuple(standing)),
    )
    return SHAPES[shape](random, platform)
