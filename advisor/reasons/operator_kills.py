"""Recognises in the operator's Pod that its container is killed again and again (`model.kill_loop`).

Neither the status nor the Events tell the whole story. KubeRay shuts down cleanly when the kubelet kills it, so its
status only says "Completed" with code 0. The Events say why, but the kubelet drops most of them after the first few.
So each is enough by itself:

- The status has a short last run that was not the first, or the kubelet's back-off, and a kill has ended that run.
- The Event "Killing" for a probe has repeated, on average within `MAX_RUN_SECONDS`.

One kill, two kills that are days apart, and probes that fail without a kill are no loop.
"""

import re
from collections.abc import Iterator
from functools import reduce
from typing import Final, NamedTuple

from advisor.model import kill_loop
from advisor.model.harm import Harm
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.kill_loop import BACKOFF_SECONDS, MAX_RUN_SECONDS, MIN_KILLS, KillLoop, get_probation_seconds
from advisor.model.reason import OPERATOR_KIND, ObjectId, Statement, StatementSource

_SIGNAL_CODES: Final = (0, 137, 143)
"""An operator never ends by itself with 0. The others are those of SIGKILL and SIGTERM."""
_PROBE_KILL: Final = re.compile(r"failed (?:liveness|startup) probe")
_PROBE_FAILURE: Final = re.compile(r"(?:Liveness|Startup) probe (?:failed|errored)")
_METRICS_TIMEOUT: Final = re.compile(r'/metrics"?: .*(?:deadline exceeded|Timeout exceeded)')
"""kubernetes/kubernetes, pkg/kubelet/kuberuntime/kuberuntime_manager.go and pkg/kubelet/prober/prober.go."""
_MAX_LOOPS: Final = 100


class StatedKills(NamedTuple):
    """A kill loop, and the statement that says most about its cause."""

    loop: KillLoop
    statement: Statement


def is_about_operator(statement: Statement, container: str | None) -> bool:
    """Whether a statement on a container of the operator's Pod is about the operator, and not about a sidecar."""
    return statement.about == container if container else "advisor" not in statement.about


def find_kills(pod: ObjectChange, container: str | None) -> StatedKills | None:
    """Return the kill loop that a Pod of the operator states, even if it has expired; None for any other object."""
    if pod.kind != OPERATOR_KIND or pod.pod_start is None or _has_ended(pod):
        return None
    own = [statement for statement in pod.statements if is_about_operator(statement, container)]
    status = next((statement for statement in own if statement.exit_code is not None), None)
    killing = _find_event(own, _PROBE_KILL)
    by_status = None if status is None else _read_status(pod, status)
    by_events = None if killing is None else _read_killing(pod, killing, status)
    loops = [loop for loop in (by_events, by_status) if loop is not None]
    if not loops:
        return None
    if loops[0].expires < loops[-1].since:  # the Event is from an earlier loop
        loops = loops[1:]
    loop = reduce(KillLoop.join, loops)._replace(expires=max(loop.expires for loop in loops))

    failures = [statement for statement in own if (statement.at or 0.0) >= loop.since - MAX_RUN_SECONDS]
    failures = [statement for statement in failures if _PROBE_FAILURE.match(statement.message)]
    if loop.cause == kill_loop.SIGNAL and failures:
        if (timeout := _find_event(failures, _METRICS_TIMEOUT)) is not None:
            return StatedKills(loop._replace(cause=kill_loop.METRICS_TIMEOUT), timeout)
        return StatedKills(loop._replace(cause=kill_loop.PROBE), failures[-1])
    statement = killing if by_events in loops else status
    assert statement is not None
    return StatedKills(loop, statement)


def _has_ended(pod: ObjectChange) -> bool:
    return pod.event == "DELETED" or pod.deletion is not None or pod.phase in ("Succeeded", "Failed")


def _find_event(statements: list[Statement], pattern: re.Pattern[str]) -> Statement | None:
    events = (statement for statement in statements if statement.source is StatementSource.EVENT)
    return next((event for event in events if pattern.search(event.message)), None)


