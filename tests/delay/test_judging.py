"""How evidence changes a wait that was first seen at 100 s."""

import math

from msgspec.structs import replace

from advisor.delay.blame import NOT_TRIED, UNEXPLAINED, OperatorActivity
from advisor.delay.health import Queue, Scrape
from advisor.delay.judging import judge_wait
from advisor.delay.steps import OperatorStep
from tests.delay.changes import cluster, failure, job
from tests.delay.tables import POLICY_FAULT, QUOTA_FAULT, WEBHOOK_FAULT, cases, line, make_request, owe


def make_activity(fault=None, scraped_at=()):
    activity = OperatorActivity(lambda _: fault)
    for time in scraped_at:
        activity.health.add(Scrape(time, {"raycluster": Queue(handed_out=1)}, 0, 0, 0))
    return activity


@cases(
    ("fault", "first_at", "owed", "worked_at", "since"),
    {
        "uncertain": (WEBHOOK_FAULT, 130, {"is_certain": False, "due_at": 10}, 0, 130),
        "uncertain without a time": (WEBHOOK_FAULT, None, {"is_certain": False}, 0, 100),
        "team from the due time": (QUOTA_FAULT, 40, {"due_at": 10}, 30, 10),
        "team from its failure": (QUOTA_FAULT, 40, {}, 30, 40),
        "team failed later": (QUOTA_FAULT, 130, {}, 30, 100),
        "team without a time": (QUOTA_FAULT, None, {}, 30, 100),
        "last work": (WEBHOOK_FAULT, 40, {"due_at": 10}, 30, 30),
        "first failure": (WEBHOOK_FAULT, 20, {"due_at": 10}, 30, 20),
        "work before it was due": (WEBHOOK_FAULT, None, {"due_at": 10}, 5, 10),
        "failure before it was due": (WEBHOOK_FAULT, 5, {"due_at": 10}, 30, 10),
        "unknown due time": (WEBHOOK_FAULT, 40, {}, 30, 40),
        "worked for five minutes": (WEBHOOK_FAULT, None, {"due_at": -270}, 30, 30),
        "worked for longer": (WEBHOOK_FAULT, None, {"due_at": -270}, 30.5, 100),
        "due after the first sight": (WEBHOOK_FAULT, None, {"due_at": 101}, 30, 100),
    },
)
def test_first_evidence_dates_a_found_wait(fault, first_at, owed, worked_at, since):
    request = make_request(owe(actor=cluster(0, statements=(failure("error"),)), **owed), None)
    judge_wait(request, [request], make_activity(fault._replace(first_at=first_at)), worked_at, 200)
    assert (request.wait.since, request.wait.attribution.blame) == (since, fault.blame)
    assert request.is_lower_bound == (since != owed.get("due_at"))


@cases(
    ("owed", "before", "scraped_at", "now", "after"),
    {
        "down": (owe(), None, (), 104, NOT_TRIED),
        "down for long": (owe(), None, (), 200, NOT_TRIED),
        "down but too early": (owe(), None, (), 103.5, None),
        "down but uncertain": (owe(is_certain=False), None, (), 104, None),
        "waits for the nodes": (owe(OperatorStep.WAIT), None, (), 104, None),
        "healthy so far": (owe(), None, (103,), 104, None),
        "had its chance": (owe(), None, (90, 110), 110, UNEXPLAINED),
        "chance at an uncertain step": (owe(is_certain=False), None, (90, 110), 110, None),
        "chance at a step that was tried": (owe(is_certain=False), WEBHOOK_FAULT, (90, 110), 110, UNEXPLAINED),
        "chance after a refusal": (owe(), QUOTA_FAULT, (90, 110), 110, QUOTA_FAULT),
    },
)
def test_wait_without_a_failure_is_judged_by_the_operators_health(owed, before, scraped_at, now, after):
    request = make_request(owed, before)
    judge_wait(request, [request], make_activity(scraped_at=scraped_at), -math.inf, now)
    assert request.wait.attribution == after


@cases(
    ("before", "after"),
    {
        "unexplained": (UNEXPLAINED, NOT_TRIED),
        "team": (QUOTA_FAULT, QUOTA_FAULT),
        "failed": (WEBHOOK_FAULT, WEBHOOK_FAULT),
    },
)
def test_missed_event_makes_only_an_unexplained_wait_the_operators_again(before, after):
    activity = make_activity()
    for time in (50, 190):
        activity.log.add(line(time, identity=str(time), name="b"))
    request = make_request(attribution=before, is_queued=True)
    judge_wait(request, [request], activity, -math.inf, 200)
    assert (request.wait.attribution, request.wait.since) == (after, 100)


@cases(
    ("is_timed", "is_queued", "actor", "fault", "is_teams"),
    {
        "in the back-off": (True, False, job(0), POLICY_FAULT, True),
        "no deadline": (False, False, job(0), POLICY_FAULT, False),
        "queued": (True, True, job(0), POLICY_FAULT, False),
        "its cluster is refused": (True, False, cluster(0), POLICY_FAULT, False),
        "another job is refused": (True, False, replace(job(0), name="other"), POLICY_FAULT, False),
        "no refusal": (True, False, job(0), WEBHOOK_FAULT, False),
        "no evidence": (True, False, job(0), None, False),
    },
)
def test_deadline_shares_the_refusal_of_its_own_object_without_the_policy(is_timed, is_queued, actor, fault, is_teams):
    request = make_request(owe(OperatorStep.END_JOB, job(0), is_timed=is_timed), is_queued=is_queued)
    judge_wait(request, [request, make_request(owe(actor=actor), fault)], make_activity(), -math.inf, 200)
    assert request.wait.attribution == (POLICY_FAULT._replace(policies=frozenset()) if is_teams else NOT_TRIED)
