"""Puts the recommendation into words, the same for reports, pages and notices.

The recommendation has the settings that the operator should run with. They are chosen for the hardest loads of the last
two weeks. A load is work that the operator had to serve, such as a burst of 60 RayJobs. A load was late if too many of
its requests waited longer than the objective allows. Examples of the text:

    Set concurrency 1 -> 10. That meets the objective on the hardest load.
    Change nothing: the present settings suffice for the 3 hardest loads.
"""

from typing import NamedTuple

from advisor.advice.loads.kept import is_doubtful_with, is_late_with, is_served_with
from advisor.advice.loads.naming import format_time, format_values, name_load
from advisor.model.advice import Advice, Recommendation, RecommendationState, Status
from advisor.model.formatting import (
    capitalise,
    format_setting,
    format_setting_change,
    mention_setting,
)
from advisor.model.setting_table import SettingName
from advisor.report import forecast_wording
from advisor.report.summary import load_wording
from advisor.report.summary.readiness_wording import describe_capability, describe_preparation, explain_higher_values


class _Statement(NamedTuple):
    """What a recommendation says. A headline has only the ``summary``, and a report goes on with the ``rest``."""

    summary: str
    rest: str


def summarise_recommendation(recommendation: Recommendation) -> str:
    """Say in one line what to set. Except for a preparation, `describe_status` begins with the same words."""
    if (preparation := recommendation.leading_preparation) is not None:
        return f"To prepare for a burst, {_describe_step(preparation)}"
    return _describe_what_to_set(recommendation).summary


def describe_forecast(recommendation: Recommendation) -> str:
    """Say what to expect of the recommended values: the delay, and the Pods of a backlog; "" if neither is known."""
    delay = _describe_restored(recommendation) or _describe_delay(recommendation)
    pods = recommendation.pod_forecast
    return delay if pods is None else f"{delay} {forecast_wording.describe_pods(pods)}".strip()


def _describe_restored(recommendation: Recommendation) -> str:
    """Give the delay that was measured with the values to go back to; "" if there is none."""
    load = recommendation.restored_load
    if load is None:
        return ""
    name, delay = load_wording.name_load(load), load_wording.format_load_delay(load)
    return f"With the earlier values, {name} had an operator delay of {delay}."


def _describe_delay(recommendation: Recommendation) -> str:
    """Give the delay of the leading load without and with the recommended values; "" if there is no such forecast."""
    load = recommendation.leading_load
    if load is None or load.forecast is None:
        return ""
    delay = forecast_wording.describe_delay(load.forecast, name_load(load))
    return f"{delay}{describe_assumed(recommendation)}. {forecast_wording.describe_doubt(load.forecast)}".strip()


def describe_status(recommendation: Recommendation) -> str:
    """Say which settings to change, or why to change nothing, and whether the objective is then met.

    An example is "Set concurrency 1 -> 10. That meets the objective on the hardest load." The text is never empty. It
    may end with a reminder to check a CPU limit that the data does not show (`_describe_unseen_cpu_limit`).
    """
    if (preparation := recommendation.leading_preparation) is not None:
        return f"{describe_preparation(recommendation)} {preparation.beyond_maximum}".rstrip()
    sentences = (
        "".join(_describe_what_to_set(recommendation)),
        explain_higher_values(recommendation),
        recommendation.advice.beyond_maximum,
        _describe_unseen_cpu_limit(recommendation),
    )
    return " ".join(filter(None, sentences))


