"""Runs the service with three simulated operators, whose past comes from the stored history.

The pages open as soon as that history is in the store. The operators then still stand at the beginning of their
stories. They are simulated up to the present while the pages are served, and since they are seeded, they do what they
did for the history. The history reaches some minutes beyond the opening, so the pages get new data meanwhile.
"""

import gc
import logging
import threading
from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from advisor.cli.serving.demo_history import STORED_START, Step, StoredTarget, read_history
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.cli.serving.past_service import FixedClock, make_main_operator, make_operator_spec, record_analysis
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.configuration.settings import Config, load_config
from advisor.service.demo.demo_operator import (
    DemoOperator,
    WatchIntervals,
    make_new_operator,
    make_quiet_operator,
    replay_history,
)
from advisor.service.demo.story import CLOSING_CHAPTER, LIVE_CHAPTERS, MAIN, Story
from advisor.service.scheduling.targets import AnalysisContext
from advisor.service.server import Advisor
from advisor.service.state.history import SampleHistory
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.scraping import Clock

QUIET: Final = "kuberay-staging"
NEW: Final = "kuberay-new"
"""The names of the operator whose burst is over, and of the one on its first day."""
STORY: Final = Story(LIVE_CHAPTERS)
INTERVALS: Final = WatchIntervals()
OPENING_SECONDS: Final = STORY.get_begin(STORY.get_number(CLOSING_CHAPTER)) + 3 * INTERVALS.analysis_seconds
"""The demo opens within a minute after this time of the story, when the fault of the closing chapter has been found."""
_QUIET_PAST_SECONDS: Final = 300.0
_NEW_PAST_SECONDS: Final = 120.0
_CATCH_UP_SECONDS: Final = 60.0
"""How much of an operator's past one tick simulates."""
_SITUATIONS: Final = {
    QUIET: f"The operator {QUIET} fell behind in a burst of RayClusters, and nobody has changed its settings since.",
    NEW: f"The operator {NEW} is on its first day: it has KubeRay's defaults, and has not met a burst yet.",
}


class DemoService:
    """The service, on loopback and in memory, and its operators. The story begins at the Unix time `start`."""

    def __init__(self, start: float, clock: Clock, flags: Mapping[str, object]) -> None:
        self._start = start
        self._clock = clock
        self.config = _make_config(flags)
        self.advisor = Advisor(self.config, clock, self._describe)
        quiet_start = start + OPENING_SECONDS - _QUIET_PAST_SECONDS
        new_start = start + OPENING_SECONDS - _NEW_PAST_SECONDS
        main = make_main_operator(STORY, start, self.advisor.store, INTERVALS)
        quiet = DemoOperator(QUIET, make_quiet_operator(quiet_start))
        new = DemoOperator(NEW, make_new_operator(new_start))
        new.sidecar = DemoSidecar(new, INTERVALS)
        self.starts = {main: start, quiet: quiet_start, new: new_start}
        for operator in self.starts:
            operator.serve()
        self.advisor.announce(self.list_specs())

    @property
    def address(self) -> str:
        """Address of the pages."""
        return self.advisor.address

    @property
    def seconds(self) -> float:
        """Seconds since the start of the story."""
        return self._clock.wall() - self._start

    def list_specs(self) -> tuple[OperatorSpec, ...]:
        """Return the service's configuration of each operator, with its present settings."""
        return tuple(make_operator_spec(operator, INTERVALS) for operator in self.starts)

    def name_addresses(self) -> dict[str, str]:
        """Return each ``host:port`` by its name in the history. Under another port, a series would be a new one."""
        urls = {f"<{operator.name}>": operator.url for operator in self.starts}
        urls |= {f"<{operator.name} watcher>": operator.sidecar.url for operator in self.starts if operator.sidecar}
        return {name: url.removeprefix("http://") for name, url in urls.items()}

    def make_context(self, time: float) -> AnalysisContext:
        """Return the context for an analysis at a Unix time of the past."""
        return replace(self.advisor.make_context(self.config), clock=FixedClock(time))

    def end(self) -> None:
        """Stop the service first, or it would report failed scrapes."""
        self.advisor.stop()
        for operator in self.starts:
            operator.end()

    def _describe(self, operator: str) -> str:
        """Say what is happening to the operator of a page; a page of all operators is about the main one."""
        return _SITUATIONS.get(operator, f"The operator {MAIN} is in {STORY.describe(self.seconds)}")


