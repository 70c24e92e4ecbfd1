"""Pauses, timers, cancellations and the traces of the operator's work in the ledger."""

from msgspec.structs import replace

from advisor.delay.blame import OperatorActivity
from advisor.delay.health import Queue, Scrape
from advisor.delay.ledger import Ledger
from advisor.delay.steps import Behaviour, OperatorStep
from advisor.model.inputs.ray_state import NodeGroup, Scaling
from advisor.model.inputs.source_data import DeletionPolicy, JobPlan
from advisor.reasons.matching import find_fault
from fakes.kubernetes.objects import QUOTA
from tests.delay.changes import RUNNING, WEBHOOK, cluster, failure, get_ready, job, pod, ray
from tests.delay.tables import cases, deleted, line, owe

NEW = cluster(100, "ADDED", generation=1)
NEW_JOB = job(100, "ADDED", generation=2)
FINALIZED = deleted(100, "ray.io/rayjob-finalizer")
OWNED = {"owner": "RayJob/job"}


def feed(ledger, *changes):
    for change in changes:
        ledger.add_change(change)
    return ledger


def make_ledger(*changes, activity=None, **behaviour):
    return feed(Ledger(activity or OperatorActivity(find_fault), Behaviour(**behaviour)), *changes)


def make_healthy(until):
    """Return an operator whose scrapes show no trouble, and end at a time."""
    activity = OperatorActivity(find_fault)
    for time in (until - 20, until):
        activity.health.add(Scrape(time, {"raycluster": Queue(handed_out=1)}, 0, 0, 0))
    return activity


def make_logged(*namespaces):
    """Return an operator whose log has reconciles of other objects at 50 s and 190 s."""
    activity = OperatorActivity(find_fault)
    for namespace in namespaces:
        for time in (50, 190):
            activity.log.add(line(time, identity=str(time), namespace=namespace, name="b"))
    return activity


def finished_job(ttl_end, name="job"):
    return ray(
        "RayJob", name, 100, "ADDED", state="Complete", plan=JobPlan(deletions=((DeletionPolicy.SELF, ttl_end),))
    )


@cases(
    ("changes", "is_cancelled"),
    {
        "served": ([NEW_JOB, job(120, state="Running", is_cluster_selected=True, generation=2)], False),
        "deleted": ([NEW_JOB, job(120, "DELETED")], True),
        "being deleted": ([NEW_JOB, job(120, generation=2, statements=deleted())], True),
        "edited": ([NEW_JOB, job(120, generation=3, is_suspended=True)], True),
        "created again": ([NEW_JOB, job(120, generation=1, is_suspended=True)], True),
        "deleted before its cluster": (
            [
                job(100, "ADDED", state="Retrying"),
                cluster(100, "ADDED", is_suspended=True, **OWNED),
                job(120, "DELETED"),
            ],
            True,
        ),
        "deleted by its rule": ([finished_job(100), job(120, "DELETED")], False),
        "finalizer removed": ([job(100, "ADDED", statements=FINALIZED), job(120, "DELETED")], False),
        "Pods of a deletion": (
            [
                pod(0, "head"),
                cluster(100, "ADDED", statements=deleted(100, "ray.io/gcs-ft-redis-cleanup-finalizer")),
                cluster(120, "DELETED"),
            ],
            False,
        ),
        "cluster of a running job": (
            [
                pod(0, "head"),
                job(0, "ADDED", state="Running", is_cluster_selected=True),
                cluster(100, "ADDED", workers=0, is_suspended=True, **OWNED),
                pod(120, "head", "DELETED"),
            ],
            False,
        ),
    },
)
def test_request_is_cancelled_if_the_user_and_not_the_operator_ends_it(changes, is_cancelled):
    ledger = make_ledger(*changes)
    assert [(request.turns, request.is_cancelled) for request in ledger.take_finished()] == [
        (((100, 120),), is_cancelled)
    ]
    assert not ledger.take_finished()


