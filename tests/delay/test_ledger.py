"""The operator delay of single requests, from object changes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.delay.blame import OperatorActivity
from advisor.delay.ledger import Ledger
from advisor.delay.steps import Behaviour
from advisor.model.incident import Blame, Category, Objective, Request, RequestKind
from advisor.model.inputs.source_data import DeletionPolicy, JobPlan, ObjectChange, Setup
from advisor.reasons.matching import find_fault
from fakes.kubernetes.objects import QUOTA
from tests.delay.changes import RUNNING, WEBHOOK, cluster, failure, follow, get_ready, job, pod, ray, terminating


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
    assert (request.kind, request.subject, request.pod_count) == (RequestKind.RAYJOB, "RayJob team/job", 2)
    assert request.turns == ((100, 108), (170, 175))
    assert request.get_delay_seconds(1000) == 13


def test_service_ends_with_its_ready_cluster():
    (request,) = follow(
        ray("RayService", "model", 1, "ADDED"),
        cluster(2, "ADDED", workers=0, owner="RayService/model"),
        pod(3, "head"),
        *get_ready(30, "head"),
        cluster(31, workers=0, state="ready", owner="RayService/model"),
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
        cluster(30, workers=0, state="ready", owner="RayService/model"),
        ray("RayService", "model", 40, "ADDED"),
        ray("RayService", "model", 40, cluster="a"),
    )
    assert (request.kind, request.turns, request.waiting_since) == (RequestKind.RAYSERVICE, ((1, 2),), None)


def test_request_that_still_waits_has_a_growing_delay():
    (request,) = follow(cluster(10, "ADDED"), cluster(11, statements=(failure(WEBHOOK),)))
    assert request.get_delay_seconds(70) == 60
    assert Objective().is_late(request, 70)
    assert not Objective().is_late(request, 20)


def test_time_in_an_admission_queue_is_not_the_operators():
    (request,) = follow(job(0, "ADDED", is_suspended=True), job(1, state="Suspended", is_suspended=True), job(600))
    assert request.get_delay_seconds(602) == 2


def test_refusal_that_the_owner_must_fix_is_not_the_operators():
    (request,) = follow(cluster(0, "ADDED"), cluster(1, statements=(failure(QUOTA),)))
    assert request.get_delay_seconds(600) == 0


def test_lost_pods_are_one_repair():
    (request,) = follow(*RUNNING, pod(20, "w1", "DELETED"), pod(21, "head", "DELETED"), pod(80, "head2"), pod(90, "w2"))
    assert (request.category, request.pod_count, request.turns) == (Category.REPAIR, 2, ((20, 90),))


def test_pods_that_fail_again_and_again_are_one_request_that_is_not_late():
    rounds = ((pod(n, f"w{n}", "DELETED"), pod(n + 0.5, f"w{n + 1}")) for n in range(1, 500))
    (request,) = follow(*RUNNING, *(change for changes in rounds for change in changes), until=600)
    assert not Objective().is_late(request, 600)


def test_pods_that_go_just_before_their_cluster_are_no_repair():
    assert follow(*RUNNING, pod(20, "w1", "DELETED"), cluster(20.1, "DELETED"), until=60) == []


@pytest.mark.parametrize(("until", "begins"), [(299, []), (500, [300])])
def test_clean_up_counts_from_when_it_is_due(until, begins):
    finished = job(10, state="Complete", plan=JobPlan(deletions=((DeletionPolicy.SHUTDOWN, 300),)))
    owned = cluster(0, "EXISTING", state="ready", owner="RayJob/job")
    requests = follow(*RUNNING[:2], owned, job(0, "EXISTING", state="Running"), finished, until=until)
    assert [request.waiting_since for request in requests] == begins
    assert not any(Objective().is_late(request, 400) for request in requests)


def test_restarted_watcher_finds_the_same_request_with_its_time():
    (before,) = follow(job(100.3, "ADDED", written_at=100, spec_written_at=100), until=200)
    (after,) = follow(job(190, "EXISTING", written_at=100, spec_written_at=100), until=200)
    assert (after.identity, after.waiting_since, after.is_lower_bound) == (before.identity, 100, False)


@pytest.mark.parametrize(("kind", "state"), [("RayJob", "Initializing"), ("RayService", None)])
def test_edit_during_a_first_start_keeps_its_identity_across_a_restart(kind, state):
    new = ray(kind, "x", 100, "ADDED", created_at=100, spec_written_at=100)
    edited = ray(kind, "x", 190, "EXISTING", state=state, cluster="a", created_at=100, spec_written_at=150)
    (before,) = follow(new, until=200)
    (after,) = follow(edited, cluster(190, "EXISTING", owner=f"{kind}/x", created_at=101), until=200)
    assert after.identity == before.identity


def test_pod_that_was_lost_before_the_observation_counts_from_first_sight():
    (request,) = follow(pod(50, "head", "EXISTING"), cluster(50, "EXISTING", state="ready"), until=200)
    assert (request.waiting_since, request.is_lower_bound, request.blame) == (50, True, Blame.OPERATOR)


@pytest.mark.parametrize(
    ("flag", "count"),
    [("--watch-namespace=a,team", 1), ("--watch-namespace=a", 0), ("--watch-namespace=$(NS)", 0), ("--config=/c", 0)],
)
def test_only_namespaces_that_are_known_to_be_watched_are_charged(flag, count):
    assert len(follow(job(0, "ADDED"), until=60, setup=Setup(args=("/manager", flag)))) == count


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


def test_overlapping_scale_ups_are_one_request():
    scale_ups = (cluster(10, state="ready", workers=3), cluster(11, state="ready", workers=4))
    (request,) = follow(*RUNNING, *scale_ups, pod(12, "x1"), pod(13, "x2"), pod(14, "x3"))
    assert (request.pod_count, request.turns) == (3, ((10, 14),))


def test_scale_up_in_data_that_lacks_the_earlier_pods_counts_only_the_new_ones():
    (request,) = follow(
        cluster(0, state="ready", workers=50, desired=50),
        cluster(10, state="ready", workers=51, desired=50),
        pod(11, "w51"),
    )
    assert request.turns == ((10, 11),)


def test_deletion_lasts_while_kuberays_finalizer_holds_it():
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
    ],
)
def test_what_is_no_request_or_was_not_observed_is_not_measured(changes):
    assert follow(*changes) == []


def test_nothing_is_measured_if_pods_are_not_watched():
    assert follow(cluster(0, "ADDED"), cluster(60, state="ready"), has_pods=False) == []


def test_first_start_of_an_idle_platform_is_measured_although_there_is_no_pod():
    (request,) = follow(job(0, "EXISTING", state="Complete"), cluster(0, "ADDED"), until=60, has_pods=False)
    assert (request.subject, request.get_delay_seconds(60)) == ("RayCluster team/a", 60)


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
    end = len(makers)
    changes = [make(time) for time, make in enumerate(makers)]
    changes += [job(end, "DELETED"), cluster(end, "DELETED"), pod(end, "head", "DELETED")]
    for request in follow(*changes):
        times = [time for turn in request.turns for time in turn]
        assert times == sorted(times)
        assert request.waiting_since is None
        assert request.held_since is None


@pytest.mark.parametrize("is_deleted_meanwhile", [False, True])
def test_request_is_dropped_if_its_namespace_stops_being_watched_during_a_pause(is_deleted_meanwhile):
    ledger = Ledger(OperatorActivity(find_fault), Behaviour())
    ledger.add_change(job(100, "ADDED"))
    ledger.pause(since=110)
    if is_deleted_meanwhile:
        ledger.add_change(job(115, "DELETED"))
    ledger.set_behaviour(Behaviour(namespaces=frozenset({"other"})), now=120)
    ledger.resume(now=130)
    assert (ledger.take_finished(), ledger.list_open(now=130)) == ([], [])
