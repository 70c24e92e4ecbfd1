"""Helpers that the service's pages no longer use."""

from collections.abc import Iterator

from advisor.model.formatting import format_setting_change
from advisor.model.report import Report
from advisor.model.results.fleet import FleetVerdict
from advisor.model.results.whatif import SettingsCell, WhatIf
from advisor.service.state.change_log import Change
from advisor.service.state.service_state import Service
from advisor.service.store.records import ReportRow
from advisor.service.web.request_args import load_report

DEFAULT_SPAN = "1h"


def load_reports(service: Service, first: ReportRow, second: ReportRow) -> tuple[Report, Report]:
    """Load two whole reports."""
    return load_report(service, first), load_report(service, second)


def describe_change(change: Change) -> str:
    """Describe the changed settings."""
    return change.description


def format_setting_changes(verdict: FleetVerdict) -> Iterator[str]:
    """Yield the recommended changes of settings."""
    return (format_setting_change(name, knob.current, knob.value) for name, knob in verdict.knobs() if knob.moves)


def get_candidate_cell(answer: WhatIf) -> SettingsCell | None:
    """Return the candidate's forecast, or the current settings' if they are equal."""
    return next((cell for cell in answer.cells if not cell.is_now), answer.now)
