"""What drives a loop, and the words for the drivers that no component states."""

from collections.abc import Iterator
from functools import partial
from typing import Final, NamedTuple

from advisor.delay.loops import Repeat
from advisor.model.reason import ReasonKind, Statement, StatementSource
from advisor.reasons.component import Pattern, Stage
from advisor.reasons.matching import Match

_WATCH_WRITERS: Final = ("kubectl get {kind} {name} --namespace {namespace} --watch -o yaml --show-managed-fields",)
_MAX_SERIES_PARTS: Final = 20
_make_pattern: Final = partial(Pattern, ReasonKind.OTHER, stage=Stage.CONFIG)

UNEXPLAINED_END: Final = _make_pattern(
    stage=Stage.UNKNOWN,
    meaning="its new Pods are deleted, and nothing that was read says why",
    fix="The Events of the RayCluster and of the deleted Pods say what removes them.",
)
UNKNOWN_FAILURE: Final = _make_pattern(
    stage=Stage.SIGNAL, meaning="each new Pod fails", fix="Remove the cause that the message names."
)
WRITERS: Final = _make_pattern(
    meaning="its spec is changed back and forth",
    fix="Let only one client set that field. Leave it out of the manifest that a GitOps tool applies, or have the tool "
    "ignore it (Argo CD: ignoreDifferences with RespectIgnoreDifferences=true).",
    commands=_WATCH_WRITERS,
)
NEW_CONFIGS: Final = _make_pattern(
    meaning="its rayClusterConfig keeps changing",
    fix="Each change of rayClusterConfig starts a new RayCluster. Find out what writes it, such as a GitOps tool.",
    commands=_WATCH_WRITERS,
)
OLD_NAMES: Final = _make_pattern(
    meaning="scaleStrategy.workersToDelete names Pods that were already deleted",
    fix="Empty that list. KubeRay never does, so the client that fills it has to remove the names of deleted Pods.",
    commands=("kubectl get {kind} {name} --namespace {namespace} -o yaml --show-managed-fields",),
)
OLD_CLUSTERS: Final = Pattern(
    ReasonKind.FINALIZER_STAYS,
    meaning="its old RayClusters stay after their deletion",
    fix="Look at their finalizers, and find out why their controller does not finish. Remove a finalizer by hand only "
    "if its clean-up is not needed.",
    commands=("kubectl get rayclusters --namespace {namespace} -o custom-columns=:metadata.name,:metadata.finalizers",),
)


class Driver(NamedTuple):
    """The evidence for why a step is needed again."""

    statement: Statement
    match: Match
    label: str = ""  # a few words that stay the same while the loop lasts; "" if the cause is unknown
    role: str = ""  # of the Pods that are replaced
    is_listed: bool = False  # the steps were not watched, so some may be missing


def make_driver(pattern: Pattern, message: str, label: str = "") -> Driver:
    """Return a driver that follows from several observations, which ``message`` sums up."""
    statement = Statement(source=StatementSource.STATUS, message=message)
    return Driver(statement, Match(pattern.kind or ReasonKind.OTHER, pattern), label)


def spread_series(event: Statement, now: float) -> Iterator[Repeat]:
    """Yield the replacements that an Event counts at even distances, since it has only its first and last time."""
    last, count = event.at or now, max(1, event.count)
    first, parts = event.since or last, min(count, _MAX_SERIES_PARTS)
    for index in range(parts):
        share = count * (index + 1) // parts - count * index // parts
        yield Repeat(first + (last - first) * index / max(1, parts - 1), share, 2 * share)
