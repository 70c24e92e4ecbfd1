"""Exclude the sidecar's own controllers from the PromQL of rules and dashboards.

They export the same metrics as KubeRay's controllers. One recording rule lists them; without that rule, a query still
works and excludes nothing.
"""

import re
from typing import Final

EMBEDDED_RECORD: Final = "instance:kuberay_advisor_embedded_controller:info"
_SELECTOR: Final = r"\b(?:workqueue|controller_runtime)_\w+\{[^{}]*\}"
_VECTOR: Final = re.compile(rf"\w+\({_SELECTOR}\[[^\]]+\]\)|{_SELECTOR}")


def exclude_embedded(expr: str, matchers: str = "") -> str:
    """Exclude embedded controllers from each controller metric; the matchers narrow the recorded series."""
    embedded = f"{EMBEDDED_RECORD}{{{matchers}}}" if matchers else EMBEDDED_RECORD

    def exclude(match: re.Match[str]) -> str:
        rest = f"{match[0]} unless on (cluster, controller) {embedded}"
        return rest if expr[: match.start()].endswith("(") and expr[match.end() :].startswith(")") else f"({rest})"

    return _VECTOR.sub(exclude, expr)
