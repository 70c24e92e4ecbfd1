"""A job that a late operator has failed makes or joins an incident, and leads its notices and its page."""

import shlex

import pytest
from msgspec.structs import replace

from advisor.model.harm import FAILED_JOB, STARVED, Harm
from advisor.model.incident import Objective
from advisor.model.phase import IncidentPhase
from advisor.report.summary.harm_wording import format_result_command
from advisor.report.summary.job_risk_wording import LIST_FAILED_JOBS
from advisor.service.record.follower import Follower
from tests.service.record.explained_incidents import Watched, incident, make_report
from tests.service.record.followed_requests import BEGIN, OBJECTIVE, make_answer, make_requests
from tests.service.web.pages import HOSTILE, ParsedPage

STEP_SECONDS = 30


def fail_job(name, at_seconds, **fields):
    until = BEGIN + at_seconds
    return Harm(kind=FAILED_JOB, subject=f"RayJob {name}", since=until - 35, until=until, **fields)


def follow(failed_jobs, *, until_seconds, requests=(), at_risk_seconds=0, objective=OBJECTIVE):
    """The service restarts before each reading, and each answer repeats all failed jobs, as a second watcher would."""
    watched = Watched()
    for seconds in range(0, until_seconds, STEP_SECONDS):
        watched.world.now = now = BEGIN + seconds
        watched.restart()
        follower = watched.world.store.record.load_follower("eu", objective)
        harms = tuple(job for job in failed_jobs if job.until <= now)
        at_risk_at = now if seconds < at_risk_seconds else None
        answer = replace(make_answer(requests, now, follower.answered_at), harms=harms, jobs_at_risk_at=at_risk_at)
        watched.sink.add_entry(follower.add_requests(answer), now)
    return watched


def list_sent(watched):
    """Return the kind, the time and the number of failed jobs of each notice."""
    return [
        (notice.kind.value, notice.time - BEGIN, sum(harms.count for harms in notice.incident.harms))
        for notice in watched.notices
    ]


def test_one_failed_job_is_an_incident_whatever_the_objective_allows():
    job = fail_job("team-a/train", 100)
    watched = follow([job], until_seconds=400, objective=Objective(delay_seconds=600, ratio=0.5))
    assert list_sent(watched) == [("new", 120, 1), ("resolved", 180, 1)]
    for notice in watched.notices:
        assert "1 RayJob that may have succeeded" in notice.title
        assert "1 RayJob that may have succeeded" in notice.verdict
        assert "team-a/train" in notice.summary
        assert format_result_command(job) in notice.summary.splitlines()


@pytest.mark.long
def test_first_failed_job_of_an_open_incident_is_announced_immediately_and_further_ones_after_half_an_hour():
    jobs = [fail_job(f"team-a/train-{seconds}", seconds) for seconds in (200, 400, 600)]
    watched = follow(jobs, requests=make_requests(0, 4000), until_seconds=4200)
    assert list_sent(watched) == [("new", 30, 0), ("worse", 210, 1), ("worse", 2010, 3), ("resolved", 4080, 3)]
    assert watched.notices[-1].incident.request_count == 6


def test_next_incident_does_not_count_the_jobs_of_the_last():
    watched = follow([fail_job("team-a/first", 100), fail_job("team-a/second", 400)], until_seconds=600)
    assert [(kind, count) for kind, _, count in list_sent(watched)] == 2 * [("new", 1), ("resolved", 1)]


def test_incident_lasts_while_the_queue_would_fail_the_next_job_too():
    jobs = [fail_job("team-a/first", 100), fail_job("team-a/second", 400)]
    watched = follow(jobs, at_risk_seconds=700, until_seconds=900)
    assert list_sent(watched) == [("new", 120, 1), ("resolved", 780, 2)]


def test_long_queue_without_a_failed_job_prolongs_no_incident():
    watched = follow([], requests=make_requests(0, 100), at_risk_seconds=700, until_seconds=300)
    assert list_sent(watched) == [("new", 30, 0), ("resolved", 180, 0)]


