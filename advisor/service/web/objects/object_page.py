"""The page of one Ray object, for its owner: what blocks it, its chain, and where its start time went."""

import shlex
from collections.abc import Iterator
from typing import Final

from flask import url_for
from msgspec.structs import replace

from advisor.model.chain import Chain, ChainState
from advisor.model.formatting import format_age
from advisor.report.document_model import Block, Bullets, Code, Headline, Line, Paragraph, Section, Span, Table
from advisor.report.documents.chain import describe_chain, describe_outcome, list_chain_sections
from advisor.report.report_wording import phase_cells
from advisor.service.state.object_index import NO_REASON, ListedObject
from advisor.service.state.service_state import Service
from advisor.service.web.objects.queries import KnownObjects, get_object_address
from advisor.service.web.page_layout import View, make_time_span

_TONES: Final = {
    ChainState.BLOCKED: "critical",
    ChainState.FAILED: "critical",
    ChainState.WAITING: "warning",
    ChainState.UNKNOWN: "unknown",
}
_TITLES: Final = {"cause": "Cause", "chain": "Steps of its start"}
"""Titles for the sections that need none in a terminal, in the order of the page."""


def make_state_badge(chain: Chain, *, is_outdated: bool) -> Span:
    """Return an object's state; one that is out of date has no colour."""
    if is_outdated:
        return Span(f"was {chain.state}", "badge", "unknown")
    return Span(chain.state.value, "badge", _TONES.get(chain.state, "info"))


def make_view(service: Service, key: str) -> View:
    """Return the page of an object, or a choice if several operators have one with this key."""
    known = KnownObjects.read(service)
    found = known.find_or_404(key)
    data = {"objects": known.make_values(found)}
    if len(found) > 1:
        items: list[Line] = [
            (
                Span(f"{row.operator}: {row.keys[0]}", "name", href=get_object_address(row)),
                f" {describe_outcome(row.chain)}",
            )
            for row in found
        ]
        headline = Headline(f"{len(found)} objects match {key}")
        return View(title=key, headline=headline, sections=[Section("Choose", [Bullets(items)], "choose")], data=data)
    (row,) = found
    outdated = known.outdated.get(row.operator)
    badge = make_state_badge(row.chain, is_outdated=outdated is not None)
    operator = Span(row.operator, href=url_for("pages.operator", name=row.operator))
    context = (
        "As of ",
        make_time_span(row.time),
        f", {format_age(service.clock() - row.time)} ago; operator ",
        operator,
    )
    warning = Paragraph(f"Its present state is unknown: {outdated}." if outdated else "", style="notice", role="alert")
    headline = Headline(describe_chain(row.chain), badge.tone, badge.text, [context], blocks=[warning])
    return View(title=key, headline=headline, sections=list(_list_sections(row)), data=data, operator=row.operator)


def list_key_sections(service: Service, operator: str, key: str) -> Iterator[Section]:
    """Yield the chains of an operator's objects that are not ready, and whose own or RayCluster's key this is."""
    namespace, _, name = key.partition("/")
    rows = KnownObjects.read(service).objects.search("", {"namespace": namespace, "operator": operator})
    for number, row in enumerate(row for row in rows if any(own.endswith(f"/{name}") for own in row.keys)):
        about = Paragraph(
            (Span(describe_chain(row.chain), href=get_object_address(row)), " As of ", make_time_span(row.time))
        )
        parts = (block for section in list_chain_sections(row.chain, row.time) for block in section.blocks)
        yield Section(f"Why the {row.chain.kind} is not ready", [about, *parts], f"why-{number + 1}")


def _list_sections(row: ListedObject) -> Iterator[Section]:
    chain = row.chain
    sections = {section.name: section for section in list_chain_sections(chain, row.time)}
    yield from (replace(sections.pop(name), title=title) for name, title in _TITLES.items() if name in sections)
    yield from (replace(section, title=section.title or "Details") for section in sections.values())
    if not chain.start_seconds:
        yield Section("Where its start time went", list(_list_start_blocks(row)), "start")
    command = shlex.join(("kuberay-advisor", "why", f"{row.kind}/{chain.name}", "-n", chain.namespace))
    links = [Span(f"Others in {chain.namespace}", href=url_for("pages.objects", namespace=chain.namespace))]
    if row.reason != NO_REASON:
        links.append(Span("Others with this reason", href=url_for("pages.objects", reason=row.reason)))
    yield Section("More", [Paragraph("For its state right now:"), Code(command, "sh"), Bullets(links)], "more")


def _list_start_blocks(row: ListedObject) -> Iterator[Block]:
    start = row.start
    if start is None:
        yield Paragraph("Not known: the last analysis did not see the start of a RayCluster for it.", style="empty")
        return
    took = format_age(start.seconds)
    outcome = f"was ready after {took}" if start.is_ready else f"is not ready after {took}"
    yield Paragraph(f"RayCluster {start.name} {outcome}.")
    yield Table("Phases of the start", ("phase", "time", "share"), phase_cells(start.phases), numbers=(1, 2))
