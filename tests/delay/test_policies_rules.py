"""The limits from which a policy's refusals are an outage. Each refused wait began at 100 s."""

import pytest
from msgspec.structs import replace

from advisor.delay.families import Families
from advisor.delay.policies import PolicyOutages
from advisor.delay.steps import OperatorStep
from tests.delay.changes import cluster, pod
from tests.delay.tables import POLICY_FAULT, cases, make_request, owe, sized


def refuse(actor=None, step=OperatorStep.CREATE_PODS, fault=POLICY_FAULT):
    return make_request(owe(step, actor), fault).wait


def make_cluster(name, digests=("head", "worker"), workers=1, **fields):
    latest = cluster(0, "ADDED", template_digests=digests, **sized(g=workers), **{"generation": 1} | fields)
    return replace(latest, name=name)


def admit(time=50, name="old", namespace="team", **fields):
    """Return a RayCluster, and its head and worker that are created at a time."""
    pods = [replace(pod(time, own, group="g", namespace=namespace), cluster=name) for own in ("head", "w1")]
    return [make_cluster(name, namespace=namespace, **fields), *pods]


def count_stopped(changes, waits, now=220):
    families = Families()
    outages = PolicyOutages(families, {})
    for change in changes:
        families.update(change)
        outages.note_pods(change)
    return len(outages.select_stopped(waits, now))


@cases(
    ("namespaces", "served_at", "count"),
    {
        "one": ("aa", 0, 0),
        "two": ("ab", 99.5, 2),
        "three": ("abc", 0, 3),
        "served at the begin": ("ab", 100, 0),
        "served since": ("ab", 101, 0),
    },
)
def test_two_unserved_namespaces_are_an_outage(namespaces, served_at, count):
    waits = [refuse(fault=None), *(refuse(cluster(0, namespace=name)) for name in namespaces)]
    assert len(PolicyOutages(Families(), {OperatorStep.CREATE_PODS: served_at}).select_stopped(waits, 110)) == count


@cases(
    ("names", "now", "count"),
    {
        "two minutes": ("ab", 220, 2),
        "sooner": ("ab", 219.5, 0),
        "one cluster": ("aa", 220, 0),
        "three clusters": ("abc", 300, 3),
    },
)
def test_one_team_needs_two_clusters_and_two_minutes(names, now, count):
    assert count_stopped(admit(), [refuse(make_cluster(name)) for name in names], now) == count


@cases(
    ("changes", "is_outage"),
    {
        "at the begin": (admit(100), True),
        "since the begin": (admit(100.5), False),
        "since, and an older one later": ([*admit(101), *admit(50, "older")], False),
        "never": ([], False),
        "only the head": (admit()[:2], False),
        "other head": (admit(digests=("other", "worker")), False),
        "other worker": (admit(digests=("head", "other")), False),
        "never edited": (admit(spec_written_at=60), True),
        "edited afterwards": (admit(generation=2, spec_written_at=50.5), False),
        "unknown generation": (admit(generation=None, spec_written_at=60), False),
        "edited at that time": (admit(generation=2, spec_written_at=50), True),
        "own other template since": ([*admit(), *admit(150, "new", digests=("x", "y"))], True),
        "other team before": ([*admit(), *admit(90, namespace="other")], True),
        "other team since": ([*admit(), *admit(150, namespace="other")], False),
        "other team since, then its own": (
            [*admit(10, namespace="x"), *admit(), *admit(150, namespace="z"), *admit(160, "new", digests=("x", "y"))],
            False,
        ),
    },
)
def test_templates_must_have_been_admitted_before_and_nothing_since(changes, is_outage):
    assert count_stopped(changes, [refuse(make_cluster(name)) for name in "ab"]) == 2 * is_outage


@cases(
    ("step", "workers", "has_heads", "is_outage"),
    {
        "only admitted groups lack Pods": (OperatorStep.CREATE_PODS, 0, False, True),
        "no group lacks a Pod": (OperatorStep.CREATE_PODS, 0, True, False),
        "a new template lacks a Pod": (OperatorStep.CREATE_PODS, 1, False, False),
        "another step": (OperatorStep.DELETE_PODS, 0, False, False),
    },
)
def test_only_the_templates_of_missing_pods_count(step, workers, has_heads, is_outage):
    heads = [replace(pod(50, "head"), cluster=name) for name in "ab" if has_heads]
    waits = [refuse(make_cluster(name, ("head", "new"), workers), step) for name in "ab"]
    assert count_stopped([*admit(), *heads], waits) == 2 * is_outage


@cases(
    ("served_at", "times", "now", "is_left_behind"),
    {
        "outage lasts": (99.5, {}, 5000, False),
        "no time of a failure": (100, {}, 200, True),
        "awaits its retry": (150, {"last_at": 120}, 1124, False),
        "retry is overdue": (150, {"last_at": 120}, 1124.5, True),
        "failed with the success": (150, {"first_at": 150}, 200, False),
        "failed again": (150, {"first_at": 120, "last_at": 150.5}, 200, True),
    },
)
def test_object_is_left_behind_once_its_retry_after_the_outage_is_over(served_at, times, now, is_left_behind):
    outages = PolicyOutages(Families(), {OperatorStep.CREATE_PODS: served_at})
    assert outages.is_left_behind(refuse(fault=POLICY_FAULT._replace(**times)), now) == is_left_behind
    assert not outages.is_left_behind(refuse(fault=None), now)


@cases(("other_count", "is_remembered"), {"4096 in all": (4094, True), "one more": (4095, False)})
@pytest.mark.long
def test_template_that_was_noted_longest_ago_is_forgotten_beyond_4096(other_count, is_remembered):
    names = [f"group-{number}" for number in range(other_count)]
    others = [*(pod(60, name, group=name) for name in names), cluster(60, "ADDED", **sized(**dict.fromkeys(names, 1)))]
    assert count_stopped([*admit(), *others], [refuse(make_cluster(name)) for name in "bc"]) == 2 * is_remembered
