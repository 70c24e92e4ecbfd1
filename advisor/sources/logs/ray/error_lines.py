"""Finds the one to three lines of a log that state its error.

Ray's wording is that of ray-project/ray 2.9 to 2.61: python/ray/scripts/scripts.py, python/ray/exceptions.py,
python/ray/dashboard/modules/job, src/ray/util/logging.h and src/ray/raylet.
"""

import re
from collections.abc import Callable, Sequence
from functools import lru_cache
from itertools import takewhile
from typing import Final

from advisor.knowledge.ray_errors import ANY_KNOWN, DISTINCT
from advisor.sources.logs.ray.log_lines import MAX_QUOTED_CHARACTERS, LogLine, parse_lines, quote_line
from advisor.sources.text.masking import mask_secrets

MAX_QUOTED_LINES: Final = 3
_MAX_CHARACTERS_OF_THREE: Final = 230
_MAX_MESSAGE_LINES: Final = 64
"""Ray adds up to 50 lines of pip's output to an exception."""
_DETAIL_LINES: Final = 15
_NEAR_LINES: Final = 150
"""A native stack and a traceback fit between a failed check and the exception that it causes."""
_RECOVERY: Final = re.compile(
    r"Ray runtime started\.|GCS is ready\.|The Ray head is ready\.|Connected to Ray cluster|"
    r"Job '[^']*' (?:succeeded|submitted successfully)"
)
_NATIVE_ERROR: Final = re.compile(
    r"Check failed: |^what\(\): |Could not establish connection to Redis|Failed to connect to Redis|"
    r"Redis connection failed|Failed to connect to GCS within|Unable to connect to GCS|The raylet exited immediately|"
    r"has been marked dead because|mistakenly been marked as dead|GCS is not backed by a DB|"
    r"Timed out while waiting for GCS|have not registered with GCS|Failed to get cluster ID from GCS|"
    r"Failed to start the grpc server|^<jemalloc>: Unsupported|^Fatal Python error: |^\*\*\* SIG(?:SEGV|BUS|FPE) "
)
_NO_DASHBOARD: Final = re.compile(
    r"Failed to start the dashboard|Ray dashboard dependencies failed|--include-dashboard is not supported"
)
"""Ray starts nevertheless, but takes no jobs."""
_CHECK_PREAMBLE: Final = re.compile(r"An unexpected system state has occurred\..{0,250}?(?=Check failed: )")
_EXCEPTION: Final = re.compile(r"(?:\w+\.){0,12}(?:_?[A-Z]\w*Error|(?:[A-Z]\w*)?Exception)(?:\(\w+\))?(?::|$)")
_ANY_CLASS: Final = re.compile(r"(?:\w+\.){0,12}(?!\w*Warning\b)[A-Za-z_]\w*(?:: |$)")
FRAME: Final = re.compile(r'File "[^"]*", line \d+')
_JOINT: Final = re.compile(r"During handling of the above exception|The above exception was the direct cause")
_STACK: Final = re.compile(rf"{FRAME.pattern}|Traceback \(most recent|{_JOINT.pattern}")
_STATED_ERROR: Final = re.compile(
    # click, and Ray's own checks of its options
    r"Error: (?:No such (?:option|command)|Invalid value|Got unexpected extra|Missing (?:option|argument)|Option '|"
    r"Token authentication|No authentication token)|`.{1,300}` is not a valid (?:JSON )?string|"
    r"Token authentication is enabled (?:but|on this)|"
    # a shell that runs a script, and the kernel
    r"(?:/[\w/]+/)?(?:ba|da)?sh: (?:-c: )?(?:line )?\d+: (?!ulimit|warning)|/\S+: line \d+: (?!ulimit|warning)|"
    r"exec /\S+: |\S*python[\d.]*: (?:can't open file|No module named)|"
    # pip, uv and conda
    r"ERROR: (?:Could not|No matching|Cannot install|Invalid requirement|Failed (?:building|to build))|"
    r"\W{1,2} No solution found when resolving|"
    # the job manager
    r"(?:Status message: )?(?:Unexpected error occurred: |runtime_env setup failed|Job supervisor actor |"
    r"Failed to start supervisor actor|Job failed due to an application error: )|"
    r"A worker died or was killed|"
    r"The actor died unexpectedly|Task was killed due to the node running low|.{0,40}killed due to memory pressure"
)
_EXIT: Final = re.compile(
    r"Some Ray subprocesses exited unexpectedly|(?:Status message: )?Job entrypoint command failed"
)
_DETAIL: Final = re.compile(
    r"The actor is dead because|The actor died because|Worker exit type: |status = StatusCode|details = |"
    r"\w+ \[exit code=|Memory on the node|ERROR: "
)
_VERSION: Final = re.compile(r"(?:Ray|Python): \d|This process on .{0,80} was started with:")
_NETWORK_ERROR: Final = re.compile(r"WARNING: Retrying .*? after connection broken by '?(.*)")
_ADDRESSED: Final = re.compile(r"\bat (?:address:? )?\S+:\d{2,5}\b")
_WEAK_ERROR: Final = re.compile(r"(?i:error|fatal|panic)\b|.{0,200}(?:Permission denied|No such file|not found$)")
_NO_ERROR: Final = re.compile(
    r"\W*$|Remaining processes will be killed|----- (?:BEGIN|END)|.{0,40}ulimit: |Error: No available node types|"
    r"Failed to establish connection to the (?:event\+)?metrics exporter|Error should be written to|Valid values look|"
    r"Other threads are currently calling into gRPC"
)
_IGNORED_TRACEBACK: Final = re.compile(r"Exception ignored |Error in atexit")


