"""Gives chosen values their reasons, predictions and patches.

`advisor.advice.choosing` chooses the values for the kept loads: the hardest work that the operator has had in the last
`KEPT_DAYS` days, such as a nightly burst of RayJobs. This module then works in two stages:

1. `make_choice` predicts each load with these values, and takes the reasons from one of the loads, the *leading* load.
   That is usually a kept load; `make_choice` names the exceptions. The predictions can take simulations, so the
   resulting `Choice` is stored, and used again while its inputs stay the same.
2. `make_advice` runs in every analysis. It adds to the `Choice` what may have changed in the meantime: the memory
   limit, the instructions of the findings, the remark on restarting during a backlog, and the patches.

Suppose that a burst was late with 2 workers, with a mean delay of 20.5 s, and that 8 workers are chosen. The burst
leads, and its model predicts 5.5 s. If the errors of earlier predictions for this operator call for a factor of 2, the
prediction is doubled to 11 s (see `advisor.advice.changes`). The forecast of the burst and the chart show 11 s too.
"""

import enum
import math
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from advisor.advice.changes import find_factors, scale_prediction
from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits, Purpose
from advisor.advice.load_model import DELAY, QUEUE_WAIT, Effects, LoadModel
from advisor.advice.loads.queues import Queue
from advisor.advice.patches import Target, add_patches
from advisor.advice.results.arithmetic import explain_step_back, explain_value
from advisor.advice.results.backlog_wording import advise_timing, explain_needed_workers, explain_staying
from advisor.advice.results.curve import make_curve
from advisor.advice.results.explanation import (
    API_SERVER_IS_LIMIT,
    WORKERS_OVERLAP_WRITES,
    describe_full_server,
    describe_next_limit,
    describe_risk,
    list_contributions,
)
from advisor.advice.results.knobs import make_knobs, make_memory_knob
from advisor.advice.results.maximum_wording import add_hard_limit
from advisor.advice.results.upgrade import upgrade_for_qps
from advisor.advice.results.webhook_wording import add_webhook_limit, add_webhook_risk
from advisor.advice.values import list_moves, lowers_workers
from advisor.model.advice import Advice, DelayCurve, DelayForecast, Direction, KnobAdvice, Prediction, keep_setting
from advisor.model.finding import FindingCode
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import Sizing

_VALUE_HAS_SERVED: Final = "such a load has been in time with this value"


class SizingMethod(enum.StrEnum):
    """How the recommended values were found."""

    # The workers go down, or up, to those that just reach the API server's measured capacity. The number is higher if
    # polls need more workers. On the way down, a similar number that is recommended already stays.
    CAPACITY = "capacity"
    # All loads that are late now have been in time with these higher values before.
    MEASURED = "measured"
    # The present backlog needs a higher value than the kept loads do. Or a kept load is a young backlog that no model
    # can predict yet, or there is a backlog and no load for the search. In these last two cases the values may be the
    # present ones.
    FIRST_STEP = "first-step"
    # The present values stay, for one of two reasons. The effect of a rollout on the present backlog is still being
    # measured. Or all needed values are applied, and no load has been late or doubtful with them. That holds before the
    # late loads have come again, and also after they have come again and were in time.
    WAIT = "wait"
    # No other method applies. Usually the search has found the values with the models of the loads. But they may also
    # be the present values, or those that were recommended before, as when no load needs anything or a quick analysis
    # skips the search.
    SEARCH = "search"
    # A burst is late behind slow writes, and the search has changed nothing. Only a step can show whether more workers
    # help.
    TRY = "try"


class Choice(msgspec.Struct, frozen=True, kw_only=True):
    """The values that were chosen for the kept loads, with their reasons and forecasts.

    It is stored as JSON for the next analysis, so a new field needs a default.
    """

    # A digest of the inputs, by which `earlier_choice.reuse_choice` sees that they are still the same. "" equals no
    # digest.
    basis: str = ""
    advice: Advice
    # For the leading load. There are none if the settings stay, workers are lowered, or that load is not a kept one.
    # There are also none if its model cannot predict the change, as for a try or a young backlog (`LoadModel.predict`).
    predictions: tuple[Prediction, ...]
    delays: dict[str, DelayForecast]  # the forecast of each kept load that has one, by `KeptLoad.name`
    # The factor by which the loads can grow, with the chosen values, until one misses the objective. It is None if no
    # forecast has such a factor, and usually if a forecast assumes more parallel writes than were ever measured
    # (`_find_headroom`).
    headroom: float | None
    # By quantity, the factor by which earlier rollouts corrected the predictions. A factor of 1 is left out.
    calibration: dict[str, float] = {}
    curve: DelayCurve | None = None
    subject: str = ""  # the controller that the leading load's finding is about; "" if it is about no single one
    # Whether the reasons in `advice` come from a load that can say why the settings stay: a kept load or the backlog,
    # for which the values were chosen or which shows that a setting is too low. If not, and if no setting changes,
    # `make_advice` takes the reasons from the findings of the present analysis. Even if this is true, it does so if no
    # setting changes and those findings show neither a setting that is too low nor time lost in a queue.
    has_reasons: bool = False
    method: SizingMethod = SizingMethod.SEARCH
    # The reasons and forecasts of the same loads for the higher values of a preparation that this choice has joined.
    raised: "Choice | None" = None


