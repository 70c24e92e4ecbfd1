"""A service whose record holds two hours of requests, with outages at given times."""

from advisor.model.finding import FindingCode, Severity
from advisor.model.signal import Window
from fakes.service.drawn_history import add_requests, explain_incidents
from fakes.service.running_service import NOW, World

OBSERVED = Window(NOW - 7200.0, NOW)
PAST, ONGOING = Window(NOW - 6000.0, NOW - 5400.0), Window(NOW - 300.0, NOW + 900.0)


def make_world(*outages: Window, observed: Window = OBSERVED) -> World:
    """Record a request every 10 s, beside a report that finds nothing."""
    world = World(kind="sidecar")
    world.analysed("one", severity=Severity.INFO, finding=FindingCode.HEALTHY)
    add_requests(world.store, "one", observed, outages)
    explain_incidents(world.store, "one")
    return world
