"""Words what chosen values mean: the reason for each setting, its part in the gain, the next limit, and the risk.

The values were chosen for a load: work that the operator has had to do, such as a burst of new RayJobs. The findings
of that load give a ruling for each setting, which says whether a higher value is needed, may help, is useless or does
harm. This module changes no value. For a step from 2 to 8 workers and from QPS 20 to 100, its results may be:

    reason for the concurrency   RayClusters wait 20 s on average
    reason for QPS               8 reconcile workers would wait in the client limiter at 20
    contribution of QPS          a delay of 5 s with all changes, and of 10 s if QPS stayed at 20
    next limit                   The next bottleneck is the API server, at about 150 writes/s in all.
    risk                         Delays may grow if the API server or an admission webhook is nearly full.
"""

import math
from collections.abc import Callable
from typing import Final

from advisor.advice.loads.load import Load
from advisor.advice.loads.queues import Queue
from advisor.advice.loads.rulings import Effect, Ruling
from advisor.advice.patches import Target
from advisor.advice.results.upgrade import find_qps_release
from advisor.diagnosis import causes
from advisor.model.advice import (
    Advice,
    Capacity,
    Contribution,
    Direction,
    KnobAdvice,
    Risk,
    keep_setting,
    raise_setting,
)
from advisor.model.formatting import describe_quantity, format_kind, format_value
from advisor.model.setting_table import RESOURCE_LIMITS, SIZING_SETTINGS, SettingName
from advisor.model.setting_values import UNLIMITED, Sizing

API_SERVER_IS_LIMIT: Final = "The API server is the limit: API requests take longer the more of them are in flight."
WORKERS_OVERLAP_WRITES: Final = (
    "A reconcile worker waits for each slow write in turn. Several send theirs side by side, which helps unless "
    "the API server is full."
)
_MORE_WORKERS_GAIN_LITTLE: Final = "more reconcile workers would hardly shorten the wait"
_MIN_QPS_ROOM_FACTOR: Final = 1.5
"""A QPS that cannot be raised is named as the next bottleneck if it allows less than this many times the throughput
that the chosen workers allow. QPS cannot be raised if the release cannot set it, or if the load's findings do not say
that more may help. A fully used API server is named instead, if there is one (see `describe_next_limit`)."""
_MIN_LOSS_FACTOR: Final = 1.05
"""A changed setting is listed as a contribution only if the wait would be more than this many times as long without
that change."""


def make_knob(name: SettingName, ruling: Ruling, load: Load, chosen: Sizing, target: Target) -> KnobAdvice:
    """Return what to do with the setting `name`, and why. `ruling` is what the load's findings say of a higher value.

    If the chosen value differs from the one that `target` runs with, the result is to raise the setting to that value.
    That holds for a lower value too; the caller corrects direction and reason if the setting has a ceiling (a highest
    allowed value). An infinite value becomes `UNLIMITED`, as in `--qps=-1`. The memory limit never gets a new value
    here. Without a new value, the result is usually to keep the setting. There are two exceptions, both without a
    value: the direction is `NO_NUMBER` if the data allows no recommendation, and `RAISE` if a finding shows that the
    setting is too low while its current value is unknown.
    """
    present = target.settings.values
    current = present.get(name)
    has_new_value = name in SIZING_SETTINGS and chosen.get(name) != present.get_limit(name)
    if has_new_value:
        value = chosen.get(name) if chosen.get(name) < math.inf else UNLIMITED
        return raise_setting(current, value, _explain_increase(name, ruling, load, chosen, current))

    if ruling.effect is Effect.UNKNOWN:
        return KnobAdvice(direction=Direction.NO_NUMBER, current=current, value=None, reason=ruling.reason)
    if name == SettingName.CONCURRENCY and ruling.may_help and load.can_size:
        return _explain_unchanged_workers(ruling, load, target)
    if ruling.effect is not Effect.NEEDED:
        return keep_setting(current, ruling.reason)

    # A finding shows that the setting is too low, and yet no higher value was chosen.
    if current is None and name == SettingName.CPU:
        return raise_setting(None, None, f"{ruling.reason}, but the data does not show the present limit")
    if current is None:
        remedy = "add the operator's arguments (--args)" if target.profile.qps.flag else "state it as a fact"
        return raise_setting(None, None, f"{ruling.reason}, but QPS is in no metric; {remedy}")
    if name == SettingName.CONCURRENCY:
        return keep_setting(current, _MORE_WORKERS_GAIN_LITTLE)
    return keep_setting(current, f"a higher value would gain little with {format_workers(chosen)}")


