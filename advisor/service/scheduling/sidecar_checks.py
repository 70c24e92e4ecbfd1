"""Polls what watchers and sidecars report about their inputs, so that pages need no request."""

import threading
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Final

from advisor.model.results.checks import Check
from advisor.service.background import run_in_background
from advisor.service.configuration.operators import OperatorSpec
from advisor.sources.fleet_file import make_scrape_access
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess
from advisor.sources.recordings.sidecar import parse_sidecar_url, read_checks

_INTERVAL_SECONDS: Final = 15.0


class SidecarChecks:
    """The latest checks of each operator's watcher or sidecar."""

    def __init__(self) -> None:
        self._latest: dict[str, Sequence[Check]] = {}

    def get(self, operator: str) -> Sequence[Check]:
        """Return an operator's checks; none without a sidecar that answers."""
        return self._latest.get(operator, ())

    def start(self, operators: Iterable[OperatorSpec], until: threading.Event) -> None:
        """Forget all checks, and poll each sidecar in a thread until the event is set."""
        # A new mapping, so that a late answer for the configuration before cannot show.
        self._latest = {}
        for operator in operators:
            if (spec := operator.sidecar) is not None:
                sidecar, access = parse_sidecar_url(spec.url), make_scrape_access(spec)
                poll = partial(_poll, sidecar, access, until, self._latest, operator.name)
                run_in_background(poll, f"sidecar checks {operator.name}")


def _poll(
    sidecar: Endpoint, access: ScrapeAccess, until: threading.Event, latest: dict[str, Sequence[Check]], operator: str
) -> None:
    while not until.is_set():
        latest[operator] = read_checks(sidecar, access)
        until.wait(_INTERVAL_SECONDS)
