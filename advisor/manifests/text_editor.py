"""Inserts values into YAML text, and removes them without a trace.

In a block, an addition gets lines of its own; in braces or brackets, it uses the same comma and spacing as its
neighbours. So removing it restores the former text.
"""

import json
import re
from dataclasses import dataclass, field
from typing import Final

import yaml
from yaml.resolver import Resolver

from advisor.errors import AdvisorError, InputFormatError
from advisor.manifests.yaml_tree import LINE_BREAK, STRING_TAG, Alias, Mapping, Node, Scalar, Sequence, Value, get_line

_BARE: Final = re.compile(r"[A-Za-z/-][A-Za-z0-9_./:=@+-]*[A-Za-z0-9_/]|[A-Za-z/]|[0-9]+(?:m|Ki|Mi|Gi)")
"""Text that needs no quotes unless YAML resolves it to another type: flags, paths, images, quantities."""
_LINES: Final = re.compile(r"[!-~][ -~]*(?:\n[ -~]*[!-~])+")
"""Text of several lines that a literal scalar holds unchanged."""
_RESOLVER: Final = Resolver()
_RESERVED_WORDS: Final = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null"})
"""Words that some YAML parsers read as booleans or null."""


def scalar_text(value: str | float | bool | None) -> str:
    """Return a scalar as YAML on one line."""
    if not isinstance(value, str):
        return json.dumps(value)
    tag = _RESOLVER.resolve(yaml.ScalarNode, value, (True, False))  # type: ignore[no-untyped-call]
    if (
        _BARE.fullmatch(value)
        and not value.startswith("---")
        and tag == STRING_TAG
        and value.lower() not in _RESERVED_WORDS
    ):
        return value
    if '"' in value and value.isascii() and value.isprintable():
        quoted = value.replace("'", "''")
        return f"'{quoted}'"
    return json.dumps(value)


def block_lines(value: Value, step: int, dash: int) -> list[str]:
    """Return a mapping or list as lines; ``step`` indents nested mappings, ``dash`` nested lists."""
    if isinstance(value, list):
        lines = []
        for item in value:
            first, *rest = block_lines(item, step, dash) if isinstance(item, dict) and item else [_inline(item)]
            lines += [f"- {first}", *(f"  {line}" for line in rest)]
        return lines
    assert isinstance(value, dict)
    lines = []
    for key, item in value.items():
        if isinstance(item, dict | list) and item:
            inner = " " * (dash if isinstance(item, list) else step)
            lines += [f"{scalar_text(key)}:", *(f"{inner}{line}" for line in block_lines(item, step, dash))]
        elif isinstance(item, str) and _LINES.fullmatch(item):
            lines += [f"{scalar_text(key)}: |-", *(" " * step + line for line in item.split("\n"))]
        else:
            lines.append(f"{scalar_text(key)}: {_inline(item)}")
    return lines


def _inline(value: Value) -> str:
    return json.dumps(value) if isinstance(value, dict | list) else scalar_text(value)


def flow_text(value: Value, *, compact: bool, step: int | None = None, inner: str = "", newline: str = "\n") -> str:
    """Return a value as JSON; with ``step`` it has several lines, each indented by ``inner``."""
    if step is None:
        separators = (",", ":") if compact else (", ", ": ")
        return json.dumps(value, ensure_ascii=False, separators=separators)
    return json.dumps(value, ensure_ascii=False, indent=step).replace("\n", f"{newline}{inner}")


REWRITE_HINT: Final = (
    "write the operator's Deployment out, for example with kubectl create --dry-run=client --output yaml"
)
_DASH: Final = re.compile(r"-[ \t]*(?:[&!]\S*[ \t]+)*$")
_FIRST_RANK: Final = -(10**9)
_BARE_DASH: Final = re.compile(r" *-[ \t]*(?:#.*)?$")


def get_child(mapping: Mapping, key: str) -> Node | None:
    """Return the value of a key, or None; refuse duplicate and merged keys."""
    values = [value for name, value in mapping.entries if isinstance(name, Scalar) and name.value == key]
    merged = any(isinstance(name, Scalar) and name.tag == "tag:yaml.org,2002:merge" for name, _ in mapping.entries)
    if merged or len(values) > 1:
        what = "merges keys with <<" if merged else f"has a duplicate key {key!r}"
        raise InputFormatError(
            f"the mapping in line {mapping.line} {what}",
            hint=REWRITE_HINT,
        )
    return values[0] if values else None


