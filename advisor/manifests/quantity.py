"""Quantities of Kubernetes, such as ``500m`` or ``2Gi`` (kubernetes/apimachinery, pkg/api/resource/quantity.go)."""

import re
from typing import Final

_FACTORS: Final = {
    "m": 1e-3,
    **{letter: 1000.0**power for power, letter in enumerate("kMGTPE", 1)},
    **{f"{letter}i": 1024.0**power for power, letter in enumerate("KMGTPE", 1)},
}
_NUMBER: Final = r"[0-9]{1,20}(?:\.[0-9]{0,20})?|\.[0-9]{1,20}"
_QUANTITY: Final = re.compile(rf"({_NUMBER})(?:([eE][+-]?[0-9]{{1,2}})|({'|'.join(_FACTORS)}))?")


def parse_kubernetes_quantity(value: object) -> float | None:
    """Return the cores or bytes of a quantity; None for any other value."""
    match = _QUANTITY.fullmatch(str(value).strip(" "))
    if match is None:
        return None
    number, exponent, unit = match.groups(default="")
    return float(number + exponent) * _FACTORS.get(unit, 1.0)
