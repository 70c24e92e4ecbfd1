"""Admission webhooks that can see Ray's Pods: how they are configured, and how fast they answer."""

import msgspec


class PodWebhook(msgspec.Struct, frozen=True, kw_only=True):
    """An admission webhook whose rules and selectors can match the creation of a Ray Pod."""

    name: str
    is_mutating: bool  # a mutating and a validating webhook may have the same name
    timeout_seconds: float
    is_failing_open: bool  # `failurePolicy: Ignore`: after the timeout, the Pod is admitted unchecked
    is_called_for_events: bool = False  # its rules also match the Event that KubeRay records for each Pod

    @property
    def calls_per_worker(self) -> float:
        """The parallel calls that one reconcile worker causes. It sends a Pod's Event beside the next Pod."""
        return 2.0 if self.is_called_for_events else 1.0


class WebhookLoad(msgspec.Struct, frozen=True, kw_only=True):
    """The calls that a webhook got for creations, from all clients, and the operator's Pods of the same time."""

    since: float
    until: float
    call_count: float  # if no call was read, one for each of the operator's Pods
    call_seconds: float  # of all those calls together
    failed_ratio: float = 0.0  # the share of the calls that failed open, or whose timeout refused a Pod
    own_ratio: float = 1.0  # the share of the calls that can have been the operator's
    workers: float  # the most reconcile workers that the operator had; 0 if unknown
    pod_count: int = 0  # of the operator
    pod_seconds: float | None = None  # the most that the webhook can have spent on one; null in earlier releases

    def __post_init__(self) -> None:
        """Let the operator's Pods stand in for unread calls. Earlier releases divide by their number and time."""
        if self.pod_seconds and not self.mean_seconds:
            msgspec.structs.force_setattr(self, "call_count", float(self.pod_count))
            msgspec.structs.force_setattr(self, "call_seconds", self.pod_count * self.pod_seconds)

    @property
    def mean_seconds(self) -> float:
        """The mean time of a call, whether or not it was answered; 0 without calls."""
        return self.call_seconds / self.call_count if self.call_count else 0.0

    @property
    def pods_per_second(self) -> float:
        """The rate of the operator's Pods, whether or not their calls were answered."""
        return self.pod_count / (self.until - self.since)


class MeasuredWebhook(msgspec.Struct, frozen=True, kw_only=True):
    """A webhook, with the load that shows best how many calls it can answer."""

    webhook: PodWebhook
    load: WebhookLoad | None = None  # null if it has judged no Pod of the operator
    better_load: WebhookLoad | None = None  # from before the webhook became slower; it counts again if that ends
