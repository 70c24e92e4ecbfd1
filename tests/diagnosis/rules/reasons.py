"""Builds failures of the operator itself, and loops."""

from msgspec.structs import replace

from advisor.model.formatting import format_instant
from advisor.model.reason import Loop
from tests.diagnosis.incident_cases import stated


def of_operator(kind, *, since=0.0, last=300.0, **changed):
    """Build an ongoing failure of the operator itself, which was seen from ``since`` to ``last``."""
    return stated(kind, since, **({"last_seen": format_instant(last), "is_operator": True} | changed))


def loop(name="a", **changed):
    """Build a loop of one RayCluster that takes 90% of the reconcile time from 0 s to 300 s."""
    usual = Loop(
        kind="RayCluster",
        namespace="team",
        name=name,
        step="head",
        action="replaces its head Pod",
        count=300,
        since=0.0,
        last=300.0,
        per_second=1.0,
        requests_per_second=3.0,
        driver="",
        busy_share=0.9,
    )
    return replace(usual, **changed)
