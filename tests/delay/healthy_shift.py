"""A drawn shift of a healthy operator: its objects, its log and the metrics of its queues."""

from bisect import bisect_right
from itertools import accumulate
from operator import itemgetter

from msgspec.structs import replace

from advisor.delay.health import Queue, Scrape
from advisor.model.inputs.source_data import LogRecord, Subject
from tests.delay.changes import cluster, get_ready, job, pod

SECONDS = 360
_POLL_SECONDS = 3


def draw_shift(dice, running_count):
    """Return each input with its time. The polls of running jobs keep the queue of RayJobs from ever being empty."""
    inputs, passes = [], {"rayjob": [(-9, -9)], "raycluster": [(-9, -9)]}
    waits = {"rayjob": dice.uniform(0.2, 1.2) if running_count else 0.01, "raycluster": 0.01}

    def reconcile(controller, namespace, queued_at):
        began = queued_at + waits[controller]
        passes[controller].append((queued_at, began))
        if namespace:
            key = {"controller": controller, "namespace": namespace, "name": "job" if controller == "rayjob" else "a"}
            inputs.append((began, LogRecord(time=began, subject=Subject.LINE, reconcile_id=str(began), **key)))
        return began + 0.01

    def poll(namespace, time, until):
        while time < until:
            time = reconcile("rayjob", namespace, time) + _POLL_SECONDS
        return reconcile("rayjob", namespace, time)

    for _ in range(running_count):
        poll("", dice.uniform(-9, 0), SECONDS)
    for number in range(12):
        team, own, named = f"team-{number}", {"owner": "RayJob/job"}, {"cluster": "a"}
        changes = [job(time := dice.uniform(1, SECONDS / 2), "ADDED")]
        changes += [job(time := reconcile("rayjob", team, time), state="Initializing", **named)]
        changes += [cluster(time := reconcile("rayjob", team, time), "ADDED", **own)]
        changes += [pod(time := reconcile("raycluster", team, time), "head"), pod(time, "w1")]
        changes += get_ready(time := poll(team, time, time + dice.uniform(5, 60)), "head", "w1")
        changes += [cluster(time := reconcile("raycluster", team, time), state="ready", **own)]
        changes += [job(time := reconcile("rayjob", team, time), state="Running", **named)]
        changes += [job(poll(team, time, time + dice.uniform(20, SECONDS)), state="Complete", **named)]
        inputs += [(change.t, replace(change, namespace=team)) for change in changes]
    times = range(0, SECONDS, dice.choice([1, 5, 15, 30]))
    for time, *queues in zip(times, *(_list_queues(own, times) for own in passes.values()), strict=True):
        inputs.append((time, Scrape(time, dict(zip(passes, queues, strict=True)), 0, 0, 0)))
    return sorted((pair for pair in inputs if pair[0] < SECONDS), key=itemgetter(0))


def _list_queues(passes, times):
    arrivals, begins = zip(*sorted(passes), strict=True)
    waited = [0, *accumulate(began - arrived for arrived, began in zip(arrivals, begins, strict=True))]
    for time in times:
        count = bisect_right(begins, time)
        yield Queue(depth=bisect_right(arrivals, time) - count, handed_out=count, waited_seconds=waited[count])
