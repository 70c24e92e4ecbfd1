"""Words the recommendation for the present backlog: the calculation behind its workers, and whether to restart now.

A backlog is work that fills the operator's reconcile workers now. Suppose that 2 workers are busy, that work for 1.4
workers keeps arriving, and that 600 worker-seconds wait. The calculation reads:

>>> from advisor.delay.work import Waiting, Work
>>> from advisor.model.inputs.policy import Policy
>>> work = Work(arriving_workers=1.4, waiting=(Waiting(objects=300, seconds=2.0),))
>>> demand = Demand(work, busy_workers=2.0, working_share=1.0, cpu_share=1.0)
>>> _explain_demand(demand, format_amount(demand.count_needed_workers(Policy())), is_late=True)
'Work for 1.4 reconcile workers keeps arriving, and 600 worker-seconds wait. Catching up in two minutes needs 7.'

New settings take a restart, in which nothing is served for about `_RESTART_SECONDS`. Without a restart, this backlog is
gone after 600 / (2 - 1.4) = 1,000 s. A restart with 10 workers first lets the backlog grow, but then serves it with
10 - 1.4 spare workers. So the user is told that a restart is quicker than waiting, by this many seconds:

>>> round(_estimate_saved_seconds(demand, clearing_seconds=1000.0, spare_workers=10 - 1.4))
895

`advise_timing` lists the cases in which the two are not compared.
"""

from typing import Final

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.backlog import Backlog, Demand
from advisor.advice.results.explanation import format_amount
from advisor.model.formatting import format_age, format_clock, format_instant, format_kind
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import Sizing

_RESTART_SECONDS: Final = 30.0
"""How long the operator serves nothing during a restart. The new Pod starts, waits for the old Pod's lease, and fills
its cache. A restart is called quicker than waiting only if it also saves at least this much time."""
_STARVATION_WARNING: Final = (
    "The restart puts the waiting objects behind all new ones, where they stay while new ones keep coming."
)


def explain_needed_workers(backlog: Backlog, chosen: Sizing, inputs: AdviceInputs) -> str:
    """Return the calculation of the workers that a backlog needs, and a remark if the chosen number is far from that.

    If 25 workers are needed and 10 are chosen, the remark says that this step goes only to 10. If more than twice the
    needed workers are chosen, such as 10 for a need of 3, the remark says that idle workers cost almost nothing. In
    between there is no remark. The need is that of the controller that needs most. For the first remark it is rounded
    to a whole number, so a need of 10.4 with 10 chosen workers gets none.
    """
    demand = backlog.find_largest_demand(inputs.policy)
    needed_workers = demand.count_needed_workers(inputs.policy)
    queues = (queue for queue in backlog.load.queues if queue.controller == demand.work.controller)
    has_writes = any(queue.poll_seconds and not queue.mostly_reads for queue in queues)
    text = _explain_demand(demand, format_amount(needed_workers), is_late=backlog.is_late, has_writes=has_writes)
    if round(needed_workers) > chosen.concurrency:
        return f"{text} This step goes only to {chosen.concurrency:g}."
    if 2.0 * needed_workers < chosen.concurrency:
        return f"{text} Idle reconcile workers cost almost nothing, and save a restart if the work grows."
    return text


def _explain_demand(demand: Demand, needed_workers: str, *, is_late: bool, has_writes: bool = False) -> str:
    """Say which work calls for the needed number of workers, which the caller has already formatted.

    If the polls (the regular reconciles of running objects) need more workers than the new work does, the text names
    only the polls. Otherwise it names the work that keeps arriving, and also the work that waits if requests are late.
    If requests are late and no work arrives, it names only the work that waits.
    """
    work = demand.work
    # The figures leave out the time in which workers only wait for the client limiter or the CPU quota.
    share = demand.working_share
    if work.polling_workers > work.arriving_workers:
        reconciles = "polls and writes" if has_writes else "polls"
        polls = f"The {reconciles} of the running {format_kind(work.controller)}s"
        polling_workers = format_amount(share * work.polling_workers)
        return f"{polls} need {polling_workers} reconcile workers, and {needed_workers} with room."

    arriving = f"Work for {format_amount(share * work.arriving_workers)} reconcile workers keeps arriving"
    if not is_late:
        return f"{arriving}. With room, that needs {needed_workers}."

    waiting = _format_waiting_seconds(demand)
    catching_up = f"Catching up in two minutes needs {needed_workers}"
    if not work.arriving_workers:
        return f"So far {waiting} worker-seconds wait. {catching_up} reconcile workers."
    return f"{arriving}, and {waiting} worker-seconds wait. {catching_up}."


def _format_waiting_seconds(demand: Demand) -> str:
    """Format the worker-seconds that wait, as "600", or as "600 to 900" if metrics give only a range.

    The figures leave out the share of the time in which workers only wait for the client limiter or the CPU quota. A
    range whose two ends read the same is given as one number.
    """
    work = demand.work
    least = format_amount(demand.working_share * work.waiting_seconds)
    if work.most_waiting_seconds is None:
        return least
    most = format_amount(demand.working_share * work.most_waiting_seconds)
    return least if most == least else f"{least} to {most}"


