"""Page that says what this service is, for readers who got a link."""

from collections import Counter
from typing import Final

from flask import url_for

from advisor.report.document_model import Bullets, Headline, Line, Paragraph, Section, Span
from advisor.service.state.service_state import Service
from advisor.service.web.page_layout import View

_SOURCES: Final = {
    "prometheus": "operators read from a Prometheus",
    "scrape": "operators whose metrics this service scrapes",
    "sidecar": "operators read from a watcher",
}


def make_view(service: Service) -> View:
    """Return the page."""
    text = (
        "This service finds out why KubeRay operators are slow, and which settings would help. It analyses each "
        "operator every few minutes and keeps the reports. It only reads: it changes nothing in a cluster."
    )
    headline = Headline("About this service", blocks=[Paragraph(text)])
    counts = Counter(service.kind(target.name) for target in service.targets())
    origins = [f"{_SOURCES.get(kind, kind)}: {count}" for kind, count in sorted(counts.items())]
    sections = [
        Section("Where to start", [Bullets(_list_pages())], "start"),
        Section("Where the data come from", [Bullets(origins or ["No operator is configured yet."])], "sources"),
    ]
    return View(title="About", headline=headline, sections=sections, data={"sources": counts})


def _list_pages() -> list[Line]:
    rows = (
        ("fleet", "Operators", "which operator has a problem, since when, and what to do"),
        ("objects", "Objects", "what a RayJob, RayService or RayCluster waits for; it also takes a paste"),
        ("findings", "Findings", "what each finding means, and what would disprove it"),
        ("data", "Data", "each source, when it is read next, and what failed"),
        ("compare", "Compare", "two reports side by side, such as before and after a change"),
    )
    return [(Span(title, href=url_for(f"pages.{name}")), f": {text}") for name, title, text in rows]
