"""Pods that end and are replaced, as a watch, their Events or the operator's log shows them."""

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from advisor.delay.loops import Correction, LoopFinder, Repeat, Run
from advisor.delay.steps.owed import OperatorStep, get_spec_time
from advisor.knowledge.logs import control_flow_error
from advisor.model.inputs.source_data import LogRecord, ObjectChange
from advisor.model.reason import ObjectId, ReasonKind, Statement, StatementSource
from advisor.reasons.component import Stage
from advisor.reasons.holds import REPLACED_PHASE, is_settled
from advisor.reasons.matching import Match, match_statement
from advisor.reasons.sequences.drivers import UNEXPLAINED_END, UNKNOWN_FAILURE, Driver, make_driver, spread_series
from advisor.signals.objects.pod_history import is_deleting

_MAX_PAUSE_SECONDS: Final = 600.0
"""The kubelet, too, takes a container that has run for this long as recovered."""
_FAILED: Final = {
    "head": Correction(OperatorStep.DELETE_FAILED_PODS, "replaces its head Pod", 2, _MAX_PAUSE_SECONDS),
    "worker": Correction(OperatorStep.DELETE_FAILED_PODS, "replaces its worker Pods", 3, _MAX_PAUSE_SECONDS),
}
_REMOVED: Final = {
    role: Correction(OperatorStep.CREATE_PODS, failed.action, 4, 120.0) for role, failed in _FAILED.items()
}
"""Pods that go without a fault of their own. That also happens to one or two in a row, by chance or by hand."""
_LOGGED: Final = replace(_FAILED["worker"], min_rounds=10, max_pause_seconds=30.0, min_seconds=120.0)
"""The log does not say whether a deleted worker was new, so this has to outlast the loss of many spot nodes."""
_WORKER_ERRORS: Final = ("unhealthy-workers-deleted", "incomplete-replica-group")
_DELETED_COUNT: Final = re.compile(r"delete (\d{1,6}) ")
_SERIES_SECONDS: Final = 1800.0
"""An Event that repeats is written again only after this time (kubernetes/client-go, tools/events)."""
_UNSETTLED: Final = {
    role: Correction(
        failed.step, failed.action, 2, 120.0, min_count=3, round_seconds=1.0, silent_seconds=_SERIES_SECONDS
    )
    for role, failed in _FAILED.items()
}
"""KubeRay's Events show only the first seconds of a fast loop. It lasts while its Pods are still missing or new."""
_NEW_POD_SECONDS: Final = 30.0
_MAX_LISTED: Final = 5000


class _Loss(NamedTuple):
    repeat: Repeat
    driver: Driver
    correction: Correction


@dataclass(slots=True)
class _Listed:
    """The losses of one RayCluster that no watch has seen; they come in any order, and from two sides."""

    by_pod: dict[str, _Loss] = field(default_factory=dict)  # by the Pod's own status or Event
    by_operator: dict[str, list[_Loss]] = field(default_factory=dict)  # by KubeRay's Events, which name a first Pod
    ordinary_count: float = 0.0  # workers that can be lost without one of them being a replacement
    unsettled: dict[str, float] = field(default_factory=dict)  # roles that lack Pods, with the time of their spec

    def list_losses(self) -> Iterator[_Loss]:
        """Yield the losses of each role in order, from the side that has more, with the Pods' own cause."""
        for role in _FAILED:
            own = [loss for loss in self.by_pod.values() if loss.driver.role == role]
            stated = [loss for series in self.by_operator.values() for loss in series if loss.driver.role == role]
            if not own and not stated:
                continue
            last = max(loss.repeat.time for loss in (*own, *stated))
            recent = (loss for loss in (*own, *stated) if loss.repeat.time >= last - _MAX_PAUSE_SECONDS)
            best = min(recent, key=lambda loss: (loss.driver.match.rank, -loss.repeat.time))
            others = [
                loss for pod, loss in self.by_pod.items() if pod not in self.by_operator and loss.driver.role == role
            ]
            has_series = any(len(series) > 1 for series in self.by_operator.values())
            losses = max(own, stated, key=_count_pods) if has_series else [*stated, *others]
            for correction in () if _is_taken_away(best.driver) else self._list_corrections(best, losses, last):
                yield from (_Loss(repeat, best.driver, correction) for repeat in sorted(loss.repeat for loss in losses))

    def _list_corrections(self, best: _Loss, losses: list[_Loss], last: float) -> Iterator[Correction]:
        """Yield what the losses count as. Events do not say whether a worker was new, but their number can."""
        role = best.driver.role
        ordinary_count = self.ordinary_count if role == "worker" else 1
        if best.correction is _FAILED[role] or _count_pods(losses) > ordinary_count:
            yield best.correction
        latest = (loss for loss in losses if loss.repeat.time >= last - _UNSETTLED[role].max_pause_seconds)
        if self.unsettled.get(role, math.inf) <= last and _count_pods(latest) > ordinary_count:
            yield _UNSETTLED[role]


