"""Additions to a manifest, and the record by which they are removed.

Each addition goes into a list or mapping. If that parent is missing, it is created, and later removed with the
addition. If it was null, the record keeps its original text.
"""

import copy
from dataclasses import dataclass, field
from typing import Any, Final

import msgspec

from advisor.errors import InputFormatError
from advisor.manifests.inject.operator import Manifest
from advisor.manifests.inject.options import ANNOTATION
from advisor.manifests.text_editor import Editor, get_child, get_items, get_scalar
from advisor.manifests.yaml_tree import Alias, Mapping, Node, Scalar, Sequence, Value

_ALIAS_HINT: Final = "replace the YAML alias (*name) with its value"


@dataclass(frozen=True, slots=True)
class Addition:
    """One item of a list, or one key of a mapping."""

    parent: Mapping
    path: tuple[str, ...]
    item: Value = None  # what goes into a list, None for a mapping
    entry: tuple[str, Value] | None = None  # what goes into a mapping, None for a list
    front: bool = False

    def wrap(self, below: int) -> Value:
        """Return the value for a missing key: the addition, nested in the last ``below`` keys of its path."""
        value: Value = [self.item] if self.entry is None else {self.entry[0]: self.entry[1]}
        for key in reversed(self.path[len(self.path) - below :]):
            value = {key: value}
        return value


@dataclass(slots=True)
class Traces:
    """Created lists and mappings, and the former text of those that were null."""

    created: list[str] = field(default_factory=list)
    was: dict[str, str] = field(default_factory=dict)


def add_addition(editor: Editor, addition: Addition, traces: Traces, aliased: frozenset[str]) -> None:
    """Add an item or key, and record which parents were created."""
    node: Node = addition.parent
    parent = addition.parent
    for index, key in enumerate(addition.path):
        assert isinstance(node, Mapping)
        parent, value = node, get_child(node, key)
        below = len(addition.path) - index - 1
        if value is None:
            editor.add_entry(node, key, addition.wrap(below))
            traces.created.append(key)
            return
        if isinstance(value, Scalar) and value.null:
            editor.replace_null(value, addition.wrap(below), compact=editor.compact(node))
            traces.was[key] = editor.raw(value)
            return
        _check_parent(value, Mapping if below or addition.entry is not None else Sequence, key, aliased)
        node = value
    if isinstance(node, Sequence):
        editor.add_item(node, addition.item, front=addition.front, compact=editor.compact(parent))
    elif isinstance(node, Mapping) and addition.entry is not None:
        editor.add_entry(node, *addition.entry)


def _check_parent(value: Node, kind: type[Mapping | Sequence], key: str, aliased: frozenset[str]) -> None:
    line = value.line
    if isinstance(value, Alias):
        raise InputFormatError(f"{key} in line {line} is a YAML alias", hint=_ALIAS_HINT)
    if not isinstance(value, kind):
        expected_kind = "key: value pairs" if kind is Mapping else "a list"
        raise InputFormatError(
            f"{key} in line {line} must be {expected_kind}", hint="Kubernetes would reject this manifest"
        )
    if value.anchor in aliased:
        message = f"{key} in line {line} has the YAML alias *{value.anchor}, which would change with it"
        raise InputFormatError(message, hint=_ALIAS_HINT)


def remove_addition(
    editor: Editor, parent: Mapping, path: tuple[str, ...], traces: Traces, text: str, *keys: str
) -> None:
    """Remove an addition, if it is present, and the parents created for it.

    The addition is the key or item that is ``text``, or with ``keys`` the item that has it at that path.
    """
    levels: list[tuple[Mapping, str]] = []
    node: Node | None = parent
    for key in path:
        if not isinstance(node, Mapping):
            return
        levels.append((node, key))
        node = get_child(node, key)
    index = next((place for place, child in enumerate(_list_children(node)) if get_scalar(child, *keys) == text), None)
    if index is not None and node is not None:
        _cut(editor, levels, node, index, traces)


def _list_children(node: Node | None) -> tuple[Node, ...]:
    """Return the keys of a mapping, or the items of a list."""
    return tuple(key for key, _ in node.entries) if isinstance(node, Mapping) else get_items(node)


