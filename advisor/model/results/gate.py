"""Allowed ranges of a report's figures, and the result of a check: the contract of ``gate --output json``."""

from typing import Literal

import msgspec


class AllowedRange(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Bounds of a figure, in its unit; a bound that is absent does not count."""

    least: float | None = None
    most: float | None = None


class AllowedRanges(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A file with allowed ranges by name of the figure."""

    schema: Literal["kuberay-advisor/allowed/v1"]
    figures: dict[str, AllowedRange]


class CheckedFigure(msgspec.Struct, frozen=True, kw_only=True):
    """A figure beside its range; a null value is unknown, which is not allowed either."""

    name: str
    least: float | None
    most: float | None
    value: float | None
    unit: str
    is_allowed: bool
    reason: str = ""
    """Why the value is unknown."""
