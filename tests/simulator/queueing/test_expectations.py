from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor._legacy.object_store import KubeObject, ObjectStore
from advisor.simulator.queueing.expectations import (
    CREATE_TIMEOUT_NS,
    HEAD_GROUP,
    ScaleAction,
    ScaleExpectations,
    UnmetExpectation,
)
from advisor.simulator.queueing.informer import InformerCache

SECOND: Final = 1_000_000_000
CLUSTER: Final = "ns/c"
GROUP: Final = "workers"
POD: Final = "ns/p"


class TestCreate:
    def test_create_is_met_once_pod_is_in_cache(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(0, CLUSTER, GROUP, POD)
        assert not expectations.is_satisfied(SECOND, CLUSTER, GROUP, ())
        assert expectations.is_satisfied(SECOND, CLUSTER, GROUP, {POD})

    def test_met_create_stays_met_when_pod_vanishes(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(0, CLUSTER, GROUP, POD)
        assert expectations.is_satisfied(SECOND, CLUSTER, GROUP, {POD})
        assert expectations.is_satisfied(2 * SECOND, CLUSTER, GROUP, ())

    @pytest.mark.parametrize(("waited_ns", "satisfied"), [(CREATE_TIMEOUT_NS, False), (CREATE_TIMEOUT_NS + 1, True)])
    def test_create_expires_after_timeout(self, waited_ns: int, *, satisfied: bool) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(7, CLUSTER, GROUP, POD)
        assert expectations.is_satisfied(7 + waited_ns, CLUSTER, GROUP, ()) is satisfied


class TestDelete:
    def test_delete_is_met_once_pod_leaves_cache(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_delete(0, CLUSTER, GROUP, POD)
        assert not expectations.is_satisfied(SECOND, CLUSTER, GROUP, {POD})
        assert expectations.is_satisfied(SECOND, CLUSTER, GROUP, ())

    def test_delete_never_expires(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_delete(0, CLUSTER, GROUP, POD)
        assert not expectations.is_satisfied(24 * 3600 * SECOND, CLUSTER, GROUP, {POD})

    def test_delete_replaces_create_of_same_pod(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(0, CLUSTER, GROUP, POD)
        expectations.expect_delete(SECOND, CLUSTER, GROUP, POD)
        assert not expectations.is_satisfied(SECOND, CLUSTER, GROUP, {POD})
        assert expectations.is_satisfied(SECOND, CLUSTER, GROUP, ())


class TestGroups:
    def test_unmet_expectation_blocks_only_its_group(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(0, CLUSTER, GROUP, POD)
        assert not expectations.is_satisfied(0, CLUSTER, GROUP, ())
        assert expectations.is_satisfied(0, CLUSTER, HEAD_GROUP, ())
        assert expectations.is_satisfied(0, CLUSTER, "others", ())
        assert expectations.is_satisfied(0, "ns/d", GROUP, ())

    def test_group_is_satisfied_only_when_all_pods_are(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(0, CLUSTER, GROUP, "ns/p")
        expectations.expect_create(0, CLUSTER, GROUP, "ns/q")
        expectations.expect_delete(0, CLUSTER, GROUP, "ns/r")
        assert not expectations.is_satisfied(0, CLUSTER, GROUP, {"ns/p", "ns/r"})
        assert not expectations.is_satisfied(0, CLUSTER, GROUP, {"ns/q", "ns/r"})
        assert expectations.is_satisfied(0, CLUSTER, GROUP, {"ns/q"})


class TestForgetting:
    def test_forget_cluster_drops_only_its_expectations(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(0, CLUSTER, HEAD_GROUP, "ns/h")
        expectations.expect_create(0, CLUSTER, GROUP, POD)
        expectations.expect_create(0, "ns/d", GROUP, "ns/q")
        expectations.forget_cluster(CLUSTER)
        expectations.forget_cluster("ns/unknown")
        assert expectations.is_satisfied(0, CLUSTER, HEAD_GROUP, ())
        assert expectations.is_satisfied(0, CLUSTER, GROUP, ())
        assert not expectations.is_satisfied(0, "ns/d", GROUP, ())


class TestUnmet:
    def test_unmet_lists_pods_with_age_and_drops_nothing(self) -> None:
        expectations = ScaleExpectations()
        expectations.expect_create(0, CLUSTER, HEAD_GROUP, "ns/h")
        expectations.expect_create(2 * SECOND, CLUSTER, GROUP, "ns/p")
        expectations.expect_delete(3 * SECOND, "ns/d", GROUP, "ns/q")
        assert list(expectations.unmet(5 * SECOND, {"ns/h", "ns/q"})) == [
            UnmetExpectation(CLUSTER, GROUP, "ns/p", ScaleAction.CREATE, 3 * SECOND),
            UnmetExpectation("ns/d", GROUP, "ns/q", ScaleAction.DELETE, 2 * SECOND),
        ]
        assert [expectation.pod for expectation in expectations.unmet(5 * SECOND, ())] == ["ns/h", "ns/p"]

    @given(
        st.lists(st.tuples(st.sampled_from(ScaleAction), st.sampled_from("abcd"), st.integers(0, 50)), max_size=8),
        st.frozensets(st.sampled_from("abcd")),
        st.integers(50, 100),
    )
    def test_group_is_satisfied_exactly_if_nothing_is_unmet(
        self, recorded: list[tuple[ScaleAction, str, int]], seen: frozenset[str], now: int
    ) -> None:
        expectations = ScaleExpectations()
        for action, pod, at in recorded:
            expect = expectations.expect_create if action is ScaleAction.CREATE else expectations.expect_delete
            expect(at * SECOND, CLUSTER, GROUP, pod)
        unmet = list(expectations.unmet(now * SECOND, seen))
        assert expectations.is_satisfied(now * SECOND, CLUSTER, GROUP, seen) is (unmet == [])
        assert list(expectations.unmet(now * SECOND, seen)) == unmet


def test_create_is_met_by_informer_cache_not_api_server() -> None:
    store = ObjectStore()
    cache: InformerCache[KubeObject] = InformerCache()
    cache.receive_list(0, ())
    expectations = ScaleExpectations()
    event = store.create(0, KubeObject("Pod", "ns", "p")).event
    assert event is not None
    expectations.expect_create(0, CLUSTER, GROUP, POD)
    assert not expectations.is_satisfied(0, CLUSTER, GROUP, cache)
    cache.receive(SECOND, event)
    assert expectations.is_satisfied(SECOND, CLUSTER, GROUP, cache)