def test_time_at_risk_holds_an_incident_together_although_it_is_read_only_afterwards():
    jobs = (fail_job("team-a/first", 100), fail_job("team-a/second", 400), fail_job("team-a/third", 900))
    answer = replace(make_answer((), BEGIN + 1000, 0.0), harms=jobs, risk_times=((BEGIN + 50, BEGIN + 700),))
    found = Follower("eu", OBJECTIVE).add_requests(answer).incidents
    assert [(one.incident.until - BEGIN, len(one.harms)) for one in found] == [(700, 2), (900, 1)]


def test_no_number_of_starvations_evicts_a_failed_job(monkeypatch):
    monkeypatch.setattr("advisor.model.harm.MAX_HARMS", 3)
    starved = [replace(fail_job(f"team-b/old-{number}", 130), kind=STARVED) for number in range(5)]
    watched = follow([fail_job("team-a/train", 100), *starved], until_seconds=300)
    assert watched.notices[-1].incident.has_failed_jobs


def test_harm_of_a_later_release_is_skipped():
    assert follow([replace(fail_job("team-a/train", 100), kind="unheard-of")], until_seconds=200).notices == []


def test_page_lists_all_failed_jobs_by_team_from_the_record_alone():
    jobs = [fail_job(f"team-b/sweep-{number}", 100 + number) for number in range(8)]
    jobs += [fail_job(f"team-a/{HOSTILE[0]}", 110), fail_job("team-a/retried", 120, is_retried=True)]
    page = ParsedPage(follow(jobs, until_seconds=400).world.client().get("/incidents/1").text)
    names = [job.name for job in jobs]
    assert [row[0] for row in page.rows if row[0] in names] == names
    assert page.text.index("team-b (8)") < page.text.index("team-a (2)")
    assert page.text.count("kuberay-advisor why") == len(jobs) - 1
    assert "script" not in page.tags()


@pytest.mark.parametrize(("hours_later", "is_linked"), [(1, True), (25, False)])
def test_list_of_operators_links_to_the_failed_jobs_of_the_last_day(hours_later, is_linked):
    world = follow([fail_job("team-a/train", 100)], until_seconds=200).world
    world.now += 3600 * hours_later
    world.analysed("eu", world.now)
    page = ParsedPage(world.client().get("/").text)
    assert ("/incidents/1" in page.hrefs()) == ("failed 1 RayJob" in page.text) == is_linked


@pytest.mark.parametrize("address", ["/objects?q=train", "/objects/team-a/rayjob/train"])
def test_deleted_job_is_found_with_the_command_for_its_true_result(address):
    job, other = fail_job("team-a/train", 100), fail_job("team-a/train-2", 100)
    text = ParsedPage(follow([job, other], until_seconds=200).world.client().get(address).text).text
    assert format_result_command(job) in text
    assert other.name not in text


def test_command_for_the_true_result_asks_why_about_that_job():
    words = shlex.split(format_result_command(fail_job("team/a; b", 100)))
    assert words[-3:] == ["why", "rayjob/a; b", "--namespace=team"]


@pytest.mark.parametrize(("is_from_metrics", "endangers_jobs"), [(True, True), (True, False), (False, True)])
def test_notices_from_metrics_say_how_to_list_the_jobs_at_risk(is_from_metrics, endangers_jobs):
    found = replace(incident(), request_count=None, kinds=()) if is_from_metrics else incident()
    phase = IncidentPhase(since=found.since, until=found.last_late, cause=found.cause, endangers_jobs=endangers_jobs)
    watched = Watched()
    watched.analyse(*2 * [make_report(found.with_phases([phase]))])
    (notice,) = (notice for notice in watched.notices if notice.incident)
    assert (LIST_FAILED_JOBS in notice.summary) == (is_from_metrics and endangers_jobs)
