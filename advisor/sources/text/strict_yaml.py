"""Strict reader of small YAML files, with errors that name the place."""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar, cast

import msgspec
import yaml

from advisor.errors import AdvisorError, InputFormatError, InputNotFoundError, nearest
from advisor.sources.text.text_stream import make_read_error
from advisor.sources.text.typed_values import PlainText, drop_empty, fit_values, make_value_error
from advisor.sources.text.user_text import clean_text, is_printable, straighten_quotes, strip_curly_quotes

_Result = TypeVar("_Result")

_LARGEST_FIGURE, _SMALLEST_FIGURE = 1e15, 1e-9
"""A petabyte or thirty million years; a nanosecond. Larger or smaller figures are mistakes and may overflow."""
_UNKNOWN = "Object contains unknown field `"
_PLACE = re.compile(r"at `\$([^`]*)`")
_UNKNOWN_KEY = re.compile(r"unknown field `([^`]*)`")
_NAMES = {
    "array": "a list",
    "bool": "true or false",
    "float": "a number",
    "int": "a whole number",
    "null": "empty",
    "object": "a mapping",
    "str": "a text",
}
_WRONG_TYPE = re.compile(rf"Expected `((?:{'|'.join(_NAMES)}| \| )+)`, got `({'|'.join(_NAMES)})`")
_STEP = re.compile(r"\.([^.\[]+)|\[(\d+|\.\.\.)\]")


class _Loader(yaml.SafeLoader):
    """Safe loader that keeps scalars as written, and rejects duplicate keys and aliases.

    PyYAML would silently use the last of duplicate keys. A few lines of aliases can expand beyond any memory.
    """

    def compose_node(self, parent: yaml.Node | None, index: object) -> yaml.Node | None:
        """Compose a node; reject aliases."""
        if self.check_event(yaml.AliasEvent):
            event = self.peek_event()  # type: ignore[no-untyped-call]
            line = event.start_mark.line + 1
            raise InputFormatError(
                f"refers with *{event.anchor} to another place, in line {line}", hint="write each value in full"
            )
        node: yaml.Node | None = super().compose_node(parent, index)  # type: ignore[arg-type]
        return node

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Any, Any]:
        """Construct a mapping; reject duplicate and non-scalar keys."""
        seen: set[str] = set()
        before: yaml.Node | None = None
        for key, value in node.value if node.id == "mapping" else ():
            if not isinstance(key, yaml.ScalarNode) or (key.value == "<<" and key.style is None):
                raise _reject("a list, a mapping or a merge is used as a key", key, "write each value in full")
            if key.value in seen:
                raise _reject(f"the key {key.value!r} appears twice, the second time", key, "write each key once")
            seen.add(key.value)
            if _is_decimal_comma(before, key, value):
                number = f"{before.value}.{key.value}"  # type: ignore[union-attr]
                raise _reject(f"{number.replace('.', ',')} has a decimal comma,", key, f"write {number}")
            before = value
        return super().construct_mapping(node, deep)


def _construct_text(_: _Loader, node: yaml.ScalarNode) -> str:
    return PlainText(strip_curly_quotes(node.value)) if node.style is None else node.value


_Loader.yaml_implicit_resolvers = {}
_Loader.add_constructor("tag:yaml.org,2002:str", _construct_text)


def _is_decimal_comma(before: yaml.Node | None, key: yaml.ScalarNode, value: yaml.Node) -> bool:
    """Whether ``{a: 0,5}`` was written, which YAML reads as a second key."""
    return (
        isinstance(before, yaml.ScalarNode)
        and before.value.lstrip("+-").isdigit()
        and key.value.isdigit()
        and value.value == ""
        and key.start_mark.index == before.end_mark.index + 1
    )


def _reject(message: str, node: yaml.Node, hint: str) -> InputFormatError:
    return InputFormatError(f"{message} in line {node.start_mark.line + 1}", hint=hint)


@dataclass(frozen=True, slots=True)
class YamlFormat:
    """A kind of YAML file."""

    name: str  # for errors, such as "facts file"
    schema: type[msgspec.Struct]
    page: str  # the command that shows the documentation of the keys
    largest_bytes: int = 256 * 1024  # people write these files, so a larger one is of another kind
    instead: str = ""  # hint for folders and larger files
    ignored: tuple[str, ...] = ()  # top-level keys
    has_null: bool = False  # whether an empty value differs from an absent key

    def read(self, path: Path, convert: Callable[[dict[str, Any]], _Result]) -> _Result:
        """Read a file; errors are an InputNotFoundError, or an InputFormatError that names the line.

        ``convert`` builds the result from a document whose scalars fit the schema; it may raise a ``ValidationError``.
        """
        document = load_document(path, kind=self.name, largest_bytes=self.largest_bytes, instead=self.instead)
        if not isinstance(document, dict):
            raise InputFormatError("holds no mapping", where=str(path), hint=f"see {self.page}")
        document = {key: value for key, value in document.items() if key not in self.ignored}
        try:
            fitted = fit_values(document, msgspec.inspect.type_info(self.schema))
            fitted = fitted if self.has_null else drop_empty(fitted)
            reject_invalid_values(fitted)
            return convert(cast("dict[str, Any]", fitted))
        except msgspec.ValidationError as error:
            raise validation_error(error, path, self.schema, self.page) from error


