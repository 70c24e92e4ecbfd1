"""The kinds of objects that the ledger needs. The watcher, the live command and recordings all give it these."""

from typing import Final

from advisor.model.reason import OPERATOR_KIND

SUBMITTER_KIND: Final = "Job"
"""Only the Job of a RayJob's submitter shows when that submitter has ended, and so when KubeRay's deadline began."""
FAMILY_KINDS: Final = ("RayService", "RayJob", "RayCluster", "Pod", SUBMITTER_KIND)
"""The objects that KubeRay serves or creates, each owner before what it owns."""
LEDGER_KINDS: Final = frozenset({*FAMILY_KINDS, OPERATOR_KIND})
"""With the operator's own Pods, which tell an operator that is down from one whose metrics are out of reach."""
REQUIRED_KINDS: Final = frozenset({"RayCluster", "Pod"})
"""Until both are listed, any object would seem to wait for the one that the operator has long made for it."""
