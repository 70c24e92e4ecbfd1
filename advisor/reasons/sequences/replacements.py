"""Pods that end and are replaced again and again: one ongoing fault, although each new Pod looks healthy."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Final

from msgspec import structs

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId
from advisor.reasons.component import Stage
from advisor.reasons.holds import Hold, get_id
from advisor.reasons.matching import match_statement

_MIN_LOSSES: Final = {"head": 2, "worker": 3}
"""A drain or a spot node takes several workers without any fault of theirs."""
_SAME_LOSS_SECONDS: Final = 5.0
"""Pods that end closer together were lost to one incident."""
_MIN_PAUSE_SECONDS: Final = 120.0
_MAX_PAUSE_SECONDS: Final = 600.0
"""A loop has ended after a pause of three times its period, within these bounds."""
_MAX_PODS: Final = 50


@dataclass(slots=True)
class _Losses:
    """The lost Pods of one role in one RayCluster."""

    best: Hold
    times: dict[str, float] = field(default_factory=dict)  # by Pod
    repeats: int = 0  # by the count of an Event, which names only its first Pod

    def make_hold(self, cluster: ObjectId) -> Hold | None:
        """Return the hold of the latest run of losses; None if it is too short to be a loop."""
        ordered = sorted(self.times.values(), reverse=True)
        run, rounds = ordered[:1], 1
        for time in ordered[1:]:
            if run[-1] - time > _MAX_PAUSE_SECONDS and not self.repeats:
                break
            rounds += run[-1] - time >= _SAME_LOSS_SECONDS
            run.append(time)
        if rounds < _MIN_LOSSES[self.best.role]:
            return None
        first, last = run[-1], run[0]
        count = max(self.repeats, len(run) - ("" in self.times))
        pause = min(_MAX_PAUSE_SECONDS, max(_MIN_PAUSE_SECONDS, 3 * (last - first) / max(1, count - 1)))
        statement = structs.replace(self.best.statement, at=last)
        return replace(
            self.best, subject=cluster, statement=statement, first=first, expires=last + pause, lost_pods=count
        )


class Replacements:
    """Follows the lost Pods of each RayCluster."""

    def __init__(self) -> None:
        self._losses: dict[tuple[ObjectId, str], _Losses] = {}

    def add(self, change: ObjectChange, holds: Iterable[Hold]) -> None:
        """Add a change with its holds: of a Pod that has ended, or of a RayCluster with Events about such Pods."""
        if change.kind == "Pod" and change.cluster:
            cluster = ObjectId("RayCluster", change.namespace, change.cluster)
            # With ENABLE_DETERMINISTIC_HEAD_POD_NAME, each head has the same name.
            pod = f"{change.name} {change.created_at}" if change.name.endswith("-head") else change.name
            for hold in holds:
                if hold.match.stage is Stage.REMOVAL or (change.phase == "Failed" and hold.statement.exit_code):
                    self._add(cluster, pod, hold.statement.at or hold.first, hold)
        elif change.kind == "RayCluster":
            self._add_events(change)

    def add_logged(self, hold: Hold) -> None:
        """Add an error of the operator, which may say that it has deleted a head Pod that had ended."""
        if pod := dict(hold.match.values).get("lost_pod"):
            lost = replace(hold, match=hold.match._replace(values=()), role="head")
            self._add(hold.subject, pod, hold.statement.at or hold.first, lost)

    def _add_events(self, change: ObjectChange) -> None:
        cluster = get_id(change)
        if change.event == "DELETED":
            for role in _MIN_LOSSES:
                self._losses.pop((cluster, role), None)
            return
        for statement in change.statements:
            match = match_statement(statement)
            pod = statement.subject.partition("/")[2] or (match and dict(match.values).get("lost_pod"))
            if match is None or not pod or (statement.subject and match.stage is not Stage.REMOVAL):
                continue
            if pod.endswith("-head") and statement.count <= 1:  # it cannot be matched with the Pod's own loss
                continue
            role, at = "worker" if "-worker-" in pod else "head", statement.at or change.t
            hold = Hold(cluster, statement, match._replace(values=()), statement.since or at, role=role)
            losses = self._add(cluster, pod, hold.first, hold)
            # The Events of workers' deletions are merged with those of scale-downs, so only the head's count says much.
            if losses and role == "head" and not statement.subject and statement.count > 1:
                losses.times[""], losses.repeats = at, statement.count

    def _add(self, cluster: ObjectId, pod: str, time: float, hold: Hold) -> _Losses | None:
        if hold.role not in _MIN_LOSSES:
            return None
        losses = self._losses.setdefault((cluster, hold.role), _Losses(hold))
        is_new_run = time - max(losses.times.values(), default=time) > _MAX_PAUSE_SECONDS
        if is_new_run or hold.match.rank <= losses.best.match.rank:
            losses.best = hold
        losses.times.setdefault(pod, time)
        if len(losses.times) > _MAX_PODS:
            del losses.times[min(losses.times, key=losses.times.__getitem__)]
        return losses

    def list_holds(self) -> Iterator[Hold]:
        """Yield a hold of each RayCluster and role with a loop, also if that has ended."""
        holds = (losses.make_hold(cluster) for (cluster, _), losses in self._losses.items())
        return filter(None, holds)

    def forget_before(self, time: float) -> None:
        """Drop the losses that no later one can continue."""
        oldest = time - _MAX_PAUSE_SECONDS
        self._losses = {key: losses for key, losses in self._losses.items() if max(losses.times.values()) >= oldest}