def _describe_unseen_cpu_limit(recommendation: Recommendation) -> str:
    """Remind the reader to check the CPU limit, if a load needs a certain limit and the data does not show the limit.

    Suppose that a late burst needed 10 workers and 2 cores. The advisor sees that the workers were raised, but cannot
    see whether the CPU limit was raised too. If the burst is late again with the present settings, or its last run with
    them leaves open whether it was late (`is_doubtful_with`), the CPU limit may be the reason. In all other cases,
    return "".
    """
    needed_cores = recommendation.needed.get(SettingName.CPU)
    is_limit_unknown = SettingName.CPU in recommendation.assumes
    if needed_cores is None or not is_limit_unknown:
        return ""
    present_values = recommendation.advice.present_values
    late_loads = (load for load in recommendation.loads if load.worst.is_late)
    may_still_be_late = any(
        is_late_with(load, present_values) or is_doubtful_with(load, present_values) for load in late_loads
    )
    if not may_still_be_late:
        return ""
    limit = format_setting(SettingName.CPU, needed_cores)
    return f"Check that the operator's CPU limit is at least {limit}, which the data does not show."


def _describe_what_to_set(recommendation: Recommendation) -> _Statement:
    """Say which settings to change, or else why no change is recommended.

    A recommendation with the status `CHANGE` always gives that change. For any other status, two reasons for waiting
    come first, in this order: a finding forbids the values that the loads need, or new settings still need time to show
    their effect on a backlog. The text then begins with "Change nothing yet".
    """
    if recommendation.status is Status.CHANGE:
        return _describe_change(recommendation)
    if recommendation.state is RecommendationState.HELD:
        needed = format_values(recommendation.needed)
        return _Statement("Change nothing yet", f": the loads need {needed}, but a finding forbids that for now.")
    if recommendation.awaits_backlog:
        return _Statement("Change nothing yet", f": {recommendation.advice.concurrency.reason}.")
    if recommendation.advice.limiting_maximum:
        return _Statement("The present settings miss the objective", f". {recommendation.advice.next_limit}")
    match recommendation.status:
        case Status.SUFFICES:
            return _describe_sufficient_settings(recommendation)
        case Status.NEAREST:
            return _describe_missed_objective(recommendation)
        case Status.PENDING:
            reasons = (knob.reason for _, knob in recommendation.advice.knobs() if knob.should_change)
            reason = next(reasons, "a load goes on")
            return _Statement("A setting is too low", f", but no value can be recommended yet: {reason}.")
        case Status.UNKNOWN:
            return _explain_unknown_status(recommendation)


def _describe_change(recommendation: Recommendation) -> _Statement:
    """Tell the reader what to change, and what that will do for the objective.

    The change is an upgrade of KubeRay, new values, or both. A recommendation with neither is to go back to the earlier
    release. An optional change reads "You may set concurrency 1 -> 4. No load has missed the objective."
    """
    change = _describe_step(recommendation.advice)
    if is_offer(recommendation):
        was_late = any(load.worst.is_late for load in recommendation.loads)
        since_when = " with the present settings" if was_late else ""
        return _Statement(f"You may {change}", f". No load has missed the objective{since_when}.")
    return _Statement(capitalise(change), f". {_describe_effect(recommendation)}".strip())


def _describe_step(advice: Advice) -> str:
    parts = [] if advice.upgrade is None else [advice.upgrade.summary]
    changes = {
        name: format_setting_change(name, knob.current, knob.value) for name, knob in advice.knobs() if knob.moves
    }
    if advice.min_cpu_cores and SettingName.CPU in changes:
        changes[SettingName.CPU] = f"CPU limit to at least {format_setting(SettingName.CPU, advice.min_cpu_cores)}"
    if changes:
        parts.append(f"set {', '.join(changes.values())}")
    return ", and ".join(parts) or "go back to the earlier release"


def _describe_sufficient_settings(recommendation: Recommendation) -> _Statement:
    """Say that the present settings "suffice", if every load was seen to be in time with them or with lower settings.

    A load that has also been late with the present settings is no such proof; `is_served_with` has the details. If the
    proof is missing for some load, the settings "are expected to suffice", and the sentence ends with the conditions of
    the prediction, if it has any.
    """
    present_values = recommendation.advice.present_values
    loads = _name_loads(recommendation)
    if all(is_served_with(load, present_values) for load in recommendation.loads):
        return _Statement("Change nothing", f": the present settings suffice for {loads}.")
    conditions = _describe_conditions(recommendation)
    return _Statement("Change nothing", f": the present settings are expected to suffice for {loads}{conditions}.")


