"""Finds Ray's logs and `ray status` among pasted lines."""

import re
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from advisor.model.inputs.ray_state import INIT_CONTAINER, RayReason
from advisor.model.reason import Statement, StatementSource
from advisor.sources.logs.ray.autoscaler_state import list_autoscaler_statements
from advisor.sources.logs.ray.error_lines import find_error
from advisor.sources.logs.ray.log_lines import parse_lines, quote_line

_MAX_LINES: Final = 5000
_RAY: Final = re.compile(
    r"\b(?:[Rr]ay|raylet|GCS|gcs_server|[Aa]utoscaler|JobSupervisor|runtime_env|dashboard_sdk)\b|\bray[_:]|Worker exit"
)
_CODE: Final = re.compile(r"(?:^|^[^`]* `)((?:\w+\.){0,12}[A-Z]\w*Error: [^`]*[^` ])`(?:[ ,.][^`]*)?$")
"""An exception that is quoted within a sentence."""
_CONTEXT: Final = (RayReason.USAGE, RayReason.STATUS, RayReason.REQUEST, RayReason.JOB_ENDED)
_FOLLOWED: Final = (RayReason.NO_POD, RayReason.UNJOINED)
_IDLE: Final = (RayReason.IDLE, RayReason.IDLE_TIME)


def list_ray_statements(lines: Sequence[str], container: str = "", *, is_log: bool = False) -> list[Statement]:
    """Return what Ray states at the end of the lines; ``is_log`` if they are known to be a container's log.

    Ray's times have no zone, so ``since`` is in seconds after the statement was last made: 0 or less.
    """
    parsed = parse_lines(part for line in lines[-_MAX_LINES:] for part in _CODE.findall(line)[:1] or [line])
    stated = {statement.reason: statement for statement in list_autoscaler_statements(parsed)}
    if RayReason.DEMAND in stated and RayReason.USAGE in stated:
        demand = stated[RayReason.DEMAND]
        stated[RayReason.DEMAND] = replace(
            demand, message=f"{demand.message}\nUsage: {stated[RayReason.USAGE].message}"
        )
    if RayReason.IDLE in stated:
        stated[RayReason.IDLE] = replace(stated[RayReason.IDLE], message=f"Idle: {stated[RayReason.IDLE].message}")
    # Workers that are idle while work waits do not fit that work.
    omitted = (*_CONTEXT, *(_IDLE if RayReason.DEMAND in stated else ()))
    statements = [_make_relative(statement) for name, statement in stated.items() if name not in omitted]
    own = [line for line in parsed if line.level]
    if RayReason.ROUND_FAILED not in stated:
        errors = find_error(parsed) if is_log or own or any(map(_RAY.search, lines[-_MAX_LINES:])) else []
        # Among other text only Ray's own prefix shows that a line is an error.
        if errors := errors or find_error(own, has_failed=not statements):
            message = "\n".join(line.text for line in errors)
            reason = RayReason.WAITS_FOR_HEAD.value if container == INIT_CONTAINER else ""
            statements.append(
                Statement(source=StatementSource.CONTAINER_LOG, reason=reason, about=container, message=message)
            )
    if not statements and (own or RayReason.STATUS in stated):
        last = "(no resource demands)" if RayReason.STATUS in stated else quote_line(own[-1].text)
        statements.append(Statement(source=StatementSource.RAY, reason=RayReason.STATUS.value, message=last))
    return statements


def _make_relative(statement: Statement) -> Statement:
    """Count its start from its end. A single line shows no duration, but a request is followed to the log's end."""
    since, at = statement.since, statement.at
    is_timed = since is not None and at is not None and (at > since or statement.reason in _FOLLOWED)
    return replace(statement, since=min(0.0, (since or 0.0) - (at or 0.0)) if is_timed else None, at=None)
