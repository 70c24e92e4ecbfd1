"""Whether an operator's last report still shows its present state."""

import enum
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from advisor.model.finding import Severity
from advisor.service.state.service_state import Service, find_outages
from advisor.service.store.records import OperatorStatus


class Health(enum.StrEnum):
    """An operator's state at one time, the worst first."""

    CRITICAL = "critical"
    WARNING = "warning"
    UNKNOWN = "unknown"
    OK = "ok"

    @classmethod
    def from_severity(cls, severity: Severity | None) -> "Health":
        """Return the state that a severity stands for."""
        return cls.UNKNOWN if severity is None else cls.OK if severity is Severity.INFO else cls(severity.value)

    @property
    def label(self) -> str:
        """Its display name."""
        return "OK" if self is Health.OK else self.value


class Outdated(NamedTuple):
    """Why a report is out of date, and what to do."""

    reason: str
    hint: str

    def __str__(self) -> str:
        return f"{self.reason}; {self.hint}"


_NOT_WATCHED: Final = Outdated(
    "it is not watched any more, or under another name",
    "`kuberay-advisor docs tasks/rename` says how to continue its record",
)


def get_data_age_seconds(status: OperatorStatus, now: float) -> float | None:
    """Return the age of the newest report's data; None without a report."""
    row = status.report
    if row is None:
        return None
    until = row.verdict.data_until
    return now - (row.time if until is None else until)


def explain_outdated(service: Service, statuses: Iterable[OperatorStatus]) -> Mapping[str, Outdated]:
    """Return the operators whose last report is out of date, each with the reason."""
    now, limit_seconds, outages = service.clock(), service.stale_after(), find_outages(service.scrapes())
    reasons = {}
    for status in statuses:
        age_seconds = get_data_age_seconds(status, now)
        if age_seconds is None:
            continue
        if not service.is_watched(status.operator):
            reasons[status.operator] = _NOT_WATCHED
        elif status.operator in outages:
            outage = outages[status.operator]
            reasons[status.operator] = Outdated(f"no data since, {outage.error}", f"from {outage.url}: {outage.hint}")
        elif age_seconds > limit_seconds or service.reading(status.operator).is_blind:
            why = "the last analysis failed" if status.failure is not None else "the source has too little new data"
            reasons[status.operator] = Outdated(why, "the page Data has the state of the source")
    return reasons


def has_outdated_report(service: Service, operator: str) -> bool:
    """Whether an operator has a report, and that report is out of date."""
    status = service.store.status(operator)
    return status is not None and operator in explain_outdated(service, [status])


def get_health(status: OperatorStatus, *, is_outdated: bool) -> Health:
    """Return an operator's present state: critical until an incident's end is known, else by the findings."""
    if status.incident is not None:
        return Health.CRITICAL
    row = None if is_outdated else status.report
    return Health.from_severity(None if row is None or row.verdict.is_unknown else row.verdict.severity_now)


def get_platform_health(status: OperatorStatus, *, is_outdated: bool) -> Health:
    """Return the present state without the problems that the workloads' teams own."""
    if status.incident is not None:
        return Health.CRITICAL
    row = None if is_outdated else status.report
    return Health.from_severity(None if row is None or row.verdict.is_unknown else row.verdict.platform_severity_now)