def _describe_missed_objective(recommendation: Recommendation) -> _Statement:
    """Say that the present settings do not meet the objective, although no better settings are known.

    The miss is only a prediction as long as no load has been late with these settings, and no load or backlog has
    reached the API server's capacity. The text then says that the settings "may still miss" the objective, and that the
    next load will tell. Otherwise the text states the miss, and says what limits the operator. A late run that was
    disturbed, as by slow writes, does not count as late here.
    """
    advice = recommendation.advice
    present_values = advice.present_values
    loads = _name_loads(recommendation)
    was_late = any(is_late_with(load, present_values) for load in recommendation.loads)
    if not was_late and recommendation.met_capacity is None:
        return _Statement(
            "Change nothing yet",
            f": the present settings may still miss the objective on {loads}. "
            "The next such load will show whether a further step is safe.",
        )
    if recommendation.state is RecommendationState.LATE:
        other_settings = "nothing shows that others do better"
    else:
        other_settings = "no others do better"
    remaining_delay = _describe_remaining_delay(recommendation)
    limit = advice.next_limit or f"Keep the concurrency: {advice.concurrency.reason}."
    return _Statement(
        f"The present settings miss the objective, but {other_settings}", f" on {loads}{remaining_delay}. {limit}"
    )


def _explain_unknown_status(recommendation: Recommendation) -> _Statement:
    """Say why the data cannot tell whether the present settings suffice, for example because it has no load yet.

    The text gives the first of these reasons that holds: the objective is missed for an unknown reason; requests are
    late now; there is no load yet; the last run of some load was disturbed, as by slow writes. If none holds, the text
    says that a burst came close to the objective's limit.
    """
    if recommendation.meets_objective is False:
        return _Statement(
            "The present settings miss the objective", ", and the data leaves open whether one of them is the reason."
        )
    if recommendation.state is RecommendationState.LATE:
        return _Statement(
            "Change nothing yet", ": requests are late now, and nothing shows so far that a setting is the reason."
        )
    if not recommendation.loads:
        return _Statement("Change nothing", ": so far, the data shows no load by which the settings could be judged.")
    if any(load.occurrences[-1].is_disturbed for load in recommendation.loads):
        return _Statement(
            "Change nothing yet",
            ": the last such load met slower writes than the one before it. "
            "The next will show whether the API server has changed.",
        )
    return _Statement(
        "Change nothing",
        ": the metrics prove no late request, but a burst came close to the objective's limit. "
        "The watcher measures each request.",
    )


def _describe_effect(recommendation: Recommendation) -> str:
    """Say whether the recommended values meet the objective, as in "That meets the objective on the hardest load".

    Values for a backlog that still lasts promise nothing; the text says that their result decides the next step. That
    comes before all other cases.

    Values that meet the objective are said to do so, with any conditions of the prediction. For values that miss it,
    the text says so, with the delay that remains and what limits the operator. If neither is known, a prediction that
    holds under a condition, such as "if writes stay at 30 ms", is called unproven. Without such a condition, return "".
    """
    if recommendation.is_provisional:
        return "That is a step for the present work. Its result decides the next, within three minutes of the rollout."
    loads = _name_loads(recommendation) + _describe_conditions(recommendation)
    if recommendation.meets_objective is None:
        return f"That is unproven, but should meet the objective on {loads}." if recommendation.condition else ""
    if recommendation.meets_objective:
        return f"That meets the objective on {loads}."
    limit = recommendation.advice.next_limit
    return f"That is not expected to meet the objective{_describe_remaining_delay(recommendation)}. {limit}"


def _name_loads(recommendation: Recommendation) -> str:
    count = len(recommendation.loads)
    return "the hardest load" if count == 1 else f"the {count} hardest loads"


