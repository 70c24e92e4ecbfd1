"""A sidecar's answers are joined into whole requests, also across its restarts."""

import pytest
from msgspec.structs import replace

from advisor.delay.measure import LateWait
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Blame, Request, RequestKind
from advisor.service.record.known_requests import KnownRequest, KnownRequests
from advisor.sources.recordings.sidecar import RecentRequests

WAITING = Request(
    kind=RequestKind.RAYJOB, subject="RayJob a/b", key="1", step="create", waiting_since=100.0, quote="refused"
)
SERVED = replace(WAITING, waiting_since=None, turns=((100.0, 150.0),))
FOUND = replace(WAITING, key="2", waiting_since=300.0, quote="")
UNEXPLAINED = replace(FOUND, waiting_since=None, held_since=300.0, blame=Blame.UNEXPLAINED)


def follow(*answers):
    """Each answer is its time, when its watcher began, and its requests. Return the closed and the open requests."""
    known, closed, before = KnownRequests({}), [], (0.0, 0.0)
    for time, began, *requests in answers:
        closed += known.add_answer(RecentRequests(time=time, observed_since=began, requests=tuple(requests)), *before)
        before = (time, began)
    return closed, known.list_open()


def list_times(requests):
    return [(request.turns, request.waiting_since) for request in requests]


@pytest.mark.parametrize(
    ("found", "times"),
    [
        (FOUND, ((), 100.0)),
        (replace(FOUND, waiting_since=150.0), ((), 100.0)),
        (replace(FOUND, step="submit"), (((100.0, 200.0),), 300.0)),
        (replace(FOUND, step="allow"), (((100.0, 200.0),), 300.0)),
        (replace(FOUND, turns=((300.0, 305.0),), waiting_since=308.0), (((100.0, 305.0),), 308.0)),
        (replace(FOUND, turns=((300.0, 305.0),), waiting_since=None), (((100.0, 305.0),), None)),
        (UNEXPLAINED, ((), 100.0)),
        (replace(UNEXPLAINED, blame=Blame.TEAM), (((100.0, 200.0),), None)),
    ],
)
def test_request_at_the_same_step_after_a_restart_has_waited_all_the_time(found, times):
    closed, (request,) = follow((200.0, 0.0, WAITING), (310.0, 300.0, found))
    assert (closed, list_times([request])) == ([], [times])


@pytest.mark.parametrize(
    ("seconds", "is_kept"), [(MAX_BACKOFF_SECONDS - 1, True), (MAX_BACKOFF_SECONDS, False), (9e3, False)]
)
def test_earlier_blame_holds_until_the_next_retry_was_due(seconds, is_kept):
    _, (request,) = follow((200.0, 0.0, WAITING), (310.0, 300.0, UNEXPLAINED), (310.0 + seconds, 300.0, UNEXPLAINED))
    assert (request.blame, request.quote) == ((Blame.OPERATOR, "refused") if is_kept else (Blame.UNEXPLAINED, ""))


@pytest.mark.parametrize(
    ("answers", "turns"),
    [
        ([(310.0, 0.0)], ()),
        ([(310.0, 50.0)], ()),
        ([(310.0, 100.0)], ()),
        ([(310.0, 101.0)], ((100.0, 200.0),)),
        ([(310.0, 300.0, UNEXPLAINED), (400.0, 300.0)], ((100.0, 310.0),)),
    ],
    ids=["taken back", "another watcher", "that saw its begin", "lost in a restart", "lost after one"],
)
def test_wait_of_a_vanished_request_counts_only_if_its_watcher_has_not_taken_it_back(answers, turns):
    closed, still_open = follow((200.0, 0.0, WAITING), *answers)
    assert (list_times(closed), still_open) == ([(turns, None)], [])


def test_older_watcher_that_answers_again_has_not_seen_the_begin_either():
    closed, _ = follow((200.0, 180.0, WAITING), (300.0, 150.0))
    assert list_times(closed) == [(((100.0, 200.0),), None)]


def test_gap_of_a_restart_belongs_to_the_present_wait_and_not_to_an_earlier_turn():
    _, (request,) = follow((200.0, 0.0, replace(SERVED, waiting_since=180.0)), (310.0, 300.0, FOUND))
    assert list_times([request]) == [(SERVED.turns, 180.0)]


def test_of_two_requests_on_one_topic_the_later_one_goes_on_after_a_restart():
    earlier = replace(WAITING, key="0", waiting_since=50.0)
    closed, still_open = follow((200.0, 0.0, earlier, WAITING), (310.0, 300.0, FOUND))
    assert (list_times(closed), still_open) == ([(((50.0, 200.0),), None)], [replace(FOUND, waiting_since=100.0)])


def test_watcher_that_began_during_a_wait_has_restarted_only_once():
    closed, _ = follow((200.0, 150.0, WAITING), (300.0, 150.0))
    assert list_times(closed) == [((), None)]


@pytest.mark.parametrize(
    ("later", "began", "is_same"),
    [
        (replace(SERVED, waiting_since=180.0), 0.0, True),
        (replace(SERVED, turns=((150.0, 160.0),)), 0.0, True),
        (replace(SERVED, turns=()), 0.0, True),
        (replace(SERVED, turns=((151.0, 160.0),)), 0.0, False),
        (replace(SERVED, key="2"), 0.0, False),
        (replace(SERVED, key="0"), 0.0, False),
        (replace(SERVED, subject="RayJob a/c"), 0.0, False),
        (replace(FOUND, key="1"), 300.0, True),
        (FOUND, 300.0, False),
        (replace(FOUND, key="0"), 300.0, False),
    ],
)
def test_served_request_is_not_continued_by_its_successor(later, began, is_same):
    closed, _ = follow((200.0, 0.0, SERVED), (310.0, began, later))
    assert list_times(closed) == ([] if is_same else [(SERVED.turns, None)])


def test_judged_request_matters_again_when_it_waits_anew():
    known = KnownRequests({7: KnownRequest(WAITING), 8: KnownRequest(replace(WAITING, subject="RayJob a/c"))})
    known.mark_judged([LateWait(100.0, 900.0, 800.0, 10.0, is_waiting=True, request=WAITING)])
    assert [request.subject for request in known.list_unjudged()] == ["RayJob a/c"]
    (judged,) = known.take_changes().values()
    assert replace(judged, reported=replace(WAITING, turns=((50.0, 60.0),))).is_judged
    assert not replace(judged, reported=replace(SERVED, waiting_since=500.0)).is_judged


def test_only_changes_are_stored_and_only_what_is_over_is_forgotten():
    known = KnownRequests({3: KnownRequest(SERVED, is_open=False), 7: KnownRequest(WAITING)})
    new = replace(WAITING, subject="RayJob a/c")
    known.add_answer(RecentRequests(time=300.0, observed_since=0.0, requests=(WAITING, new)), 200.0, 0.0)
    for before in (100.0, 150.0):
        known.forget(before)
    assert known.take_changes() == {8: KnownRequest(new)}
    known.forget(151.0)
    assert (known.take_changes(), known.take_changes()) == ({3: None}, {})
    known.clear()
    assert (known.take_changes(), known.list_open()) == ({7: None, 8: None}, [])
