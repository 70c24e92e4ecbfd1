"""Phases and outlooks in words."""

import pytest

from advisor.model.finding import FindingCode
from advisor.model.phase import BacklogTrend, Outlook, PhaseKind
from advisor.model.reason import ReasonKind
from advisor.report.summary.phase_wording import describe_outlook, describe_phase_cause, join_phases, list_past_phases
from tests.analysis.rule_tables import table
from tests.diagnosis.built_phases import BUSY, CPU, MEMORY, RETRIES, SLOW, WEBHOOK, phase
from tests.report.summary.built_reports import (
    NOW,
    check_facts,
    make_incident,
)


def make_outlook(trend=BacklogTrend.STEADY, **fields):
    usual = {"time": 1000.0, "waiting_count": 120, "served_per_minute": 40.0, "arriving_per_minute": 10.0}
    return Outlook(trend=trend, **usual | fields)


@table(
    "outlook, facts",
    {
        "none": (None, []),
        "steady": (
            make_outlook(),
            ["120 requests", "40 a minute", "10 arrive", "no end", "!status", "!rollout", "!restart"],
        ),
        "grows": (make_outlook(BacklogTrend.GROWS), ["grows"]),
        "stopped": (make_outlook(BacklogTrend.STOPPED), ["120 requests", "!40"]),
        "stopped by metrics": (make_outlook(BacklogTrend.STOPPED, counts_requests=False), []),
        "retries": (make_outlook(BacklogTrend.AWAITS_RETRIES), ["retried", "!40"]),
        "one waits": (make_outlook(waiting_count=1, status_count=1), ["1 request waits", "!status"]),
        "none waits": (make_outlook(waiting_count=0), ["0 requests"]),
        "two wait": (make_outlook(waiting_count=2, status_count=1), ["2 requests", "1 of them"]),
        "fewer by metrics": (make_outlook(counts_requests=False), ["120 objects", "30 fewer"]),
        "as many by metrics": (make_outlook(counts_requests=False, arriving_per_minute=40.0), [" 0 more"]),
        "more by metrics": (make_outlook(counts_requests=False, arriving_per_minute=45.0), [" 5 more"]),
        "small rates": (make_outlook(served_per_minute=0.034, arriving_per_minute=1.2), ["0.03 a", " 1 arrive"]),
        "rollout": (make_outlook(served_before_per_minute=7.0), ["7 a minute were served", "40 since"]),
        "rollout by metrics": (make_outlook(served_before_per_minute=0.0, counts_requests=False), ["reconciled"]),
        "one starved": (make_outlook(starved_since=60.0, starved_count=1), ["1 of them has", "00:01:00"]),
        "two starved": (make_outlook(starved_since=60.0, starved_count=2), ["2 of them have"]),
    },
)
def test_outlook_gives_the_counts_and_rates_that_apply(outlook, facts):
    check_facts(describe_outlook(outlook), facts)


@pytest.mark.parametrize(
    ("seconds", "duration"),
    [(5, "1 minute"), (89, "1 minute"), (91, "2 minutes"), (7200, "120 minutes"), (7260, "2 h")],
)
def test_time_until_the_backlog_clears_is_in_minutes_up_to_two_hours(seconds, duration):
    assert describe_outlook(make_outlook(BacklogTrend.DRAINS, clears_at=1000.0 + seconds)).endswith(f" {duration}.")


@table(
    "described, is_over, fact",
    {
        "new rollout": (phase(0, 60, None, is_rollout=True), False, "not known yet"),
        "past rollout": (phase(0, 60, None, is_rollout=True), True, "not proven"),
        "no cause": (phase(0, 60, None), False, "not proven"),
        "stated": (phase(0, 60, RETRIES, **WEBHOOK), False, "webhook fails"),
        "past stated": (phase(0, 60, RETRIES, **WEBHOOK), True, "webhook failed"),
        "past kill": (phase(0, 60, MEMORY, reason="x", reason_kind=ReasonKind.OPERATOR_OOM_KILLED), True, "was killed"),
        "past back-off": (phase(0, 60, RETRIES, kind=PhaseKind.BACK_OFF, **WEBHOOK), True, "waited for their retry"),
        "past loop": (phase(0, 60, FindingCode.HOT_KEY, **WEBHOOK), True, '"the webhook fails"'),
        "past unknown error": (
            phase(0, 60, RETRIES, reason="It fails", reason_kind=ReasonKind.OTHER),
            True,
            'were retried ("it fails")',
        ),
        "stored without a kind": (phase(0, 60, BUSY, reason="The hook fails"), True, "the hook fails"),
        "present": (phase(0, 60, BUSY), False, "are busy"),
        "past": (phase(0, 60, BUSY), True, "were busy"),
    },
)
def test_cause_of_a_phase_has_the_tense_of_its_time(described, is_over, fact):
    assert fact in describe_phase_cause(described, is_over=is_over)


PHASES = (phase(600, 960, BUSY), phase(960, 1200, SLOW, is_rollout=True), phase(1200, 1500, CPU))


@table(
    "count, until, listed_count",
    {
        "none": (0, 1500, 0),
        "a single one": (1, 1500, 0),
        "two": (2, 1500, 2),
        "three ongoing": (3, None, 2),
    },
)
def test_past_phases_are_listed_if_there_are_several_phases(count, until, listed_count):
    lines = list_past_phases(make_incident(until=until, phases=PHASES[:count]), NOW)
    assert ["rollout" in line for line in lines] == [False, True][:listed_count]
    check_facts(join_phases(lines), ["00:10:00 UTC, for 6 min", "were busy", "00:16:00"] if listed_count else [])
