"""Pages that explain the findings."""

from http import HTTPStatus

import msgspec
from flask import abort, url_for

from advisor.diagnosis.findings import RULES
from advisor.report.document_model import Bullets, Headline, Paragraph, Section, Span, Table
from advisor.service.state.service_state import Service
from advisor.service.web.page_layout import View


def make_list_view(_service: Service) -> View:
    """Return the list of findings."""
    headline = Headline("Findings", blocks=[Paragraph("All findings of the advisor, with their meaning.")])
    rows = [
        (Span(rule.code.value, "code", href=url_for("pages.finding", code=rule.code.value)), rule.title)
        for rule in RULES
    ]
    section = Section("All findings", [Table("All findings", ("code", "meaning"), rows)], "all")
    data = [{"code": rule.code.value, "title": rule.title} for rule in RULES]
    return View(title="Findings", headline=headline, sections=[section], data=data)


def make_view(service: Service, code: str) -> View:
    """Return the page of one finding."""
    rule = next((rule for rule in RULES if rule.code.value == code), None)
    if rule is None:
        abort(HTTPStatus.NOT_FOUND, f"unknown finding {code!r}; the page Findings lists all")
    page, thresholds = rule.page, service.options().thresholds
    headline = Headline(Span(code, "code"), blocks=[Paragraph(f"{rule.title}. {page.meaning}")])
    limits = [Span(f"thresholds.{name} = {getattr(thresholds, name):g}", "code") for name in page.thresholds]
    sections = [
        Section("What to do", [Paragraph(page.what_to_do)], "do"),
        Section("What not to do", [Paragraph(page.what_not_to_do)], "avoid"),
        Section("Condition", [Paragraph(page.condition), Bullets(limits)], "when"),
        Section("What would disprove it", [Paragraph(page.refuted_by)], "refuted"),
        Section("Evidence", [Paragraph(page.rests_on)], "rests"),
    ]
    return View(title=code, headline=headline, sections=sections, data=msgspec.to_builtins(page))