@cases(
    ("changes", "count"),
    {
        "four seconds": ([NEW, cluster(104, "DELETED")], 1),
        "sooner": ([NEW, cluster(103.5, "DELETED")], 0),
        "a Pod was created": ([NEW, pod(101, "head"), cluster(102, "DELETED")], 1),
        "only modified": ([NEW, cluster(101, generation=1), cluster(102, "DELETED")], 0),
        "found": ([cluster(100, "EXISTING"), cluster(200, "DELETED")], 0),
        "no creation was owed": ([NEW_JOB, job(101, "DELETED")], 1),
    },
)
def test_creation_that_never_came_counts_only_if_it_was_seen_to_be_owed_for_four_seconds(changes, count):
    assert len(make_ledger(*changes).take_finished()) == count


def test_cancelled_wait_beside_a_healthy_operator_is_not_charged():
    assert not make_ledger(NEW, cluster(110, "DELETED"), activity=make_healthy(101)).take_finished()


@cases(("now", "count"), {"within four seconds": (113.5, 0), "four seconds": (114, 1)})
def test_repair_finishes_four_seconds_after_its_last_step(now, count):
    ledger = make_ledger(*RUNNING, pod(100, "w1", "DELETED"), pod(110, "w2"), pod(113.5, "w2", "MODIFIED", ready=True))
    ledger.review(now)
    assert [request.turns for request in ledger.take_finished()] == [((100, 110),)] * count


@cases(("created_at", "since"), {"before the request": (99, 100), "with it": (100, 120), "for it": (110, 120)})
def test_loss_of_a_pod_that_was_created_for_the_request_begins_a_new_turn(created_at, since):
    changes = sorted([cluster(100, "ADDED", workers=2), pod(created_at, "w1")], key=lambda change: change.t)
    ledger = make_ledger(*changes, pod(120, "w1", "DELETED"))
    assert [(request.waiting_since, request.pod_count) for request in ledger.list_open(120)] == [(since, 3)]


@cases(("now", "begins"), {"before": (299.5, []), "at the first": (300, [300]), "after both": (500, [300, 400])})
def test_ttl_opens_its_request_at_its_own_time(now, begins):
    ledger = make_ledger(finished_job(400, "late"), finished_job(300))
    ledger.review(now)
    assert sorted(since for since, _ in ledger.list_waiting()) == begins


@cases(
    ("changes", "until"),
    {
        "no timestamps": ([pod(150, "head"), pod(150, "w1")], 110),
        "first creation": ([pod(150, "head", created_at=130), pod(150, "w1", created_at=140)], 130),
        "clock is ahead": ([pod(150, "head", created_at=160), pod(150, "w1")], 150),
        "listed again": (
            [pod(150, "head", "EXISTING", created_at=130), pod(150, "w1", "MODIFIED", created_at=130)],
            110,
        ),
    },
)
def test_wait_that_is_served_in_a_pause_ends_with_the_pause_or_the_first_creation(changes, until):
    ledger = make_ledger(NEW)
    ledger.pause(110)
    feed(ledger, *changes).review(190)
    paused = ledger.list_open(190)
    assert not ledger.list_waiting()
    ledger.resume(200)
    assert [(request.turns, request.waiting_since) for request in paused + ledger.list_open(200)] == [
        (((100, until),), None)
    ] * 2


def test_creation_in_a_pause_confirms_a_short_wait():
    ledger = make_ledger(NEW)
    ledger.pause(101)
    feed(ledger, pod(150, "head"), cluster(160, "DELETED"))
    assert not ledger.take_finished()
    ledger.resume(200)
    assert [request.turns for request in ledger.take_finished()] == [((100, 101),)]


def test_pause_keeps_an_unserved_wait_and_finds_the_requests_that_came_meanwhile():
    ledger = make_ledger(NEW)
    ledger.pause(110)
    feed(ledger, job(150, "ADDED")).resume(200)
    assert [(request.waiting_since, request.held_since) for request in ledger.list_open(200)] == [
        (100, None),
        (None, 200),
    ]
    assert ledger.list_waiting() == [(100, "RayCluster team/a"), (200, "RayJob team/job")]


@cases(("is_paused", "held"), {"watching": (False, [("unexplained", 100)]), "paused": (True, [])})
def test_wait_beside_a_healthy_operator_is_shown_as_unexplained_unless_paused(is_paused, held):
    ledger = make_ledger(NEW, activity=make_healthy(101))
    if is_paused:
        ledger.pause(105)
    assert [(request.blame, request.held_since) for request in ledger.list_open(110)] == held


