"""Which evidence is about a wait, and when the operator has had its chance. Each wait began at 100 s."""

import pytest

from advisor.delay.blame import NOT_TRIED, UNEXPLAINED, Attribution, OperatorActivity, Wait
from advisor.delay.health import Queue, Scrape
from advisor.delay.steps.owed import OperatorStep, owe_start
from advisor.model.incident import Blame
from advisor.model.inputs.source_data import Subject
from advisor.model.reason import Statement, StatementSource
from advisor.reasons.matching import find_fault
from fakes.kubernetes.objects import QUOTA
from tests.delay.changes import WEBHOOK, cluster, failure, reconcile

TEAMS = Attribution(Blame.TEAM, QUOTA)


def make_wait(*statements, step=OperatorStep.CREATE_PODS, seen_at=100.0, state=None, owed=None, **changed):
    actor = cluster(seen_at, statements=statements, state=state)
    return Wait(owe_start(step, actor.id, actor)._replace(**owed or {}), 100.0, **{"changed_at": 100.0} | changed)


def make_activity(*reconciles, scraped_until=0, failed_at=1e9):
    """The queue is idle, so a scrape shows that all was dealt with which came 4 s before it."""
    activity = OperatorActivity(find_fault)
    for record in (record for lines in reconciles for record in lines):
        activity.log.add(record)
    for time in range(80, scraped_until + 1):
        activity.health.add(Scrape(time, {"raycluster": Queue(handed_out=1.0)}, float(time >= failed_at), 0.0, 0.0))
    return activity


def other(time):
    return reconcile(time, namespace="other")


def get_blame(attribution):
    return attribution and attribution.blame


def event(at, message=QUOTA, **changed):
    return Statement(source=StatementSource.EVENT, reason="FailedToCreateHeadPod", message=message, at=at, **changed)


@pytest.mark.parametrize(
    ("changed", "is_charged", "may_be_charged"),
    [
        ({}, True, True),
        ({"attribution": TEAMS}, False, False),
        ({"attribution": TEAMS, "is_policy_outage": True}, True, True),
        ({"attribution": UNEXPLAINED}, False, True),
        ({"attribution": None}, False, True),
        ({"attribution": None, "step": OperatorStep.WAIT}, False, False),
        ({"attribution": None, "owed": {"is_certain": False}}, False, False),
    ],
)
def test_wait_is_charged_to_the_operator_or_a_policy_that_stops_everybody(changed, is_charged, may_be_charged):
    wait = make_wait(**changed)
    assert (wait.is_charged, wait.may_be_charged) == (is_charged, may_be_charged)


@pytest.mark.parametrize(("began", "blame"), [(50.0, None), (99.3, None), (99.4, Blame.TEAM), (150.0, Blame.TEAM)])
def test_error_from_before_the_change_is_about_something_else(began, blame):
    assert get_blame(make_activity(reconcile(began, QUOTA)).find_failure(make_wait(), 200)) == blame


@pytest.mark.parametrize(
    ("wait", "is_about"),
    [
        (make_wait(event(99.0)), True),
        (make_wait(event(150.0)), True),
        (make_wait(event(98.0)), False),
        (make_wait(event(None)), False),
        (make_wait(event(150.0, is_normal=True)), False),
        (make_wait(event(150.0, subject="Pod/a-head")), False),
        (make_wait(failure(QUOTA)), True),
        (make_wait(failure(QUOTA), step=OperatorStep.DELETE_PODS), False),
        (make_wait(Statement(source=StatementSource.STATUS, reason="Other", message=QUOTA)), False),
        (make_wait(Statement(source=StatementSource.STATUS, reason="Other", message=QUOTA), state="ready"), False),
        (make_wait(Statement(source=StatementSource.STATUS, reason="Other", message=QUOTA), state="failed"), True),
        (make_wait(Statement(source=StatementSource.STATUS, reason="ValidationFailed", message=QUOTA)), True),
        (make_wait(Statement(source=StatementSource.STATUS, reason="Waiting", message=QUOTA), state="a"), False),
    ],
)
def test_statement_counts_only_if_it_is_about_this_step(wait, is_about):
    assert get_blame(make_activity().find_failure(wait, 200)) == (Blame.TEAM if is_about else None)


