"""A few seeds of the trial in `disturbances`."""

import pytest

from tests.service.record.disturbances import describe, draw_plan, list_checks, run, run_undisturbed

pytestmark = pytest.mark.long


@pytest.mark.parametrize("is_watcher", [True, False])
def test_undisturbed_run_finds_the_faults_of_the_shift(is_watcher):
    outcome = run_undisturbed(is_watcher=is_watcher)
    assert [incident.cause for incident in outcome.incidents] == ["client-throttled", "error-retries"]
    assert [notice["kind"] for notice in outcome.notices if notice["incident"]] == ["new", "resolved"] * 2
    assert "client-throttled" in outcome.advice[-1]


def test_workers_for_a_backlog_stay_recommended_after_a_rollout_of_other_values_has_ended_it():
    outcome = run_undisturbed(is_watcher=False)
    first = next(notice for notice in outcome.notices if notice["kind"] == "recommendation")
    _, (final_workers, *_), _ = outcome.advice
    assert first["time"] < outcome.incidents[0].last_late
    assert final_workers == first["recommended"]["concurrency"]


@pytest.mark.parametrize("seed", [1, 2, 3, 4, 6, 7, 1001, 1004, 1130, 1147])
def test_disturbed_run_says_the_same(seed):
    outcome = run(plan := draw_plan(seed))
    assert [name for name, holds in list_checks(plan, outcome) if not holds] == [], describe(plan, outcome)
