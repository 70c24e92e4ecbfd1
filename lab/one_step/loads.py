"""The trial's loads with their obstacles: one fixed case, and seeded draws."""

from dataclasses import dataclass
from random import Random
from typing import Any, Final, Literal, get_args

from msgspec.structs import replace

from lab.scenario import Create, Existing, Faults, OperatorSettings, PriorityLevel, Rule, Scale, Scenario, Step, Webhook

PUBLISHED_SEEDS: Final = range(868272, 868278)
"""Six seeds from a multiple of six have each obstacle and each evidence twice, and one start with 32 workers."""
Evidence = Literal["everything", "metrics alone", "Prometheus"]
_POD_COUNTS: Final = {"burst": (2, 3, 4), "stream": (2, 3, 4), "large": (8, 10), "scale-ups": (4, 6)}
"""The Pods of one request, by the shape of the load."""
_OTHER_WRITES: Final = 3
"""Writes for a request besides its Pods: a Service and two statuses."""
_MAX_PODS: Final = 240
_MAX_REQUESTS: Final = 80
_MIN_EVERY_SECONDS: Final = 0.05
_NAMESPACE: Final = "team-a"


@dataclass(frozen=True, slots=True)
class Load:
    """A scenario with its first settings, and what the advisor gets to see of it."""

    name: str
    evidence: Evidence
    pod_count: int  # of each request
    scenario: Scenario


def _make_scenario(
    shape: str, count: int, pod_count: int, obstacle: str, every_seconds: float = 0.0, **fields: Any
) -> Scenario:
    every_seconds = max(every_seconds, _MIN_EVERY_SECONDS)
    # Otherwise more workers would slow the arrivals, and that would count as a shorter delay.
    pace: dict[str, Any] = {"every_seconds": every_seconds, "at_fixed_times": True}
    if shape == "scale-ups":
        fields["existing"] = Existing(clusters=count, workers=1, namespaces=(_NAMESPACE,))
        names = tuple(f"{_NAMESPACE}/rc-{index:03d}" for index in range(count))
        step = Step(scale=Scale(clusters=names, workers=1 + pod_count, **pace))
    else:
        step = Step(create=Create(count=count, workers=pod_count - 1, **pace))
    description = f"{count} {'scale-ups' if step.scale else 'clusters'} of {pod_count} Pods"
    return Scenario(
        description=f"{description}, {every_seconds:g} s apart",
        injected=obstacle,
        load=(step, Step(wait_ready_seconds=240.0)),
        bystander_every_seconds=2.0,
        before_seconds=5.0,
        after_seconds=3.0,
        **fields,
    )


def _describe_webhook(webhook: Webhook) -> str:
    return f"webhook: {webhook.seconds_per_pod:g} s, {webhook.at_a_time} at a time, timeout {webhook.timeout_seconds} s"


def _make_first_step() -> Load:
    webhook = Webhook(seconds_per_pod=0.3, at_a_time=3, timeout_seconds=3)
    settings = OperatorSettings(cpu_limit_cores=0.5)
    scenario = _make_scenario("burst", 100, 4, _describe_webhook(webhook), operator=settings, webhook=webhook)
    return Load("first_step", "everything", 4, scenario)


FIRST_STEP: Final = _make_first_step()
MORE_CAPACITY: Final = "more_capacity"


def add_capacity(settings: OperatorSettings) -> Load:
    """Return `FIRST_STEP` as it starts with some settings, once its webhook has four times the replicas."""
    webhook = FIRST_STEP.scenario.webhook
    assert webhook is not None
    webhook = replace(webhook, at_a_time=4 * webhook.at_a_time)
    scenario = replace(FIRST_STEP.scenario, operator=settings, webhook=webhook, injected=_describe_webhook(webhook))
    return Load(MORE_CAPACITY, FIRST_STEP.evidence, FIRST_STEP.pod_count, scenario)


def select_loads(seeds: str | None) -> list[Load]:
    """Return the loads of a text such as ``first_step,7``, or the published ones; raises a ValueError."""
    if seeds is None:
        return [FIRST_STEP, *map(draw_load, PUBLISHED_SEEDS)]
    return [FIRST_STEP if word.strip() == FIRST_STEP.name else draw_load(int(word)) for word in seeds.split(",")]


def draw_load(seed: int) -> Load:
    """Draw a load that takes its first workers about half a minute.

    Seeds take the obstacles in turn. Ten workers overload that of an odd seed, and 32 that of any.
    """
    random, is_tight, starts_high = Random(seed), seed % 2 == 1, seed % 12 in (2, 10)
    webhook, level, write_ms = None, None, 10
    if seed % 3 == 0:
        write_ms = random.randint(80, 150)
        obstacle = f"none; writes take {write_ms} ms"
    elif seed % 3 == 1:
        webhook = _draw_webhook(random, is_tight=is_tight)
        obstacle = _describe_webhook(webhook)
    else:
        level = _draw_priority_level(random, is_tight=is_tight)
        # Only time inside the API server holds a seat.
        webhook = Webhook(seconds_per_pod=random.randint(15, 25) / 100, at_a_time=64)
        obstacle = f"priority level: {level.seats} seats, queue of {level.queue_length}"
        obstacle += f", {webhook.seconds_per_pod:g} s for a Pod"

    shape = "burst" if starts_high else random.choice(tuple(_POD_COUNTS))
    settings = _draw_settings(random, 32 if starts_high else random.choice((1, 1, 1, 2)))
    pod_count = random.choice(_POD_COUNTS[shape])
    request_seconds = (pod_count + _OTHER_WRITES) * write_ms / 1000
    request_seconds += pod_count * webhook.seconds_per_pod if webhook else 0.0
    work_seconds = random.uniform(25.0, 35.0) * min(2, settings.concurrency)
    # More requests than workers, or the workers would not all write.
    count = min(
        _MAX_REQUESTS, _MAX_PODS // pod_count, max(48 if starts_high else 12, round(work_seconds / request_seconds))
    )
    every_seconds = request_seconds / settings.concurrency / random.uniform(2.5, 4.0) if shape == "stream" else 0.0
    writes = Rule(methods=("POST", "PUT", "PATCH", "DELETE"), delay_ms=0.8 * write_ms, jitter_ms=0.2 * write_ms)
    fields = {"operator": settings, "faults": Faults(rules=(writes,)), "webhook": webhook, "priority_level": level}
    scenario = _make_scenario(shape, count, pod_count, obstacle, round(every_seconds, 2), **fields)
    return Load(f"{seed}-{shape}", get_args(Evidence)[(seed + seed // 3) % 3], pod_count, scenario)


def _draw_webhook(random: Random, *, is_tight: bool) -> Webhook:
    if is_tight:
        return Webhook(seconds_per_pod=random.randint(26, 40) / 100, at_a_time=2, timeout_seconds=random.randint(1, 2))
    return Webhook(seconds_per_pod=random.randint(22, 30) / 100, at_a_time=random.randint(4, 5), timeout_seconds=2)


def _draw_priority_level(random: Random, *, is_tight: bool) -> PriorityLevel:
    if is_tight:
        return PriorityLevel(seats=random.randint(2, 3), queue_length=random.randint(3, 5))
    return PriorityLevel(seats=random.randint(4, 6), queue_length=random.randint(12, 16))


def _draw_settings(random: Random, workers: int) -> OperatorSettings:
    qps, cores = random.choice((50, 100, 100)), random.choice((0.1, 0.25, 0.5, 1.0) if workers <= 2 else (0.5, 1.0))
    return OperatorSettings(concurrency=workers, qps=float(qps), burst=2 * qps, cpu_limit_cores=cores)
