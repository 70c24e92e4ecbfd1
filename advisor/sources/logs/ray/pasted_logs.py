"""Finds Ray's logs and `ray status` among pasted lines."""

import re
from collections.abc import Sequence
from typing import Final

from advisor.model.inputs.ray_state import RayReason
from advisor.model.reason import Statement, StatementSource
from advisor.sources.logs.ray.autoscaler_state import list_autoscaler_statements
from advisor.sources.logs.ray.error_lines import find_error
from advisor.sources.logs.ray.log_lines import parse_lines

_MAX_LINES: Final = 5000
_RAY: Final = re.compile(r"\b(?:[Rr]ay|raylet|GCS|gcs_server|[Aa]utoscaler|JobSupervisor|runtime_env)\b|ray[_:]")


def list_ray_statements(lines: Sequence[str], container: str = "", *, is_log: bool = False) -> list[Statement]:
    """Return what Ray states at the end of the lines; ``is_log`` if they are known to be a container's log.

    The statements have Ray's own times, whose zone is unknown.
    """
    parsed = parse_lines(lines[-_MAX_LINES:])
    statements = list_autoscaler_statements(parsed)
    if any(statement.reason == RayReason.ROUND_FAILED for statement in statements):
        return statements
    is_ray = is_log or any(line.level or _RAY.search(line.text) for line in parsed)
    errors = find_error(parsed) if is_ray else []
    # Among other text only Ray's own prefix shows that a line is an error.
    errors = errors or find_error([line for line in parsed if line.level], has_failed=not statements)
    if errors:
        message, at = "\n".join(line.text for line in errors), errors[-1].time
        source = StatementSource.CONTAINER_LOG
        statements.append(Statement(source=source, about=container, message=message, since=at, at=at))
    return statements