def _explain_increase(name: SettingName, ruling: Ruling, load: Load, chosen: Sizing, current: float | None) -> str:
    """Return the reason for a higher concurrency, QPS or CPU limit.

    QPS and the CPU limit are raised either because a finding shows that they are too low already, or because the chosen
    workers will need more. The reason says which: "API requests wait in the client limiter at 20" in the first case,
    and "8 reconcile workers would wait in the client limiter at 20" in the second.
    """
    if name == SettingName.CONCURRENCY:
        return _explain_more_workers(ruling, load)

    workers = format_workers(chosen)
    is_too_low_already = ruling.effect is Effect.NEEDED
    if name == SettingName.QPS:
        who_waits = "API requests" if is_too_low_already else f"{workers} would"
        at_current_value = "" if current is None else f" at {current:g}"
        return f"{who_waits} wait in the client limiter{at_current_value}"

    if is_too_low_already:
        return f"{ruling.reason}; sized for {workers}"
    verb = "needs" if chosen.concurrency == 1 else "need"
    if current is None:
        return f"{workers} {verb} this much; the present limit is not known, so leave it if it is higher"
    return f"{workers} {verb} more CPU than the limit allows"


def _explain_more_workers(ruling: Ruling, load: Load) -> str:
    """Return the reason for a higher concurrency, as in "RayClusters wait 20 s on average".

    The first of these that applies is the reason: more workers are a try behind slow writes; the load shows no setting
    to be too low, but a burst's requests wait for each other; the mean wait in the first queue that was short of
    workers. If there is no such queue, or its wait is unknown, the reason is that the workers are nearly always busy.
    """
    if ruling.is_untried:
        return (
            "each reconcile worker sends its slow writes one at a time, so more of them get more done "
            "if those writes overlap; only a step shows whether they do"
        )
    if not load.can_size:
        return "requests of a burst wait for each other"
    short_queue = next((queue for queue in load.queues if queue.is_short), None)
    if short_queue is None or short_queue.wait_seconds_mean is None:
        return "the load keeps the reconcile workers nearly always busy"
    mean_wait = format_value(short_queue.wait_seconds_mean, "seconds")
    return f"{format_kind(short_queue.controller)}s wait {mean_wait} on average"


def _explain_unchanged_workers(ruling: Ruling, load: Load, target: Target) -> KnobAdvice:
    """Return what to do with the concurrency if more workers might help a load, but no higher value was chosen.

    Usually the result is to keep the concurrency, and its reason says why more workers would not help. If a finding
    calls for more workers but a figure is missing, the result has no value: its direction is `RAISE` if the current
    number of workers is unknown, and `NO_NUMBER` if their busy time is unknown.
    """
    current = target.settings.concurrency.value
    # QPS cannot be given a higher value while its current value is unknown, so it would hold up any further worker.
    is_behind_unknown_qps = load.rulings.qps.effect is Effect.NEEDED and not target.settings.qps.known
    if ruling.effect is not Effect.NEEDED:
        has_waited_for_workers = any(queue.is_short for queue in load.queues)
        if has_waited_for_workers and not is_behind_unknown_qps:
            return keep_setting(current, _MORE_WORKERS_GAIN_LITTLE)
        return keep_setting(current, ruling.reason)

    if current is None:
        return raise_setting(None, None, f"{ruling.reason}, but their number is not known")
    if not load.queues:
        reason = "objects wait, but the busy time of the reconcile workers is not known"
        return KnobAdvice(direction=Direction.NO_NUMBER, current=current, value=None, reason=reason)
    queue = load.queues[0]
    if not causes.does_flag_reach(target, queue.controller):
        return keep_setting(current, f"the flag does not reach {queue.controller} in this release")
    if is_behind_unknown_qps:
        return keep_setting(current, "more reconcile workers would wait in the client limiter as well")
    if not queue.is_bottleneck:
        return keep_setting(current, f"{queue.controller} has enough reconcile workers for its load")
    return keep_setting(current, _MORE_WORKERS_GAIN_LITTLE)


def format_workers(sizing: Sizing) -> str:
    """Format the concurrency, as in "4 reconcile workers". If it is unknown: "the present reconcile workers"."""
    if sizing.concurrency == math.inf:
        return "the present reconcile workers"
    noun = "reconcile worker" if sizing.concurrency == 1 else "reconcile workers"
    return f"{sizing.concurrency:g} {noun}"


def format_amount(number: float) -> str:
    """Format a figure of a calculation.

    A large figure is a whole number, and a small one has at most two significant digits:

    >>> [format_amount(number) for number in (1250.4, 10.4, 7.0, 1.43, 0.0461)]
    ['1,250', '10', '7', '1.4', '0.046']
    """
    return f"{number:,.0f}" if number >= 10.0 else f"{number:.2g}"


def list_changed_settings(current: Sizing, chosen: Sizing) -> list[SettingName]:
    """Return the names of the settings whose chosen value differs from the current value.

    A setting whose current value is infinite is left out. Such a setting has no limit now, or its limit is unknown.
    """
    limited_names = [name for name in SIZING_SETTINGS if current.get(name) != math.inf]
    return [name for name in limited_names if chosen.get(name) != current.get(name)]


