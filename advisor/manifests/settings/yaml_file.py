"""YAML files whose values are read and changed by path; all other text stays as it is."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from difflib import SequenceMatcher
from functools import lru_cache
from typing import Any, Final

import yaml

from advisor.errors import InputFormatError
from advisor.manifests.text_editor import Editor, block_lines, flow_text, scalar_text
from advisor.manifests.yaml_tree import (
    BYTE_ORDER_MARK,
    LOADER,
    Alias,
    Node,
    Scalar,
    Sequence,
    Value,
    check_yaml,
    parse_yaml,
    split_documents,
)

Path = tuple[str | int | None, ...]
"""Keys and indexes; None enters YAML that is written in a string."""

_CRD: Final = re.compile(r"^kind: CustomResourceDefinition\s", re.MULTILINE)
"""Documents that are not worth parsing: they have thousands of lines."""
_PROPERTIES: Final = re.compile(r"(?:[&!]\S+\s+)*")
_MAX_VALUES: Final = 2_000_000
"""With nested aliases, a small file can expand to any number of values."""


class YamlFile:
    """The text of a file, cut into its documents."""

    def __init__(self, name: str, text: str) -> None:
        self.name = name
        self._mark = BYTE_ORDER_MARK if text.startswith(BYTE_ORDER_MARK) else ""
        body = text.removeprefix(BYTE_ORDER_MARK)
        self._pieces = split_documents(body)
        try:
            check_yaml(body)
            self.values = [{"kind": "CRD"} if _CRD.search(piece) else _load(piece) for piece in self._pieces]
        except InputFormatError as error:
            hint = "if this is a template of a chart, name its values file" if "{{" in text else ""
            raise InputFormatError(error.message, where=name, hint=hint) from error

    @property
    def text(self) -> str:
        """The text with all changes."""
        return self._mark + "".join(self._pieces)

    @property
    def root(self) -> "Place":
        """The first document."""
        return self.list_documents()[0]

    def list_documents(self) -> list["Place"]:
        """Return the documents that are not empty, or else the last one."""
        places = [Place(self, index) for index in range(len(self.values))]
        return [place for place in places if place.value is not None] or places[-1:]

    def edit(self, place: "Place", value: Value, *, is_insert: bool) -> None:
        """Set or insert a value."""
        try:
            text = _edit(self._pieces[place.document], place.path, value, is_insert=is_insert)
        except InputFormatError as error:
            raise InputFormatError(error.message, where=str(place), hint=error.hint) from error
        self._pieces[place.document], self.values[place.document] = text, _load(text)


@dataclass(frozen=True, slots=True)
class Place:
    """A path in a document; it need not exist."""

    file: YamlFile
    document: int
    path: Path = ()

    def __str__(self) -> str:
        steps = (f"[{step}]" if isinstance(step, int) else f".{step}" for step in self.path if step is not None)
        return f"{self.file.name}: {''.join(steps).removeprefix('.')}".removesuffix(": ")

    @property
    def value(self) -> Any:
        """The value with aliases and merged keys resolved; None if it is missing."""
        return _get(self.file.values[self.document], self.path)

    def at(self, *path: str | int | None) -> "Place":
        """Return a place below this one."""
        return Place(self.file, self.document, (*self.path, *path))

    def get(self, *path: str | int | None) -> Any:
        """Return the value of a place below this one."""
        return self.at(*path).value

    def list_items(self, *path: str | int | None) -> list["Place"]:
        """Return the items of a list below this place; none if there is no list."""
        items = self.get(*path)
        return [self.at(*path, index) for index in range(len(items))] if isinstance(items, list) else []

    def set(self, value: Value) -> None:
        """Set a scalar, and add the keys that lead to it."""
        self.file.edit(self, value, is_insert=False)

    def add(self, value: Value, *, front: bool = False) -> None:
        """Add an item to the list at this place, which may be missing."""
        self.file.edit(self.at(0 if front else len(self.list_items())), value, is_insert=True)


def _load(text: str) -> Any:
    try:
        parse_yaml(text)  # rejects nesting that would crash the loader
        value = yaml.load(text, Loader=LOADER)  # noqa: S506 - a safe loader
    except (yaml.YAMLError, ValueError) as error:
        raise InputFormatError(f"is not plain YAML: {getattr(error, 'problem', error)}") from error
    nodes = [value]
    for node in nodes:
        nodes.extend(node.values() if isinstance(node, dict) else node if isinstance(node, list) else ())
        if len(nodes) > _MAX_VALUES:
            raise InputFormatError(f"has more than {_MAX_VALUES:,} values, or an alias that contains itself")
    return value


@lru_cache(maxsize=256)
def _load_embedded(text: str) -> Any:
    """Load YAML that is written in a string, such as a patch, once for all of its values."""
    return _load(text)


def _get(value: Any, path: Path) -> Any:
    for step in path:
        if step is None:
            value = _load_embedded(value) if isinstance(value, str) else None
        elif isinstance(step, int):
            value = value[step] if isinstance(value, list) and step < len(value) else None
        else:
            value = value.get(step) if isinstance(value, dict) else None
    return value


def _copy_with(whole: Any, path: Path, value: Value, *, is_insert: bool) -> Any:
    """Return a copy in which only the value at the path differs."""
    if not path:
        return value
    step, rest = path[0], path[1:]
    if not isinstance(whole, (list if isinstance(step, int) else dict) | None):
        raise InputFormatError(f"needs a {'list' if isinstance(step, int) else 'mapping'} in place of {whole!r:.40}")
    inner = _copy_with(_get(whole, (step,)), rest, value, is_insert=is_insert)
    if isinstance(step, int):
        items = list(whole or ())
        return [*items[:step], inner, *items[step if is_insert and not rest else step + 1 :]]
    return dict(whole or {}) | {step: inner}


def _edit(text: str, path: Path, value: Value, *, is_insert: bool) -> str:
    """Return a document with one value changed, after reading it back."""
    before = _load(text)
    if None in path:
        path, inside = path[: path.index(None)], path[path.index(None) + 1 :]
        value, is_insert = _edit(_get(before, path), inside, value, is_insert=is_insert), False
    wanted = _copy_with(before, path, value, is_insert=is_insert)
    newline = Editor(text).newline(0)
    added = "" if not text or text.endswith(("\n", "\r")) else newline
    editor = _make_editor(text + added)
    anchors: list[str] = []
    if before is None:
        editor.insert(len(editor.text), "".join(line + newline for line in block_lines(wanted, 2, 2)))
    else:
        _change(editor, parse_yaml(editor.text)[0], path, wanted, anchors.append)
    result = editor.result().removesuffix(added)
    if _load(result) == wanted:
        return result
    if shared := [name for name in anchors if f"*{name}" in text]:
        raise InputFormatError(
            f"is shared through the anchor &{shared[-1]}, so other values would change too",
            hint=f"write the value out where the file has *{shared[-1]}, or change it by hand",
        )
    raise InputFormatError("cannot be changed without changing other values", hint="change it by hand")


def _make_editor(text: str) -> Editor:
    """Return an editor that indents as the text does."""
    lines = "\n".join(text.splitlines())
    step, dash = (re.search(rf"^( *)[\w.-]+:\n\1{line}", lines, re.MULTILINE) for line in (r"( +)\w", "( *)- "))
    return Editor(text, step=len(step[2]) if step else 2, dash=len(dash[2]) if dash else 2)


def _change(editor: Editor, node: Node, path: Path, wanted: Any, note_anchor: Callable[[str], None]) -> None:
    """Follow the path as far as the text has it, and write the rest; ``wanted`` is the node's new value."""
    if anchor := re.match(r"&(\S+)", editor.raw(node)):
        note_anchor(anchor[1])
    if not path or isinstance(node, Scalar | Alias):
        _replace(editor, node, path, wanted)
        return
    step, inner = path[0], wanted[path[0]]
    if isinstance(node, Sequence):
        assert isinstance(step, int)
        if len(wanted) > len(node.items):
            editor.add_item(node, inner, front=step == 0, compact=False)
        else:
            _change(editor, node.items[step], path[1:], inner, note_anchor)
    elif own := [value for key, value in node.entries if isinstance(key, Scalar) and key.value == step]:
        if any(editor.raw(key) == "<<" and key.start > own[-1].start for key, _ in node.entries):
            raise InputFormatError("comes before <<, which Helm and kubectl let win", hint="put << first")
        _change(editor, own[-1], path[1:], inner, note_anchor)
    else:
        editor.add_entry(node, str(step), inner)


