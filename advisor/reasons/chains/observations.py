"""What else was read about a link whose cause is not stated: its log, its Warning Events and its spec."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import SpecCheck, Statement, StatementSource
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.component import EMPTY_LOG, LOG_WITHOUT_ERROR, Stage
from advisor.reasons.holds import Hold
from advisor.reasons.matching import match_statement

_MAX_EVENTS: Final = 3
_EFFECTS: Final = (Stage.PROBE_KILL, Stage.EXIT, Stage.LIVENESS, Stage.SIGNAL, Stage.READINESS)
"""Stages at which the kubelet states that a program fails, but not why."""
_REPEATED_BY_STATE: Final = ("BackOff", "Failed")
"""Reasons of the kubelet's Events that only repeat a container's state."""
_PLACE_BY_REMARK: Final[dict[str, str]] = {
    RayReason.EMPTY_LOG: EMPTY_LOG,
    RayReason.LAST_LINE: LOG_WITHOUT_ERROR,
    RayReason.REPEATED_LINE: LOG_WITHOUT_ERROR,
}


def leaves_cause_open(hold: Hold | None) -> bool:
    """Whether a hold is missing, is only a symptom, or quotes an error that has no known meaning."""
    if hold is None:
        return True
    match = hold.match
    is_unknown_error = hold.statement.source is StatementSource.CONTAINER_LOG and not match.pattern.meaning
    return match.is_symptom or match.is_vague or match.stage in _EFFECTS or is_unknown_error


def list_log_remarks(statements: Iterable[Statement]) -> list[Statement]:
    """Return what was noted about the logs that were read and have no error."""
    logs = (statement for statement in statements if statement.source is StatementSource.CONTAINER_LOG)
    return [statement for statement in logs if statement.reason in _PLACE_BY_REMARK]


def get_log_place(statements: Iterable[Statement], hold: Hold) -> str:
    """Return the key of the wording for a hold whose container's log has no error; "" if that was not read."""
    own = (remark for remark in list_log_remarks(statements) if hold.container in ("", remark.about or hold.container))
    return next((_PLACE_BY_REMARK[remark.reason] for remark in own), "")


def is_unjudged_event(statement: Statement) -> bool:
    """Whether it is an Event that is unknown, or harmless by itself."""
    if statement.source is not StatementSource.EVENT:
        return False
    match = match_statement(statement)
    return match is None or not match.is_known


def list_unjudged_warnings(snapshot: Snapshot, top: ObjectChange) -> Iterator[Statement]:
    """Yield such Events of a Ray object and its RayCluster, which no link would show."""
    for owner in filter(None, (top, snapshot.get_cluster(top))):
        yield from (event for event in owner.statements if is_unjudged_event(event) and not event.subject)


def list_observations(statements: Sequence[Statement], hold: Hold | None) -> Iterator[str]:
    """Yield the statements that the hold does not quote, each as a line."""
    yield from (remark.message for remark in list_log_remarks(statements))
    for event in list_other_warnings(statements, hold):
        yield f"Warning Event {' '.join(event.text.split())}"
    settings = [statement.message for statement in statements if statement.reason == SpecCheck.SETTING]
    if settings:
        yield f"its spec sets {'; '.join(dict.fromkeys(settings))}"


def list_other_warnings(statements: Sequence[Statement], hold: Hold | None) -> list[Statement]:
    """Return the latest Warning Event of each reason, apart from those that say what the hold says."""
    latest: dict[str, Statement] = {}
    for event in sorted(statements, key=lambda statement: -(statement.at or 0.0)):
        if event.source is not StatementSource.EVENT or event.is_normal or event.reason in _REPEATED_BY_STATE:
            continue
        if hold is None or not _is_covered(event, hold):
            latest.setdefault(event.reason, event)
    return list(latest.values())[:_MAX_EVENTS]


def _is_covered(event: Statement, hold: Hold) -> bool:
    """Whether a hold quotes an Event, or implies it as a failed liveness probe implies a failed readiness probe."""
    match = match_statement(event)
    is_implied = match is not None and match.is_known and match.is_symptom and match.kind is hold.match.kind
    return is_implied or event.message in hold.statement.message
