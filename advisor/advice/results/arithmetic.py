"""The calculation behind a value for a kept load or a capacity, which a user can check."""

import math

from advisor.advice.load_model import LoadModel
from advisor.advice.loads.capacity import Queue
from advisor.advice.loads.naming import name_load
from advisor.advice.loads.server_capacity import describe_capacity
from advisor.advice.results.explanation import count_workers
from advisor.advice.search import Sizing
from advisor.model.advice import Capacity, Prediction
from advisor.model.formatting import capitalise, format_kind, format_setting, format_value
from advisor.model.signal import Unit


def explain_value(model: LoadModel, current: Sizing, chosen: Sizing, delay: Prediction | None = None) -> str:
    """Return the calculation for the raised setting that limited a load most; "" if its figures give none.

    `delay` is the forecast of the load's mean operator delay with the chosen settings.
    """
    queue = model.main_queue or next(iter(model.queues), None)
    if queue is None or model.is_unfinished:
        return ""
    raised = [name for name, used in queue.usage.items() if used and current.get(name) < chosen.get(name) < math.inf]
    if not raised:
        return ""
    name = min(raised, key=queue.list_speedups(current).__getitem__)
    if queue.is_held and name == "concurrency":
        return f"Long reconciles hold {_name(name, current)} while other objects wait. Further workers serve those."
    if model.kept is None or not model.kept.load.is_burst or queue.waits_for_calls:
        return _explain_rate(queue, name, chosen)
    load, seconds = f"{name_load(model.kept.load)} needs", model.load.window.seconds
    busy_share = (queue.utilisation or 1.0) if name == "concurrency" else 1.0
    work = (queue.usage[name] or 0.0) * busy_share * seconds
    unit = {"concurrency": "worker-seconds", "qps": "tokens of the client limiter", "cpu_cores": "CPU-seconds"}[name]
    work_seconds = work / chosen.get(name)
    before = f"{_format_seconds(work / current.get(name))} with {_name(name, current)}"
    after = f"{_format_seconds(work_seconds)} with {chosen.get(name):g}"
    text = f"{capitalise(load)} {_format_number(work)} {unit}. All of it takes {before}, and {after}."
    return text if delay is None else f"{text} {_relate_to_forecast(work_seconds, delay)}"


def _relate_to_forecast(work_seconds: float, delay: Prediction) -> str:
    """Lead from the time for a burst's whole work to the forecast, which is the mean delay of its requests.

    The two can be far apart. If work for 14 s arrives over half a minute, each request waits less than a second.
    """
    seconds = _format_seconds(delay.then)
    if delay.condition:
        mean = f"{seconds} on average, at best"
    elif delay.simulated:
        mean = f"{seconds} on average"
    else:
        mean = f"{_format_seconds(delay.low)} to {_format_seconds(delay.high)} on average"
    if delay.then < work_seconds:
        return f"A request waits only for the work ahead of it: {mean}."
    return f"A request is then expected to wait {mean}."


def _explain_rate(queue: Queue, name: str, chosen: Sizing) -> str:
    """Explain a value for a load that lasts."""
    if not queue.work_seconds:
        return ""
    work = _format_seconds(queue.work_seconds)
    if name != "concurrency":
        each = (queue.usage[name] or 0.0) / queue.working_workers
        need = f"QPS {_format_number(each)}" if name == "qps" else format_setting(name, round(each, 2))
        return (
            f"A busy reconcile worker needs {need}, so {_name(name, chosen)} can serve {chosen.get(name) / each:.2g}."
        )
    if queue.polled_count and queue.poll_seconds:
        workers = queue.polled_count * queue.work_seconds / (queue.poll_seconds + queue.work_seconds)
        polled = f"On average, {queue.polled_count:,.0f} starting and running {format_kind(queue.controller)}s"
        poll = f"a reconcile takes {work}, after a pause of {queue.poll_seconds:g} s"
        return f"{polled} need {_format_number(workers)} reconcile workers in all: {poll}."
    now, then = (_format_number(60.0 * workers / queue.work_seconds) for workers in (queue.workers, chosen.concurrency))
    workers_now = _name(name, chosen.with_value(name, queue.workers))
    return f"A reconcile takes {work}: {now} a minute with {workers_now}, {then} with {chosen.concurrency:g}."


def explain_step_back(capacity: Capacity) -> str:
    """Return the calculation for the workers that reach a capacity."""
    text, parallel = describe_capacity(capacity), capacity.after.parallel
    if not capacity.is_compared:
        answered = f"{capacity.after.answered_parallel:.2g} of {parallel:.2g} parallel writes got an answer in time"
        return f"{capitalise(text)}. So {answered}, and about half as many are safe."
    slowdown = parallel / capacity.served_writes
    return (
        f"{capitalise(text)}. Writes were {slowdown:.2g} times slower, so "
        f"{parallel:.3g} / {slowdown:.2g} = {capacity.served_writes:.2g} are served at a time. The others only queue."
    )


def _name(name: str, sizing: Sizing) -> str:
    value = sizing.get(name)
    if name == "concurrency":
        return count_workers(sizing)
    return f"QPS {value:g}" if name == "qps" else format_setting(name, value)


def _format_seconds(seconds: float) -> str:
    return format_value(seconds, Unit.SECONDS)


def _format_number(number: float) -> str:
    return f"{number:,.0f}" if number >= 10.0 else f"{number:.2g}"
