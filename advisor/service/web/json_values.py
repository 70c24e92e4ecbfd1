"""JSON values that the API and the JSON export of pages share."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import msgspec
from flask import url_for

from advisor.model.inputs.change import RELEASE
from advisor.service.record.values import RecordedIncident
from advisor.service.state.change_log import Change
from advisor.service.state.change_wording import explain_verdict
from advisor.service.state.freshness import Outdated, explain_outdated, get_health, get_platform_health
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus, ReportRow
from advisor.service.web.request_args import TimeRange

MAX_KEYS: Final = 20
"""Maximum number of keys on a page."""


def make_status_list(service: Service, statuses: Sequence[OperatorStatus]) -> list[Mapping[str, Any]]:
    """Return each operator's name, state, last report and last failure, and why its report is out of date."""
    outdated = explain_outdated(service, statuses)
    return [
        {
            **_make_status_values(status, outdated.get(status.operator)),
            "is_watched": service.is_watched(status.operator),
        }
        for status in statuses
    ]


def make_status_values(service: Service, status: OperatorStatus) -> Mapping[str, Any]:
    """Return the values of `make_status_list` for one operator."""
    return make_status_list(service, (status,))[0]


def _make_status_values(status: OperatorStatus, outdated: Outdated | None) -> Mapping[str, Any]:
    failure = status.failure
    return {
        "name": status.operator,
        "state": get_health(status, is_outdated=outdated is not None).value,
        "platform_state": get_platform_health(status, is_outdated=outdated is not None).value,
        "incident": None if status.incident is None else make_incident_values(status.incident),
        "blocked": []
        if outdated is not None or status.report is None
        else msgspec.to_builtins(status.report.verdict.blocked),
        "outdated": None if outdated is None else f"{outdated}",
        "report": None if status.report is None else make_report_values(status.report, is_present=True),
        "failure": None if failure is None else {"time": failure.time, **msgspec.to_builtins(failure.failure)},
    }


def make_incident_values(recorded: RecordedIncident) -> Mapping[str, Any]:
    """Return an incident with its id, and whether and how it has ended."""
    return {"id": recorded.id, "ending": recorded.ending.value, **msgspec.to_builtins(recorded.incident)}


def make_report_values(row: ReportRow, *, is_present: bool = False) -> Mapping[str, Any]:
    """Return a report's summary with the URL of the whole report.

    Beside an operator's present state (`is_present`), its severity leaves out the findings that are over.
    """
    severity = row.verdict.severity_now if is_present else row.verdict.severity
    severities = {"severity": severity.value, "highest_severity": row.verdict.severity.value}
    verdict = {**msgspec.to_builtins(row.verdict), **severities}
    return {"id": row.id, "time": row.time, "verdict": verdict, "report": url_for("api.report", number=row.id)}


def make_key_values(service: Service, name: str, span: TimeRange, limit: int) -> dict[str, Any]:
    """Return the history of an operator's top keys; `history` may be None."""
    history = service.loads.keys(name, span.seconds)
    if history is not None and len(history.keys) > limit:
        left_out = history.keys_left_out + len(history.keys) - limit
        history = msgspec.structs.replace(history, keys=history.keys[:limit], keys_left_out=left_out)
    return {**_make_source_values(service, name, span), "history": history}


def make_priority_values(service: Service, name: str, span: TimeRange) -> dict[str, Any]:
    """Return the history of an operator's priorities; `history` may be None."""
    return {**_make_source_values(service, name, span), "history": service.loads.priorities(name, span.seconds)}


def _make_source_values(service: Service, name: str, span: TimeRange) -> dict[str, Any]:
    """Return the operator's source and the state of its samples."""
    return {
        "operator": name,
        "source": service.kind(name),
        "window": span.name,
        "sampled_until": service.store.sampled_until(name),
        "problem": service.keeping(name),
    }


def make_change_values(change: Change) -> Mapping[str, Any]:
    """Return a change of settings with prediction and measurement, if known."""
    return {
        "id": change.id,
        "time": change.time,
        "settings": [
            {"setting": row.setting, "before": row.before, "after": row.after}
            for row in change.settings
            if row.setting != RELEASE
        ],
        "release": next(
            ({"before": row.before, "after": row.after} for row in change.changed if row.setting == RELEASE), None
        ),
        "outcome": change.outcome,
        "explanation": explain_verdict(change),
        "state": change.state.value,
        "predicted": None if change.predicted is None else msgspec.to_builtins(change.predicted),
        "measured": None if change.measured is None else msgspec.to_builtins(change.measured),
        "next_change": change.following,
    }