class LostPods:
    """Follows the Pods that each RayCluster loses."""

    def __init__(self) -> None:
        self._watched, self._logged = LoopFinder[Driver](), LoopFinder[Driver]()
        self._watched_since = math.inf
        self._listed: dict[ObjectId, _Listed] = {}
        self._starting: set[ObjectId] = set()  # new Pods that have not been ready yet
        self._ends: dict[ObjectId, Driver] = {}  # why Pods that still exist have ended
        self._refusals: dict[ObjectId, tuple[float, Driver]] = {}

    def add_pod(self, pod: ObjectChange) -> None:
        """Add a change of a head or a worker."""
        if not pod.cluster or pod.node_type not in _FAILED:
            return
        subject, cluster = pod.id, ObjectId("RayCluster", pod.namespace, pod.cluster)
        has_failed = pod.phase in ("Failed", REPLACED_PHASE)
        end = _find_end(pod.statements, pod.node_type, has_failed=has_failed)
        if pod.event != "EXISTING":
            self._watched_since = min(self._watched_since, pod.t)
        elif end is not None:
            self._list_pod(cluster, pod.name, end, pod.t)
        if end is not None and not (is_deleting(pod) and subject in self._ends):
            self._ends[subject] = end
        if pod.event == "DELETED":
            self._add_deletion(cluster, pod, pod.node_type)
        elif pod.ready and end is None and not is_deleting(pod):
            self._ends.pop(subject, None)
        elif pod.event == "ADDED":
            self._starting.add(subject)
        if pod.ready and subject in self._starting:
            self._starting.remove(subject)
            self._watched.note_progress(cluster, _REMOVED[pod.node_type])

    def _add_deletion(self, cluster: ObjectId, pod: ObjectChange, role: str) -> None:
        subject = pod.id
        end, was_starting = self._ends.pop(subject, None), subject in self._starting
        self._starting.discard(subject)
        if (listed := self._listed.pop(cluster, None)) is not None:
            listed.by_pod.pop(pod.name, None)
            listed.by_operator.pop(pod.name, None)
            _add_losses(self._watched, cluster, listed)
        repeat = Repeat(pod.t, 1, 2, pod.created_at or math.inf)
        if end is not None and not _is_taken_away(end):
            self._watched.add(cluster, _FAILED[role], repeat, end)
        elif was_starting and not (end and end.match.pattern.is_node_loss):
            driver = end or make_driver(UNEXPLAINED_END, f"Pod {pod.name} was deleted before it was ready")
            self._watched.add(cluster, _REMOVED[role], repeat, driver._replace(role=role))

    def add_cluster(self, cluster: ObjectChange, *, has_new_spec: bool) -> None:
        """Add a change of a RayCluster. After a new spec, Pods go because they are no longer wanted."""
        key = cluster.id
        if cluster.event == "DELETED":
            self._listed.pop(key, None)
            self._watched.end(key, cluster.t)
            self._logged.end(key, cluster.t)
            return
        if has_new_spec:
            self._watched.note_progress(key, _FAILED["worker"], *_REMOVED.values())
        self.add_statements(cluster, cluster.statements)

    def add_statements(self, cluster: ObjectChange, statements: Iterable[Statement]) -> None:
        """Add what is stated about a RayCluster, or about a Pod of it that is gone."""
        key = cluster.id
        for statement in statements:
            if (match := match_statement(statement)) is None:
                continue
            self._note_refusal(key, statement.at or cluster.t, statement, match)
            if (statement.since or cluster.t) >= self._watched_since - 1.0:
                continue
            if pod := dict(match.values).get("lost_pod"):
                self._list_series(cluster, pod, statement, match)
            elif pod := statement.subject.partition("Pod/")[2]:
                if end := _find_end([statement], _get_role(pod), has_failed=statement.reporter == "kubelet"):
                    self._list_pod(key, pod, end, cluster.t)
        if key in self._listed:
            self._listed[key].ordinary_count = math.inf if is_settled(cluster) else cluster.desired or 0

    def add_present_pods(self, cluster: ObjectChange, pods: Sequence[ObjectChange]) -> None:
        """Add all Pods of a RayCluster whose losses are known only from Events."""
        key, details = cluster.id, cluster.details
        if (listed := self._listed.get(key)) is None or not details or details.is_suspended:
            return
        lasting = [pod for pod in pods if pod.ready or cluster.t - (pod.created_at or 0.0) > _NEW_POD_SECONDS]
        for role, wanted in (("head", 1), ("worker", details.workers or 0)):
            if sum(pod.node_type == role for pod in lasting) < wanted:
                listed.unsettled[role] = get_spec_time(cluster) or 0.0
        # The hosts of an incomplete replica are always new ones if a further host is refused.
        drivers = (series[0].driver for series in listed.by_operator.values())
        if key in self._refusals and any(driver.match.stage is Stage.UNKNOWN for driver in drivers):
            listed.ordinary_count = 0

    def _list_pod(self, cluster: ObjectId, pod: str, end: Driver, now: float) -> None:
        losses = self._listed.setdefault(cluster, _Listed()).by_pod
        time = end.statement.at or end.statement.since or now
        # With ENABLE_DETERMINISTIC_HEAD_POD_NAME, each head has the same name.
        name = f"{pod} {time}" if end.statement.subject.endswith("-head") else pod
        # An unknown Warning need not be why a Pod has gone.
        is_certain = end.match.pattern is not UNKNOWN_FAILURE or not end.statement.subject
        if name not in losses or end.match.rank < losses[name].driver.match.rank:
            losses[name] = _Loss(Repeat(time, 1, 2), end, (_FAILED if is_certain else _REMOVED)[end.role])
        if len(losses) > _MAX_LISTED:
            del losses[next(iter(losses))]

    def _list_series(self, cluster: ObjectChange, pod: str, event: Statement, match: Match) -> None:
        losses, role = self._listed.setdefault(cluster.id, _Listed()).by_operator, _get_role(pod)
        label = "OOMKilled" if match.kind is ReasonKind.CONTAINER_OOM_KILLED else ""
        driver = Driver(event, match._replace(values=()), label, role)
        correction = _FAILED[role] if role == "head" or label else _REMOVED[role]
        repeats = list(spread_series(event, cluster.t))
        if role == "worker" and label:  # the count includes scale-downs, whose Events are merged with it
            repeats = [Repeat(repeats[0].time, 1, 2)]
        losses[f"{pod} {event.since}" if pod.endswith("-head") else pod] = [
            _Loss(repeat, driver, correction) for repeat in repeats
        ]
        if len(losses) > _MAX_LISTED:
            del losses[next(iter(losses))]

    def add_error(self, key: ObjectId, record: LogRecord) -> None:
        """Add an error of a reconcile; KubeRay returns one after it has deleted Pods that had ended."""
        statement = Statement(source=StatementSource.LOG, message=record.detail)
        if (match := match_statement(statement)) is not None:
            self._note_refusal(key, record.time, statement, match)
            run = self._logged.get_run(key, _FAILED["head"], record.time)
            pod = dict(match.values).get("lost_pod")
            if pod and (run is None or run.evidence.statement != statement):  # else it is the same Pod
                driver = Driver(statement, match._replace(values=()), role="head")
                self._logged.add(key, _FAILED["head"], Repeat(record.time, 1, 2), driver)
        elif (error := control_flow_error(record.detail)) and error.name in _WORKER_ERRORS:
            count = int(number[1]) if (number := _DELETED_COUNT.search(record.detail)) else 1
            driver = make_driver(UNEXPLAINED_END, record.detail)._replace(role="worker")
            self._logged.add(key, _LOGGED, Repeat(record.time, count, 2 * count), driver)

    def _note_refusal(self, key: ObjectId, time: float, statement: Statement, match: Match) -> None:
        if match.stage is Stage.REQUEST and (key not in self._refusals or time >= self._refusals[key][0]):
            self._refusals[key] = time, Driver(statement, match, match.kind.value)

    def list_loops(self) -> Iterator[tuple[Run[Driver], Driver]]:
        """Yield each loop with its driver. The log counts only for a time in which no Pods were watched."""
        listed = LoopFinder[Driver]()
        for cluster, losses in self._listed.items():
            _add_losses(listed, cluster, losses)
        logged = (run for run in self._logged.list_loops() if run.since < self._watched_since)
        for run in (*self._watched.list_loops(), *listed.list_loops(), *logged):
            driver = run.evidence
            refused_at, refusal = self._refusals.get(run.key, (-math.inf, driver))
            # KubeRay deletes the hosts of a replica if another one of them was refused.
            is_refused = driver.match.stage is Stage.UNKNOWN and refused_at >= run.last - _SERIES_SECONDS
            yield (
                run,
                refusal._replace(role=driver.role, is_listed=driver.is_listed)
                if is_refused and driver.role == "worker"
                else driver,
            )

    def find_first_loss(self, cluster: ObjectId, role: str, time: float) -> float | None:
        """Return when the failures began that a Pod which was created at ``time`` follows; None without any."""
        listed = LoopFinder[Driver]()
        _add_losses(listed, cluster, self._listed.get(cluster, _Listed()))
        runs = (finder.get_run(cluster, _FAILED[role], time) for finder in (self._watched, listed))
        return min((run.since for run in runs if run is not None), default=None)

    def forget_before(self, time: float) -> None:
        """Drop the losses that no later one can continue."""
        self._watched.forget_before(time)
        self._logged.forget_before(time)
        self._refusals = {key: known for key, known in self._refusals.items() if known[0] >= time - _SERIES_SECONDS}
        if time - self._watched_since > _MAX_PAUSE_SECONDS:
            self._listed.clear()


