"""A *try*: one step for a load that is late behind slow writes, although no model can say what the step will gain.

Suppose that each Pod takes 1.5 s at an admission webhook, and that one worker creates the Pods of a sweep. If the
webhook can judge many Pods at the same time, ten workers end the sweep ten times sooner. If it judges one Pod at a
time, they gain nothing. The data of one worker is the same in both cases. So the load gets a whole step without a
forecast, and the result of that step shows which case it is.
"""

from collections.abc import Mapping, Sequence

from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.search import choose_at_least, estimate_needs
from advisor.advice.step import count_whole_step_workers
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import Sizing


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
