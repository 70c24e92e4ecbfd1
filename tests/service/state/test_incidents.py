"""Incidents across analyses: their identity, their notices, and their history."""

from dataclasses import replace as replace_field

import pytest
from msgspec.structs import replace

from advisor.analysis.comparing.rollback import Installation
from advisor.analysis.standing.incident_history import has_turned
from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident, RequestCount, RequestKind
from advisor.model.reason import Owner, State
from advisor.report.summary.headline import make_headline
from advisor.service.state.freshness import Health, get_platform_health
from advisor.service.state.history import StoreSink, load_sent_notices
from advisor.service.state.notices import Notifier, NotifyRules
from tests.analysis.report_examples import example
from tests.service.web.running_service import World

BEGIN = example().source.window.start


def incident(since=0, last=20, *, is_over=False, count=10, cause=FindingCode.WORKERS_SATURATED):
    return Incident(
        since=BEGIN + since,
        until=BEGIN + last if is_over else None,
        last_late=BEGIN + last,
        delay_seconds=40,
        longest_seconds=50,
        request_count=count,
        total_seconds=40 * count,
        kinds=(RequestCount(RequestKind.RAYJOB, count),),
        cause=cause,
    )


def make_report(*incidents, code=FindingCode.HEALTHY, severity=Severity.INFO):
    """A report that leads with the last of some incidents, or else with a finding that lasts."""
    first, state = (
        replace(example().findings[0], code=code, severity=severity, until=None),
        State(is_ongoing=True, since=format_instant(BEGIN), until=None),
    )
    for last in incidents[-1:]:
        code = last.cause or FindingCode.INSUFFICIENT_DATA
        first = replace(first, code=code, severity=Severity.CRITICAL, until=last.until)
        until = last.until and format_instant(last.until)
        state = State(is_ongoing=last.until is None, since=format_instant(last.since), until=until)
    report = replace(example(), findings=(first,), state=state, incidents=incidents)
    return replace(report, verdict=make_headline(report))


class Watched:
    """One operator of a service."""

    def __init__(self, rules=None):
        self.world, self.notices, self.rules, self.time = World(), [], rules or NotifyRules(), BEGIN
        self.restart()

    def restart(self):
        notifier = Notifier(self.rules, load_sent_notices(self.world.store))
        self.sink = StoreSink(self.world.store, notifier, self.notices.extend)

    def analyse(self, *reports):
        for report in reports:
            self.time += 60
            self.sink.report("eu", self.time, report)
        return [(notice.kind.value, notice.code.value) for notice in self.notices]

    def list_incidents(self):
        return self.world.client().get("/api/v1/operators/eu/incidents").json["incidents"]


SATURATED = "workers-saturated"


