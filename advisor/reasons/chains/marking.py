"""Makes the chain of a Ray object: marks the link that blocks, with its reason and what to do next."""

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from itertools import islice
from typing import Final

from advisor.delay.steps import Behaviour
from advisor.delay.steps.raycluster import SUSPEND_REMOVED
from advisor.knowledge.deadlines import find_passed_deadline
from advisor.model.chain import Cause, Chain, ChainState, Link, LinkKind, LinkState
from advisor.model.formatting import format_age, format_instant, format_names
from advisor.model.incident import Blame, Request
from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ObjectChange, Setup
from advisor.model.reason import (
    FINISHED_STATES,
    RAY_KINDS,
    SCOPE_FLAG,
    WORKLOAD_KIND,
    ObjectId,
    Owner,
    ReasonKind,
    SpecCheck,
    Statement,
    StatementSource,
)
from advisor.reasons.chains.draft_link import ANALYZE_COMMAND, DraftLink
from advisor.reasons.chains.observations import (
    get_log_place,
    leaves_cause_open,
    list_log_remarks,
    list_observations,
    list_unjudged_warnings,
)
from advisor.reasons.chains.owed_links import add_owed_links
from advisor.reasons.chains.owner_links import list_links
from advisor.reasons.chains.repetitions import add_repeated_links
from advisor.reasons.chains.running_links import add_running_links
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.chains.start_times import split_start
from advisor.reasons.component import Pattern
from advisor.reasons.explanation import explain
from advisor.reasons.grouping import Blocked
from advisor.reasons.holds import Hold
from advisor.reasons.judge import Judge
from advisor.reasons.matching import Match
from advisor.reasons.ranking import find_best_hold

MAX_REPORT_CHAINS: Final = 20
_TIMED_LINKS: Final = (LinkKind.OPERATOR, LinkKind.DEMAND, LinkKind.AUTOSCALER, LinkKind.CLEANUP)
_LAST_LINKS: Final = {"RayJob": (LinkKind.SUBMITTER, LinkKind.JOB), "RayService": (LinkKind.SERVE,)}
_DERIVED: Final = Pattern(
    ReasonKind.DEMAND_UNMET,
    meaning="{meaning}",
    fix="{fix}",
    commands=("kubectl describe {kind} {name} --namespace {namespace}",),
)
"""A chain's words come as values, since users' text must not become a template."""
_TERMINATING: Final = Pattern(
    ReasonKind.FINALIZER_STAYS,
    meaning="KubeRay does not scale a group until its old Pod is gone",
    fix="Check the Pod's grace period, preStop hook and finalizers, and that its node is up.",
    commands=("kubectl describe pod {pod} --namespace {namespace}",),
    owner=Owner.WORKLOAD,
)
_UNEXPLAINED: Final = Pattern(
    ReasonKind.OTHER,
    is_unexplained=True,
    meaning="the operator has no backlog but does not act, and the wait is unexplained",
    fix="Read the object's Events and the operator's log, and look for fields that are new in your KubeRay.",
    owner=Owner.WORKLOAD,
)
_NOT_WATCHED: Final = "the operator does not watch its namespace"
_MAX_NAMESPACES: Final = 10
_STAYS_SUSPENDED: Final = Pattern(
    ReasonKind.INVALID_SPEC,
    meaning="KubeRay up to 1.7 resumes a RayCluster only if its spec says suspend: false",
    fix="Set suspend: false in the RayCluster's spec.",
    commands=("kubectl edit {kind} {name} --namespace {namespace}",),
)
_HELD_SECONDS: Final = 90.0
"""A Pod's default grace period, and a minute."""
_LOOP_FIX: Final = "Its log shows what it waits for. Check that this exists, and that the Pod can reach it."


def make_chain(snapshot: Snapshot, top: ObjectChange) -> Chain:
    """Return the chain of one Ray object."""
    now = snapshot.now
    reached = add_running_links(snapshot, top, list_links(snapshot, top))
    listed = (*_list_spec_links(snapshot, top), *add_owed_links(snapshot, top, reached))
    scoped = (
        _name_scope(link, top, snapshot.list_other_scope(top)) for link in add_repeated_links(snapshot, top, listed)
    )
    links = [judged for link in scoped for judged in _judge(link, now)]
    marked = _mark(links, now)
    state = _get_state(top, links, marked)
    return Chain(
        kind=top.kind,
        namespace=top.namespace,
        name=top.name,
        state=state,
        links=(*map(_make_link, links), *_list_unreached(top, links)),
        cause=None if marked is None else _make_cause(snapshot, marked, top),
        created=None if top.created_at is None else format_instant(top.created_at),
        start_seconds=split_start(snapshot, top) if state in (ChainState.READY, ChainState.FINISHED) else {},
    )


