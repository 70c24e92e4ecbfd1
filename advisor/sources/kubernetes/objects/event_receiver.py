"""The common part of the receivers of Kubernetes Events."""

import logging
from abc import ABC, abstractmethod

from advisor.simulator.queueing.object_store import WatchEvent
from advisor.sources.kubernetes.kinds import ObservedObject

_LOGGER = logging.getLogger("advisor.sidecar")


class EventReceiver(ABC):
    """A `Receiver` that adds Events in order of time, and knows whether they can be read.

    Args:
        consequence: what the user loses if Events cannot be read.
    """

    def __init__(self, consequence: str) -> None:
        self._consequence = consequence
        self._has_listed = False
        self.is_readable = True

    def listed(self, time: float, objects: list[ObservedObject]) -> None:
        """Process a full list."""
        self.is_readable = self._has_listed = True
        for event in sorted(objects, key=self._get_time):
            self._add(time, event)

    def event(self, time: float, event: WatchEvent[ObservedObject]) -> None:
        """Process one event."""
        if event.new is not None:
            self._add(time, event.new)

    def failed(self, text: str) -> None:
        """Log the first failed list; a watch that ends is usual, as Events may be rare."""
        if self.is_readable and not self._has_listed:
            self.is_readable = False
            _LOGGER.warning("Event: %s; meanwhile %s", text, self._consequence)

    @abstractmethod
    def _get_time(self, event: ObservedObject) -> float:
        """Return the Unix time by which a list is ordered."""

    @abstractmethod
    def _add(self, time: float, event: ObservedObject) -> None:
        """Keep what is needed of one Event."""
