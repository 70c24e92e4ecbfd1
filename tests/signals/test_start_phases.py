from hypothesis import given
from hypothesis import strategies as st

from advisor.model.start import PodStart, StartPhase
from advisor.signals.objects.start_phases import ClusterTimes, attribute_start

HEAD = PodStart(created=10, scheduled=12, sandbox=13, started=43, ready=50, is_head=True, has_pull=True)


def test_head_only_start_has_every_phase() -> None:
    cluster = ClusterTimes(created=0, admitted=4, reconciled=9, last_reconciled=50, end=52)
    assert attribute_start(cluster, [HEAD]) == {
        StartPhase.ADMISSION: 4,
        StartPhase.OPERATOR_QUEUE: 5,
        StartPhase.POD_CREATION: 1,
        StartPhase.SCHEDULING: 2,
        StartPhase.SANDBOX: 1,
        StartPhase.IMAGE_PULL: 30,
        StartPhase.CONTAINER_START: 7,
        StartPhase.STATUS_WRITE: 2,
    }


def test_a_worker_that_waits_for_its_head_counts_as_the_head() -> None:
    """Its init container ends when the head is ready."""
    worker = PodStart(created=11, scheduled=12, sandbox=13, init_started=14, initialized=51, started=52, ready=54)
    found = attribute_start(ClusterTimes(created=0, end=54), [HEAD, worker])
    assert found[StartPhase.IMAGE_PULL] == 29
    assert found[StartPhase.CONTAINER_CREATION] == 1 + 1
    assert found[StartPhase.CONTAINER_START] == 7 + 2
    assert found[StartPhase.INIT_CONTAINERS] == 1


def test_indistinguishable_phases_are_pod_pending() -> None:
    found = attribute_start(ClusterTimes(created=0, end=50), [PodStart(created=10, started=43, ready=50)])
    assert found[StartPhase.POD_PENDING] == 33


def test_unscheduled_pod_counts_until_the_end() -> None:
    found = attribute_start(ClusterTimes(created=0, end=60), [HEAD, PodStart(created=11)])
    assert found == {StartPhase.OPERATOR_QUEUE: 10, StartPhase.POD_CREATION: 1, StartPhase.SCHEDULING: 49}


def test_second_pass_without_a_log_is_queue_wait_but_for_a_second() -> None:
    found = attribute_start(ClusterTimes(created=10, end=62), [HEAD])
    assert (found[StartPhase.OPERATOR_QUEUE], found[StartPhase.STATUS_WRITE]) == (11, 1)


TIMES = st.none() | st.floats(0, 100)
PODS = st.builds(
    PodStart,
    created=st.floats(0, 100),
    scheduled=TIMES,
    sandbox=TIMES,
    init_started=TIMES,
    initialized=TIMES,
    started=TIMES,
    ready=TIMES,
    is_head=st.booleans(),
    admitted=TIMES,
    obstacle=st.none() | st.sampled_from(StartPhase),
    obstacle_since=TIMES,
)


@given(st.floats(0, 50), st.floats(50, 100), TIMES, TIMES, st.lists(PODS, max_size=4))
def test_phases_add_up_to_the_start_time(
    created: float, ready: float, admitted: float | None, reconciled: float | None, pods: list[PodStart]
) -> None:
    cluster = ClusterTimes(created=created, end=ready, admitted=admitted, reconciled=reconciled)
    found = attribute_start(cluster, pods)
    assert min(found.values(), default=0) >= 0
    assert abs(sum(found.values()) - (ready - created)) < 1e-6
