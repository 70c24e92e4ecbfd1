"""A load that is kept, and what its trials say about some settings.

A nightly sweep is gone from the samples long before it comes again. So one occurrence of it is kept as a model, and the
others with their settings and results. Each that nothing disturbed is a *trial*. The trials decide whether settings
suffice; the model is asked about settings that the load has never met.
"""

from collections.abc import Iterable, Mapping, Sequence

import msgspec

from advisor.advice.loads.load import Load
from advisor.advice.search import SETTINGS
from advisor.advice.values import (
    is_at_least,
    is_same,
    rank_value,
)
from advisor.model.advice import (
    HardLoad,
    LoadKind,
    Occurrence,
)
from advisor.signals.settings import get_known_values


class KeptLoad(msgspec.Struct, frozen=True, kw_only=True):
    """A load with the occurrence that stands for it, and the model of that."""

    load: HardLoad
    modelled: Occurrence
    model: Load

    @property
    def name(self) -> str:
        """What identifies it among the loads of an operator."""
        return f"{self.load.kind} {self.modelled.since}"


def get_last_with(load: HardLoad, values: Mapping[str, float]) -> Occurrence | None:
    """Return the last trial of a load with these settings."""
    return next((seen for seen in reversed(load.trials) if is_same(seen.settings, values)), None)


def is_doubtful_with(load: HardLoad, values: Mapping[str, float]) -> bool:
    """Whether the last occurrence of a load with these settings leaves open that they suffice."""
    last = next((seen for seen in reversed(load.occurrences) if is_same(seen.settings, values)), None)
    return last is not None and last.is_doubtful


def is_late_with(load: HardLoad, values: Mapping[str, float]) -> bool:
    """Whether a load has missed the objective with these settings."""
    return any(seen.is_late and is_same(seen.settings, values) for seen in load.trials)


def is_served_with(load: HardLoad, values: Mapping[str, float]) -> bool:
    """Whether a load has met the objective with these settings or lower ones, and never missed it with these.

    Meeting it with lower settings was luck, and says nothing, if the load has also missed it with those or higher ones.
    """
    late = [seen.settings for seen in load.trials if seen.is_late]

    def vouches(settings: Mapping[str, float]) -> bool:
        was_luck = any(is_at_least(missed, settings) for missed in late)
        return is_same(values, settings) or (is_at_least(values, settings) and not was_luck)

    has_met = any(vouches(seen.settings) for seen in load.trials if not seen.is_late)
    return has_met and not is_late_with(load, values)


def list_serving(loads: Sequence[HardLoad]) -> list[dict[str, float]]:
    """Return the settings of the trials that show all these loads to be in time, the lowest first."""
    tried = (seen.settings for load in loads for seen in load.trials)
    serving = (
        values
        for values in tried
        if all(is_served_with(load, values) and not is_doubtful_with(load, values) for load in loads)
    )
    return sorted(serving, key=lambda values: [rank_value(values.get(name, 0.0)) for name in SETTINGS])


def keep_episode(load: Load) -> tuple[KeptLoad, ...]:
    """Return an episode of which no operator delay is known as a load; none if no higher setting can help it."""
    if not (load.queued_seconds and any(load.rulings.get(name).may_help for name in SETTINGS)):
        return ()
    seen = Occurrence(
        since=load.window.start, until=load.window.end, settings=get_known_values(load.settings), is_late=False
    )
    return (KeptLoad(load=HardLoad(kind=LoadKind.STEADY, size=0.0, occurrences=(seen,)), modelled=seen, model=load),)


def is_minor(load: Load, others: Iterable[Load]) -> bool:
    """Whether another load with the same settings lost more than twice as much time."""
    return any(other.settings == load.settings and other.queued_seconds > 2.0 * load.queued_seconds for other in others)
