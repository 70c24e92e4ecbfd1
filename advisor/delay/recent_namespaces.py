"""A set of namespaces that forgets those which have been unused for longest."""

from collections import OrderedDict
from typing import Final

MAX_NAMESPACES: Final = 10_000
"""Kubernetes' own limit for a cluster (kubernetes/community, sig-scalability/configs-and-limits/thresholds.md)."""


class RecentNamespaces:
    """The namespaces that were added last: platforms that make one for each job would fill a plain set."""

    def __init__(self) -> None:
        self._names = OrderedDict[str, None]()

    def add(self, name: str) -> None:
        """Add a namespace, or note that it is still in use."""
        self._names[name] = None
        self._names.move_to_end(name)
        if len(self._names) > MAX_NAMESPACES:
            self._names.popitem(last=False)

    def __contains__(self, name: str) -> bool:
        """Whether it is among them."""
        return name in self._names

    def __len__(self) -> int:
        """Return their number."""
        return len(self._names)
