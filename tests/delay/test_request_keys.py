"""The keys of requests. Each object was created at 10 s, and got its spec at 20 s and its status at 30 s."""

from advisor.delay.request_keys import RequestKeys
from advisor.delay.state import Cluster, Family
from advisor.model.incident import Category, RequestKind
from tests.delay.changes import cluster, job, ray
from tests.delay.tables import cases, deleted, owe

TIMES = {"created_at": 10, "spec_written_at": 20, "status_written_at": 30}
SCALE_UP = {"kind": RequestKind.SCALE_UP}


@cases(
    ("fields", "purpose", "key"),
    {
        "first start": ({}, {}, "10.000"),
        "resumed": ({"state": "suspended"}, {}, "20.000"),
        "scale-up": ({}, SCALE_UP, "20.000"),
        "repair": ({}, {"category": Category.REPAIR}, "30.000"),
        "clean-up": ({}, {"category": Category.CLEANUP}, "20.000"),
        "deletion": ({"statements": deleted(50)}, {"category": Category.CLEANUP}, "50.000"),
        "start while deleted": ({"statements": deleted(50), "state": "suspended"}, {}, "20.000"),
        "no timestamp": ({"created_at": None}, {}, "99.000"),
    },
)
def test_key_of_a_cluster_is_the_time_of_the_write_that_asked(fields, purpose, key):
    actor = cluster(0, **TIMES | fields)
    assert RequestKeys().make_key(actor.id, None, owe(actor=actor, **purpose), now=99) == key


@cases(
    ("kind", "state", "fields", "key"),
    {
        "job edited in its start": ("RayJob", "Initializing", {"created_at": 19}, "10.000"),
        "cluster as old as the spec": ("RayJob", "Initializing", {"created_at": 20}, "20.000"),
        "resumed job": ("RayJob", "Initializing", {"created_at": 21}, "20.000"),
        "cluster of unknown age": ("RayJob", "Initializing", {}, "20.000"),
        "submitted job": ("RayJob", "Running", {"created_at": 19}, "20.000"),
        "new service": ("RayService", "Restarting", {}, "10.000"),
        "service that was ready": ("RayService", None, {"reached_at": 15}, "20.000"),
    },
)
def test_start_of_an_owner_is_dated_by_its_creation_only_the_first_time(kind, state, fields, key):
    owner = ray(kind, "top", 0, state=state, **TIMES)
    owned = cluster(0, **fields)
    family = Family(owner.id, owner, {"a": Cluster(owned)})
    assert RequestKeys().make_key(owner.id, family, owe(actor=owned, subject=owner.id), now=99) == key


def test_scale_up_of_an_owned_cluster_is_dated_by_the_cluster():
    owner = job(0, **TIMES)
    owed = owe(actor=cluster(0, spec_written_at=70), **SCALE_UP)
    assert RequestKeys().make_key(owner.id, Family(owner.id, owner), owed, now=99) == "70.000"


def test_time_that_is_not_later_gets_the_number_of_earlier_keys_until_the_family_is_forgotten():
    keys = RequestKeys()
    top = cluster(0).id
    made = [keys.make_key(top, None, owe(), now) for now in (5, 5, 3, 4, 6)]
    assert made == ["5.000", "5.000+1", "3.000+2", "4.000+3", "6.000"]
    keys.forget(top)
    assert keys.make_key(top, None, owe(), 5) == "5.000"
