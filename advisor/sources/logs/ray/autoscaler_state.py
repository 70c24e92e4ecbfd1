"""What `ray status`, the autoscaler's log and a driver's output state about a scale-up.

The wording is that of ray-project/ray 2.9 to 2.61, python/ray/autoscaler. Version 1: _private/{autoscaler,util}.py and
_private/kuberay/node_provider.py. Version 2: v2/{event_logger,monitor,utils}.py and v2/instance_manager.
"""

import math
import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from advisor.model.inputs.ray_state import RayReason
from advisor.model.reason import Statement, StatementSource
from advisor.sources.logs.ray.error_lines import find_error
from advisor.sources.logs.ray.log_lines import LogLine, quote_line

_MAX_LISTED: Final = 8
_CURRENT_SECONDS: Final = 75.0
"""Version 1 repeats its events every 30 s; the other messages come in every round of 5 s."""
_ROUNDS_SECONDS: Final = 15.0
_CURRENT_LINES: Final = 200
_STATUS_START: Final = re.compile(r"=+ Autoscaler status: |Node status$")
_HEADING: Final = re.compile(r"(?:[A-Z][\w ]{2,24}):$|Resources$")
_DEMAND: Final = re.compile(r"\{.*: \d+\+ pending (?:tasks/actors|placement groups)")
_USAGE: Final = re.compile(r"[\d.]+(?:[KMGT]?i?B)?/[\d.]+(?: ?[KMGT]?i?B)? \S+(?: \([^()]* reserved [^()]*\))?")
_JOB_END: Final = re.compile(r"Job '[^']+' (?:succeeded|failed|was stopped)$")
_PENDING: Final = re.compile(r"[\w.-]+, \d+ launching|[\w .:-]{1,80}: [\w.-]+, \S")
_NODES: Final = re.compile(r"\d+ [\w.-]+$")
_NODE: Final = re.compile(r"Node: \S+ \((?!head-?group\))([\w.-]+)\)")
_IDLE_TIME: Final = re.compile(r"Idle: (\d{1,15}) ms")
_REPEATED: Final = {
    RayReason.UNFULFILLED: re.compile(
        r"No available node types can fulfill.*?(?=\. Add suitable|$)|"
        r"The autoscaler could not find a node type to satisfy the request.*?(?=\. Please specify|$)|"
        r"The following resource request cannot be scheduled right now.*?(?=\. This is likely|$)"
    ),
    RayReason.DEMAND: re.compile(
        r"Resources required for each replica: .*?(?=\. Use `|$)|cannot be scheduled right now\. It requires \{.*?\}|"
        r"There are tasks with infeasible resource requests|Waiting for creating a placement group of specs.*"
    ),
    RayReason.AT_MAXIMUM: re.compile(r"Autoscaler attempted to create more than maxReplicas pods of type.*"),
    RayReason.STUCK: re.compile(r"Instance \S+ is stuck in \w+ for [\d.]+ seconds"),
    RayReason.REMOVAL: re.compile(r"Waiting for operator to remove worker .*|There are workers to be deleted from.*"),
}
"""Messages that Ray repeats for as long as they hold."""
_FAILED_ROUND: Final = re.compile(
    r"No autoscaling state to report|StandardAutoscaler: Error (?:during autoscaling|parsing config)|"
    r"Error in monitor loop|Monitor: Execution exception|Error (?:launching|terminating) nodes|"
    r"The autoscaler failed with"
)
_ROUND_TRACEBACK: Final = re.compile(r"Invalid status transition from|File \".*, in update_autoscaling_state$")
"""Shows a failed round if the log's own line about it is missing."""
_IDLE_REMOVAL: Final = re.compile(r"StandardAutoscaler: Terminating the node with id .*\(idle\)")
_INSTANCE: Final = re.compile(r"(?:New|Update) instance (?:(\w+)->)?(\w+) \(id=([\w-]+), type=([\w.-]*)[^)]*\):? ?(.*)")
_JOIN_TIMEOUT: Final = re.compile(r"timeout=\d+s at status ALLOCATED")
_REQUEST: Final = re.compile(r"Adding \d+ node\(s\) of type [\w.-]+|StandardAutoscaler: Queue \d+ new nodes for launch")
_WAITING_STATES: Final = {
    RayReason.NO_POD: ("QUEUED", "REQUESTED"),
    RayReason.UNJOINED: ("ALLOCATED", "ALLOCATION_TIMEOUT"),
}


