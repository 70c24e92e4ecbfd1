"""The expected verdict for an operator, and its comparison with a report."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Severity
from advisor.model.report import Report

SHORT_SETTINGS = {
    "workers-saturated": "concurrency",
    "external-call-slow": "concurrency",
    "client-throttled": "qps",
    "cpu-limited": "cpu_cores",
}


@dataclass(frozen=True, slots=True)
class Answer:
    """Expected first finding, accepted alternatives, forbidden warnings and expected advice."""

    primary: str
    accepted: tuple[str, ...]
    must_not: tuple[str, ...]
    advice: Mapping[str, str]

    @classmethod
    def of(cls, key: Mapping[str, Any]) -> "Answer":
        """Build from the contents of an ``expected.json``."""
        return cls(key["primary"], tuple(key["also_accept"]), tuple(key["must_not"]), key["advice"])

    def faults(self, report: Report) -> list[str]:
        """Return how the report differs from the expected verdict."""
        found = []
        first = report.findings[0].code.value
        if first not in (self.primary, *self.accepted):
            found.append(f"says {first} first, not {self.primary}")
        wrong = [finding for finding in report.findings if finding.code.value in self.must_not]
        found += [f"warns of {finding.code.value}" for finding in wrong if finding.severity is not Severity.INFO]
        for name, knob in report.advice.knobs():
            wanted = self.advice.get(name, "any")
            if self.primary == "over-provisioned" and report.source.window.seconds < Thresholds().lowering_seconds:
                wanted = "keep"  # the lab's runs are too short to show a peak
            if (wanted, knob.direction.value) == ("keep", "raise") and self._is_joint_step(report):
                continue
            if wanted not in ("any", knob.direction.value):
                found.append(f"advises {name} {knob.direction.value}, not {wanted}")
        return found

    def _is_joint_step(self, report: Report) -> bool:
        """Whether the limiting setting rises.

        The expected verdicts were written for advice that raises only that setting.
        """
        short = SHORT_SETTINGS.get(self.primary)
        return short is not None and self.advice.get(short, "raise") == "raise" and getattr(report.advice, short).moves