def find_error(lines: Sequence[LogLine], *, has_failed: bool = False) -> list[LogLine]:
    """Return the lines that state the last error, masked and cut; none if Ray has recovered from it.

    If the container ``has_failed``, any last line that calls itself an error will do.
    """
    errors = _find_last_error(lines, has_failed=has_failed)
    start = None if errors else _find_last(lines, lambda index: bool(_NO_DASHBOARD.match(lines[index].text)))
    if start is None:
        return errors
    following = takewhile(lambda line: not _RECOVERY.search(line.text), lines[start + 1 :])
    first = lines[start]._replace(text=quote_line(lines[start].text))
    return [first, *_find_last_error(list(following), has_failed=False)][:MAX_QUOTED_LINES]


def list_open_lines(lines: Sequence[LogLine]) -> list[LogLine]:
    """Return the lines that may state an error from which Ray has not recovered."""
    recovered = _find_last(lines, lambda index: bool(_RECOVERY.search(lines[index].text)))
    lines = [line._replace(text=line.text.strip()) for line in lines[0 if recovered is None else recovered + 1 :]]
    return _drop_ignored([line for line in lines if not _NO_ERROR.match(line.text)])


def _find_last_error(lines: Sequence[LogLine], *, has_failed: bool) -> list[LogLine]:
    lines = list_open_lines(lines)
    native = _find_last(lines, lambda index: lines[index].level == "C" or bool(_NATIVE_ERROR.search(lines[index].text)))
    stated = _find_last(lines, lambda index: _is_stated_error(lines, index))
    ended = _find_last(lines, lambda index: bool(_EXIT.match(lines[index].text)))
    causes = [index for index in (native, stated) if index is not None]
    found = [index for index in causes if max(causes) - index <= _NEAR_LINES]
    if stated in found and (cause := _find_known_cause(lines, stated)) is not None:
        found.append(cause)
    if ended is not None and (not found or "subprocesses" in lines[ended].text):
        found.append(ended)
    if not found:
        weak = _find_last(lines, lambda index: _is_known_failure(lines[index]))
        if weak is None and has_failed:
            weak = _find_last(lines, lambda index: _calls_itself_error(lines[index]))
        found = [] if weak is None else [weak]
    quoted = {
        quote_line(_CHECK_PREAMBLE.sub("", line.text)): line
        for index in sorted(set(found))
        for line in _complete(lines, index)
    }
    limit = MAX_QUOTED_CHARACTERS if len(quoted) < MAX_QUOTED_LINES else _MAX_CHARACTERS_OF_THREE
    return [line._replace(text=quote_line(text, limit)) for text, line in quoted.items()][:MAX_QUOTED_LINES]