class _Predicted(NamedTuple):
    """What the models of the loads expect of the chosen settings."""

    # Single figures of the leading load: the one load from which the reasons come, too. They are calculated or
    # simulated, not measured. There are none if the settings stay, or if the workers are lowered.
    predictions: tuple[Prediction, ...]
    notes: tuple[str, ...]  # what the user has to know about these predictions
    # By quantity, the factor by which earlier rollouts corrected `predictions`. A factor of 1 is left out.
    factors: dict[str, float]
    # For each kept load whose model can predict it: its mean delay with the present and with the chosen settings.
    forecasts: dict[LoadModel, DelayForecast]


def make_choice(
    models: Sequence[LoadModel],
    sized: Sequence[LoadModel],
    chosen: Sizing,
    reasons: Mapping[str, str],
    inputs: AdviceInputs,
    method: SizingMethod,
) -> Choice:
    """Return the chosen values with a reason for each, and with the delay that each load is expected to have then.

    The reasons and the predictions come from the *leading* load, which `_select_leading_load` chooses among the kept
    loads. If there is no kept load, the period that the findings are about leads. The present backlog leads instead if
    the method is `FIRST_STEP`, unless the selected load is among `sized` and can be predicted already.

    Args:
        models: all kept loads, the hardest first. Each load gets a forecast if its model can make one.
        sized: those of the loads for which the values were chosen.
        chosen: the values. They may be the current ones.
        reasons: why some settings may not rise, or are lowered.
        inputs: the operator, its findings, and its earlier changes of settings.
        method: how the values were found.
    """
    episode = LoadModel(inputs.findings.episode, inputs)
    leading = _select_leading_load(models, sized, inputs, method) or episode
    has_forecast = leading in sized and not leading.is_unfinished
    if inputs.backlog is not None and method is SizingMethod.FIRST_STEP and not has_forecast:
        # The values are for the present backlog, and the load that was selected has no forecast for them. So the
        # backlog leads.
        leading = LoadModel(inputs.backlog.load, inputs)

    advice = make_knobs(leading.load, chosen, reasons, inputs)
    if method is SizingMethod.MEASURED:
        advice = _give_trial_as_reason(advice)
    chosen = advice.sizing
    predicted = _predict(models, leading, advice, inputs)

    advice = _add_goal(advice, predicted.predictions, leading, inputs.target)
    advice = _add_next_limit(advice, leading, inputs.target)
    advice = replace(advice, actions=predicted.notes)
    advice = _add_capacity_limit(advice, leading, inputs)
    advice = replace(advice, arithmetic=_explain_values(advice, predicted.predictions, leading, inputs))
    advice = upgrade_for_qps(advice, inputs.target)
    # If the leading load ran with other settings than the current ones, its calculation is about an earlier time.
    is_for_backlog = method is SizingMethod.FIRST_STEP or leading.measured != inputs.present.sizing
    if inputs.backlog is not None and is_for_backlog and advice.concurrency.direction is Direction.RAISE:
        advice = replace(advice, arithmetic=explain_needed_workers(inputs.backlog, chosen, inputs))
    adds_workers = chosen.concurrency > inputs.present.workers
    if adds_workers and leading.load.cause is FindingCode.API_SERVER_SLOW:
        advice = replace(advice, arithmetic=f"{WORKERS_OVERLAP_WRITES} {advice.arithmetic}".strip())

    risk = describe_risk(advice, leading.load, is_kuberay=inputs.target.profile.is_kuberay)
    forecasts = predicted.forecasts
    return Choice(
        advice=replace(advice, risk=risk),
        predictions=predicted.predictions,
        delays={model.kept.name: forecast for model, forecast in forecasts.items() if model.kept is not None},
        headroom=_find_headroom(forecasts),
        calibration=predicted.factors,
        curve=make_curve(leading, forecasts[leading], chosen, advice, inputs) if leading in forecasts else None,
        subject=leading.load.subject,
        has_reasons=leading is not episode and (leading in sized or leading.load.can_size),
        method=method,
    )


