"""The limits on every value that is recommended. `limit_finding.py` finds them, and `APPLIES` says where each holds.

Suppose that Pods have only queued with 8 workers, and that a webhook which fails open bears 12. A step then ends at 8.
But 16 workers that had served, and that an upgrade has lost, come back as far as the webhook allows:

>>> workers = SettingName.CONCURRENCY
>>> limits = Limits((Bound(workers, 8.0, Source.CAPACITY, "a queue"), Bound(workers, 12.0, Source.WEBHOOK, "timeouts")))
>>> limits.get_ceiling(workers, Purpose.STEP).value, limits.get_ceiling(workers, Purpose.RESTORATION).value
(8.0, 12.0)

The lowest bound of a setting is its *ceiling*. A setting that is above its ceiling does not rise, but is not lowered
for that reason alone. The limits go into each sizing, because QPS and CPU have to fit the bounded workers. How far a
single step goes below them depends on its loads (`step.py`).
"""

import enum
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from advisor.advice.changes import MeasuredChange, describe_worse_change, list_repeated_changes
from advisor.model.inputs.change import get_old_values
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

MAX_UNPROVEN_WORKERS: Final = 16.0
"""This many workers may be tried without evidence that the API server bears them, unless a webhook fails open. A quiet
operator shows too little of a webhook's rate, so a lower number would cost most platforms a further restart."""


class Source(enum.Enum):
    """Where a bound comes from."""

    FINDING = enum.auto()  # OOM kills, contention or present 429s came with this value
    ENDED_REFUSALS = enum.auto()  # 429s came with this value earlier in the analysed time, and may be why it was cut
    FAILURES = enum.auto()  # this many workers have done harm at the API server
    CAPACITY = enum.auto()  # more workers are expected only to queue there
    SKIPPED_CALLS = enum.auto()  # Pods have skipped a webhook, which has answered this many workers in time
    WEBHOOK = enum.auto()  # a webhook that fails open is known to bear this many workers
    REFUSING_WEBHOOK = enum.auto()  # the same for a webhook whose timeout refuses the Pod
    WORSE_CHANGE = enum.auto()  # a change from this value did worse
    USER = enum.auto()  # a maximum that the user has stated, with `policy.hard_limits`
    PRECAUTION = enum.auto()  # nobody watches the first burst, so what was not measured is assumed


class Purpose(enum.Enum):
    """Why values are to rise."""

    STEP = enum.auto()  # for a backlog or a load that has come
    RESTORATION = enum.auto()  # to undo a change
    PREPARATION = enum.auto()  # for a burst that has not come yet


class Force(enum.Enum):
    """What a bound does to the values of one purpose."""

    NONE = enum.auto()
    CAP = enum.auto()  # its setting rises no further, but the other settings may
    VETO = enum.auto()  # a cap, and none of the values is recommended if its setting reaches it


APPLIES: Final[Mapping[Source, Mapping[Purpose, Force]]] = {
    source: dict(zip(Purpose, forces, strict=True))
    for source, forces in {
        # The columns are a step, a restoration and a preparation. Values that have served outrank any estimate.
        Source.FINDING: (Force.CAP, Force.VETO, Force.VETO),
        Source.ENDED_REFUSALS: (Force.NONE, Force.VETO, Force.NONE),
        Source.FAILURES: (Force.CAP, Force.VETO, Force.CAP),
        Source.CAPACITY: (Force.CAP, Force.NONE, Force.CAP),
        Source.SKIPPED_CALLS: (Force.CAP, Force.CAP, Force.CAP),
        Source.WEBHOOK: (Force.CAP, Force.CAP, Force.CAP),
        Source.REFUSING_WEBHOOK: (Force.CAP, Force.NONE, Force.CAP),
        Source.WORSE_CHANGE: (Force.CAP, Force.NONE, Force.VETO),
        Source.USER: (Force.CAP, Force.CAP, Force.CAP),
        Source.PRECAUTION: (Force.NONE, Force.NONE, Force.CAP),
    }.items()
}


