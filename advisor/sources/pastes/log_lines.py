"""Recognises lines of the operator's log in any release's format, and reads their fields even if they are cut off.

KubeRay wrote zap's console format until 1.0 and JSON since 1.1; client-go wrote klog's format beside it until 1.2.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from advisor.sources.logs.operator_log import decode_fields
from advisor.sources.text.log_time import STAMP

_LEVELS: Final = r"DEBUG|INFO|WARN|ERROR|DPANIC|PANIC|FATAL|LEVEL\(-\d+\)"
_LOGGER: Final = r"setup|klog|KubeAPIWarningLogger|[A-Za-z]+(?:[.-][A-Za-z]+)+"
_CONSOLE: Final = re.compile(
    rf"(?:(?P<stamp>{STAMP}|\d{{4}}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+Z?(?=\s+\w+\s+(?:controller|setup))"
    rf"|\b\d\.\d+e\+09|\b\d{{10}}\.\d+)\s+(?P<level>(?i:{_LEVELS}))"
    rf"|(?<!\S)(?P<bare>{_LEVELS})(?=\s+(?:controller|setup)))\s+(?:(?P<logger>{_LOGGER})\s+)?"
    r"(?:(?:\w+\s+)?[\w./@-]+\.go:\d+\s+)?"  # the caller, if zap is set to add it
)
_FIELDS: Final = re.compile(r'\s+(?=\{")')
_KLOG: Final = re.compile(r"\b([IWEF])(\d{4}) (\d\d:\d\d:\d\d\.\d+)\s+\d+ (?![^\]\s]+\.(?:cc|h):)([^\]\s]+)\] ")
_JSON: Final = re.compile(r'\{\s*\\?"+(?:level|ts)\\?"+\s*:')
_OTHER_KEYS: Final = {
    "msg": ("message", "Message", "M"),
    "level": ("severity", "lvl", "Level", "L", "log.level"),
    "ts": ("time", "timestamp", "@timestamp", "T"),
    "error": ("err", "error.message"),
}
"""What other settings of zap, and slog, logrus and zerolog, call the fields."""
_OTHER_JSON: Final = re.compile(
    r'\{(?!.*"(?:msg|levelname|source_type|apiVersion)")(?=.*"(?:[Ll]evel|severity|lvl|L|log\.level)": ?")'
    r'.*"(?:[Mm]essage|M)": ?"'
)
"""An entry with such keys; Ray's own JSON has levelname or source_type."""
_ENVELOPE: Final = re.compile(r'\s*\[?\{.*"(?:msg|log|line|textPayload|values)\\?"\s*:')
_CLOUD_CONSOLE: Final = re.compile(r"\{(?:.*, )?level: \w+, (?:.*, )?msg: ")
"""Google Cloud's Logs Explorer shows a line with sorted keys and without quotes."""
_CLOUD_KEY: Final = re.compile(
    r"(?:^|, )(error|level|logger|msg|name|namespace|panic|reconcileID|stacktrace|ts|JobDeploymentStatus|Ray[A-Z]\w+): "
)
_LOGFMT: Final = re.compile(r"\blevel=\w+ .*\b(?:msg|message)=")
_PAIR: Final = re.compile(r'(\w+)=(?:"((?:[^"\\]|\\.)*+)"?|(\S+))')
_QUOTED: Final = re.compile(r'"((?:[^"\\]|\\.)*+)"(?= \w+=|$)')
_GO_CRASH: Final = re.compile(rf"\s*(?:{STAMP} (?:stderr F )?)?((?:panic|fatal error): .*)")
_STACK: Final = re.compile(
    r"\s*(?:\S+\.(?:go|s):\d+(?: \+0x\w+.*)?|goroutine \d+ .*|\[signal .*|created by \S+.*|panic[(:].*"
    r"|(?:[\w-]+\.)+[a-z]+/\S+\.[\w(*\[]\S*(?:\(.*\))?(?:\s+/\S+\.go:\d+)?|(?:main|runtime)\.[\w.]+(?:\(.*\))?)\s*"
)
_OTHER_FRAME: Final = re.compile(
    r"(?:/kuberay/(?:kubectl-plugin|apiserver|historyserver)|sigs\.k8s\.io/kueue|volcano\.sh/volcano|/flyteorg/\w+)"
    r"/[\w/]+\.(?:\(\*|[A-Za-z]\w*\()"
)
_MEMBER: Final = re.compile(r'"([\w .]+)"\s*:\s*(?:"((?:[^"\\]|\\.)*+)|(\{[^{}]*\})|([\d.e+]+))')
_THROTTLED: Final = "client-side throttling"
"""Often quoted without the beginning of its line."""
_LOG_WORD: Final = re.compile(r"\{|level|panic|PANIC|fatal|throttling|:\d\d:|\.\d{3}|e\+09|controller|setup")
"""Every form has one of these; a quick test for the many lines that are no entries."""
_KLOG_LEVELS: Final = {"I": "info", "W": "warn", "E": "error", "F": "fatal"}
_MAX_SEARCHED_CHARACTERS: Final = 2000


class KlogTime(NamedTuple):
    """A time without a year, such as ``0829`` and ``12:00:01.123456``."""

    day: str
    clock: str


