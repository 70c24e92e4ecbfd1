"""What the record returns. Times are Unix seconds."""

import enum
from typing import NamedTuple

import msgspec

from advisor.model.finding import Finding, FindingCode
from advisor.model.incident import Delay, Incident, Request
from advisor.model.phase import PhaseKind
from advisor.model.report import Timeline
from advisor.model.signal import Window


class Ending(enum.StrEnum):
    """Whether and how an incident has ended."""

    ONGOING = "ongoing"
    OVER = "over"
    NOT_OBSERVED = "end not observed"  # it lasted at least to its `until`


class Explanation(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What was said in the leading phase of an incident; releases without phases read it."""

    finding: Finding | None = None
    quote: str = ""
    next_step: str = ""
    command: str = ""


class RecordedIncident(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An incident with its permanent id, which is unique among all operators; 0 until it is stored."""

    id: int = 0
    operator: str
    incident: Incident
    is_end_observed: bool = True
    explanation: Explanation = Explanation()
    teams: dict[str, int] = {}  # late requests by namespace, the largest number first
    announced_as: FindingCode | None = None  # the code of its first notice, which the last one repeats
    announced_phases: tuple[float, ...] = ()  # the begins of those after the first that a notice was about
    awaits_summary: bool = False  # it was over when it was first seen, and has had no notice yet
    is_fixed: bool = False  # it is over and explained, so nothing changes it any more

    @property
    def ending(self) -> Ending:
        """Whether and how it has ended."""
        if self.incident.until is None:
            return Ending.ONGOING
        return Ending.OVER if self.is_end_observed else Ending.NOT_OBSERVED

    @property
    def quote(self) -> str:
        """The statement of its cause, or else the error that most of its late requests had."""
        phases = self.incident.list_phases()
        is_of_other_phase = len(phases) > 1 and self.incident.leading_phase.kind is not PhaseKind.FAILING_WRITES
        return self.explanation.quote or ("" if is_of_other_phase else self.incident.quote)

    def with_incident(self, incident: Incident) -> "RecordedIncident":
        """Return it with other figures or phases, and with the explanation that follows from them."""
        phase = incident.leading_phase
        said = Explanation(finding=phase.finding, quote=phase.quote, next_step=phase.next_step, command=phase.command)
        return msgspec.structs.replace(self, incident=incident, explanation=said)

    def with_phase(self) -> "RecordedIncident":
        """Return it with one phase, if a release without phases has explained it."""
        if self.incident.phases or self.incident.cause is None:
            return self
        phase = msgspec.structs.replace(self.incident.leading_phase, **msgspec.structs.asdict(self.explanation))
        return self.with_incident(self.incident.with_phases((phase,)))

    def take_phases(self, reported: Incident) -> "RecordedIncident":
        """Take the phases that an analysis has continued, unless it did not know the recorded ones."""
        known, phases = self.incident, reported.list_phases()
        is_behind = phases[-1].until < known.list_phases()[-1].since
        if is_behind or (known.cause is not None and all(phase.cause is None for phase in phases)):
            return self
        is_new_phase = phases[-1].since != known.list_phases()[-1].since or not known.phases
        outlook = reported.outlook if is_new_phase else known.outlook
        return self.with_incident(msgspec.structs.replace(known, outlook=outlook).with_phases(phases))

    def fix_if_explained(self) -> "RecordedIncident":
        """Return it as fixed if it is over and has a cause."""
        return msgspec.structs.replace(self, is_fixed=None not in (self.incident.until, self.incident.cause))


class DelayChart(msgspec.Struct, frozen=True, kw_only=True):
    """The operator delay in equal intervals; interval i lies between bounds i and i + 1.

    An interval has the requests whose wait ended in it, and those that still waited at its end. From metrics it has
    only the range from ``low_seconds`` to ``high_seconds`` at its worst time. None means that there is no value: in
    ``gaps`` nothing was observed, and elsewhere nothing was requested.
    """

    bounds: tuple[float, ...]
    median_seconds: tuple[float | None, ...]
    p95_seconds: tuple[float | None, ...]
    longest_seconds: tuple[float | None, ...]
    low_seconds: tuple[float | None, ...]
    high_seconds: tuple[float | None, ...]
    gaps: tuple[Window, ...]


class DelayHistory(NamedTuple):
    """The operator delay of a time range; ``delay`` is None if it has neither requests nor metrics."""

    chart: DelayChart
    delay: Delay | None
    p95_seconds: float | None
    objective_since: float | None = None
    """Where the figures begin, if another objective has judged earlier requests.

    It is the end of the last interval with such a request, and not the time at which the objective was changed. On an
    idle platform it may be hours before that change. While that interval lasts, it is in the future.
    """


class IncidentDetails(msgspec.Struct, frozen=True, kw_only=True):
    """The larger parts of an incident; those of earlier releases have none."""

    requests: tuple[Request, ...] = ()  # the late ones that waited longest, in that order
    delay: DelayChart | None = None
    timeline: Timeline | None = None  # backlog, busy workers and their limit


class DeliveryState(enum.StrEnum):
    """What has become of a notice for one receiver."""

    PENDING = "pending"
    DELIVERED = "delivered"
    DROPPED = "dropped"


class Delivery(NamedTuple):
    """One notice for one receiver; ``time`` is when it got its state."""

    receiver: str
    kind: str
    time: float
    state: DeliveryState
