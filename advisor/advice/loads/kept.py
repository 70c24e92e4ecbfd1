"""A load that the advisor remembers, and what its past runs prove about certain settings.

The samples of a nightly burst of RayJobs are gone long before the burst comes again. So the advisor keeps the figures
of one *occurrence* of the load, from which a model can predict any settings. Of a few other occurrences it keeps the
settings and the result. An occurrence that no outage or slow API server disturbed is a *trial* of its settings. Trials
decide whether settings are sufficient. The model is needed only for settings about which the trials say nothing.

Suppose that a burst was late with 2 workers on Monday, and in time with 8 workers on Tuesday. Then it is late with 2
workers, and served with 8 or 16. For 4 workers it is neither, and the model has to answer:

>>> monday = Occurrence(since=0.0, until=300.0, settings={"concurrency": 2.0}, is_late=True)
>>> tuesday = Occurrence(since=86_400.0, until=86_500.0, settings={"concurrency": 8.0}, is_late=False)
>>> burst = HardLoad(kind=LoadKind.RAYJOBS, size=700.0, occurrences=(monday, tuesday))
>>> [workers for workers in (2, 4, 8, 16) if is_late_with(burst, SettingValues(concurrency=workers))]
[2]
>>> [workers for workers in (2, 4, 8, 16) if is_served_with(burst, SettingValues(concurrency=workers))]
[8, 16]

Two runs have the *same settings* if concurrency, QPS, burst and CPU limit are equal. A setting that is unknown on
either side is ignored, and so is the memory limit (`SettingValues.is_same`). Only `is_minor` compares more strictly.
"""

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from advisor.advice.loads.load import Load
from advisor.model.advice import HardLoad, LoadKind, Occurrence
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.setting_values import SettingValues

_MINOR_FACTOR: Final = 2.0
"""A load is minor if another load with the same settings lost more than this many times as much time. The lost time is
`Load.queued_seconds`, and the settings must be equal in every field (`is_minor`)."""


class KeptLoad(msgspec.Struct, frozen=True, kw_only=True):
    """A load that is remembered between analyses: the times at which it came, and the figures of one of these times."""

    load: HardLoad  # the kind and size of the load, and its occurrences with their settings and results
    modelled: Occurrence  # the occurrence from which `model` was measured
    model: Load  # the figures from which the load is predicted with other settings

    @property
    def name(self) -> str:
        """A key that is unique among an operator's kept loads: the kind, and the start of the modelled occurrence."""
        return f"{self.load.kind} {self.modelled.since}"


def get_last_with(load: HardLoad, values: SettingValues) -> Occurrence | None:
    """Return the last time that a load ran undisturbed with these settings; None if it never did.

    Concurrency, QPS, burst and CPU limit are compared. A setting that is unknown on either side is ignored.
    """
    return _find_last(load.trials, values)


def is_doubtful_with(load: HardLoad, values: SettingValues) -> bool:
    """Whether the last run of a load with these settings leaves open that they are sufficient.

    For example, metrics may be too coarse to prove that the run was late. A disturbed run can raise a doubt, but
    only a trial settles one. The result is false if the load never ran with these settings.

    Concurrency, QPS, burst and CPU limit are compared. A setting that is unknown on either side is ignored.
    """
    evidence = [occurrence for occurrence in load.occurrences if occurrence.is_doubtful or not occurrence.is_disturbed]
    last_occurrence = _find_last(evidence, values)
    return last_occurrence is not None and last_occurrence.is_doubtful


def _find_last(occurrences: Sequence[Occurrence], values: SettingValues) -> Occurrence | None:
    """Return the last of the occurrences that ran with these settings; None if none did."""
    for occurrence in reversed(occurrences):
        if occurrence.values.is_same(values):
            return occurrence
    return None


