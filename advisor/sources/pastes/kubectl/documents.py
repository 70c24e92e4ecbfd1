"""Tolerant reader of YAML and JSON documents that may be cut off, shortened, or surrounded by prose."""

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

import yaml

_KEY: Final = re.compile(r'(\s*)(?:- )?(?:[a-z][\w./-]*|"[\w./-]+"):(?: |$)')
_JSON_START: Final = re.compile(r'\s*(?:[{\[]\s*$|\[?\{\s*")')
_OMISSION: Final = re.compile(r"\s*(?:\.{3,}|…|\[\.\.\.\]|<snip>|\(\.\.\.\)),?\s*")
_GAP: Final = re.compile(r"\{\{|: +(?:\*\w|\"?\$[{(]?\w+[})]?\"?$|\.\.\.|…|<)|^\s*# *(?:\.\.\.|…)")
_SURROGATE_PAIR: Final = re.compile(r"(?<!\\)\\u(?i:d[89ab][0-9a-f]{2})\\u(?i:d[c-f][0-9a-f]{2})")
"""JSON can write a character such as an emoji as two escapes, which the parser of YAML refuses."""
_LOADER: Final = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
_MAX_DEPTH: Final = 40
_MAX_ERRORS: Final = 30
"""A document with more errors is not treated as YAML."""


class Document(NamedTuple):
    """Mappings, lists and texts, and the lines that they were read from."""

    tree: Any
    lines: range
    is_whole: bool  # without omissions, aliases, templates and errors, so that a missing field is really missing


def find_documents(lines: Sequence[str]) -> Iterator[Document]:
    """Yield each document; what follows a damaged line begins a new one."""
    start = end = errors = 0
    while start < len(lines):
        if not (_KEY.match(lines[start]) or _JSON_START.match(lines[start])):
            start += 1
            continue
        end, errors = (end, errors + 1) if start < end else (_find_end(lines, start), 0)
        tree, length = _parse(lines, start, end)
        has_gaps = any(_OMISSION.fullmatch(line) or _GAP.search(line) for line in lines[start : start + length])
        yield Document(tree, range(start, start + length), start + length == end and not has_gaps)
        start = start + length if errors < _MAX_ERRORS else end


def _get_indent(line: str) -> int:
    return len(line) - len(line.lstrip())


def _find_end(lines: Sequence[str], start: int) -> int:
    """Return the index of the first line that cannot belong to the document."""
    indent, keys = _get_indent(lines[start]), set()
    is_json = lines[start].lstrip().startswith(("{", "[", '"'))
    for index in range(start, len(lines)):
        line = lines[index]
        text = line.strip()
        if not text or _OMISSION.fullmatch(line) or _get_indent(line) > indent:
            continue
        if is_json:
            if _get_indent(line) < indent or text[0] not in '{}[]"' or (index > start and text[0] in "{["):
                return index
            continue
        key = text.partition(":")[0]
        is_item = text.startswith("- ")
        if _get_indent(line) < indent or not (is_item or _KEY.match(line)) or (key in keys and not is_item):
            return index
        keys.add(key)
    return len(lines)


def _parse(lines: Sequence[str], start: int, end: int) -> tuple[Any, int]:
    """Return what can be read up to the first error, and the number of lines that it took."""
    text = "\n".join("" if _OMISSION.fullmatch(lines[index]) else lines[index] for index in range(start, end))
    text = re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\ufffe\uffff]", " ", text)
    text = _SURROGATE_PAIR.sub(lambda pair: json.loads(f'"{pair[0]}"'), text)
    if text.lstrip().startswith('"'):
        text = f"{{{text}"  # members of a JSON object
    tree, error = _build(text)
    if error is not None and "quoted scalar" in str(error.context) and "end of stream" in str(error.problem):
        tree, _ = _build(text + text[error.context_mark.index] if error.context_mark else text)
        error = None
    if error is None or error.problem_mark is None:
        return tree, end - start
    return tree, min(end - start, max(1, error.problem_mark.line))


def _build(text: str) -> tuple[Any, yaml.MarkedYAMLError | None]:
    """Build a tree from the parser's events, since a loader returns nothing of a damaged document."""
    root: list[Any] = []
    parents: list[Any] = [root]
    key: str | None = None
    try:
        for event in yaml.parse(text, Loader=_LOADER):
            if isinstance(event, yaml.CollectionEndEvent):
                parents.pop()
            elif isinstance(event, yaml.NodeEvent):
                value = _make_node(event)
                key = _attach(parents[-1], key, value)
                if isinstance(event, yaml.CollectionStartEvent):
                    parents.append(value)
            if len(parents) > _MAX_DEPTH:
                break
    except yaml.MarkedYAMLError as error:
        return next(iter(root), None), error
    return next(iter(root), None), None


def _make_node(event: yaml.NodeEvent) -> Any:
    if isinstance(event, yaml.ScalarEvent):
        return None if event.value in ("", "null", "~") else event.value
    return {} if isinstance(event, yaml.MappingStartEvent) else []


def _attach(parent: Any, key: str | None, value: Any) -> str | None:
    """Add a node to a list or a mapping; return the key that waits for its value."""
    if isinstance(parent, list):
        parent.append(value)
    elif key is None:
        return str(value)
    elif value is not None:
        parent.setdefault(key, value)
    return None
