"""Explains the values of a preparation by the observed load whose offer has joined it. This module changes no value.

Suppose that polled RayServices are offered 4 workers, and that the reference burst needs 10. The user gets 10 workers.
But the user has seen the RayServices wait, and has never seen the burst. So the RayServices give the reason, and their
forecast is made again for 10 workers. The burst only explains why there are more than 4.
"""

from msgspec.structs import replace

from advisor.advice.deciding_loads import select_deciding, select_sizable
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.results.choice import Choice, make_choice
from advisor.advice.results.recommendation import Proposal
from advisor.model.advice import Advice, KnobAdvice, RecommendationState
from advisor.model.readiness import Readiness
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.setting_values import Sizing


def join_offer(
    choice: Choice, preparation: Advice, readiness: Readiness | None, inputs: AdviceInputs
) -> tuple[Proposal, Choice]:
    """Return the preparation with the reasons and forecasts of the loads, and the choice for the next analysis.

    That choice keeps its own values, because the offer must stand alone again if the preparation ends. It also stores
    the forecasts for the joined values, which may have cost simulations.
    """
    offer = choice.advice
    explained = choice
    if preparation.sizing != offer.sizing:
        explained = _forecast_loads(choice, preparation.sizing, inputs)
        choice = replace(choice, raised=explained)

    offered_knobs = {name: knob for name, knob in offer.knobs() if name in SIZING_SETTINGS and knob.moves}
    knobs = {name: _join_reasons(knob, getattr(preparation, name)) for name, knob in offered_knobs.items()}
    advice = replace(
        replace(preparation, **knobs),
        actions=(*inputs.findings.actions, *explained.advice.actions),
        arithmetic=explained.advice.arithmetic,
        goal=explained.advice.goal,
        contributions=explained.advice.contributions,
        next_limit=explained.advice.next_limit,
    )
    return Proposal(RecommendationState.OFFERED, advice, explained, readiness, advice, offer.new_values), choice


def _forecast_loads(choice: Choice, sizing: Sizing, inputs: AdviceInputs) -> Choice:
    """Return the choice as if the loads had been given these values."""
    if choice.raised is not None and choice.raised.advice.sizing == sizing:
        return choice.raised
    models = [LoadModel(kept.model, inputs, kept) for kept in inputs.loads]
    sized = select_sizable(select_deciding(models, inputs))
    return make_choice(models, sized, sizing, {}, inputs, choice.method)


def _join_reasons(offered: KnobAdvice, prepared: KnobAdvice) -> KnobAdvice:
    """Return the prepared value with the load's reason. The burst is named too if it has made the value higher."""
    if prepared.value == offered.value:
        return replace(prepared, reason=offered.reason)
    return replace(prepared, reason=f"{offered.reason}; the value is higher {prepared.reason}")
