"""The turns of one open request. Its present wait began at 100 s."""

from msgspec.structs import replace

from advisor.delay.blame import NOT_TRIED, UNEXPLAINED
from advisor.delay.open_request import begin_wait
from advisor.delay.steps import OperatorStep
from tests.delay.changes import cluster, job
from tests.delay.tables import POLICY_FAULT, QUOTA_FAULT, WEBHOOK_FAULT, cases, make_request, owe

THREE = owe(pod_count=3)
FOUR = owe(pod_count=4)
WAITING = owe(OperatorStep.WAIT)
UPDATE = owe(OperatorStep.UPDATE, job(0))


def outline(request):
    """Return the turns that are over, the begin of the present turn, and since when the request is held."""
    frozen = request.freeze()
    return frozen.turns, frozen.waiting_since, frozen.held_since


@cases(
    ("steps", "chosen"),
    {
        "another step": ([UPDATE, WAITING, THREE], THREE),
        "only a wait": ([UPDATE, WAITING], UPDATE),
        "two steps": ([UPDATE, THREE], THREE),
        "changed demand": ([UPDATE._replace(pod_count=1), THREE], UPDATE._replace(pod_count=1)),
        "alone": ([UPDATE], UPDATE),
    },
)
def test_step_that_was_passed_over_yields_to_another_step_of_the_operator(steps, chosen):
    assert make_request(passed_over=UPDATE).choose_step(steps) == chosen
    assert make_request().choose_step(steps) == steps[0]


@cases(
    ("attribution", "owed", "times", "expected"),
    {
        "unchanged": (NOT_TRIED, THREE._replace(due_at=5), (100, 100), ((), 100, None)),
        "fewer Pods": (NOT_TRIED, owe(pod_count=2), (120, 120), ((), 100, None)),
        "later step": (NOT_TRIED, THREE._replace(step=OperatorStep.SUSPEND), (120, 120), ((), 100, None)),
        "earlier step": (NOT_TRIED, THREE._replace(step=OperatorStep.CREATE_CLUSTER), (120, 120), ((), 100, None)),
        "its owner": (NOT_TRIED, THREE._replace(actor=job(0)), (120, 120), ((), 100, None)),
        "another cluster": (
            NOT_TRIED,
            THREE._replace(actor=replace(cluster(0), name="0")),
            (120, 120),
            ((), 100, None),
        ),
        "served": (NOT_TRIED, WAITING, (120, 120), (((100, 120),), None, None)),
        "more Pods": (NOT_TRIED, FOUR, (100, 120), ((), 100, None)),
        "no longer certain": (NOT_TRIED, THREE._replace(is_certain=False), (100, 120), ((), 100, None)),
        "more Pods without evidence": (None, FOUR, (100, 120), ((), None, 100)),
        "more Pods after a refusal": (QUOTA_FAULT, FOUR, (120, 120), ((), 120, None)),
        "more Pods while unexplained": (UNEXPLAINED, FOUR, (120, 120), ((), 120, None)),
        "served after a refusal": (QUOTA_FAULT, WAITING, (120, 120), ((), None, None)),
    },
)
def test_progress_begins_a_new_wait_and_another_demand_only_new_evidence(attribution, owed, times, expected):
    request = make_request(THREE, attribution, is_queued=True)
    request.move_on(owed, 120)
    assert (request.wait.since, request.wait.changed_at) == times
    assert outline(request) == expected
    assert request.wait.is_queued == (request.wait.changed_at == 100)


@cases(
    ("before", "is_outage", "after", "expected", "blame"),
    {
        "refused": (NOT_TRIED, False, QUOTA_FAULT, ((), None, 100), "team"),
        "failed": (NOT_TRIED, False, WEBHOOK_FAULT._replace(last_at=130), ((), 100, None), "operator"),
        "first evidence": (None, False, WEBHOOK_FAULT._replace(last_at=130), ((), 100, None), "operator"),
        "failed after a refusal": (
            QUOTA_FAULT,
            False,
            WEBHOOK_FAULT._replace(last_at=130),
            ((), 130, None),
            "operator",
        ),
        "failed before the wait": (QUOTA_FAULT, False, WEBHOOK_FAULT._replace(last_at=90), ((), 100, None), "operator"),
        "failed at an unknown time": (UNEXPLAINED, False, WEBHOOK_FAULT, ((), 150, None), "operator"),
        "policy of one team": (NOT_TRIED, False, POLICY_FAULT, ((), None, 100), "team"),
        "outage goes on": (POLICY_FAULT, True, POLICY_FAULT, ((), 100, None), "platform"),
        "failed in an outage": (POLICY_FAULT, True, WEBHOOK_FAULT, ((), 100, None), "operator"),
        "quota after an outage": (POLICY_FAULT, True, QUOTA_FAULT, (((100, 150),), None, 150), "team"),
    },
)
def test_new_attribution_decides_from_when_the_wait_is_charged(before, is_outage, after, expected, blame):
    request = make_request(attribution=before, is_policy_outage=is_outage)
    request.apply_attribution(after, 150)
    assert (outline(request), request.freeze().blame) == (expected, blame)