def list_autoscaler_statements(lines: Sequence[LogLine], now: float | None = None) -> list[Statement]:
    """Return what holds at the end of the lines, or at the Unix time ``now`` if they have the kubelet's times."""
    lines = [line._replace(text=line.text.strip()) for line in lines]
    end = now or max((line.time or 0.0 for line in lines), default=0.0)
    # An autoscaler that hangs has an old status at the end of its log.
    statements = [
        stated for stated in _list_status(lines) if now is None or now - (stated.at or now) <= _CURRENT_SECONDS
    ]
    reasons = {statement.reason for statement in statements}
    is_satisfied = RayReason.STATUS in reasons and RayReason.DEMAND not in reasons
    satisfied_at = max(_find_status(lines), default=0) if is_satisfied else 0
    for reason, pattern in _REPEATED.items():
        first = 0 if reason is RayReason.REMOVAL else satisfied_at
        matches = ((index, pattern.search(line.text)) for index, line in enumerate(lines[first:], first))
        found = [(index, match[0]) for index, match in matches if match and reason not in reasons]
        run = _keep_last_run(lines, [index for index, _ in found], end)
        if run and not (reason is RayReason.REMOVAL and _has_gone_on(lines, run)):
            current = [text for index, text in found if index >= run[0] and _is_current(lines, index, end)]
            statements.append(_make_statement(reason, current[::-1], lines[run[0]], lines[run[-1]], len(run)))
    ended = [line for line in lines if line.level and _JOB_END.match(line.text)][-1:]
    statements += [_make_statement(RayReason.JOB_ENDED, [line.text], line, line) for line in ended]
    return [*statements, *_list_failure(lines, end), *_list_requests(lines)]


def _make_statement(
    reason: RayReason, texts: Sequence[str], first: LogLine, last: LogLine, count: int = 1
) -> Statement:
    message = "\n".join(list(dict.fromkeys(map(quote_line, texts)))[:_MAX_LISTED])
    return Statement(
        source=StatementSource.RAY, reason=reason.value, message=message, since=first.time, at=last.time, count=count
    )


def _is_current(lines: Sequence[LogLine], index: int, end: float) -> bool:
    time = lines[index].time
    return len(lines) - index <= _CURRENT_LINES if time is None else end - time <= _CURRENT_SECONDS


def _keep_last_run(lines: Sequence[LogLine], indexes: Sequence[int], end: float) -> Sequence[int]:
    """Return the last of the lines that follow each other without a pause; none if they have ended."""
    if not indexes or not _is_current(lines, indexes[-1], end):
        return ()
    times = [lines[index].time for index in indexes]
    gaps = (number for number, (a, b) in enumerate(pairwise(times), 1) if a and b and b - a > _CURRENT_SECONDS)
    return indexes[max(gaps, default=0) :]


def _has_gone_on(lines: Sequence[LogLine], run: Sequence[int]) -> bool:
    """Whether the log has had further rounds without a message that comes in each round."""
    before, last, end = lines[run[-2:][0]].time, lines[run[-1]].time, lines[-1].time
    return before is not None and last is not None and (end or last) - last > max(_ROUNDS_SECONDS, 2 * (last - before))


def _find_status(lines: Sequence[LogLine]) -> list[int]:
    """Return where each status begins."""
    starts = [index for index, line in enumerate(lines) if _STATUS_START.match(line.text)]
    return [start for before, start in pairwise((-99, *starts)) if lines[start].text[0] == "=" or start - before > 6]


def _parse_status(lines: Sequence[LogLine]) -> dict[RayReason, list[str]]:
    """Return the lines of one status that matter, by what they state."""
    found: dict[RayReason, list[str]] = {}
    heading = ""
    for line in lines:
        text = line.text
        if text.startswith("Node: "):  # with --verbose, each node's usage follows that of the cluster
            break
        if _HEADING.match(text):
            heading = text
        elif _DEMAND.match(text):
            found.setdefault(RayReason.DEMAND, []).append(text)
        elif text == "(no resource demands)":
            found[RayReason.STATUS] = []
        elif heading == "Pending:" and _PENDING.match(text) and not line.level:
            found.setdefault(RayReason.PENDING_NODE, []).append(text)
        elif heading == "Idle:" and _NODES.match(text) and not re.search(" head-?group$", text):
            found.setdefault(RayReason.IDLE, []).append(text)
        elif heading.endswith("Usage:") and (usage := _USAGE.match(text)):
            found.setdefault(RayReason.USAGE, []).append(usage[0])
    if RayReason.USAGE in found:
        found[RayReason.USAGE] = [", ".join(text for text in found[RayReason.USAGE] if "object_store" not in text)]
    return found | ({RayReason.STATUS: []} if RayReason.DEMAND in found else {})