def test_wait_of_a_team_is_open_but_not_waiting_for_the_operator():
    ledger = make_ledger(NEW, cluster(101, generation=1, statements=(failure(QUOTA),)))
    ledger.review(110)
    assert ([request.blame for request in ledger.list_open(110)], ledger.list_waiting()) == (["team"], [])


@cases(
    ("changed", "waits"),
    {
        "still watched": ({"namespaces": frozenset({"team"})}, [(100, None)]),
        "no longer watched": ({"namespaces": frozenset({"other"})}, []),
        "other release": ({"replaces_job_head": True}, [(100, None)]),
    },
)
def test_new_behaviour_drops_only_the_requests_of_unwatched_namespaces(changed, waits):
    ledger = make_ledger(NEW)
    ledger.set_behaviour(Behaviour(**changed), 150)
    assert [(request.waiting_since, request.held_since) for request in ledger.list_open(150)] == waits
    assert not ledger.take_finished()


def test_request_of_a_newly_watched_namespace_is_found():
    ledger = make_ledger(NEW, namespaces=frozenset({"other"}))
    ledger.set_behaviour(Behaviour(), 150)
    assert [(request.waiting_since, request.held_since) for request in ledger.list_open(150)] == [(None, 150)]


@cases(
    ("changes", "logged", "is_certain"),
    {
        "no trace": ([], (), False),
        "a Pod": ([pod(0, "head")], (), True),
        "a state": ([job(0, state="Other")], (), True),
        "an observed generation": ([job(0, state="", is_suspended=True, observed=1)], (), True),
        "its log": ([], ("team",), True),
        "log outranks a Pod": ([pod(0, "head")], ("other",), False),
    },
)
def test_step_in_an_unknown_namespace_is_certain_only_with_a_trace_of_the_operator(changes, logged, is_certain):
    assert bool(make_ledger(*changes, NEW, activity=make_logged(*logged), namespaces=None).list_waiting()) == is_certain


def test_review_finds_that_the_log_has_shown_the_namespace():
    activity = make_logged()
    ledger = make_ledger(NEW, activity=activity, namespaces=None)
    activity.log.add(line(110, name="b"))
    ledger.review(120)
    assert [since for since, _ in ledger.list_waiting()] == [120]


@cases(
    ("changes", "served_at"),
    {
        "new Pod": ([pod(100, "w1"), pod(110, "w1", "MODIFIED"), pod(120, "w1", "DELETED")], {"create-pods": 100}),
        "found Pods": (
            [pod(100, "w1", "EXISTING", created_at=50), pod(100, "w2", "EXISTING", created_at=40)],
            {"create-pods": 50},
        ),
        "Pod of unknown age": ([pod(100, "w1", "EXISTING")], {}),
        "submitter": ([pod(100, "w1", node_type="submitter")], {}),
        "owned cluster": ([cluster(100, "ADDED", **OWNED)], {"create-cluster": 100}),
        "user's cluster": ([NEW], {}),
        "found user's cluster": ([cluster(100, "EXISTING", created_at=50)], {}),
        "status": ([NEW_JOB, job(120, state="Initializing", generation=2)], {"initialise": 120}),
        "same step": ([NEW_JOB, job(120, generation=2)], {}),
        "cancelled": ([NEW_JOB, job(120, "DELETED")], {}),
    },
)
def test_step_has_succeeded_when_its_result_appears(changes, served_at):
    activity = make_logged()
    make_ledger(*changes, activity=activity)
    assert activity.served_at == served_at


@cases(
    ("trace", "since"),
    {
        "a Pod": (pod(190, "w1", "EXISTING", created_at=130), 130),
        "a status": (cluster(190, "EXISTING", is_suspended=True, status_written_at=140), 140),
        "a user's cluster": (cluster(190, "EXISTING", is_suspended=True, created_at=130), 100),
    },
)
def test_found_wait_is_charged_from_the_operators_last_trace(trace, since):
    ledger = make_ledger(trace, job(190, "EXISTING", created_at=100))
    ledger.review(194)
    assert [request.waiting_since for request in ledger.list_open(194)] == [since]


