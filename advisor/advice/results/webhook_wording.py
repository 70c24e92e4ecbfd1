"""Says that a webhook which fails open holds workers back, or that nobody has checked whether there is one."""

from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.results.explanation import format_amount
from advisor.advice.webhook_bound import WebhookBound, find_webhook_bound, list_failing_open
from advisor.model.advice import Advice, Direction, keep_setting
from advisor.model.setting_table import SettingName

_LOOK_UP: Final = "First look for Pod webhooks with failurePolicy Ignore: a timeout lets Pods skip them."


def add_webhook_limit(advice: Advice, inputs: AdviceInputs) -> Advice:
    """Name a webhook as the limit, if the advice ends at its bound although the work needs more workers."""
    bound = find_webhook_bound(inputs)
    if bound is None or advice.sizing.concurrency != bound.workers or inputs.is_measuring_rollout:
        return advice
    if not _needs_more_than(bound.workers, inputs):
        return advice
    reason = f"more reconcile workers could let Pods skip the webhook {bound.webhook.name}"
    limit = f"Do not go beyond a concurrency of {bound.workers:g}: {reason}. {_describe_webhook(bound)}"
    advice = replace(advice, limiting_webhook=bound.webhook.name)
    if advice.concurrency.moves:
        return replace(advice, next_limit=f"{limit} If it answers more after this step, a further one can follow.")
    fix = "Ask its owner for more replicas, quicker answers or a longer timeoutSeconds."
    has_late_backlog = inputs.backlog is not None and inputs.backlog.is_late
    return replace(
        advice,
        concurrency=keep_setting(advice.concurrency.current, reason),
        next_limit=f"{limit} {fix}",
        is_settled=advice.is_settled or (has_late_backlog and not advice.changes_settings),
    )


def _describe_webhook(bound: WebhookBound) -> str:
    rate = format_amount(bound.calls_per_second)
    return f"It is known to answer {rate} calls a second, and fails open after {bound.webhook.timeout_seconds:g} s."


def _needs_more_than(workers: float, inputs: AdviceInputs) -> bool:
    """Whether the present backlog, or else the polls or the delay of a kept load, call for more workers."""
    if not inputs.present.is_known(SettingName.CONCURRENCY):
        return False
    if inputs.backlog is not None:
        needed_workers = inputs.backlog.find_largest_demand(inputs.policy).count_needed_workers(inputs.policy)
        # A backlog that lacks any workers would get a whole step.
        return needed_workers > inputs.present.workers
    for kept in inputs.loads:
        model = LoadModel(kept.model, inputs, kept)
        ruling = model.load.rulings.concurrency
        lacks_workers = model.is_late_now and (ruling.may_help or ruling.is_untried)
        if lacks_workers or model.polling_workers > workers:
            return True
    return False


def add_webhook_risk(advice: Advice, inputs: AdviceInputs) -> Advice:
    """Add to the risk of more workers what the bound could not check."""
    if advice.risk is None or advice.concurrency.direction is not Direction.RAISE:
        return advice
    unmeasured = [known.webhook.name for known in list_failing_open(inputs) if known.load is None]
    if unmeasured:
        warning = f"The webhook {unmeasured[0]} lets Pods pass after a timeout, and no answers of it were measured."
    elif inputs.webhooks is None and inputs.target.profile.is_kuberay:
        warning = _LOOK_UP
    else:
        return advice
    return replace(advice, risk=replace(advice.risk, summary=f"{advice.risk.summary} {warning}"))
