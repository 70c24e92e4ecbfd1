"""Says that a webhook's timeout holds workers back, or that nobody has checked whether a webhook fails open."""

from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Bound
from advisor.advice.load_model import LoadModel
from advisor.advice.values import lowers_workers
from advisor.advice.webhook_rates import count_safe_workers, estimate_rate
from advisor.model.advice import Advice, Direction, Recommendation, Risk, keep_setting
from advisor.model.formatting import format_value
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit

_FIX: Final = "Ask its owner for more replicas or CPU, quicker answers or a longer timeoutSeconds."
_LOOK_UP: Final = "First look for Pod webhooks with failurePolicy Ignore: a timeout lets Pods skip them."
_SHOW_WEBHOOKS: Final = (
    "kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations --output=jsonpath="
    """'{range .items[*].webhooks[*]}{.name} {.failurePolicy} {.timeoutSeconds} {.rules[*].resources}{"\\n"}{end}'"""
)


def add_webhook_limit(advice: Advice, ceiling: Bound, inputs: AdviceInputs) -> Advice:
    """Name a webhook as the limit, if the advice ends at its bound although the work needs more workers."""
    workers = max(ceiling.value, inputs.present.workers)
    is_waiting = inputs.is_measuring_rollout and not advice.concurrency.moves
    if not ceiling.webhook or advice.sizing.concurrency != workers or is_waiting:
        return advice
    if not _needs_more_than(workers, inputs):
        return advice
    limit = f"Do not go beyond a concurrency of {workers:g}: {ceiling.reason}. {ceiling.evidence}"
    advice = replace(advice, limiting_webhook=ceiling.webhook)
    if advice.concurrency.moves:
        return replace(advice, next_limit=f"{limit} If it answers more after this step, a further one can follow.")
    has_late_backlog = inputs.backlog is not None and inputs.backlog.is_late
    return replace(
        advice,
        concurrency=keep_setting(advice.concurrency.current, ceiling.reason),
        next_limit=f"{limit} {_FIX}",
        is_settled=advice.is_settled or (has_late_backlog and not advice.changes_settings),
    )


def describe_limiting_webhook(recommendation: Recommendation | None) -> str:
    """Say for a headline which webhook holds back the workers of a real load or of the reference burst; else ""."""
    if recommendation is None:
        return ""
    readiness = recommendation.readiness
    if name := recommendation.advice.limiting_webhook:
        work = "The hardest load"
    elif readiness is not None and readiness.is_held_back:
        name = readiness.limiting_webhook
        work = "A burst"
    else:
        return ""
    return f"{work} needs more reconcile workers than the webhook {name} is known to answer before its timeout. {_FIX}"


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
    """Add to the risk of more workers, or of a step back, what the bound could not check."""
    warning = _describe_unchecked_webhooks(advice, inputs)
    if not warning:
        return advice
    if advice.risk is not None and advice.concurrency.direction is Direction.RAISE:
        return replace(advice, risk=replace(advice.risk, summary=f"{advice.risk.summary} {warning}"))
    if inputs.capacity is not None and lowers_workers(advice):
        summary = f"Even {advice.sizing.concurrency:g} reconcile workers may be too many for a webhook. {warning}"
        return replace(advice, risk=Risk(summary=summary, watch="webhook timeouts and skipped calls", rollback={}))
    return advice


def _describe_unchecked_webhooks(advice: Advice, inputs: AdviceInputs) -> str:
    """Say that a webhook which fails open was not measured, or that no webhook was read; otherwise ""."""
    for known in inputs.bounding_webhooks:
        if known.webhook.is_failing_open and known.load is None:
            name = known.webhook.name
            return f"The webhook {name} lets Pods pass after a timeout, and no answers of it were measured."
    if inputs.webhooks is None and inputs.target.profile.is_kuberay:
        return _ask_to_look_up(advice, inputs)
    return ""


def add_webhook_check(preparation: Advice, inputs: AdviceInputs) -> Advice:
    """Lead the risk of more prepared workers with the command that lists the webhooks, if those were not read."""
    risk = preparation.risk
    if risk is None or inputs.webhooks is not None or not preparation.concurrency.moves:
        return preparation
    check = _ask_to_look_up(preparation, inputs)
    risk = replace(risk, summary=f"{check} {risk.summary}", check=check, command=_SHOW_WEBHOOKS)
    return replace(preparation, risk=risk)


def _ask_to_look_up(advice: Advice, inputs: AdviceInputs) -> str:
    """Ask for a look at the webhooks, and name those that would be too slow for the new workers if they fail open."""
    sentences = [_LOOK_UP]
    for known in inputs.inferred_webhooks:
        webhook, load = known.webhook, known.load
        if load is None or webhook.is_failing_open or webhook.name in inputs.policy.exempt_webhooks:
            continue
        if count_safe_workers(webhook, estimate_rate(webhook, load)) < advice.sizing.concurrency:
            seconds = format_value(load.pod_seconds or load.mean_seconds, Unit.SECONDS)
            sentences.append(f"The webhook {webhook.name} takes up to {seconds} for a Pod.")
    return " ".join(sentences)
