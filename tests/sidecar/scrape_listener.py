"""Records what the watcher's scraper reports."""

import threading

from advisor.sources.metrics.exposition_parser import Exposition


class Listener:
    """Records scrapes and restarts; stops the scraper after ``max_scrapes``."""

    def __init__(self, max_scrapes: int = 1) -> None:
        self.stop = threading.Event()
        self.scrapes: list[tuple[float, Exposition]] = []
        self.events: list[str] = []
        self._max_scrapes = max_scrapes

    def take(self, time: float, exposition: Exposition) -> None:
        self.scrapes.append((time, exposition))
        self.events.append("scrape")
        if len(self.scrapes) == self._max_scrapes:
            self.stop.set()

    def add_restart(self, time: float) -> None:
        self.events.append(f"restarted {time:g}")

    def names(self) -> list[set[str]]:
        """Names of the samples of each scrape."""
        return [{sample.name for sample in exposition.samples} for _, exposition in self.scrapes]
