"""Finds Ray's logs and `ray status` among pasted lines."""

import re
from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from advisor.knowledge.ray_errors import ANY_KNOWN, DISTINCT
from advisor.model.inputs.ray_state import AUTOSCALER_CONTAINER, INIT_CONTAINER, USAGE_MARK, RayReason
from advisor.model.reason import Statement, StatementSource
from advisor.sources.logs.ray.autoscaler_state import list_autoscaler_statements
from advisor.sources.logs.ray.error_lines import FRAME, find_error, list_open_lines
from advisor.sources.logs.ray.log_lines import LogLine, parse_lines, quote_line
from advisor.sources.logs.ray.repeated_lines import find_repeated_failure, list_repeated_lines

BLOCK_END: Final = "\f"
"""The line between two blocks of a paste, which may be the logs of different programs."""
MAX_LINES: Final = 5000
_RAY: Final = re.compile(
    r"\b(?:(?i:(?:kube)?ray(?:let|job|cluster|service)?)|GCS|gcs_server|[Aa]utoscaler|JobSupervisor|runtime_env)\b"
    r"|\bray[_:]|dashboard_sdk|RayTaskError|Worker exit|\bpid=\d+(?:, ip=[\d.]+)?\)"
)
_EXCEPTION: Final = re.compile(r"(?<![\w.])(?:\w+\.){0,12}[A-Z]\w*(?:Error|Exception)(?:\(\w+\))?: (?=[^\s#])")
_ESCAPED_TRACEBACK: Final = re.compile(r'\\n\s*(?:Traceback \(most|File \\*")')
_SOURCE_CODE: Final = re.compile(
    r"""\s*(?:(?:raise|except|assert|return|if|elif|import|class|from \S+ import) |[\w.]+\((?:f?["']|$)|f".*"""
    r"""|".*"[,)]$|\w+Error: If the )"""
)
_DENIAL: Final = re.compile(
    r"\b(?:no (?:longer|more)|(?:not|never|n't) (?:see|get|show)\w*|used to|previously|if|unless|instead of|rather than"
    r"|expect\w*|should|would|avoid|prevent|grep|issues/\d+)\b[^.,;]*$|n't (?:see|get)[^.,;]*$",
    re.IGNORECASE,
)
"""Words with which a sentence does not say that the error after them occurs."""
_CONTEXT: Final = (RayReason.USAGE, RayReason.STATUS, RayReason.REQUEST, RayReason.JOB_ENDED)
_FOLLOWED: Final = (RayReason.NO_POD, RayReason.UNJOINED)
_IDLE: Final = (RayReason.IDLE, RayReason.IDLE_TIME)


def list_ray_statements(lines: Sequence[str], container: str = "", *, is_log: bool = False) -> list[Statement]:
    """Return what Ray states at the end of the lines; ``is_log`` if they are known to be a container's log.

    Ray's times have no zone, so ``since`` is in seconds after the statement was last made: 0 or less.
    """
    lines = lines[-MAX_LINES:]
    blocks = [parse_lines(block) for block in _split_blocks(lines)]
    parsed = [line for block in blocks for line in block]
    stated = {statement.reason: statement for statement in list_autoscaler_statements(parsed)}
    _add_usage(stated)
    if RayReason.IDLE in stated:
        stated[RayReason.IDLE] = replace(stated[RayReason.IDLE], message=f"Idle: {stated[RayReason.IDLE].message}")
    # Workers that are idle while work waits do not fit that work.
    omitted = (*_CONTEXT, *(_IDLE if RayReason.DEMAND in stated else ()))
    statements = [_make_relative(statement) for name, statement in stated.items() if name not in omitted]
    own = [line for line in parsed if line.level]
    is_ray = is_log or bool(own) or any(map(_RAY.search, lines))
    if stated.keys().isdisjoint((RayReason.ROUND_FAILED, RayReason.REMOVED_AFTER_FAILURE)):
        errors = list(filter(None, _list_errors(blocks, is_ray=is_ray, has_waits=bool(statements))))
        if message := next(filter(ANY_KNOWN.search, errors), errors[0] if errors else ""):
            reason = RayReason.WAITS_FOR_HEAD.value if container == INIT_CONTAINER else ""
            about = container or (AUTOSCALER_CONTAINER if _ends_in_autoscaler(parsed) else "")
            statements.append(
                Statement(source=StatementSource.CONTAINER_LOG, reason=reason, about=about, message=message)
            )
    shown = [line for line in list_open_lines(parsed) if is_ray and FRAME.match(line.text)] or own
    if not statements and (shown or RayReason.STATUS in stated):
        last = "(no resource demands)" if RayReason.STATUS in stated else _describe_end(shown)
        statements.append(Statement(source=StatementSource.RAY, reason=RayReason.STATUS.value, message=last))
    return statements


