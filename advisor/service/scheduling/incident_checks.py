"""Checks the operator delay between analyses, and analyses at once when an incident begins or ends."""

import logging
import math
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Final

from advisor.analysis.standing.incident_history import has_turned
from advisor.errors import AdvisorError
from advisor.service.background import run_in_background
from advisor.service.scheduling.targets import OperatorTarget
from advisor.service.state.history import StoreSink

_LOG: Final = logging.getLogger(__name__)
_MAX_ATTEMPTS: Final = 3
"""Analyses for one turn. The check reads less than they do, and must not start them for ever where both disagree."""


@dataclass(slots=True)
class _CheckState:
    """The checks of one operator."""

    began: float = -math.inf  # the last one, by the monotonic clock
    is_running: bool = False
    attempts: int = 0
    is_blind: bool = False  # the last one could not read its source


class IncidentChecks:
    """Runs the checks that are due. The analysis of a turn has no forecast, so that nothing slow holds up the state.

    ``cancel`` stops an operator's regular analysis, whose data is older, and ``hurry`` starts the next one, which adds
    the forecast.
    """

    def __init__(self, sink: StoreSink, cancel: Callable[[str], None], hurry: Callable[[str], None]) -> None:
        self._sink = sink
        self._cancel = cancel
        self._hurry = hurry
        self._states: dict[str, _CheckState] = {}
        self._slots_by_limit: dict[int, threading.Semaphore] = {}  # a new configuration may bring another limit

    def start_due(self, targets: Iterable[OperatorTarget], at_a_time: int, stop: threading.Event) -> None:
        """Start the checks that are due, the longest overdue first; wait while ``at_a_time`` are running."""
        by_name = {target.name: target for target in targets}
        self._states = {name: self._states.get(name) or _CheckState() for name in by_name}
        slots = self._slots_by_limit.setdefault(at_a_time, threading.Semaphore(at_a_time))
        for name, state in sorted(self._states.items(), key=lambda item: item[1].began):
            target = by_name[name]
            is_due = target.context.clock.monotonic() - state.began >= target.check_seconds
            if is_due and not state.is_running and not stop.is_set():
                slots.acquire()
                state.began, state.is_running = target.context.clock.monotonic(), True
                run_in_background(partial(self._run, target, state, slots, stop), f"check {name}")

    def _run(
        self, target: OperatorTarget, state: _CheckState, slots: threading.Semaphore, stop: threading.Event
    ) -> None:
        try:
            self.check(target, stop)
        except Exception:  # noqa: BLE001 - one operator's error must not affect the others
            _LOG.exception("check of %s", target.name)
        finally:
            state.is_running = False
            slots.release()

    def check(self, target: OperatorTarget, stop: threading.Event) -> None:
        """Check one operator now. The regular analysis reports a source that cannot be read."""
        state = self._states.setdefault(target.name, _CheckState())
        was_blind, state.is_blind = state.is_blind, True
        try:
            measure = target.measure_delay()
            state.is_blind = False
            if was_blind and self._sink.has_failed(target.name):
                # The pauses between failed analyses have grown, and the state would stay unknown for that long.
                self._hurry(target.name)
            if measure is None or not has_turned(measure.find_incidents(), self._sink.list_incidents(target.name)):
                state.attempts = 0
            elif state.attempts < _MAX_ATTEMPTS:
                state.attempts += 1
                self._analyse(target, stop)
        except AdvisorError as error:
            _LOG.debug("%s: not checked: %s", target.name, error)

    def _analyse(self, target: OperatorTarget, stop: threading.Event) -> None:
        began = target.context.clock.wall()
        self._cancel(target.name)
        try:
            self._sink.report(target.name, began, target.without_forecast().analyse(stop))
        finally:
            self._hurry(target.name)