def test_latest_statement_decides_and_a_condition_is_always_current():
    events = (event(150.0, WEBHOOK), event(120.0))
    assert make_activity().find_failure(make_wait(*events), 200).blame is Blame.OPERATOR
    assert make_activity().find_failure(make_wait(*events, failure(QUOTA)), 200).blame is Blame.TEAM


def test_logged_error_outranks_a_statement_unless_it_is_not_understood():
    wait = make_wait(failure(QUOTA))
    assert make_activity(reconcile(110, WEBHOOK)).find_failure(wait, 200).blame is Blame.OPERATOR
    assert make_activity(reconcile(110, "no known error")).find_failure(wait, 200).blame is Blame.TEAM


@pytest.mark.parametrize(
    ("wait", "blame"),
    [
        (make_wait(), Blame.OPERATOR),
        (make_wait(attribution=UNEXPLAINED), None),
        (make_wait(failure(QUOTA)), Blame.TEAM),
        (make_wait(owed={"terminating_pod": "w1"}), Blame.TEAM),
    ],
    ids=["charged", "not charged", "refused", "behind a terminating Pod"],
)
def test_lagging_cache_keeps_a_wait_charged_but_charges_none(wait, blame):
    assert get_blame(make_activity(reconcile(110, subject=Subject.EXPECTATION)).find_failure(wait, 200)) == blame


@pytest.mark.parametrize(
    ("retries", "logged_until", "scraped_until", "blame"),
    [
        ([120], 124, 200, None),
        ([120], 123.5, 200, Blame.OPERATOR),
        ([120], 190, 124, None),
        ([120], 190, 123, Blame.OPERATOR),
        ([], 190, 200, Blame.OPERATOR),
        ([111], 112, 200, Blame.OPERATOR),
    ],
)
def test_failure_stands_until_log_and_metrics_show_that_its_retry_has_ended(
    retries, logged_until, scraped_until, blame
):
    lines = (reconcile(110, WEBHOOK), *(reconcile(time)[:1] for time in retries), other(logged_until))
    assert get_blame(make_activity(*lines, scraped_until=scraped_until).find_failure(make_wait(), 200)) == blame


@pytest.mark.parametrize(("served_at", "blame"), [(105.0, Blame.OPERATOR), (110.1, Blame.OPERATOR), (111, Blame.TEAM)])
def test_earlier_refusal_holds_again_once_the_step_has_succeeded_for_another_object(served_at, blame):
    activity = make_activity(reconcile(110, WEBHOOK))
    activity.served_at[OperatorStep.CREATE_PODS] = served_at
    assert activity.find_failure(make_wait(refusal=TEAMS), 200).blame is blame
    assert activity.find_failure(make_wait(), 200).blame is Blame.OPERATOR
    assert make_activity().find_failure(make_wait(refusal=TEAMS), 200) is None


@pytest.mark.parametrize(
    ("now", "scraped_until", "failed_at", "has_had_chance"),
    [
        (104, 104, 1e9, True),
        (103.5, 110, 1e9, False),
        (200, 103, 1e9, False),
        (200, 200, 90, True),
        (200, 144, 120, True),
        (200, 143, 120, False),
        (3000, 2304, 1300, True),
        (3000, 2303, 1300, False),
    ],
)
def test_operator_has_had_its_chance_when_its_queue_and_any_back_off_have_passed(
    now, scraped_until, failed_at, has_had_chance
):
    activity = make_activity(scraped_until=scraped_until, failed_at=failed_at)
    assert activity.find_inaction(make_wait(), now) == (UNEXPLAINED if has_had_chance else None)