def get_descendant(node: Node | None, *keys: str) -> Node | None:
    """Return the node at a path of keys, or None; refuse aliases, too."""
    for key in keys:
        node = get_child(node, key) if isinstance(node, Mapping) else None
        if isinstance(node, Alias):
            raise InputFormatError(f"*{node.name} in line {node.line} is a YAML alias", hint=REWRITE_HINT)
    return node


def get_items(node: Node | None, *keys: str) -> tuple[Node, ...]:
    """Return the items of the list at a path of keys; none if there is no list."""
    descendant = get_descendant(node, *keys)
    return descendant.items if isinstance(descendant, Sequence) else ()


def get_scalar(node: Node | None, *keys: str) -> str | None:
    """Return the text of the scalar at a path of keys; None if it is missing, null or not a scalar."""
    descendant = get_descendant(node, *keys)
    return descendant.value if isinstance(descendant, Scalar) and not descendant.null else None


@dataclass(slots=True)
class Editor:
    """Collects edits of one text; :meth:`result` applies them."""

    text: str
    step: int = 2  # indent of a mapping below its key
    dash: int = 2  # indent of a list below its key
    _edits: list[tuple[int, int, str, int]] = field(default_factory=list)
    _newline: str = "\n"

    def __post_init__(self) -> None:
        """Detect the line ends of the text."""
        match = LINE_BREAK.search(self.text)
        if match is not None and match.group() in ("\r\n", "\r"):
            self._newline = match.group()

    def result(self) -> str:
        """Return the text with all edits."""
        parts, done = [], 0
        for start, end, replacement, _ in sorted(self._edits, key=lambda edit: (edit[0], edit[3])):
            if start < done:
                raise AdvisorError("two changes of the manifest overlap", where=f"line {get_line(self.text, start)}")
            parts += [self.text[done:start], replacement]
            done = end
        return "".join([*parts, self.text[done:]])

    def add_entry(self, mapping: Mapping, key: str, value: Value) -> None:
        """Add a key after the existing ones."""
        if not mapping.flow:
            lines = block_lines({key: value}, self.step, self.dash)
            self._insert_lines(mapping.end, len(self.prefix(mapping.entries[0][0].start)), lines, key=True)
            return
        name, last = flow_text(key, compact=False), mapping.entries[-1] if mapping.entries else None
        colon = self._colon(mapping)
        inner = self._inner(mapping.start, None if last is None else mapping.entries[0][0].start)
        body = f"{name}{colon}{self._flow(value, inner, compact=colon == ':')}"
        self._append_flow(mapping.start, None if last is None else last[1].end, body, inner, compact=colon == ":")

    def add_item(self, sequence: Sequence, value: Value, *, front: bool, compact: bool) -> None:
        """Add an item before or after the existing ones."""
        items = sequence.items
        if not sequence.flow:
            lines = block_lines([value], self.step, self.dash)
            column, first = self._dash(items[0].start)
            self._insert_lines(first if front else sequence.end, column, lines, before=front)
            return
        inner = self._inner(sequence.start, items[0].start if items else None)
        body = self._flow(value, inner, compact=compact)
        if front and items:
            comma = "," + (inner if inner is not None else "" if compact else " ")
            self.replace(items[0].start, items[0].start, body + comma)
        else:
            self._append_flow(sequence.start, items[-1].end if items else None, body, inner, compact=compact)

    def replace_null(self, null: Scalar, value: Value, *, compact: bool) -> None:
        """Replace null with a value."""
        space = "" if null.end > null.start or compact else " "
        self.replace(null.start, null.end, space + flow_text(value, compact=compact), _FIRST_RANK)

    def restore(self, mapping: Mapping, key: str, was: str) -> None:
        """Restore the former value of a key; "" leaves nothing after the colon."""
        name, node = next(pair for pair in mapping.entries if isinstance(pair[0], Scalar) and pair[0].value == key)
        start = node.start
        if not mapping.flow and not (isinstance(node, Sequence | Mapping) and node.flow):
            # A block: another program has reformatted the manifest since the injection.
            start = self.text.index(":", name.end) + 1
            was = was and f" {was}"
        elif not was and self.text[start - 1] == " ":
            start -= 1
        self.replace(start, node.end, was)

    def insert(self, offset: int, text: str) -> None:
        """Insert text unchanged."""
        self.replace(offset, offset, text)

    def replace(self, start: int, end: int, text: str, rank: int = 0) -> None:
        """Replace the text between two offsets; of edits at the same offset, the lowest rank comes first."""
        self._edits.append((start, end, text, rank))

    def cut(self, start: int, end: int) -> None:
        """Cut text between two offsets."""
        self.replace(start, end, "")

    def cut_entry(self, mapping: Mapping, key: str) -> None:
        """Remove a key and its value."""
        names = [name.value if isinstance(name, Scalar) else None for name, _ in mapping.entries]
        index = names.index(key)
        start, end = mapping.entries[index][0].start, mapping.entries[index][1].end
        starts = [name.start for name, _ in mapping.entries]
        alone = not self.prefix(start).strip(" ")
        if not mapping.flow and (alone or index + 1 == len(starts)):
            self.replace(self._line_start(start), self._after(end), "")
        elif not mapping.flow:
            self.replace(start, starts[index + 1], "")
        else:
            self._cut_flow(index, starts, [value.end for _, value in mapping.entries], end)

    def cut_item(self, sequence: Sequence, index: int) -> None:
        """Remove an item of a list."""
        item = sequence.items[index]
        if sequence.flow:
            self._cut_flow(
                index, [node.start for node in sequence.items], [node.end for node in sequence.items], item.end
            )
            return
        self.replace(self._dash(item.start)[1], self._after(item.end), "")

    def raw(self, node: Node) -> str:
        """Return the text of a node."""
        return self.text[node.start : node.end]

    def prefix(self, offset: int) -> str:
        """Return the text between the start of a line and an offset in it."""
        return self.text[self._line_start(offset) : offset]

    def compact(self, mapping: Mapping) -> bool:
        """Whether a mapping is written as compact JSON, without spaces."""
        return mapping.flow and self._colon(mapping) == ":"

    def newline(self, offset: int) -> str:
        """Return the line end before an offset."""
        match = re.search(r"(?:\r\n|[\n\r])\Z", self.text[max(offset - 2, 0) : offset])
        return match.group() if match is not None else self._newline

    def _cut_flow(self, index: int, starts: list[int], ends: list[int], end: int) -> None:
        if index:
            self.replace(ends[index - 1], end, "")
        else:
            self.replace(starts[0], starts[1] if len(starts) > 1 else end, "")

    def _insert_lines(
        self, offset: int, column: int, lines: list[str], *, before: bool = False, key: bool = False
    ) -> None:
        at = offset if before else self._after(offset)
        indent, newline = " " * column, self.newline(at)
        # At the same offset, deeper lines come first, and an item before a key of the same column.
        self.replace(at, at, "".join(f"{indent}{line}{newline}" for line in lines), int(key) - 2 * column)

    def _append_flow(self, opening: int, last: int | None, body: str, inner: str | None, *, compact: bool) -> None:
        if last is None:
            self.replace(opening + 1, opening + 1, body)
            return
        comma = "," + (inner if inner is not None else "" if compact else " ")
        self.replace(last, last, comma + body)

    def _flow(self, value: Value, inner: str | None, *, compact: bool) -> str:
        if inner is None:
            return flow_text(value, compact=compact)
        indent = inner.lstrip("\r\n")
        newline = inner.removesuffix(indent)
        return flow_text(value, compact=False, step=self.step, inner=indent, newline=newline)

    def _inner(self, opening: int, first: int | None) -> str | None:
        """Return line end and indentation inside braces or brackets, None on one line."""
        if first is None:
            return None
        between = self.text[opening + 1 : first]
        match = re.search(r"(\r\n|[\n\r])([ \t]*)$", between)
        return match.group() if match is not None else None

    def _colon(self, mapping: Mapping) -> str:
        if not mapping.entries:
            return ": "
        name, value = mapping.entries[0]
        return ":" if self.text[name.end : value.start] == ":" else ": "

    def _dash(self, offset: int) -> tuple[int, int]:
        """Return the column of an item's dash, and the start of its line."""
        start = self._line_start(offset)
        match = _DASH.search(self.text[start:offset])
        while match is None and start:
            end, start = start, self._line_start(start - 1)
            match = _BARE_DASH.match(LINE_BREAK.sub("", self.text[start:end]))
            if match is not None:
                return self.text.index("-", start) - start, start
        return (0 if match is None else match.start()), start

    def _line_start(self, offset: int) -> int:
        return max((self.text.rfind(end, 0, offset) for end in "\n\r\x85\u2028\u2029"), default=-1) + 1

    def _after(self, offset: int) -> int:
        """Return the start of the next line."""
        if offset and offset == self._line_start(offset):
            return offset
        match = LINE_BREAK.search(self.text, offset)
        return len(self.text) if match is None else match.end()
