"""Conversion of written scalars to the types of a schema.

YAML 1.1 guesses types from the text alone: it reads ``1.10`` as 1.1, ``0100`` as 64 and ``off`` as false. Here the type
of the key decides.
"""

import datetime as dt
import math
import re
from collections.abc import Iterator
from typing import Any, Final

import msgspec
from msgspec import inspect

from advisor.sources.text.log_time import parse_duration
from advisor.sources.text.user_text import narrow_letters

_NULL: Final = ("", "~", "null", "Null", "NULL")
_TRUE, _FALSE = ("true", "yes", "on", "y"), ("false", "no", "off", "n")
_OFF: Final = ("off", "none", "disabled", "unlimited", "no limit", "no", "false")
"""Words that disable a limit, for keys where -1 does so."""
_PRODUCT: Final = re.compile(r"[A-Za-z][A-Za-z -]* (?=v?\d)")


class PlainText(str):
    """A scalar that was written without quotes."""

    __slots__ = ()


def make_value_error(message: str, place: str) -> msgspec.ValidationError:
    """Return an error about the value at a path such as ``$.operator.qps``, in the form of msgspec's own."""
    return msgspec.ValidationError(f"{message} - at `{place}`")


def fit_values(value: object, kind: inspect.Type, place: str = "$", key: str = "") -> object:
    """Convert the scalars of a document to the types of its schema, or raise a ValidationError with the path.

    Values with an unknown key or the wrong structure are left unchanged, for msgspec to reject.
    """
    options = kind.types if isinstance(kind, inspect.UnionType) else (kind,)
    if isinstance(value, dict):
        structure = next(
            (option for option in options if isinstance(option, inspect.StructType | inspect.DictType)), None
        )
        fields = {field.encode_name: field.type for field in getattr(structure, "fields", ())}
        other = structure.value_type if isinstance(structure, inspect.DictType) else inspect.AnyType()
        return {
            str(name): fit_values(item, fields.get(name, other), f"{place}.{name}", name if name in fields else key)
            for name, item in value.items()
        }
    if isinstance(value, list):
        items = next((item for option in options if (item := getattr(option, "item_type", None))), inspect.AnyType())
        return [fit_values(item, items, f"{place}[{index}]", key) for index, item in enumerate(value)]
    if not isinstance(value, str):
        return value
    try:
        return _fit_scalar(value, options, key)
    except ValueError as error:
        raise make_value_error(str(error), place) from None


def drop_empty(value: object) -> object:
    """Return a document without the keys that have no value."""
    if isinstance(value, dict):
        return {key: drop_empty(item) for key, item in value.items() if item is not None}
    return [drop_empty(item) for item in value] if isinstance(value, list) else value


def _fit_scalar(text: str, options: tuple[inspect.Type, ...], key: str) -> Any:
    """Convert one scalar; a ValueError if it fits no option."""
    is_text = any(isinstance(option, inspect.StrType) for option in options)
    if text in _NULL and (isinstance(text, PlainText) or not is_text):
        return None
    if is_text:
        return _PRODUCT.sub("", text, count=1) if key == "version" else str(text)
    text = narrow_letters(text)
    problem: ValueError | None = None
    for option in options:
        try:
            for value in _values(text, option, key):
                return value
        except ValueError as error:
            problem = error
    if problem is not None:
        raise problem
    return str(text)


def _values(text: str, kind: inspect.Type, key: str) -> Iterator[Any]:
    """Yield the value as that type, or nothing for a structure; a ValueError for other text."""
    lowered = text.strip().lower()
    if isinstance(kind, inspect.BoolType):
        if lowered not in (*_TRUE, *_FALSE):
            raise ValueError(f"{text!a:.40} is neither true nor false")
        yield lowered in _TRUE
    elif isinstance(kind, inspect.LiteralType):
        literal = next((value for value in kind.values if str(value).lower() == lowered), None)
        if literal is None:
            raise ValueError(f"{text!a:.40} is none of {', '.join(map(str, kind.values))}")
        yield literal
    elif isinstance(kind, inspect.DateTimeType):
        yield dt.datetime.fromisoformat(text.strip())
    elif isinstance(kind, inspect.IntType | inspect.FloatType):
        yield -1.0 if kind.ge == -1.0 and lowered in _OFF else _number(text, kind, key)


def _number(text: str, kind: inspect.IntType | inspect.FloatType, key: str) -> float:
    number = parse_quantity(text, key)
    if number != number or abs(number) == math.inf:  # math.isfinite fails on very large integers
        return number
    if isinstance(kind, inspect.IntType) and isinstance(number, float):
        if not number.is_integer():
            raise ValueError(f"{text!a:.40} is no whole number")
        number = int(number)
    limits = (
        (kind.ge is not None and number < kind.ge, "must be at least", kind.ge),
        (kind.gt is not None and number <= kind.gt, "must be above", kind.gt),
        (kind.le is not None and number > kind.le, "must be at most", kind.le),
    )
    for is_outside, rule, limit in limits:
        if is_outside:
            percent = f"; write {text}% for a percentage" if limit == 1.0 and 1.0 < number <= 100.0 else ""
            raise ValueError(f"{text!a:.40} {rule} {limit:,.12g}{percent}")
    return number


