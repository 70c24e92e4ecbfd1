"""The links of a scale-up in a running RayCluster: Ray's demand, and its autoscaler.

The links that follow, from the operator's Pod to the ready worker, are those of any start.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from advisor.delay.steps import OperatorStep
from advisor.delay.steps.owed import get_details
from advisor.model.chain import LinkKind, LinkState
from advisor.model.formatting import format_age, format_names
from advisor.model.inputs.ray_state import AUTOSCALER_CONTAINER, NodeGroup, RayReason, Scaling
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Owner, ReasonKind, Statement, StatementSource
from advisor.reasons.chains.draft_link import START_USUAL_SECONDS, DraftLink, format_kubectl, get_last_change
from advisor.reasons.chains.owed_links import make_owed_link
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.component import Circumstance
from advisor.reasons.components.ray import DEMAND_FIXES
from advisor.reasons.demand import (
    Request,
    compare_with_usage,
    count_bundles,
    describe_totals,
    format_amount,
    list_shortfalls,
    parse_replica_requests,
    parse_requests,
    parse_usage,
)
from advisor.reasons.holds import list_holds
from advisor.signals.objects.pod_history import is_deleting

_REQUEST_USUAL_SECONDS: Final = 60.0
"""The autoscaler decides every 5 s, but version 1 limits how many workers it has pending."""
_MAX_NAMED: Final = 3
_ENTRYPOINT: Final = "A job starts only when its entrypointNumCpus, entrypointNumGpus and entrypointResources are free."


def get_ray_statement(change: ObjectChange, *reasons: RayReason) -> Statement | None:
    """Return what Ray states about an object, for the first of the reasons that it has."""
    stated = {stated.reason: stated for stated in change.statements if stated.source is StatementSource.RAY}
    return next((stated[reason] for reason in reasons if reason in stated), None)


class ScaleUp:
    """What Ray asks of one RayCluster whose head is ready; ``top`` is the object that the user has created."""

    def __init__(self, snapshot: Snapshot, top: ObjectChange, cluster: ObjectChange, head: ObjectChange) -> None:
        self._snapshot = snapshot
        self._cluster = cluster
        self._head = head
        self._scaling = get_details(cluster).scaling or Scaling()
        self._pods = snapshot.get_pods(cluster.id)
        self._demand = self._get(RayReason.DEMAND, RayReason.UNFULFILLED)
        # The dashboard states no time, but the driver's output may.
        timed = [self._get(RayReason.DEMAND), self._get(RayReason.UNFULFILLED)]
        usage = self._get(RayReason.USAGE)
        self._usage = "" if usage is None else usage.message
        self._is_job_pending = get_details(top).work_state == "PENDING"
        self._lines = [] if self._demand is None else self._demand.message.splitlines()
        self._requests = [(request, line) for line in self._lines for request in parse_requests(line)]
        if top.kind == "RayService" and self._get(RayReason.STATUS) is None:
            message = get_details(top).work_message
            self._requests += [(request, message) for request in parse_replica_requests(message)]
            timed += [stated for stated in top.statements if any(parse_replica_requests(stated.message))]
        self._since = min((stated.since for stated in timed if stated and stated.since), default=None)
        ready = sum(pod.node_type == "worker" and bool(pod.ready) and not is_deleting(pod) for pod in self._pods)
        self._starting = max(0, (get_details(cluster).workers or 0) - ready)

    def _get(self, *reasons: RayReason) -> Statement | None:
        return get_ray_statement(self._cluster, *reasons)

    @property
    def requested_at(self) -> float | None:
        """When the autoscaler asked for the workers that have no Pod, if its log shows that."""
        request = self._get(RayReason.NO_POD, RayReason.REQUEST)
        return None if request is None else request.since

    def list_links(self) -> Iterator[DraftLink]:
        """Yield the links about which Ray has stated something."""
        demand = self._find_demand_link()
        yield from filter(None, [demand])
        is_unpinned = any("'node:" not in line for _, line in self._requests)
        is_its_turn = is_unpinned and demand is not None and demand.state is LinkState.DONE
        yield from self._list_autoscaler_links(is_its_turn=is_its_turn)

    def _find_demand_link(self) -> DraftLink | None:
        subject = self._cluster.id
        if not self._requests or not self._scaling.groups:
            if self._demand is not None:
                return DraftLink(LinkKind.DEMAND, LinkState.DONE, "work waits for resources")
            is_read = self._get(RayReason.STATUS) is not None
            return DraftLink(LinkKind.DEMAND, LinkState.DONE, self._add_idle("nothing waits")) if is_read else None
        links = [replace(self._judge_request(request, line), message=line) for request, line in self._requests]
        link = min(links, key=lambda link: (link.state is not LinkState.BLOCKED, link.state is not LinkState.WAITING))
        if self._is_job_pending and link.fix:
            link = replace(link, fix=f"{link.fix} {_ENTRYPOINT}")
        return replace(link, since=self._since, command=format_kubectl("describe", subject))

    def _judge_request(self, request: Request, line: str) -> DraftLink:
        groups, has_autoscaler = self._scaling.groups, self._scaling.has_autoscaler
        running = parse_usage(self._usage)
        shortfalls = {group: list_shortfalls(group, request, running) for group in groups}
        fitting = [group for group in groups if not shortfalls[group]]
        blocked = DraftLink(
            LinkKind.DEMAND, LinkState.BLOCKED, "", reason=ReasonKind.DEMAND_UNMET, owner=Owner.WORKLOAD
        )
        if not fitting:
            return _describe_misfit(blocked, request, shortfalls)
        workers = [group for group in fitting if group is not groups[0]]
        names = format_names([group.name for group in workers], _MAX_NAMED)
        room = sum(count_bundles(group, request, group.max_pods if has_autoscaler else group.pods) for group in fitting)
        if has_autoscaler:
            limit = f"maxReplicas of the group {names} is reached" if workers else "only the head offers that"
            fix = f"Raise maxReplicas of {names}" if workers else "Add a worker group that offers that"
        else:
            limit = "there is no autoscaler"
            fix = f"Raise replicas of {names}" if workers else "Add a worker group that offers that"
            fix += ", or set enableInTreeAutoscaling on a new RayCluster" if workers else ""
        if room < request.bundles:
            limit = f"maxReplicas of the group {names} is too low" if has_autoscaler and workers else limit
            return replace(blocked, detail=f"{request} can never be placed: {limit}", fix=f"{fix}.")
        can_grow = has_autoscaler and any(group.max_pods is None or group.pods < group.max_pods for group in workers)
        circumstance = compare_with_usage(line, self._usage)
        gets_workers = can_grow or bool(workers and self._starting)
        if gets_workers and circumstance is not Circumstance.PINNED_AND_FREE:
            return DraftLink(LinkKind.DEMAND, LinkState.DONE, f"work waits for {request}")
        is_free = circumstance in (Circumstance.FREE, Circumstance.PINNED_AND_FREE)
        detail = f"work waits for {request}, {'although Ray has that much free' if is_free else f'and {limit}'}"
        if circumstance is None or circumstance is Circumstance.SHORT:
            fix = f"It goes on when running tasks or actors release their resources. If that is too slow: {fix}."
        else:
            fix = DEMAND_FIXES[circumstance]
        return replace(blocked, state=LinkState.WAITING, detail=detail, fix=fix)

    def _list_autoscaler_links(self, *, is_its_turn: bool) -> Iterator[DraftLink]:
        command = format_kubectl("logs", self._head.id, f"--container={AUTOSCALER_CONTAINER} --tail=100")
        link = DraftLink(LinkKind.AUTOSCALER, LinkState.WAITING, "", command=command)
        failure = self._get(RayReason.ROUND_FAILED)
        doomed = {name for group in self._scaling.groups for name in group.to_delete}
        left = [pod for pod in self._pods if pod.name in doomed]
        if failure is not None:
            holds = [hold for hold in list_holds(self._cluster) if hold.statement is failure]
            detail = self._add_idle("its last round failed" if failure.count == 1 else "every round fails")
            yield replace(link, detail=detail, subject=self._head.id, holds=holds)
        elif left:
            yield from self._list_removal_links(link, left)
        elif self._starting and self._scaling.has_autoscaler and (at := self.requested_at) is not None:
            yield replace(
                link, state=LinkState.DONE, detail=f"asked for workers {format_age(self._snapshot.now - at)} ago"
            )
        elif is_its_turn and not self._starting and self._scaling.has_autoscaler:
            yield replace(
                link,
                detail="it has not asked for a worker",
                since=self._since and max(self._since, get_last_change(self._cluster, *self._pods) or 0.0),
                usual_seconds=_REQUEST_USUAL_SECONDS,
                message="\n".join(self._lines[:_MAX_NAMED]),
                fix="Its log says what it decides. Label selectors and upscalingMode can keep it from using a group.",
            )

    def _list_removal_links(self, link: DraftLink, pods: Sequence[ObjectChange]) -> Iterator[DraftLink]:
        """Yield who holds the workers that the autoscaler wants removed; it changes nothing else meanwhile."""
        removal = self._get(RayReason.REMOVAL)
        kept = [pod for pod in pods if not is_deleting(pod)]
        if kept and (
            owed := self._snapshot.find_owed(self._cluster, OperatorStep.DELETE_PODS, OperatorStep.DELETE_FAILED_PODS)
        ):
            names = format_names([pod.name for pod in kept], _MAX_NAMED)
            yield replace(link, state=LinkState.DONE, detail=self._add_idle("waits until workers are removed"))
            turn = make_owed_link(self._snapshot, owed, f"it has not removed {names} for the autoscaler")
            if removal is not None and not owed.terminating_pod:
                turn = replace(turn, since=removal.since, message=removal.message)
            yield turn
        elif removal is not None:
            yield replace(
                link,
                detail="it waits until a deleted worker is gone",
                subject=pods[0].id,
                since=removal.since,
                usual_seconds=START_USUAL_SECONDS,
                message=removal.message,
                fix="Check the Pod's finalizers, and that its node is up.",
                command=format_kubectl("describe", pods[0].id),
            )

    def _add_idle(self, detail: str) -> str:
        """Add the idle workers: those that Ray names, or all if it uses no CPU and no accelerator."""
        groups, idle, usage = self._scaling.groups[1:], self._get(RayReason.IDLE), self._get(RayReason.USAGE)
        if idle is not None:
            counts = {name: count for count, _, name in (line.partition(" ") for line in idle.message.splitlines())}
            pods = [(group, int(counts[group.name][:9])) for group in groups if counts.get(group.name, "").isdecimal()]
        else:
            used = [own.used for name, own in parse_usage(self._usage).items() if name.endswith("PU")]
            is_unused = bool(used) and not self._starting and not any(used)
            pods = [(group, group.pods) for group in groups if is_unused]
        stated, count = idle or usage, sum(count for _, count in pods)
        if stated is None or not count:
            return detail
        totals, seconds = describe_totals(pods), self._snapshot.now - (stated.since or self._snapshot.now)
        amount = f"{count} worker{'' if count == 1 else 's'}" + (f" with {totals}" if totals else "")
        return f"{detail}; {amount} idle" + (f" for at least {format_age(seconds)}" if seconds >= 10.0 else "")


def _describe_misfit(link: DraftLink, request: Request, shortfalls: dict[NodeGroup, list[str]]) -> DraftLink:
    """Name the resources that no group has enough of, and the group that comes nearest; a worker group if it can."""

    def get_distance(group: NodeGroup) -> tuple[int, float]:
        offered = dict(group.resources)
        return len(shortfalls[group]), -sum(
            offered.get(name, 0.0) / request.resources[name] for name in shortfalls[group]
        )

    groups = list(shortfalls)
    nearest = min((*groups[1:], groups[0]), key=get_distance)
    offered = dict(nearest.resources)
    has = " and ".join(
        format_amount(name, offered[name]) if offered.get(name) else f"no {name}" for name in shortfalls[nearest]
    )
    name = "the head" if nearest is groups[0] else f"the group {nearest.name}"
    return replace(
        link,
        detail=f"no group offers {Request(request.resources)} in one Pod",
        fix=f"The nearest is {name}, with {has}. Add a worker group that offers enough, or ask for less.",
    )