def is_late_with(load: HardLoad, values: SettingValues) -> bool:
    """Whether any undisturbed run of a load missed the objective with these settings.

    One late run is enough, even if a later run with the same settings was in time. A late run with higher or lower
    settings does not count.

    Concurrency, QPS, burst and CPU limit are compared. A setting that is unknown on either side is ignored.
    """
    return any(trial.is_late and trial.values.is_same(values) for trial in load.trials)


def is_served_with(load: HardLoad, values: SettingValues) -> bool:
    """Whether the undisturbed runs of a load prove that it meets the objective with these settings.

    The load must never have been late with these settings. And it must have been in time with these settings or with
    lower ones: a run that was in time with 4 workers is also proof for 8, if none of its other settings was higher. A
    run that was not late counts as in time even if it is marked as doubtful. `is_doubtful_with` checks that separately.

    A run with lower settings is no proof if the load has also been late with at least those settings. If the load was
    in time with 4 workers but late with 6, the run with 4 was luck, and the result for 8 workers is false.
    """
    if is_late_with(load, values):
        return False
    late_trials = [trial for trial in load.trials if trial.is_late]
    timely_trials = [trial for trial in load.trials if not trial.is_late]

    def is_proof(timely_trial: Occurrence) -> bool:
        if timely_trial.values.is_same(values):
            return True
        was_luck = any(late_trial.values.is_at_least(timely_trial.settings) for late_trial in late_trials)
        return values.is_at_least(timely_trial.settings) and not was_luck

    return any(is_proof(trial) for trial in timely_trials)


def list_serving(loads: Sequence[HardLoad]) -> list[SettingValues]:
    """Return the settings that any of the loads has run with, and that are proven to serve all of the loads in time.

    Only the settings of undisturbed runs are considered. Settings are left out if the last run of any load with them
    was doubtful.

    The lowest settings come first: sorted by concurrency, then by QPS, then by CPU limit. An unknown value sorts as the
    lowest, and a QPS that turns the client limiter off as the highest. The same settings may appear more than once. The
    list is empty if there are no such settings, or no loads.
    """

    def can_serve_all(values: SettingValues) -> bool:
        return all(is_served_with(load, values) and not is_doubtful_with(load, values) for load in loads)

    def rank_settings(values: SettingValues) -> list[float]:
        return [values.get_limit(name) if values.is_known(name) else 0.0 for name in SIZING_SETTINGS]

    tried_settings = [trial.values for load in loads for trial in load.trials]
    serving_settings = [values for values in tried_settings if can_serve_all(values)]
    return sorted(serving_settings, key=rank_settings)


def keep_episode(load: Load) -> tuple[KeptLoad, ...]:
    """Turn figures that show no operator delay, such as those of a facts file, into a kept load.

    Returns a tuple with one steady load. It counts as in time, because nothing shows that a request was late. The tuple
    is empty if the load's ``queued_seconds`` are 0, or if none of the rulings on concurrency, QPS and CPU limit is
    `NEEDED` or `POSSIBLE`.
    """
    may_setting_help = any(load.rulings.get(name).may_help for name in SIZING_SETTINGS)
    if not load.queued_seconds or not may_setting_help:
        return ()
    occurrence = Occurrence(
        since=load.window.start, until=load.window.end, settings=load.settings.values, is_late=False
    )
    steady_load = HardLoad(kind=LoadKind.STEADY, size=0.0, occurrences=(occurrence,))
    return (KeptLoad(load=steady_load, modelled=occurrence, model=load),)


def is_minor(load: Load, others: Iterable[Load]) -> bool:
    """Whether another load ran with the same settings, and lost more than `_MINOR_FACTOR` times as much time.

    The lost time is `Load.queued_seconds`. The settings must be equal in every field, including the memory limit and
    the source from which each value is known.
    """
    comparable_loads = (other for other in others if other.settings == load.settings)
    return any(other.queued_seconds > _MINOR_FACTOR * load.queued_seconds for other in comparable_loads)
