"""Teams' own mistakes, which last long enough to page but must not."""

from dataclasses import replace
from typing import Final

from lab.pod_starts import DRAIN_SECONDS
from lab.shift.plan import Happening, Key, Plan
from lab.workload import NO_DASHBOARD_PORT, Workload


def draw_mistakes(plan: Plan) -> None:
    """Add each mistake once; it ends when its team deletes the objects."""
    for name, make in MISTAKES.items():
        since = plan.dice.uniform(0.1, 0.6) * plan.seconds
        until = since + plan.dice.uniform(DRAIN_SECONDS + 120.0, 1200.0)
        keys = make(plan, since)
        for key in keys:
            plan.act(until, key, Workload.delete)
        plan.happenings.append(Happening(name, since, until, mistaken=tuple(key.path for key in keys)))


def _misspell_image(plan: Plan, since: float) -> list[Key]:
    job = replace(plan.draw_job("typo"), has_broken_image=True)
    plan.submit(since, job)
    return [Key("RayJob", job.team, job.name)]


def _omit_dashboard_port(plan: Plan, since: float) -> list[Key]:
    team = plan.draw_team()
    keys = [Key("RayJob", team, plan.make_name("tune")) for _ in range(plan.dice.randint(2, 4))]
    for key in keys:
        plan.act(since, key, Workload.create, head_pod=NO_DASHBOARD_PORT)
    return keys


def _drain_slowly(plan: Plan, since: float) -> list[Key]:
    """The operator counts a terminating worker, so two scale-ups stay one Pod short."""
    key = plan.draw_key("RayCluster", "draining")
    plan.act(since, key, Workload.create, enableInTreeAutoscaling=True)
    plan.act(since + 80.0, key, Workload.drain_worker)
    plan.act(since + 100.0, key, Workload.autoscale, 3)
    plan.act(since + 120.0, key, Workload.autoscale, 5)
    return [key]


def _exceed_quota(plan: Plan, since: float) -> list[Key]:
    keys = [Key("RayJob", "team-d", plan.make_name("over-quota")) for _ in range(plan.dice.randint(2, 4))]
    plan.act(0.0, keys[0], Workload.create_namespace)
    plan.act(0.0, keys[0], Workload.add_quota, "pods", 1)
    for key in keys:
        plan.act(since, key, Workload.create)
    return keys


def _omit_service_account(plan: Plan, since: float) -> list[Key]:
    key = plan.draw_key("RayCluster", "no-account")
    plan.act(since, key, Workload.create, enableInTreeAutoscaling=True, head_pod={"serviceAccountName": "ray"})
    return [key]


MISTAKES: Final = {
    "misspelt-image": _misspell_image,
    "no-dashboard-port": _omit_dashboard_port,
    "draining-worker": _drain_slowly,
    "exceeded-quota": _exceed_quota,
    "missing-service-account": _omit_service_account,
}
