"""Says what the operator can take and how to prepare it, the same for reports, pages and agents.

Each function `describe_...` returns whole sentences, or "" if there is nothing to say.
"""

from typing import Final

from advisor.advice.loads.naming import format_values
from advisor.advice.readiness.burst import round_count
from advisor.knowledge.defaults import GATEKEEPER_TIMEOUT_SECONDS
from advisor.model.advice import Recommendation, Risk
from advisor.model.formatting import format_setting, format_value, mention_setting
from advisor.model.readiness import Capability, Costs, Readiness
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.signal import Unit
from advisor.report.document_model import Block, Code, Paragraph
from advisor.report.forecast_wording import BURST_ERROR_FACTOR, format_forecast, format_roughly, make_burst_forecast
from advisor.report.summary.action_wording import describe_setting_changes, join_with_and
from advisor.report.summary.job_risk_wording import describe_backlog_risk, describe_restart_risk

_LIMITS: Final = {
    SettingName.CONCURRENCY: "the number of reconcile workers",
    "api_server": "the API server's capacity",
}


def describe_capability(recommendation: Recommendation) -> str:
    """Say how many objects the present settings can take, and which limit comes first."""
    readiness = recommendation.readiness
    if readiness is None:
        return ""
    costs, present = readiness.costs, readiness.present
    subject = "With assumed costs, the present settings" if readiness.is_assumed else "The present settings"
    pods = _count(costs.pod_count, "Pod")
    steady = (
        f"{format_estimate(present.per_minute, costs)} a minute, "
        f"or the polls of {format_estimate(present.running_count, costs)} running {costs.polled_kind}s"
    )
    if not present.burst_count:
        return f"Even a single {costs.kind} of {pods} is expected to be late. {subject} can take {steady}."
    burst = f"{format_estimate(present.burst_count, costs)} {costs.kind}s of {pods} at the same time"
    return f"{subject} can take {burst}, {steady}. A burst is first held up by {name_limit(present)}."


def name_limit(capability: Capability) -> str:
    """Name what holds a burst up first, as a part of a sentence."""
    return _LIMITS.get(capability.limit) or mention_setting(capability.limit)


def describe_burst(recommendation: Recommendation) -> str:
    """Say how long the reference burst would wait with the present settings, and what a late one does to jobs."""
    readiness = recommendation.readiness
    if readiness is None:
        return ""
    opening = "With assumed costs, " if readiness.is_assumed else ""
    delay = format_delay(readiness.present.delay_seconds, readiness.costs)
    risk = "" if recommendation.preparation is None else describe_backlog_risk(recommendation)
    return f"{opening}{_name_burst(readiness)} would wait {delay} on average. {risk}".strip()


def describe_preparation(recommendation: Recommendation) -> str:
    """Say how long the reference burst would wait, and what to set for it."""
    if recommendation.preparation is None:
        return ""
    changes = describe_setting_changes(recommendation.preparation, is_kuberay=True)
    return f"{describe_burst(recommendation)} To prepare, {changes} with your next upgrade."


def explain_higher_values(recommendation: Recommendation) -> str:
    """Say which values the observed loads alone would get, where the preparation has made the values higher."""
    offered, readiness = recommendation.joined_offer, recommendation.readiness
    if not offered or readiness is None:
        return ""
    recommended = recommendation.advice.new_values
    higher_names = [name for name in SIZING_SETTINGS if recommended.get(name) != offered.get(name)]
    if not higher_names:
        return ""
    lower_values = {name: value for name, value in offered.items() if name in higher_names}
    enough = format_values(lower_values or offered)
    return f"The observed load needs only {enough}; the rest prepares for {_name_burst(readiness)}."


def describe_prepared(recommendation: Recommendation) -> str:
    """Say how the burst goes after the preparation; without one, how a stated burst goes or what forbids workers."""
    readiness = recommendation.readiness
    if readiness is None:
        return ""
    if readiness.prepared is not None:
        verdict = "They would be in time." if readiness.prepared.meets_objective else "The last would still be late."
        delay = format_forecast(make_burst_forecast(readiness, readiness.prepared))
        burst = _name_burst(readiness) if recommendation.joined_offer else "they"  # else it has just been named
        text = f"With the new values, {burst} would wait {delay}, if writes get no slower. {verdict}"
    elif readiness.is_stated or readiness.bound:
        verdict = "They would be in time." if readiness.present.meets_objective else "The last would be late."
        text = f"{describe_burst(recommendation)} {verdict}"
    else:
        return ""
    return f"{text} {readiness.bound}".strip()


