"""The operator delay of single requests, from object changes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.reason import Statement, StatementSource
from advisor.reasons.matching import is_refused
from advisor.signals.requests.tracker import RequestTracker


def failure(message):
    return Statement(
        source=StatementSource.CONDITION, about="ReplicaFailure", reason="FailedCreateHeadPod", message=message
    )


QUOTA = failure('pods "a-head" is forbidden: exceeded quota: cpu, requested: cpu=1')
WEBHOOK = failure('Internal error occurred: failed calling webhook "policy.example.com": connection refused')


def ray(kind, name, time, event="MODIFIED", *, state=None, owner=None, statements=(), **details):
    return ObjectChange(
        t=time,
        event=event,
        kind=kind,
        namespace="team",
        name=name,
        state=state,
        owner=owner,
        statements=statements,
        details=RayDetails(**details),
    )


def cluster(time, event="MODIFIED", workers=1, **fields):
    return ray("RayCluster", "a", time, event, workers=workers, **fields)


def job(time, event="MODIFIED", **fields):
    return ray("RayJob", "job", time, event, **fields)


def pod(time, name, event="ADDED", *, ready=False):
    return ObjectChange(t=time, event=event, kind="Pod", namespace="team", name=name, cluster="a", ready=ready)


def get_ready(time, *names):
    return [pod(time, name, "MODIFIED", ready=True) for name in names]


OTHER_POD = ObjectChange(t=0.0, event="EXISTING", kind="Pod", namespace="other", name="head", cluster="other")
RUNNING = [pod(0, "head", "EXISTING", ready=True), pod(0, "w1", "EXISTING", ready=True)]
RUNNING += [cluster(0, "EXISTING", state="ready")]


def follow(*changes):
    tracker = RequestTracker(is_refused)
    finished = [request for change in (OTHER_POD, *changes) for request in tracker.add(change)]
    return [*finished, *tracker.list_open()]


def test_job_is_one_request_over_both_controllers_without_the_start_of_its_pods():
    (request,) = follow(
        job(100, "ADDED"),
        job(102, state="Initializing"),
        cluster(104, "ADDED", owner="RayJob/job"),
        pod(107, "head"),
        pod(108, "w1"),
        *get_ready(170, "head", "w1"),
        cluster(172, state="ready", owner="RayJob/job"),
        job(175, state="Running"),
    )
    assert request == Request(
        kind=RequestKind.RAYJOB, subject="RayJob team/job", pod_count=2, turns=((100, 108), (170, 175))
    )
    assert request.get_delay_seconds(1000) == 13


def test_service_ends_with_its_ready_cluster():
    (request,) = follow(
        ray("RayService", "model", 1, "ADDED"),
        cluster(2, "ADDED", workers=0, owner="RayService/model"),
        pod(3, "head"),
        *get_ready(30, "head"),
        cluster(31, workers=0, state="ready"),
    )
    assert (request.kind, request.turns, request.waiting_since) == (RequestKind.RAYSERVICE, ((1, 3), (30, 31)), None)


def test_pods_may_be_seen_before_their_cluster():
    (request,) = follow(pod(1, "head"), cluster(1.1, "ADDED"), pod(2, "w1"))
    assert (request.turns, request.waiting_since) == (((1.1, 2),), None)


def test_cluster_may_be_seen_before_its_job():
    (request,) = follow(
        cluster(100, "ADDED", owner="RayJob/job"),
        pod(101, "head"),
        job(102, "ADDED"),
        job(102, state="Initializing", cluster="a"),
        pod(103, "w1"),
        *get_ready(170, "head", "w1"),
        cluster(172, state="ready", owner="RayJob/job"),
        job(175, state="Running", cluster="a"),
    )
    assert (request.kind, request.pod_count, request.turns) == (RequestKind.RAYJOB, 2, ((100, 103), (170, 175)))


def test_service_that_is_seen_after_the_start_of_its_cluster_does_not_wait():
    (request,) = follow(
        cluster(1, "ADDED", workers=0, owner="RayService/model"),
        pod(2, "head"),
        cluster(30, workers=0, state="ready"),
        ray("RayService", "model", 40, "ADDED"),
        ray("RayService", "model", 40, cluster="a"),
    )
    assert (request.kind, request.turns, request.waiting_since) == (RequestKind.RAYCLUSTER, ((1, 2),), None)


def test_request_that_still_waits_has_a_growing_delay():
    (request,) = follow(cluster(10, "ADDED"), cluster(11, statements=(WEBHOOK,)))
    assert request.get_delay_seconds(70) == 60
    assert Objective().is_late(request, 70)
    assert not Objective().is_late(request, 20)


def test_time_in_an_admission_queue_is_not_the_operators():
    (request,) = follow(job(0, "ADDED", is_suspended=True), job(1, state="Suspended", is_suspended=True), job(600))
    assert request.get_delay_seconds(602) == 2


def test_refusal_that_the_owner_must_fix_is_not_the_operators():
    (request,) = follow(cluster(0, "ADDED"), cluster(1, statements=(QUOTA,)))
    assert request.get_delay_seconds(600) == 0


def test_pod_that_fails_and_is_replaced_adds_no_delay():
    (request,) = follow(cluster(0, "ADDED"), pod(1, "head"), pod(2, "w1"), pod(20, "w1", "DELETED"), pod(300, "w2"))
    assert request.get_delay_seconds(600) == 2


@pytest.mark.parametrize(
    ("later", "turns"),
    [
        ([pod(12, "w2"), pod(15, "w3")], ((10, 15),)),
        ([cluster(40, state="ready", workers=1)], ((10, 40),)),  # no longer wanted
        ([cluster(50, "DELETED")], ((10, 50),)),
    ],
)
def test_scale_up_lasts_until_its_pods_exist_or_are_no_longer_wanted(later, turns):
    (request,) = follow(*RUNNING, cluster(10, state="ready", workers=3), *later)
    assert (request.kind, request.pod_count, request.turns) == (RequestKind.SCALE_UP, 2, turns)


def test_overlapping_scale_ups_get_their_pods_in_turn():
    scale_ups = (cluster(10, state="ready", workers=3), cluster(11, state="ready", workers=4))
    first, second = follow(*RUNNING, *scale_ups, pod(12, "x1"), pod(13, "x2"), pod(14, "x3"))
    assert (first.turns, second.turns) == (((10, 13),), ((11, 14),))


def test_scale_up_in_data_that_lacks_the_earlier_pods_counts_only_the_new_ones():
    (request,) = follow(cluster(0, state="ready", workers=50), cluster(10, state="ready", workers=51), pod(11, "w51"))
    assert request.turns == ((10, 11),)


def test_deletion_lasts_while_kuberays_finalizer_holds_it():
    def terminating(finalizers):
        return (Statement(source=StatementSource.FINALIZER, reason="Terminating", message=finalizers),)

    (request,) = follow(
        job(0, "EXISTING", state="Complete"),
        job(5, state="Complete", statements=terminating("example.com/backup, ray.io/rayjob-finalizer")),
        job(7, state="Complete", statements=terminating("example.com/backup")),
        job(900, "DELETED", state="Complete"),
    )
    assert (request.kind, request.turns) == (RequestKind.DELETION, ((5, 7),))


@pytest.mark.parametrize(
    "changes",
    [
        RUNNING,
        [cluster(0, "EXISTING"), pod(5, "head", "EXISTING"), pod(5, "w1", "EXISTING")],
        [job(0, "ADDED", other_manager="kueue.x-k8s.io/multikueue")],
        [cluster(0, "ADDED"), cluster(60, state="ready")],
    ],
)
def test_what_is_no_request_or_was_not_observed_is_not_measured(changes):
    assert follow(*changes) == []


def test_cluster_without_details_waits_until_its_status_shows_that_it_has_all_pods():
    def bare(time, event="MODIFIED", **status):
        return ObjectChange(t=time, event=event, kind="RayCluster", namespace="team", name="a", **status)

    (request,) = follow(
        bare(0, "ADDED"),
        pod(8, "head"),
        pod(9, "w1"),
        bare(10, desired=1),
        *get_ready(20, "head", "w1"),
        bare(25, desired=1, state="ready"),
    )
    assert (request.pod_count, request.turns) == (2, ((0, 10), (20, 25)))


def test_large_request_has_an_allowance_for_each_pod():
    def make(pod_count):
        return Request(kind=RequestKind.SCALE_UP, subject="", pod_count=pod_count, turns=((0, 30),))

    assert Objective().is_late(make(5), 30)
    assert not Objective().is_late(make(500), 30)


EVENTS = st.sampled_from(["ADDED", "MODIFIED", "MODIFIED", "EXISTING", "DELETED"])
CHANGES = st.one_of(
    st.builds(lambda event, state: lambda t: job(t, event, state=state), EVENTS, st.sampled_from([None, "Running"])),
    st.builds(
        lambda event, workers, state: lambda t: cluster(t, event, workers, state=state, owner="RayJob/job"),
        EVENTS,
        st.integers(0, 2),
        st.sampled_from([None, "ready"]),
    ),
    st.builds(
        lambda event, name, ready: lambda t: pod(t, name, event, ready=ready),
        EVENTS,
        st.sampled_from(["head", "w1", "w2"]),
        st.booleans(),
    ),
)


@given(st.lists(CHANGES, max_size=40))
def test_turns_are_in_order_and_nothing_stays_open_when_all_is_deleted(makers):
    tracker, end = RequestTracker(is_refused), len(makers)
    changes = [make(time) for time, make in enumerate(makers)]
    changes += [job(end, "DELETED"), cluster(end, "DELETED"), pod(end, "head", "DELETED")]
    for request in (request for change in changes for request in tracker.add(change)):
        times = [time for turn in request.turns for time in turn]
        assert times == sorted(times)
        assert request.waiting_since is None
    assert list(tracker.list_open()) == []
