"""``/mcp``: the tools for agents, answered from the service's history."""

import threading
import time
from collections.abc import Mapping, Sequence
from functools import partial
from http import HTTPStatus
from typing import Final

from flask import Blueprint, Response, abort, request

from advisor.analysis.whatif.runner import BusyError, WhatIfRun
from advisor.errors import InputError, NothingToAnalyseError, make_install_hint
from advisor.model.results.whatif import WhatIf
from advisor.report.report_wording import format_utc
from advisor.report.summary.readiness_wording import describe_capability
from advisor.service.mcp.operators import (
    WAIT_SECONDS,
    LastChange,
    LatestReport,
    OperatorState,
    ReadChains,
    ToolCallError,
)
from advisor.service.state.change_log import list_changes
from advisor.service.state.change_wording import explain_verdict
from advisor.service.state.collecting import (
    ASSUMED_SETTINGS,
    COLLECTING,
    assume_recommendation,
    find_collecting,
    is_collecting,
)
from advisor.service.state.freshness import Outdated, explain_outdated
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.whatif_requests import start_whatif

_POLL_SECONDS: Final = 0.1
_MAX_WAITING: Final = 2
"""Calls that may wait for a what-if run; each occupies a thread that pages need too."""


def create_mcp(service: Service) -> Blueprint:
    """Create the route."""
    routes, operators = Blueprint("mcp", __name__), StoredOperators(service)

    @routes.post("/mcp")
    def answer() -> Response:
        # Imported on first use: the SDK is optional, and loading it takes a second and memory.
        try:
            from advisor.service.mcp.server import answer_post
        except ImportError:
            abort(HTTPStatus.NOT_IMPLEMENTED, f"the MCP server needs its SDK: {make_install_hint('mcp')}")
        from advisor.service.mcp.tools import call_tool

        response = answer_post(partial(call_tool, operators), request.headers.items(), request.get_data())
        return Response(response.content, response.status_code, response.headers.multi_items())

    return routes


class StoredOperators:
    """The operators of a service; no call reaches their sources."""

    read_chains: ReadChains | None = None

    def __init__(self, service: Service) -> None:
        self._service = service
        self._waiting = threading.Semaphore(_MAX_WAITING)

    def list_names(self) -> Sequence[str]:
        """Return the operators with a report or a failure."""
        return sorted(status.operator for status in self._service.store.statuses())

    def list_states(self, names: Sequence[str]) -> Sequence[OperatorState]:
        """Return the stored states."""
        wanted = set(names)
        statuses = [status for status in self._service.store.statuses() if status.operator in wanted]
        outdated = explain_outdated(self._service, statuses)
        collecting = find_collecting(self._service, statuses)
        return [
            OperatorState(
                status.operator,
                status.report.verdict if status.report else None,
                _describe_problem(status, outdated),
                status.incident.incident if status.incident else None,
                is_collecting=status.operator in collecting,
            )
            for status in statuses
        ]

    def get_report(self, name: str, *, refresh: bool = False) -> LatestReport:
        """Return the last stored report; only the schedule makes new ones."""
        status = self._get_status(name)
        is_new = is_collecting(self._service, status)
        if is_new and status.report is None:
            capability = describe_capability(assume_recommendation(self._service))
            raise ToolCallError(f"{COLLECTING}. {ASSUMED_SETTINGS} {capability}", hint="repeat this call in a minute")
        problem = _describe_problem(status, explain_outdated(self._service, [status]))
        if status.report is None or (report := self._service.report(status.report)) is None:
            raise InputError(problem or "no report is stored")
        return LatestReport(report, self._service.clock() - status.report.time, problem, is_new)

    def forecast(self, name: str, settings: Mapping[str, str]) -> WhatIf:
        """Run a what-if in the job queue, within the limits of pages and API."""
        try:
            run = self._wait_for(start_whatif(self._service, self._get_status(name), settings))
        except BusyError as error:
            raise ToolCallError(error.message, hint=f"repeat this call in {error.retry_seconds:.0f} s") from error
        if run.answer is not None:
            return run.answer
        if run.phase.is_active:
            raise ToolCallError(f"the simulation is still {run.phase}", hint="repeat this call; the work continues")
        raise NothingToAnalyseError(run.error or "the simulation was cancelled or exceeded whatif.timeout")

    def get_last_change(self, name: str, changed_at: float | None) -> LastChange:
        """Return the last recorded change, or the one nearest to a time."""
        service = self._service
        changes = list_changes(service.store, name, service.clock(), service.change_rules())
        if not changes:
            return LastChange("The service has seen no change of this operator's settings.")
        change = changes[0] if changed_at is None else min(changes, key=lambda change: abs(change.time - changed_at))
        text = f"Change seen at {format_utc(change.time)} UTC: {change.description}."
        if change.measured is None:
            return LastChange(f"{text} Its effect is unknown. {explain_verdict(change)}")
        return LastChange(text, change.measured.comparison, (self.get_report(name).report,))

    def _get_status(self, name: str) -> OperatorStatus:
        return self._service.store.status(name) or OperatorStatus(name, None, None)

    def _wait_for(self, run: WhatIfRun) -> WhatIfRun:
        runner, end = self._service.whatif_runner, time.monotonic() + WAIT_SECONDS
        if runner is None or not self._waiting.acquire(blocking=False):
            return run
        try:
            while run.answer is None and run.phase.is_active and time.monotonic() < end:
                time.sleep(_POLL_SECONDS)
                run = runner.get_run(run.id) or run
        finally:
            self._waiting.release()
        return run


def _describe_problem(status: OperatorStatus, outdated: Mapping[str, Outdated]) -> str:
    if status.failure is None:
        return str(outdated.get(status.operator, ""))
    failure = status.failure.failure
    return f"the last analysis failed: {InputError(failure.error, where=failure.where, hint=failure.hint)}"
