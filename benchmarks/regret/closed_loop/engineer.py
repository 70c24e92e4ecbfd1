"""The engineer who follows the service: its recommendation, and what its notices say to do.

Suppose that the engineer takes three minutes. The recommendation asks for ten workers at minute 2, and for twelve at
minute 4. The engineer rolls out twelve at minute 5. A notice says "Go back" at minute 9, and is obeyed at minute 12.
"""

import re
from dataclasses import replace
from typing import Final

from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.closed_loop.run import Reading

_SETTINGS_BY_WORDS: Final = {
    "--reconcile-concurrency": "concurrency",
    "--qps": "qps",
    "--burst": "burst",
    "the operator's CPU limit": "cpu_cores",
}
_ORDER: Final = re.compile(rf"({'|'.join(_SETTINGS_BY_WORDS)})(?: from \S+(?: \w+)?)? to (\d+(?:\.\d+)?)(m\b| milli)?")


def read_order(instruction: str) -> dict[str, float]:
    """Return the values that a notice tells its reader to set. A notice has them only in words.

    >>> read_order("Go back: set --reconcile-concurrency to 10.")
    {'concurrency': 10.0}
    """
    return {
        _SETTINGS_BY_WORDS[words]: float(number) / (1000.0 if milli else 1.0)
        for words, number, milli in _ORDER.findall(instruction)
    }


def get_values(settings: OperatorSettings) -> dict[str, float]:
    """Return the settings by the names that the advice has for them."""
    assert settings.cpu_limit_cores is not None
    return {
        "concurrency": settings.concurrency,
        "qps": settings.qps,
        "burst": settings.burst,
        "cpu_cores": settings.cpu_limit_cores,
    }


def _set_values(settings: OperatorSettings, changes: dict[str, float]) -> OperatorSettings:
    values = get_values(settings) | changes
    return replace(
        settings,
        concurrency=round(values["concurrency"]),
        qps=values["qps"],
        burst=round(values["burst"]),
        cpu_limit_cores=values["cpu_cores"],
    )


class Engineer:
    """Acts after having been asked for other values for `reaction_seconds`, and applies the newest of them.

    A notice that only repeats the recommendation is withdrawn with it. Any other holds until it is obeyed, or until the
    recommendation asks for new values.

    A preparation is applied only with a planned upgrade at `upgrade_seconds`, and only if nothing else is asked for.
    """

    def __init__(self, reaction_seconds: float, upgrade_seconds: float | None = None) -> None:
        self._upgrade_seconds = upgrade_seconds
        self._reaction_seconds = reaction_seconds
        self._asked_since: float | None = None
        self._recommended: dict[str, float] = {}
        self._ordered: dict[str, float] = {}

    def decide(self, reading: Reading, settings: OperatorSettings) -> OperatorSettings | None:
        """Return the settings to roll out now, if any."""
        self._listen(reading, settings)
        asked = self._ordered or self._recommended
        if not asked:
            self._asked_since = None
            if reading.preparation and reading.seconds == self._upgrade_seconds:
                return _set_values(settings, reading.preparation)
            return None
        if self._asked_since is None:
            self._asked_since = reading.seconds
        if reading.seconds - self._asked_since < self._reaction_seconds:
            return None
        self._asked_since = None
        self._ordered = {}
        return _set_values(settings, asked)

    def _listen(self, reading: Reading, settings: OperatorSettings) -> None:
        if reading.values and reading.values != self._recommended:
            self._ordered = {}
        self._recommended = reading.values
        for notice in reading.notices:
            changes = read_order(notice.instruction).items() - get_values(settings).items()
            if not changes <= reading.values.items():
                self._ordered = dict(changes)
