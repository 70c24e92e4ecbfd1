"""Handling of what-if requests, shared by pages and API."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from flask import Response, g, url_for

from advisor.analysis.whatif.candidate_settings import InvalidCandidateError, parse_candidate
from advisor.analysis.whatif.runner import BusyError, WhatIfRun
from advisor.analysis.whatif.scenario import WhatIfSnapshot, decode_snapshot
from advisor.errors import AdvisorError, InputError, NothingToAnalyseError
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.page_layout import make_error_response


@dataclass(frozen=True, slots=True)
class WhatIfInput:
    """Stored snapshot of an operator; `missing` explains a missing load."""

    snapshot: WhatIfSnapshot | None
    time: float
    missing: str


def get_whatif_input(service: Service, operator: str) -> WhatIfInput:
    """Load the stored snapshot of an operator."""
    try:
        row = service.store.get_whatif_snapshot(operator)
        if row is None:
            return WhatIfInput(None, 0.0, "the next analysis will look for a load")
        if row.document is None or row.time is None:
            return WhatIfInput(None, 0.0, row.missing)
        return WhatIfInput(decode_snapshot(row.document), row.time, row.missing)
    except InputError as error:
        return WhatIfInput(None, 0.0, error.message)


def start_whatif(service: Service, status: OperatorStatus, given: Mapping[str, str]) -> WhatIfRun:
    """Start a what-if run, or return the existing one with the same settings.

    Raises a NothingToAnalyseError without a load or if runs are disabled, an InvalidCandidateError, or a BusyError.
    """
    stored = get_whatif_input(service, status.operator)
    if service.whatif_runner is None:
        raise NothingToAnalyseError("what-if runs are disabled (whatif.at_a_time is 0)")
    if stored.snapshot is None:
        raise NothingToAnalyseError(f"no load to simulate is known: {stored.missing}")
    candidate = parse_candidate(given, stored.snapshot.settings)
    verdict = None if status.report is None else status.report.verdict
    advised = (None, None) if verdict is None else (verdict.concurrency.value, verdict.qps.value)
    run_id = service.whatif_runner.submit(g.reader, stored.snapshot, stored.time, candidate, advised)
    run = service.whatif_runner.get_run(run_id)
    assert run is not None
    return run


def make_refusal(error: AdvisorError) -> Response:
    """Create the error response for a run that was not accepted."""
    if isinstance(error, BusyError):
        status = HTTPStatus.TOO_MANY_REQUESTS if error.is_readers else HTTPStatus.SERVICE_UNAVAILABLE
        seconds = max(1, math.ceil(error.retry_seconds))
        response = make_error_response(status, f"{error.message}; try again in {seconds} s")
        response.headers["Retry-After"] = f"{seconds}"
        return response
    return make_error_response(
        HTTPStatus.BAD_REQUEST if isinstance(error, InvalidCandidateError) else HTTPStatus.CONFLICT, error.message
    )


def get_page_address(run: WhatIfRun) -> str:
    """Return the URL of the page with a run's settings and result."""
    values: dict[str, Any] = {**run.candidate.texts(), "run": run.id}
    return url_for("pages.whatif", name=run.operator, **values)


def make_run_values(run: WhatIfRun) -> Mapping[str, Any]:
    """Return a run as JSON values, with its URLs."""
    return {
        "id": run.id,
        "operator": run.operator,
        "asked": run.candidate,
        "basis_time": run.basis_time,
        "phase": run.phase,
        "ahead": run.ahead,
        "step": run.step,
        "error": run.error,
        "answer": run.answer,
        "around": run.around,
        "run": url_for("api.whatif", run=run.id),
        "page": get_page_address(run),
    }
