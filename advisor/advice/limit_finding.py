"""Finds the bounds of one decision, which `limits.py` then applies.

Too few workers always make users wait, so little holds workers back:

- A finding of harm. Suppose that the API server answers 429 while the operator runs with 4 workers and a QPS of 100.
  Then these two values are bounds. OOM kills and contention count too (`loads/rulings.py`).
- The API server's capacity: Pods have failed with more workers, or the last step has gained little (`server`).
- A webhook that fails open (`webhook_rates.py`). No step back undoes a skipped call, so that limit is never tried.
- The timeout of a webhook that refuses Pods. KubeRay retries those, so this limit holds only above
  `MAX_UNPROVEN_WORKERS`.
- An earlier change that did worse (`changes.py`).
- The user's word, with `policy.hard_limits`.
"""

import math
from collections.abc import Iterator
from typing import Final

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import MAX_UNPROVEN_WORKERS, Bound, Limits, Source
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.results.upgrade import find_qps_release
from advisor.advice.search import get_highest
from advisor.advice.server.capacity import describe_capacity
from advisor.advice.server.rows import FAR_FACTOR, MIN_SERVED_WRITES, SAME_FACTOR
from advisor.advice.step import count_lasting_workers
from advisor.advice.webhook_rates import count_safe_workers, estimate_rate
from advisor.delay.work import TRIAL_SECONDS
from advisor.knowledge.defaults import GATEKEEPER_TIMEOUT_SECONDS
from advisor.model.advice import Capacity
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.webhooks import PodWebhook

_USUAL_WEBHOOK: Final = PodWebhook(
    name="", is_mutating=False, timeout_seconds=GATEKEEPER_TIMEOUT_SECONDS, is_failing_open=True
)
"""Without the configurations, a preparation goes beyond a first step only if even this webhook would bear that."""


def find_limits(inputs: AdviceInputs) -> Limits:
    """Return all bounds on an operator's settings."""
    bounds = list(_list_finding_bounds(inputs))
    if inputs.capacity is not None:
        bounds += _list_server_bounds(inputs.capacity, inputs)
    for known in inputs.bounding_webhooks:
        if known.load is not None:
            bounds.append(_bound_by_webhook(known.webhook, estimate_rate(known.webhook, known.load), inputs))
    bounds += _list_user_bounds(inputs)
    if inputs.costs is not None:
        bounds += _list_precautions(inputs.costs.pod_seconds, inputs)
    return Limits(tuple(bounds), inputs.present, inputs.valid_changes)


def _list_finding_bounds(inputs: AdviceInputs) -> Iterator[Bound]:
    """Yield the bounds from the findings of the kept loads, and from the newest findings.

    429s bound a step only while they last. Whether past ones were the operator's fault is judged by
    `server/failures.py`, whose verdict later observations can refute.
    """
    for kept in inputs.loads:
        yield from _list_ruled_bounds(kept.model, inputs, refusals=None)
    episode = inputs.findings.episode
    if inputs.backlog is not None:
        yield from _list_ruled_bounds(inputs.backlog.load, inputs, refusals=Source.FINDING)
    elif not any(_supersedes(kept, episode) for kept in inputs.loads):
        is_present = inputs.findings.window.end - episode.window.end <= TRIAL_SECONDS
        yield from _list_ruled_bounds(episode, inputs, refusals=Source.FINDING if is_present else Source.ENDED_REFUSALS)


def _list_ruled_bounds(load: Load, inputs: AdviceInputs, *, refusals: Source | None) -> Iterator[Bound]:
    """Yield the values of a load beyond which its findings show harm, unless the cause of that harm is gone.

    ``refusals`` is the source as which its 429s count, or None if they do not count.
    """
    values = load.settings.values
    for name in SIZING_SETTINGS:
        ruling = load.rulings.get(name)
        # Earlier releases stored a mere queue as harmful and untried.
        if ruling.effect is not Effect.HARMFUL or ruling.is_untried:
            continue
        source = refusals if ruling.is_for_refusals else Source.FINDING
        memory_bytes = values.get_limit(SettingName.MEMORY) if ruling.is_for_memory else math.inf
        if source is not None and inputs.present.get(SettingName.MEMORY, 0.0) <= memory_bytes:
            yield Bound(name, values.get_limit(name), source, ruling.reason, memory_bytes=memory_bytes)


