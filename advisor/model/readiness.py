"""What an operator can take, as calculated from the costs of its usual work."""

from typing import Final

import msgspec

REFERENCE_BURST: Final = 100
"""The objects of the burst to prepare for, unless users state their own: a sweep, or a morning's scheduled jobs."""
ASSUMABLE: Final = ("pod_count", "pod_seconds", "write_seconds", "pod_start_seconds", "poll_seconds", "cpu_seconds")
"""The costs that keep their default until they are measured."""


class Costs(msgspec.Struct, frozen=True, kw_only=True):
    """A platform's usual object, and what the operator spends on it. The defaults are those of a quick API server."""

    kind: str = "RayCluster"  # or RayJob, RayService
    pod_count: int = 4  # of one object, with its head
    pod_seconds: float = 0.025  # to create one Pod, with its admission webhooks
    write_seconds: float = 0.025  # of any other API request
    pod_start_seconds: float = 20.0  # from the creation of an object's last Pod until all of its Pods run
    cpu_seconds: float = 0.003  # the operator's CPU time for one API request or one call to a Ray dashboard
    polled_kind: str = "RayJob"  # or RayService, if their polls take more time
    poll_seconds: float = 0.1  # for how long one poll holds a worker
    running_count: int = 0  # the objects of ``polled_kind`` that run
    max_pods_per_second: float | None = None  # the API server's capacity; null if it was never met
    assumed: tuple[str, ...] = ASSUMABLE  # the keys above that were not measured
    measured_pods: int = 0  # on how many Pods ``pod_seconds`` rests


class Capability(msgspec.Struct, frozen=True, kw_only=True):
    """What the operator can take with some settings. The three counts are round, and each holds on its own."""

    settings: dict[str, float]  # a missing one is taken to be no limit
    burst_count: int  # usual objects that can arrive at the same time, and meet the objective
    per_minute: int  # usual objects that can keep arriving
    running_count: int  # running objects that it can poll
    limit: str  # what a burst meets first: concurrency, cpu_cores, qps or api_server
    delay_seconds: float  # the predicted mean operator delay of the reference burst
    meets_objective: bool  # whether that burst is predicted to be in time


class Readiness(msgspec.Struct, frozen=True, kw_only=True):
    """How ready the operator is for a reference burst of its usual objects."""

    costs: Costs
    burst_count: int  # the objects of the reference burst
    is_stated: bool = False  # whether the user has given that number
    present: Capability
    prepared: Capability | None = None  # with the values of the preparation; null if there is none to apply
    bound: str = ""  # a sentence on what keeps the prepared workers from being more
    values: dict[str, float] = {}  # of the preparation; they stay once it is applied, or while other advice goes first
    is_final: bool = False  # whether those values hold, since the costs were measured or the values applied
    limiting_webhook: str = ""  # the webhook whose timeout is the bound, if any

    @property
    def is_assumed(self) -> bool:
        """Whether no creation of a Pod was measured, on whose time all figures depend."""
        return "pod_seconds" in self.costs.assumed

    @property
    def is_held_back(self) -> bool:
        """Whether the burst stays late with the workers that a webhook allows."""
        return bool(self.limiting_webhook) and not (self.prepared or self.present).meets_objective
