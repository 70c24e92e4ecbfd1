"""Finds blocks, attributes and list items in Terraform's language, with their offsets in the text.

Expressions are not parsed: a value is its tokens, with brackets nested. The lexical rules are those of hashicorp/hcl,
hclsyntax/spec.md.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from advisor.errors import InputFormatError

_TOKEN: Final = re.compile(
    r"(?P<skip>[ \t\r\ufeff]+|(?:#|//)[^\n]*|/\*.*?\*/)"
    r"|(?P<newline>\n)"
    r"|(?P<heredoc><<-?(?P<marker>[\w-]+)\r?\n.*?^[ \t]*(?P=marker)[ \t]*(?=\r?$))"
    r"|(?P<word>\w[\w.-]*)"
    r"|(?P<sign>[=!<>]=|=>|.)",
    re.DOTALL | re.MULTILINE,
)
_IN_STRING: Final = re.compile(r'\\.|\$\$\{|%%\{|[$%]\{|["\n]')
_CLOSING: Final = {"(": ")", "[": "]", "{": "}"}
_MAX_DEPTH: Final = 100


@dataclass(frozen=True, slots=True)
class Token:
    """A word, string, heredoc, sign or line end; or brackets, whose ``kind`` is the opening one."""

    kind: str
    start: int
    end: int
    text: str
    children: tuple["Token", ...] = ()


Expression = tuple[Token, ...]


@dataclass(frozen=True, slots=True)
class Entry:
    """An attribute or a key of an object; or a block, whose value is its body."""

    name: str
    labels: tuple[str, ...]
    value: Expression
    start: int
    is_block: bool


@lru_cache(maxsize=32)
def parse_hcl(name: str, text: str) -> Token:
    """Return a file as one body.

    Raises:
        InputFormatError: a bracket or a string is not closed.
    """
    try:
        children, _ = _read_tokens(text, 0, "", 0)
    except ValueError as error:
        problem, offset = error.args
        raise InputFormatError(
            f"is not Terraform's language: {problem}",
            where=f"{name}, line {count_lines(text, offset)}",
            hint="terraform validate shows the fault",
        ) from error
    return Token("{", 0, len(text), text, children)


def count_lines(text: str, offset: int) -> int:
    """Return the number of the line with this offset."""
    return text.count("\n", 0, offset) + 1


def _read_tokens(text: str, start: int, closing: str, depth: int) -> tuple[Expression, int]:
    """Return the tokens up to a closing bracket, and the offset after it."""
    if depth > _MAX_DEPTH:
        raise ValueError("it is nested too deeply", start)
    tokens: list[Token] = []
    offset = start
    while match := _TOKEN.match(text, offset):
        kind, end = str(match.lastgroup), match.end()
        children: Expression = ()
        if match[0] == closing:
            return tuple(tokens), end
        if match[0] in _CLOSING.values():
            raise ValueError(f"{match[0]} closes nothing", offset)
        if match[0] in _CLOSING:
            kind, (children, end) = match[0], _read_tokens(text, end, _CLOSING[match[0]], depth + 1)
        elif match[0] == '"':
            kind, end = "string", _skip_string(text, end, depth)
        if kind != "skip":
            tokens.append(Token(kind, offset, end, text[offset:end], children))
        offset = end
    if closing:
        raise ValueError(f"{closing} is missing", start)
    return tuple(tokens), offset


def _skip_string(text: str, start: int, depth: int) -> int:
    offset = start
    while (match := _IN_STRING.search(text, offset)) and match[0] != "\n":
        if match[0] == '"':
            return match.end()
        offset = _read_tokens(text, match.end(), "}", depth + 1)[1] if match[0] in ("${", "%{") else match.end()
    raise ValueError("a string is not closed", start)


def list_items(group: Token) -> list[Expression]:
    """Return what brackets hold, split at commas; in braces also at line ends."""
    items: list[list[Token]] = [[]]
    for token in group.children:
        if token.text == "," or (token.kind == "newline" and group.kind == "{"):
            items.append([])
        elif token.kind != "newline":
            items[-1].append(token)
    return [tuple(item) for item in items if item]


def list_entries(body: Token) -> Iterator[Entry]:
    """Yield the attributes and blocks of a body, or the keys of an object."""
    for first, *rest in list_items(body):
        name = first.text.strip('"')
        if len(rest) > 1 and rest[0].text in ("=", ":"):
            yield Entry(name, (), tuple(rest[1:]), first.start, is_block=False)
        elif rest and rest[-1].kind == "{":
            labels = tuple(label.text.strip('"') for label in rest[:-1])
            yield Entry(name, labels, (rest[-1],), first.start, is_block=True)


def get_attribute(body: Token | None, *names: str) -> Expression:
    """Return the value of an attribute, through nested objects; empty if it is missing."""
    value: Expression = () if body is None else (body,)
    for name in names:
        inner = get_group(value, "{")
        value = next((entry.value for entry in list_entries(inner) if entry.name == name), ()) if inner else ()
    return value


def get_group(value: Expression, kind: str) -> Token | None:
    """Return the brackets of this kind if they are the whole value."""
    return value[0] if len(value) == 1 and value[0].kind == kind else None


def get_call(value: Expression, function: str) -> Token | None:
    """Return the arguments, in their brackets, if the whole value is a call of this function."""
    return get_group(value[1:], "(") if value and value[0].text == function else None


def list_calls(group: Token, function: str) -> Iterator[Token]:
    """Yield the arguments, in their brackets, of each call of a function at any depth."""
    for index, token in enumerate(group.children):
        if call := get_call(group.children[index : index + 2], function):
            yield call
        yield from list_calls(token, function)


def append_item(text: str, group: Token, lines: list[str]) -> str:
    """Return the text with one more item in brackets; nothing is removed."""
    items, tokens = list_items(group), [token for token in group.children if token.kind != "newline"]
    last = tokens[-1] if tokens else None
    comma = "" if last is None or last.text == "," else ","
    if not group.children or group.children[-1].kind != "newline":
        offset = group.start + 1 if last is None else last.end
        indented = (_get_newline(text) + _get_indent(text, offset - 1)).join(lines)
        return f"{text[:offset]}{comma}{'' if last is None else ' '}{indented}{text[offset:]}"
    indent = _get_indent(text, items[-1][0].start) if items else f"{_get_indent(text, group.start)}  "
    lines = [*lines[:-1], f"{lines[-1]},"]
    if last is not None and last.kind == "heredoc":  # its marker must be alone on its line
        lines, comma = [",", *lines], ""
    text = _insert_lines(text, group.children[-1].end, indent, lines)
    return text if last is None else text[: last.end] + comma + text[last.end :]


def append_entry(text: str, body: Token, lines: list[str], after: Entry) -> str:
    """Return the text with an attribute or block after an entry of a body, set off by an empty line.

    Raises:
        ValueError: the body is on one line.
    """
    line_ends = (token.end for token in body.children if token.kind == "newline" and token.start >= after.value[-1].end)
    offset = next(line_ends, None)
    if offset is None:
        raise ValueError("the block is on one line")
    return _insert_lines(text, offset, _get_indent(text, after.start), ["", *lines])


def _insert_lines(text: str, offset: int, indent: str, lines: list[str]) -> str:
    newline = _get_newline(text)
    return text[:offset] + "".join((indent + line if line else "") + newline for line in lines) + text[offset:]


def _get_newline(text: str) -> str:
    return "\r\n" if "\r\n" in text else "\n"


def _get_indent(text: str, offset: int) -> str:
    line = text[text.rfind("\n", 0, offset) + 1 : offset + 1]
    return line[: len(line) - len(line.lstrip(" \t"))]
