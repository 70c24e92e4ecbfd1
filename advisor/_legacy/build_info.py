"""Recognition of a store by its build information, which the client no longer requests."""

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final


class StoreKind(enum.StrEnum):
    """Kinds of stores."""

    PROMETHEUS = "Prometheus"
    THANOS = "Thanos"
    MIMIR = "Mimir"
    CORTEX = "Cortex"
    VICTORIAMETRICS = "VictoriaMetrics"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class BuildInfo:
    """Kind and version of a store; the version is "" where unknown."""

    kind: StoreKind
    version: str


_BY_APPLICATION: Final = ((StoreKind.MIMIR, "mimir"), (StoreKind.CORTEX, "cortex"), (StoreKind.THANOS, "thanos"))


def recognise_store(data: Mapping[str, object]) -> BuildInfo:
    """Recognise a store by its build information.

    Mimir and Cortex return their name. VictoriaMetrics returns only a version, of the Prometheus that it emulates.
    Thanos returns the same keys as Prometheus, with a version below 1.
    """
    version = str(data.get("version") or "")
    application = str(data.get("application") or "").lower()
    if application:
        kind = next((kind for kind, name in _BY_APPLICATION if name in application), StoreKind.UNKNOWN)
        return BuildInfo(kind, version)
    if set(data) == {"version"}:
        return BuildInfo(StoreKind.VICTORIAMETRICS, "")
    if version.startswith("0."):
        return BuildInfo(StoreKind.THANOS, version)
    return BuildInfo(StoreKind.PROMETHEUS if version else StoreKind.UNKNOWN, version)
