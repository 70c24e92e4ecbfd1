"""Run panel queries in a real Prometheus over its whole time range."""

from typing import Any, Final

import httpx

INTERVAL: Final = "10s"
"""In place of $__rate_interval: recordings are scraped every 2 s."""
LOOKBACK: Final = ("--query.lookback-delta=5s",)
"""Blocks created from text lack the staleness markers that scraping writes when a series ends."""
RANGE: Final = "1m"
"""In place of $__range."""
STEP_SECONDS: Final = 2.0


def ranged(client: httpx.Client, query: str, start: float, end: float) -> tuple[list[dict[str, Any]], str]:
    """Return a query's curves without non-finite values, and any error or warnings.

    A NaN is an error too. Grafana takes it for a missing value, and so the legend says that the source is missing.
    """
    answer = client.post(
        "/api/v1/query_range", data={"query": query, "start": f"{start}", "end": f"{end}", "step": f"{STEP_SECONDS}"}
    ).json()
    if answer["status"] != "success":
        return [], str(answer["error"])
    kept, complaints = [], list(answer.get("warnings", ()))
    for series in answer["data"]["result"]:
        if any(value == "NaN" for _, value in series["values"]):
            complaints.append(f"NaN in {series['metric']}")
        values = [
            (float(time), float(value)) for time, value in series["values"] if value not in {"NaN", "+Inf", "-Inf"}
        ]
        if values:
            kept.append({"metric": series["metric"], "values": values})
    return kept, "; ".join(complaints)
