"""Builds the phases of an incident, with short names for their causes."""

from advisor.model.finding import FindingCode
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.reason import ReasonKind

BUSY, SLOW, CPU = FindingCode.WORKERS_SATURATED, FindingCode.API_SERVER_SLOW, FindingCode.CPU_LIMITED
RETRIES, FAILS, MEMORY = FindingCode.ERROR_RETRIES, FindingCode.OPERATOR_FAILS, FindingCode.MEMORY_LIMITED
WEBHOOK = {"reason": "the webhook fails", "reason_kind": ReasonKind.WEBHOOK_UNREACHABLE}
SERVER = {"reason": "the server fails", "reason_kind": ReasonKind.API_UNREACHABLE}
_KINDS = {RETRIES: PhaseKind.FAILING_WRITES, FAILS: PhaseKind.DOWN, MEMORY: PhaseKind.DOWN}


def phase(since, until, cause, **values):
    """Build a phase whose kind follows from its cause."""
    values = {"kind": _KINDS.get(cause, PhaseKind.QUEUE), **values}
    return IncidentPhase(since=since, until=until, cause=cause, **values)
