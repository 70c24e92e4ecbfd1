import pytest
from msgspec.structs import replace

from advisor.advice.loads.naming import describe_occurrence, name_load
from advisor.model.advice import LoadKind
from advisor.model.incident import Category
from tests.advice.trials import make_hard, occur


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"kind": LoadKind.RAYJOBS, "object_count": 60}, "60 RayJobs"),
        ({"kind": LoadKind.RAYJOBS}, "800 new Pods"),
        ({"kind": LoadKind.PODS, "category": Category.REPAIR, "object_count": 60}, "60 lost Pods"),
        ({"kind": LoadKind.PODS, "category": Category.REPAIR}, "800 lost Pods"),
        ({"kind": LoadKind.PODS, "category": Category.CLEANUP, "object_count": 60}, "clean-up of 800"),
        ({"kind": LoadKind.SLOW_API_SERVER}, "slow API server"),
    ],
)
def test_load_is_named_by_its_objects_if_they_were_counted(fields, words):
    assert words in name_load(make_hard(**{"size": 800} | fields))


def test_occurrence_has_its_time_and_what_is_known_of_delay_and_settings():
    seen = occur(4, day=1, delay_seconds=40.0)
    whole = describe_occurrence(make_hard(seen), seen)
    bare = describe_occurrence(make_hard(seen), replace(seen, delay_seconds=None, settings={}))
    assert bare.endswith("1970-01-02 00:00 UTC")
    assert all(part in whole for part in (bare, "40 s", "concurrency 4, QPS 100"))


def test_occurrence_has_no_brackets_if_none_of_its_known_settings_is_shown():
    seen = replace(occur(4, day=1, delay_seconds=40.0), settings={"burst": 200.0})
    assert describe_occurrence(make_hard(seen), seen).endswith("40 s")
