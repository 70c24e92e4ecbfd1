"""The values that the record stores and returns: incidents, charts of the delay, and deliveries of notices.

An incident is a time in which jobs waited too long for the operator. It consists of phases, each with one cause. Its
"leading phase" is the present phase while the incident lasts, and afterwards the phase with the most waiting among
those that have a cause (`advisor.model.phase.find_costliest`).

For example, the page ``/incidents/7`` is made from the `RecordedIncident` with the id 7, its `IncidentDetails`, and a
`Delivery` for each notice and receiver. All times are Unix seconds.
"""

import enum
from typing import NamedTuple

import msgspec

from advisor.model.finding import Finding, FindingCode
from advisor.model.harm import Harm
from advisor.model.incident import Delay, Incident, Request
from advisor.model.phase import PhaseKind
from advisor.model.report import Timeline
from advisor.model.signal import Window


class Ending(enum.StrEnum):
    """Whether an incident has ended, and whether its end was seen."""

    ONGOING = "ongoing"
    OVER = "over"
    NOT_OBSERVED = "end not observed"  # it ended while there was no data, so it lasted at least to its `until`


class Explanation(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A copy of the cause and the action of an incident's leading phase.

    The leading phase is the present phase while the incident lasts, and afterwards the phase with the most waiting
    among those that have a cause. Earlier releases do not know phases, and read this copy after a rollback.
    """

    finding: Finding | None = None
    quote: str = ""  # the message in which Kubernetes or the operator has stated the cause
    next_step: str = ""  # the action: the line "Do"
    command: str = ""  # the shell command that belongs to the action


class RecordedIncident(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An incident as the service keeps it, with what has been announced about it."""

    id: int = 0  # permanent, and unique among the incidents of all operators; 0 until the incident is stored
    operator: str
    incident: Incident
    # False if there was no data at all in the calm time (usually 80 s) that directly follows the last late wait. It is
    # also false if the service gave up on the incident (`Follower.give_up`), as after its source's clock was set back
    # by more than an hour.
    is_end_observed: bool = True
    explanation: Explanation = Explanation()
    # The number of late requests by namespace, the largest number first. It is empty if only metrics have shown the
    # incident. A reading without late requests leaves the earlier numbers as they are.
    teams: dict[str, int] = {}
    # The code in the notice of its begin, which the notice of its end repeats even if the cause has changed since. It
    # is None for an incident that was already over when the service first saw it.
    announced_as: FindingCode | None = None
    announced_phases: tuple[float, ...] = ()  # the `since` of each phase that has had a notice, except the first phase
    # Whether it was already over when the service first saw it, and still needs the notice on missed incidents. An
    # incident that ended before the operator's first stored report gets no such notice.
    awaits_summary: bool = False
    is_fixed: bool = False  # whether it is final: it is over and has a cause, so later analyses no longer change it
    announced_harms: dict[str, int] = {}  # the number of harmed objects in its last notice, by kind of harm
    announced_at: float = 0.0  # the time of its last notice

    @property
    def ending(self) -> Ending:
        """Whether the incident is ongoing, was seen to end, or has ended while there was no data."""
        if self.incident.until is None:
            return Ending.ONGOING
        return Ending.OVER if self.is_end_observed else Ending.NOT_OBSERVED

    @property
    def quote(self) -> str:
        """The message to quote with the incident; "" if there is none.

        That is the message which states the incident's cause. Without such a message, it is the error of the late
        requests, if most of them had an error. In an incident with several phases, this error is only quoted if the
        leading phase is one of failing writes. Otherwise a past error would seem to explain the queue that followed it.
        """
        if self.explanation.quote:
            return self.explanation.quote
        has_several_phases = len(self.incident.list_phases()) > 1
        if has_several_phases and self.incident.leading_phase.kind is not PhaseKind.FAILING_WRITES:
            return ""
        return self.incident.quote

    def with_incident(self, incident: Incident) -> "RecordedIncident":
        """Return a copy that has this version of the incident, and the explanation of that version's leading phase."""
        phase = incident.leading_phase
        explanation = Explanation(
            finding=phase.finding, quote=phase.quote, next_step=phase.next_step, command=phase.command
        )
        return msgspec.structs.replace(self, incident=incident, explanation=explanation)

    def with_phase(self) -> "RecordedIncident":
        """Convert an incident that an earlier release has stored with a cause but without phases.

        The result has a single phase, which carries the stored explanation. An incident that already has phases, or has
        no cause, is returned as it is.
        """
        if self.incident.phases or self.incident.cause is None:
            return self
        phase = msgspec.structs.replace(self.incident.leading_phase, **msgspec.structs.asdict(self.explanation))
        return self.with_incident(self.incident.with_phases((phase,)))

    def take_phases(self, reported: Incident) -> "RecordedIncident":
        """Return a copy with the phases that an analysis has found for this incident. The times and figures stay.

        An analysis that knows less than the record changes nothing. That is so if its phases end before the last
        recorded phase begins, or if it has found no cause at all while the record has a cause.

        The outlook (when the backlog will be gone) depends on the present phase. So the analysis's outlook is taken if
        its present phase is new to the record. Otherwise the recorded outlook stays, which each reading renews. An
        incident that is over has no outlook in either case. A recovery holds unless a request has been late since.
        """
        recorded = self.incident
        reported_phases = reported.list_phases()
        last_recorded_phase = recorded.list_phases()[-1]
        is_outdated = reported_phases[-1].until < last_recorded_phase.since
        would_lose_cause = recorded.cause is not None and all(phase.cause is None for phase in reported_phases)
        if is_outdated or would_lose_cause:
            return self
        is_new_phase = not recorded.phases or reported_phases[-1].since != last_recorded_phase.since
        outlook = reported.outlook if is_new_phase else recorded.outlook
        is_recovering = reported.is_recovering and recorded.last_late <= reported.last_late
        judged = msgspec.structs.replace(recorded, outlook=outlook, is_recovering=is_recovering)
        return self.with_incident(judged.with_phases(reported_phases))

    def finalise_if_explained(self) -> "RecordedIncident":
        """Return a copy that is marked as final (`is_fixed`) if the incident is over and has a cause, and else is not.

        Later analyses do not change a final incident.
        """
        is_over_and_explained = self.incident.until is not None and self.incident.cause is not None
        return msgspec.structs.replace(self, is_fixed=is_over_and_explained)


class DelayChart(msgspec.Struct, frozen=True, kw_only=True):
    """The operator delay in equal intervals; interval i lies between bounds i and i + 1.

    The median, the 95th percentile and the longest delay of an interval are about the requests whose wait ended in it,
    and those that still waited at its end. Metrics show no single requests. An interval from metrics therefore has only
    a range, from ``low_seconds`` to ``high_seconds``, for the worst moment in it.

    An interval may have None for all its values. Within ``gaps``, that means that the operator was not observed.
    Elsewhere it means that there was no request.
    """

    bounds: tuple[float, ...]
    median_seconds: tuple[float | None, ...]
    p95_seconds: tuple[float | None, ...]
    longest_seconds: tuple[float | None, ...]
    low_seconds: tuple[float | None, ...]
    high_seconds: tuple[float | None, ...]
    gaps: tuple[Window, ...]


class DelayHistory(NamedTuple):
    """The operator delay of a time range, as a chart and in total."""

    chart: DelayChart
    # The share of requests in time. Without any request, it is the share of the time in which, by the metrics, a
    # request would have been in time. It is None if the counted part of the range has neither requests nor metrics.
    delay: Delay | None
    p95_seconds: float | None  # the 95th percentile of the requests' delays; None without requests
    objective_since: float | None = None
    """The time from which ``delay`` and ``p95_seconds`` count, if the objective was changed in the range; else None.

    This is the end of the last interval that the earlier objective has judged, and not the time of the change itself.
    On an idle platform it may be hours before the change. While that interval still lasts, the time is in the future.
    """


class IncidentDetails(msgspec.Struct, frozen=True, kw_only=True):
    """The requests and charts of an incident, which are large and are therefore stored apart from the incident.

    All fields are empty for an incident of an earlier release that did not keep them.
    """

    requests: tuple[Request, ...] = ()  # up to 500 late requests that waited longest, longest first; none from metrics
    # Stored as None while the incident lasts. The store then draws the chart anew whenever it is asked for the details.
    delay: DelayChart | None = None
    timeline: Timeline | None = None  # the length of the queue, the busy workers and their limit
    harms: tuple[Harm, ...] = ()  # the objects that the delay has harmed, such as failed jobs


class DeliveryState(enum.StrEnum):
    """What has become of a notice for one receiver."""

    PENDING = "pending"
    DELIVERED = "delivered"
    # Given up, because the receiver refused it for good, or because it was not delivered within a day.
    DROPPED = "dropped"


class Delivery(NamedTuple):
    """The delivery of one notice to one receiver. ``time`` is when the delivery got its present ``state``."""

    receiver: str
    kind: str
    time: float
    state: DeliveryState