def list_unready_chains(snapshot: Snapshot, limit: int | None = None) -> tuple[Chain, ...]:
    """Return the chains that are not ready, the most urgent first; with a limit, those of the oldest objects."""
    return Chains(snapshot).list_unready(limit)


class Chains:
    """The chains of one snapshot; each is made once, when it is first needed."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._made: dict[ObjectId, Chain] = {}

    def list_all(self) -> tuple[Chain, ...]:
        """Return the chain of every Ray object, the oldest first."""
        return tuple(map(self._get, self._snapshot.list_top_objects()))

    def list_unready(self, limit: int | None = MAX_REPORT_CHAINS) -> tuple[Chain, ...]:
        """Return the chains of the oldest objects that are not ready, the most urgent first."""
        tops = sorted(self._snapshot.list_top_objects(), key=lambda top: top.state in FINISHED_STATES)
        chains = map(self._get, tops)
        unready = (chain for chain in chains if chain.state not in (ChainState.READY, ChainState.FINISHED))
        return tuple(sorted(islice(unready, limit), key=lambda chain: list(ChainState).index(chain.state)))

    def _get(self, top: ObjectChange) -> Chain:
        if top.id not in self._made:
            self._made[top.id] = make_chain(self._snapshot, top)
        return self._made[top.id]


def list_derived_blocks(chains: Iterable[Chain], now: float) -> Iterator[Blocked]:
    """Yield the objects whose work no group can take, or that no operator watches; nothing states either."""
    for chain in chains:
        cause, top = chain.cause, ObjectId(chain.kind, chain.namespace, chain.name)
        if chain.state is not ChainState.BLOCKED or cause is None or cause.reason is None:
            continue
        if cause.link is LinkKind.DEMAND or cause.summary == _NOT_WATCHED:
            first = now if cause.since is None else datetime.fromisoformat(cause.since).timestamp()
            match = Match(cause.reason, _DERIVED, values=(("meaning", cause.summary), ("fix", cause.fix)))
            statement = Statement(source=StatementSource.RAY, message=cause.message)
            yield Blocked(top, Hold(top, statement, match, first), first, now, 1, is_ongoing=True)


def list_held_requests(requests: Iterable[Request], judge: Judge, now: float) -> Iterator[Blocked]:
    """Yield the objects that wait for something that nothing states, such as a terminating Pod."""
    stated = {judge.get_top(hold.subject) for hold in judge.list_current_holds(now) if not hold.match.is_symptom}
    for request in requests:
        if (first := request.held_since) is None or now - first < _HELD_SECONDS:
            continue
        held = ObjectId.parse(request.subject)
        top = judge.get_top(held)
        if request.terminating_pod:
            subject, match = (
                ObjectId("Pod", held.namespace, request.terminating_pod),
                Match(ReasonKind.FINALIZER_STAYS, _TERMINATING),
            )
        elif request.quote == SUSPEND_REMOVED:
            subject, match = top, Match(ReasonKind.INVALID_SPEC, _STAYS_SUSPENDED)
        elif request.blame is Blame.UNEXPLAINED and not request.quote and top not in stated:
            subject, match = top, Match(ReasonKind.OTHER, _UNEXPLAINED)
        else:
            continue
        statement = Statement(source=StatementSource.STATUS, message=request.quote or f"next step: {request.step}")
        yield Blocked(top, Hold(subject, statement, match, first), first, now, 1, is_ongoing=True)


class ChainCollector:
    """Collects object changes in order, and returns the chains at the end of the observation."""

    def __init__(self, setup: Setup | None = None) -> None:
        self._behaviour = None if setup is None else Behaviour.from_setup(setup)
        self._latest: dict[ObjectId, ObjectChange] = {}
        self._seen_kinds: set[str] = set()
        self._partial_kinds: set[str] = set()

    def add(self, change: ObjectChange) -> None:
        """Add one change."""
        subject = change.id
        self._seen_kinds.add(change.kind)
        if change.event == "DELETED":
            self._latest.pop(subject, None)
            return
        if change.event == "MODIFIED" and subject not in self._latest:
            # The data begins in mid-watch, so it lacks the objects that have not changed.
            self._partial_kinds |= {"Pod", change.kind}
        self._latest[subject] = change

    def finish(self, tracker: Judge, now: float) -> Chains:
        """Return the chains at a Unix time after the last change."""
        return Chains(self._take_snapshot(tracker, now))

    def list_objects(self) -> Collection[ObjectChange]:
        """Return the last change of each object that still exists."""
        return self._latest.values()

    def _take_snapshot(self, tracker: Judge, now: float) -> Snapshot:
        # The Pods of submitter Jobs are not observed.
        unseen = {*RAY_KINDS, WORKLOAD_KIND, "Pod", "Job"} - self._seen_kinds
        return Snapshot(self._latest.values(), tracker, now, unseen | self._partial_kinds, self._behaviour)


def _list_spec_links(snapshot: Snapshot, top: ObjectChange) -> Iterator[DraftLink]:
    """Yield what an object's spec shows: a contradiction that blocks it, and those that do not."""
    if holds := [hold for hold in snapshot.list_holds(top) if hold.statement.source is StatementSource.SPEC]:
        yield DraftLink(LinkKind.OBJECT, LinkState.WAITING, "its spec cannot work", top.id, holds)
    for statement in top.statements:
        if statement.source is StatementSource.SPEC and statement.reason == SpecCheck.REMARK:
            yield DraftLink(LinkKind.OBJECT, LinkState.DONE, statement.message, top.id)


