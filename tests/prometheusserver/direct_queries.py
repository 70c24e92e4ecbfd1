"""Direct queries to a Prometheus, without the product."""

from typing import Any

import httpx

from fakes.prometheus.server import CLIENT

Labels = frozenset[tuple[str, str]]


def instant(address: str, query: str, time: float) -> list[dict[str, Any]]:
    """Run an instant query and return its result."""
    answer = httpx.post(f"{address}/api/v1/query", data={"query": query, "time": f"{time}"}, **CLIENT)
    found: list[dict[str, Any]] = answer.raise_for_status().json()["data"]["result"]
    return found


def samples(address: str, start: float, end: float, selector: str = '{__name__!=""}') -> dict[Labels, list[list[Any]]]:
    """Return stored [time, value text] pairs by series, both bounds included."""
    # Newer releases exclude the start of a range, so add one second.
    found = instant(address, f"{selector}[{round((end - start + 1) * 1000)}ms]", end)
    return {frozenset(series["metric"].items()): series["values"] for series in found}
