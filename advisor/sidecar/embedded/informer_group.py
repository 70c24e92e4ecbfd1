"""The informers of one kind, one for each watched namespace, so that Roles in those namespaces suffice."""

import threading
import time
from collections.abc import Callable, Sequence
from random import random

from advisor.simulator.queueing.informer import jittered_resync_ns
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import Wait
from advisor.sources.kubernetes.informer import Listener, SharedInformer
from advisor.sources.kubernetes.kinds import Kind, ObservedObject, Selection


def list_scopes(namespaces: Sequence[str]) -> list[str]:
    """Return each namespace once; without any, "" for the whole cluster."""
    return list(dict.fromkeys(namespaces)) or [""]


class InformerGroup:
    """Acts as one `SharedInformer` for several namespaces, or for all."""

    def __init__(self, client: KubeClient, kind: Kind, namespaces: Sequence[str], wait: Wait) -> None:
        self.members = {
            scope: SharedInformer(
                client,
                Selection(kind, scope),
                wait,
                namespaces=(scope,) if scope else None,
                resync_period_ns=jittered_resync_ns(random()),
            )
            for scope in list_scopes(namespaces)
        }

    @property
    def has_synced(self) -> bool:
        """Whether the first list of every namespace is in the cache."""
        return all(member.has_synced for member in self.members.values())

    def get(self, key: str) -> ObservedObject | None:
        """Return the object of a ``namespace/name``, or None."""
        member = self.find_member(key)
        return None if member is None else member.get(key)

    def list_children(self, key: str) -> tuple[ObservedObject, ...]:
        """Return the cached objects of a RayCluster, or the RayClusters of an owner."""
        member = self.find_member(key)
        return () if member is None else member.list_children(key)

    def objects(self, namespace: str | None = None) -> tuple[ObservedObject, ...]:
        """Return all cached objects, or those of one namespace."""
        return tuple(observed for member in self.members.values() for observed in member.objects(namespace))

    def listen(self, listener: Listener, synced: Callable[[], None] = lambda: None) -> None:
        """Report every change; call ``synced`` once, when all namespaces are listed."""
        # Only the last member to sync finds no permit.
        permits = threading.Semaphore(len(self.members) - 1)

        def count_synced() -> None:
            if not permits.acquire(blocking=False):
                synced()

        for member in self.members.values():
            member.listen(listener, count_synced)

    def start(self) -> None:
        """Start to watch, in threads."""
        for member in self.members.values():
            member.start()

    def join(self, timeout_seconds: float) -> bool:
        """Wait for the end of the threads; return whether they have ended."""
        ends_at = time.monotonic() + timeout_seconds
        return all(member.join(ends_at - time.monotonic()) for member in self.members.values())

    def find_member(self, key: str) -> SharedInformer | None:
        """Return the informer that watches a ``namespace/name``, or None."""
        return self.members.get("") or self.members.get(key.partition("/")[0])
