"""A set of namespaces with a bounded size.

Some platforms create a namespace for each job, so a plain set would grow for as long as the watcher runs. This set
holds at most `MAX_NAMESPACES` names. When one more name is added, the set forgets the name that has gone longest
without being added.
"""

from collections import OrderedDict
from typing import Final

MAX_NAMESPACES: Final = 10_000
"""The most namespaces that the set holds. It is Kubernetes' own limit for one cluster (kubernetes/community,
sig-scalability/configs-and-limits/thresholds.md)."""


class RecentNamespaces:
    """The `MAX_NAMESPACES` namespaces that were added most recently. Looking a namespace up does not count as a use."""

    def __init__(self) -> None:
        self._names = OrderedDict[str, None]()

    def add(self, name: str) -> None:
        """Add a namespace, or make a known namespace the most recent. A full set forgets its least recent namespace."""
        self._names[name] = None
        self._names.move_to_end(name)
        if len(self._names) > MAX_NAMESPACES:
            self._names.popitem(last=False)

    def __contains__(self, name: str) -> bool:
        return name in self._names

    def __len__(self) -> int:
        return len(self._names)