@cases(("before", "refusal"), {"team": (QUOTA_FAULT, QUOTA_FAULT), "unexplained": (UNEXPLAINED, None)})
def test_failure_of_the_operator_remembers_only_a_teams_refusal(before, refusal):
    request = make_request(attribution=before)
    request.apply_attribution(WEBHOOK_FAULT, 150)
    assert request.wait.refusal == refusal


@cases(
    ("earlier", "attribution", "passed_over"),
    {
        "first": (None, UNEXPLAINED, THREE),
        "same object": (FOUR, UNEXPLAINED, THREE),
        "its owner": (UPDATE, UNEXPLAINED, UPDATE),
        "refused": (None, QUOTA_FAULT, None),
    },
)
def test_unexplained_step_is_passed_over_unless_that_of_another_object_is(earlier, attribution, passed_over):
    request = make_request(THREE, passed_over=earlier)
    request.apply_attribution(attribution, 150)
    assert request.passed_over == passed_over


def test_refusal_after_progress_leaves_the_earlier_waits_charged():
    request = make_request(THREE)
    request.move_on(owe(pod_count=2), 110)
    request.move_on(owe(pod_count=1), 120)
    request.apply_attribution(QUOTA_FAULT, 125)
    assert outline(request) == (((100, 120),), None, 120)


def test_served_request_keeps_its_last_step_and_500_characters_of_its_failure():
    request = make_request()
    request.apply_attribution(WEBHOOK_FAULT._replace(quote="x" * 600), 110)
    request.apply_attribution(NOT_TRIED, 115)
    request.move_on(WAITING, 120)
    request.move_on(WAITING._replace(actor=job(0)), 130)
    frozen = request.freeze()
    assert (frozen.step, len(frozen.quote), frozen.blame) == ("create-pods", 500, "operator")
    assert not frozen.is_cancelled
    assert not frozen.is_lower_bound


@cases(
    ("fields", "expected"),
    {
        "charged": ({}, (((100, 120),), 120, None)),
        "longer turn": ({"turn_since": 90}, (((90, 120),), 120, None)),
        "not charged": ({"attribution": QUOTA_FAULT}, ((), None, 100)),
        "third turn": ({"turns": ((1, 9), (20, 30))}, (((1, 9), (20, 30), (100, 120)), 120, None)),
        "fourth turn": ({"turns": ((1, 9), (20, 23), (80, 85))}, (((1, 9), (80, 85), (100, 120)), 120, None)),
    },
)
def test_interruption_ends_the_turn_and_the_three_longest_are_kept(fields, expected):
    request = make_request(**fields)
    request.interrupt(120)
    assert outline(request) == expected


@cases(
    ("fields", "owed", "blind_since", "expected", "is_lower_bound"),
    {
        "still owed": ({}, owe(), 110, ((), 100, None), False),
        "served": ({}, WAITING, 110, (((100, 110),), None, None), True),
        "created later": ({"blind_creation_at": 130}, owe(), 110, (((100, 130),), 200, None), True),
        "created earlier": ({"blind_creation_at": 105}, WAITING, 110, (((100, 110),), None, None), True),
        "blind from its begin": ({}, WAITING, 100, ((), None, None), True),
        "blind before its begin": ({}, WAITING, 90, ((), None, None), True),
        "longer turn": ({"turn_since": 90}, WAITING, 110, (((90, 110),), None, None), True),
        "not charged": ({"attribution": QUOTA_FAULT}, WAITING, 110, ((), None, None), False),
    },
)
def test_wait_that_ended_unseen_counts_only_as_long_as_it_is_known(fields, owed, blind_since, expected, is_lower_bound):
    request = make_request(**fields)
    request.skip_blind_time(owed, blind_since, 200)
    assert (outline(request), request.is_lower_bound) == (expected, is_lower_bound)
    assert request.freeze().step == "create-pods"


def test_frozen_copies_leave_the_request_as_it_is():
    request = make_request()
    blind = request.freeze_blind(110)
    unproven = request.freeze_unproven()
    assert (blind.turns, blind.waiting_since) == (((100, 110),), None)
    assert (unproven.blame, unproven.held_since) == ("unexplained", 100)
    assert outline(request) == ((), 100, None)


@cases(
    ("owed", "blame", "terminating_pod"),
    {
        "certain": (owe(terminating_pod="w1"), "operator", ""),
        "uncertain": (owe(is_certain=False), None, ""),
        "for the nodes": (WAITING, None, ""),
        "for a terminating Pod": (WAITING._replace(terminating_pod="w1"), "team", "w1"),
        "mistake": (WAITING._replace(terminating_pod="w1", mistake="typo"), "team", ""),
        "other mistake": (WAITING._replace(terminating_pod="w1", mistake="A typo"), "team", ""),
    },
)
def test_new_wait_is_the_operators_only_for_a_certain_step(owed, blame, terminating_pod):
    attribution = begin_wait(owed, 100).attribution
    assert (attribution and attribution.blame) == blame
    assert make_request(owed, attribution).freeze().terminating_pod == terminating_pod