def _select_leading_load(
    models: Sequence[LoadModel], sized: Sequence[LoadModel], inputs: AdviceInputs, method: SizingMethod
) -> LoadModel | None:
    """Return the load whose figures give the reasons and the predictions; None if there is no kept load.

    `sized` are the loads for which the values were chosen, and they are looked at before the other `models`. The result
    is the first load of the first of these groups that has one:

    1. If the method is `TRY`: the bursts for which more workers are being tried.
    2. The loads that are late with the present settings. A load that is not among `sized` counts only if the API
       server's capacity is known, which then explains why nothing was chosen for the load.
    3. The loads that have ever been late, or whose findings call for a higher setting.
    4. All loads.
    """
    if method is SizingMethod.TRY:
        for model in sized:
            if model.deserves_try:
                return model
    candidates = (*sized, *models)
    for model in candidates:
        if model.is_late_now and (model in sized or inputs.capacity is not None):
            return model
    for model in candidates:
        if model.load.can_size or model.was_late:
            return model
    return candidates[0] if candidates else None


def _give_trial_as_reason(advice: Advice) -> Advice:
    """Return the advice with one reason for each new concurrency, QPS or CPU limit: the load has been in time with it.

    A setting whose current value is unknown keeps its own reason, since no trial of the load shows that setting.
    """
    knobs = {}
    for name, knob in advice.knobs():
        if name in SIZING_SETTINGS and knob.moves and knob.current:
            knobs[name] = replace(knob, reason=_VALUE_HAS_SERVED)
    return replace(advice, **knobs)


def _predict(models: Sequence[LoadModel], leading: LoadModel, advice: Advice, inputs: AdviceInputs) -> _Predicted:
    """Forecast the delay of each load with the settings of `advice`, and predict further figures of the leading load.

    There are no predictions if the settings stay, if the advice is for fewer workers, or if the leading load is not
    among `models`. The loads get their forecasts in these cases too, without any correction. In all other cases, the
    errors of earlier predictions for this operator correct the predictions and the forecast of the leading load, but
    not the forecasts of the other loads. A load whose model can make no forecast is always left out.
    """
    current = inputs.present.sizing
    chosen = advice.sizing
    effects = {model: model.predict(current, chosen) for model in models}
    forecasts = {model: effect.forecast for model, effect in effects.items() if effect.forecast is not None}
    if chosen == current or lowers_workers(advice):
        return _Predicted(predictions=(), notes=(), factors={}, forecasts=forecasts)

    leading_effects = effects.get(leading, Effects((), (), None))
    factors = find_factors(leading_effects.predictions, inputs.changes)
    predictions = tuple(
        scale_prediction(prediction, factors.get(prediction.quantity)) for prediction in leading_effects.predictions
    )
    if leading in forecasts and DELAY in factors:
        # The forecast and the predicted delay are the same figure, so the report must not show two values for it.
        delay = next(prediction for prediction in predictions if prediction.quantity == DELAY)
        forecasts[leading] = replace(
            forecasts[leading], seconds=delay.then, low_seconds=delay.low, high_seconds=delay.high
        )
    if leading in forecasts:
        predictions = tuple(_add_range(prediction, forecasts[leading]) for prediction in predictions)
    return _Predicted(predictions=predictions, notes=leading_effects.notes, factors=factors, forecasts=forecasts)


def _add_range(prediction: Prediction, forecast: DelayForecast) -> Prediction:
    """Give a delay beyond the measured range the range of its forecast, against which the change is checked later."""
    if prediction.quantity != DELAY or not prediction.is_best_case:
        return prediction
    published = forecast.with_range()
    return replace(prediction, low=published.low_seconds, high=published.high_seconds, is_range=True)


def _find_headroom(forecasts: Mapping[LoadModel, DelayForecast]) -> float | None:
    """Return the factor by which all loads can grow until the first one misses the objective.

    With forecasts that allow the factors 4 and 1.5, the result is 1.5. A forecast without a factor is skipped. The
    result is None if no forecast has such a factor, or if a forecast is unproven: it assumes more parallel writes than
    were ever measured.

    One kind of unproven forecast is ignored: that of the usual work (any load that is no burst), if the present
    settings serve it in time. The usual work never keeps many workers busy, so it cannot prove them. That does not make
    a burst's forecast less sure.
    """
    for model, forecast in forecasts.items():
        is_usual_work_in_time = not model.is_burst and model.is_served_now
        if forecast.condition and not is_usual_work_in_time:
            return None
    return min((forecast.headroom for forecast in forecasts.values() if forecast.headroom), default=None)


