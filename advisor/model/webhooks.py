"""Admission webhooks that can see Ray's Pods: how they are configured, and how fast they answer."""

import msgspec


class PodWebhook(msgspec.Struct, frozen=True, kw_only=True):
    """An admission webhook whose rules and selectors can match the creation of a Ray Pod."""

    name: str
    is_mutating: bool  # a mutating and a validating webhook may have the same name
    timeout_seconds: float
    is_failing_open: bool  # `failurePolicy: Ignore`: after the timeout, the Pod is admitted unchecked
    is_called_for_events: bool = False  # its rules also match the Event that KubeRay records for each Pod
