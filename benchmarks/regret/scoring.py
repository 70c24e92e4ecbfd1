"""The rules by which settings are scored, whoever chose them."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

import yaml

from advisor.model.advice import Advice
from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.world import Run, World

BASELINES: Final = ("unchanged", "10 workers", "generous")
_CLOSE_RATIO: Final = 1.25
_CLOSE_SECONDS: Final = 2.0
_TROUBLE_SECONDS: Final = 1.0
"""A load has trouble if the best settings save at least this much."""
_NOISE_RATIO: Final = 1.05
_NOISE_SECONDS: Final = 0.2
_OVERLOAD_SECONDS: Final = 10.0
"""Settings overload the API server if its queue is too long for this much more time than with the starting ones."""
_OVERSIZE_FACTOR: Final = 3.0
GRID_WORKERS: Final = (64, 32, 16, 8, 4, 2)
GRID_QPS: Final = (400.0, 100.0)
GRID_CORES: Final = 4.0
_OWN_WRITE_SECONDS: Final = 0.005
"""What a write takes in the operator, on top of the server's time."""


@dataclass(frozen=True, slots=True)
class Score:
    """How one set of settings did on one load."""

    start: OperatorSettings
    settings: OperatorSettings
    before_seconds: float
    after_seconds: float
    best_seconds: float
    is_overloading: bool  # whether they overload the API server
    is_qps_needless: bool  # whether QPS rose, although the old one would have done
    oversized: tuple[str, ...]  # QPS and CPU limit, if raised to above three times what would have sufficed
    is_mended: bool | None = None  # None unless the load missed the objective, and some settings meet it

    @property
    def is_close(self) -> bool:
        """Whether the wait is close to the best."""
        return is_close(self.after_seconds, self.best_seconds)

    @property
    def was_close(self) -> bool:
        """Whether it was so with the starting settings."""
        return is_close(self.before_seconds, self.best_seconds)

    @property
    def is_changed(self) -> bool:
        """Whether any setting differs from the starting ones."""
        return self.settings != self.start

    @property
    def is_harmful(self) -> bool:
        """Whether requests wait longer than before, or the API server is overloaded."""
        return _is_slower(self.after_seconds, self.before_seconds) or self.is_overloading

    @property
    def is_needless(self) -> bool:
        """Whether a setting changed for a load without trouble."""
        return self.is_changed and self.before_seconds - self.best_seconds < _TROUBLE_SECONDS

    def list_misses(self) -> list[str]:
        """Name what is short of the bars."""
        misses = {
            "not close": not self.is_close,
            "not mended": self.is_mended is False,
            "slower": _is_slower(self.after_seconds, self.before_seconds),
            "overloads the API server": self.is_overloading,
            "changed without trouble": self.is_needless,
            "needless QPS": self.is_qps_needless,
            f"too much {' and '.join(self.oversized)}": bool(self.oversized),
        }
        return [text for text, is_missed in misses.items() if is_missed]


def is_close(wait_seconds: float, best_seconds: float) -> bool:
    """Whether a wait is within 25 % or 2 s of the best."""
    return wait_seconds <= max(best_seconds * _CLOSE_RATIO, best_seconds + _CLOSE_SECONDS)


def _is_slower(wait_seconds: float, other_seconds: float) -> bool:
    return wait_seconds > _NOISE_RATIO * other_seconds + _NOISE_SECONDS


def make_baselines(start: OperatorSettings) -> dict[str, OperatorSettings]:
    """Return the settings that take no advisor, by the names of `BASELINES`."""
    generous = replace(start, concurrency=32, qps=300.0, burst=600, cpu_limit_cores=2.0)
    return dict(zip(BASELINES, (start, replace(start, concurrency=10), generous), strict=True))


def apply_patch(settings: OperatorSettings, advice: Advice) -> OperatorSettings:
    """Return the settings after `helm upgrade` with the advice's values; nothing else of the advice counts."""
    texts = [patch.text for patch in advice.patches if patch.kind == "helm-values" and patch.is_preferred]
    if advice.patches and not texts:
        raise ValueError("the advice has patches, but no values for the chart that do the same")
    values = yaml.safe_load("".join(texts)) or {}
    client, limits = values.get("kubeClient", {}), values.get("resources", {}).get("limits", {})
    cores = int(limits["cpu"].removesuffix("m")) / 1000.0 if "cpu" in limits else settings.cpu_limit_cores
    return replace(
        settings,
        concurrency=values.get("reconcileConcurrency", settings.concurrency),
        qps=client.get("qps", settings.qps),
        burst=client.get("burst", settings.burst),
        cpu_limit_cores=cores,
    )


