"""Where a value ends: a word, a quoted text, a collection in brackets, or the entries of a YAML mapping.

The text is often not valid in any syntax, since that is why it is in an error. So nothing here parses, and each reader
only moves forward. A carriage return stands for a line end that was escaped; see `plain_text.make_view`.
"""

import re
from collections.abc import Collection
from typing import Final, NamedTuple

from advisor.sources.text.masking.names import VARIABLE

MASK: Final = "***"
Span = tuple[int, int]
QUOTE: Final = r"""\\{0,15}+["']"""
"""A quote, escaped by up to four levels of JSON."""

_CLOSING: Final = r"""\\{0,15}+["'`](?![^\s,:;.)\]}\\"'])"""
"""The quote that ends a text around the value."""
_WRAPPED_ERROR: Final = r": (?:error|failed|yaml|json)\b"
"""Go appends the cause to a quoted text: KubeRay's "failed to unmarshal RuntimeEnvYAML: %v: %w"."""
_NAME: Final = r"[A-Za-z_][\w.-]{0,99}+"
WORD_END: Final = re.compile(
    rf"\s|{_CLOSING}|[&,](?={_NAME}=)|;(?=[A-Za-z ]{{1,40}}+=)|,(?=(?:{QUOTE})?{_NAME}(?:{QUOTE})?:)"
)
"""Of a value in a command, a query, a connection string or one of Go's structs."""
LINE_END: Final = re.compile(rf"[\r\n]|{_CLOSING}|{_WRAPPED_ERROR}| (?:- )?(?={_NAME}:(?!\S)(?! (?:error|failed)\b))")
"""Of a plain value in YAML, whose lines may have been joined."""
_ITEM_END: Final = re.compile(
    rf"[\r\n]|[\]}})](?![\w$%*+/=@#!^&-])|{_CLOSING}|{_WRAPPED_ERROR}| (?={_NAME}:(?!//))"
    rf"|,(?=[\s\\\"'{{}}]|{_NAME}[:=])"
)
_PUNCTUATION: Final = " \t,;:.)]}"
_MASKED: Final = re.compile(r"\*\*\*(?![^\s,;:.)\]}\\\"'`&])")
_OPENING_QUOTE: Final = re.compile(rf"[bfru]?({QUOTE})")
_QUOTE_OR_END: Final = re.compile(rf"{QUOTE}|\n(?![ \t])")
_GLUED: Final = re.compile(rf"(?:{QUOTE})?\w")
_BLOCK_SCALAR: Final = re.compile(r"[|>][+-]?[ \t]*+[\r\n]++([ \t]++)")
_LINE_BREAK: Final = re.compile(r"[\r\n]++([ \t]*+)")
OPENING: Final = re.compile(
    r"(?:map\[string\]|\[\])[\w.* ]{1,40}+(?:\{\})?\{|(?:map)?\[|(?:&?[\w.]{1,40}+)?\{|dict\(|\("
)
"""A bracket, with the type that Go or Python prints before it."""
_KEY: Final = re.compile(rf"(?:{QUOTE})?({_NAME})(?:{QUOTE})?[ \t]{{0,8}}+(?::(?!//)|=>|=(?![=\r\n]))[ \t]*+")
_VARIABLE_ALONE: Final = re.compile(rf"{VARIABLE}(?:[ \t]++|(?![^\s,\]}})\\\"']))")
_ASSIGNED: Final = re.compile(rf"{_NAME}=(?!=)")
_BETWEEN_ENTRIES: Final = re.compile(rf"(?:{QUOTE}(?=[ \t]*+[\r\n]| {VARIABLE}:))?[\s,]*+")
_COMMENT: Final = re.compile(rf"#[^\r\n]{{0,200}}?(?=[\r\n]| {VARIABLE}:)")
_LIST_MARK: Final = re.compile(r"(?:[-#][ \t]++)?")
_GOES_ON: Final = re.compile(
    rf"""[\r\n]++(?:[ \t]++(?!File "|Traceback |[\w.]{{0,99}}(?:Error|Exception)\b)|(?=[\\"'\]}})]|{VARIABLE}:))"""
)
"""A line end within a collection. One that is never closed must not hide the rest of a log."""
_END_OF_TEXT: Final = re.compile(rf"{_WRAPPED_ERROR}|{QUOTE}(?![^\s,:;)\]}}])|\Z")
REFERENCES: Final = frozenset({"name", "key", "secretname", "fieldpath", "apiversion", "optional", "valuefrom"})
"""Fields of Kubernetes' EnvVar that say which variable it is, and where its value comes from."""
_RUNTIME_ENV_FIELDS: Final = frozenset(
    {"pip", "uv", "conda", "working_dir", "py_modules", "py_executable", "excludes", "config", "container", "image_uri"}
)
"""What stands beside env_vars (ray-project/ray, python/ray/runtime_env/runtime_env.py)."""
_VARIABLE_ENTRY: Final = re.compile(
    rf"(?:{QUOTE})?(?!ERROR\b|WARN(?:ING)?\b|INFO\b|FATAL\b){VARIABLE}(?:{QUOTE})?[:= ]"
)
_REFERENCE: Final = re.compile(r"\w{1,30}Ref:")
"""The next key below valueFrom, where lines were joined."""


