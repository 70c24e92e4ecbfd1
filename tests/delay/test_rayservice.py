"""The steps of a RayService itself. Each service got its spec at 20 s and was last written at 30 s."""

from advisor.delay.state import Cluster, Family
from advisor.delay.steps import Behaviour
from advisor.delay.steps.rayservice import list_service_steps
from advisor.model.reason import Statement, StatementSource
from tests.delay.changes import cluster, ray
from tests.delay.tables import cases, deleted

LIVE = Cluster(cluster(0))
GOING = Cluster(cluster(0, statements=deleted()))
DELETED = {"statements": deleted(50, "ray.io/rayservice-finalizer")}
NAMED = {"cluster": "a"}
EDITED = NAMED | {"generation": 3, "observed": 2}
SUSPENDS = {"is_suspended": True}


def list_steps(fields, owned, acknowledges_updates=True):
    latest = ray("RayService", "s", 0, spec_written_at=20, written_at=30, **fields)
    family = Family(latest.id, latest, {"a": owned} if owned else {})
    return list(list_service_steps(latest, family, Behaviour(acknowledges_updates=acknowledges_updates)))


def stating(reason):
    return {"statements": (Statement(source=StatementSource.CONDITION, reason=reason),)}


@cases(
    ("fields", "owned", "steps"),
    {
        "new": ({}, None, [("initialise", 20)]),
        "watch lags": ({}, LIVE, []),
        "timed out": (stating("InitializingTimeout"), None, []),
        "initialising": (stating("Initializing"), None, [("initialise", 20)]),
        "no endpoints": (stating("ZeroServeEndpoints"), None, [("initialise", 20)]),
        "named": (EDITED, None, [("create-cluster", 30)]),
        "lost its cluster": (NAMED | {"ready": True}, None, [("create-cluster", None)]),
        "upgrades": (NAMED | {"ready": True, "is_upgrading": True}, None, [("create-cluster", 30)]),
        "edited": (EDITED, LIVE, [("update", 20)]),
        "current": (EDITED | {"observed": 3}, LIVE, []),
        "status is ahead": (EDITED | {"observed": 4}, LIVE, []),
        "nothing observed": (EDITED | {"observed": None}, LIVE, []),
        "unknown generation": (NAMED | {"observed": 0}, LIVE, []),
        "deleted": (DELETED, LIVE, [("delete-cluster", 50)]),
        "deleted behind its cluster": (DELETED, GOING, [("wait", 50)]),
        "deleted without a cluster": (DELETED, None, [("remove-finalizer", 50)]),
        "foreign finalizer": ({"statements": deleted()}, LIVE, []),
        "suspended": (EDITED | SUSPENDS, LIVE, [("suspend", 20)]),
        "suspension is observed": (NAMED | SUSPENDS, LIVE, []),
        "suspended and unnamed": (SUSPENDS, LIVE, [("delete-cluster", 20)]),
        "suspended behind its cluster": (SUSPENDS, GOING, []),
    },
)
def test_service_has_the_step_and_due_time_of_its_status(fields, owned, steps):
    assert [(owed.step, owed.due_at) for owed in list_steps(fields, owned)] == steps


@cases(
    ("fields", "acknowledges", "certainties"),
    {
        "ready": ({"ready": True}, True, [True]),
        "readiness unknown": ({}, True, [True]),
        "not ready": ({"ready": False}, True, [False]),
        "unknown release": ({}, None, []),
        "release shown by the condition": ({"reached_at": 5}, None, [True]),
        "suspended in an unknown release": (SUSPENDS, None, []),
    },
)
def test_edit_is_owed_only_by_a_release_that_acknowledges_it(fields, acknowledges, certainties):
    assert [owed.is_certain for owed in list_steps(EDITED | fields, LIVE, acknowledges)] == certainties
