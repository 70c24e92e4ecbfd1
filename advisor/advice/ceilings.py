"""The highest values that the settings may get, because more would do harm.

Each load has a ruling on each setting (`loads/rulings.py`). If the ruling is that more would do harm, the value with
which that load ran is the setting's *ceiling*. Suppose that the API server answered 429 while the operator ran with 4
workers and a QPS of 100. Then the ceilings are 4 workers and a QPS of 100, and no chosen value raises a setting above
them. Only the recommendation to undo a harmful change is not checked against these ceilings. A setting that is above
its ceiling already is not lowered for that reason alone. A capacity of the API server that was learnt from a step is a
ceiling on the workers too (`capacity_step.py`), and so is the bound of a webhook that fails open (`webhook_bound.py`).
`list_forbidden` says when a ruling no longer counts.
"""

import math
from collections.abc import Mapping

from advisor.advice.capacity_step import find_capacity_ceiling
from advisor.advice.changes import Ceiling
from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.slow_writes import find_try_ceiling
from advisor.advice.webhook_bound import find_webhook_bound
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues


def list_forbidden(inputs: AdviceInputs) -> dict[str, Ceiling]:
    """Return the ceiling of each setting of which more would do harm. Settings without a ceiling are left out.

    If the findings of a load rule that more of a setting is harmful, the value with which that load ran is a ceiling.
    The workers also have the ceiling of a try behind slow writes (`find_try_ceiling`), or else that of the API server's
    capacity. Of several ceilings for one setting, the lowest counts. The ceilings from earlier changes that did worse
    are not included; `changes.find_ceilings` finds those.

    Two kinds of rulings no longer count. A ruling that protects the operator's memory is lifted once the memory limit
    is known to be higher than the limit with which that load ran. A ruling against more workers behind slow writes is
    lifted during a backlog or while a try has its own ceiling, because only more workers can show whether those writes
    queue.
    """
    try_ceiling = find_try_ceiling(inputs)
    may_try = try_ceiling is not None or inputs.backlog is not None
    workers_ceiling = try_ceiling or find_capacity_ceiling(inputs)
    ceilings: dict[str, Ceiling] = {} if workers_ceiling is None else {SettingName.CONCURRENCY: workers_ceiling}
    for load in _list_ruling_loads(inputs):
        old_memory_bytes = load.settings.values.get_limit(SettingName.MEMORY)
        has_more_memory = inputs.present.get(SettingName.MEMORY, 0.0) > old_memory_bytes
        for name in SIZING_SETTINGS:
            ruling = load.rulings.get(name)
            is_lifted = (ruling.is_for_memory and has_more_memory) or (ruling.is_untried and may_try)
            if ruling.effect is Effect.HARMFUL and not is_lifted:
                ceiling = Ceiling(load.settings.values.get_limit(name), ruling.reason)
                ceilings[name] = min(ceilings.get(name, ceiling), ceiling)
    bound = find_webhook_bound(inputs)
    most_workers = ceilings[SettingName.CONCURRENCY].value if SettingName.CONCURRENCY in ceilings else math.inf
    if bound is not None and bound.workers < most_workers:
        # Mostly this bound is not why the workers stay. `add_webhook_limit` gives the reason where it is.
        ceilings[SettingName.CONCURRENCY] = Ceiling(bound.workers, reason="")
    return ceilings


def select_allowed(values: SettingValues, ceilings: Mapping[str, Ceiling]) -> SettingValues:
    """Return the values that are not above their ceiling. A value above its ceiling is left out, not lowered."""
    forbidden = {name for name, ceiling in ceilings.items() if values.get_limit(name) > ceiling.value}
    return SettingValues({name: value for name, value in values.items() if name not in forbidden})


def _list_ruling_loads(inputs: AdviceInputs) -> list[Load]:
    """Return the loads whose rulings count: all kept loads, and the newest findings.

    The newest findings are those of the present backlog. Without a backlog they are those of the report's episode,
    unless a kept load tells more about that episode.
    """
    loads = [kept.model for kept in inputs.loads]
    episode = inputs.findings.episode
    if inputs.backlog is not None:
        loads.append(inputs.backlog.load)
    elif not any(_supersedes(kept, episode) for kept in inputs.loads):
        loads.append(episode)
    return loads


def _supersedes(kept: KeptLoad, episode: Load) -> bool:
    """Whether a kept load shows better than the report's episode which settings do harm.

    It does if it was late after the episode had ended, since its findings are then newer. It also does if it is that
    same episode and the simulator has reproduced it, since a simulation settles what the findings had to leave open.

    Only the undisturbed runs of the kept load count. It is the same episode if such a run overlaps the episode in time,
    and objects lost time in a queue during the episode.
    """
    trials = kept.load.trials
    was_late_afterwards = any(trial.is_late and trial.since >= episode.window.end for trial in trials)
    is_same_time = any(episode.window.overlap(trial.since, trial.until) for trial in trials)
    is_its_simulation = is_same_time and episode.queued_seconds > 0.0 and bool(kept.model.reproduction)
    return was_late_afterwards or is_its_simulation
