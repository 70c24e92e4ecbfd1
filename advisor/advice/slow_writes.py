"""A *try*: one step for a load that is late behind slow writes, although no model can say what the step will gain.

Suppose that each Pod takes 1.5 s at an admission webhook, and that one worker creates the Pods of a sweep. If the
webhook can judge many Pods at the same time, ten workers end the sweep ten times sooner. If it judges one Pod at a
time, they gain nothing. The data of one worker is the same in both cases. So the load gets a whole step without a
forecast, and the result of that step shows which case it is. If a finding already suggests that the writes queue, the
step goes only to `CLEAR_FACTOR` times the present workers (`find_try_ceiling`).
"""

import math
from collections.abc import Mapping, Sequence

from advisor.advice.changes import Ceiling
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.rulings import Effect
from advisor.advice.search import choose_at_least, estimate_needs
from advisor.advice.server.capacity import seems_queued
from advisor.advice.server.rows import CLEAR_FACTOR, Pressure, Row
from advisor.advice.step import count_whole_step_workers
from advisor.model.advice import Writes
from advisor.model.formatting import format_value
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import Sizing
from advisor.model.signal import Unit


def find_try_ceiling(inputs: AdviceInputs) -> Ceiling | None:
    """Return the most workers of a try behind slow writes that already seem to queue.

    That is `CLEAR_FACTOR` times the present workers, rounded up. During a backlog, while the API server's capacity is
    unknown, only that backlog counts. Its writes seem to queue if its Pods take `FAR_FACTOR` times as long as in an
    earlier backlog, or if its findings say so. Otherwise the findings of the kept loads that deserve a try count.

    Findings suggest a queue if they say both that more workers are untried and that they would do harm. The result is
    None if there is neither such a backlog nor such a load, if nothing suggests that the writes queue, or if the
    present workers are unknown.
    """
    if not inputs.present.has_limit(SettingName.CONCURRENCY):
        return None
    smallest_step = float(math.ceil(CLEAR_FACTOR * inputs.present.workers))
    if inputs.backlog is not None and inputs.capacity is None:
        slowdown = _describe_slowdown(inputs.backlog.writes, inputs.server_rows)
        if slowdown:
            return Ceiling(smallest_step, slowdown)
        # The findings of the present backlog are newer than those of the kept loads.
        rulings = [inputs.backlog.load.rulings.concurrency]
    else:
        models = [LoadModel(kept.model, inputs, kept) for kept in inputs.loads]
        rulings = [model.load.rulings.concurrency for model in models if model.deserves_try]
    for ruling in rulings:
        if ruling.is_untried and ruling.effect is Effect.HARMFUL:
            return Ceiling(smallest_step, ruling.reason)
    return None


def _describe_slowdown(pods: Writes | None, rows: Sequence[Row]) -> str:
    """Say that the Pods of a backlog take far longer than fewer Pods once did; empty if they do not."""
    if pods is None:
        return ""
    backlogs = (row.pods for row in rows if row.pressure is Pressure.BACKLOG)
    unqueued = next((earlier for earlier in backlogs if seems_queued(pods, earlier)), None)
    if unqueued is None:
        return ""
    now = format_value(pods.seconds, Unit.SECONDS)
    earlier = format_value(unqueued.seconds, Unit.SECONDS)
    return f"a Pod takes {now}, and took {earlier} with fewer workers"


def size_try(model: LoadModel, allowed: Mapping[SettingName, Sequence[float]], inputs: AdviceInputs) -> Sizing:
    """Return the workers of one whole step, with the QPS and CPU that they need if all of them are busy.

    ``allowed`` has the values that each setting may have, in rising order. If no queue of the load lacked workers, each
    setting gets the lowest of those values.

    Otherwise no setting goes above its highest allowed value, or below its lowest. QPS and the CPU limit each get the
    lowest allowed value that covers the need with room to spare (`estimate_needs`). If the load's findings do not say
    that more QPS or CPU may help, that setting gets its lowest allowed value.
    """
    policy = inputs.policy
    chosen = Sizing(*(allowed[name][0] for name in SIZING_SETTINGS))
    queue = model.main_queue
    if queue is None:
        return chosen
    workers = min(count_whole_step_workers([model], policy), allowed[SettingName.CONCURRENCY][-1])
    chosen = chosen.with_value(SettingName.CONCURRENCY, max(chosen.concurrency, workers))
    speedup = chosen.concurrency / queue.working_workers
    needs = estimate_needs(speedup, queue.usage[SettingName.QPS] or 0.0, queue.usage[SettingName.CPU] or 0.0, policy)
    for name, needed in needs.items():
        if model.load.rulings.get(name).may_help:
            chosen = chosen.with_value(name, choose_at_least(allowed[name], needed))
    return chosen
