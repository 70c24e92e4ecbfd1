"""A drawn load as a scenario. The lab cannot set the start of Pods, the operator's CPU time or the end of a RayJob."""

from collections.abc import Iterator
from typing import Final

from advisor.simulator.parameters import QueueKind
from benchmarks.regret.loads import DrawnLoad, Server
from tests.lab.scenario import (
    Create,
    Dashboard,
    Existing,
    Faults,
    OperatorSettings,
    Part,
    Rule,
    Scale,
    Scenario,
    Step,
    Write,
)

_NAMESPACE: Final = "team-a"


def make_scenario(load: DrawnLoad) -> Scenario:
    """Return the scenario of a load, with its starting settings."""
    settings, workload = load.settings, load.workload
    clusters = [item.key for item in workload.existing if item.kind == "RayCluster"]
    names = {key: f"{_NAMESPACE}/rc-{index:03d}" for index, key in enumerate(clusters)}
    steps, now = [], 0.0
    for at_seconds, step in sorted(_list_steps(load, names), key=lambda timed: timed[0]):
        steps += [Step(sleep_seconds=at_seconds - now)] * (at_seconds > now) + [step]
        now = at_seconds
    end_seconds = max([workload.duration_seconds or 0.0, *(writer.to_seconds for writer in workload.writers)])
    steps += [Step(sleep_seconds=max(1.0, end_seconds - now)), Step(wait_ready_seconds=200.0)]
    return Scenario(
        description=load.name,
        injected=str(load.server),
        operator=OperatorSettings(
            release="1.8.0" if settings.queue is QueueKind.PRIORITY else "1.6.1",
            concurrency=settings.concurrency,
            qps=settings.qps,
            burst=settings.burst,
            cpu_limit_cores=settings.cpu_limit_cores,
            args=("--use-kubernetes-proxy=true",) * bool(load.polled),
        ),
        existing=Existing(clusters=len(clusters), workers=1, namespaces=(_NAMESPACE,)) if clusters else None,
        faults=_make_faults(load.server),
        load=tuple(steps),
        before_seconds=4.0,
        after_seconds=2.0,
    )


def _list_steps(load: DrawnLoad, names: dict[str, str]) -> Iterator[tuple[float, Step]]:
    """Yield each step with its time. RayServices that exist in the drawn load are created first."""
    workload = load.workload
    for item in (*(item for item in workload.existing if item.key not in names), *workload.arrivals):
        prefix = item.key.partition("/")[2]
        create = Create(count=1, workers=item.workers, kind=item.kind, prefix=prefix, namespaces=(_NAMESPACE,))
        yield getattr(item, "at_seconds", 0.0), Step(create=create)
    for scaling in workload.scalings:
        yield scaling.at_seconds, Step(scale=Scale(clusters=(names[scaling.key],), workers=scaling.workers))
    for writer in workload.writers:
        write = Write(
            seconds=writer.to_seconds - writer.from_seconds,
            per_second=writer.writes_per_second,
            field="annotations",
            clusters=tuple(names[key] for key in writer.keys),
            in_background=True,
        )
        yield writer.from_seconds, Step(write=write)
    for restart in workload.restarts:
        yield restart.at_seconds, Step(part=Part(name="operator", do="restart"))


def _make_faults(server: Server) -> Faults:
    delay_ms = 1000.0 * server.write_seconds
    refusals = {"status": 429, "probability": server.refused_ratio, "retry_after_seconds": 1}
    writes = Rule(
        delay_ms=0.8 * delay_ms,
        jitter_ms=0.2 * delay_ms,
        seats=round(server.writes_per_second * server.write_seconds),
        **(refusals if server.refused_ratio else {}),
    )
    reads = Rule(methods=("GET",), delay_ms=0.25 * delay_ms)
    return Faults(rules=(reads, writes), dashboard=Dashboard(delay_ms=1000.0 * server.dashboard_seconds))