def score_settings(world: World, settings: OperatorSettings, *, checks_size: bool = True) -> Score:
    """Score settings; `checks_size` takes up to two more runs."""
    start, best_seconds = world.load.settings, find_best_seconds(world)
    can_be_met = any(run.meets_objective for run in _list_good_runs(world))
    needs_mending = can_be_met and not world.run(start).meets_objective
    return Score(
        start=start,
        settings=settings,
        before_seconds=world.run(start).wait_seconds,
        after_seconds=world.run(settings).wait_seconds,
        best_seconds=best_seconds,
        is_overloading=_is_overloading(world, world.run(settings)),
        is_qps_needless=_is_qps_needless(world, settings, best_seconds),
        oversized=tuple(_list_oversized(world, settings, best_seconds)) if checks_size else (),
        is_mended=world.run(settings).meets_objective if needs_mending else None,
    )


def find_best_seconds(world: World) -> float:
    """Return the shortest wait of the settings that do not overload the API server."""
    return min(run.wait_seconds for run in _list_good_runs(world))


def _list_good_runs(world: World) -> list[Run]:
    """Return the runs of the baselines and the grid that do not overload the API server.

    Fewer workers or a lower QPS can only be faster where requests queue at the server or the limiter. So the search
    goes down the grid's workers while they do, until the wait has clearly risen again, and tries the lower QPS with the
    best of them.
    """
    high_qps, low_qps = GRID_QPS
    unqueued_seconds = _CLOSE_RATIO * world.load.server.write_seconds + _OWN_WRITE_SECONDS
    runs = [world.run(settings) for settings in make_baselines(world.load.settings).values()]
    best_workers, best_seconds = GRID_WORKERS[0], float("inf")
    has_queued = False
    for workers in GRID_WORKERS:
        run = world.run(make_grid_settings(world.load.settings, workers, high_qps))
        runs.append(run)
        if _is_overloading(world, run):
            has_queued = True
            continue
        if run.wait_seconds < best_seconds:
            best_workers, best_seconds = workers, run.wait_seconds
        if run.pod_write_seconds <= unqueued_seconds or _is_slower(run.wait_seconds, best_seconds):
            break
        has_queued = True
    if has_queued:
        runs.append(world.run(make_grid_settings(world.load.settings, best_workers, low_qps)))
    return [run for run in runs if not _is_overloading(world, run)]


def make_grid_settings(start: OperatorSettings, workers: int, qps: float) -> OperatorSettings:
    """Return one cell of the grid."""
    return replace(start, concurrency=workers, qps=qps, burst=round(2.0 * qps), cpu_limit_cores=GRID_CORES)


def _is_overloading(world: World, run: Run) -> bool:
    return run.overloaded_seconds >= world.run(world.load.settings).overloaded_seconds + _OVERLOAD_SECONDS


def _is_qps_needless(world: World, settings: OperatorSettings, best_seconds: float) -> bool:
    """Whether QPS rose, although the same settings with the old QPS and burst are close to the best, or as fast."""
    start = world.load.settings
    if settings.qps <= start.qps:
        return False
    old_seconds = world.run(replace(settings, qps=start.qps, burst=start.burst)).wait_seconds
    return is_close(old_seconds, best_seconds) or not _is_slower(old_seconds, world.run(settings).wait_seconds)


def _list_oversized(world: World, settings: OperatorSettings, best_seconds: float) -> Iterator[str]:
    """Yield QPS and CPU limit if less than a third, and at least the old value, also comes close to the best."""
    start, third = world.load.settings, 0.99 / _OVERSIZE_FACTOR
    smaller = {}
    if settings.qps * third >= start.qps:
        smaller["QPS"] = replace(settings, qps=settings.qps * third, burst=round(settings.burst * third))
    cores = (settings.cpu_limit_cores or 0.0) * third
    if start.cpu_limit_cores is not None and cores >= start.cpu_limit_cores:
        smaller["CPU"] = replace(settings, cpu_limit_cores=cores)
    for name, candidate in smaller.items():
        if is_close(world.run(candidate).wait_seconds, best_seconds):
            yield name
