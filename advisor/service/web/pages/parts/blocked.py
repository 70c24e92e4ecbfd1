"""Blocked Ray objects by namespace, as they stand beside the platform's state."""

from collections import Counter
from typing import Final

from flask import url_for

from advisor.model.reason import Owner
from advisor.model.results.fleet import FleetVerdict
from advisor.report.document_model import Block, Paragraph, Row, Span, Table

_MAX_NAMESPACES: Final = 3
_MAX_ROWS: Final = 10
_OWNERS: Final = {Owner.PLATFORM: "platform", Owner.WORKLOAD: "the namespace's team"}


def link_blocked(operator: str, verdict: FleetVerdict) -> Span:
    """Build a link such as ``5 blocked: 3 in team-a, 2 in team-b``; empty if nothing is blocked."""
    counts = Counter[str]()
    for group in verdict.blocked:
        counts[group.namespace] += group.count
    parts = [f"{count:,} in {namespace}" for namespace, count in counts.most_common(_MAX_NAMESPACES)]
    if (rest := len(counts) - len(parts)) > 0:
        parts.append(f"others in {rest:,} more")
    return Span(f"blocked: {', '.join(parts)}", href=url_for("pages.objects", operator=operator)) if parts else Span("")


def list_blocked(operator: str, verdict: FleetVerdict) -> list[Block]:
    """Build the table of blocked objects by namespace and reason."""
    rows: list[Row] = [
        (
            Span(group.namespace, "name", href=url_for("pages.objects", operator=operator, namespace=group.namespace)),
            f"{group.count:,}",
            Span(group.reason.value, "code"),
            _OWNERS[group.owner],
        )
        for group in verdict.blocked[:_MAX_ROWS]
    ]
    more = Span("All blocked objects", href=url_for("pages.objects", operator=operator))
    table = Table("Blocked objects", ("namespace", "objects", "reason", "owner"), rows, (1,))
    return [table, Paragraph(more if verdict.blocked[_MAX_ROWS:] else "")]
