"""What the operator's log shows about a RayJob that it fails at a deadline.

The lines are those of ray-project/kuberay, ray-operator/controllers/ray/rayjob_controller.go. A paste may lack any
line, so only the lines that it has count.
"""

from typing import Any

from advisor.knowledge.deadlines import ACTIVE_DEADLINE, SUBMITTER_DEADLINE, SUBMITTER_TIMEOUT_SECONDS
from advisor.reasons.endings.evidence import FINAL_RESULTS, Ending
from advisor.sources.logs.operator_log import as_text
from advisor.sources.text.log_time import LogClock, parse_delay


def read_logged_ending(fields: dict[str, Any]) -> Ending | None:
    """Return what the line that fails a RayJob shows; None for any other line."""
    if "SubmitterFinishedTime" in fields:
        overdue_seconds = _measure_overdue(fields, "SubmitterFinishedTime", SUBMITTER_TIMEOUT_SECONDS)
        return Ending(SUBMITTER_DEADLINE, overdue_seconds, has_ended_in_time=True)
    if (allowed_seconds := parse_delay(fields.get("ActiveDeadlineSeconds"))) is not None:
        return Ending(ACTIVE_DEADLINE, _measure_overdue(fields, "StartTime", allowed_seconds))
    return None


def add_earlier_status(ending: Ending, fields: dict[str, Any]) -> Ending:
    """Add what a later line of the same reconcile shows: the status that the failure replaces."""
    if fields.get("old JobDeploymentStatus", "Running") != "Running":
        return ending._replace(has_ended_in_time=False)  # it was never submitted
    if result := FINAL_RESULTS.get(as_text(fields.get("old JobStatus"))):
        return ending._replace(result=result, result_quote=f"old JobStatus: {result.name}")
    return ending


def _measure_overdue(fields: dict[str, Any], start_field: str, allowed_seconds: float) -> float | None:
    logged_at, started_at = _parse_time(fields.get("ts")), _parse_time(fields.get(start_field))
    return logged_at - started_at - allowed_seconds if logged_at and started_at else None


def _parse_time(stamp: object) -> float | None:
    """Parse a time as zap encodes it, or as Go prints it: "2027-01-02 07:14:37 +0000 UTC"."""
    if isinstance(stamp, str) and stamp.count(" ") == 3:
        day, clock, zone, _ = stamp.split(" ")
        stamp = f"{day}T{clock}{zone}"
    try:
        return LogClock().seconds(stamp)
    except (ValueError, OverflowError):
        return None
