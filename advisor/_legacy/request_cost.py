"""The counter of a request to a store, before `Cost` did the counting."""

from dataclasses import asdict, dataclass

from advisor.sources.prometheus.http.request_cost import Cost


@dataclass(slots=True)
class Meter:
    """Counts while one request is made; the fields are those of `Cost`."""

    path: str
    method: str
    attempts: int = 0
    received_bytes: int = 0
    body_bytes: int = 0
    wait_seconds: float = 0.0
    pause_seconds: float = 0.0
    parse_seconds: float = 0.0
    series: int = 0
    samples: int = 0

    def cost(self, purpose: str) -> Cost:
        """Return what was counted."""
        return Cost(purpose, **asdict(self))