def _add_losses(finder: LoopFinder[Driver], cluster: ObjectId, listed: _Listed) -> None:
    for repeat, driver, correction in listed.list_losses():
        finder.add(cluster, correction, repeat, driver._replace(is_listed=True))


def _count_pods(losses: Iterable[_Loss]) -> int:
    return sum(loss.repeat.step_count for loss in losses)


def _get_role(pod: str) -> str:
    return "worker" if "-worker-" in pod else "head"


def _find_end(statements: Iterable[Statement], role: str, *, has_failed: bool) -> Driver | None:
    """Return why a Pod has ended. If it has failed, its own words count even if no pattern knows them."""
    ends = []
    for statement in statements:
        if (match := match_statement(statement)) is None:
            continue
        label = statement.exit_reason or statement.reason or match.kind.value
        # Without restarts, the Pod stays Running while a sidecar does.
        is_final_exit = statement.exit_code and (has_failed or not statement.count)
        if match.stage is Stage.REMOVAL or is_final_exit:
            ends.append(Driver(statement, match, label, role))
        elif has_failed and not match.is_known:
            ends.append(Driver(statement, Match(ReasonKind.OTHER, UNKNOWN_FAILURE), label, role))
    return min(ends, key=lambda end: (not _is_taken_away(end), end.match.rank), default=None)


def _is_taken_away(end: Driver) -> bool:
    """Whether a Pod went with its node, or a worker made room: on spot nodes and in a full pool that is ordinary."""
    statement = end.statement
    is_disrupted = statement.about == "DisruptionTarget" and statement.reason != "TerminationByKubelet"
    is_evicted = statement.source is StatementSource.EVENT and end.match.component not in ("", "kubelet")
    makes_room = end.match.kind is ReasonKind.EVICTED and (is_disrupted or is_evicted)
    return end.match.pattern.is_node_loss or (end.role == "worker" and makes_room)
