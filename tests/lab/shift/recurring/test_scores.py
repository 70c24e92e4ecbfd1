"""Rounds follow from their seed, and the scores notice each way in which the product can be wrong."""

from typing import Any

import pytest

from lab.scenario import OperatorSettings
from lab.shift.channels import Said
from lab.shift.plan import ROLLOUT
from lab.shift.recurring import recommendations
from lab.shift.recurring.record import Round, judge_rounds
from lab.shift.recurring.rounds import ROUND_SECONDS, SWEEP, Story, draw_rounds
from lab.shift.recurring.verdicts import score_verdicts


def _make_round(number: int, workers: int, delay_seconds: float, jobs: int = 60) -> Round:
    return Round(
        number * ROUND_SECONDS, OperatorSettings(concurrency=workers, cpu_limit_cores=0.1), jobs, delay_seconds
    )


def _list_change(time: float, outcome: str | None, workers: tuple[int, int] = (1, 8)) -> Said:
    settings = [{"setting": "concurrency", "before": workers[0], "after": workers[1]}]
    return Said(time, "sidecar", "changes", [{"id": 1, "time": 350.0, "settings": settings, "outcome": outcome}])


@pytest.mark.parametrize(("story", "rounds", "rollouts"), [("standing", 6, 2), ("changes", 7, 6)])
def test_settings_change_between_sweeps(story: Story, rounds: int, rollouts: int) -> None:
    plan = draw_rounds(3, story, "1.8.0")
    assert plan.happenings == draw_rounds(3, story, "1.8.0").happenings != draw_rounds(4, story, "1.8.0").happenings
    names = [one.name for one in sorted(plan.happenings, key=lambda one: one.since) if one.name in (SWEEP, ROLLOUT)]
    assert names == [SWEEP] * (rounds - rollouts) + [ROLLOUT, SWEEP] * rollouts


@pytest.mark.parametrize(
    ("before", "after", "jobs", "expected"),
    [
        (50, 16, 60, "better"),
        (11, 29, 60, "worse"),
        (30, 35, 60, "no clear change"),
        (2, 3.9, 60, "no clear change"),
        (30, 38, 66, "no clear change"),
    ],
)
def test_truth_allows_for_noise_and_more_jobs(before: float, after: float, jobs: int, expected: str) -> None:
    assert judge_rounds(_make_round(0, 1, before), _make_round(1, 8, after, jobs)) == expected


@pytest.mark.parametrize(
    ("said", "expected"),
    [
        ([_list_change(400.0, None), _list_change(600.0, "better")], (True, False, 0)),
        ([_list_change(400.0, None)], (False, False, 0)),
        ([_list_change(1200.0, "better")], (False, False, 0)),
        ([_list_change(400.0, "worse"), _list_change(600.0, "better")], (False, True, 0)),
        ([_list_change(600.0, "better", (16, 8))], (False, False, 1)),
    ],
    ids=["right", "none", "too late", "corrected", "invented"],
)
def test_only_one_timely_verdict_on_the_true_change_is_right(
    said: list[Said], expected: tuple[bool, bool, int]
) -> None:
    score = score_verdicts([_make_round(0, 1, 50.0), _make_round(1, 8, 10.0)], "sidecar", said)
    (change,) = score.changes
    assert (change.is_right, change.is_opposite, len(score.invented)) == expected


def _read_history(*needs: tuple[float, dict[str, Any]]) -> recommendations.History:
    said = [Said(time, "sidecar", "recommendation", {"needed": needed}) for time, needed in needs]
    return recommendations.read_history(_ROUNDS, "sidecar", said)


_ROUNDS = [_make_round(number, 1, 50.0) for number in range(4)]


def test_changes_of_the_recommendation_count_after_the_first_round() -> None:
    needs = [(0.0, {}), (200.0, {"concurrency": 4}), (500.0, {"concurrency": 8}), (900.0, {"concurrency": 8})]
    assert recommendations.judge_stability(_ROUNDS, _read_history(*needs)) == ("1", True)
    assert recommendations.judge_stability(_ROUNDS, _read_history(*needs, (1000.0, {}))) == ("2", False)


def test_setting_that_one_source_leaves_alone_counts_against_the_other() -> None:
    both = _read_history((200.0, {"concurrency": 8, "cpu_cores": 0.5}))
    assert recommendations.judge_agreement(
        _ROUNDS, both, _read_history((0.0, {"concurrency": 16, "cpu_cores": 0.5}))
    ).is_met
    assert recommendations.judge_agreement(_ROUNDS, both, _read_history((0.0, {"concurrency": 8}))).is_met is False


@pytest.mark.parametrize(("tried", "generous", "expected"), [(5.0, 3.0, True), (5.1, 3.0, False), (25.0, 20.0, True)])
def test_applied_settings_have_to_come_close_to_generous_ones(tried: float, generous: float, expected: bool) -> None:
    assert recommendations.judge_delay(_make_round(0, 8, tried), _make_round(1, 32, generous)).is_met is expected
