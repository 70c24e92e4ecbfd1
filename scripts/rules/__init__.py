"""The source of all recording rules and alerts, and of the files and pages made from them."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from advisor.model.finding import FindingCode
from scripts.rules import advisor_alerts, operator_alerts, process_alerts, recording, symptoms
from scripts.rules.model import Alert, Group

RECORDING_GROUPS: Final[tuple[Group, ...]] = recording.GROUPS
ALERT_GROUPS: Final[tuple[Group, ...]] = (
    symptoms.GROUP,
    *operator_alerts.GROUPS,
    *process_alerts.GROUPS,
    *advisor_alerts.GROUPS,
)
ALERTS: Final[Mapping[str, Alert]] = MappingProxyType(
    {rule.name: rule for group in ALERT_GROUPS for rule in group.rules if isinstance(rule, Alert)}
)
"""All alerts by name."""


def alerts_of(code: FindingCode) -> tuple[Alert, ...]:
    """Return the alerts of a finding."""
    return tuple(alert for alert in ALERTS.values() if code in alert.findings)