@pytest.mark.parametrize(
    ("lines", "seen_at", "has_looked"),
    [
        ([reconcile(110), reconcile(195.5)], 100, True),
        ([reconcile(110), reconcile(196.5)], 100, False),
        ([reconcile(110)], 100, False),
        ([reconcile(100), reconcile(120)], 90, False),
        ([reconcile(110), reconcile(120)], 115, False),
        ([reconcile(110, WEBHOOK), reconcile(120)], 100, False),
        ([reconcile(110), reconcile(120, subject=Subject.EXPECTATION)], 100, False),
    ],
    ids=["twice", "just now", "once", "with the change", "at an older version", "and failed", "and its cache lagged"],
)
def test_operator_has_had_its_chance_when_it_has_looked_twice_without_a_failure(lines, seen_at, has_looked):
    found = make_activity(*lines).find_inaction(make_wait(seen_at=seen_at), 200)
    assert found == (UNEXPLAINED if has_looked else None)


@pytest.mark.parametrize(
    ("lines", "quote"),
    [
        ([reconcile(99.5, "unknown")], "unknown"),
        ([reconcile(99.0, "unknown")], ""),
        ([reconcile(110, "older"), reconcile(120, "newer")], "newer"),
        ([reconcile(110, subject=Subject.EXPECTATION)], ""),
    ],
)
def test_unexplained_wait_quotes_the_last_error_since_its_change(lines, quote):
    found = make_activity(*lines, scraped_until=200).find_inaction(make_wait(), 200)
    assert (found.blame, found.quote, found.last_at is not None) == (Blame.UNEXPLAINED, quote, bool(quote))


@pytest.mark.parametrize(
    ("error", "later", "is_queued", "is_in_back_off"),
    [
        (QUOTA, [], False, True),
        (WEBHOOK, [], False, False),
        ("unknown", [], False, False),
        (QUOTA, [reconcile(150)[:1]], False, False),
        (QUOTA, [], True, False),
    ],
)
def test_back_off_after_a_teams_mistake_is_no_wait_in_the_queue(error, later, is_queued, is_in_back_off):
    activity = make_activity(reconcile(97, error), *later, other(190))
    assert activity.find_inaction(make_wait(is_queued=is_queued), 200) == (UNEXPLAINED if is_in_back_off else None)


@pytest.mark.parametrize(
    ("lines", "now", "has_missed"),
    [
        ([other(96), other(100.5)], 104, True),
        ([other(96), other(100.5)], 103.5, False),
        ([other(96.5), other(190)], 200, False),
        ([other(50), other(100)], 200, False),
        ([other(50), other(97)], 200, False),
        ([reconcile(95), other(190)], 200, True),
        ([other(50), reconcile(97), other(190)], 200, False),
        ([other(50), reconcile(197)], 200, True),
    ],
)
def test_event_is_missed_if_the_log_covers_its_time_and_has_no_reconcile(lines, now, has_missed):
    activity = make_activity(*lines, scraped_until=200)
    assert activity.has_missed_event(make_wait(is_queued=True), now) == has_missed
    assert not activity.has_missed_event(make_wait(), now)
    assert not (has_missed and activity.find_inaction(make_wait(is_queued=True), now))


def test_reconcile_that_the_log_has_forgotten_still_shows_that_the_event_came():
    activity, wait = make_activity(other(50), reconcile(101), other(190)), make_wait(is_queued=True)
    assert not activity.has_missed_event(wait, 200)
    activity.log.forget_before(150)
    assert not activity.has_missed_event(wait, 200)


@pytest.mark.parametrize(
    ("changed", "now", "failed_at", "is_unproven"),
    [
        ({}, 104, 1e9, True),
        ({}, 110, 1e9, True),
        ({}, 103.5, 1e9, False),
        ({}, 110, 102, False),
        ({"is_queued": True}, 110, 1e9, False),
        ({"attribution": NOT_TRIED._replace(quote=WEBHOOK)}, 110, 1e9, False),
        ({"attribution": None}, 110, 1e9, False),
    ],
)
def test_wait_is_unproven_while_nothing_speaks_against_the_operator(changed, now, failed_at, is_unproven):
    activity = make_activity(other(50), other(109), scraped_until=110, failed_at=failed_at)
    assert activity.is_unproven(make_wait(**changed), now) == is_unproven
