"""Calibration of what a worker does besides requests: CPU time under a quota, and calls to Ray dashboards."""

from dataclasses import replace

from advisor.simulator.fitting.operating_point import PollingFigures
from advisor.simulator.parameters import WorldParameters
from advisor.simulator.run_result import RunResult

# CPU time of KubeRay 1.8 in the lab, from the scrapes of runs with small clusters. Only the proportions matter, since a
# calibration scales all three.
_RECONCILE_CPU_SECONDS = 0.0025
_REQUEST_CPU_SECONDS = 0.0015
_EVENT_CPU_SECONDS = 0.0006
# The same load took 2.7 CPU seconds without throttling, and 1.5 with ten workers at 0.1 cores.
_THROTTLED_CPU_SHARE = 0.5


def spread_cpu(world: WorldParameters) -> WorldParameters:
    """Return the world with CPU time for reconciles, requests and watch events, which all use the quota."""
    return replace(
        world,
        reconcile_seconds=_RECONCILE_CPU_SECONDS,
        request_cpu_seconds=_REQUEST_CPU_SECONDS,
        event_cpu_seconds=_EVENT_CPU_SECONDS,
        throttled_cpu_share=_THROTTLED_CPU_SHARE,
    )


def scale_cpu(world: WorldParameters, factor: float) -> WorldParameters:
    """Return the world with all CPU times multiplied."""
    return replace(
        world,
        reconcile_seconds=world.reconcile_seconds * factor,
        request_cpu_seconds=world.request_cpu_seconds * factor,
        event_cpu_seconds=world.event_cpu_seconds * factor,
    )


def with_dashboard(world: WorldParameters, seconds: float) -> WorldParameters:
    """Return the world with this response time of dashboards, and a timeout well above it."""
    timeout_seconds = max(world.dashboard_timeout_seconds, 2.0 * seconds)
    return replace(world, dashboard_seconds=seconds, dashboard_timeout_seconds=timeout_seconds)


def fit_dashboard(world: WorldParameters, result: RunResult, measured: PollingFigures) -> WorldParameters:
    """Adjust the response time of dashboards so that a run approaches the measured reconcile time."""
    controller = result.controller(measured.controller)
    if controller is None or controller.reconcile_seconds_mean is None or not controller.budget_seconds["external"]:
        return world
    calls = controller.budget_seconds["external"] / world.dashboard_seconds
    reconciles = sum(controller.reconciles.values())
    missing = (measured.reconcile_seconds_mean - controller.reconcile_seconds_mean) * reconciles
    # Faster answers mean more polls among the reconciles, so a full step would overshoot.
    seconds = min(2.0 * world.dashboard_seconds, world.dashboard_seconds + missing / calls)
    return with_dashboard(world, max(world.dashboard_seconds / 2.0, seconds))