def _name_scope(link: DraftLink, top: ObjectChange, watched: Sequence[str]) -> DraftLink:
    """Return a link that waits for the operator with its reason, if that operator watches only other namespaces."""
    if not watched or link.kind is not LinkKind.OPERATOR or link.state is not LinkState.WAITING:
        return link
    return replace(
        link,
        detail=_NOT_WATCHED,
        holds=(),
        reason=ReasonKind.OTHER,
        message=f"the operator watches only {format_names(watched, _MAX_NAMESPACES)}",
        fix=f"Add {top.namespace} to the operator's {SCOPE_FLAG} (watchNamespace in its chart), or use a namespace "
        "that it watches. If another operator is meant for this namespace, check that one.",
        command="",
        owner=Owner.WORKLOAD,
    )


def _judge(link: DraftLink, now: float) -> Iterator[DraftLink]:
    """Yield the link, as blocked if it has waited unusually long; first a link of the operator if that is the cause."""
    if link.state is not LinkState.WAITING:
        yield link
        return
    hold = find_best_hold(link.holds, now)
    if hold is not None and hold.match.stops_operator and link.kind is not LinkKind.OPERATOR:
        state = LinkState.BLOCKED if hold.is_unusual(now) else LinkState.WAITING
        yield DraftLink(LinkKind.OPERATOR, state, "its reconciles fail", holds=[hold], command=ANALYZE_COMMAND)
        yield replace(link, holds=(), since=None)
    elif hold is not None and hold.is_unusual(now):
        yield replace(link, state=LinkState.BLOCKED)
    elif hold is not None and hold.match.pattern.is_last_word:
        yield link  # such as a node on its way, however long the Pod has waited before
    elif link.since is not None and now - link.since >= link.usual_seconds:
        yield replace(link, state=LinkState.BLOCKED)
    else:
        yield link


def _mark(links: Sequence[DraftLink], now: float) -> DraftLink | None:
    """Return the first link with a stated cause; else one that failed; else the first one that is not done."""

    def rank(link: DraftLink) -> tuple[bool, bool]:
        hold = find_best_hold(link.holds, now)
        has_cause = hold is not None and hold.is_unusual(now) and not hold.match.is_symptom
        has_cause |= link.reason is not None and link.state is LinkState.BLOCKED
        return not has_cause, link.state is not LinkState.FAILED

    pending = [
        link
        for link in links
        if link.state in (LinkState.WAITING, LinkState.BLOCKED, LinkState.FAILED)
        or (link.state is LinkState.UNKNOWN and link.fix)
    ]
    return min(pending, key=rank, default=None)


def _get_state(top: ObjectChange, links: Sequence[DraftLink], marked: DraftLink | None) -> ChainState:
    if any(link.state is LinkState.FAILED for link in links):
        return ChainState.FAILED
    if marked is not None:
        return ChainState(marked.state.value)
    if top.state == "Complete":
        return ChainState.FINISHED
    return ChainState.READY if top.ready or top.state == "ready" else ChainState.UNKNOWN


