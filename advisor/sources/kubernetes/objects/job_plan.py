"""When KubeRay has to end a RayJob, and what it has to delete afterwards.

The rules are those of ray-project/kuberay, ray-operator/controllers/ray/rayjob_controller.go.
"""

from collections.abc import Iterator

import msgspec

from advisor.model.inputs.source_data import DeletionPolicy, JobPlan
from advisor.sources.kubernetes.objects.statuses import RayStatus, to_timestamp
from advisor.sources.logs.ray.cluster_spec import ClusterSpec


class _RuleCondition(msgspec.Struct, rename="camel"):
    job_status: str | None = None
    job_deployment_status: str | None = None
    ttl_seconds: int | None = None


class _Rule(msgspec.Struct):
    policy: str | None = None
    condition: _RuleCondition | None = None


class _DeletionStrategy(msgspec.Struct, rename="camel"):
    deletion_rules: list[_Rule] | None = None
    on_success: _Rule | None = None
    on_failure: _Rule | None = None


class JobSpec(ClusterSpec, rename="camel"):
    """With the fields that a RayJob's plan needs."""

    shutdown_after_job_finishes: bool | None = None
    ttl_seconds_after_finished: int | None = None
    job_id: str | int | None = None
    active_deadline_seconds: int | None = None
    pre_running_deadline_seconds: int | None = None
    deletion_strategy: _DeletionStrategy | None = None
    deletion_policy: str | None = None  # KubeRay 1.3 and 1.4


def make_job_plan(spec: JobSpec, status: RayStatus) -> JobPlan:
    """Return the plan of a RayJob in its present state."""
    started_at, ended_at, state = to_timestamp(status.start_time), to_timestamp(status.end_time), status.any_state
    if ended_at is not None and state in ("Complete", "Failed"):
        known = ((policy, seconds) for policy, seconds in _list_policies(spec, status) if policy in set(DeletionPolicy))
        return JobPlan(deletions=tuple((DeletionPolicy(policy), ended_at + seconds) for policy, seconds in known))
    limits = (
        None if state == "Waiting" else spec.active_deadline_seconds,
        None if state == "Running" else spec.pre_running_deadline_seconds,
    )
    deadlines = (started_at + seconds for seconds in limits if started_at is not None and seconds is not None)
    return JobPlan(deadline_at=min(deadlines, default=None), has_job_id=state == "Waiting" and bool(spec.job_id))


def _list_policies(spec: JobSpec, status: RayStatus) -> Iterator[tuple[str, int]]:
    """Yield the policies that apply to a finished RayJob, each with its seconds after the end."""
    strategy, ttl_seconds = spec.deletion_strategy, spec.ttl_seconds_after_finished or 0
    if strategy is not None and strategy.deletion_rules is not None:
        for rule in strategy.deletion_rules:
            condition = rule.condition or _RuleCondition()
            if condition.job_status == status.job_status or condition.job_deployment_status == status.any_state:
                yield rule.policy or "", condition.ttl_seconds or 0
    elif strategy is not None:
        if chosen := {"SUCCEEDED": strategy.on_success, "FAILED": strategy.on_failure}.get(status.job_status):
            yield chosen.policy or "", ttl_seconds
    elif spec.deletion_policy:
        yield spec.deletion_policy, ttl_seconds
    elif spec.shutdown_after_job_finishes:
        yield DeletionPolicy.SHUTDOWN, ttl_seconds