def is_log_start(line: str) -> bool:
    """Whether a line is, or begins, an entry of the log."""
    head = line[:_MAX_SEARCHED_CHARACTERS]
    if not _LOG_WORD.search(head):
        return False
    if _THROTTLED in head or any(pattern.search(head) for pattern in (_JSON, _CONSOLE, _KLOG, _LOGFMT)):
        return True
    return any(pattern.match(head.strip()) for pattern in (_ENVELOPE, _OTHER_JSON, _CLOUD_CONSOLE, _GO_CRASH))


def is_stack_line(line: str) -> bool:
    """Whether a line belongs to a stack trace of Go."""
    is_new_crash = line.startswith("panic: ")  # a panic that was raised again is indented
    return len(line) <= _MAX_SEARCHED_CHARACTERS and not is_new_crash and _STACK.fullmatch(line) is not None


def is_other_program(text: str) -> bool:
    """Whether the stacks in a text show a program that is often pasted with Ray, and never the operator."""
    return "/ray-operator/controllers" not in text and _OTHER_FRAME.search(text) is not None


def is_unfinished(entry: str) -> bool:
    """Whether an entry ends within its fields."""
    return '{"' in entry and not entry.rstrip().rstrip('",').endswith(("}", "}]"))


def normalise(entry: str) -> bytes:
    """Restore the operator's own format of an entry that was changed by copying."""
    text = entry.strip()
    head = text[:_MAX_SEARCHED_CHARACTERS]
    console, embedded = _CONSOLE.search(head), _JSON.search(head)
    if _OTHER_JSON.match(head):  # or else its stack trace would be taken for lines in an envelope
        return json.dumps(read_fields(text.encode("utf-8", "replace"))).encode()
    if _ENVELOPE.match(head):
        return text.encode("utf-8", "replace")
    if console and not (embedded and embedded.start() < console.start()):
        message, *fields = _FIELDS.split(text[console.end() :], maxsplit=1)
        level = console["level"] or console["bare"]
        text = "\t".join((console["stamp"] or "0", level, console["logger"] or "", message.strip(), *fields))
    elif embedded:
        text = text[embedded.start() :].removesuffix('"')
        text = _unescape(text) if text.startswith('{\\"') else text
    elif _CLOUD_CONSOLE.match(head):
        _, *parts = _CLOUD_KEY.split(text[1:].removesuffix("}"))
        text = json.dumps(dict(zip(parts[-2::-2], parts[::-2], strict=True)))
    elif _LOGFMT.search(head):
        text = json.dumps(dict(_list_pairs(text)))
    return text.encode("utf-8", "replace")


def read_fields(line: bytes) -> dict[str, Any]:
    """Return the fields of a line under zap's names; empty if it is not a log entry."""
    text = line.decode("utf-8", "replace")
    if text.startswith("{"):
        try:
            return rename_fields(decode_fields(line))
        except (ValueError, RecursionError):
            return rename_fields(dict(reversed(list(_list_members(text)))))
    if klog := _KLOG.match(text):
        fields = _read_klog_message(text[klog.end() :])
        return {**fields, "level": _KLOG_LEVELS[klog[1]], "ts": KlogTime(klog[2], klog[3]), "caller": klog[4]}
    crash = _GO_CRASH.match(text)
    return {"level": "fatal", "msg": crash[1]} if crash else {}


def rename_fields(fields: dict[str, Any]) -> dict[str, Any]:
    """Return the fields of an entry, also under zap's usual names."""
    if "msg" in fields and "level" in fields and "ts" in fields:
        return fields
    usual = {name: fields[key] for name, keys in _OTHER_KEYS.items() for key in reversed(keys) if key in fields}
    # klog's JSON has no level; it gives an error the field err, and every other entry the field v.
    is_klog_error = "err" in fields and "v" not in fields
    return ({"level": "error"} if is_klog_error else {}) | usual | fields


def is_entry(fields: dict[str, Any]) -> bool:
    """Whether a document is an entry of a log in Go's formats."""
    return "msg" in fields or _OTHER_JSON.match(json.dumps(dict.fromkeys(map(str, fields), ""))) is not None


def _read_klog_message(text: str) -> dict[str, str]:
    """Return the fields of klog's structured form, ``"message" key="value"``; a plain text is the message."""
    quoted = _QUOTED.match(text)
    return {**dict(_list_pairs(text[quoted.end() :])), "msg": _unescape(quoted[1])} if quoted else {"msg": text}


def _list_pairs(text: str) -> Iterator[tuple[str, str]]:
    return ((key, bare or _unescape(quoted)) for key, quoted, bare in _PAIR.findall(text))


def _list_members(text: str) -> Iterator[tuple[str, Any]]:
    """Yield the texts, numbers and flat objects of damaged JSON."""
    for key, quoted, flat, number in _MEMBER.findall(text):
        yield key, dict(_list_members(flat[1:])) if flat else number or _unescape(quoted)


def _unescape(text: str) -> str:
    try:
        return str(json.loads(f'"{text}"', strict=False))
    except ValueError:
        return text.replace('\\"', '"')
