"""Compares rendered pages with what truly happened, and finds statements that have stayed too long."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from lab.shift.driver import Shift
from lab.shift.orders import Rollouts, is_applied, parse_orders
from lab.shift.truth import Truth, list_harms
from tests.report.verdict.contradictions import Contradiction, read_page

GRACE_SECONDS: Final = {"sidecar": 90.0, "prometheus": 180.0}
"""How long a statement may outlast the truth, by the service's source."""
_INCIDENT: Final = re.compile(r"have waited|^# ongoing ")


class TrueTimes(NamedTuple):
    """Begin and end of the late waits and of the faults, and the settings, by the clock of the pages' moments."""

    late: Sequence[tuple[float, float]]
    faults: Sequence[tuple[float, float]]  # a warning about one is true even if nobody is late
    rollouts: Rollouts

    @classmethod
    def from_shift(cls, shift: Shift, truth: Truth) -> "TrueTimes":
        late = [(turn.since, turn.until) for request in truth.requests if request.is_late for turn in request.turns]
        late += [(harm.since, harm.until) for harm in list_harms(truth.job_ends, truth.starved)]
        return cls.from_late_times(shift, late)

    @classmethod
    def from_late_times(cls, shift: Shift, late: Sequence[tuple[float, float]]) -> "TrueTimes":
        faults = [(happening.since, happening.until) for happening in shift.happenings if happening.causes]
        return cls(late, faults, shift.settings)


def check_truth(
    moments: Iterable[tuple[float, Mapping[str, str]]], true: TrueTimes, grace_seconds: float
) -> Iterator[tuple[float, Contradiction]]:
    """Yield each page that calls something ongoing, or asks for a value, more than ``grace_seconds`` too long.

    Recovering is not ongoing. Warnings count only on the overview, since a report may lead with a team's problem.
    """
    for time, moment in moments:
        for channel, text in moment.items():
            if channel == "past incident":
                continue
            page = read_page(text)
            is_incident = bool(_INCIDENT.search(page.headline))
            is_warning = channel == "overview" and page.has_lasting_incident
            troubles = true.late if is_incident else (*true.late, *true.faults)
            is_true = any(since <= time <= until + grace_seconds for since, until in troubles)
            if (is_incident or is_warning) and not is_true:
                yield time, Contradiction("over but ongoing", channel, page.headline, "it is over")
            for name, value in parse_orders(f"{page.headline}\n{page.do}\n{page.recommendation}")["set"]:
                if is_applied(name, value, true.rollouts, time - grace_seconds, time):
                    yield time, Contradiction("applied but asked for", channel, f"set {name} to {value}", "it runs")
