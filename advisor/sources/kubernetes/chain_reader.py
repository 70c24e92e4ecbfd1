"""Reads what the chains of one namespace need, in a few rounds of parallel requests."""

import re
import shlex
import threading
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import partial
from http import HTTPStatus
from typing import Final, NamedTuple, Self

import msgspec

from advisor.delay.steps import Behaviour
from advisor.errors import AdvisorError, InputNotFoundError, SettingsError, nearest
from advisor.model.chain import Chain, ChainReport, ChainState, LinkKind
from advisor.model.inputs.source_data import ObjectChange, ReadNote
from advisor.model.reason import RAY_KINDS, ObjectId
from advisor.reasons.chains.draft_link import ANALYZE_COMMAND
from advisor.reasons.chains.marking import list_unready_chains, make_chain
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.judge import Judge
from advisor.reasons.sequences.retries import is_outage
from advisor.reasons.sequences.undone_writes import SCALE_DOWN_PREFIX
from advisor.signals.objects.bug_signs import find_known_bugs, list_object_signs
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.api.client import ClientSettings, KubeClient, connect
from advisor.sources.kubernetes.api.permissions import describe_failure, format_rule, is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import (
    CLUSTER_LABEL,
    KINDS,
    PODS,
    PULL_EVENTS,
    WARNING_EVENTS,
    WORKLOADS,
    Kind,
    ObservedObject,
    Selection,
    as_object_change,
    select_submitters,
)
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.kubernetes.objects.image_pulls import ImagePulls
from advisor.sources.kubernetes.objects.pod_settings import PodSettings, read_pod_settings
from advisor.sources.kubernetes.objects.warning_events import WarningEvents, group_cluster_events, list_claim_events
from advisor.sources.kubernetes.operators import find_operator
from advisor.sources.kubernetes.ray_snapshot import RaySnapshot

_TIMEOUT_SECONDS: Final = 10.0
_MAX_PARALLEL: Final = 16
_MAX_EVENT_PODS: Final = 4
"""Pods whose Events are requested by name, where a namespace has more than a page of Events."""
_NAME: Final = re.compile(r"[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?")
_KIND_BY_WORD: Final = {word: kind for kind in sorted(RAY_KINDS) for word in (kind.lower(), KINDS[kind].plural)}
_OF_SERVICE: Final = "ray.io/originated-from-crd=RayService,ray.io/originated-from-cr-name={}"
_WORKLOAD_LABEL: Final = "kueue.x-k8s.io/job-uid"


@dataclass(frozen=True, slots=True)
class ChainQuery:
    """Which objects to explain; without a name, all of the kinds that are not ready."""

    namespace: str = ""  # "" for that of the context
    kinds: Sequence[str] = tuple(sorted(RAY_KINDS))
    name: str = ""

    @classmethod
    def parse(cls, text: str, namespace: str) -> Self:
        """Parse ``KIND/NAME``, ``KIND``, ``NAME`` or "", as kubectl writes them; a SettingsError if it is invalid."""
        word, slash, name = text.partition("/")
        kind = _KIND_BY_WORD.get(word.lower().removesuffix(".ray.io"))
        if kind is None and slash:
            hint = nearest(word.lower(), _KIND_BY_WORD, "write rayjob/NAME, rayservice/NAME or raycluster/NAME")
            raise SettingsError(f"{word!r} is not a kind of Ray object", hint=hint)
        name = name if kind else word
        for value in (name, namespace):
            if value and not _NAME.fullmatch(value):
                hint = "names have lower-case letters, digits, dots and hyphens"
                raise SettingsError(f"{value!r} is not a name in Kubernetes", hint=hint)
        return cls(namespace, (kind,), name) if kind else cls(namespace, name=name)

    def matches(self, chain: Chain) -> bool:
        """Whether a chain is asked for; without a namespace, in any."""
        return chain.kind in self.kinds and self.name in ("", chain.name) and self.namespace in ("", chain.namespace)


class _Result(NamedTuple):
    kind: Kind
    objects: Sequence[ObservedObject] = ()
    error: KubeError | None = None
    is_cut: bool = False  # more pages exist
    skipped: int = 0


def read_chains(settings: ClientSettings, query: ChainQuery) -> ChainReport:
    """Read a namespace, and explain the objects of a query.

    Raises:
        InputError: the API server does not answer, no Ray kind can be read, or the named object does not exist.
    """
    client = connect(replace(settings, qps=-1.0), threading.Event())
    pool = ThreadPoolExecutor(_MAX_PARALLEL)
    try:
        query = replace(query, namespace=query.namespace or client.namespace or "default")
        report = _Reader(client, pool, query).read()
    finally:
        client.close()
        pool.shutdown(wait=False, cancel_futures=True)
    return msgspec.structs.replace(report, chains=tuple(_name_cluster(chain, settings) for chain in report.chains))


