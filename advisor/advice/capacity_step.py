"""The step to the API server's capacity, once a backlog or a burst has shown that capacity.

Suppose that 32 workers got no more Pods through than 6 would, and that Pods timed out. The capacity is then 6 workers.
It is the ceiling of later recommendations, unless polls of running objects need more workers. The 32 workers step back
to it. If the user goes back to 1 worker instead, the same capacity leads up to 6 again, unless the load has been in
time with 1 worker. If the operator has 8 workers and nothing fails, it keeps them: a restart would cost more than the
two spare workers do. After such timeouts, the step back is made from `FAR_FACTOR` times the capacity on.
`find_capacity_ceiling`, `_must_step_back` and `_has_gone_back_too_far` have the details.
"""

import math
from collections.abc import Sequence

from advisor.advice.changes import Ceiling
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import get_last_with
from advisor.advice.loads.rulings import Effect
from advisor.advice.server.capacity import describe_capacity
from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR, SAME_FACTOR
from advisor.advice.step import count_lasting_workers
from advisor.model.advice import Capacity
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import Sizing


def find_capacity_ceiling(inputs: AdviceInputs) -> Ceiling | None:
    """Return the most workers that a learnt capacity of the API server allows; None if no capacity is known.

    Polls of running objects write nothing, so the ceiling rises to the workers that the polls of the usual work need.
    The polls of a burst do not count. But if some number of workers has done harm, polls raise the ceiling to at most
    that number divided by `FAR_FACTOR`. Workers that nearly reach the ceiling stay, since one more is not worth a
    restart.
    """
    capacity = inputs.capacity
    if capacity is None:
        return None
    models = [LoadModel(kept.model, inputs, kept) for kept in inputs.loads]
    polling_workers = count_lasting_workers(models)
    if capacity.is_harmful:
        polling_workers = min(polling_workers, capacity.tried_workers // FAR_FACTOR)
    most_workers = max(capacity.workers, polling_workers)
    workers = inputs.present.workers
    is_nearly_reached = workers < most_workers <= SAME_FACTOR * workers
    return Ceiling(workers if is_nearly_reached else most_workers, describe_capacity(capacity))


def find_step_to_capacity(models: Sequence[LoadModel], inputs: AdviceInputs) -> Sizing | None:
    """Return the settings whose workers just reach a learnt capacity; None if the present workers can stay.

    Only the workers change, to the ceiling of `find_capacity_ceiling`. Fewer workers than that step up only if they are
    clearly fewer than the writes that the server serves at a time, and a late load may need more
    (`_has_gone_back_too_far`). More workers step back only if that is worth a restart (`_must_step_back`), and a
    similar number that is recommended already then stays (`_choose_fewer_workers`). The result is None if no capacity
    is known, or if the present number of workers is unknown.
    """
    capacity = inputs.capacity
    ceiling = find_capacity_ceiling(inputs)
    workers = inputs.present.workers
    if capacity is None or ceiling is None or workers in (math.inf, ceiling.value):
        return None
    if workers < ceiling.value:
        if not _has_gone_back_too_far(capacity, models, inputs):
            return None
        return inputs.present.sizing.with_value(SettingName.CONCURRENCY, ceiling.value)
    if not _must_step_back(capacity, ceiling.value, models, inputs):
        return None
    return inputs.present.sizing.with_value(
        SettingName.CONCURRENCY, _choose_fewer_workers(capacity, ceiling.value, inputs)
    )


def _has_gone_back_too_far(capacity: Capacity, models: Sequence[LoadModel], inputs: AdviceInputs) -> bool:
    """Whether the operator has clearly fewer workers than the API server can serve, and a late load may need more.

    The search cannot find that out. It knows the load only from its run with too many workers, in which the API server
    was the limit, and that run does not show what a few workers lack.

    Clearly fewer means that the server serves at least `CLEAR_FACTOR` times as many writes at a time. A load may need
    more if it has been late, was measured with more workers than the capacity, and is not proven to be in time with the
    present settings. Without such a load the result is False.
    """
    is_far_below = CLEAR_FACTOR * inputs.present.workers <= capacity.served_writes
    at_capacity = [model for model in models if model.was_late and model.measured.concurrency > capacity.workers]
    return is_far_below and not all(model.is_served_now for model in at_capacity)


def _must_step_back(
    capacity: Capacity, ceiling_workers: float, models: Sequence[LoadModel], inputs: AdviceInputs
) -> bool:
    """Whether workers above the capacity are worth a restart with fewer. `advise_timing` says when to make it.

    They are if so many workers have done harm, or if they are far too many and a late load was quicker with fewer.
    """
    workers = inputs.present.workers
    if workers < capacity.tried_workers and _has_served_since(capacity, inputs):
        return False
    if not capacity.has_failures:
        # A CPU limit makes writes look as slow as a full API server does. Fewer workers would then be slower still.
        late_models = [model for model in models if model.is_late_now]
        may_lack_cpu = any(model.load.rulings.cpu_cores.effect is Effect.UNKNOWN for model in late_models)
        are_needed_for_polls = FAR_FACTOR * count_lasting_workers(models) > workers
        if may_lack_cpu or are_needed_for_polls:
            return False
    is_far_above = workers >= FAR_FACTOR * ceiling_workers
    if capacity.is_harmful and (is_far_above or workers >= capacity.tried_workers):
        return True
    return is_far_above and any(_was_quicker_with_fewer(model, inputs) for model in models)


def _has_served_since(capacity: Capacity, inputs: AdviceInputs) -> bool:
    """Whether the load that once met a capacity has run again with the present workers, without meeting it again.

    The run must be undisturbed, have measured writes, and have begun after the capacity was last met. It need not have
    been in time. Any kept load that has a capacity counts.
    """
    workers = inputs.present.workers
    trials = [trial for kept in inputs.loads if kept.load.capacity for trial in kept.load.trials if trial.writes]
    return any(
        trial.since > capacity.time and trial.settings.get(SettingName.CONCURRENCY) == workers for trial in trials
    )


def _was_quicker_with_fewer(model: LoadModel, inputs: AdviceInputs) -> bool:
    """Whether a load is late with the present settings, and waited clearly less in a trial with fewer workers.

    The load's last trial with the present settings must have been late. Clearly less means at most that trial's delay
    divided by `SAME_FACTOR`. A trial with fewer workers does not count if its delay is unknown or 0.
    """
    if model.kept is None:
        return False
    present_trial = get_last_with(model.kept.load, inputs.present)
    if present_trial is None or not present_trial.is_late:
        return False
    workers = inputs.present.workers
    present_seconds = present_trial.delay_seconds or 0.0
    with_fewer = [
        trial for trial in model.kept.load.trials if trial.settings.get(SettingName.CONCURRENCY, workers) < workers
    ]
    return any(SAME_FACTOR * (trial.delay_seconds or math.inf) <= present_seconds for trial in with_fewer)


def _choose_fewer_workers(capacity: Capacity, ceiling_workers: float, inputs: AdviceInputs) -> float:
    """Return the workers to step back to: those of the ceiling, or a similar number that is recommended already.

    Each analysis measures the capacity a little differently. If 6 workers are recommended and the capacity now seems to
    be 5, the 6 stay, so that the user is not sent a new value every few minutes. They do not stay if 6 parallel Pods
    would still fail.
    """
    workers = inputs.present.workers
    recommended = inputs.unapplied.get(SettingName.CONCURRENCY, workers)
    is_similar = max(recommended, ceiling_workers) < FAR_FACTOR * min(recommended, ceiling_workers)
    would_fail = capacity.has_failures and recommended > capacity.after.answered_parallel
    return recommended if recommended < workers and is_similar and not would_fail else ceiling_workers