def explain_staying(backlog: Backlog) -> str:
    """Return the reason to leave new settings alone while they work on a backlog that began before them.

    In the first `TRIAL_SECONDS` of work, the reason is that the settings need this time to show their effect. After
    that, if the backlog will be gone soon, the reason is that it will be gone before another rollout could help. The
    result is "" if neither is the case (`backlog.awaits_effect` is false).
    """
    if not backlog.awaits_effect:
        return ""
    if backlog.is_measured:
        return "the backlog will be gone before another rollout could help"
    return "the operator needs two busy minutes to show what it gets done with these settings"


def advise_timing(chosen: Sizing, inputs: AdviceInputs) -> str:
    """Say whether to restart the operator with the chosen settings now, or to wait until the present backlog is gone.

    The first of these cases that applies decides:

    1. No late requests wait in a backlog, or the concurrency, QPS and the CPU limit all stay: "".
    2. The settings have fewer workers or a lower QPS: to wait for the end of a shrinking backlog, if Pods only queue at
       the API server. Otherwise "", or only the warning that is described below.
    3. The polls of running objects alone fill the workers, and the backlog has no estimated end: "Restart now".
    4. No end of the backlog is in sight: "Restart now", followed by the warning if it applies.
    5. A restart saves at least `_RESTART_SECONDS`: the text says by how much a restart is quicker than waiting.
    6. The operator's present process has worked on the backlog for less than `TRIAL_SECONDS`: "".
    7. Otherwise the text says that waiting is about as quick as a restart, even if the restart would be slower.

    The warning says that a restart would let the waiting objects starve. It applies if the operator has a
    priority queue, and the work that keeps arriving would occupy all of the chosen workers.
    """
    backlog = inputs.backlog
    current = inputs.present.sizing
    if backlog is None or not backlog.is_late or chosen == current:
        return ""
    demand = backlog.find_largest_demand(inputs.policy)
    # The measured work includes the time in which workers waited for the client limiter or the CPU quota. These limits
    # are raised together with the workers. So if half of the time was such waiting, one new worker counts as two.
    new_workers = chosen.concurrency / demand.working_share
    spare_workers = new_workers - demand.work.arriving_workers

    # After a restart, a priority queue serves new objects first. The objects that wait now get only the spare workers.
    would_starve_waiting_objects = backlog.has_priorities and spare_workers <= 0.0
    warning = _STARVATION_WARNING if would_starve_waiting_objects else ""
    lowers_workers_or_qps = not chosen.is_at_least(current.with_value(SettingName.CPU, 0.0))
    if lowers_workers_or_qps:
        capacity = inputs.capacity
        is_only_queueing = capacity is not None and not capacity.has_failures and not capacity.may_skip_unseen
        if is_only_queueing and backlog.clearing_seconds is not None:
            return "Restart once this backlog is gone: it is shrinking, and a restart would prolong it."
        return warning
    if demand.work.is_filled_by_polls and backlog.clearing_seconds is None:
        return "Restart now: the polls of running objects keep the reconcile workers full."

    # Pages show this sentence until the next analysis, beside an estimate of the backlog's end that is updated more
    # often. The sentence names its own time, so that the two do not seem to contradict each other.
    now = inputs.findings.window.end
    clock = format_clock(format_instant(now), now)
    if backlog.clearing_seconds is None:
        return f"Restart now: at {clock}, no end of this backlog was in sight. {warning}".strip()

    saved_seconds = _estimate_saved_seconds(demand, backlog.clearing_seconds, spare_workers)
    saves_little = saved_seconds < _RESTART_SECONDS
    if saves_little and not backlog.is_measured:
        # The backlog has been watched for less than `TRIAL_SECONDS`. It may be the beginning of a lasting stream of
        # work, which also has a short queue at first. Waiting would not end such a stream, so the text does not suggest
        # it.
        return ""
    lead = f"For the queue at {clock},"
    if saves_little:
        return f"{lead} waiting is about as quick as a restart, unless more work arrives."
    return f"{lead} a restart is quicker than waiting, by about {format_age(saved_seconds)} if writes get no slower."


def _estimate_saved_seconds(demand: Demand, clearing_seconds: float, spare_workers: float) -> float:
    """Return how much sooner a backlog is gone with a restart than without; negative if the restart makes it later.

    `clearing_seconds` is the time that the backlog takes without a restart. `spare_workers` are the workers that the
    new settings have beyond those that the arriving work occupies. If there are none, the result is 0.
    """
    arriving_workers = demand.work.arriving_workers
    waiting_work_seconds = clearing_seconds * max(0.0, demand.busy_workers - arriving_workers)
    waiting_work_seconds += _RESTART_SECONDS * arriving_workers  # work keeps arriving during the restart
    if spare_workers > 0.0:
        return clearing_seconds - _RESTART_SECONDS - waiting_work_seconds / spare_workers
    return 0.0