def _read_status(pod: ObjectChange, status: Statement) -> KillLoop | None:
    """Return the loop that a container's last exit shows. Its start stands for the kill before it."""
    if status.at is None or status.exit_code not in _SIGNAL_CODES:
        return None
    is_backing_off = status.reason == "CrashLoopBackOff"
    exit_count = status.count + 1 if is_backing_off else status.count
    if status.started_at is not None:
        run_seconds = status.at - status.started_at
    elif is_backing_off:  # earlier releases did not record the start
        run_seconds = 0.0
    else:
        return None
    if exit_count < MIN_KILLS or run_seconds > MAX_RUN_SECONDS:
        return None
    cause = kill_loop.MEMORY if status.exit_reason == "OOMKilled" else kill_loop.SIGNAL
    expires = _find_expiry(pod, status.at, get_probation_seconds(run_seconds, cause))
    # The restart count of an old Pod may include kills of long ago.
    is_young = status.at - (pod.created_at or 0.0) <= exit_count * MAX_RUN_SECONDS
    return KillLoop(status.at - run_seconds, status.at, expires, exit_count if is_young else MIN_KILLS, cause)


def _read_killing(pod: ObjectChange, killing: Statement, status: Statement | None) -> KillLoop | None:
    """Return the loop that the repetitions of the Event "Killing" show."""
    if killing.count < MIN_KILLS or killing.since is None or killing.at is None:
        return None
    mean_seconds = (killing.at - killing.since) / (killing.count - 1)
    if max(mean_seconds, _measure_killed_run(pod, killing.at, status)) > MAX_RUN_SECONDS:
        return None
    expires = _find_expiry(pod, killing.at, get_probation_seconds(mean_seconds, kill_loop.SIGNAL))
    return KillLoop(killing.since, killing.at, expires, killing.count, kill_loop.SIGNAL)


def _measure_killed_run(pod: ObjectChange, killed_at: float, status: Statement | None) -> float:
    """Return for how long the container had run at a kill; 0 if the status no longer shows that run."""
    starts = (None if pod.pod_start is None else pod.pod_start.started, None if status is None else status.started_at)
    return min((killed_at - start for start in starts if start is not None and start <= killed_at), default=0.0)


def _find_expiry(pod: ObjectChange, killed_at: float, probation_seconds: float) -> float:
    """Return when the run after a kill will have passed its probation. If it has not begun, the back-off is added."""
    latest_start = killed_at + BACKOFF_SECONDS
    started_at = None if pod.pod_start is None else pod.pod_start.started
    if started_at is None or started_at < killed_at:
        return latest_start + probation_seconds
    return min(started_at, latest_start) + probation_seconds


class OperatorKills:
    """Follows the kill loops of the operator's Pods. A loop ends early with its Pod, as in a rollout."""

    def __init__(self) -> None:
        self._loops: list[tuple[ObjectId, KillLoop]] = []  # the one that has changed last comes last

    def add_change(self, pod: ObjectChange, container: str | None) -> None:
        """Add a change of a Pod of the operator."""
        if _has_ended(pod):
            self._loops = [
                (subject, loop.end_by(pod.t) if subject == pod.id else loop) for subject, loop in self._loops
            ]
        elif (stated := find_kills(pod, container)) is not None:
            self._add_loop(pod.id, stated.loop)

    def _add_loop(self, pod: ObjectId, loop: KillLoop) -> None:
        known_loops = [known for subject, known in self._loops if subject == pod]
        # An Event keeps its first time and its count, also across the calm after an earlier loop.
        if any(loop.since <= known.expires < loop.last_kill for known in known_loops):
            loop = loop._replace(since=loop.last_kill, kill_count=MIN_KILLS)
        if known_loops and loop.since <= known_loops[-1].expires:
            self._loops.remove((pod, known_loops[-1]))
            loop = known_loops[-1].join(loop)
        self._loops = [*self._loops, (pod, loop)][-_MAX_LOOPS:]

    def list_harms(self, since: float, now: float) -> Iterator[Harm]:
        """Yield the loops that have lasted until ``since`` or longer."""
        for (kind, namespace, name), loop in self._loops:
            if loop.expires >= since:
                yield loop.to_harm(f"{kind} {namespace}/{name}", now)
