"""What the advice says about the present backlog: the calculation behind its values, and whether to restart now."""

from typing import Final

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.backlog import Backlog, Demand
from advisor.advice.search import Sizing
from advisor.model.formatting import format_age, format_clock, format_instant, format_kind

_RESTART_SECONDS: Final = 30.0
"""A new Pod starts, waits up to 17 s for the old one's lease, and fills its cache."""
_STARVATION: Final = (
    "The restart puts the waiting objects behind all new ones, where they get no turn while new ones keep coming."
)


def explain_needed_workers(backlog: Backlog, chosen: Sizing, inputs: AdviceInputs) -> str:
    """Return the calculation for the workers that a backlog needs, and why the chosen number differs."""
    demand = backlog.find_largest_demand(inputs.policy)
    needed_workers = demand.count_needed_workers(inputs.policy)
    text = _explain_demand(demand, _format_number(needed_workers), is_late=backlog.is_late)
    if round(needed_workers) > chosen.concurrency:
        return f"{text} This step goes only to {chosen.concurrency:g}."
    if 2.0 * needed_workers < chosen.concurrency:
        return f"{text} Idle reconcile workers cost almost nothing, and save a restart if the work grows."
    return text


def _explain_demand(demand: Demand, needed: str, *, is_late: bool) -> str:
    work, share = demand.work, demand.working_share
    if work.polling_workers > work.arriving_workers:
        polls = f"The polls of the running {format_kind(work.controller)}s"
        return f"{polls} need {_format_number(share * work.polling_workers)} reconcile workers, and {needed} with room."
    arriving = f"Work for {_format_number(share * work.arriving_workers)} reconcile workers keeps arriving"
    if not is_late:
        return f"{arriving}. With room, that needs {needed}."
    waiting = _format_number(share * work.waiting_seconds)
    if work.most_waiting_seconds is not None and (most := _format_number(share * work.most_waiting_seconds)) != waiting:
        waiting = f"{waiting} to {most}"
    if not work.arriving_workers:
        return f"So far {waiting} worker-seconds wait. Catching up in two minutes needs {needed} reconcile workers."
    return f"{arriving}, and {waiting} worker-seconds wait. Catching up in two minutes needs {needed}."


def explain_staying(backlog: Backlog) -> str:
    """Say why the settings stay during a backlog that they have inherited; "" if they do not wait for their effect."""
    if not backlog.awaits_effect:
        return ""
    if backlog.is_measured:
        return "the backlog will be gone before another rollout could help"
    return "the operator needs two busy minutes to show what it gets done with these settings"


def advise_timing(chosen: Sizing, inputs: AdviceInputs) -> str:
    """Say whether new settings end the present backlog sooner, although they take a restart; "" without a backlog."""
    backlog, current = inputs.backlog, inputs.current
    if backlog is None or not backlog.is_late or chosen == current:
        return ""
    demand = backlog.find_largest_demand(inputs.policy)
    work = demand.work
    # A limit that makes the workers wait rises with them, so the new workers count in full.
    new_workers = chosen.concurrency / demand.working_share
    spare_workers = new_workers - work.arriving_workers
    warning = _STARVATION if backlog.has_priorities and spare_workers <= 0.0 else ""
    if not chosen.is_at_least(current.with_value("cpu_cores", 0.0)):
        return warning
    if work.is_filled_by_polls:
        return "Restart now: the polls of running objects keep the reconcile workers full."

    # Pages show the sentence until the next analysis, beside an outlook that changes with each reading.
    end = inputs.findings.window.end
    clock = format_clock(format_instant(end), end)
    if backlog.clearing_seconds is None:
        return f"Restart now: at {clock}, no end of this backlog was in sight. {warning}".strip()
    lead = f"For the queue at {clock},"
    left_seconds = backlog.clearing_seconds * max(0.0, demand.busy_workers - work.arriving_workers)
    left_seconds += _RESTART_SECONDS * work.arriving_workers
    saved_seconds = 0.0
    if spare_workers > 0.0:
        saved_seconds = backlog.clearing_seconds - _RESTART_SECONDS - left_seconds / spare_workers
    if saved_seconds < _RESTART_SECONDS and not backlog.is_measured:
        return ""  # a stream also begins with a short queue, and waiting would not end it
    if saved_seconds < _RESTART_SECONDS:
        return f"{lead} waiting is about as quick as a restart, unless more work arrives."
    return f"{lead} a restart is quicker than waiting, by about {format_age(saved_seconds)} if writes get no slower."


def _format_number(number: float) -> str:
    return f"{number:,.0f}" if number >= 10.0 else f"{number:.2g}"
