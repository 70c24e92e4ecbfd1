"""Writes the calculation behind a recommended value, in figures that a user can check.

A load is work that the operator has had to do, such as a burst of new RayJobs. Suppose that a burst of 60 RayJobs kept
2 reconcile workers 80% busy for 100 s, and that 8 workers are recommended. The work was 2 x 0.8 x 100 = 160
worker-seconds, so the text is:

    A burst of 60 RayJobs needs 160 worker-seconds. All of it takes 80 s with 2 reconcile workers, and 20 s with 8.

Work that keeps arriving has no total, so its text gives a rate instead:

    A reconcile takes 500 ms: 240 a minute with 2 reconcile workers, 960 with 8.

The text only explains a value that was chosen elsewhere. `explain_value` says which text a higher value gets, and when
there is none. `explain_step_back` has the text for fewer workers. `backlog_wording.py` has the text for the present
backlog.
"""

import math
from typing import Final

from advisor.advice.load_model import LoadModel
from advisor.advice.loads.naming import name_load
from advisor.advice.loads.queues import Queue
from advisor.advice.results.explanation import format_amount, format_workers
from advisor.advice.server.capacity import describe_capacity
from advisor.model.advice import Capacity, HardLoad, Prediction
from advisor.model.formatting import capitalise, format_kind, format_setting, format_value
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import Sizing
from advisor.model.signal import Unit

_WORK_UNITS: Final = {
    SettingName.CONCURRENCY: "worker-seconds",
    SettingName.QPS: "tokens of the client limiter",
    SettingName.CPU: "CPU-seconds",
}
"""For each setting, the unit in which the text gives the total work of a burst."""


def explain_value(model: LoadModel, current: Sizing, chosen: Sizing, delay: Prediction | None = None) -> str:
    """Return the calculation behind one raised setting: the one whose current value limited the load most.

    For a burst the text gives the total work, and the time that this work takes with the current and the chosen value.
    For other loads, and for a burst that waits for calls to other services, the text gives a rate. `delay` is the
    forecast of the mean operator delay with the chosen settings. If it lies inside the measured range, the text with
    the total work ends with it.

    One case comes before both. If the setting is the concurrency and a few long reconciles hold the workers, the text
    only says that further workers serve the other objects.

    The result is "" if no setting that the load used is raised to a finite value, if no queue of the load was measured,
    or if the load has only just begun and no model can predict it yet (`LoadModel.is_unfinished`). It is also "" in the
    place of a rate if the time of a reconcile is unknown.
    """
    queue = model.main_queue
    if queue is None and model.queues:
        queue = model.queues[0]
    if queue is None or model.is_unfinished:
        return ""
    name = _find_tightest_raised_setting(queue, current, chosen)
    if name is None:
        return ""
    if queue.is_held and name == SettingName.CONCURRENCY:
        workers = _describe_setting(name, current)
        return f"Long reconciles hold {workers} while other objects wait. Further workers serve those."
    if model.kept is None or not model.kept.load.is_burst or queue.waits_for_calls:
        return _explain_rate(queue, name, chosen)

    # `usage` has the workers that were available, and not the part of them that was busy.
    busy_share = 1.0
    if name == SettingName.CONCURRENCY and queue.utilisation:
        busy_share = queue.utilisation
    used_per_second = queue.usage[name] or 0.0
    total_work = used_per_second * busy_share * model.load.window.seconds
    text = _explain_burst(model.kept.load, total_work, name, current, chosen)
    if delay is None or delay.condition:
        return text
    return f"{text} {_relate_to_forecast(total_work / chosen.get(name), delay)}"


def _find_tightest_raised_setting(queue: Queue, current: Sizing, chosen: Sizing) -> SettingName | None:
    """Return the name of the raised setting whose current value left the queue the least room.

    A setting's room is the factor by which its current value would let the queue's throughput grow. Only settings that
    the queue's work used count, and only if they are raised to a finite value. The result is None if there is no such
    setting.
    """
    used_names = [name for name in SIZING_SETTINGS if queue.usage.get(name)]
    raised_names = [name for name in used_names if current.get(name) < chosen.get(name) < math.inf]
    if not raised_names:
        return None
    speedups = queue.list_speedups(current)
    return min(raised_names, key=lambda name: speedups[name])


def _explain_burst(burst: HardLoad, total_work: float, name: SettingName, current: Sizing, chosen: Sizing) -> str:
    """Say how much work a burst needs, and how long that work takes with the current and the chosen value of a setting.

    `total_work` is in the unit of the setting: worker-seconds, tokens of the client limiter, or CPU-seconds.
    """
    need = f"{capitalise(name_load(burst))} needs {format_amount(total_work)} {_WORK_UNITS[name]}"
    before = f"{_format_seconds(total_work / current.get(name))} with {_describe_setting(name, current)}"
    after = f"{_format_seconds(total_work / chosen.get(name))} with {chosen.get(name):g}"
    return f"{need}. All of it takes {before}, and {after}."