class _Reader:
    """Reads one query. Only the requested Ray objects are required; other failures become notes."""

    def __init__(self, client: KubeClient, pool: ThreadPoolExecutor, query: ChainQuery) -> None:
        self._client = client
        self._pool = pool
        self._query = query
        self._unread: set[str] = set()
        self._notes: dict[str, ReadNote] = {}
        self._settings: dict[str, PodSettings] = {}  # by the name of a Pod

    def read(self) -> ChainReport:
        """Read the objects, and make their chains."""
        query = self._query
        # Only a finished start needs its pulls, and only a named object shows one.
        kinds = (WARNING_EVENTS, PULL_EVENTS) if query.name else (WARNING_EVENTS,)
        events = [self._start(kind, is_whole=not query.name) for kind in kinds]
        tops, others = self._read_named() if query.name else self._read_namespace()
        objects = [*tops, *others]
        ray = RaySnapshot(self._client, self._pool, list({(obj.kind, obj.name): obj for obj in objects}.values()))
        workloads = self._pool.submit(self._fetch_workloads, objects)
        event_requests = [self._complete_events(request, objects) for request in events]
        warnings, *pulls = (self._collect(requests) for requests in event_requests)
        warnings += self._collect(self._start_loop_events(objects, warnings, is_cut=events[0].result().is_cut))
        objects = [*(self._add_settings(obj, warnings) for obj in ray.collect(warnings)), *self._collect([workloads])]
        now = self._client.now()
        take_snapshot = partial(_make_snapshot, objects, warnings, pulls[0] if pulls else [], now, self._unread)
        snapshot = take_snapshot()
        if _has_ignored_object(snapshot) and (watched := self._read_operator_scope()):
            snapshot = take_snapshot(behaviour=Behaviour(namespaces=frozenset(watched)))
        if query.name:
            named = (snapshot.get_object(ObjectId(top.kind, top.namespace, top.name)) for top in tops)
            count, chains = len(tops), tuple(make_chain(snapshot, top) for top in named if top is not None)
        else:
            count = sum(top.kind in query.kinds for top in snapshot.list_top_objects())
            chains = tuple(chain for chain in list_unready_chains(snapshot) if query.matches(chain))
        is_explained = query.name and all(chain.cause and chain.cause.reason for chain in chains)
        notes = (*self._notes.values(), *ray.list_notes(needs_state=not is_explained))
        bugs = find_known_bugs(list_object_signs(snapshot.objects, now))
        return ChainReport(
            namespace=query.namespace, time=now, object_count=count, chains=chains, notes=notes, known_bugs=bugs
        )

    def _read_operator_scope(self) -> tuple[str, ...]:
        """Return the namespaces that the only operator is limited to; none if the user may not see it."""
        try:
            return find_operator(self._client, own_namespace=self._query.namespace).watched_namespaces
        except AdvisorError:
            return ()

    def _read_named(self) -> tuple[list[ObservedObject], list[ObservedObject]]:
        """Return the objects of that name, and their RayClusters and Pods."""
        query = self._query
        requests = [self._start(KINDS[kind], name=query.name) for kind in query.kinds]
        tops = self._collect(requests)
        if not tops:
            self._raise_missing(requests)
        requests = []
        for top in tops:
            cluster = top.name if top.kind == "RayCluster" else top.details.cluster if top.details else ""
            if _NAME.fullmatch(cluster):
                requests.append(self._start(PODS.select(f"{CLUSTER_LABEL}={cluster}")))
                requests += [] if top.kind == "RayCluster" else [self._start(KINDS["RayCluster"], name=cluster)]
            if top.kind == "RayService":  # it may also have old RayClusters
                requests.append(self._start(KINDS["RayCluster"].select(_OF_SERVICE.format(top.name))))
            if _has_submitter(top):
                requests.append(self._start(select_submitters(top.name)))
        others = self._collect(requests)
        # Only the Pods of other RayClusters can show that what refused its own is gone.
        is_refused = any(is_outage(statement) for obj in (*tops, *others) for statement in obj.statements)
        return tops, [*others, *self._collect([self._start(PODS)] if is_refused else [])]

    def _read_namespace(self) -> tuple[list[ObservedObject], list[ObservedObject]]:
        """Return all Ray objects that the query needs, and their Pods."""
        pods = [self._start(PODS)]
        requests = [self._start(KINDS[kind]) for kind in sorted({*self._query.kinds, "RayCluster"})]
        tops = self._collect(requests)
        _raise_unless_read(request.result() for request in requests if request.result().kind.name in self._query.kinds)
        if any(map(_has_submitter, tops)):
            pods.append(self._start(select_submitters()))
        return tops, self._collect(pods)

    def _raise_missing(self, requests: Sequence[Future[_Result]]) -> None:
        query = self._query
        if error := next(filter(None, (request.result().error for request in requests)), None):
            raise error
        lists = [request.result() for request in [self._start(KINDS[kind], is_whole=False) for kind in query.kinds]]
        _raise_unless_read(result for result in lists if not (result.error and is_forbidden(result.error)))
        names = [obj.name for result in lists for obj in result.objects]
        raise InputNotFoundError(
            f"there is no {' or '.join(query.kinds)} {query.name} in the namespace {query.namespace}",
            hint=nearest(query.name, names, "check --namespace and --context"),
        )

    def _complete_events(self, first: Future[_Result], objects: Sequence[ObservedObject]) -> list[Future[_Result]]:
        """Return the request for a namespace's Events; if it has too many, also those for the chain's objects."""
        kind = first.result().kind
        if not first.result().is_cut:
            return [first]
        pods = sorted((obj for obj in objects if obj.kind == PODS.name), key=_rank_pod)
        names = {obj.name for obj in (*(obj for obj in objects if obj.kind in RAY_KINDS), *pods[:_MAX_EVENT_PODS])}
        selectors = (f"{kind.field_selector},involvedObject.name={name}" for name in sorted(names))
        return [first, *(self._start(replace(kind, field_selector=selector)) for selector in selectors)]

    def _start_loop_events(
        self, objects: Sequence[ObservedObject], events: Sequence[ObservedObject], *, is_cut: bool
    ) -> list[Future[_Result]]:
        """Request what else shows a loop, if Events suggest one: the Warnings of deleted Pods, and scale-ups."""
        selectors = set()
        for name, stated in group_cluster_events(objects, events).items():
            if is_cut and any("; Pod status: " in event.message for event in stated):
                selectors.add("type=Warning")
            if sum(event.message.startswith(SCALE_DOWN_PREFIX) for event in stated) > 2:
                selectors.add(f"reason=CreatedWorkerPod,involvedObject.name={name}")
        return [self._start(replace(WARNING_EVENTS, field_selector=selector)) for selector in sorted(selectors)]

    def _fetch_workloads(self, objects: Sequence[ObservedObject]) -> _Result:
        """List the Workloads of objects that may be in a queue, in the version that Kueue serves."""
        queued = [obj for obj in objects if obj.details and (obj.details.queue or obj.details.is_suspended)]
        # A RayJob's RayCluster only inherits the label.
        uids = {obj.uid for obj in queued if not any(owner.kind == "RayJob" for owner in obj.owners)}
        selector = f"{_WORKLOAD_LABEL}={min(uids)}" if len(uids) == 1 else ""
        for kind in WORKLOADS if uids else ():
            result = self._fetch(kind.select(selector), "", is_whole=True)
            if result.error is None or result.error.status != HTTPStatus.NOT_FOUND:
                return result
        return _Result(WORKLOADS[0])

    def _start(self, kind: Kind, *, name: str = "", is_whole: bool = True) -> Future[_Result]:
        return self._pool.submit(self._fetch, kind, name, is_whole=is_whole)

    def _fetch(self, kind: Kind, name: str, *, is_whole: bool) -> _Result:
        """Get the object of a name, or list all; only the first page unless ``is_whole``."""
        decoder, selection = ObjectDecoder(kind), Selection(kind, self._query.namespace)
        objects: list[ObservedObject] = []
        try:
            if name:
                obj = self._client.get(selection, name, decoder.object, timeout_seconds=_TIMEOUT_SECONDS)
                return _Result(kind, [obj])
            for page in self._client.list_pages(
                selection, partial(self._decode, decoder), timeout_seconds=_TIMEOUT_SECONDS
            ):
                objects += page.objects
                if not is_whole:
                    break
            return _Result(kind, objects, is_cut=bool(page.continue_token), skipped=decoder.skipped)
        except KubeError as error:
            if is_forbidden(error):
                error.hint = f"this rule of a Role allows it: {_format_rule(kind)}"
            return _Result(kind, error=None if name and error.status == HTTPStatus.NOT_FOUND else error)

    def _decode(self, decoder: ObjectDecoder, body: bytes | msgspec.Raw) -> ObservedObject | None:
        """Decode an object, and keep the settings of a Pod that may hold something up."""
        obj = decoder.object(body)
        if obj is not None and obj.kind == PODS.name and (not obj.ready or obj.job) and obj.phase != "Succeeded":
            self._settings[obj.name] = read_pod_settings(body, obj)
        return obj

    def _add_settings(self, obj: ObservedObject, events: Sequence[ObservedObject]) -> ObservedObject:
        """Return a Pod with its settings and the Events of its claims as statements."""
        if obj.kind != PODS.name or (settings := self._settings.get(obj.name)) is None:
            return obj
        added = (*list_claim_events(obj, settings.claims, events), *settings.statements)
        return replace(obj, statements=(*obj.statements, *added))

    def _collect(self, requests: Iterable[Future[_Result]]) -> list[ObservedObject]:
        """Wait for the requests, and note those that failed."""
        objects: list[ObservedObject] = []
        for request in requests:
            kind, fetched, error, _, skipped = request.result()
            objects += fetched
            if error is not None or skipped:
                self._unread |= {kind.name, "Job"} if kind.name == PODS.name else {kind.name}
                message = describe_failure(error, _format_rule(kind)) if error else f"{skipped} could not be decoded"
                self._notes[kind.plural] = ReadNote(where=kind.plural, message=message)
        return objects


