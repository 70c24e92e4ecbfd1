"""Sizes the settings for the backlog that is there now. Kept loads are for the next such load; this is for this one.

The workers have to serve what keeps arriving with some room, and what waits within `loads.backlog._CLEARING_SECONDS`.
Suppose that this time is 120 s, that work for 3.5 workers arrives, and that 840 worker-seconds wait. With a target
utilisation of 0.7 that makes 3.5 / 0.7 + 840 / 120 = 12 workers. If two workers serve it now, the operator will get six
times as much done, and needs six times the API requests and CPU time that this work takes now. DS2 sizes stream
operators in the same way (Kalavri et al., "Three steps is all you need", OSDI 2018).

One step goes only a bounded way (`step.py`). If that is too little, the rollout's trial shows it after `TRIAL_SECONDS`
(`server`), and the same calculation gives the next step.

The workers from this calculation are rounded up, and QPS and CPU get room to spare. `size_for_backlog` has the details.
"""

from typing import Final

from advisor.advice.bounds import list_allowed
from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.backlog import Backlog, Demand
from advisor.advice.search import choose_at_least, estimate_needs
from advisor.advice.server.rows import CLEAR_FACTOR
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

_WORKERS: Final = tuple(factor * 2.0**power for power in range(2, 20) for factor in (1.0, 1.5))
"""The workers that a backlog needs are rounded up to one of these numbers. Small changes of the work then change no
advice. The recommended number can still be another one: a backlog that needs more workers gets at least
`policy.first_step_workers`, and at least `CLEAR_FACTOR` times the present workers. A ceiling or the bound of one step
may cut the number."""


def size_for_backlog(inputs: AdviceInputs, limits: Limits) -> SettingValues:
    """Return the settings that have to rise for the present backlog, with their values.

    The result is empty without a backlog, and while the effect of a rollout on the backlog is still being measured.

    A setting rises only if the backlog's findings say that it may help. The workers also rise behind slow writes, where
    only a step can show that. Each value is kept within the ceilings and within one step (`list_allowed`). The
    controller that needs the most workers decides (`_choose_workers`). QPS and the CPU limit follow from the work that
    these workers will do, with room to spare (`estimate_needs`). The backlog asks for no more QPS if it fits into the
    client limiter's Burst.

    If the present CPU limit is unknown, a limit is returned only if more CPU is needed than the operator is known to
    get. If that limit would be the only change, the result is empty, unless the operator's use of CPU is close to a
    likely limit, such as that of KubeRay's chart.
    """
    backlog = inputs.backlog
    if backlog is None or backlog.awaits_effect:
        return SettingValues()
    present = inputs.present
    rulings = backlog.load.rulings
    allowed = list_allowed([LoadModel(backlog.load, inputs)], limits, inputs)
    demand = backlog.find_largest_demand(inputs.policy)
    needed_workers = demand.count_needed_workers(inputs.policy)

    workers = present.workers
    if rulings.concurrency.may_help or rulings.concurrency.is_untried:
        workers = min(_choose_workers(backlog, needed_workers, inputs), allowed[SettingName.CONCURRENCY][-1])
    values = SettingValues({SettingName.CONCURRENCY: workers})

    # Idle workers need neither QPS nor CPU. But a young backlog does not show how much will arrive, so it gets room:
    # until it has been measured for `TRIAL_SECONDS`, QPS and CPU are sized for at least one whole step
    # (`policy.largest_step` times the workers that work now). They are never sized for more workers than the operator
    # is to have.
    least_speedup = 1.0 if backlog.is_measured else inputs.policy.largest_step
    busy_workers = min(workers, max(needed_workers, least_speedup * demand.working_workers))
    speedup = busy_workers / demand.working_workers
    needs = estimate_needs(speedup, backlog.used_qps, backlog.used_cores, inputs.policy, cpu_share=demand.cpu_share)
    if _fits_into_burst(backlog, demand, inputs):
        needs[SettingName.QPS] = 0.0
    for name, least in needs.items():
        if rulings.get(name).may_help:
            values[name] = choose_at_least(allowed[name], least)
    is_cpu_unknown = not present.is_known(SettingName.CPU)
    if is_cpu_unknown and values.get(SettingName.CPU) == allowed[SettingName.CPU][0]:
        # The operator is assumed to have the lowest allowed limit already.
        del values[SettingName.CPU]
    raised = {name: value for name, value in values.items() if value != present.get_limit(name)}
    is_only_unknown_limit = raised.keys() == {SettingName.CPU} and is_cpu_unknown
    if is_only_unknown_limit and not inputs.may_be_at_unknown_limit(backlog.used_cores):
        # Nothing suggests that the limit binds, and the value might even be below the present limit.
        return SettingValues()
    return SettingValues(raised)


def _choose_workers(backlog: Backlog, needed_workers: float, inputs: AdviceInputs) -> float:
    """Return the workers for a backlog, before the bounds of one step.

    If the backlog needs more workers than the operator has, the result is the needed number or `CLEAR_FACTOR` times the
    present number, whichever is more. That is rounded up to one of `_WORKERS`, and is at least a first step
    (`policy.first_step_workers`).

    If the present workers seem to be enough, a backlog that arose under the present settings still gets at least a
    first step. A backlog that the settings inherited from before a restart or an outage keeps the present number,
    however low it is.
    """
    workers = inputs.present.workers
    least_workers = inputs.policy.first_step_workers
    if needed_workers > workers:
        # Idle workers cost almost nothing, but a step that is too small costs a second restart, and its trial
        # could not tell its effect from chance.
        return max(least_workers, choose_at_least(_WORKERS, max(needed_workers, CLEAR_FACTOR * workers)))
    # The first seconds of a backlog do not show how much will arrive. But a backlog that arose under the present
    # settings shows that they have too few workers. An inherited backlog does not show that.
    return workers if backlog.is_inherited else max(least_workers, workers)


def _fits_into_burst(backlog: Backlog, demand: Demand, inputs: AdviceInputs) -> bool:
    """Whether the client limiter lets the whole backlog pass, since a new process starts with a full bucket.

    Two things must hold. The API requests of the waiting work must be at most the present Burst, and the work that
    keeps arriving must need less than the present QPS. An unknown Burst counts as 0, and an unknown QPS as no limit.
    """
    requests_per_worker_second = backlog.used_qps / demand.busy_workers
    arriving_qps = requests_per_worker_second * demand.work.arriving_workers
    waiting_count = requests_per_worker_second * demand.work.waiting_seconds
    has_enough_qps = arriving_qps < inputs.present.get_limit(SettingName.QPS)
    return has_enough_qps and waiting_count <= inputs.present.get(SettingName.BURST, 0.0)
