"""Reads the webhook configurations, if the user may; without them, a report's risk says what to look up."""

from collections.abc import Callable
from typing import Final

from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.webhooks import read_webhook_configurations
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.webhook_samples import list_webhook_samples
from advisor.sources.recordings.live.object_changes import ObjectChanges
from advisor.sources.recordings.live.tasks import Tasks

_PAUSE_SECONDS: Final = 2.0


def follow_webhooks(
    client: KubeClient, tasks: Tasks, objects: ObjectChanges, deliver: Callable[[tuple[float, Exposition]], None]
) -> None:
    """Read the configurations once. Deliver their samples until the tasks stop, as Ray's namespaces become known."""
    try:
        configurations = read_webhook_configurations(client)
    except KubeError:
        return
    namespaces: set[str] = set()
    while True:
        namespaces |= objects.list_ray_namespaces()
        samples = list_webhook_samples(configurations.select(namespaces))
        deliver((round(client.now(), 3), Exposition(samples, {}, 0, ended=True)))
        if tasks.wait(_PAUSE_SECONDS):
            return
