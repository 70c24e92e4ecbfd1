"""Decides whether an open incident is recovering.

An incident stays open for a calm time after its last late request, which is just when users look whether their fix has
worked. It is recovering if the operator works, nothing is late, no write fails or skips a webhook, and no step back is
pending. Ten workers that empty the queue while a webhook's calls fail open have therefore not recovered it. Nor
does an incident recover while the calls that caused it still time out: nothing may be late only because nothing is new.

Recovery changes only what is said. It neither ends an incident, nor waits for the verdict on a change.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from advisor.advice.action import asks_to_go_back, is_step_back
from advisor.delay.measure import Measure
from advisor.delay.outlook import is_calm
from advisor.diagnosis.part_reasons import can_stop_requests
from advisor.model.reason import Owner
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.reasons.kinds import get_owner

_BLIND_SECONDS: Final = 30.0
"""After stale watches, a request that still waits needs this long to show as late again."""
_UNCHECKED_SECONDS: Final = 60.0
"""How far back a skipped webhook counts. Only the API server's metrics show it, and they may be a minute old."""


def mark_recovery(
    report: Report, measure: Measure | None, unwatched: Sequence[Window], *, do_calls_time_out: bool = False
) -> Report:
    """Return the report with `Incident.is_recovering` judged anew. The report must have its recommendation.

    During the `unwatched` times the watcher's watches were stale, so that late requests may have gone unseen.
    `do_calls_time_out` says whether the calls to Ray's dashboards mostly time out at the end of the data.
    """
    ongoing = report.ongoing_incident
    if ongoing is None or measure is None:
        return report
    skips_webhook = any(
        calls.can_be_own and measure.now - calls.until < _UNCHECKED_SECONDS for calls in report.unchecked_calls
    )
    has_harmful_settings = report.change is not None or asks_to_go_back(report) or is_step_back(report)
    does_fault_last = ongoing.has_timeouts and do_calls_time_out
    does_harm_go_on = does_fault_last or skips_webhook or _has_stated_failure(report) or has_harmful_settings
    was_blind = any(measure.now - window.end < _BLIND_SECONDS for window in unwatched)
    is_seen_calm = is_calm(measure, ongoing) and not was_blind
    marked = replace(ongoing, is_recovering=is_seen_calm and not does_harm_go_on)
    return replace(report, incidents=tuple(marked if other is ongoing else other for other in report.incidents))


def _has_stated_failure(report: Report) -> bool:
    """Whether the operator or its writes still fail, for a reason that is not one team's."""
    failures = (reason for reason in report.reasons if reason.is_ongoing and can_stop_requests(reason))
    return any(get_owner(reason) is Owner.PLATFORM for reason in failures)
