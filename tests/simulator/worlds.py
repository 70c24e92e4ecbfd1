"""Parameters, loads and helpers to run them, for tests of the simulator."""

from random import Random

from advisor.simulator.parameters import Faults, OperatorSettings, WorldParameters
from advisor.simulator.run_result import ControllerResult, RunResult
from advisor.simulator.simulation import Simulation, simulate
from advisor.simulator.workload import Arrival, Existing, Workload

SETTINGS = OperatorSettings(qps=-1.0, burst=1)
"""One worker and no limiter."""


def world(
    *,
    request_seconds: float = 0.01,
    put_seconds: float | None = None,
    server_work_seconds: float = 0.0001,
    reconcile_seconds: float = 0.001,
    faults: Faults | None = None,
) -> WorldParameters:
    """Build a fast world without contention, with constant request times."""
    put = request_seconds if put_seconds is None else put_seconds
    return WorldParameters(
        request_seconds={"POST": request_seconds, "PUT": put, "PATCH": request_seconds, "DELETE": request_seconds},
        server_work_seconds=server_work_seconds,
        pod_work_seconds=0.0001,
        reconcile_seconds=reconcile_seconds,
        faults=faults or Faults(),
    )


def arrivals(number: int, workers: int, *, kind: str = "RayCluster", every_seconds: float = 0.0) -> tuple[Arrival, ...]:
    """Build arrivals of one kind, spread round-robin over three namespaces."""
    return tuple(
        Arrival(place * every_seconds, f"team-{'abc'[place % 3]}/{place:03d}", workers, kind=kind)
        for place in range(number)
    )


def existing(number: int, workers: int, *, kind: str = "RayCluster") -> tuple[Existing, ...]:
    """Build objects that exist before the run, in one namespace."""
    return tuple(Existing(f"old/{place:03d}", workers, kind=kind) for place in range(number))


def run(
    workload: Workload, settings: OperatorSettings = SETTINGS, parameters: WorldParameters | None = None, seed: int = 1
) -> RunResult:
    return simulate(workload, settings, parameters or world(), Random(seed))


def started(
    workload: Workload, settings: OperatorSettings = SETTINGS, parameters: WorldParameters | None = None
) -> Simulation:
    """Build a simulation that can be advanced step by step."""
    return Simulation(workload, settings, parameters or world(), Random(1))


def controller(result: RunResult, name: str = "raycluster") -> ControllerResult:
    """Return the result of one controller, which must have run."""
    controller_result = result.controller(name)
    assert controller_result is not None
    return controller_result


def requests(result: RunResult, verb: str, kind: str) -> int:
    """Count the answered requests with this verb and kind."""
    return sum(request.requests for request in result.requests if (request.verb, request.kind) == (verb, kind))


def attempts(result: RunResult, verb: str, kind: str) -> int:
    """Count the attempts with this verb and kind, including retries."""
    return sum(request.attempts for request in result.requests if (request.verb, request.kind) == (verb, kind))
