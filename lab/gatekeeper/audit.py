"""Counts the Pods that skipped the policies. The API server's counters name no resource, but its audit log does."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from lab.control_plane import ControlPlane
from lab.shift.inputs import read_lines

AUDIT_LOG: Final = "audit.jsonl"
_FAILED_OPEN: Final = "failed-open.validating.webhook.admission.k8s.io/"
_CREATED: Final = 201
_POLICY: Final = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "Metadata", "verbs": ["create"], "resources": [{"group": "", "resources": ["pods"]}]}],
}


class AuditedControlPlane(ControlPlane):
    """A control plane that logs each creation of a Pod."""

    def _api_server(self) -> Sequence[str]:
        policy = self._folder / "audit-policy.json"
        policy.write_text(json.dumps(_POLICY), encoding="utf-8")
        return (*super()._api_server(), f"--audit-policy-file={policy}", f"--audit-log-path={self._folder / AUDIT_LOG}")


class PodCounts(NamedTuple):
    """The Pods that were stored, and those of them for which a validating webhook failed open."""

    created: int
    unchecked: int


def count_pods(log: Path, namespace: str) -> PodCounts:
    created = unchecked = 0
    for event in map(json.loads, read_lines(log)):
        if event["objectRef"]["namespace"] == namespace and event["responseStatus"]["code"] == _CREATED:
            created += 1
            unchecked += any(key.startswith(_FAILED_OPEN) for key in event.get("annotations", ()))
    return PodCounts(created, unchecked)
