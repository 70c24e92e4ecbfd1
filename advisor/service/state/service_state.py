"""State of the service that pages and API read."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

import msgspec

from advisor.analysis.comparing.setting_changes import ChangeRules
from advisor.analysis.options import Options
from advisor.analysis.whatif.runner import WhatIfRunner
from advisor.model.advice import Recommendation
from advisor.model.incident import Delay
from advisor.model.report import Report
from advisor.model.results.checks import Check
from advisor.model.results.fleet import FleetFailure
from advisor.service.state.load_history import LoadHistory
from advisor.service.state.object_index import ObjectIndex
from advisor.service.state.paste_runner import PasteRunner
from advisor.service.store.errors import StoreReadError
from advisor.service.store.records import OperatorStatus, ReportRow
from advisor.service.store.store import Store

_REPORT: "msgspec.json.Decoder[Report]" = msgspec.json.Decoder(Report)


@dataclass(frozen=True, slots=True)
class HealthIssue:
    """A current problem of an operator, or of all (""); every page shows a grave one."""

    operator: str
    text: str
    is_grave: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class RunState:
    """Schedule state of one target for pages and metrics; times are Unix seconds.

    It `hangs` while an analysis over its time limit still runs. `failures` are consecutive, `failures_total` are those
    since the service started.
    """

    name: str
    next_due: float
    running_since: float | None
    hangs: bool
    last_duration_seconds: float | None
    failures: int
    failures_total: int
    last_failure: FleetFailure | None
    last_success: float | None
    is_new: bool = False  # it was added in the last minutes, and has had no diagnosis since


_DOWN_FAILURES: Final = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class ScrapeState:
    """Results of the scrapes of one address; times are Unix seconds.

    `failures` are consecutive, `failures_total` those since the scraping started. `error` and `hint` are those of the
    last scrape, "" if it succeeded. `is_silent` says that it has timed out, and that the pacer delays the next one.
    """

    operator: str
    url: str
    failures: int = 0
    failures_total: int = 0
    last_success: float | None = None
    error: str = ""
    hint: str = ""
    is_silent: bool = False

    @property
    def is_down(self) -> bool:
        """Whether scrapes have failed for longer than a short restart takes, or never succeeded."""
        has_never_answered = self.failures > 0 and self.last_success is None
        return self.failures >= _DOWN_FAILURES or has_never_answered or self.is_silent


@dataclass(frozen=True, slots=True, kw_only=True)
class Reading:
    """The last reading of an operator's delay; ``delay`` is that of the time range of an analysis."""

    is_blind: bool = False  # the record has had nothing conclusive for longer than a calm time
    has_incident: bool = False
    delay: Delay | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryFigures:
    """The notices for one receiver since the service started; `last_error` is "" after a success."""

    receiver: str
    sent: int = 0
    refused: int = 0
    expired: int = 0
    errors: int = 0  # failed requests
    waiting: int = 0
    oldest_seconds: float = 0.0
    last_error: str = ""

    @property
    def lost(self) -> int:
        """The notices that were given up."""
        return self.refused + self.expired


def find_outages(states: Iterable[ScrapeState]) -> dict[str, ScrapeState]:
    """Return the operators whose addresses are all down, each with the address that answered last."""
    by_operator: dict[str, list[ScrapeState]] = {}
    for state in states:
        by_operator.setdefault(state.operator, []).append(state)
    return {
        name: max(addresses, key=lambda address: address.last_success or 0.0)
        for name, addresses in by_operator.items()
        if all(address.is_down for address in addresses)
    }


@dataclass(frozen=True, slots=True)
class Service:
    """Everything that pages and API can read.

    `kind` returns a target's source: prometheus, scrape or sidecar. `keeping` returns why an operator's samples are not
    stored, "" if they are. `stale_after` is the age in seconds from which a report is stale.
    """

    store: Store
    targets: Callable[[], Sequence[RunState]]
    clock: Callable[[], float]
    kind: Callable[[str], str] = lambda _: ""
    keeping: Callable[[str], str] = lambda _: ""
    stale_after: Callable[[], float] = lambda: 900.0
    health_issues: Callable[[], Sequence[HealthIssue]] = tuple
    whatif_runner: WhatIfRunner | None = None
    change_rules: Callable[[], ChangeRules] = ChangeRules
    scrapes: Callable[[], Sequence[ScrapeState]] = tuple
    sidecar_checks: Callable[[str], Sequence[Check]] = lambda _: ()
    objects: ObjectIndex = field(default_factory=ObjectIndex)
    pastes: PasteRunner = field(default_factory=PasteRunner)
    options: Callable[[], Options] = Options
    """The configured options of analyses."""
    reading: Callable[[str], Reading] = lambda _: Reading()
    deliveries: Callable[[], Sequence[DeliveryFigures]] = tuple
    is_watched: Callable[[str], bool] = lambda _: True
    """False for an operator of the history that was removed or renamed."""
    describe_demo: Callable[[str], str] | None = None
    """Returns the demo's banner for a page's operator, which is "" on a page of all operators. None outside a demo."""
    loads: LoadHistory = field(init=False, repr=False, compare=False)
    """Histories of keys and priorities."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "loads", LoadHistory(self.store, self.clock))

    def list_watched(self) -> list[OperatorStatus]:
        """Return the stored state of the operators that are still watched; only they have a present state.

        A search for operators stores only its failures, so it is left out once it has succeeded again.
        """
        watched = {status.operator: status for status in self.store.statuses() if self.is_watched(status.operator)}
        failed_at = {name: status.failure.time for name, status in watched.items() if status.failure is not None}
        for target in self.targets() if failed_at else ():
            has_recovered = failed_at.get(target.name, math.inf) < (target.last_success or 0.0)
            if has_recovered and watched[target.name].report is None:
                del watched[target.name]
        return list(watched.values())

    def report(self, row: ReportRow) -> Report | None:
        """Load the whole report of a row; None if it is gone. A damaged one raises a StoreReadError."""
        document = self.store.document(row.id)
        try:
            return None if document is None else decode_report(document)
        except msgspec.DecodeError as error:
            raise StoreReadError(f"report {row.id} is damaged, or of another version: {error}") from error

    def readable_report(self, row: ReportRow | None) -> Report | None:
        """Load the whole report of a row; None if missing or damaged."""
        if row is None:
            return None
        try:
            return self.report(row)
        except StoreReadError as error:
            self.store.unreadable.add("documents", row.id, error, operator=row.operator)
            return None

    def latest_report(self, operator: str) -> tuple[ReportRow, Report] | None:
        """Return an operator's last report with its row; None if missing or damaged."""
        row = self.store.latest(operator)
        report = self.readable_report(row)
        return None if row is None or report is None else (row, report)

    def recommendation(self, operator: str) -> Recommendation | None:
        """Return the recommendation of an operator's last report; None if missing or damaged."""
        latest = self.latest_report(operator)
        return None if latest is None else latest[1].recommendation


class _Recommended(msgspec.Struct):
    """The part of a report that `read_recommendation` needs."""

    recommendation: Recommendation | None = None


def read_recommendation(store: Store, operator: str) -> Recommendation | None:
    """Return the recommendation of an operator's last report, if that has one, or raise a StoreReadError."""
    row = store.latest(operator)
    document = None if row is None else store.document(row.id)
    try:
        return None if document is None else msgspec.json.decode(document, type=_Recommended).recommendation
    except msgspec.DecodeError as error:
        raise StoreReadError(f"the last report of {operator!r} is damaged, or of another version: {error}") from error


def decode_report(document: bytes) -> Report:
    """Decode a report from JSON."""
    return _REPORT.decode(document)