def _add_goal(advice: Advice, predictions: Sequence[Prediction], leading: LoadModel, target: Target) -> Advice:
    """Return the advice with its goal, which is the figure to improve, and with each setting's contribution to it.

    The goal is the mean operator delay if that is predicted, and otherwise the mean queue wait. If neither is
    predicted, the advice is returned unchanged. Contributions are listed only if several settings change (see
    `list_contributions`).
    """
    by_quantity = {prediction.quantity: prediction for prediction in predictions}
    goal = by_quantity.get(DELAY) or by_quantity.get(QUEUE_WAIT)
    if goal is None:
        return advice
    current = target.settings.values.sizing
    chosen = advice.sizing

    def predict_goal_seconds(sizing: Sizing) -> float:
        """Return the goal's figure with other settings. With the chosen settings, it is the published prediction."""
        if leading.simulated is not None or goal.quantity == DELAY:
            return goal.then + leading.get_delay_seconds(sizing) - leading.get_delay_seconds(chosen)
        # In the formulas, a queue's wait is inversely proportional to its throughput.
        queue = leading.queues[0]
        chosen_speedup = leading.calculated.get_speedup(queue, chosen)
        return goal.then * chosen_speedup / leading.calculated.get_speedup(queue, sizing)

    return replace(advice, goal=goal.quantity, contributions=list_contributions(current, chosen, predict_goal_seconds))


def _add_next_limit(advice: Advice, leading: LoadModel, target: Target) -> Advice:
    """Return the advice with a sentence on what limits the leading load once the recommended settings run.

    The sentence is "" if `describe_next_limit` finds no limit. With or without a sentence, the advice is marked as
    settled (objects wait, but other settings would gain little) if it changes nothing and the load was measured with
    the current settings. The advice is returned unchanged in these cases:

    - The load is not late with the present settings, and its objects did not wait noticeably for a worker.
    - The load has no measured queue whose workers the concurrency sets.
    - The settings after the change are not all known, because the concurrency or a value to set is missing.
    - No setting changes, and the findings say that more workers would not help.
    """
    queue = _find_waiting_queue(leading)
    if queue is None:
        return advice
    chosen = advice.sizing
    lacks_a_value = any(knob.should_change and knob.value is None for _, knob in advice.knobs())
    if lacks_a_value or chosen.concurrency == math.inf:
        return advice
    if not advice.changes_settings and not leading.load.rulings.concurrency.may_help:
        return advice

    writes_per_second = None if leading.simulated is None else leading.simulated.get_capacity_if_reached(chosen)
    was_measured_with_current = target.settings.values.sizing == leading.measured
    return replace(
        advice,
        next_limit=describe_next_limit(queue, leading.load, chosen, target, writes_per_second),
        is_settled=not advice.changes_settings and was_measured_with_current,
    )


def _find_waiting_queue(model: LoadModel) -> Queue | None:
    """Return the queue of a load that would need more throughput; None if the load has no such queue.

    If the load is late with the present settings, that is the queue that lacked workers most, or else its first queue.
    If the load is not late, that queue counts only if its objects waited noticeably for a worker.
    """
    queue = model.main_queue
    if model.is_late_now:
        return queue or next(iter(model.queues), None)
    if queue is not None and queue.is_short:
        return queue
    return None


def _add_capacity_limit(advice: Advice, leading: LoadModel, inputs: AdviceInputs) -> Advice:
    """Name the API server's measured capacity as the next limit, if the recommended workers come near it.

    Near means more than half of the workers that reach the capacity: 5 or more if 8 workers reach it. An unknown
    concurrency counts as near too. The sentence replaces any next limit that the advice has. The advice is returned
    unchanged if no capacity is known, or if the leading load only polls, since polls hardly write.
    """
    capacity = inputs.capacity
    if capacity is None:
        return advice
    is_near_capacity = 2.0 * advice.sizing.concurrency > capacity.workers
    if is_near_capacity and not leading.only_polls:
        return replace(advice, next_limit=describe_full_server(capacity))
    return advice


