"""YAML as a tree of nodes with their offsets in the text.

Offsets count characters. A block collection ends with its last scalar, whereas PyYAML ends it at the start of the next
node.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, Final, TypeAlias

import yaml
from yaml.reader import Reader
from yaml.resolver import Resolver

from advisor.errors import InputFormatError

LOADER: Final = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""libyaml if PyYAML has it: the same offsets, and twenty times as fast."""
LINE_BREAK: Final = re.compile(r"\r\n|[\n\r\x85\u2028\u2029]")
"""Line ends of YAML 1.1."""
BYTE_ORDER_MARK: Final = "\ufeff"
STRING_TAG: Final = "tag:yaml.org,2002:str"
_PIECE: Final = re.compile(r"(?<![^\n\r])(?:%[A-Z][^\n]*\n)*---(?=\s|\Z)")
"""Start of a document, with the directives before it; YAML allows this text nowhere else."""
_MAX_DEPTH: Final = 200
"""Levels of nesting; no manifest has more."""
_RESOLVER: Final = Resolver()
_COLLECTION_ENDS: Any = (yaml.SequenceEndEvent, yaml.MappingEndEvent)

Value: TypeAlias = "dict[str, Value] | list[Value] | str | int | float | bool | None"
"""A value that can be inserted."""


@dataclass(frozen=True, slots=True)
class _Span:
    """Offsets of a node, and the line on which it starts, from 1."""

    start: int
    end: int
    line: int


@dataclass(frozen=True, slots=True)
class Scalar(_Span):
    """A scalar; ``tag`` is its YAML 1.1 type, such as ``tag:yaml.org,2002:str``."""

    value: str
    tag: str
    block: bool  # whether it is written with | or >

    @property
    def null(self) -> bool:
        """Whether the scalar is null."""
        return self.tag == "tag:yaml.org,2002:null"


@dataclass(frozen=True, slots=True)
class Sequence(_Span):
    """A list; ``flow`` if written in brackets."""

    items: tuple["Node", ...]
    flow: bool
    anchor: str | None


@dataclass(frozen=True, slots=True)
class Mapping(_Span):
    """A mapping in text order; ``flow`` if written in braces."""

    entries: tuple[tuple["Node", "Node"], ...]
    flow: bool
    anchor: str | None


@dataclass(frozen=True, slots=True)
class Alias(_Span):
    """A reference to an anchor."""

    name: str


Node: TypeAlias = Scalar | Sequence | Mapping | Alias


def get_line(text: str, offset: int) -> int:
    """Return the line number of an offset, from 1."""
    return sum(1 for _ in LINE_BREAK.finditer(text, 0, offset)) + 1


def check_yaml(text: str) -> None:
    """Raise an InputFormatError with the line if a stream is not YAML."""
    invalid = Reader.NON_PRINTABLE.search(text)
    if invalid is not None:
        message = f"is not YAML: invalid character {invalid.group()!a}, line {get_line(text, invalid.start())}"
        raise InputFormatError(message)
    try:
        for _ in yaml.parse(text, Loader=LOADER):
            pass
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        problem = getattr(error, "problem", None) or str(error).splitlines()[0]
        place = "" if mark is None else f", line {mark.line + 1}"
        raise InputFormatError(f"is not YAML: {problem}{place}") from error


def split_documents(text: str) -> list[str]:
    """Cut the text before each ``---``."""
    cuts = [0, *(match.start() for match in _PIECE.finditer(text) if match.start()), len(text)]
    return [text[start:end] for start, end in pairwise(cuts)]


def parse_yaml(text: str) -> list[Node]:
    """Parse the documents of a text that :func:`check_yaml` accepted."""
    events: Iterator[Any] = iter(yaml.parse(text, Loader=LOADER))
    return [_node(events, next(events), 0) for event in events if isinstance(event, yaml.DocumentStartEvent)]


def _node(events: Iterator[Any], event: Any, depth: int) -> Node:
    if depth > _MAX_DEPTH:
        raise InputFormatError(f"is nested more than {_MAX_DEPTH} levels deep, too deep for a manifest")
    start, end, line = event.start_mark.index, event.end_mark.index, event.start_mark.line + 1
    if isinstance(event, yaml.AliasEvent):
        return Alias(start, end, line, str(event.anchor))
    if isinstance(event, yaml.ScalarEvent):
        tag = event.tag or _RESOLVER.resolve(yaml.ScalarNode, event.value, event.implicit)  # type: ignore[no-untyped-call]
        return Scalar(start, end, line, event.value, tag, event.style in ("|", ">"))
    nodes: list[Node] = []
    while not isinstance(following := next(events), _COLLECTION_ENDS):
        nodes.append(_node(events, following, depth + 1))
    if event.flow_style:
        end = following.end_mark.index
    elif nodes:
        end = nodes[-1].end
    if isinstance(event, yaml.SequenceStartEvent):
        return Sequence(start, end, line, tuple(nodes), bool(event.flow_style), event.anchor)
    entries = tuple(zip(nodes[::2], nodes[1::2], strict=True))
    return Mapping(start, end, line, entries, bool(event.flow_style), event.anchor)


def get_value(node: Node) -> object:
    """Return the content without its formatting; the last of duplicate keys wins.

    A string or null is Python's own. Any other scalar, and an alias, is a pair of its type and its text.
    """
    match node:
        case Mapping(entries=entries):
            pairs = ((get_value(key), get_value(value)) for key, value in entries)
            return {key if isinstance(key, str) else (repr(key),): value for key, value in pairs}
        case Sequence(items=items):
            return [get_value(item) for item in items]
        case Scalar(tag=tag, value=value):
            return None if node.null else value if tag == STRING_TAG else (tag, value)
        case Alias(name=name):
            return "*", name
