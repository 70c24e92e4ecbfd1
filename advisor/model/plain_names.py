"""Hands the settings' names to Python callers as plain strings, as a stored report has them.

A `SettingName` equals its string, but it prints differently, and ``yaml.safe_dump`` refuses it.
"""

from typing import TypeVar, cast

import msgspec
from msgspec.structs import asdict, replace

from advisor.model.setting_table import SettingName

_Value = TypeVar("_Value")


def with_plain_names(value: _Value) -> _Value:
    """Return an equal value without any `SettingName` in its structs, dicts and tuples.

    >>> with_plain_names(({SettingName.QPS: 50.0}, SettingName.CPU))
    ({'qps': 50.0}, 'cpu_cores')
    """
    return cast("_Value", _convert(value))


def _convert(value: object) -> object:
    if isinstance(value, SettingName):
        return value.value
    if isinstance(value, msgspec.Struct):
        return replace(value, **with_plain_names(asdict(value)))
    if isinstance(value, dict):
        return {_convert(key): _convert(item) for key, item in value.items()}
    if type(value) is tuple:  # a named tuple would lose its class
        return tuple(map(_convert, value))
    return value
