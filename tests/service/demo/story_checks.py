"""What must hold at the end of the demo's story, whether the demo runs or is replayed."""

from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report


def check_stuck_clusters_lead(report: Report) -> None:
    """The closing chapter leads with its reason, while earlier faults are over."""
    assert (report.reasons[0].kind, report.state.is_ongoing) == ("quota-exceeded", True)
    # Only a problem gets an end. Information, such as harmless conflicts during an earlier load, has none.
    problems = [finding for finding in report.findings if finding.severity is not Severity.INFO]
    assert [finding.code for finding in problems if finding.until is None] == [FindingCode.ERROR_RETRIES]
    assert FindingCode.API_SERVER_SLOW in {episode.findings[0].code for episode in report.episodes}
    assert report.source.window.seconds > 300.0
