"""Which objects are stored, and which families a change affects."""

from msgspec.structs import replace

from advisor.delay.families import Families
from advisor.delay.state import is_ray_pod
from tests.delay.changes import cluster, job, pod
from tests.delay.tables import cases, deleted

JOB = job(0).id
CLUSTER = cluster(0).id
NEW = cluster(0, "ADDED", workers=3)
OWNED = cluster(0, "ADDED", owner="RayJob/job")
NEEDING = job(0, state="Running", cluster="a")
GONE_POD = pod(9, "w1", "DELETED")


def store(*changes):
    families = Families()
    for change in changes:
        families.update(change)
    return families


@cases(
    ("before", "change", "tops"),
    {
        "owned cluster": ([], OWNED, [JOB]),
        "foreign owner": ([], cluster(0, owner="Other/x"), [CLUSTER]),
        "adopted": ([NEW], OWNED, [CLUSTER, JOB]),
        "needed": ([NEEDING], NEW, [CLUSTER, JOB]),
        "no longer needed": ([NEEDING, job(1, state="Complete", cluster="a")], NEW, [CLUSTER]),
        "needed by the remaining job": (
            [NEEDING, replace(NEEDING, name="b"), replace(NEEDING, name="b", event="DELETED")],
            NEW,
            [CLUSTER, JOB],
        ),
        "Pod of an unknown cluster": ([], pod(0, "w1"), []),
        "new Pod": ([OWNED], pod(0, "w1"), [JOB]),
        "one of two is ready": ([NEW, pod(0, "w1"), pod(0, "w2")], pod(1, "w1", "MODIFIED", ready=True), []),
        "the last is ready": ([NEW, pod(0, "w1")], pod(1, "w1", "MODIFIED", ready=True), [CLUSTER]),
    },
)
def test_change_affects_the_families_whose_steps_it_can_alter(before, change, tops):
    assert store(*before).update(change) == tops


@cases(
    ("changes", "tops"),
    {
        "deleted cluster": ([NEW, cluster(1, "DELETED")], []),
        "deleted job": ([NEEDING, job(1, "DELETED")], []),
        "cluster outlives its job": ([NEEDING, OWNED, job(1, "DELETED")], [JOB]),
        "job outlives its cluster": ([NEEDING, OWNED, replace(OWNED, event="DELETED")], [JOB]),
        "adopted": ([NEW, OWNED], [JOB]),
    },
)
def test_family_exists_while_its_top_or_a_cluster_does(changes, tops):
    assert store(*changes).list_tops() == tops


@cases(
    ("before", "change", "is_stored"),
    {
        "job": ([NEEDING], NEEDING, True),
        "job of a known cluster": ([OWNED], NEEDING, False),
        "unknown job": ([], NEEDING, False),
        "cluster": ([NEW], NEW, True),
        "unknown cluster": ([], NEW, False),
        "cluster of a known Pod": ([pod(0, "w1")], NEW, False),
        "Pod": ([pod(0, "w1")], pod(0, "w1"), True),
        "deleted Pod": ([NEW, pod(0, "w1"), GONE_POD], pod(0, "w1"), False),
    },
)
def test_object_is_stored_from_its_first_sight_until_its_deletion(before, change, is_stored):
    assert store(*before).has(change) == is_stored


@cases(
    ("changes", "created_at"),
    {
        "observed": ([pod(5, "w1", created_at=3), pod(8, "w1", "MODIFIED", created_at=3)], 5),
        "found": ([pod(5, "w1", "EXISTING", created_at=3)], 3),
        "no timestamp": ([pod(5, "w1", "EXISTING")], 0),
        "ended": ([pod(5, "w1", phase="Succeeded")], None),
        "terminating": ([pod(5, "w1", statements=deleted())], None),
        "gone": ([NEW, pod(5, "w1"), GONE_POD], None),
        "unknown": ([], None),
    },
)
def test_only_a_live_pod_has_a_creation_time(changes, created_at):
    assert store(*changes).get_live_pod_creation(GONE_POD) == created_at


@cases(
    ("changes", "count"),
    {
        "by the spec": ([cluster(0, workers=3)], 4),
        "by the status": ([cluster(0, workers=9, desired=4)], 5),
        "less the known Pods": ([pod(0, "w1"), pod(0, "w2"), cluster(0, desired=4)], 3),
        "more are known": ([pod(0, "w1"), pod(0, "w2"), cluster(0, desired=0)], 0),
        "listed": ([cluster(0, "EXISTING"), pod(0, "w1", "EXISTING")], 0),
        "created": ([NEW, cluster(1)], 0),
        "suspended": ([cluster(0, is_suspended=True)], 0),
        "one appears": ([cluster(0, desired=4), pod(1, "w1", "MODIFIED"), pod(2, "w1", "MODIFIED")], 4),
        "a new one": ([cluster(0, desired=4), pod(1, "w1")], 5),
        "deleted": ([cluster(0, desired=4), pod(1, "w1"), cluster(2, "DELETED")], 0),
    },
)
def test_pods_are_assumed_for_a_cluster_that_is_first_seen_in_a_modification(changes, count):
    assert store(*changes).get_cluster(NEW).unseen_count == count


@cases(
    ("state", "fields", "is_needed"),
    {
        "running": ("Running", {}, True),
        "finished": ("Failed", {}, False),
        "unnamed": ("Running", {"cluster": ""}, False),
        "missing": ("Running", {"cluster": "b"}, False),
        "selecting": ("Initializing", {"is_cluster_selected": True}, True),
        "has selected": ("Running", {"is_cluster_selected": True}, False),
        "new with a selector": ("", {"is_cluster_selected": True}, False),
    },
)
def test_family_has_the_named_cluster_while_it_needs_it(state, fields, is_needed):
    family = store(NEW, job(0, state=state, **{"cluster": "a"} | fields)).get(JOB)
    assert family.selected == (NEW if is_needed else None)


@cases(
    ("fields", "is_ray"),
    {
        "no type": ({"node_type": None}, True),
        "submitter": ({"node_type": "submitter"}, False),
        "no cluster": ({"cluster": None}, False),
    },
)
def test_only_pods_of_a_cluster_are_ray_pods(fields, is_ray):
    assert is_ray_pod(replace(pod(0, "w1"), **fields)) == is_ray
