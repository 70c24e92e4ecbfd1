"""Quantities of Kubernetes, such as ``500m`` or ``2Gi`` (kubernetes/apimachinery, pkg/api/resource/quantity.go)."""

import re
from functools import lru_cache
from typing import Final

_FACTORS: Final = {
    "m": 1e-3,
    **{letter: 1000.0**power for power, letter in enumerate("kMGTPE", 1)},
    **{f"{letter}i": 1024.0**power for power, letter in enumerate("KMGTPE", 1)},
}
_NUMBER: Final = r"[0-9]{1,20}(?:\.[0-9]{0,20})?|\.[0-9]{1,20}"
_QUANTITY: Final = re.compile(rf"({_NUMBER})(?:([eE][+-]?[0-9]{{1,2}})|({'|'.join(_FACTORS)}))?")
_MAX_CHARACTERS: Final = 50


def parse_kubernetes_quantity(value: object) -> float | None:
    """Return the cores or bytes of a quantity; None for any other value."""
    text = str(value).strip(" ")
    return _parse_text(text) if len(text) <= _MAX_CHARACTERS else None


@lru_cache(maxsize=256)
def _parse_text(text: str) -> float | None:
    """Parse a quantity. The same few come again with each change of each object."""
    match = _QUANTITY.fullmatch(text)
    if match is None:
        return None
    number, exponent, unit = match.groups(default="")
    return float(number + exponent) * _FACTORS.get(unit, 1.0)