def _list_status(lines: Sequence[LogLine]) -> Iterator[Statement]:
    """Yield the parts of the last status, each since the first status from which on all have that part."""
    starts = _find_status(lines) or [0]
    blocks = [
        (lines[start], _parse_status(lines[start:stop])) for start, stop in pairwise((*starts, len(lines))) if lines
    ]
    if len(blocks) > 1 and not blocks[-1][1]:  # cut off
        blocks.pop()
    last, parts = blocks[-1] if blocks else (LogLine(""), {})
    for reason, texts in parts.items():
        keys = [
            [text.partition("+ pending")[0].rstrip("0123456789") for text in other.get(reason, ())]
            for _, other in blocks
        ]
        begin = max((number for number, key in enumerate(keys, 1) if texts and keys[-1][0] not in key), default=0)
        yield _make_statement(reason, texts, blocks[begin][0], last)
    group, idle = "", []
    for line in lines[starts[-1] :]:
        if line.text.startswith("Node: "):
            group = node[1] if (node := _NODE.match(line.text)) else ""
        elif group and (time := _IDLE_TIME.match(line.text)):
            idle.append((int(time[1]), f"{group}: {line.text}"))
    if idle:
        yield _make_statement(RayReason.IDLE_TIME, [max(idle)[1]], last, last, len(idle))


def _list_failure(lines: Sequence[LogLine], end: float) -> Iterator[Statement]:
    """Yield the error of an autoscaler whose last rounds have failed, or that has removed workers right after one."""
    failed = [index for index, line in enumerate(lines) if _FAILED_ROUND.match(line.text)]
    failed = failed or [index for index, line in enumerate(lines) if _ROUND_TRACEBACK.search(line.text)][-1:]
    run = _keep_last_run(lines, failed, end)
    if failed and (removals := _list_removals_after(lines, failed[-1])):
        texts = [*_quote_failure(lines, failed[-1]), removals[0].text]
        yield _make_statement(RayReason.REMOVED_AFTER_FAILURE, texts, lines[failed[-1]], removals[-1], len(removals))
    elif run and not _has_gone_on(lines, run):
        texts = _quote_failure(lines, run[-1])
        yield _make_statement(RayReason.ROUND_FAILED, texts, lines[run[0]], lines[run[-1]], len(run))


def _quote_failure(lines: Sequence[LogLine], index: int) -> list[str]:
    errors = find_error(lines[max(0, index - _CURRENT_LINES) :], has_failed=True)
    return [line.text for line in errors or [lines[index]]]


def _list_removals_after(lines: Sequence[LogLine], index: int) -> list[LogLine]:
    """Return the lines about workers that were removed as idle within the default idle time after a line."""
    until = (lines[index].time or -math.inf) + _CURRENT_SECONDS
    return [line for line in lines[index:] if _IDLE_REMOVAL.match(line.text) and (line.time or math.inf) <= until]


def _list_requests(lines: Sequence[LogLine]) -> Iterator[Statement]:
    """Yield the last request for workers, and the requested ones that have not joined; only version 2 logs those."""
    if requests := [line for line in lines if _REQUEST.match(line.text)]:
        # Version 1 repeats its request in each round until the Pod exists.
        firsts = [b for a, b in pairwise(requests) if (b.time or 0.0) - (a.time or 0.0) > _ROUNDS_SECONDS]
        yield _make_statement(RayReason.REQUEST, [requests[-1].text], (requests[0], *firsts)[-1], requests[-1])
    instances: dict[str, tuple[LogLine, LogLine, str, str]] = {}
    timed_out: dict[str, tuple[LogLine, str]] = {}  # by group, until one of its workers joins
    for line in lines:
        if update := _INSTANCE.match(line.text):
            before, state, identity, group, details = update.groups()
            first, _, _, text = instances.get(identity, (line, line, "", ""))
            if "timeout=" not in text or "timeout=" in details or state == "ALLOCATED":
                text = f"instance {f'{before}->' if before else ''}{state} (type={group}): {details}"
            instances[identity] = first, line, state, text
            if _JOIN_TIMEOUT.search(details):
                timed_out[group] = line, text
            elif state == "RAY_RUNNING":
                timed_out.pop(group, None)
    for line, text in list(timed_out.values())[-1:]:
        yield _make_statement(RayReason.JOIN_TIMED_OUT, [text], line, line)
    for reason, states in _WAITING_STATES.items():
        waiting = [entry for entry in instances.values() if entry[2] in states and "type=headgroup" not in entry[3]]
        if waiting:
            yield _make_statement(reason, [waiting[0][3]], waiting[0][0], lines[-1], len(waiting))
