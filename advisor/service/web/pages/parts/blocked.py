"""Blocked Ray objects by namespace, as they stand beside the platform's state."""

from collections import Counter
from typing import Final

from flask import url_for

from advisor.model.formatting import capitalise
from advisor.model.reason import Owner
from advisor.model.results.fleet import FleetVerdict
from advisor.reasons.kinds import PAGES
from advisor.report.document_model import Row, Span
from advisor.service.web.pages.components import link_team

_MAX_NAMESPACES: Final = 3


def link_blocked(operator: str, verdict: FleetVerdict) -> Span:
    """Build a link such as ``5 blocked: 3 in team-a, 2 in team-b``; empty if nothing is blocked."""
    counts = Counter[str]()
    for group in verdict.blocked:
        counts[group.namespace] += group.count
    parts = [f"{count:,} in {namespace}" for namespace, count in counts.most_common(_MAX_NAMESPACES)]
    if (rest := len(counts) - len(parts)) > 0:
        parts.append(f"others in {rest:,} more")
    return Span(f"blocked: {', '.join(parts)}", href=url_for("pages.objects", operator=operator)) if parts else Span("")


def list_blocked_rows(operator: str, verdict: FleetVerdict) -> list[Row]:
    """Return namespace, count and reason of each group of blocked objects."""
    return [
        (
            link_team(operator, group.namespace),
            Span(
                f"{group.count:,} blocked",
                "word",
                href=url_for("pages.objects", operator=operator, namespace=group.namespace),
            ),
            capitalise(PAGES[group.reason].meaning) + (" (for the platform)" if group.owner is Owner.PLATFORM else ""),
        )
        for group in verdict.blocked
    ]
