"""The highest values that the settings may get. `find_worker_ceiling` gives that of the workers, with its reason.

Too few workers always make users wait, so only three things hold workers back:

- A finding of harm. Suppose that the API server answered 429 while the operator ran with 4 workers and a QPS of 100.
  Then these two values are ceilings. OOM kills and contention count too (`loads/rulings.py`).
- The API server's capacity: Pods have failed with more workers, or the last step has gained little (`server`).
- A webhook that fails open (`webhook_rates.py`). No step back undoes a skipped call, so that limit is never tried.

A setting that is above its ceiling does not rise, but is not lowered for that reason alone. `capacity_step.py` decides
on fewer workers, and `step.py` on how far a single step goes.
"""

import math
from collections.abc import Iterator, Mapping
from typing import Final

from advisor.advice.changes import Ceiling
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.search import get_highest
from advisor.advice.server.capacity import describe_capacity
from advisor.advice.server.rows import FAR_FACTOR, MIN_SERVED_WRITES, SAME_FACTOR
from advisor.advice.step import count_lasting_workers
from advisor.advice.webhook_rates import count_safe_workers, estimate_rate
from advisor.knowledge.defaults import GATEKEEPER_TIMEOUT_SECONDS
from advisor.model.advice import Capacity
from advisor.model.readiness import Costs
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues
from advisor.model.webhooks import PodWebhook

ASSUMED_WEBHOOK: Final = PodWebhook(
    name="", is_mutating=False, timeout_seconds=GATEKEEPER_TIMEOUT_SECONDS, is_failing_open=True
)
"""In a preparation, it stands for configurations that were not read."""
_NO_CEILING: Final = Ceiling(math.inf, "")


def find_worker_ceiling(inputs: AdviceInputs, prepared_costs: Costs | None = None) -> Ceiling:
    """Return the most workers that may be recommended, with the reason; the value is infinite if nothing bounds them.

    A preparation gives its ``prepared_costs``. Nobody watches its first burst, so it assumes what was not measured.
    """
    ceilings = [_find_ruled_ceiling(SettingName.CONCURRENCY, inputs)]
    if inputs.capacity is not None:
        ceilings.append(bound_by_capacity(inputs.capacity, inputs))
    for known in inputs.bounding_webhooks:
        if known.load is not None:
            ceilings.append(_bound_by_webhook(known.webhook, estimate_rate(known.webhook, known.load), inputs))
    if prepared_costs is not None:
        ceilings += _list_assumed_ceilings(prepared_costs.pod_seconds, inputs)
    return min(ceilings, key=lambda ceiling: ceiling.value)


def list_forbidden(inputs: AdviceInputs) -> dict[str, Ceiling]:
    """Return the ceiling of each setting that has one. `changes.find_ceilings` adds those of changes that did worse."""
    ceilings = {
        SettingName.CONCURRENCY: find_worker_ceiling(inputs),
        SettingName.QPS: _find_ruled_ceiling(SettingName.QPS, inputs),
        SettingName.CPU: _find_ruled_ceiling(SettingName.CPU, inputs),
    }
    return {name: ceiling for name, ceiling in ceilings.items() if ceiling is not _NO_CEILING}


def have_failed(values: SettingValues, inputs: AdviceInputs) -> bool:
    """Whether some values are at least as high as values that have done harm."""
    capacity = inputs.capacity
    if (
        capacity is not None
        and capacity.is_harmful
        and values.get(SettingName.CONCURRENCY, 0.0) >= capacity.tried_workers
    ):
        return True
    ruled = {name: _find_ruled_ceiling(name, inputs) for name in SIZING_SETTINGS if name in values}
    return any(
        ceiling is not _NO_CEILING and values.get_limit(name) >= ceiling.value for name, ceiling in ruled.items()
    )


def _find_ruled_ceiling(name: SettingName, inputs: AdviceInputs) -> Ceiling:
    """Return the lowest value of a setting with which a load's findings show that more would do harm.

    A ruling that protects the operator's memory is lifted once the memory limit is higher than it was for that load.
    """
    ceilings = []
    for load in _list_ruling_loads(inputs):
        ruling = load.rulings.get(name)
        values = load.settings.values
        has_more_memory = inputs.present.get(SettingName.MEMORY, 0.0) > values.get_limit(SettingName.MEMORY)
        # Earlier releases stored a mere queue as harmful and untried.
        is_lifted = ruling.is_untried or (ruling.is_for_memory and has_more_memory)
        if ruling.effect is Effect.HARMFUL and not is_lifted:
            ceilings.append(Ceiling(values.get_limit(name), ruling.reason))
    return min(ceilings, default=_NO_CEILING)


