"""What notices, pages and metrics say while an incident goes from one phase to the next."""

import pytest
from msgspec.structs import replace

from advisor.model.phase import BacklogTrend, Outlook, PhaseKind
from fakes.reports import example
from tests.diagnosis.built_phases import BUSY, FAILS, RETRIES, SERVER, SLOW, WEBHOOK, phase
from tests.service.record.explained_incidents import BEGIN, Watched, incident, make_report


def unfold(*steps, outlook=None, is_over=False, restarts=False):
    """Give a service a report for each step, which is a cause and the other values of a phase of five minutes."""
    watched, phases = Watched(), []
    for number, (cause, values) in enumerate(steps):
        phases.append(phase(BEGIN + 300 * number, BEGIN + 300 * (number + 1), cause, **values))
        ongoing = replace(incident(last=300 * (number + 1)), outlook=outlook).with_phases(phases)
        for _ in range(2):
            watched.analyse(make_report(ongoing))
            if restarts:
                watched.restart()
    if is_over:
        watched.analyse(make_report(incident(last=300 * len(steps), is_over=True).with_phases(phases)))
    watched.world.now = watched.time
    return watched


def list_sent(watched):
    return [(notice.kind.value, notice.code) for notice in watched.notices if notice.incident]


def expect(trend, minutes=None):
    clears_at = minutes and BEGIN + 60 * minutes
    return Outlook(
        time=BEGIN, trend=trend, waiting_count=77, served_per_minute=9, arriving_per_minute=2, clears_at=clears_at
    )


ESCALATION = ((BUSY, {}), (RETRIES, WEBHOOK), (FAILS, {"waiting_seconds": 9.0}), (RETRIES, WEBHOOK), (BUSY, {}))


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.long
def test_each_further_action_is_announced_once_between_a_begin_and_an_end_of_one_code(restarts):
    watched = unfold(*ESCALATION, is_over=True, restarts=restarts)
    assert list_sent(watched) == [("new", BUSY), ("worse", RETRIES), ("worse", FAILS), ("resolved", BUSY)]
    notices = [notice for notice in watched.notices if notice.incident]
    assert {notice.incident_id for notice in notices} == {1}
    assert len({notice.id for notice in notices}) == len(notices)
    assert notices[-1].summary.count("webhook failed") == 2
    assert [known["cause"] for known in watched.list_incidents()] == [FAILS]


@pytest.mark.parametrize(("cause", "present", "past"), [(BUSY, "are busy", "were busy"), (None, "wait ", "waited ")])
def test_title_of_an_end_is_in_the_past_tense(cause, present, past):
    begin, end = (notice for notice in unfold((cause, {}), is_over=True).notices if notice.incident)
    assert present in begin.title
    assert past in end.title


def test_another_failure_with_the_same_code_is_a_further_action_but_its_back_off_is_not():
    watched = unfold((RETRIES, WEBHOOK), (RETRIES, SERVER), (RETRIES, {"kind": PhaseKind.BACK_OFF}))
    assert list_sent(watched) == [("new", RETRIES), ("worse", RETRIES)]


@pytest.mark.parametrize(
    ("cause", "outlook", "is_announced"),
    [
        (BUSY, expect(BacklogTrend.DRAINS, 30), False),
        (BUSY, None, False),
        (BUSY, expect(BacklogTrend.GROWS), True),
        (SLOW, expect(BacklogTrend.DRAINS, 30), True),
        (SLOW, expect(BacklogTrend.DRAINS, 2), False),
    ],
)
@pytest.mark.long_except("api-server-slow-outlook3-True")
def test_backlog_after_a_fault_is_announced_only_if_somebody_has_to_act(cause, outlook, is_announced):
    assert (("worse", cause) in list_sent(unfold((FAILS, {}), (cause, {}), outlook=outlook))) is is_announced


def test_growing_backlog_is_no_news_if_the_queue_has_been_announced():
    watched = unfold((SLOW, {}), (BUSY, {"is_rollout": True}), outlook=expect(BacklogTrend.GROWS))
    assert list_sent(watched) == [("new", SLOW)]


def slow(part, step="ask its owner", **values):
    return SLOW, {"slow_part": part, "finding": replace(example().findings[0], code=SLOW, next_steps=(step,)), **values}


@pytest.mark.parametrize(
    ("steps", "count"),
    [
        ((slow("webhook a"), (FAILS, {}), slow("webhook b")), 2),
        ((slow("webhook a"), (FAILS, {}), slow("", "check etcd")), 2),
        ((slow("webhook a"), (FAILS, {}), slow("webhook a", "other words")), 1),
        ((slow("webhook a"), slow("", "look for a webhook", is_rollout=True)), 1),
    ],
)
@pytest.mark.long_except("steps0-2")
def test_api_server_that_is_slow_again_is_announced_if_another_part_is_to_blame(steps, count):
    assert [code for _, code in list_sent(unfold(*steps))].count(SLOW) == count


def test_overview_notice_and_metrics_show_the_present_phase_and_its_outlook():
    watched = unfold((BUSY, {}), (RETRIES, WEBHOOK), outlook=expect(BacklogTrend.AWAITS_RETRIES))
    client = watched.world.client()
    overview = client.get("/operators/eu").text
    assert WEBHOOK["reason"] in overview
    assert "workers are busy" not in overview
    assert "77 requests wait" in overview
    assert "77 requests wait" in watched.notices[-1].summary
    assert 'incident_start_timestamp_seconds{cause="error-retries",operator="eu"}' in client.get("/metrics").text


def test_export_of_an_incident_has_its_phases_and_rollouts_in_order_as_text():
    hostile = {**WEBHOOK, "reason": "the webhook <script>|x fails", "next_step": "Bring it back."}
    watched = unfold((BUSY, {}), (RETRIES, hostile), (SLOW, {"is_rollout": True}), is_over=True)
    client = watched.world.client()
    text = client.get("/incidents/1?format=markdown").text.partition("Timeline")[2]
    places = [text.index(words) for words in ("Phase 1", "Phase 2", "Bring it back.", "Rollout", "Phase 3", "End")]
    assert places == sorted(places)
    assert "<script>|x" not in text + client.get("/incidents/1").text