class Found(NamedTuple):
    """The parts of a text that are secret, and the position at which reading goes on."""

    spans: list[Span]
    end: int


def read_value(text: str, start: int, plain_end: re.Pattern[str] = WORD_END) -> Found:
    """Read one value, without its quotes; ``plain_end`` finds the end of one that has none."""
    if masked := _MASKED.match(text, start):
        return Found([], masked.end())
    if quote := _OPENING_QUOTE.match(text, start):
        return _read_quoted(text, quote.end(), quote[1])
    if block := _BLOCK_SCALAR.match(text, start):
        return _read_block_scalar(text, block.end(), len(block[1]))
    end = _find_plain_end(plain_end, text, start)
    return Found([(start, start + len(text[start:end].rstrip(_PUNCTUATION)))], end)


def _find_plain_end(pattern: re.Pattern[str], text: str, start: int) -> int:
    """Return the first end, other than a quote that the value itself has opened."""
    for match in pattern.finditer(text, start):
        mark = match[0][-1]
        if mark not in "\"'`" or mark not in text[start : match.start()]:
            return match.start()
        start = match.end()
    return len(text)


def _read_quoted(text: str, start: int, quote: str) -> Found:
    """Read up to the same quote at the same level of escaping, else as far as the text around it goes."""
    for match in _QUOTE_OR_END.finditer(text, start):
        mark = match[0]
        if mark == "\n" or (mark[-1] == quote[-1] and len(mark) < len(quote)):
            return Found([(start, match.start())], match.start())
        # An escaped backslash at the value's end adds twice the quote's length.
        is_same_quote = mark[-1] == quote[-1] and len(mark) % (2 * len(quote)) == len(quote)
        if is_same_quote and not _GLUED.match(text, match.end()):
            return Found([(start, match.end() - len(quote))], match.end())
    return Found([(start, len(text))], len(text))


def _read_block_scalar(text: str, start: int, indent: int) -> Found:
    ends = (line.start() for line in _LINE_BREAK.finditer(text, start) if len(line[1]) < indent)
    end = next(ends, len(text))
    return Found([(start, end)], end)


def read_collection(text: str, start: int, references: Collection[str] = ()) -> Found:
    """Read all values between brackets, as JSON, YAML, Python and Go print them; those of ``references`` stay."""
    spans: list[Span] = []
    position, depth, key = start, 0, ""
    while position < len(text) and (depth or position == start):
        if opening := OPENING.match(text, position):
            position, depth, key = opening.end(), depth + 1, ""
        elif text[position] in "]})":
            position, depth, key = position + 1, depth - 1, ""
        elif line_end := _GOES_ON.match(text, position):
            position = line_end.end()
        elif text[position] in "\r\n" or (not key and _END_OF_TEXT.match(text, position)):
            break
        elif not key and (entry := _match_key(text, position)):
            position, key = entry.end(), entry[1]
        elif text[position] in " \t,:":
            key = "" if text[position] == "," else key
            position += 1
        else:
            value = read_value(text, position, _ITEM_END)
            spans += _select_secrets(text, key, value.spans, references)
            position, key = max(value.end, position + 1), ""
    return Found(spans, position)