def bound_by_capacity(capacity: Capacity, inputs: AdviceInputs) -> Ceiling:
    """Return the ceiling of a capacity. Without harm, it only ends the climb at the workers that have met it.

    Polls of running objects write nothing, so they get their workers; after harm, at most half of those that did it.
    """
    polling_workers = count_lasting_workers([LoadModel(kept.model, inputs, kept) for kept in inputs.loads])
    if capacity.is_harmful:
        workers = max(capacity.workers, min(polling_workers, capacity.tried_workers // FAR_FACTOR))
    else:
        workers = max(capacity.tried_workers, polling_workers)
    return Ceiling(_ignore_small_rise(workers, inputs), describe_capacity(capacity))


def _bound_by_webhook(webhook: PodWebhook, pods_per_second: float, inputs: AdviceInputs) -> Ceiling:
    rate = f"{60.0 * pods_per_second:,.0f}"
    return Ceiling(
        value=_ignore_small_rise(count_safe_workers(webhook, pods_per_second), inputs),
        reason=f"more reconcile workers could let Pods skip the webhook {webhook.name}",
        webhook=webhook.name,
        evidence=f"It is known to judge {rate} Pods a minute, and fails open after {webhook.timeout_seconds:g} s.",
    )


def _ignore_small_rise(workers: float, inputs: AdviceInputs) -> float:
    """Return a measured bound, or the present or recommended workers if it is only slightly above those.

    A measured rate creeps up by chance, which is worth neither a restart nor a new recommendation.
    """
    standing_workers = max(inputs.present.workers, inputs.unapplied.get(SettingName.CONCURRENCY, 0.0))
    return standing_workers if standing_workers < workers < SAME_FACTOR * standing_workers else workers


def _list_assumed_ceilings(pod_seconds: float, inputs: AdviceInputs) -> Iterator[Ceiling]:
    """Yield the further bounds of a preparation. A webhook that was not measured may take the whole time of a Pod."""
    policy = inputs.policy
    most_workers = get_highest(SettingName.CONCURRENCY, inputs.present.workers, policy, is_late=False)
    yield Ceiling(most_workers, "the advisor's policy allows no more reconcile workers")
    timely_workers = MIN_SERVED_WRITES * (policy.max_write_seconds or math.inf) / pod_seconds
    yield Ceiling(timely_workers, "with more reconcile workers, a Pod could take longer than policy.max_write_seconds")
    if inputs.webhooks is None:
        safe_workers = count_safe_workers(ASSUMED_WEBHOOK, 1.0 / pod_seconds)
        yield Ceiling(safe_workers, "more reconcile workers could let Pods skip the assumed webhook")
    for known in inputs.bounding_webhooks:
        if known.load is None:
            yield _bound_by_webhook(known.webhook, 1.0 / pod_seconds, inputs)


def select_allowed(values: SettingValues, ceilings: Mapping[str, Ceiling]) -> SettingValues:
    """Return the values that are not above their ceiling. A value above its ceiling is left out, not lowered."""
    forbidden = {name for name, ceiling in ceilings.items() if values.get_limit(name) > ceiling.value}
    return SettingValues({name: value for name, value in values.items() if name not in forbidden})


def _list_ruling_loads(inputs: AdviceInputs) -> list[Load]:
    """Return the loads whose rulings count: all kept loads, and the newest findings.

    The newest findings are those of the present backlog. Without a backlog they are those of the report's episode,
    unless a kept load tells more about that episode.
    """
    loads = [kept.model for kept in inputs.loads]
    episode = inputs.findings.episode
    if inputs.backlog is not None:
        loads.append(inputs.backlog.load)
    elif not any(_supersedes(kept, episode) for kept in inputs.loads):
        loads.append(episode)
    return loads


def _supersedes(kept: KeptLoad, episode: Load) -> bool:
    """Whether a kept load shows better than the report's episode which settings do harm.

    It does if it was late after the episode had ended, since its findings are then newer. It also does if it is that
    same episode and the simulator has reproduced it, since a simulation settles what the findings had to leave open.

    Only the undisturbed runs of the kept load count. It is the same episode if such a run overlaps the episode in time,
    and objects lost time in a queue during the episode.
    """
    trials = kept.load.trials
    was_late_afterwards = any(trial.is_late and trial.since >= episode.window.end for trial in trials)
    is_same_time = any(episode.window.overlap(trial.since, trial.until) for trial in trials)
    is_its_simulation = is_same_time and episode.queued_seconds > 0.0 and bool(kept.model.reproduction)
    return was_late_afterwards or is_its_simulation
