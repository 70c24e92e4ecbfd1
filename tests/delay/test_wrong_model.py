"""An error of the model must never page: one step at a time is owed that the healthy operator never takes."""

from functools import cache
from random import Random

import pytest

from advisor.delay.blame import OperatorActivity
from advisor.delay.health import Scrape
from advisor.delay.ledger import Ledger
from advisor.delay.steps import Behaviour, OperatorStep, list_owed
from advisor.delay.steps.owed import owe_start
from advisor.model.incident import Blame, Objective
from advisor.model.inputs.source_data import LogRecord
from advisor.reasons.matching import find_fault
from tests.delay.healthy_shift import SECONDS, draw_shift

STEPS = [step for step in OperatorStep if step is not OperatorStep.WAIT]


def draw_wrong_model(dice, step):
    """Every RayJob or its RayCluster is owed a step from some state on, immediately or at a deadline."""
    states = ("Initializing", "Running", "Complete")[dice.randrange(3) :]
    is_of_cluster, seconds, due_at = dice.random() < 0.5, dice.choice([0, 0, dice.uniform(5, 60)]), {}

    def list_wrongly(family, behaviour):
        right = list_owed(family, behaviour)
        actor = next(iter(family.list_clusters()), None) if is_of_cluster else family.owner
        if actor is None or family.owner is None or family.owner.state not in states:
            return right
        time = due_at.setdefault(family.top, family.owner.t + seconds)
        return [owe_start(step, family.top, actor, time)._replace(is_timed=bool(seconds)), *right]

    return list_wrongly


def list_answers(inputs, model, *, has_log, restart_at):
    """Yield time and requests of a watcher's answers, one every few seconds."""
    activity, asked_at = OperatorActivity(find_fault), 0
    ledger = Ledger(activity, Behaviour(), model)
    for time, item in inputs:
        if isinstance(item, LogRecord):
            if has_log:
                activity.log.add(item)
        else:
            (ledger.add_scrape if isinstance(item, Scrape) else ledger.add_change)(item)
        if time >= asked_at + 3:
            if asked_at < restart_at <= time:
                ledger.pause()
                ledger.resume(time)
            ledger.review(asked_at := time)
            yield time, (*ledger.take_finished(), *ledger.list_open(time))


@cache
def get_shift(seed, running_count):
    return draw_shift(Random(seed), running_count)


@pytest.mark.parametrize("has_log", [True, False])
@pytest.mark.parametrize("running_count", [0, 600])
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.long
def test_wrong_step_makes_no_request_late_and_is_shown_as_unexplained(seed, running_count, has_log):
    """Incidents and the alerts that page are made of late requests."""
    for step in STEPS:
        dice, shown = Random(f"{seed} {step}"), set()
        model, restart_at = draw_wrong_model(dice, step), dice.uniform(0, 2 * SECONDS)
        for now, requests in list_answers(
            get_shift(seed, running_count), model, has_log=has_log, restart_at=restart_at
        ):
            assert [request for request in requests if Objective().is_late(request, now)] == [], (step, now)
            shown |= {request.step for request in requests if request.blame is Blame.UNEXPLAINED}
        assert step in shown