class LiveDemo(DemoService):
    """The demo in real time: call `open` once, and then `tick` several times a second.

    It opens within a minute after `story_seconds` of the story.
    """

    def __init__(self, port: int, clock: Clock | None = None, story_seconds: float = OPENING_SECONDS) -> None:
        clock = clock or Clock()
        minutes_later = int((clock.wall() - story_seconds - STORED_START) // 60)
        super().__init__(STORED_START + 60.0 * minutes_later, clock, {"listen.port": port})
        self._history = read_history(minutes_later, self.name_addresses())
        self._next_step = next(self._history, None)
        self._is_live = False
        self._scraped_at: dict[str, float] = {}
        self._applied_specs: tuple[OperatorSpec, ...] = ()

    def open(self) -> None:
        """Store the history up to the present, and serve the pages."""
        gc.disable()  # collecting would delay the first page, and free little
        logging.disable(logging.INFO)  # past incidents would fill the terminal as if they happened now
        try:
            self._follow_history()
        finally:
            logging.disable(logging.NOTSET)
            gc.enable()
        self.advisor.start_serving()

    def tick(self) -> None:
        """Advance the demo towards the present."""
        if self._is_live:
            self._follow_operators()
            return
        self._follow_history()
        missing_seconds = [self._simulate_past(operator) for operator in self.starts]
        if max(missing_seconds) < INTERVALS.scrape_seconds:
            self._go_live()

    def _follow_history(self) -> None:
        while self._next_step is not None and self._next_step.time <= self._clock.wall():
            self._store_step(self._next_step)
            self._next_step = next(self._history, None)

    def _store_step(self, step: Step) -> None:
        store = self.advisor.store
        store.add_samples(step.operator, step.time, step.samples)
        if step.regular is None:
            return
        spec = next(spec for spec in self.list_specs() if spec.name == step.operator)
        target = StoredTarget(spec, self.make_context(step.time), SampleHistory(store), step=step)
        if step.quick is not None:  # the recorder asks for a quick analysis only when it reads the delay
            self.advisor.recorder.read(target, threading.Event())
        record_analysis(self.advisor.recorder, target)

    def _simulate_past(self, operator: DemoOperator) -> float:
        """Simulate the next part of an operator's past, and return the seconds that are still missing."""
        start, now = self.starts[operator], self._clock.wall()
        until = min(now, start + operator.seconds + _CATCH_UP_SECONDS)
        replay_history(operator, _SidecarFeeder(), INTERVALS, start, until)
        return now - start - operator.seconds

    def _go_live(self) -> None:
        self._follow_history()
        self._history = iter(())  # frees the rest of the history
        for operator, start in self.starts.items():
            operator.play(self._clock.wall() - start)
            operator.go_live()
        self._is_live = True
        self._follow_operators()
        self.advisor.start_watching()

    def _follow_operators(self) -> None:
        """Advance the operators to the present, and pass changed settings to the service.

        No series has QPS and Burst, so the service gets them by a configuration reload, as in production.
        """
        for operator in self.starts:
            operator.catch_up()
            self._read_sidecar(operator)
        specs = self.list_specs()
        if specs != self._applied_specs:
            self._applied_specs = specs
            self.advisor.apply(replace(self.config, operators=specs))

    def _read_sidecar(self, operator: DemoOperator) -> None:
        """Let the operator's sidecar read what is new, with a scrape at each interval."""
        if operator.sidecar is None:
            return
        now, exposition = self._clock.wall(), None
        if now - self._scraped_at.get(operator.name, 0.0) >= INTERVALS.scrape_seconds:
            self._scraped_at[operator.name], exposition = now, operator.answer(SELECTION)
        operator.sidecar.read(now, exposition)


class _SidecarFeeder:
    """Shows the past only to an operator's sidecar, since the service has that time from the history."""

    def keep(self, operator: DemoOperator, time: float, exposition: Exposition | None) -> None:
        if operator.sidecar is not None:
            operator.sidecar.read(time, exposition)

    def analyse(self, operator: DemoOperator, time: float) -> None:
        pass


def _make_config(flags: Mapping[str, object]) -> Config:
    """Return the service's configuration, without file and environment."""
    config = load_config(None, {}, flags)
    schedule = replace(config.schedule, interval_seconds=INTERVALS.analysis_seconds, jitter_ratio=0.0)
    return replace(config, store=replace(config.store, path=None), schedule=schedule)