def _has_ignored_object(snapshot: Snapshot) -> bool:
    """Whether an object without a state has waited unusually long for the operator."""
    chains = (make_chain(snapshot, top) for top in snapshot.list_top_objects() if not top.state)
    causes = (chain.cause for chain in chains if chain.state is ChainState.BLOCKED)
    return any(cause is not None and cause.link is LinkKind.OPERATOR and cause.reason is None for cause in causes)


def _format_rule(kind: Kind) -> str:
    return format_rule(kind, "get, list" if kind.is_ray else "list")


def _raise_unless_read(results: Iterable[_Result]) -> None:
    """Raise the first error if every list failed."""
    errors = [result.error for result in results]
    if errors and all(errors) and (error := errors[0]) is not None:
        if error.status == HTTPStatus.NOT_FOUND:
            error.hint = "this cluster has no CRDs of KubeRay 1.0 or newer; check --context"
        raise error


def _has_submitter(top: ObservedObject) -> bool:
    return top.kind == "RayJob" and top.state not in (None, "Initializing", "Suspended", "Complete")


def _rank_pod(pod: ObservedObject) -> tuple[bool, bool, float]:
    """Put first the Pods that are not ready, then the head, then those that were ready last."""
    start = pod.pod_start
    return bool(pod.ready), not (start and start.is_head), -(start.ready or 0.0) if start else 0.0