def _list_user_bounds(inputs: AdviceInputs) -> Iterator[Bound]:
    """Yield the user's hard limits. A release without a flag for QPS can only get the default of a newer one."""
    release = find_qps_release(inputs.target.settings)
    for name, maximum in inputs.policy.hard_maxima.items():
        value = maximum
        if name is SettingName.CONCURRENCY and math.isfinite(maximum):
            value = float(math.floor(maximum))
        elif name is SettingName.QPS and release is not None and maximum < release.default_qps:
            value = min(maximum, inputs.present.get_limit(name))
        yield Bound(name, value, Source.USER, f"your limit {inputs.policy.describe_maximum(name)} allows no more")


def _list_server_bounds(capacity: Capacity, inputs: AdviceInputs) -> Iterator[Bound]:
    reason = describe_capacity(capacity)
    source = Source.SKIPPED_CALLS if capacity.is_harmful and capacity.lets_pods_skip else Source.CAPACITY
    yield Bound(SettingName.CONCURRENCY, count_capacity_workers(capacity, inputs), source, reason)
    if capacity.is_harmful:
        yield Bound(SettingName.CONCURRENCY, capacity.tried_workers, Source.FAILURES, reason)


def count_capacity_workers(capacity: Capacity, inputs: AdviceInputs) -> float:
    """Return the workers that a capacity allows. Without harm, it only ends the climb at those that have met it.

    Polls of running objects write nothing, so they get their workers; after harm, at most half of those that did it.
    """
    polling_workers = count_lasting_workers([LoadModel(kept.model, inputs, kept) for kept in inputs.loads])
    if capacity.is_harmful:
        workers = max(capacity.workers, min(polling_workers, capacity.tried_workers // FAR_FACTOR))
    else:
        workers = max(capacity.tried_workers, polling_workers)
    return _ignore_small_rise(workers, inputs)


def _bound_by_webhook(webhook: PodWebhook, pods_per_second: float, inputs: AdviceInputs) -> Bound:
    rate = f"{60.0 * pods_per_second:,.0f}"
    timeout = f"{webhook.timeout_seconds:g} s"
    if inputs.webhooks is None:
        timeout = f"an assumed {timeout}"
    workers = count_safe_workers(webhook, pods_per_second)
    if webhook.is_failing_open:
        source, harm, failure = Source.WEBHOOK, "let Pods skip", "fails open"
    else:
        source, harm, failure = Source.REFUSING_WEBHOOK, "make Pods time out at", "refuses a Pod"
        workers = max(workers, MAX_UNPROVEN_WORKERS)
    return Bound(
        setting=SettingName.CONCURRENCY,
        value=_ignore_small_rise(workers, inputs),
        source=source,
        reason=f"more reconcile workers could {harm} the webhook {webhook.name}",
        webhook=webhook.name,
        evidence=f"It is known to judge {rate} Pods a minute, and {failure} after {timeout}.",
    )


def _ignore_small_rise(workers: float, inputs: AdviceInputs) -> float:
    """Return a measured bound, or the present or recommended workers if it is only slightly above those.

    A measured rate creeps up by chance, which is worth neither a restart nor a new recommendation.
    """
    standing_workers = max(inputs.present.workers, inputs.unapplied.get(SettingName.CONCURRENCY, 0.0))
    return standing_workers if standing_workers < workers < SAME_FACTOR * standing_workers else workers


def _list_precautions(pod_seconds: float, inputs: AdviceInputs) -> Iterator[Bound]:
    """Yield the further bounds of a preparation. A webhook that was not measured may take the whole time of a Pod."""
    policy = inputs.policy
    most_workers = get_highest(SettingName.CONCURRENCY, inputs.present.workers, policy, is_late=False)
    yield _take_precaution(most_workers, "the advisor's policy allows no more reconcile workers")
    timely_workers = MIN_SERVED_WRITES * (policy.max_write_seconds or math.inf) / pod_seconds
    yield _take_precaution(
        timely_workers, "with more reconcile workers, a Pod could take longer than policy.max_write_seconds"
    )
    if inputs.webhooks is None:
        reason = "more reconcile workers are advised only if the webhook configurations can be read"
        safe_workers = count_safe_workers(_USUAL_WEBHOOK, 1.0 / pod_seconds)
        yield _take_precaution(max(safe_workers, policy.first_step_workers), reason)
    for known in inputs.bounding_webhooks:
        if known.load is None and known.webhook.is_failing_open:
            yield _bound_by_webhook(known.webhook, 1.0 / pod_seconds, inputs)._replace(source=Source.PRECAUTION)


def _take_precaution(workers: float, reason: str) -> Bound:
    return Bound(SettingName.CONCURRENCY, workers, Source.PRECAUTION, reason)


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