def _replace(editor: Editor, node: Node, path: Path, value: Any) -> None:
    """Replace a node; a scalar keeps its anchor and its quotes."""
    if isinstance(node, Scalar) and node.null:
        editor.replace_null(node, value, compact=False)
        return
    raw = _PROPERTIES.sub("", editor.raw(node), count=1)
    if isinstance(node, Alias) and isinstance(value, dict):
        text = f"{{<<: {raw}, {path[0]}: {flow_text(value[path[0]], compact=False)}}}"
    elif not isinstance(value, str):
        text = flow_text(value, compact=False)
    elif isinstance(node, Scalar) and raw.startswith("|"):
        text = _rewrite_literal(raw, node.value, value, editor.newline(0))
    elif raw.startswith("'") and value.isprintable():
        text = "'{}'".format(value.replace("'", "''"))
    else:
        text = (json.dumps if raw.startswith('"') else scalar_text)(value) + raw[len(raw.rstrip()) :]
    editor.replace(node.end - len(raw), node.end, text)


def _rewrite_literal(raw: str, before: str, after: str, newline: str) -> str:
    """Return a literal scalar (``|``) with the lines that differ replaced."""
    header, *lines = raw.splitlines(keepends=True)
    old, new = before.splitlines(), after.splitlines()
    indent = next((line[: line.rindex(own)] for line, own in zip(lines, old, strict=False) if own.strip()), "")
    for kind, start, end, first, last in reversed(SequenceMatcher(None, old, new).get_opcodes()):
        if kind != "equal":
            lines[start:end] = (indent + line + newline for line in new[first:last])
    return header + "".join(lines)