def _explain_values(advice: Advice, predictions: Sequence[Prediction], leading: LoadModel, inputs: AdviceInputs) -> str:
    """Return the calculation behind the recommended values, for the user to check; "" if there is none.

    Fewer workers are explained by the API server's capacity, if that is known. Higher values are explained by the work
    of the leading load.
    """
    if inputs.capacity is not None and lowers_workers(advice):
        return explain_step_back(inputs.capacity, advice.sizing.concurrency)
    delay = next((prediction for prediction in predictions if prediction.quantity == DELAY), None)
    return explain_value(leading, inputs.present.sizing, advice.sizing, delay)


def make_advice(choice: Choice, limits: Limits, inputs: AdviceInputs, workers: KnobAdvice | None = None) -> Advice:
    """Return the complete advice of one analysis, from a `choice` that an earlier analysis may have made.

    The values that the choice changes stay as they are. This function adds what each analysis sees anew: the memory
    limit, the instructions of the findings, whether to restart during a backlog, and the patches. If the choice changes
    nothing, the present findings may also give the reasons for that, and `workers` replaces its concurrency.

    If the findings show that the operator fills the API server, and no setting changes, not even the memory limit, the
    advice is marked as settled. The API server is then named as its next limit.
    """
    episode = inputs.findings.episode
    advice = choice.advice
    subject = choice.subject
    if not list_moves(advice):
        # A kept load explains why the settings stay only while the present findings are about waits too. Beside a
        # finding about something else, such as failing writes, the load's reasons would answer another question.
        are_findings_about_waits = episode.can_size or bool(episode.queued_seconds)
        if not (choice.has_reasons and are_findings_about_waits):
            advice = make_knobs(episode, inputs.present.sizing, _explain_settings_without_load(inputs), inputs)
            advice = replace(advice, next_limit=choice.advice.next_limit)
            subject = episode.subject
        advice = replace(advice, concurrency=workers or advice.concurrency)
        if inputs.backlog is not None and (reason_to_wait := explain_staying(inputs.backlog)):
            advice = replace(advice, concurrency=keep_setting(advice.concurrency.current, reason_to_wait))

    advice = replace(advice, timing=advise_timing(advice.sizing, inputs))
    advice = _drop_unknown_current_values(advice, inputs)
    advice = _add_memory(advice, inputs)
    advice = replace(advice, actions=(*inputs.findings.actions, *advice.actions))
    if episode.is_at_server_capacity and not advice.changes_settings:
        limit = API_SERVER_IS_LIMIT if inputs.capacity is None else describe_full_server(inputs.capacity)
        advice = replace(advice, is_settled=True, next_limit=limit)
    advice = add_webhook_limit(advice, limits.get_ceiling(SettingName.CONCURRENCY, Purpose.STEP), inputs)
    advice = add_hard_limit(advice, limits, inputs)
    advice = add_webhook_risk(advice, inputs)
    return add_patches(advice, inputs.target, subject)


def _explain_settings_without_load(inputs: AdviceInputs) -> dict[str, str]:
    """Return the reason to keep each setting that the findings would raise although no load needs it.

    After an outage, for example, objects queue, and a finding says that all workers are busy. Those waits are no load
    to choose settings for.
    """
    episode = inputs.findings.episode
    if not episode.can_size:
        return {}
    names = [name for name in SIZING_SETTINGS if episode.rulings.get(name).may_help]
    return dict.fromkeys(names, "no load calls for another value")


def _drop_unknown_current_values(advice: Advice, inputs: AdviceInputs) -> Advice:
    """Return the advice with `current=None` for each setting that the present analysis does not see.

    After a rollout, the new Pod shows no settings while it waits for the lease. A stored choice still has the old Pod's
    values, and these must not be shown as the current ones.
    """
    present = inputs.present
    unknown_knobs = {name: replace(knob, current=None) for name, knob in advice.knobs() if name not in present}
    return replace(advice, **unknown_knobs)


def _add_memory(advice: Advice, inputs: AdviceInputs) -> Advice:
    """Return the advice with its memory limit.

    If a known limit changes and the advice has a risk, the old limit joins the risk's values to roll back to. An advice
    without a risk gets none, so a higher memory limit alone has no values to roll back to.
    """
    memory = make_memory_knob(advice, inputs)
    advice = replace(advice, memory_bytes=memory)
    if advice.risk is None or not memory.moves or memory.current is None:
        return advice
    rollback = advice.risk.rollback | {SettingName.MEMORY: memory.current}
    return replace(advice, risk=replace(advice.risk, rollback=rollback))