def load_document(path: Path, *, kind: str, largest_bytes: int, instead: str = "") -> object:
    """Read a YAML file, whose scalars stay text; errors are those of `YamlFormat.read`."""
    try:
        with path.open("rb") as file:
            data = file.read(largest_bytes + 1)
    except IsADirectoryError as error:
        raise InputNotFoundError(f"is a folder, and no {kind}", where=str(path), hint=instead) from error
    except OSError as error:
        raise make_read_error(path, error) from error
    if len(data) > largest_bytes:
        message = f"is longer than {largest_bytes // 1024} KiB, which no {kind} is"
        raise InputFormatError(message, where=str(path), hint=instead)
    text = clean_text(data)
    try:
        return yaml.load(text, Loader=_Loader)  # noqa: S506 - a subclass of the safe loader
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        line = "" if mark is None else "".join(text.split("\n")[mark.line : mark.line + 1])
        hint = f"a {kind} is YAML"
        if "\t" in line:
            hint = "indent with blanks, not with tabs"
        elif straighten_quotes(line) != line:
            hint = 'write straight quotes: "'
        problem = getattr(error, "problem", None) or str(error).splitlines()[0]
        place = "" if mark is None else f", line {mark.line + 1}"
        raise InputFormatError(f"is not YAML: {problem}{place}", where=str(path), hint=hint) from error
    except InputFormatError as error:
        raise InputFormatError(error.message, where=str(path), hint=error.hint) from error
    except (ArithmeticError, AttributeError, LookupError, RecursionError, TypeError, ValueError) as error:
        # PyYAML's constructors raise these for a value that does not fit its tag.
        raise InputFormatError(f"cannot be read as YAML: {error}", where=str(path)) from error


def validation_error(
    error: msgspec.ValidationError, path: Path, kind: type[msgspec.Struct], page: str
) -> InputFormatError:
    """Explain an error of msgspec, with the line and a suggestion for an unknown key."""
    message = add_place(str(error), "$")
    _, marker, rest = message.partition(_UNKNOWN)
    hint = f"{page} lists the keys, their units and ranges"
    if marker:
        key, known = rest.partition("`")[0], _keys(msgspec.inspect.type_info(kind))
        # A valid key in the wrong place is as common as a typing error.
        hint = f"{key} belongs to another place; {hint}" if key in known else nearest(key, sorted(known), hint)
    line = find_line(path, message)
    return InputFormatError(explain_message(message), where=f"{path}:{line}" if line else str(path), hint=hint)


@contextmanager
def report_at(place: str) -> Iterator[None]:
    """Turn the errors of a block that checks a value into a ValidationError with the value's path."""
    try:
        yield
    except msgspec.ValidationError as error:
        raise msgspec.ValidationError(add_place(str(error), place)) from None
    except AdvisorError as error:
        raise make_value_error(error.message + (f" ({error.hint})" if error.hint else ""), place) from None
    except ValueError as error:
        raise make_value_error(str(error), place) from None


def add_place(message: str, place: str) -> str:
    """Prefix the path in a message of msgspec."""
    if "`$" not in message:
        return f"{message} - at `{place}`"
    return message.replace("`$", f"`{place}", 1)


def explain_message(message: str) -> str:
    """Reword a message of msgspec for users."""
    message = message.replace(_UNKNOWN, "there is no key `").replace("Object missing", "it lacks the")
    return _WRONG_TYPE.sub(
        lambda match: f"must be {' or '.join(_NAMES[part] for part in match[1].split(' | '))}, not {_NAMES[match[2]]}",
        message,
    )


def _keys(kind: msgspec.inspect.Type) -> set[str]:
    """Return the keys of a type and of all nested types."""
    keys: set[str] = set()
    for field in getattr(kind, "fields", ()):
        keys |= {field.encode_name} | _keys(field.type)
    inside = (getattr(kind, name, None) for name in ("item_type", "value_type"))
    for nested in (*getattr(kind, "types", ()), *filter(None, inside)):
        keys |= _keys(nested)
    return keys


def find_line(path: Path, message: str) -> int | None:
    """Return the line that an error message refers to, if any; for a missing key, its mapping's line."""
    place = _PLACE.search(message)
    try:
        node = yaml.compose(clean_text(path.read_bytes()), Loader=yaml.SafeLoader)
    except (OSError, yaml.YAMLError):
        return None
    unknown = _UNKNOWN_KEY.search(message)
    steps = _STEP.findall(place[1]) if place else []
    return _line_below(node, [*steps, (unknown[1], "")] if unknown else steps)


def _line_below(node: yaml.Node | None, steps: list[tuple[str, str]]) -> int | None:
    """Return the line of a path's last existing step."""
    line: int | None = None if node is None else node.start_mark.line + 1
    for key, index in steps:
        if isinstance(node, yaml.MappingNode) and key:
            pair = next((item for item in node.value if item[0].value == key), None)
        elif isinstance(node, yaml.SequenceNode) and index.isdigit():
            pair = next(((item, item) for item in node.value[int(index) : int(index) + 1]), None)
        else:
            return line  # msgspec does not name the key in a mapping with free keys
        if pair is None:
            return line
        line, node = pair[0].start_mark.line + 1, pair[1]
    return line


def reject_invalid_values(value: object, place: str = "$") -> None:
    """Reject .nan, .inf, extreme numbers and unprintable text with a ValidationError."""
    if isinstance(value, int | float):
        if value != value or abs(value) > _LARGEST_FIGURE or 0 < abs(value) < _SMALLEST_FIGURE:  # nan
            shown = f"{value:g}" if isinstance(value, float) else "an integer of that size"
            raise make_value_error(f"{shown} is no figure; leave out what is unknown", place)
    elif isinstance(value, str):
        if not is_printable(value):
            raise make_value_error(f"the text {value!a:.40} cannot be shown", place)
    elif isinstance(value, dict):
        for key, item in value.items():
            reject_invalid_values(key, f"{place}.{key!a}")
            reject_invalid_values(item, f"{place}.{key}")
    elif isinstance(value, list):
        for index, item in enumerate(value):
            reject_invalid_values(item, f"{place}[{index}]")