def _make_link(link: DraftLink) -> Link:
    shown = "" if link.subject is None else f"{link.subject.kind}/{link.subject.name}"
    return Link(kind=link.kind, state=link.state, object=shown, detail=link.detail)


def _list_unreached(top: ObjectChange, links: Sequence[DraftLink]) -> Iterator[Link]:
    """Yield the links after the last one that was reached; a RayCluster need not have workers."""
    order = (LinkKind.CLUSTER, LinkKind.HEAD, *_LAST_LINKS.get(top.kind, ()))
    reached = max((order.index(link.kind) for link in links if link.kind in order), default=-1)
    if (
        links[-1].kind is LinkKind.OBJECT
        or top.deletion is not None
        or any(_is_past_submission(top, link) for link in links)
        or _has_failed_after_submitter(top, links)
        or all(link.state is LinkState.DONE for link in links)
    ):
        return
    is_unknown = all(link.state in (LinkState.DONE, LinkState.UNKNOWN) for link in links)
    for kind in order[reached + 1 :]:
        yield Link(kind=kind, state=LinkState.UNKNOWN if is_unknown else LinkState.NOT_REACHED)


def _is_past_submission(top: ObjectChange, link: DraftLink) -> bool:
    """Whether a link marks the head although the job was submitted: the head was lost, or its sidecar has ended."""
    if link.kind is not LinkKind.HEAD:
        return False
    has_failed = top.state in FINISHED_STATES and link.state is LinkState.FAILED
    return has_failed or any(hold.role == "submitter" for hold in link.holds)


def _has_failed_after_submitter(top: ObjectChange, links: Sequence[DraftLink]) -> bool:
    """Whether a RayJob has failed at a deadline when its start was over, so that no link was left to reach."""
    is_at_deadline = any(find_passed_deadline(statement.message) for statement in top.statements)
    return is_at_deadline and links[0].state is LinkState.FAILED


def _make_cause(snapshot: Snapshot, link: DraftLink, top: ObjectChange) -> Cause:
    now, is_usual = snapshot.now, link.state is LinkState.WAITING
    hold = find_best_hold(link.holds, now)
    # An earlier submitter explains the link in place of the present one.
    is_of_pod = hold is not None and hold.subject.kind == "Pod"
    statements = snapshot.get_statements(hold.subject if hold and is_of_pod else link.subject)
    shown = (*statements, *list_unjudged_warnings(snapshot, top))
    observations = tuple(list_observations(shown, hold)) if leaves_cause_open(hold) else ()
    if hold is None or not (is_usual or hold.is_unusual(now)):
        is_looping = any(remark.reason == RayReason.REPEATED_LINE for remark in list_log_remarks(statements))
        is_timed = link.kind in _TIMED_LINKS and link.state is not LinkState.FAILED
        fix = _LOOP_FIX if is_looping else link.fix
        return Cause(
            link=link.kind,
            summary=link.detail,
            reason=link.reason,
            message=link.message if hold is None else hold.statement.text,
            since=format_instant(link.since) if link.since and is_timed else None,
            fix=_add_usual_time(fix, link.usual_seconds) if is_usual and link.looks_healthy else fix,
            next_step=link.command,
            owner=link.owner,
            observations=observations,
        )
    meaning, fix, command, owner = explain(hold, top.id, get_log_place(statements, hold))
    is_own = hold.match.is_vague or (not hold.match.pattern.meaning and (is_usual or link.kind is LinkKind.QUEUE))
    is_healthy = is_usual and hold.match.is_known and link.looks_healthy
    return Cause(
        link=link.kind,
        summary=link.detail if is_own else meaning,
        reason=hold.match.kind,
        message=hold.statement.text,
        since=format_instant(min(hold.first, hold.get_last(now))),
        fix=_add_usual_time(fix, hold.usual_seconds) if is_healthy else fix,
        next_step=ANALYZE_COMMAND if link.kind is LinkKind.OPERATOR and hold.retry_by is None else command,
        owner=owner,
        retry_by=None if hold.retry_by is None else format_instant(hold.retry_by),
        observations=observations,
    )


def _add_usual_time(fix: str, seconds: float) -> str:
    if not fix or math.isinf(seconds):
        return fix
    return f"Wait: up to {format_age(seconds)} is usual here. If it lasts longer: {fix}"
