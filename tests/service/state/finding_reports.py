"""Reports that lead with a given finding."""

import msgspec

from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from tests.analysis.report_examples import make_example


def finding(code: FindingCode, severity: Severity = Severity.CRITICAL, *, refuses: bool = False) -> Report:
    """A report with one ongoing finding."""
    report = make_example(code=code, severity=severity, refuses=refuses)
    state = msgspec.structs.replace(report.state, is_ongoing=True, until=None)
    ongoing = msgspec.structs.replace(report.findings[0], until=None)
    return msgspec.structs.replace(report, findings=(ongoing,), state=state)


def saturated() -> Report:
    return finding(FindingCode.WORKERS_SATURATED)
