"""Draws the platforms. On each, the operator has the defaults of KubeRay's chart."""

from random import Random
from typing import Final

import msgspec

from lab.binaries import KubeRayRelease

FIRST_DAY: Final = "first-day"
_SHAPES: Final = {
    "clusters-webhook": ("RayCluster", True),
    "clusters": ("RayCluster", False),
    "jobs-webhook": ("RayJob", True),
    "jobs": ("RayJob", False),
}
"""The usual kind of each drawn platform, and whether it has a slow webhook."""
NAMES: Final = (*_SHAPES, FIRST_DAY)


class Platform(msgspec.Struct, frozen=True, kw_only=True):
    """A platform's usual object, and what it meets."""

    release: KubeRayRelease = "1.8.0"
    kind: str = "RayCluster"
    pod_count: int
    webhook_seconds: float  # for each Pod; 0 without a webhook
    pod_start_seconds: tuple[int, int]  # the shortest and the longest


def draw_platform(seed: int, name: str) -> Platform:
    """Draw one of a seed's four platforms, of which one has an old release. `FIRST_DAY` is the same for all seeds."""
    if name == FIRST_DAY:
        return Platform(pod_count=4, webhook_seconds=0.15, pod_start_seconds=(10, 70))
    kind, has_webhook = _SHAPES[name]
    is_old = name == Random(seed).choice(list(_SHAPES))
    random = Random(f"{name}-{seed}")
    start_seconds = random.randint(2, 6)
    return Platform(
        release="1.2.2" if is_old else "1.8.0",
        kind=kind,
        pod_count=random.randint(2, 4),
        webhook_seconds=round(random.uniform(0.1, 0.2), 2) if has_webhook else 0.0,
        pod_start_seconds=(start_seconds, 2 * start_seconds),
    )