class Bound(NamedTuple):
    """The highest value that one source allows for a setting, with the reason that the user is given."""

    setting: str
    value: float
    source: Source
    reason: str
    webhook: str = ""  # the name of the webhook, if one gives the bound
    evidence: str = ""  # a sentence on that webhook's rate
    memory_bytes: float = math.inf  # a higher memory limit than this lifts the bound

    @property
    def is_permanent(self) -> bool:
        """Whether the bound exists on quiet days too. Nobody waits for its end, and it is named only where it binds."""
        return self.source in (Source.WEBHOOK, Source.REFUSING_WEBHOOK, Source.USER)


@dataclass(frozen=True, slots=True)
class Limits:
    """All bounds of one decision."""

    bounds: tuple[Bound, ...] = ()
    present: SettingValues = field(default_factory=SettingValues)
    changes: Sequence[MeasuredChange] = ()  # one that did worse gives bounds only to values that would repeat it

    def get_ceiling(self, name: str, purpose: Purpose) -> Bound:
        """Return the lowest bound of a setting. Its value is infinite if the setting has none."""
        return self.list_ceilings(purpose).get(name, Bound(name, math.inf, Source.PRECAUTION, ""))

    def list_ceilings(self, purpose: Purpose) -> dict[str, Bound]:
        """Return the lowest bound of each setting that has one. Of equal bounds, the first counts."""
        ceilings: dict[str, Bound] = {}
        for bound in sorted(self.bounds, key=lambda bound: bound.value):
            if APPLIES[bound.source][purpose] is not Force.NONE:
                ceilings.setdefault(bound.setting, bound)
        return ceilings

    def select_allowed(self, values: SettingValues, purpose: Purpose) -> SettingValues:
        """Return the values that are not above their ceiling. The others are left out, not lowered."""
        names = (name for name in values if values.get_limit(name) <= self.get_ceiling(name, purpose).value)
        return SettingValues({name: values[name] for name in names})

    def cap(self, values: SettingValues, purpose: Purpose) -> SettingValues:
        """Return some values with each rise cut to its ceiling. A setting that cannot rise at all is left out."""
        capped = SettingValues(values)
        for name, ceiling in self.list_ceilings(purpose).items():
            present_value = self.present.get_limit(name) if self.present.is_known(name) else 0.0
            if name not in values or values.get_limit(name) <= max(ceiling.value, present_value):
                continue
            if ceiling.value > present_value:
                capped[name] = ceiling.value
            else:
                del capped[name]
        return capped

    def has_veto(self, values: SettingValues, purpose: Purpose) -> bool:
        """Whether one of the values reaches a bound that rules out all of them."""
        vetoes = (bound for bound in self.bounds if APPLIES[bound.source][purpose] is Force.VETO)
        return any(bound.setting in values and values.get_limit(bound.setting) >= bound.value for bound in vetoes)

    def select_permanent(self) -> "Limits":
        """Return the limits that exist on quiet days too."""
        return replace(self, bounds=tuple(bound for bound in self.bounds if bound.is_permanent))

    def for_values(self, wanted: SettingValues) -> "Limits":
        """Return the limits that hold if the ``wanted`` values are set together.

        More memory lifts the bounds that its lack has caused, and repeating a change that did worse adds bounds.
        """
        memory_bytes = wanted.get_limit(SettingName.MEMORY) if SettingName.MEMORY in wanted else 0.0
        bounds = [bound for bound in self.bounds if memory_bytes <= bound.memory_bytes]
        bounds += [bound for bound in self.list_repeated(wanted) if bound not in bounds]
        return replace(self, bounds=tuple(bounds))

    def list_repeated(self, wanted: SettingValues) -> list[Bound]:
        """Return the values from before each change that did worse, and that the ``wanted`` values would repeat."""
        bounds = []
        for change in list_repeated_changes(self.present, wanted, self.changes):
            old_values = get_old_values(change.settings)
            reason = describe_worse_change(change)
            bounds += [Bound(name, old_values.get_limit(name), Source.WORSE_CHANGE, reason) for name in old_values]
        return bounds
