"""Finds watches that have stopped without an error, before their silence makes requests late.

A healthy watch may be silent for a minute, until its next bookmark. So silence is suspect only while a request waits:
the operator may have served it unseen. One read of that request's objects then decides.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Final, NamedTuple

from advisor.sidecar.embedded.informer_group import InformerGroup
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import KubeError, Wait
from advisor.sources.kubernetes.informer import SharedInformer
from advisor.sources.kubernetes.kinds import CLUSTER_LABEL, KINDS, PODS, Kind, ObservedObject, Selection
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder

ListWaits = Callable[[], Iterable[tuple[float, str]]]
"""Returns the Unix time since when each open request waits, and its subject as "Kind namespace/name"."""

CHECK_SECONDS: Final = 2.0
"""Pause between two checks, each of one request."""
_SUSPECT_SECONDS: Final = 4.0
"""A wait and a silence of this length are checked, so that the result is there within the default objective."""
_READ_SECONDS: Final = 5.0
_DELIVERY_SECONDS: Final = 1.0
"""Time that a watch gets to deliver a change that the read has shown."""
_BOOKMARK_SECONDS: Final = 90.0
"""The API server sends a bookmark each minute (kubernetes/apiserver, pkg/storage/cacher/cacher.go)."""


class _Part(NamedTuple):
    """A few objects of one kind: how to read them, and what the cache has."""

    kind: Kind
    cached: tuple[ObservedObject, ...]


class WatchChecker:
    """Checks suspect watches, and reopens those that have missed a change or a bookmark."""

    def __init__(self, client: KubeClient, informers: Mapping[str, InformerGroup], wait: Wait) -> None:
        self._client = client
        self._informers = informers
        self._wait = wait
        self._checked: set[tuple[float, str, int]] = set()

    def check(self, now: float, waits: Iterable[tuple[float, str]]) -> None:
        """Check the newest wait that is due; each is due again whenever its length has doubled."""
        for group in self._informers.values():
            for member in group.members.values():
                if now - member.reflector.heard_at >= _BOOKMARK_SECONDS:
                    member.reflector.reopen(has_missed=False)
        due = {
            (since, subject, int(math.log2((now - since) / _SUSPECT_SECONDS)))
            for since, subject in waits
            if now - since >= _SUSPECT_SECONDS
        }
        self._checked &= due
        if (newest := max(due - self._checked, default=None)) is None:
            return
        self._checked.add(newest)
        kind, _, key = newest[1].partition(" ")
        for part in self._list_parts(kind, key):
            informer = self._informers[part.kind.name].find_member(key)
            if informer is None or not informer.has_synced or informer.reflector.stale_since is not None:
                continue
            if now - informer.reflector.heard_at >= _SUSPECT_SECONDS:
                self._confirm(informer, key.partition("/")[0], part)

    def _list_parts(self, kind: str, key: str) -> Iterator[_Part]:
        """Yield the objects whose change could end the wait of a Ray object."""
        namespace, _, name = key.partition("/")
        owner = self._informers[kind].get(key)
        cluster = name if kind == "RayCluster" else owner and owner.details and owner.details.cluster
        names = {kind: name, "RayCluster": cluster, "Job": name if kind == "RayJob" else ""}
        if cluster:
            pods = self._informers["Pod"].list_children(f"{namespace}/{cluster}")
            yield _Part(PODS.select(f"{CLUSTER_LABEL}={cluster}"), pods)
        for other, other_name in names.items():
            if other_name:
                cached = self._informers[other].get(f"{namespace}/{other_name}")
                # A list, since the sidecar may not get single objects.
                named = replace(KINDS[other], field_selector=f"metadata.name={other_name}")
                yield _Part(named, () if cached is None else (cached,))

    def _confirm(self, informer: SharedInformer, namespace: str, part: _Part) -> None:
        reflector, kind = informer.reflector, replace(part.kind, is_metadata_only=True)
        heard_at, decode = reflector.heard_at, ObjectDecoder(kind).object
        try:
            read = _get_versions(
                self._client.list_objects(Selection(kind, namespace), decode, timeout_seconds=_READ_SECONDS)
            )
        except KubeError:
            read = None
        if read != _get_versions(part.cached) and not self._wait(_DELIVERY_SECONDS) and reflector.heard_at == heard_at:
            reflector.reopen(has_missed=read is not None)


def _get_versions(objects: Iterable[ObservedObject]) -> dict[str, int]:
    return {observed.name: observed.resource_version for observed in objects}
