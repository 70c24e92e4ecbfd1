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
from benchmarks.regret.admission import PriorityLevel, Webhook
from benchmarks.regret.loads import draw_log

BEGIN_SECONDS: Final = 120
"""The service sees two quiet minutes before the load."""
LOAD_SECONDS: Final = 1200
END_SECONDS: Final = BEGIN_SECONDS + LOAD_SECONDS
QUIET_SECONDS: Final = 420
"""The length of a quiet beginning, in which the service makes at least one of its regular analyses."""
_QUIET_GAP_SECONDS: Final = 40
_QUIET_POD_COUNT: Final = 3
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
_ONE_WORKER: Final = OperatorSettings(concurrency=1, cpu_limit_cores=1.0)


@dataclass(frozen=True, slots=True, kw_only=True)
class Story:
    """A load and the platform that it meets. Times are seconds of the run."""

    webhook: Webhook
    workload: Workload
    seed: int = 0
    shape: str = "stated"
    has_watcher: bool = True  # otherwise the service scrapes the operator's metrics
    can_list_webhooks: bool = True  # whether a watcher has the right to read the webhook configurations
    settings: OperatorSettings = _ONE_WORKER
    reaction_seconds: int = 120  # from a notice or a recommendation until the engineer has rolled out other settings
    write_seconds: float = 0.03
    pod_start_seconds: float = 5.0
    dashboard_seconds: float = 0.01
    cpu_factor: float = 1.0  # CPU time, as a multiple of that in the lab
    level: PriorityLevel | None = None
    later_webhook: tuple[float, Webhook] | None = None  # replaces the first webhook from a time on
    surprises: tuple[float, ...] = ()  # when the load or the capacity changes abruptly, which nobody can foresee
    quiet_seconds: int = 0  # of a quiet beginning, by which the load and the end of the run come later

    @property
    def name(self) -> str:
        """Seed and shape."""
        return f"{self.seed}-{self.shape}"

    @property
    def webhooks(self) -> tuple[Webhook, ...]:
        """The first webhook, and the later one if there is one."""
        return (self.webhook,) if self.later_webhook is None else (self.webhook, self.later_webhook[1])

    @property
    def is_failing_open(self) -> bool:
        """Whether a Pod can be admitted unchecked."""
        return any(webhook.is_failing_open for webhook in self.webhooks)

    def get_webhook(self, seconds: float) -> Webhook:
        """Return the webhook that answers at a time."""
        if self.later_webhook is not None and seconds >= self.later_webhook[0]:
            return self.later_webhook[1]
        return self.webhook


def make_stream(*, clusters_per_minute: float, pod_count: int = 5) -> Workload:
    """Return RayClusters that arrive evenly from `BEGIN_SECONDS` to `END_SECONDS`, for a story that a test states."""
    numbers = range(round(clusters_per_minute * LOAD_SECONDS / 60.0))
    gap_seconds = 60.0 / clusters_per_minute
    arrivals = (
        Arrival(BEGIN_SECONDS + number * gap_seconds, f"{VISITS}/stream-{number}", pod_count - 1) for number in numbers
    )
    return Workload(arrivals=tuple(arrivals))