def list_contributions(
    current: Sizing, chosen: Sizing, get_seconds: Callable[[Sizing], float]
) -> tuple[Contribution, ...]:
    """Return, for each changed setting, how long the wait would be if the user applied all changes except that one.

    `get_seconds` predicts the wait with any settings. The setting whose omission costs most comes first. A setting is
    left out if omitting it makes the wait at most `_MIN_LOSS_FACTOR` times as long, or if its current value is
    infinite, which means unknown or no limit. The result is empty unless at least two settings with finite current
    values change.
    """
    changed_names = list_changed_settings(current, chosen)
    if len(changed_names) <= 1:
        return ()
    with_seconds = get_seconds(chosen)
    contributions = []
    for name in changed_names:
        without_change = chosen.with_value(name, current.get(name))
        without_seconds = max(with_seconds, get_seconds(without_change))
        if without_seconds > _MIN_LOSS_FACTOR * with_seconds:
            contributions.append(Contribution(setting=name, with_seconds=with_seconds, without_seconds=without_seconds))
    return tuple(sorted(contributions, key=lambda contribution: -contribution.without_seconds))


def describe_next_limit(
    queue: Queue, load: Load, chosen: Sizing, target: Target, server_writes_per_second: float | None
) -> str:
    """Return a sentence on what will limit a load once the operator runs with the chosen settings.

    The first of these that applies is named. If none applies, the result is "".

    1. The API server. The caller passes `server_writes_per_second` only if the chosen settings use the server fully.
    2. A QPS that will be nearly used up, and that stays because the release cannot set it or the findings rule it out.
       Nearly used up means that it allows less than `_MIN_QPS_ROOM_FACTOR` times the throughput that the chosen workers
       allow.
    3. The latency of other services, if calls to them take most of the reconciles' time.
    4. The duration of one reconcile, if there will be at least as many workers as the controller of `queue` has
       objects, and no fewer workers than the load had. The number of objects must be known.
    """
    if server_writes_per_second is not None:
        return f"The next bottleneck is the API server, at about {server_writes_per_second:,.0f} writes/s in all."

    speedups = queue.list_speedups(chosen)
    qps_release = find_qps_release(target.settings)
    can_raise_qps = qps_release is None and load.rulings.qps.may_help
    is_qps_stuck = chosen.qps == target.settings.qps.value and not can_raise_qps
    if is_qps_stuck and speedups[SettingName.QPS] < _MIN_QPS_ROOM_FACTOR * speedups[SettingName.CONCURRENCY]:
        qps_stays = f"The next bottleneck is QPS, which stays at {chosen.qps:g}"
        if qps_release is None:
            return f"{qps_stays}: {load.rulings.qps.reason}."
        return f"{qps_stays} until you upgrade to KubeRay {qps_release.series} or later."

    if queue.waits_for_calls:
        return "The next bottleneck is the latency of other services: each call occupies a reconcile worker."
    object_count = queue.keys or math.inf
    if chosen.concurrency >= object_count:
        return "The next bottleneck is the duration of one reconcile: every object has a worker."
    return ""


def describe_full_server(capacity: Capacity) -> str:
    """Say that the API server's measured capacity is the limit, and what the user can do to raise that capacity."""
    return (
        f"The limit is the API server's capacity of about {60.0 * capacity.after.per_second:,.0f} Pods a minute. "
        "To go faster, give its admission webhooks, the operator's priority level or the server more capacity first."
    )


def describe_risk(advice: Advice, load: Load, *, is_kuberay: bool = True) -> Risk | None:
    """Return what may get worse with higher settings, which figures to watch, and the current values to go back to.

    The result is None unless the concurrency, QPS or the CPU limit is raised to a new value. So fewer workers alone
    have no risk, and neither has a higher memory limit alone. The values to go back to are those of all settings that
    get a new value, also a lower one. A setting whose current value is unknown is left out of them.
    """
    moving_knobs = {name: knob for name, knob in advice.knobs() if knob.moves}
    raised_names = {name for name, knob in moving_knobs.items() if knob.direction is Direction.RAISE}
    if raised_names.isdisjoint(SIZING_SETTINGS):
        return None

    servers = "the API server or an admission webhook"
    if SettingName.CONCURRENCY in raised_names and any(queue.waits_for_calls for queue in load.queues):
        servers = "the API server, a webhook or a service that reconciles call"
    summary = f"Delays may grow if {servers} is nearly full."
    raises_a_limit = not raised_names.isdisjoint(RESOURCE_LIMITS)
    if raises_a_limit and is_kuberay:
        # The chart sets no requests, so Kubernetes copies the limits. Its strategy is Recreate.
        summary += " The old Pod stops first, and the new one needs room for its whole limit (node and quota)."
    elif raises_a_limit:
        summary += " The new Pod may need more room on its node."

    figure = describe_quantity(advice.goal or "queue_wait_seconds_mean")
    return Risk(
        summary=summary,
        watch=f"the {figure}, webhook timeouts and 429 responses",
        rollback={name: knob.current for name, knob in moving_knobs.items() if knob.current is not None},
    )