def describe_cost(recommendation: Recommendation) -> str:
    """Say what the preparation costs. KubeRay's chart requests the whole CPU limit."""
    if recommendation.preparation is None:
        return ""
    cpu = recommendation.preparation.cpu_cores
    cost = "one restart of the operator"
    if cpu.moves and cpu.value is not None:
        cores = format_setting(SettingName.CPU, round(cpu.value - (cpu.current or 0.0), 3))
        cost += f", and up to {cores} more on its node and in its quota"
    return f"The change costs {cost}. {describe_restart_risk(recommendation)}".strip()


def describe_assumptions(recommendation: Recommendation) -> str:
    """Name the costs and settings that were not measured, and a limiting webhook's timeout that was not read."""
    readiness = recommendation.readiness
    if readiness is None:
        return ""
    costs = readiness.costs
    texts = {
        "pod_count": f"{_count(costs.pod_count, 'Pod')} for each {costs.kind}",
        "pod_seconds": f"{_format_seconds(costs.pod_seconds)} to create a Pod",
        "write_seconds": f"{_format_seconds(costs.write_seconds)} for an update",
        "pod_start_seconds": f"{_format_seconds(costs.pod_start_seconds)} until Pods run",
        "poll_seconds": f"{_format_seconds(costs.poll_seconds)} for a poll",
        "cpu_seconds": f"{_format_seconds(costs.cpu_seconds)} of CPU for an API request",
    }
    assumed = [text for name, text in texts.items() if name in costs.assumed]
    limits = {SettingName.QPS: "no QPS limit", SettingName.CPU: "no CPU limit"}
    assumed += [text for name, text in limits.items() if name not in readiness.present.settings]
    sentences = [f"Not measured, so assumed: {join_with_and(assumed)}."] if assumed else []
    if recommendation.webhooks is None and readiness.limiting_webhook:
        timeout = _format_seconds(GATEKEEPER_TIMEOUT_SECONDS)
        sentences.append(f"The timeout of the webhook {readiness.limiting_webhook} is assumed to be {timeout}.")
    if readiness.is_assumed and recommendation.preparation is not None:
        sentences.append(
            "Slower Pods may allow fewer reconcile workers, so let a few clusters start before you apply this."
        )
    return " ".join(sentences)


def describe_check(recommendation: Recommendation) -> str:
    """Say what to check before the preparation is applied, and end with the command for that."""
    risk = _get_unchecked_risk(recommendation)
    return "" if risk is None else f"{risk.check} To check, run: {risk.command}"


def list_check_blocks(recommendation: Recommendation) -> list[Block]:
    """Return the same for a document, in which the command can be copied."""
    risk = _get_unchecked_risk(recommendation)
    return [] if risk is None else [Paragraph(risk.check), Code(risk.command, "sh")]


def _get_unchecked_risk(recommendation: Recommendation) -> Risk | None:
    risk = None if recommendation.preparation is None else recommendation.preparation.risk
    return risk if risk is not None and risk.command else None


def _name_burst(readiness: Readiness) -> str:
    return f"{_count(readiness.burst_count, readiness.costs.kind)} at the same time"


def _count(number: int, noun: str) -> str:
    return f"1 {noun}" if number == 1 else f"{number:,} {noun}s"


def _is_rough(costs: Costs) -> bool:
    """Whether no start was seen, as from metrics alone. Figures are then given as ranges."""
    return "pod_count" in costs.assumed


def format_estimate(count: int, costs: Costs) -> str:
    """Format a number of objects, as a range if the costs are rough."""
    if not count:
        return "less than 1"
    if _is_rough(costs) and count > 1:
        return f"{round_count(count / BURST_ERROR_FACTOR):,} to {round_count(count * BURST_ERROR_FACTOR):,}"
    return f"about {count:,}"


def format_delay(seconds: float, costs: Costs) -> str:
    """Format a predicted delay, as a range if the costs are rough."""
    if _is_rough(costs):
        return f"{_format_seconds(seconds / BURST_ERROR_FACTOR)} to {_format_seconds(seconds * BURST_ERROR_FACTOR)}"
    return format_roughly(seconds)


def _format_seconds(seconds: float) -> str:
    rounded = round(seconds) if seconds >= 1.0 else seconds
    return format_value(float(f"{rounded:.2g}"), Unit.SECONDS)
