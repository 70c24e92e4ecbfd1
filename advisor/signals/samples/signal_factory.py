"""Factory for signals with an origin, also for unknown figures."""

from advisor.model.signal import Quality, Signal, Unit, Window, divide, measured, missing, unit_of


class SignalFactory:
    """Creates the signals of one window and one subject, which is "" if the expressions name it."""

    __slots__ = ("_origin", "_subject", "window")

    def __init__(self, window: Window, origin: str, subject: str = "") -> None:
        self.window = window
        self._origin = origin
        self._subject = f" of {subject}" if subject else ""

    def make(
        self,
        value: float | None,
        unit: Unit,
        text: str,
        *,
        quality: Quality = Quality.EXACT,
        reason: str = "",
        low: float | None = None,
        high: float | None = None,
    ) -> Signal:
        """Return a signal for a figure; None gives an unknown signal with a reason."""
        if value is None:
            return missing(unit, reason or f"no sample in the window for: {text}", window=self.window)
        origin = f"{text}{self._subject} [{self._origin}]"
        return measured(value, unit, origin=origin, window=self.window, quality=quality, low=low, high=high)

    def make_all(self, quality: Quality = Quality.EXACT, **figures: tuple[float | None, str]) -> dict[str, Signal]:
        """Return signals by name, from their values and expressions; the name gives the unit."""
        return {name: self.make(value, unit_of(name), text, quality=quality) for name, (value, text) in figures.items()}

    def missing(self, unit: Unit) -> Signal:
        """Return an unknown signal for a figure that only a facts file can contain."""
        return missing(unit, "no series shows it", window=self.window)

    def rate(self, amount: float | None, text: str) -> Signal:
        """Return ``amount`` in the window as a rate per second; unknown if the window has no length."""
        return self.make(divide(amount, self.window.seconds), Unit.PER_SECOND, text)

    def ratio(self, part: float | None, whole: float | None, text: str) -> Signal:
        """Return ``part / whole``; unknown if either is unknown or ``whole`` is zero."""
        reason = "" if whole is None else "nothing was counted in the window"
        return self.make(divide(part, whole), Unit.RATIO, text, reason=reason)

    def mean(self, total: float | None, count: float | None, text: str, *, reason: str = "") -> Signal:
        """Return the mean seconds of ``count`` events that took ``total`` seconds."""
        default = "" if count is None else "none ended in the window"
        return self.make(divide(total, count), Unit.SECONDS, text, reason=reason or default)
