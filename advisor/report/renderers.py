"""The forms of a result, and the renderer of each; only the one that is used is imported."""

from advisor.model.report import Report
from advisor.report.document_model import PIPE_WIDTH, Document

FORMS = ("json", "markdown", "html")
"""Values of ``--output`` except ``text``, which depends on the terminal."""


def render_document(document: Document, form: str, *, verbose: bool = False, width: int = PIPE_WIDTH) -> str:
    """Render a document as ``text``, ``markdown`` or ``html``; ``verbose`` and ``width`` apply to text."""
    if form == "markdown":
        from advisor.report.rendering.markdown_renderer import render_markdown

        return render_markdown(document)
    if form == "html":
        from advisor.report.rendering.html_renderer import render_page

        return render_page(document)
    if form != "text":
        raise KeyError(form)
    from advisor.report.rendering.text_renderer import render_text

    return render_text(document, width=width, verbose=verbose)


def render(report: Report, form: str) -> str:
    """Render a report as ``text`` or in one of the ``FORMS``."""
    from advisor.report.documents.report import make_report_document
    from advisor.report.rendering.json_report import render_json

    return render_json(report) if form == "json" else render_document(make_report_document(report), form)
