"""Finds the operator's kill loops (`model.kill_loop`) in metrics, for sources that do not have its Pod.

The restart counter of kube-state-metrics shows each kill, and the reason of the last exit says a little about its
cause. Without those series there are only the starts of the operator's process. Any of them may be a rollout that no
metric shows, so a loop then has to begin with two short runs in a row.
"""

import math
from collections.abc import Container, Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Final

from advisor.model import kill_loop
from advisor.model.harm import Harm
from advisor.model.kill_loop import BACKOFF_SECONDS, MAX_RUN_SECONDS, MIN_KILLS, KillLoop, get_probation_seconds
from advisor.model.reason import OPERATOR_KIND
from advisor.signals.metrics.container import ContainerSeries, Restart
from advisor.signals.samples.instances import Instances
from advisor.signals.samples.series_names import OOM_KILLED

_CAUSE_BY_REASON: Final = {OOM_KILLED: kill_loop.MEMORY, "Completed": kill_loop.SIGNAL}
MAX_QUICK_RUN_SECONDS: Final = 120.0
"""Nobody rolls out an operator twice in a row after so short a run."""


def estimate_kill_loops(
    container: ContainerSeries, instances: Instances, rollouts: Container[float], down_at: float | None, now: float
) -> list[Harm]:
    """Return the kill loops up to ``now``.

    ``rollouts`` are the process starts that came with other settings. ``down_at`` is the first of the failed scrapes
    with which the data ends. It stands for a kill whose restart no scrape has shown yet.
    """
    pods = container.list_restarts()
    if pods:
        return [
            loop.end_by(gone_at).to_harm(f"{OPERATOR_KIND} {pod.namespace}/{pod.name}", now)
            for pod, _, restarts, gone_at in pods
            for loop in _join_restarts(restarts)
        ]

    all_starts = instances.starts()
    intended_starts = [start for start in all_starts if start in rollouts or not instances.is_restart(start)]
    harms = []
    for starts in instances.list_starts_by_instance():
        is_latest = starts[-1:] == all_starts[-1:]
        times = [*starts, down_at] if is_latest and down_at is not None else starts
        for loop in _join_starts(times, rollouts):
            back_off_seconds = BACKOFF_SECONDS if loop.last_kill == down_at else 0.0
            replaced_at = min((start for start in intended_starts if start > loop.last_kill), default=math.inf)
            expires = min(loop.expires + back_off_seconds, replaced_at)
            harms.append(loop._replace(expires=expires).to_harm(OPERATOR_KIND, now))
    return harms


def _join_restarts(restarts: Iterable[Restart]) -> Iterator[KillLoop]:
    """Yield a loop for each run of restarts that are at most `MAX_RUN_SECONDS` apart."""
    runs: list[list[Restart]] = []
    for restart in restarts:
        if not runs or restart.time - runs[-1][-1].time > MAX_RUN_SECONDS:
            runs.append([])
        runs[-1].append(restart)
    for run in runs:
        if len(run) >= MIN_KILLS:
            *_, previous, last = run
            cause = _CAUSE_BY_REASON.get(last.reason, kill_loop.UNKNOWN)
            expires = last.time + get_probation_seconds(last.time - previous.time, cause)
            yield KillLoop(run[0].time, last.time, expires, len(run), cause)


def _join_starts(starts: Sequence[float], rollouts: Container[float]) -> Iterator[KillLoop]:
    """Yield the loops in the process starts behind one address."""
    run: list[Restart] = []
    for previous, start in pairwise(starts):
        max_seconds = MAX_RUN_SECONDS if len(run) >= MIN_KILLS else MAX_QUICK_RUN_SECONDS
        if start in rollouts or start - previous > max_seconds:
            yield from _join_restarts(run)
            run = []
        else:
            run.append(Restart(start))
    yield from _join_restarts(run)
