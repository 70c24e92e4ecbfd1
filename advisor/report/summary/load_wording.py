"""The standing recommendation in words, the same for reports, pages and notices."""

from typing import Final

from advisor.advice.loads.kept import is_doubtful_with, is_late_with, is_served_with
from advisor.advice.loads.naming import format_time, format_values
from advisor.advice.values import get_present_values
from advisor.model.advice import Recommendation, RecommendationState, Status
from advisor.model.formatting import capitalise, format_setting, format_value
from advisor.model.signal import Unit
from advisor.report.report_wording import format_setting_changes

_ASSUMED: Final = {"qps": "QPS", "cpu_cores": "the CPU limit"}


def describe_status(recommendation: Recommendation) -> str:
    """Say what a recommendation asks for, and whether that meets the objective."""
    return " ".join(filter(None, (_describe_values(recommendation), _describe_unseen_limit(recommendation))))


def _describe_unseen_limit(recommendation: Recommendation) -> str:
    """Recall a needed CPU limit that no data shows, if a load that was late is not in time with the other values."""
    cores, present = recommendation.needed.get("cpu_cores"), get_present_values(recommendation.advice)
    late = (load for load in recommendation.loads if load.worst.is_late)
    is_open = any(is_late_with(load, present) or is_doubtful_with(load, present) for load in late)
    if cores is None or "cpu_cores" not in recommendation.assumes or not is_open:
        return ""
    limit = format_setting("cpu_cores", cores)
    return f"Check that the operator's CPU limit is at least {limit}, which the data does not show."


def _describe_values(recommendation: Recommendation) -> str:
    count, advice = len(recommendation.loads), recommendation.advice
    loads = "the hardest load" if count == 1 else f"the {count} hardest loads"
    condition = describe_assumed(recommendation)
    condition = f" {recommendation.condition}{condition}" if recommendation.condition else condition
    present = get_present_values(advice)
    if recommendation.state is RecommendationState.HELD and recommendation.status is not Status.CHANGE:
        needed = format_values(recommendation.needed)
        return f"Change nothing yet: the loads need {needed}, but a finding forbids that for now."
    if recommendation.awaits_backlog and recommendation.status is not Status.CHANGE:
        return f"Change nothing yet: {advice.concurrency.reason}."
    was_late = any(is_late_with(load, present) for load in recommendation.loads)
    is_untried = not was_late and recommendation.met_capacity is None
    match recommendation.status:
        case Status.CHANGE:
            changes = format_setting_changes(advice)
            steps = [*([advice.upgrade.summary] if advice.upgrade else []), *([f"set {changes}"] if changes else [])]
            step = ", and ".join(steps) or "go back to the earlier release"
            if is_offer(recommendation):
                return f"No load has missed the objective. You may {step}."
            return f"{capitalise(step)}. {_describe_effect(recommendation, loads + condition)}".strip()
        case Status.SUFFICES:
            is_measured = all(is_served_with(load, present) for load in recommendation.loads)
            verdict = f"suffice for {loads}" if is_measured else f"are expected to suffice for {loads}{condition}"
            return f"Change nothing: the present settings {verdict}."
        case Status.NEAREST if is_untried:
            return (
                f"Change nothing yet: the present settings may still miss the objective on {loads}. "
                "The next such load will show whether a further step is safe."
            )
        case Status.NEAREST:
            limit = advice.next_limit or f"Keep the concurrency: {advice.concurrency.reason}."
            reachable = _describe_reachable(recommendation)
            is_measured = recommendation.state is not RecommendationState.LATE
            others = "no others do better" if is_measured else "nothing shows that others do better"
            return f"The present settings miss the objective, but {others} on {loads}{reachable}. {limit}"
        case Status.PENDING:
            reason = next((knob.reason for _, knob in advice.knobs() if knob.should_change), "a load goes on")
            return f"A setting is too low, but no value can be recommended yet: {reason}."
        case Status.UNKNOWN:
            return _explain_unknown(recommendation)


def _explain_unknown(recommendation: Recommendation) -> str:
    if recommendation.meets_objective is False:
        return "The present settings miss the objective, and the data leaves open whether one of them is the reason."
    if recommendation.state is RecommendationState.LATE:
        return "Change nothing yet: requests are late now, and nothing shows so far that a setting is the reason."
    if not recommendation.loads:
        return "Change nothing: so far, the data shows no load by which the settings could be judged."
    if any(load.occurrences[-1].is_disturbed for load in recommendation.loads):
        return (
            "Change nothing yet: the last such load met slower writes than the one before it. "
            "The next will show whether the API server has changed."
        )
    return (
        "Change nothing: the metrics prove no late request, but a burst came close to the objective's limit. "
        "The watcher measures each request."
    )


def _describe_effect(recommendation: Recommendation, loads: str) -> str:
    """Say what the new values do for the objective, as far as there is evidence."""
    if recommendation.is_provisional:
        return "That is a step for the present work. Its result decides the next, within three minutes of the rollout."
    if recommendation.meets_objective is None:
        return f"That is unproven, but should meet the objective on {loads}." if recommendation.condition else ""
    if recommendation.meets_objective:
        return f"That meets the objective on {loads}."
    limit = recommendation.advice.next_limit
    return f"That is not expected to meet the objective{_describe_reachable(recommendation)}. {limit}"


def _describe_reachable(recommendation: Recommendation) -> str:
    """Give the delay of the loads that stay late, as the end of a sentence."""
    late = (load for load in recommendation.loads if load.meets_objective is False)
    seconds = max((load.then_seconds or 0.0 for load in late), default=0.0)
    return f": the mean operator delay would still be about {format_value(seconds, Unit.SECONDS)}" if seconds else ""


def is_offer(recommendation: Recommendation) -> bool:
    """Whether it proposes other values, although no load has missed the objective."""
    loads, present = recommendation.loads, get_present_values(recommendation.advice)
    is_in_time = recommendation.meets_objective or (loads and all(is_served_with(load, present) for load in loads))
    is_needed = recommendation.needed or not is_in_time or recommendation.advice.memory_bytes.moves
    return recommendation.status is Status.CHANGE and not is_needed


def describe_assumed(recommendation: Recommendation | None) -> str:
    """Name the unknown settings on which a prediction rests, as the end of its sentence; "" without any."""
    names = [text for name, text in _ASSUMED.items() if recommendation is not None and name in recommendation.assumes]
    return f", unless {' or '.join(names)} (unknown) is too low" if names else ""


def describe_headroom(recommendation: Recommendation) -> str:
    """Say how much more load the recommended settings will bear; "" if that is not known."""
    factor = recommendation.headroom
    if factor is None or not recommendation.meets_objective:
        return ""
    settings = "These settings" if recommendation.status is Status.CHANGE else "The present settings"
    if factor <= 1.0:
        return f"{settings} may leave no room for larger loads, if the forecast's worst case holds."
    return f"{settings} can handle about {factor:.2g} times these loads{describe_assumed(recommendation)}."


def describe_standing(recommendation: Recommendation) -> str:
    """Say since when a recommendation stands, and why it last changed."""
    return f"Unchanged since {format_time(recommendation.since)}. {recommendation.why}"