def _cut(editor: Editor, levels: list[tuple[Mapping, str]], node: Node, index: int, traces: Traces) -> None:
    """Cut the item, or its topmost created parent that would be empty.

    Parents that were in the original manifest stay, as ``{}`` or ``[]``.
    """
    for depth in range(len(levels) - 1, -1, -1) if len(_list_children(node)) == 1 else ():
        mapping, key = levels[depth]
        made_above = any(above in traces.created or above in traces.was for _, above in levels[:depth])
        if key in traces.was:
            editor.restore(mapping, key, traces.was[key])
            return
        if key in traces.created or (made_above and len(mapping.entries) > 1):
            _cut_key(editor, levels, depth)
            return
        if not made_above:
            break
    _cut_child(editor, levels, node, index)


def _cut_key(editor: Editor, levels: list[tuple[Mapping, str]], depth: int) -> None:
    """Cut a key; a block mapping without other keys becomes ``{}``."""
    mapping, key = levels[depth]
    if depth and len(mapping.entries) == 1 and not mapping.flow:
        editor.restore(*levels[depth - 1], "{}")
    else:
        editor.cut_entry(mapping, key)


def _cut_child(editor: Editor, levels: list[tuple[Mapping, str]], node: Node, index: int) -> None:
    """Cut an item or key; a block without others becomes ``[]`` or ``{}``."""
    if isinstance(node, Sequence | Mapping) and not node.flow and len(_list_children(node)) == 1:
        editor.restore(*levels[-1], "[]" if isinstance(node, Sequence) else "{}")
    elif isinstance(node, Sequence):
        editor.cut_item(node, index)
    elif isinstance(node, Mapping):
        name = node.entries[index][0]
        editor.cut_entry(node, name.value if isinstance(name, Scalar) else "")


def make_expected_content(before: object, places: list[tuple[tuple[str | int, ...], Addition]]) -> object:
    """Return the content that a document must have after the additions.

    Each place is the path to the parent of an addition. The content has the form of `yaml_tree.get_value`.
    """
    after = copy.deepcopy(before)
    for place, addition in places:
        node: Any = after
        for step in place:
            node = node[step]
        for index, key in enumerate(addition.path):
            if node.get(key) is None:
                node[key] = make_plain(addition.wrap(len(addition.path) - index - 1))
                break
            node = node[key]
        else:
            if addition.entry is None:
                node.insert(0 if addition.front else len(node), make_plain(addition.item))
            else:
                node[addition.entry[0]] = make_plain(addition.entry[1])
    return after


def make_plain(value: Value) -> object:
    """Convert a value to the form of `yaml_tree.get_value`."""
    match value:
        case dict():
            return {key: make_plain(item) for key, item in value.items()}
        case list():
            return [make_plain(item) for item in value]
        case bool() | int() | float():
            return f"tag:yaml.org,2002:{type(value).__name__}", str(value).lower()
    return value


RECORD_VERSION: Final = 1


class Record(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """What one injection added."""

    version: int
    container: str
    list: str  # which of the Pod's lists has the sidecar
    volume: str = ""
    mount: str = ""
    argument: str = ""
    config: str = ""  # name and key of the ConfigMap that got the log's path
    path: str = ""
    created: tuple[str, ...] = ()  # lists and mappings that were missing
    was: dict[str, str] = {}  # text of the lists and mappings that were null


def encode(record: Record) -> str:
    """Return the record as JSON on one line."""
    return msgspec.json.encode(record).decode()


def read_record(deployment: Manifest) -> Record | None:
    """Return the record of a Deployment, or None; refuse one that is damaged."""
    text = get_scalar(deployment.node, "spec", "template", "metadata", "annotations", ANNOTATION)
    if text is None:
        return None
    hint = "remove the watcher with the release that added it, or by hand"
    try:
        record = msgspec.json.decode(text, type=Record)
    except msgspec.DecodeError as error:
        raise InputFormatError(f"the annotation {ANNOTATION} is damaged: {error}", hint=hint) from error
    if record.version != RECORD_VERSION:
        raise InputFormatError(f"another release wrote the annotation {ANNOTATION}", hint=hint)
    return record