@cases(
    ("changes", "is_missed"),
    {
        "new object": ([NEW], True),
        "edit": ([*RUNNING, cluster(100, workers=2, state="ready", generation=2, observed=1)], True),
        "status of a later generation": (
            [*RUNNING, cluster(100, workers=2, state="ready", generation=1, observed=2)],
            True,
        ),
        "own status": ([*RUNNING, cluster(100, workers=2, state="ready", generation=2, observed=2)], False),
        "lost Pod": ([*RUNNING, pod(100, "w1", "DELETED")], True),
        "later Pod": (
            [
                cluster(100, "ADDED", generation=1, observed=1),
                pod(100.5, "c", node_type="redis-cleanup", event="DELETED"),
            ],
            False,
        ),
        "owned cluster": (
            [
                cluster(0, "ADDED", is_suspended=True, **OWNED),
                job(0, "ADDED", state="Running"),
                cluster(100, "DELETED", **OWNED),
            ],
            True,
        ),
        "restored cluster": (
            [
                cluster(0, "ADDED", is_suspended=True),
                job(0, "ADDED", state="Running", cluster="a"),
                cluster(100, "DELETED"),
            ],
            False,
        ),
    },
)
def test_idle_operator_stays_charged_only_for_an_event_that_queues_the_object(changes, is_missed):
    ledger = make_ledger(*changes, activity=make_logged("team"))
    for time in (90, 150, 200):
        ledger.add_scrape(Scrape(time, dict.fromkeys(("raycluster", "rayjob"), Queue(handed_out=1)), 0, 0, 0))
    assert [request.blame for request in ledger.list_open(200)] == ["operator" if is_missed else "unexplained"]


@cases(
    ("steps", "chosen"),
    {
        "operator first": ([owe(OperatorStep.WAIT), owe(OperatorStep.UPDATE, is_certain=False, mistake="b")], "b"),
        "certain first": ([owe(is_certain=False, mistake="a"), owe(mistake="b")], "b"),
        "order of the model": ([owe(mistake="a")._replace(actor=job(0)), owe(mistake="b")], "a"),
        "cluster's wait first": (
            [owe(OperatorStep.WAIT, mistake="a")._replace(actor=job(0)), owe(OperatorStep.WAIT, mistake="b")],
            "b",
        ),
    },
)
def test_request_waits_for_the_most_telling_of_its_steps(steps, chosen):
    ledger = feed(Ledger(make_logged(), Behaviour(), model=lambda *_: steps), NEW)
    assert [request.quote for request in ledger.list_open(100)] == [chosen]


def test_start_that_only_waits_for_its_pods_is_not_listed_until_its_status_is_owed():
    ledger = make_ledger(pod(90, "head"), pod(90, "w1"), NEW)
    assert not ledger.list_open(110)
    assert [request.step for request in feed(ledger, *get_ready(120, "head", "w1")).list_open(120)] == ["report-ready"]


def test_failed_scale_up_stays_one_although_the_status_has_its_size():
    grown = cluster(100, workers=3, state="ready")
    ledger = make_ledger(*RUNNING, grown, replace(grown, t=110, desired=3))
    assert [(request.category, request.pod_count) for request in ledger.list_open(110)] == [("start", 2)]


def test_delay_stays_a_lower_bound_when_the_next_step_has_a_known_begin():
    def scale(time, pod_count, to_delete=(), **fields):
        groups = (NodeGroup(name="head"), NodeGroup(name="g", pods=pod_count, to_delete=to_delete))
        scaling = Scaling(groups=groups, has_autoscaler=True)
        return cluster(time, state="ready", workers=pod_count, scaling=scaling, spec_written_at=time, **fields)

    workers = [pod(0, name, "EXISTING", ready=True, group="g") for name in ("w1", "w2")]
    ledger = make_ledger(RUNNING[0], *workers, scale(0, 2, event="EXISTING"), scale(100, 1, to_delete=("w1",)))

    # While the watches are behind, the operator deletes the named Pod, and then fails to delete a surplus Pod.
    ledger.pause(110)
    failed = replace(failure(WEBHOOK), reason="FailedDeleteWorkerPod", since=150)
    feed(ledger, pod(140, "w1", "DELETED", group="g"), scale(150, 0, statements=(failed,))).resume(200)
    ledger.review(210)

    (request,) = ledger.list_open(210)
    assert request.list_turns(210) == ((100, 110), (150, 210))
    assert request.is_lower_bound
