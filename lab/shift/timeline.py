"""What happened in a shift and what each channel said, by minute."""

from collections.abc import Iterable, Iterator

from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.truth import TrueIncident, Truth

_Line = tuple[float, str, str]


def format_timeline(shift: Shift, truth: Truth, statements: Iterable[Said]) -> Iterator[str]:
    for time, who, text in sorted((*_list_facts(shift, truth), *_list_statements(statements))):
        yield f"{(time - shift.start) / 60:5.1f} {who:12} {text}"


def _list_facts(shift: Shift, truth: Truth) -> Iterator[_Line]:
    for happening in shift.happenings:
        seconds = happening.until - happening.since
        yield happening.since, "DRIVER", f"{happening.name}, for {seconds:.0f} s" if seconds else happening.name
    for problem in shift.problems:
        yield shift.end, "DRIVER", problem
    for incident in truth.incidents:
        victims = "; ".join(_describe_victims(incident, truth))
        yield (
            incident.since,
            "TRUTH",
            f"an incident begins: {victims}; right is {' or '.join(incident.causes) or 'unknown'}",
        )
        for phase in incident.phases[1:]:
            yield phase.since, "TRUTH", f"a phase begins: {' and '.join(phase.causes)}"
        yield incident.until, "TRUTH", "the incident ends"
    for request in truth.requests:
        longest = max(request.turns, key=lambda turn: turn.until - turn.since)
        if request.is_late and not any(one.since <= longest.since <= one.until for one in truth.incidents):
            yield longest.since, "TRUTH", f"{request.subject} waits {request.delay_seconds:.0f} s, in no incident"


def _describe_victims(incident: TrueIncident, truth: Truth) -> Iterator[str]:
    if incident.late_count:
        yield f"{incident.late_count} late requests, with a median delay of {incident.delay_seconds:.0f} s"
    ends = (end for end in truth.job_ends if incident.since <= end.kuberay_ended_at <= incident.until)
    if failed_count := sum(end.is_failed_wrongly for end in ends):
        yield f"{failed_count} jobs succeed in Ray, and KubeRay fails them"
    if starved := {one.subject for one in truth.starved if incident.since <= one.since <= incident.until}:
        yield f"{len(starved)} running objects starve"


def _list_statements(statements: Iterable[Said]) -> Iterator[_Line]:
    """Yield notices, pages, and each state that differs from the one before."""
    states: dict[str, str] = {}
    for said in statements:
        body = said.body
        if said.channel == "notice":
            yield said.time, said.source, f"NOTICE {body['kind']} {body['code']} to {body['owner']}: {body['summary']}"
        elif said.channel == "page":
            alerts = ", ".join(f"{alert['labels']['alertname']} {alert['status']}" for alert in body["alerts"])
            yield said.time, said.source, f"to {body['receiver']}: {alerts}"
        elif said.channel == "state":
            text = f"{body['platform_state']}: {body['failure'] or body['headline']}"
            if states.get(said.source) != text:
                states[said.source] = text
                yield said.time, said.source, text