def _relate_to_forecast(work_seconds: float, delay: Prediction) -> str:
    """Return the sentence that gives the forecast for one request, after the time for a burst's whole work.

    The two figures can be far apart. If work for 14 s arrives over half a minute, each request waits less than a
    second. So when the forecast is below `work_seconds`, the sentence adds that a request waits only for the work ahead
    of it. The forecast is one number if it was simulated, and a range if it comes from formulas.
    """
    seconds = _format_seconds(delay.then)
    if delay.simulated:
        mean = f"{seconds} on average"
    else:
        mean = f"{_format_seconds(delay.low)} to {_format_seconds(delay.high)} on average"
    if delay.then < work_seconds:
        return f"A request waits only for the work ahead of it: {mean}."
    return f"A request is then expected to wait {mean}."


def _explain_rate(queue: Queue, name: SettingName, chosen: Sizing) -> str:
    """Explain the chosen value of a setting for work that keeps arriving; "" if the time of a reconcile is unknown.

    For QPS and the CPU limit, the text says how many busy workers the value can serve. For the concurrency, it says how
    many reconciles fit in a minute, and how often the controller polls its objects if it does.
    """
    if not queue.work_seconds:
        return ""
    if name != SettingName.CONCURRENCY:
        return _explain_need_of_one_worker(queue, name, chosen)

    reconcile_time = _format_seconds(queue.work_seconds)
    polls = ""
    if queue.polled_count and queue.poll_seconds:
        polled = f"{queue.polled_count:,.0f} starting and running {format_kind(queue.controller)}s"
        polls = f"Each of about {polled} is polled again after {queue.poll_seconds:g} s. "

    measured_per_minute = format_amount(60.0 * queue.workers / queue.work_seconds)
    chosen_per_minute = format_amount(60.0 * chosen.concurrency / queue.work_seconds)
    measured_workers = format_workers(chosen.with_value(SettingName.CONCURRENCY, queue.workers))
    return (
        f"{polls}A reconcile takes {reconcile_time}: {measured_per_minute} a minute with {measured_workers}, "
        f"{chosen_per_minute} with {chosen.concurrency:g}."
    )


def _explain_need_of_one_worker(queue: Queue, name: SettingName, chosen: Sizing) -> str:
    """Say how much QPS or CPU one busy worker needs, and how many such workers the chosen value can serve.

    If 2 workers used QPS 100, the text is "A busy reconcile worker needs QPS 50, so QPS 400 can serve 8." Workers count
    without the share of their time in which they waited for the client limiter or the CPU quota. So 8 workers that
    waited there for three quarters of their time give the same text.
    """
    used_by_all_workers = queue.usage[name] or 0.0
    used_by_one_worker = used_by_all_workers / queue.working_workers
    if name == SettingName.QPS:
        need = f"QPS {format_amount(used_by_one_worker)}"
    else:
        need = format_setting(name, round(used_by_one_worker, 2))
    served_workers = chosen.get(name) / used_by_one_worker
    return f"A busy reconcile worker needs {need}, so {_describe_setting(name, chosen)} can serve {served_workers:.2g}."


def explain_step_back(capacity: Capacity, workers: float) -> str:
    """Return the calculation behind a step back to some workers, and why it stops above the measured capacity."""
    calculation = _calculate_capacity(capacity)
    if workers <= capacity.workers:
        return calculation
    return f"{calculation} The step stops at {workers:g}, since too few reconcile workers make all users wait."


def _calculate_capacity(capacity: Capacity) -> str:
    """Say how many writes the API server serves at a time.

    Usually the writes were compared with those of a time that had fewer in parallel. If 12 parallel writes were 4 times
    slower, the text says that 12 / 4 = 3 are served at a time, and that the others only queue. If only timeouts showed
    the capacity, the text says how many parallel writes got an answer in time, and that about half as many are safe.
    """
    measurement = capitalise(describe_capacity(capacity))
    parallel = capacity.after.parallel
    if not capacity.is_compared:
        answered = f"{capacity.after.answered_parallel:.2g} of {parallel:.2g} parallel writes got an answer in time"
        return f"{measurement}. So {answered}, and about half as many are safe."
    slowdown = parallel / capacity.served_writes
    return (
        f"{measurement}. Each Pod that got through cost {slowdown:.2g} times the time, so "
        f"{parallel:.3g} / {slowdown:.2g} = {capacity.served_writes:.2g} are served at a time. The others only queue."
    )


def _describe_setting(name: SettingName, sizing: Sizing) -> str:
    """Return the value of one setting with its unit, as in "4 reconcile workers", "QPS 100" or "2 cores"."""
    value = sizing.get(name)
    if name == SettingName.CONCURRENCY:
        return format_workers(sizing)
    if name == SettingName.QPS:
        return f"QPS {value:g}"
    return format_setting(name, value)


def _format_seconds(seconds: float) -> str:
    return format_value(seconds, Unit.SECONDS)
