"""The expected verdict for an operator, and its comparison with a report.

A key is compared as it is written. Where a key is wrong, correct it and give the reason there (tests/shared/README.md).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from advisor.model.finding import Severity
from advisor.model.report import Report

SUBJECT_SETTINGS: Final = {
    "api-server-slow": "concurrency",
    "client-throttled": "qps",
    "contention": "concurrency",
    "cpu-limited": "cpu_cores",
    "external-call-slow": "concurrency",
    "hot-key": "concurrency",
    "memory-limited": "memory_bytes",
    "over-provisioned": "concurrency",
    "priority-starvation": "concurrency",
    "setting-not-applied": "concurrency",
    "workers-saturated": "concurrency",
}
"""The setting that a case with this finding is about: the one that fixes it, or that it tempts people to change."""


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

    @property
    def leaves_subject_open(self) -> bool:
        """Whether any advice would pass for the setting that the case is about."""
        subject = SUBJECT_SETTINGS.get(self.primary)
        return subject is not None and self.advice.get(subject, "any") == "any"

    def faults(self, report: Report) -> list[str]:
        """Return how the report differs from the expected verdict."""
        found = []
        first = report.findings[0].code.value
        if first not in (self.primary, *self.accepted):
            found.append(f"says {first} first, not {self.primary}")

        for finding in report.findings:
            if finding.code.value in self.must_not and finding.severity is not Severity.INFO:
                found.append(f"warns of {finding.code.value}")

        for name, wanted in self.advice.items():
            advised = getattr(report.advice, name).direction.value
            if wanted not in ("any", advised):
                found.append(f"advises {name} {advised}, not {wanted}")
        return found