def test_incident_has_one_notice_at_its_begin_and_one_with_its_cost_at_its_end():
    watched, over = Watched(), incident(last=900, is_over=True, count=90)
    growing = [make_report(incident(last=last, count=last // 10)) for last in (20, 300, 600)]
    assert watched.analyse(*growing) == [("new", SATURATED)]
    assert watched.analyse(make_report(over), make_report(over), make_report())[1:] == [("resolved", SATURATED)]
    assert watched.notices[1].incident == over
    assert "90 RayJobs waited 40 s" in watched.notices[1].summary


def test_cause_that_is_found_later_sends_no_further_notice_but_stands_in_the_history():
    watched = Watched()
    reports = make_report(incident(cause=None)), make_report(incident()), make_report(incident(is_over=True))
    assert watched.analyse(*reports) == [("new", "insufficient-data"), ("resolved", "insufficient-data")]
    assert [known["cause"] for known in watched.list_incidents()] == [SATURATED]


def test_proven_cause_stays_when_its_samples_have_left_the_window():
    watched = Watched()
    watched.analyse(make_report(incident()), make_report(incident(last=80, is_over=True, cause=None)))
    assert [known["cause"] for known in watched.list_incidents()] == [SATURATED]
    assert "workers were busy" in watched.notices[1].summary


def test_state_is_ok_after_an_incident_whose_cause_stays_open():
    watched = Watched()
    watched.analyse(make_report(incident(cause=None)), make_report(incident(is_over=True, cause=None)))
    assert get_platform_health(watched.world.store.status("eu"), is_outdated=False) is Health.OK
    watched.analyse(make_report(code=FindingCode.INSUFFICIENT_DATA))
    assert get_platform_health(watched.world.store.status("eu"), is_outdated=False) is Health.UNKNOWN


def test_cause_stays_when_a_report_judges_its_time_by_the_settings_after_a_rollout():
    watched = Watched()
    watched.analyse(make_report(incident(cause=FindingCode.CLIENT_THROTTLED)))
    watched.sink.changes.installations["eu"] = Installation(rolled_out_at=example().source.window.end)
    watched.analyse(make_report(incident(last=80, is_over=True, cause=FindingCode.API_SERVER_SLOW)))
    assert [known["cause"] for known in watched.list_incidents()] == ["client-throttled"]


def test_begin_and_cost_do_not_move_with_the_window():
    watched = Watched()
    watched.analyse(make_report(incident(last=600, count=50)), make_report(incident(since=300, last=900, count=30)))
    (known,) = watched.list_incidents()
    assert (known["since"], known["until"], known["request_count"]) == (BEGIN, None, 50)
    assert watched.world.store.latest("eu").verdict.state.since == format_instant(BEGIN)
    assert watched.world.store.latest("eu").verdict.verdict == make_report(incident(last=900, count=50)).verdict


def test_each_incident_is_announced_whatever_the_cooldown():
    watched, first = Watched(), incident(is_over=True)
    reports = [make_report(incident()), make_report(first), make_report(first, incident(since=600, last=620))]
    assert [kind for kind, _ in watched.analyse(*reports)] == ["new", "resolved", "new"]
    assert [known["since"] for known in watched.list_incidents()] == [BEGIN + 600, BEGIN]


def test_incident_between_two_analyses_gets_one_notice():
    over = make_report(incident(is_over=True))
    assert Watched().analyse(make_report(), over, over, make_report()) == [("past", SATURATED)]


def test_restart_of_the_service_neither_repeats_nor_loses_a_notice():
    watched = Watched()
    watched.analyse(make_report(incident()))
    watched.restart()
    reports = make_report(incident(last=80)), make_report(incident(last=80, is_over=True))
    assert watched.analyse(*reports) == [("new", SATURATED), ("resolved", SATURATED)]


def test_incident_whose_end_left_the_window_ends_when_it_was_last_seen():
    watched = Watched()
    assert [kind for kind, _ in watched.analyse(make_report(incident()), make_report())] == ["new", "resolved"]
    assert [known["until"] for known in watched.list_incidents()] == [BEGIN + 20]


def test_report_that_measures_nothing_ends_no_incident():
    blind = replace(make_report(code=FindingCode.INSUFFICIENT_DATA), delay=None)
    assert Watched().analyse(make_report(incident()), blind, make_report(incident(last=200))) == [("new", SATURATED)]


def test_incident_takes_over_the_notice_of_its_cause():
    failing = FindingCode.ERROR_RETRIES
    alone = make_report(code=failing, severity=Severity.CRITICAL)
    reports = alone, make_report(incident(cause=failing)), make_report(incident(cause=failing, is_over=True)), alone
    assert Watched().analyse(*reports, make_report()) == [("new", failing), ("resolved", failing)]


@pytest.mark.parametrize("changed", [{"severities": ()}, {"owners": (Owner.WORKLOAD,)}])
def test_incidents_are_critical_and_the_platforms(changed):
    assert Watched(replace_field(NotifyRules(), **changed)).analyse(make_report(incident())) == []


def test_page_and_metrics_show_the_ongoing_incident():
    watched = Watched()
    watched.analyse(make_report(incident()))
    watched.world.now = watched.time
    client = watched.world.client()
    assert client.get("/operators/eu").text.count('<section id="incidents"') == 1
    metric = 'kuberay_advisor_incident_start_timestamp_seconds{cause="workers-saturated",operator="eu"}'
    assert metric in client.get("/metrics").text


@pytest.mark.parametrize(
    ("measured", "known", "expected"),
    [
        ([], [], False),
        ([incident()], [], True),
        ([incident(last=90)], [incident()], False),
        ([incident(is_over=True)], [incident()], True),
        ([], [incident()], True),
        ([incident()], [incident(is_over=True)], False),
        ([incident(last=60)], [incident(is_over=True)], True),
    ],
)
def test_measure_turns_at_the_begin_and_the_end_of_an_incident(measured, known, expected):
    assert has_turned(measured, known) is expected
