"""The runbook of an alert, to which its link leads. ``make rules`` writes the texts into runbooks.json."""

from functools import cache
from http import HTTPStatus
from importlib.resources import files

import msgspec
from flask import abort, url_for

from advisor.model.finding import FindingCode
from advisor.report.document_model import Bullets, Headline, Paragraph, Section, Span
from advisor.service.state.service_state import Service
from advisor.service.web.page_layout import View


class _Runbook(msgspec.Struct, frozen=True):
    summary: str
    steps: str
    findings: tuple[FindingCode, ...]


@cache
def _read_runbooks() -> dict[str, _Runbook]:
    text = files("advisor.service.web.pages.parts").joinpath("runbooks.json").read_bytes()
    return msgspec.json.decode(text, type=dict[str, _Runbook])


def make_view(_service: Service, alert: str) -> View:
    """Return the page of one alert."""
    runbook = _read_runbooks().get(alert)
    if runbook is None:
        abort(HTTPStatus.NOT_FOUND, f"unknown alert {alert!r}; `kuberay-advisor docs alerts` lists all")
    links = [Span("The operators, with their incidents and recommendations", href=url_for("pages.fleet"))]
    links += [Span(f"The finding {code}", href=url_for("pages.finding", code=code.value)) for code in runbook.findings]
    sections = [
        Section("What to check", [Paragraph(runbook.steps)], "check"),
        Section("See also", [Bullets(links)], "see"),
    ]
    headline = Headline(Span(alert, "code"), blocks=[Paragraph(runbook.summary)])
    return View(title=alert, headline=headline, sections=sections, data=msgspec.to_builtins(runbook))
