"""Advice on settings, with reasons, patches and predicted effects."""

import enum
from typing import Final

import msgspec


class Direction(enum.StrEnum):
    """Direction of a change; ``no-number`` means that the data allows no advice."""

    RAISE = "raise"
    KEEP = "keep"
    LOWER = "lower"
    NO_NUMBER = "no-number"


class Knob(msgspec.Struct, frozen=True, kw_only=True):
    """What to do with one setting."""

    direction: Direction
    current: float | None
    value: float | None

    @property
    def should_change(self) -> bool:
        """Whether the setting is to be raised or lowered, even if no value can be given."""
        return self.direction in (Direction.RAISE, Direction.LOWER)

    @property
    def moves(self) -> bool:
        """Whether the setting gets another value."""
        return self.should_change and self.value is not None


class KnobAdvice(Knob, frozen=True, kw_only=True):
    """Advice on one setting; ``value`` is the value to set, ``current`` for keep, None if unknown."""

    reason: str


KNOBS: Final = ("concurrency", "qps", "burst", "cpu_cores", "memory_bytes")
"""The settings in display order."""


def keep_setting(current: float | None, reason: str) -> KnobAdvice:
    """Return the advice to leave a setting as it is."""
    return KnobAdvice(direction=Direction.KEEP, current=current, value=current, reason=reason)


def raise_setting(current: float | None, value: float | None, reason: str) -> KnobAdvice:
    """Return the advice to raise a setting; ``value`` is None if none can be given."""
    return KnobAdvice(direction=Direction.RAISE, current=current, value=value, reason=reason)


class Prediction(msgspec.Struct, frozen=True, kw_only=True):
    """Predicted effect of a change on one quantity, with an interval.

    ``simulated`` means that the simulator predicted it, with an 80 % interval. Formulas give only a range, and ``then``
    is its far end. ``controller`` is the one whose queue wait is meant.
    """

    quantity: str
    unit: str
    now: float
    then: float
    low: float
    high: float
    method: str
    simulated: bool = False
    controller: str = ""


class DelayForecast(msgspec.Struct, frozen=True, kw_only=True):
    """The mean operator delay of one load with the present and with the advised settings.

    For a load without requests it is the queue wait of a poll. The interval is as in `Prediction`.
    """

    now_seconds: float
    seconds: float
    low_seconds: float
    high_seconds: float
    meets_objective: bool
    is_simulated: bool
    headroom: float | None = None  # the estimated factor by which the load can grow until it misses the objective


class Contribution(msgspec.Struct, frozen=True, kw_only=True):
    """What one setting adds: the advice's goal with all changes, and with all but this one.

    ``setting`` is concurrency, qps (with its burst) or cpu_cores.
    """

    setting: str
    with_seconds: float
    without_seconds: float


class Risk(msgspec.Struct, frozen=True, kw_only=True):
    """What may get worse with the advice, the figure that shows it, and the values to go back to by setting."""

    summary: str
    watch: str  # figures that must not rise, as part of a sentence
    rollback: dict[str, float]


class Patch(msgspec.Struct, frozen=True, kw_only=True):
    """A change that a user can apply; this program never applies it.

    ``kind`` is helm-values, deployment-args, deployment-resources, kustomize, arguments, configuration, environment, or
    words for settings without a known flag or value.
    """

    kind: str
    title: str
    text: str
    command: str = ""  # applies it in one step, where kubectl can
    is_preferred: bool = False  # the preferred ones set every value, in the form in which the operator is installed


class Upgrade(msgspec.Struct, frozen=True, kw_only=True):
    """An upgrade to ``release`` or later, with the values that the running release cannot set; null for the others."""

    release: str  # major and minor number
    reason: str
    concurrency: float | None = None
    qps: float | None = None
    burst: float | None = None

    @property
    def summary(self) -> str:
        """The advice as the beginning of a sentence."""
        return f"upgrade to KubeRay {self.release} or later ({self.reason})"


class Advice(msgspec.Struct, frozen=True, kw_only=True):
    """Advice on each setting. One flag serves all controllers, so there is one concurrency."""

    concurrency: KnobAdvice
    qps: KnobAdvice
    burst: KnobAdvice
    cpu_cores: KnobAdvice
    memory_bytes: KnobAdvice
    actions: tuple[str, ...] = ()  # steps in addition to or instead of a change of settings
    patches: tuple[Patch, ...] = ()
    goal: str = ""  # the quantity of the prediction that the settings were chosen for
    contributions: tuple[Contribution, ...] = ()  # the largest first; empty unless several settings change
    next_limit: str = ""  # a sentence on what limits the operator once it has these settings
    risk: Risk | None = None
    is_settled: bool = False  # whether keys wait, but other settings would gain little
    upgrade: Upgrade | None = None  # only where the release lacks the setting that would help; predictions include it
    # The value of `cpu_cores` where the present limit is not known: a limit that is higher already can stay.
    min_cpu_cores: float | None = None

    @property
    def changes_settings(self) -> bool:
        """Whether any setting gets another value."""
        return any(knob.moves for _, knob in self.knobs())

    def after_upgrade(self) -> "Advice":
        """Return the advice with the values that the upgrade allows."""
        raised = {
            name: msgspec.structs.replace(knob, direction=Direction.RAISE, value=value)
            for name, knob in self.knobs()
            if (value := getattr(self.upgrade, name, None)) is not None
        }
        return msgspec.structs.replace(self, **raised)

    def knobs(self) -> tuple[tuple[str, KnobAdvice], ...]:
        """Return names and advice in display order."""
        return tuple((name, getattr(self, name)) for name in KNOBS)
