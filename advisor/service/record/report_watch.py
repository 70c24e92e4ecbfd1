"""Decides when the last report may be out of date, outside an incident. `phase_watch` does that during one.

Regular analyses are minutes apart, and a report can become false much sooner: a short problem ends, or the user rolls
out the values that it asks for. Suppose that the report at second 0 is the first to call a warning ongoing. While the
warning stays, further analyses are due at 60, 180 and 420. So a short problem is soon known to be over, and one that
lasts for days costs only a few analyses more than the regular ones.
"""

import math
from collections.abc import Iterable
from typing import Final

from advisor.diagnosis.engine import is_cause
from advisor.model.finding import Finding, FindingCode

_FIRST_PAUSE_SECONDS: Final = 60.0
_HOT_PAUSE_SECONDS: Final = 300.0
"""A hot object is news only after this long without any, so objects that come and go cost few analyses."""


class ReportWatch:
    """Follows the reports and the processes of one operator. Times are Unix seconds."""

    def __init__(self) -> None:
        self._ongoing_since: dict[FindingCode, float] = {}  # the time of the first report with each ongoing problem
        self._problem_due_at = math.inf
        self._process_due_times: list[float] = []
        self._starts_known_until: float | None = None  # by the source's clock
        self._hot_seen_at = -math.inf

    def add_report(self, time: float, findings: Iterable[Finding]) -> None:
        """Note the findings of an analysis that began at ``time``. The youngest ongoing problem sets the next pause."""
        self._drop_due(time)
        codes = (finding.code for finding in findings if finding.until is None and is_cause(finding))
        self._ongoing_since = {code: self._ongoing_since.get(code, time) for code in codes}
        age_seconds = min((abs(time - since) for since in self._ongoing_since.values()), default=math.inf)
        self._problem_due_at = time + age_seconds + _FIRST_PAUSE_SECONDS

    def add_reading(self, started_at: float | None, data_until: float, now: float) -> None:
        """Note when the operator's present process started, as far as the data up to ``data_until`` shows that.

        A new process is analysed twice, because it exports its concurrency only once it has got the lease.
        """
        if self._starts_known_until is None:
            self._starts_known_until = data_until
        elif started_at is not None and started_at > self._starts_known_until:
            self._starts_known_until = max(started_at, data_until)
            self._process_due_times = [now, now + _FIRST_PAUSE_SECONDS]

    def add_hot_object(self, now: float) -> None:
        """Note that the watcher sees a client keep an object hot. That may be over by the next regular analysis."""
        if abs(now - self._hot_seen_at) >= _HOT_PAUSE_SECONDS:
            self._problem_due_at = now
        self._hot_seen_at = now

    def take_due(self, now: float) -> bool:
        """Return whether an analysis is due. Each is due only once, so that one which fails is not repeated."""
        is_due = min((self._problem_due_at, *self._process_due_times)) <= now
        self._drop_due(now)
        return is_due

    def _drop_due(self, time: float) -> None:
        self._process_due_times = [due_time for due_time in self._process_due_times if due_time > time]
        if self._problem_due_at <= time:
            self._problem_due_at = math.inf