def _add_usage(stated: dict[str, Statement]) -> None:
    """Add the demands and the usage of a status to each statement that work waits, since its fix depends on them."""
    if RayReason.USAGE not in stated:
        return
    demands = [stated[RayReason.DEMAND].message] if RayReason.DEMAND in stated else []
    for reason in stated.keys() & {RayReason.DEMAND, RayReason.UNFULFILLED}:
        lines = "\n".join(dict.fromkeys((stated[reason].message, *demands)))
        stated[reason] = replace(stated[reason], message=f"{lines}{USAGE_MARK}{stated[RayReason.USAGE].message}")


def _ends_in_autoscaler(lines: Sequence[LogLine]) -> bool:
    """Whether the last traceback passes through the code with which the autoscaler calls Kubernetes."""
    last_traceback = takewhile(lambda line: "Traceback (most recent" not in line.text, reversed(lines))
    return any("/ray/autoscaler/_private/kuberay/" in line.text for line in last_traceback)


def _describe_end(lines: Sequence[LogLine]) -> str:
    """Return the line that a log keeps repeating, or else its last."""
    repeated = list_repeated_lines(lines)
    return f"{repeated[-1].text} ({repeated[-1].times} times)" if repeated else quote_line(lines[-1].text)


def _split_blocks(lines: Sequence[str]) -> list[list[str]]:
    """Return the lines of each block, with the tracebacks that JSON or YAML has put on one line."""
    blocks: list[list[str]] = [[]]
    for line in lines:
        if line == BLOCK_END:
            blocks.append([])
        elif _ESCAPED_TRACEBACK.search(line):
            blocks[-1] += re.split(r"\\+n", re.sub(r'\\+"', '"', line))
        else:
            blocks[-1].append(line)
    return blocks


def _list_errors(blocks: Sequence[Sequence[LogLine]], *, is_ray: bool, has_waits: bool) -> Iterator[str]:
    """Yield each block's error: as a log states it, as other text quotes it, any of Ray's level, a repeated one."""
    blocks = [[line for line in block if line.level or not _is_hearsay(line.text)] for block in reversed(blocks)]
    stated = [find_error(block) if is_ray else [] for block in blocks]
    yield from ("\n".join(line.text for line in errors) for errors in stated)
    for block in (block for block, errors in zip(blocks, stated, strict=True) if not errors):
        quotes = (_find_quote(line, is_ray=is_ray) for line in reversed(list_open_lines(block)))
        yield max(filter(None, quotes), key=lambda quote: len(quote) if ANY_KNOWN.search(quote) else 0, default="")
    for block in () if has_waits else blocks:
        yield "\n".join(line.text for line in find_error([line for line in block if line.level], has_failed=True))
    yield from map(find_repeated_failure, blocks if is_ray and not has_waits else ())


def _is_hearsay(text: str) -> bool:
    """Whether a line names an error without saying that it occurs."""
    named = _EXCEPTION.search(text) or DISTINCT.search(text)
    return named is not None and bool(_SOURCE_CODE.match(text) or _DENIAL.search(text[: named.start()]))


def _find_quote(line: LogLine, *, is_ray: bool) -> str:
    """Return the error within a line, without the sentence or the prefix around it; "" if it has none."""
    text = line.text
    exception = _EXCEPTION.search(text) if is_ray and not line.level else None
    named = None if line.level in ("D", "I") else exception or DISTINCT.search(text)
    if named is None:
        return ""
    before = text[: named.start()]
    mark = next((mark for mark in '`"' if before.count(mark) % 2), "")
    start = named.start() if exception else before.rfind(mark) + 1 if mark else 0
    end = text.find(mark, named.end()) if mark and before.rfind(mark) + 1 == start else -1
    return quote_line(text[start : end if end > 0 else None].rstrip(" |`"))


def _make_relative(statement: Statement) -> Statement:
    """Count its start from its end. A single line shows no duration, but a request is followed to the log's end."""
    since, at = statement.since, statement.at
    is_timed = since is not None and at is not None and (at > since or statement.reason in _FOLLOWED)
    return replace(statement, since=min(0.0, (since or 0.0) - (at or 0.0)) if is_timed else None, at=None)