_AMOUNT: Final = re.compile(
    r"([+-]?(?:\d[\d_'\u2019.,]*(?: \d{3})*[\d.,]*|[.,]\d+)(?:e[+-]?\d+)?)\s*(.*)", re.IGNORECASE
)
_GROUPED: Final = re.compile(r"[+-]?\d{1,3}(?:([ '\u2019.,])\d{3})(?:\1\d{3})*")
_AMBIGUOUS: Final = re.compile(r"[+-]?[1-9]\d{0,2},\d{3}")
_SPECIAL: Final = {".nan": "nan", ".inf": "inf", "+.inf": "inf", "-.inf": "-inf"}
_BINARY: Final = {f"{letter}i": 1024.0**power for power, letter in enumerate("kmgtp", 1)}
_DECIMAL: Final = {letter: 1000.0**power for power, letter in enumerate("kmgtp", 1)}
_PER: Final = {"s": 1.0, "sec": 1.0, "second": 1.0, "min": 60.0, "minute": 60.0, "h": 3600.0, "hour": 3600.0}
_RATE: Final = re.compile(r"(?:[a-z]*\s*(?:/|per)\s*([a-z]+)|(?:rps|qps))")
_RATIO_KEY: Final = re.compile(r"_ratio\b|_share\b|utilisation")


def parse_quantity(text: str, key: str) -> float:
    """Parse a number as people write it, with an optional unit: ``250ms`` for a key with ``_seconds``.

    The key's name implies the unit of the result. An ambiguous number or a wrong unit is a ValueError.
    """
    text = text.strip().replace("\N{MINUS SIGN}", "-")
    match = _AMOUNT.fullmatch(text)
    if match is None:
        if text.lower().lstrip("+-") in ("nan", "inf") or text.lower() in _SPECIAL:
            return float(_SPECIAL.get(text.lower(), text))
        raise ValueError(f"{text!a:.40} is no number; leave out what is unknown")
    number, unit = _parse_number(match[1]), match[2]
    if not unit:
        return number
    converted = _convert(number, unit, key)
    if converted is None:
        raise ValueError(f"{text!a:.40} has a unit that does not fit {key}; write the number alone")
    return converted


def _parse_number(text: str) -> float:
    """Parse a number without a unit; a ValueError if it is malformed or ambiguous."""
    if _AMBIGUOUS.fullmatch(text):
        whole = text.replace(",", "")
        raise ValueError(f"{text} may be {whole} or {float(text.replace(',', '.')):g}; write the one that is meant")
    plain = text.replace("_", "")
    grouped = _GROUPED.fullmatch(plain)
    if grouped is not None and (grouped[1] in " '\u2019" or plain.count(grouped[1]) > 1):
        plain = plain.replace(grouped[1], "")
    elif "," in plain:
        # The last of both separators is the decimal one.
        decimal = max(".,", key=plain.rfind)
        head, _, tail = plain.rpartition(decimal)
        if set(head) & set(".,") and not _GROUPED.fullmatch(head):
            raise ValueError(f"{text} is no number")
        plain = f"{head.replace('.', '').replace(',', '')}.{tail}"
    try:
        return int(plain) if plain.lstrip("+-").isdecimal() else float(plain)
    except ValueError:
        raise ValueError(f"{text:.40} is no number") from None


def _convert(number: float, unit: str, key: str) -> float | None:
    """Convert to the unit that the key's name implies; None if the unit does not fit."""
    lowered = unit.lower().rstrip(".")
    rate = _RATE.fullmatch(lowered)
    if "_per_" in key or key == "qps":
        period = None if rate is None else _PER.get((rate[1] or "s").removesuffix("s") or "s")
        return None if period is None else number / period * (3600.0 if "_per_hour" in key else 1.0)
    if "_seconds" in key:
        try:
            is_compound = any(map(str.isdigit, lowered))
            return parse_duration(f"{number:.12g}{lowered}") if is_compound else number * parse_duration(f"1{lowered}")
        except ValueError:
            return None
    if "_bytes" in key:
        prefix = lowered.removesuffix("bytes").removesuffix("byte").removesuffix("b").strip()
        # In Kubernetes a small m is a thousandth.
        factor = None if unit == "m" else {"": 1.0, **_DECIMAL, **_BINARY}.get(prefix)
        return None if factor is None else number * factor
    if "_cores" in key:
        factor = {"m": 1e-3, "core": 1.0, "cores": 1.0, "cpu": 1.0, "cpus": 1.0}.get(lowered)
        return None if factor is None else number * factor
    if lowered in ("%", "percent") and _RATIO_KEY.search(key):
        return number / 100.0
    return None
