"""Result of analysing many operators: the contract of ``--output json`` and ``DIR/fleet.json``."""

from typing import Final, Literal

import msgspec

from advisor.model.advice import Knob
from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.incident import Delay, Incident
from advisor.model.inputs.change import CausingChange
from advisor.model.reason import Owner, ReasonKind, State
from advisor.model.setting_table import SettingName

SCHEMA: Final = "kuberay-advisor/fleet-result/v1"


class FleetKnob(Knob, frozen=True, kw_only=True):
    """Advice on one setting, as in the operator's own report but without the reason."""


class FleetFinding(msgspec.Struct, frozen=True, kw_only=True):
    """One finding of the verdict's episode, and its share of the lost time."""

    code: FindingCode
    severity: Severity
    lost_ratio: float
    until: float | None = None  # Unix time by which it was over; null if it lasts to the end of the data


class FleetPeriod(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which an operator had a problem, in Unix seconds; ``until`` is null if it lasts."""

    code: FindingCode
    severity: Severity
    since: float
    until: float | None
    reason: str = ""  # what a stated reason means, in words


class BlockedObjects(msgspec.Struct, frozen=True, kw_only=True):
    """The Ray objects of one namespace that one kind of reason holds up."""

    namespace: str
    reason: ReasonKind
    owner: Owner
    count: int


class FleetForecast(msgspec.Struct, frozen=True, kw_only=True):
    """A predicted quantity with the advised settings, as in `advisor.model.advice.Prediction`."""

    then: float
    low: float
    high: float
    simulated: bool


class FleetReadiness(msgspec.Struct, frozen=True, kw_only=True):
    """What the present settings can take, as in `advisor.model.readiness.Readiness`."""

    kind: str
    burst_count: int
    per_minute: int
    running_count: int
    is_assumed: bool
    preparation: tuple[tuple[str, float], ...] = ()  # each setting that it changes, with its new value
    is_cpu_minimum: bool = False  # the present CPU limit is unknown, so keep it if it is above that of the preparation


class FleetVerdict(msgspec.Struct, frozen=True, kw_only=True):
    """Summary of one operator's report.

    ``finding``, ``confidence`` and ``lost_seconds`` are those of the first finding, ``severity`` is the highest of all.
    ``queue_wait_seconds`` is the mean of the controller whose keys wait longest. ``data_until`` is the Unix time of the
    last sample, null for a facts file. Results of older versions lack the fields with a default.
    """

    version: str | None
    verdict: str
    finding: FindingCode
    severity: Severity
    confidence: Confidence
    lost_seconds: float
    concurrency: FleetKnob
    qps: FleetKnob
    burst: FleetKnob
    queue_wait_seconds: float | None
    data_until: float | None
    notes: int  # about the input; the report contains them
    cpu_cores: FleetKnob | None = None  # null without advice
    memory_bytes: FleetKnob | None = None  # likewise
    findings: tuple[FleetFinding, ...] = ()  # all of the verdict's episode, in rank order
    # The mean queue wait in seconds with the advised settings; null if not predicted.
    queue_wait_forecast: FleetForecast | None = None
    state: State | None = None  # whether the first finding still holds
    ongoing_severity: Severity | None = None  # the highest of the findings that last; info if all are over
    recent_queue_wait_seconds: float | None = None  # the mean at the end of the data; null if nothing was reconciled
    periods: tuple[FleetPeriod, ...] = ()  # the last problems in order of time, and then the one that lasts
    upgrade: str | None = None  # the release that is advised because this one lacks a setting
    change: CausingChange | None = None  # the change that the first finding began with
    platform_severity: Severity | None = None  # as `ongoing_severity`, without what the workloads' teams own
    blocked: tuple[BlockedObjects, ...] = ()  # at the end of the data, the largest first; at most 200
    delay: Delay | None = None  # the operator delay in the report's data
    incidents: tuple[Incident, ...] = ()  # in order of time; only the last can be ongoing
    readiness: FleetReadiness | None = None

    @property
    def is_over(self) -> bool:
        """Whether the first finding is a problem that has ended."""
        return self.state is not None and not self.state.is_ongoing

    @property
    def is_unknown(self) -> bool:
        """Whether the data shows no problem, but is too little to rule one out.

        The same finding also leads for a past incident whose cause is open, which says nothing about the present.
        """
        is_open = self.finding is FindingCode.INSUFFICIENT_DATA and not self.is_over
        return is_open and self.severity_now is Severity.INFO

    @property
    def severity_now(self) -> Severity:
        """The severity at the end of the data; older versions did not distinguish it."""
        return self.ongoing_severity or self.severity

    @property
    def platform_severity_now(self) -> Severity:
        """The severity of the platform's problems at the end of the data; older versions knew no owners."""
        return (self.ongoing_severity and self.platform_severity) or self.severity_now

    @property
    def queue_wait_seconds_now(self) -> float | None:
        """The mean queue wait at the end of the data; older versions did not distinguish it."""
        return self.queue_wait_seconds if self.state is None else self.recent_queue_wait_seconds

    def knobs(self) -> tuple[tuple[str, FleetKnob], ...]:
        """Return names and advice in display order, without missing limits."""
        return tuple((name, knob) for name in SettingName if (knob := getattr(self, name)) is not None)


class FleetFailure(msgspec.Struct, frozen=True, kw_only=True):
    """Why an operator could not be analysed."""

    error: str
    where: str
    hint: str
    exit_code: int  # the exit code of ``analyze`` for this operator


class FleetOperator(msgspec.Struct, frozen=True, kw_only=True):
    """One operator, with either ``verdict`` or ``failure``.

    ``settings`` is a digest of everything that the result depends on, so that a resumed run can reuse it. ``report`` is
    the name of the file next to ``fleet.json``, null after a failure.
    """

    name: str
    settings: str
    finished: float  # Unix time
    report: str | None = None
    verdict: FleetVerdict | None = None
    failure: FleetFailure | None = None


class Fleet(msgspec.Struct, frozen=True, kw_only=True):
    """All operators: analysed ones, the worst first, then failed ones by name.

    ``began`` is the Unix time at which every range without its own end ends; ``made`` is the time of this result.
    ``left`` are the operators that were not analysed yet.
    """

    schema: Literal["kuberay-advisor/fleet-result/v1"] = SCHEMA
    began: float
    made: float
    operators: tuple[FleetOperator, ...]
    left: tuple[str, ...]

    def analysed(self) -> tuple[tuple[FleetOperator, FleetVerdict], ...]:
        """Return the operators with a verdict."""
        return tuple((operator, operator.verdict) for operator in self.operators if operator.verdict is not None)

    def failed(self) -> tuple[tuple[FleetOperator, FleetFailure], ...]:
        """Return the operators whose analysis failed."""
        return tuple((operator, operator.failure) for operator in self.operators if operator.failure is not None)
