"""PromQL selectors from untrusted names and values.

Values are escaped, so that they cannot change the query. Names outside the classic character set are quoted, as
Prometheus 3 requires.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

_OPERATORS: Final = ("=", "!=", "=~", "!~")
_REGEX_OPERATORS: Final = ("=~", "!~")
_METRIC: Final = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]*")
_LABEL: Final = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")
_NOT_IN_PATH: Final = re.compile(r"[^a-zA-Z0-9]")
_QUOTES: Final = str.maketrans({"\\": "\\\\", '"': '\\"', "\n": "\\n"})
_RE2_ESCAPES: Final = str.maketrans({character: f"\\{character}" for character in r"\.+*?()|[]{}^$"})
_WRITTEN: Final = re.compile(
    r"""\s*(?P<label>[a-zA-Z_][a-zA-Z0-9_]*|"(?:[^"\\\n]|\\.)*")\s*(?P<operator>=~|!~|!=|=)\s*"""
    r"""(?P<value>"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`[^`]*`|(?:[^\s"'`{},=~!][^\s"'`{},]*)?)\s*"""
)
_ESCAPE: Final = re.compile(
    r"""\\(?:(?P<one>[abfnrtv\\'"])|x(?P<x>[0-9a-fA-F]{2})|u(?P<u>[0-9a-fA-F]{4})|U(?P<U>[0-9a-fA-F]{8})|(?P<bad>.))""",
    re.DOTALL,
)
_SHORT_ESCAPES: Final = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}
_ASCII: Final = 0x80


@dataclass(frozen=True, slots=True, order=True)
class Matcher:
    """Condition on the value of one label.

    Attributes:
        label: name of the label.
        operator: one of =, !=, =~ and !~.
        value: text for = and !=, regular expression (RE2) for =~ and !~.
        values: literal alternatives for =~ and !~, used instead of ``value``.

    Raises:
        ValueError: the operator is unknown, the label is empty, or ``values`` come with = or !=.
    """

    label: str
    operator: str
    value: str
    values: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if self.operator not in _OPERATORS:
            raise ValueError(f"{self.operator!r} is none of the operators {' '.join(_OPERATORS)}")
        if not self.label:
            raise ValueError("a matcher needs a label")
        if self.values and self.operator not in _REGEX_OPERATORS:
            raise ValueError(f"{self.operator} takes one value")

    @classmethod
    def one_of(cls, label: str, values: Iterable[str]) -> "Matcher":
        """Match any of several literal values."""
        texts = tuple(values)
        return cls(label, "=", texts[0]) if len(texts) == 1 else cls(label, "=~", "", texts)

    @classmethod
    def parse(cls, text: str) -> "Matcher":
        """Parse a PromQL matcher; a plain value needs no quotes.

        Raises:
            ValueError: the text is not a valid matcher.
        """
        match = _WRITTEN.fullmatch(text)
        if match is None:
            raise ValueError(f'{text!r} is no matcher such as env="prod" or env=~"prod|test"')
        return cls(_unquote(match["label"]), match["operator"], _unquote(match["value"]))

    def __str__(self) -> str:
        """Format the matcher as PromQL."""
        value = "|".join(map(literal, self.values)) if self.values else self.value
        return f"{format_label(self.label)}{self.operator}{quote(value)}"


def format_label(label: str) -> str:
    """Return a label's name as PromQL; quoted unless it is classic."""
    return label if _LABEL.fullmatch(label) else quote(label)


def equal(labels: Iterable[tuple[str, str]]) -> tuple[Matcher, ...]:
    """Match labels with their values, skipping empty names and values."""
    return tuple(Matcher(label, "=", value) for label, value in labels if label and value)


def quote(text: str) -> str:
    """Quote a text as a PromQL string.

    Raises:
        ValueError: it has a lone surrogate, which cannot be encoded.
    """
    if any("\ud800" <= character <= "\udfff" for character in text):
        raise ValueError(f"{text!r} cannot be sent: it is no valid Unicode")
    return f'"{text.translate(_QUOTES)}"'


def literal(text: str) -> str:
    """Escape a text for a regular expression (RE2)."""
    return text.translate(_RE2_ESCAPES)


def selector(names: Sequence[str], matchers: Iterable[Matcher] = ()) -> str:
    """Build a selector from metric names (none for any) and matchers.

    Raises:
        ValueError: there are neither names nor matchers.
    """
    conditions = list(map(str, matchers))
    metric = ""
    if len(names) == 1 and _METRIC.fullmatch(names[0]):
        metric = names[0]
    elif len(names) == 1:
        conditions.insert(0, quote(names[0]))
    elif names:
        conditions.insert(0, str(Matcher.one_of("__name__", names)))
    if not metric and not conditions:
        raise ValueError("a selector needs a name or a matcher")
    return f"{metric}{{{','.join(conditions)}}}" if conditions else metric


def label_in_path(label: str) -> str:
    """Escape a label for a URL path, as Prometheus defines it."""
    if _LABEL.fullmatch(label):
        return label
    return "U__" + _NOT_IN_PATH.sub(lambda match: "__" if match[0] == "_" else f"_{ord(match[0]):x}_", label)


def _unquote(text: str) -> str:
    """Return the text of a PromQL literal or of an unquoted value."""
    if text.startswith("`"):
        return text[1:-1]
    if not text.startswith(('"', "'")):
        return text
    return _ESCAPE.sub(_character, text[1:-1])


def _character(match: re.Match[str]) -> str:
    code = match["x"] or match["u"] or match["U"]
    if match["bad"] or (match["x"] and int(match["x"], 16) >= _ASCII):
        raise ValueError(f"{match[0]} is no escape of a character here")
    return chr(int(code, 16)) if code else _SHORT_ESCAPES.get(match["one"], match["one"])
