"""Reads the API server's own ``/metrics``, if the user may; a report does without them silently."""

from collections.abc import Callable
from typing import Final

from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.server_metrics import read_server_metrics
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.scraping import ScrapePlan
from advisor.sources.recordings.live.tasks import Tasks

_PAUSE_SECONDS: Final = 15.0
"""The response has several megabytes, so it is read less often than the operator's."""
_MIN_READS: Final = 4
"""A short observation still gets this many, since a rate takes two."""


def follow_server_metrics(
    client: KubeClient, tasks: Tasks, plan: ScrapePlan, deliver: Callable[[tuple[float, Exposition]], None]
) -> None:
    """Deliver the time and the selected samples of each read, until the tasks stop or the server forbids it."""
    pause_seconds = max(plan.interval, min(_PAUSE_SECONDS, plan.seconds / _MIN_READS))
    while True:
        began = round(client.now(), 3)
        try:
            deliver((began, read_server_metrics(client)))
        except KubeError as error:
            if is_forbidden(error):
                return
        if tasks.wait(pause_seconds):
            return
