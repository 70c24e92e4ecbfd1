"""Pages that explain the findings."""

from http import HTTPStatus

import msgspec
from flask import Blueprint, abort, url_for

from advisor.diagnosis.findings import RULES
from advisor.diagnosis.thresholds import Thresholds
from advisor.report.rendering.html_document import Section, wide_table
from advisor.report.rendering.markup import blocks, bullets, element
from advisor.service.state.service_state import Service
from advisor.service.web.page_layout import View, render_view


def register(routes: Blueprint, service: Service) -> None:  # noqa: ARG001 - all pages are registered alike
    """``/findings`` and ``/findings/CODE``."""
    routes.add_url_rule("/findings", "findings", lambda: render_view(_show_findings()))
    routes.add_url_rule("/findings/<code>", "finding", lambda code: render_view(_show_finding(code)))


def _show_findings() -> View:
    header = element(
        "header", element("h1", "Findings"), element("p", "All findings of the advisor, with their meaning.")
    )
    codes = (element("code", rule.code.value) for rule in RULES)
    rows = (
        (element("a", code, href=url_for("pages.finding", code=rule.code.value)), rule.title)
        for code, rule in zip(codes, RULES, strict=True)
    )
    table = wide_table("All findings", ("code", "meaning"), rows)
    data = [{"code": rule.code.value, "title": rule.title} for rule in RULES]
    return View(title="Findings", header=header, sections=[Section("all", "All findings", table)], data=data)


def _show_finding(code: str) -> View:
    rule = next((rule for rule in RULES if rule.code.value == code), None)
    if rule is None:
        abort(HTTPStatus.NOT_FOUND, f"unknown finding {code!r}; the page Findings lists all")
    page, defaults = rule.page, Thresholds()
    header = element("header", element("h1", element("code", code)), element("p", f"{rule.title}. {page.meaning}"))
    limits = [
        element("code", f"thresholds.{threshold} = {getattr(defaults, threshold):g}") for threshold in page.thresholds
    ]
    condition = blocks([element("p", page.condition), bullets(limits) if limits else None])
    sections = [
        Section("do", "What to do", element("p", page.what_to_do)),
        Section("avoid", "What not to do", element("p", page.what_not_to_do)),
        Section("when", "Condition", condition),
        Section("refuted", "What would disprove it", element("p", page.refuted_by)),
        Section("rests", "Evidence", element("p", page.rests_on)),
    ]
    return View(title=code, header=header, sections=sections, data=msgspec.to_builtins(page))