def _make_snapshot(
    objects: Sequence[ObservedObject],
    warning_events: list[ObservedObject],
    pull_events: list[ObservedObject],
    now: float,
    unread: set[str],
    *,
    behaviour: Behaviour | None = None,
) -> Snapshot:
    warnings, pulls, tracker = WarningEvents(), ImagePulls(), Judge()
    warnings.listed(now, warning_events)
    pulls.listed(now, pull_events)
    # Owners come first, as the tracker expects.
    unique = {(obj.kind, obj.name): obj for obj in objects}
    ordered = sorted(unique.values(), key=lambda obj: (obj.kind not in RAY_KINDS, obj.kind == "RayCluster"))
    changes = list(_list_changes(ordered, now, pulls, warnings))
    past = group_cluster_events(ordered, warning_events)
    for change in changes:
        tracker.add_change(change)
        if change.kind == "RayCluster" and change.name in past:
            pods = None if PODS.name in unread else [pod for pod in changes if pod.cluster == change.name]
            tracker.loops.add_events(change, past[change.name], pods)
    return Snapshot(changes, tracker, now, unread, behaviour)


def _list_changes(
    objects: Iterable[ObservedObject], now: float, pulls: ImagePulls, warnings: WarningEvents
) -> Iterator[ObjectChange]:
    for obj in objects:
        listed = Change(ChangeType.CREATE, None, obj, is_initial_list=True)
        change = as_object_change(now, listed, pulls.get_start, warnings.get_statements)
        assert change is not None
        is_submitter = obj.job is not None and change.node_type is None
        yield msgspec.structs.replace(change, owner=f"RayJob/{obj.job}", cluster=None) if is_submitter else change


def _name_cluster(chain: Chain, settings: ClientSettings) -> Chain:
    """Add --kubeconfig and --context to the next step, which would otherwise use the current context."""
    options = {"--kubeconfig": settings.kubeconfig, "--context": settings.context}
    selection = shlex.join(f"{name}={value}" for name, value in options.items() if value)
    if chain.cause is None or not selection:
        return chain
    command = re.sub(f"^(?:kubectl|{ANALYZE_COMMAND})", lambda match: f"{match[0]} {selection}", chain.cause.next_step)
    return msgspec.structs.replace(chain, cause=msgspec.structs.replace(chain.cause, next_step=command))
