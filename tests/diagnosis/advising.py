"""Advice for built diagnoses, without simulation."""

from msgspec.structs import replace

from advisor.advice import decision
from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.findings import Findings, find_decisive, read_findings
from advisor.advice.loads.kept import keep_episode
from advisor.advice.loads.load import make_load
from advisor.advice.loads.rulings import is_users_work
from advisor.advice.patches import Target
from advisor.advice.values import keep_settings
from advisor.diagnosis.present import Present
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Recommendation, RecommendationState, Status
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy

POLICY = Policy()


def make_inputs(loads, now=None, *, is_late=False, **given):
    """Return the inputs for some loads; the findings are about the first, whose settings run unless `now` is given."""
    kept = []
    for place, known in enumerate(known for load in loads for known in keep_episode(load)):
        seen = replace(known.modelled, since=known.modelled.since + place, is_late=is_late)
        kept.append(replace(known, modelled=seen, load=replace(known.load, occurrences=(seen,))))
    defaults = {
        "target": Target(now or loads[0].settings, KUBERAY),
        "findings": Findings(window=loads[0].window, episode=loads[0]),
        "objective": Objective(),
        "policy": POLICY,
    }
    return AdviceInputs(loads=kept, **defaults | given)


def make_previous(state=RecommendationState.ADVISED, **needed):
    """Return what a recommendation of some values leaves for the next decision."""
    advice = keep_settings({}, "")
    return decision.Previous(
        Recommendation(
            state=state, status=Status.CHANGE, advice=advice, needed=needed, since=0.0, why="", objective=Objective()
        )
    )


def plan_for(verdict, policy=POLICY, *, others=(), args=(), present=None):
    """Return advice and predictions for a verdict, beside the diagnoses of other episodes."""
    present = present or Present(verdict.findings, None, verdict)
    decisive = find_decisive([verdict, *others], verdict, present)
    findings = read_findings(decisive, present, policy)
    loads = [
        findings.episode,
        *(make_load(other, policy) for other in others if other is not decisive and is_users_work(other)),
    ]
    target = Target(findings.episode.settings, verdict.case.signals.profile, args)
    decided = decision.advise(make_inputs(loads, target=target, findings=findings, policy=policy))
    return decided.advice, decided.predictions


def advise(verdict, policy=POLICY, **options):
    """Return the advice of `plan_for`."""
    return plan_for(verdict, policy, **options)[0]


def get_changes(advice):
    """Return the values to set, by setting."""
    return {name: knob.value for name, knob in advice.knobs() if knob.moves}
