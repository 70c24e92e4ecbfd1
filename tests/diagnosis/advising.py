"""Advice for built diagnoses, without simulation."""

import random

from advisor.advice.plan import Operator, plan_changes
from advisor.diagnosis.present import Present
from advisor.model.incident import Objective
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT
from advisor.model.inputs.policy import Policy

POLICY = Policy()


def plan_for(verdict, policy=POLICY, *, others=(), args=(), present=None):
    """Return advice and predictions for a verdict, beside the diagnoses of other episodes."""
    operator = Operator(args, UNKNOWN_PLACEMENT, lambda _: (), random.Random)
    present = present or Present(verdict.findings, None, verdict)
    return plan_changes([verdict, *others], verdict, present, operator, policy, Objective())


def advise(verdict, policy=POLICY, **options):
    """Return the advice of `plan_for`."""
    return plan_for(verdict, policy, **options)[0]


def get_changes(advice):
    """Return the values to set, by setting."""
    return {name: knob.value for name, knob in advice.knobs() if knob.moves}
