"""Loops in the sidecar's metrics and histories."""

from collections import Counter
from operator import attrgetter
from typing import NamedTuple

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.reasons.judge import Judge
from advisor.sidecar.export.metrics_collector import make_families
from advisor.sidecar.history_rings import RecordRing
from advisor.sidecar.keys.shared_history import SharedHistory
from fakes.sidecar.looping import LoopingSidecar
from tests.reasons.looping_clusters import make_line, with_log


def list_loop_samples(sidecar, now):
    return [
        sample
        for family in make_families(sidecar.data.view(now))
        for sample in family.samples
        if "_loop_" in sample.name
    ]


@pytest.mark.long
def test_loop_is_exposed_while_it_lasts():
    sidecar = LoopingSidecar()
    sidecar.run(20)
    steps, requests = list_loop_samples(sidecar, sidecar.now + 1)
    assert (steps.value, requests.value) == (10, 20)
    assert (steps.labels["object_name"], steps.labels["driver"]) == ("demo", "UnexpectedAdmissionError")
    assert list_loop_samples(sidecar, sidecar.now + 70) == []


@pytest.mark.long
def test_loop_displaces_only_its_own_history_and_stays_in_the_recording():
    sidecar, judge = LoopingSidecar(), Judge()
    sidecar.data.resize(0.05)
    before = sidecar.list_quiet_evidence()
    sidecar.run(120)
    assert sidecar.list_quiet_evidence() == before
    changes = list(sidecar.data.held(lambda: None).changes())
    for change in changes:
        judge.add_change(change)
    assert [hold.loop.driver for hold in judge.loops.list_holds(sidecar.now)] == ["UnexpectedAdmissionError"]
    workers = Counter(change.event for change in changes if change.node_type == "worker")
    assert workers["EXISTING"] + workers["ADDED"] == workers["DELETED"] < 400


def test_deletions_of_one_reconcile_take_one_record_and_give_the_same_loop():
    live = with_log(make_line(age, "Deleting pod", name=f"w{n}") for age in range(120, 0, -10) for n in range(50))
    (reason,), ring = live.reasons, RecordRing(most=30)
    ring.add(live.records)
    live.records = ring.records()
    assert live.reasons == (reason,)


class Item(NamedTuple):
    time: float
    key: str


@given(st.lists(st.sampled_from("abc") | st.sets(st.sampled_from("abc")), min_size=40, max_size=150))
@pytest.mark.long
def test_each_key_keeps_its_newest_items_whenever_loops_begin_and_end(actions):
    history, added, dropped = SharedHistory(attrgetter("key"), lambda _: 1), [], []
    for time, action in enumerate(actions):
        if isinstance(action, set):
            history.set_loops({key: key for key in action})
        else:
            added.append(Item(time, action))
            history.append(added[-1])
            dropped += [item for item, _ in history.shrink(8)]
    assert len(list(history)) == min(8, len(added))
    assert sorted([*dropped, *history], key=attrgetter("key")) == sorted(added, key=attrgetter("key"))
