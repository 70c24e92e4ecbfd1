"""Rows that the history returns. Times are Unix seconds."""

from dataclasses import dataclass
from typing import NamedTuple

from advisor.model.finding import Severity
from advisor.model.results.fleet import FleetFailure, FleetPeriod, FleetVerdict
from advisor.service.record.values import RecordedIncident


@dataclass(frozen=True, slots=True)
class ReportRow:
    """One report without its document. Ids rise in the order of adding."""

    id: int
    operator: str
    time: float
    verdict: FleetVerdict


class RecentVerdict(NamedTuple):
    """Parts of a report's verdict; the finding is "" and the severity None if it cannot be read.

    Severity and queue wait are those at the end of its data.
    """

    time: float
    finding: str
    queue_wait_seconds: float | None
    severity: Severity | None = None
    periods: tuple[FleetPeriod, ...] = ()
    data_until: float | None = None
    report_id: int = 0


@dataclass(frozen=True, slots=True)
class WhatIfSnapshotRow:
    """Data of an operator for a later what-if run; `missing` says why the last analysis had none."""

    time: float | None
    document: bytes | None
    missing: str


@dataclass(frozen=True, slots=True)
class FailureRow:
    """One failed analysis of an operator."""

    operator: str
    time: float
    failure: FleetFailure


@dataclass(frozen=True, slots=True)
class OperatorStatus:
    """The newest report of an operator, any newer failure, and the incident that lasts."""

    operator: str
    report: ReportRow | None
    failure: FailureRow | None
    incident: RecordedIncident | None = None


@dataclass(frozen=True, slots=True)
class ChangeRow:
    """One observed change of a setting, with the caller's documents on its effect."""

    id: int
    operator: str
    time: float
    setting: str
    before: float | str | None
    after: float | str | None
    predicted: bytes | None
    measured: bytes | None
