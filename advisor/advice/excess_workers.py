"""Fewer workers for an operator whose many workers cause OOM kills or contention, or are never used."""

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits
from advisor.advice.loads.rulings import Effect
from advisor.model.advice import Direction, KnobAdvice, keep_setting
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues


def lower_excess_workers(limits: Limits, inputs: AdviceInputs) -> KnobAdvice | None:
    """Return a lower concurrency if the findings call for one.

    The findings of the present analysis and of each kept load may name a number of workers to come down to. A value
    that is not below the present concurrency is ignored. The concurrency is lowered to the highest value that counts:

    - A value that is named because the present workers do harm always counts.
    - A value that is named only because workers are unused counts on two conditions. The present analysis and every
      kept load must name a value. And the concurrency must be above `policy.max_workers`, or the policy cautious. In
      other cases idle workers stay, since a burst may need them.

    If an earlier rollout of about that highest value did worse, the concurrency stays, and no lower value is tried. If
    no value counts, the result is None. The exception is a value that fails only the second condition: the
    concurrency then stays with the reason that idle workers cost nothing.
    """
    current = inputs.present.get(SettingName.CONCURRENCY)
    policy = inputs.policy
    loads = (inputs.findings.episode, *(kept.model for kept in inputs.loads))
    rulings = [load.rulings.concurrency for load in loads]
    do_all_loads_agree = all(ruling.lower_value is not None for ruling in rulings)
    unchanged = None

    for ruling in sorted(rulings, key=lambda ruling: ruling.lower_value or 0.0, reverse=True):
        lower_workers = ruling.lower_value
        if lower_workers is None or lower_workers >= inputs.present.workers:
            continue
        if ruling.effect is not Effect.HARMFUL:
            if not do_all_loads_agree:
                continue
            if inputs.present.workers <= policy.max_workers and not policy.cautious:
                unchanged = keep_setting(current, "idle reconcile workers cost nothing, and a burst needs them")
                continue
        worse_changes = limits.list_repeated(SettingValues(concurrency=lower_workers))
        if worse_changes:
            return keep_setting(current, worse_changes[-1].reason)
        return KnobAdvice(direction=Direction.LOWER, current=current, value=lower_workers, reason=ruling.reason)
    return unchanged