def add_quiet_beginning(story: Story) -> Story:
    """Return the same story `QUIET_SECONDS` later, after some small objects that arrive one at a time.

    They are RayJobs if the load begins with those, and otherwise RayClusters. They tell nothing about its size.
    """
    random, load = Random(f"quiet-{story.seed}"), story.workload
    kind = "RayJob" if load.arrivals[0].kind == "RayJob" else "RayCluster"
    times = range(_QUIET_GAP_SECONDS // 2, QUIET_SECONDS - _QUIET_GAP_SECONDS, _QUIET_GAP_SECONDS)
    usual = (_make_arrival(random, kind, time, f"quiet-{time}", _QUIET_POD_COUNT) for time in times)
    arrivals = (replace(arrival, at_seconds=arrival.at_seconds + QUIET_SECONDS) for arrival in load.arrivals)
    scalings = (replace(scaling, at_seconds=scaling.at_seconds + QUIET_SECONDS) for scaling in load.scalings)
    later = story.later_webhook
    return replace(
        story,
        quiet_seconds=QUIET_SECONDS,
        workload=replace(load, arrivals=(*usual, *arrivals), scalings=tuple(scalings)),
        later_webhook=None if later is None else (later[0] + QUIET_SECONDS, later[1]),
        surprises=tuple(seconds + QUIET_SECONDS for seconds in story.surprises),
    )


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
    return _change_webhook(replace(story, webhook=first), later, minute=random.uniform(8.0, 12.0))


def _draw_failing_open(random: Random, story: Story) -> Story:
    """A stream or bursts meet a small policy webhook, which lets a Pod pass after Gatekeeper's timeout of 3 s."""
    webhook = Webhook(random.choice((2, 3)), random.uniform(0.8, 1.4), 3.0, is_failing_open=True)
    story = replace(story, webhook=webhook, settings=replace(story.settings, concurrency=1))
    if random.random() < 0.5:
        return _draw_mixed_bursts(random, story)
    return _draw_stream(random, story, "RayCluster", webhook.seats * random.uniform(0.7, 1.1), is_growing=False)


def _draw_every_write(random: Random, story: Story) -> Story:
    """Bursts fill a webhook that also judges Events, Services and each status. It fails open in half of the stories."""
    webhook = replace(_draw_few_seats(random), is_for_every_write=True, is_failing_open=random.random() < 0.5)
    return _draw_mixed_bursts(random, replace(story, webhook=webhook))


def _draw_random_hangs(random: Random, story: Story) -> Story:
    """During a steady stream, some calls of a roomy webhook begin to hang. Fewer workers do not help."""
    story = _draw_steady_stream(random, story)
    hanging = replace(story.webhook, hang_ratio=random.uniform(0.05, 0.15))
    return _change_webhook(story, hanging, minute=random.uniform(0.0, 12.0))


def _draw_slower_webhook(random: Random, story: Story) -> Story:
    """During a steady stream, a roomy webhook becomes slower and keeps its seats. More workers help."""
    story = _draw_steady_stream(random, story)
    slower = replace(story.webhook, seconds=story.webhook.seconds * random.uniform(2.0, 3.0))
    return _change_webhook(story, slower, minute=random.uniform(8.0, 12.0))


def _draw_priority_level(random: Random, story: Story) -> Story:
    """A stream needs most seats of a priority level, whose queue is too short for ten workers."""
    level = PriorityLevel(random.choice((3, 4, 5)), story.write_seconds, queue_length=random.choice((2, 3, 4)))
    story = replace(story, level=level, settings=replace(story.settings, concurrency=1))
    return _draw_stream(random, story, "RayCluster", level.seats * random.uniform(0.6, 1.0), is_growing=False)


def _change_webhook(story: Story, later: Webhook, minute: float) -> Story:
    seconds = BEGIN_SECONDS + 60.0 * minute
    return replace(story, later_webhook=(seconds, later), surprises=(*story.surprises, seconds))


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
    "fail-open": _draw_failing_open,
    "every-write": _draw_every_write,
    "random-hangs": _draw_random_hangs,
    "slower-webhook": _draw_slower_webhook,
    "priority-level": _draw_priority_level,
}
"""Consecutive seeds take the shapes in turn."""


def draw_story(seed: int, *, has_quiet_beginning: bool = False) -> Story:
    """Draw a story. In 45 consecutive seeds, each shape comes twice with the watcher and once with metrics alone."""
    turn, index = divmod(seed, len(SHAPES))
    story = draw_shape(list(SHAPES)[index], seed)
    if has_quiet_beginning:
        story = add_quiet_beginning(story)
    reaction_minutes = Random(f"engineer-{seed}").randint(1, 10)
    return replace(story, has_watcher=(turn + index) % 3 != 2, reaction_seconds=60 * reaction_minutes)


def draw_shape(shape: str, seed: int) -> Story:
    """Draw a story of one shape, with the default engineer. It stays the same when shapes are added, as tests need."""
    random = Random(f"closed-loop-{seed}")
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