def _describe_conditions(recommendation: Recommendation) -> str:
    """Return what a prediction depends on, as the end of a sentence; "" if it depends on nothing.

    An example is " if writes stay at 30 ms, unless the CPU limit (unknown) is too low". Either part may stand alone.
    The condition begins with a space: " if writes stay at 30 ms". The part on unknown settings begins with a comma, and
    has no space before that: ", unless QPS (unknown) is too low". The text has no full stop.
    """
    assumed = describe_assumed(recommendation)
    if recommendation.condition:
        return f" {recommendation.condition}{assumed}"
    return assumed


def _describe_remaining_delay(recommendation: Recommendation) -> str:
    """Return ": the mean operator delay would still be about 40 s", as the end of a sentence.

    The number is the longest predicted delay among the loads that stay late with the recommended settings. Return "" if
    no such load has a prediction.
    """
    late_loads = (load for load in recommendation.loads if load.meets_objective is False)
    slowest = max(late_loads, key=lambda load: load.then_seconds or 0.0, default=None)
    if slowest is None or not slowest.then_seconds:
        return ""
    if slowest.forecast is None:
        return f": the mean operator delay would still be {forecast_wording.format_roughly(slowest.then_seconds)}"
    return f": the mean operator delay would still be {forecast_wording.format_forecast(slowest.forecast)}"


def is_offer(recommendation: Recommendation) -> bool:
    """Whether the recommended change is optional: it would save time, but no load has missed the objective.

    That is so in the state `OFFERED`, unless the operator lacks memory. Earlier releases stored no state. Their change
    is optional if no values are needed, and the recommended settings meet the objective or the present ones serve
    every load.
    """
    if recommendation.status is not Status.CHANGE:
        return False
    needs_memory = recommendation.advice.memory_bytes.moves and recommendation.preparation is None
    if recommendation.state is RecommendationState.OFFERED and not needs_memory:
        return True
    if recommendation.needed or needs_memory or recommendation.raises_cpu_for_probe:
        return False
    if recommendation.meets_objective:
        return True
    if not recommendation.loads:
        return False
    present_values = recommendation.advice.present_values
    return all(is_served_with(load, present_values) for load in recommendation.loads)


def describe_assumed(recommendation: Recommendation | None) -> str:
    """Return ", unless the CPU limit (unknown) is too low", as the end of a sentence with a prediction.

    If the data does not show the QPS or the CPU limit, the prediction assumes that this setting does not slow the
    operator down, and the reader has to be told. The setting is named "QPS" or "the CPU limit"; both give ", unless QPS
    or the CPU limit (unknown) is too low". Return "" if nothing is assumed, or without a recommendation.
    """
    if recommendation is None:
        return ""
    names = [mention_setting(name) for name in SettingName if name in recommendation.assumes]
    if not names:
        return ""
    return f", unless {' or '.join(names)} (unknown) is too low"


def describe_headroom(recommendation: Recommendation) -> str:
    """Say what the operator can take. Other operators than KubeRay have no usual object, and get a factor instead.

    Its sentence begins with "These settings" if a change is recommended, and otherwise with "The present settings". It
    ends with the unknown settings that are assumed to be high enough (`describe_assumed`). The factor is rounded to two
    significant digits. If that gives 1 or less, as 1.04 does, the sentence only warns that there may be no room. Return
    "" if the factor is unknown, or if the settings are not known to meet the objective.
    """
    if recommendation.readiness is not None:
        return describe_capability(recommendation)
    factor = recommendation.headroom
    if factor is None or not recommendation.meets_objective:
        return ""
    settings = "These settings" if recommendation.status is Status.CHANGE else "The present settings"
    rounded_factor = float(f"{factor:.2g}")
    if rounded_factor <= 1.0:
        return f"{settings} may leave no room for larger loads, if the forecast's worst case holds."
    return f"{settings} can handle about {rounded_factor:,g} times these loads{describe_assumed(recommendation)}."


def describe_last_change(recommendation: Recommendation) -> str:
    """Say when the recommendation last changed, and why: "Unchanged since 2026-01-31 09:15 UTC. REASON"."""
    return f"Unchanged since {format_time(recommendation.since)}. {recommendation.why}"
