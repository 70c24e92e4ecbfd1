"""What each component states: one file with its patterns, meanings and fixes, and one line below."""

from typing import Final

from advisor.reasons.component import Component
from advisor.reasons.components import (
    api_server,
    batch_schedulers,
    clients,
    kubelet,
    kueue,
    node_autoscalers,
    operator,
    ray,
    raycluster,
    rayjob,
    rayservice,
    scheduler,
    spec,
)

COMPONENTS: Final[list[Component]] = [
    api_server.COMPONENT,
    batch_schedulers.COMPONENT,
    kubelet.COMPONENT,
    kueue.COMPONENT,
    node_autoscalers.COMPONENT,
    operator.COMPONENT,
    ray.COMPONENT,
    raycluster.COMPONENT,
    rayjob.COMPONENT,
    rayservice.COMPONENT,
    scheduler.COMPONENT,
    spec.COMPONENT,
    clients.COMPONENT,  # last, since it shares some patterns with the operator
]