def _match_key(text: str, position: int) -> re.Match[str] | None:
    """Match a key; "A=b" within quotes is one value."""
    key = _KEY.match(text, position)
    is_within_quotes = key is not None and (key[0].count('"') + key[0].count("'")) == 1
    return None if is_within_quotes else key


def _select_secrets(text: str, key: str, spans: list[Span], references: Collection[str]) -> list[Span]:
    """Return the secret part of an entry's value; ``key`` is "" for an item of a list."""
    if not key:
        return [_skip_name(text, span) for span in spans]
    return [] if key.lower() in references and not key.isupper() else spans


def _skip_name(text: str, span: Span) -> Span:
    """Leave out the variable's name in an item such as ``A=b``, or Go's ``{A b nil}``."""
    name = _ASSIGNED.match(text, *span) or _VARIABLE_ALONE.match(text, *span)
    is_name = name is not None and (name.end() < span[1] or "_" in name[0])
    return (name.end(), span[1]) if name and is_name else span


class _Entry(NamedTuple):
    """The beginning of an entry in YAML."""

    key: str  # "" if it has none
    start: int  # of its key
    value_start: int
    indent: int | None  # None if it does not begin a line
    is_list_item: bool
    is_variable: bool


def read_entries(text: str, start: int, indent: int, references: Collection[str], *, has_any_names: bool) -> Found:
    """Read the values of a YAML mapping or list whose key is indented by ``indent``, also if its lines were joined.

    Without ``has_any_names``, the first entry must look like a variable, since a sentence may end in "environment:".
    The values of ``references`` stay; a mapping without any is Ray's, in which each key is a variable.
    """
    first = entry = _find_entry(text, _skip(_COMMENT, text, start))
    is_block = first.indent is not None
    is_env_var = entry.key in ("name", "value") and (is_block or entry.is_list_item)
    if not (has_any_names or is_env_var or (entry.is_variable and entry.key)):
        return Found([], start)
    if entry.indent is not None and entry.indent < indent:  # kubectl describe indents only the first line of a message
        indent = 0
    spans: list[Span] = []
    position = start
    while not _END_OF_TEXT.match(text, entry.start):
        if entry.key in _RUNTIME_ENV_FIELDS:
            is_within = entry.indent is not None and entry.indent > indent and entry.indent >= (first.indent or 0)
        elif entry.indent is None:
            is_within = is_block or entry.is_variable or bool(entry.key)
        else:
            # A slip of indentation may have put a variable anywhere.
            has_slipped = entry.is_variable or (not references and entry.indent == indent and entry.key.islower())
            is_within = entry.indent > indent or (entry.indent == indent and entry.is_list_item) or has_slipped
        if not is_within:
            break
        value = _read_entry_value(text, entry.value_start, references)
        spans += _select_secrets(text, entry.key, value.spans, references)
        position = max(value.end, entry.start + 1)
        entry = _find_entry(text, position)
    return Found(spans, position)


def _find_entry(text: str, position: int) -> _Entry:
    mark = _skip(_BETWEEN_ENTRIES, text, position)
    line_start = max(text.rfind("\n", position, mark), text.rfind("\r", position, mark)) + 1
    start = _skip(_LIST_MARK, text, mark)
    key = _match_key(text, start)
    return _Entry(
        key=key[1] if key else "",
        start=start,
        value_start=key.end() if key else start,
        indent=mark - line_start if line_start else None,
        is_list_item=start > mark,
        is_variable=_VARIABLE_ENTRY.match(text, start) is not None,
    )


def _read_entry_value(text: str, start: int, references: Collection[str]) -> Found:
    if text.startswith(("{", "["), start):
        return read_collection(text, start, references)
    return Found([], start) if _REFERENCE.match(text, start) else read_value(text, start, LINE_END)


def _skip(pattern: re.Pattern[str], text: str, position: int) -> int:
    match = pattern.match(text, position)
    return position if match is None else match.end()
