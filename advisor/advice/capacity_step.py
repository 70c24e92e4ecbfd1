"""The step back from workers that have done harm at the API server, and the step up again from too few.

Suppose that a priority level rejects the Pods of 16 workers, and seems to serve two at a time. An overload is a poor
measurement, and too few workers cost hours of waiting. So the workers go back to 8, and to 5 only if 8 fail too. They
go no lower (`_MIN_WORKERS`). If Pods skip a webhook instead, no later step undoes that, so the workers go straight to
the measured number.

This is the only way in which a slow API server or webhook takes workers back.
"""

import math
from collections.abc import Sequence
from typing import Final

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limit_finding import count_capacity_workers
from advisor.advice.limits import Limits, Purpose, Source
from advisor.advice.load_model import LoadModel
from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR, SAME_FACTOR
from advisor.model.advice import Capacity
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import Sizing

_MIN_WORKERS: Final = 5.0
"""A step back usually stops here. An operator with fewer workers falls far behind, whereas a refused Pod is only tried
again. `_count_fewest_workers` has the exceptions."""


def find_step_to_capacity(models: Sequence[LoadModel], limits: Limits, inputs: AdviceInputs) -> Sizing | None:
    """Return the present settings with other workers, if the API server's capacity calls for those; otherwise None."""
    capacity = inputs.capacity
    present = inputs.present
    if capacity is None or not present.has_limit(SettingName.CONCURRENCY):
        return None
    fewer_workers = max(_choose_fewer_workers(capacity, inputs), _count_fewest_workers(capacity, limits, inputs))
    has_too_many = present.workers >= min(capacity.tried_workers, FAR_FACTOR * fewer_workers)
    if capacity.is_harmful and has_too_many and fewer_workers < present.workers:
        return present.sizing.with_value(SettingName.CONCURRENCY, fewer_workers)
    ceiling = limits.get_ceiling(SettingName.CONCURRENCY, Purpose.STEP)
    most_workers = min(ceiling.value, max(capacity.workers, inputs.policy.first_step_workers))
    has_room = SAME_FACTOR * present.workers < min(most_workers, capacity.workers)
    # A backlog is sized within the same ceiling, together with its QPS and CPU.
    if has_room and inputs.backlog is None and any(_has_gone_back_too_far(model, inputs) for model in models):
        return present.sizing.with_value(SettingName.CONCURRENCY, most_workers)
    return None


def _has_gone_back_too_far(model: LoadModel, inputs: AdviceInputs) -> bool:
    """Whether a late load has had more workers, and is not proven to be in time with the present ones.

    The search cannot size such a load, since its run at a full API server does not show what a few workers lack.
    """
    trials = () if model.kept is None else model.kept.load.trials
    had_more = any(trial.settings.get(SettingName.CONCURRENCY, 0.0) > inputs.present.workers for trial in trials)
    return had_more and model.was_late and not model.is_served_now


def _count_fewest_workers(capacity: Capacity, limits: Limits, inputs: AdviceInputs) -> float:
    """Return the workers at which a step back stops.

    Pods that are counted to skip a webhook outrank any wait, and so does the user's limit on the time of a write. Slow
    Pods that only may have skipped one do not, unless a webhook that fails open is measured to allow fewer workers.
    """
    if capacity.after.unchecked_count or math.isfinite(inputs.policy.write_limit_seconds):
        return 1.0
    return min((_MIN_WORKERS, *(bound.value for bound in limits.bounds if bound.source is Source.WEBHOOK)))


def _choose_fewer_workers(capacity: Capacity, inputs: AdviceInputs) -> float:
    """Return the workers to step back to.

    Each analysis measures the capacity a little differently. If 6 workers are recommended and the capacity now seems to
    be 5, the 6 stay, so that the user is not sent a new value every few minutes.
    """
    workers = count_capacity_workers(capacity, inputs)
    if capacity.has_failures and not capacity.lets_pods_skip:
        workers = max(workers, float(math.ceil(capacity.tried_workers / FAR_FACTOR)))
    recommended = inputs.unapplied.get(SettingName.CONCURRENCY, math.inf)
    is_similar = max(recommended, workers) < CLEAR_FACTOR * min(recommended, workers)
    would_fail = recommended >= min(capacity.tried_workers, capacity.after.answered_parallel)
    return recommended if is_similar and not would_fail else workers
