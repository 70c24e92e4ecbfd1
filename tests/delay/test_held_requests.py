"""How a wait that is not the operator's is shown."""

import pytest
from msgspec.structs import replace

from advisor.model.finding import Severity
from advisor.model.inputs.source_data import Setup
from advisor.reasons.chains.marking import list_held_requests
from advisor.reasons.grouping import group_reasons
from advisor.reasons.judge import Judge
from advisor.reasons.ranking import rate_reason
from fakes.kubernetes.objects import NOW, Cluster, condition, make
from tests.delay.changes import cluster, follow, metrics


def test_unexplained_wait_is_a_warning_with_its_step_however_many_share_it():
    changes = (replace(cluster(10, "ADDED"), namespace=f"team-{number}") for number in range(50))
    (reason,) = group_reasons(list_held_requests(follow(*changes, series=metrics(), until=590), Judge(), 590))
    assert (reason.object_count, rate_reason(reason), reason.message) == (
        50,
        Severity.WARNING,
        "next step: create-pods",
    )


@pytest.mark.parametrize(
    ("version", "spec", "is_teams"), [("1.7.0", {}, True), ("1.7.0", {"suspend": False}, False), ("1.8.0", {}, False)]
)
def test_removed_suspend_is_its_teams_up_to_1_7(version, spec, is_teams):
    status = {
        "state": "suspended",
        "conditions": [condition("RayClusterSuspended", "True", 900, "RayClusterSuspended")],
    }
    live = Cluster(make("RayCluster", "a", spec=spec | {"headGroupSpec": {}}, status=status), age=300)
    (request,) = follow(*live.changes, setup=Setup(version=version), until=NOW)
    reasons = group_reasons(list_held_requests([request], live.track(), NOW))
    assert (request.waiting_since is None) == is_teams
    assert [(reason.owner, "suspend: false" in reason.fix) for reason in reasons] == [("workload", True)] * is_teams