@lru_cache(maxsize=64)
def shorten_message(message: str) -> str:
    """Return a status message of Ray without its logs and tracebacks: its first line, and those of the error."""
    message = mask_secrets(message)
    texts = message.rstrip().splitlines()
    if len(texts) <= MAX_QUOTED_LINES:
        return message
    lines = parse_lines(texts[:1] + texts[1:][-_MAX_MESSAGE_LINES:])
    first = quote_line(lines[0].text)
    errors = find_error(lines[1:], has_failed=True)
    rest = [line.text for line in errors] or [quote_line(line.text) for line in lines[1:] if line.text.strip()]
    return "\n".join(dict.fromkeys((first, *(rest if errors else rest[1 - MAX_QUOTED_LINES :]))))


def _find_last(lines: Sequence[LogLine], is_wanted: Callable[[int], bool]) -> int | None:
    return next(filter(is_wanted, reversed(range(len(lines)))), None)


def _find_known_cause(lines: Sequence[LogLine], last: int) -> int | None:
    """Return the known exception from which Python has chained an unknown last one."""
    is_joined = False
    for index in range(last, max(-1, last - _NEAR_LINES), -1):
        if _JOINT.match(lines[index].text):
            is_joined = True
        elif _is_stated_error(lines, index):
            if not is_joined and index != last:
                break
            if ANY_KNOWN.search(lines[index].text):
                return index
            is_joined = False
    return None


def _drop_ignored(lines: Sequence[LogLine]) -> list[LogLine]:
    """Leave out the tracebacks that Python prints and ignores, mostly while it exits."""
    kept, is_ignored = [], False
    for line in lines:
        is_ignored = bool(_IGNORED_TRACEBACK.match(line.text)) or (is_ignored and not line.level)
        if not is_ignored:
            kept.append(line)
        is_ignored = is_ignored and not _EXCEPTION.match(line.text)
    return kept


def _is_known_failure(line: LogLine) -> bool:
    """Whether Ray logs a known failure as a warning or an error, without an exception."""
    return line.level in ("W", "E") and DISTINCT.search(line.text) is not None


def _calls_itself_error(line: LogLine) -> bool:
    return line.level == "E" or _WEAK_ERROR.match(line.text) is not None


def _is_start(text: str) -> bool:
    return bool(_EXCEPTION.match(text) or _STATED_ERROR.match(text))


def _is_stated_error(lines: Sequence[LogLine], index: int) -> bool:
    text = lines[index].text
    if _is_start(text):
        return True
    if "Worker exit type: SYSTEM_ERROR" in text:  # unless it completes an earlier line
        return not any(_is_start(line.text) for line in lines[max(0, index - _DETAIL_LINES) : index])
    # An exception of any name follows the statement that raised it.
    raised = re.match(r"raise (?:\w+\.)*(\w+)", lines[index - 1].text) if index else None
    is_after_frame = index > 1 and FRAME.match(lines[index - 2].text) is not None
    name = text.partition(":")[0]
    is_named = raised is not None and name.endswith(raised[1])
    return _ANY_CLASS.match(text) is not None and (is_named or (is_after_frame and "." in name and ": " in text))


def _complete(lines: Sequence[LogLine], index: int) -> list[LogLine]:
    """Return a line with those around it that it needs."""
    line, following = lines[index], lines[index + 1 : index + 1 + _DETAIL_LINES]
    if "Version mismatch" in line.text:
        versions = (other.text for other in following[:5] if _VERSION.match(other.text))
        return [line._replace(text=" ".join((line.text, *versions)))]
    if line.text.startswith("ERROR: "):  # pip's last line is the same for a wrong name and an unreachable index
        before = lines[max(0, index - 3) : index]
        causes = [other._replace(text=match[1]) for other in before if (match := _NETWORK_ERROR.match(other.text))]
        return [*causes[-1:], line]
    if _NATIVE_ERROR.search(line.text) and not _ADDRESSED.search(line.text):
        # Ray gives up on a connection a few lines after it has logged where it went.
        known = (other for other in lines[max(0, index - 3) : index] if ANY_KNOWN.search(other.text))
        if attempts := [other for other in known if _ADDRESSED.search(other.text)]:
            return [attempts[-1], line]
    details = [other for other in following if _DETAIL.match(other.text)][:2]
    if _EXIT.match(line.text):
        return [line._replace(text=" ".join(other.text for other in (line, *details)))]
    is_open = line.text.endswith(":") and not details and "Traceback" not in line.text
    return [
        line,
        *(other for other in following[:is_open] if not other.level and not _STACK.match(other.text)),
        *details,
    ]
