"""Responses with pages, exported files, static files, and errors (for the API as RFC 9457)."""

import hashlib
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from http import HTTPStatus
from importlib.resources import files
from typing import Final, NamedTuple
from urllib.parse import quote, urlencode

import msgspec
from flask import Response, abort, current_app, request, url_for

from advisor.model.formatting import capitalise, format_instant
from advisor.report.document_model import Block, Document, Headline, Html, Paragraph, Section, Span
from advisor.report.rendering import html_document
from advisor.report.rendering.html_document import page, served_page, style_text
from advisor.report.rendering.html_renderer import render_block, render_header, render_sections
from advisor.report.rendering.markdown_renderer import render_markdown_page
from advisor.report.rendering.markup import Markup, blocks, element
from advisor.report.report_wording import format_utc
from advisor.service.store.errors import StoreReadError
from advisor.service.web.navigation import render_menu, render_navigation

_TYPES: Final = {"css": "text/css; charset=utf-8", "js": "text/javascript; charset=utf-8", "svg": "image/svg+xml"}
_SHEET: Final = "style.css"
_SOURCES: Final = {
    _SHEET: "",
    "live.js": "live.js",
    "charts.js": "charts.js",
    "uPlot.iife.min.js": "vendor/uplot/uPlot.iife.min.js",
    "uPlot.min.css": "vendor/uplot/uPlot.min.css",
    "favicon.svg": "favicon.svg",
}
"""Served files by name, with their path in ``static``; the style sheet is combined."""


class Asset(NamedTuple):
    """A static file with its content type and digest."""

    text: str
    content_type: str
    digest: str


@cache
def find_asset(name: str) -> Asset | None:
    """Return a static file by name, None if unknown."""
    source = _SOURCES.get(name)
    if source is None:
        return None
    text = _read(source) if source else read_style_sheet()
    return Asset(text, _TYPES[name.rpartition(".")[2]], hashlib.sha256(text.encode()).hexdigest()[:12])


@cache
def read_style_sheet() -> str:
    """Return the combined style sheet of all pages."""
    return style_text(("style.css", "whatif.css", "comparison.css")) + _read("web.css")


def _read(name: str) -> str:
    return files("advisor.service.web").joinpath("static", name).read_text(encoding="utf-8")


@dataclass(frozen=True, slots=True, kw_only=True)
class View:
    """One page: a document with at least one section, and the blocks `above` its headline.

    `data` is the page's data for export, or a function that computes it; None for no export. `operator` selects the
    navigation. While a page shows progress, it is reloaded every `refresh_seconds`.
    """

    title: str
    headline: Headline
    sections: Sequence[Section]
    above: Sequence[Block] = ()
    data: object = field(default=None, compare=False)
    operator: str = ""
    skip: str = "Skip to the content"
    status: HTTPStatus = HTTPStatus.OK
    refresh_seconds: int = 0

    @property
    def classes(self) -> dict[str, str]:
        """The classes of its sections, by their id."""
        return {section.name: section.style for section in self.sections}


def make_time_span(unix_seconds: float, href: str = "") -> Span:
    """Format a time as UTC; scripts convert it to the browser's time zone."""
    return Span(f"{format_utc(unix_seconds)} UTC", href=href, instant=format_instant(unix_seconds))


def make_minute_span(unix_seconds: float, href: str = "") -> Span:
    """Format a time as `make_time_span` does, but without year and seconds."""
    return Span(f"{format_utc(unix_seconds, '%d %b %H:%M')} UTC", href=href, instant=format_instant(unix_seconds))


HTML_TYPE: Final = "text/html; charset=utf-8"
HEALTH_ISSUES: Final = "kuberay-advisor-health-issues"
"""Key in `app.extensions` of the function that returns current problems."""
DEMO: Final = "kuberay-advisor-demo"
"""Key in `app.extensions` of the function that says what a demo is playing."""
IS_OUTDATED: Final = "kuberay-advisor-is-outdated"
"""Key in `app.extensions` of the function that says whether an operator's last report is out of date."""
OPERATORS: Final = "kuberay-advisor-operators"
"""Key in `app.extensions` of the function that returns the names of all operators."""
PROBLEM_TYPE: Final = "application/problem+json"
_API: Final = "/api/"
_EXPORT: Final = "export"
"""Query parameter that selects a file format."""

_SHEETS: Final = ("uPlot.min.css", "style.css")
_SCRIPTS: Final = ("uPlot.iife.min.js", "charts.js", "live.js")
_REFRESH_SECONDS: Final = 30
"""Interval at which the script looks for changes."""
_NAV_ELEMENT: Final = re.compile(r"<nav\b.*?</nav>", re.DOTALL)
_FORM_ELEMENT: Final = re.compile(r"<form\b.*?</form>", re.DOTALL)


def render_view(view: View) -> Response:
    """Create the response for a page, as HTML or exported file."""
    form = request.args.get(_EXPORT)
    if form is not None and view.data is not None:
        response = _export(view, form)
    else:
        response = Response(_render_page(view), status=view.status, content_type=HTML_TYPE)
    if view.status is HTTPStatus.OK:
        response.add_etag()
        response.make_conditional(request)
    return response


def redirect_to(address: str) -> Response:
    """Send the browser on to a page, after a POST."""
    return Response(status=HTTPStatus.SEE_OTHER, headers={"Location": address})


def is_export() -> bool:
    """Return whether the request asks for the page as a file."""
    return _EXPORT in request.args


def _render_parts(view: View) -> tuple[Markup, list[html_document.Section]]:
    """Render what precedes the sections, and the sections."""
    document = Document(view.headline, view.sections)
    above = render_block(*_list_banners(view.operator), *view.above)
    return blocks([above, render_header(document)]), render_sections(document)


def asset_address(name: str) -> str:
    """Return the URL of a static file, which changes with its content."""
    asset = find_asset(name)
    assert asset is not None, name
    return url_for("pages.asset", digest=asset.digest, name=name)


def _render_page(view: View) -> str:
    operators = _list_operators()
    head = [element("link", rel="stylesheet", href=asset_address(name)) for name in _SHEETS]
    head.append(element("link", rel="icon", type="image/svg+xml", href=asset_address("favicon.svg")))
    head += [element("script", src=asset_address(name), defer="") for name in _SCRIPTS]
    if view.refresh_seconds:
        refresh = element("meta", http_equiv="refresh", content=f"{view.refresh_seconds}")
        head.append(element("noscript", refresh))
    if view.status is HTTPStatus.OK and request.method == "GET":
        # The script updates the page in place, and keeps opened details open.
        content = f"{view.refresh_seconds or _REFRESH_SECONDS}"
        goes_on = "" if view.refresh_seconds else None
        outdated = "" if _are_outdated([view.operator] if view.operator else operators) else None
        head.append(
            element("meta", name="advisor-refresh", content=content, data_goes_on=goes_on, data_outdated=outdated)
        )
    return served_page(
        _title(view),
        *_render_parts(view),
        skip=view.skip,
        head=head,
        navigation=render_navigation(view.operator, operators),
        classes=view.classes,
        below=_render_footer(view),
    )


def _are_outdated(operators: Sequence[str]) -> bool:
    """Whether the reports of all operators of a page are out of date, so that the page must not call itself live."""
    try:
        return bool(operators) and all(map(current_app.extensions[IS_OUTDATED], operators))
    except StoreReadError:
        return True


def _list_warnings() -> list[str]:
    """Return the problems that affect all pages."""
    list_issues = current_app.extensions.get(HEALTH_ISSUES, tuple)
    return [f"{issue.text}." for issue in list_issues() if issue.is_grave]


def _list_banners(operator: str) -> Iterator[Block]:
    """Yield what is above every page: that it is a demo, and the warnings."""
    if describe := current_app.extensions.get(DEMO):
        yield Paragraph((Span("Demo", "strong"), f" with simulated operators. {describe(operator)}"), style="demo")
    yield from (Paragraph(warning, style="stale", role="alert") for warning in _list_warnings())


def _list_operators() -> Sequence[str]:
    try:
        operators: Sequence[str] = current_app.extensions.get(OPERATORS, tuple)()
    except StoreReadError:  # the page about this error has a navigation too
        return ()
    return operators


def make_export_menu() -> Html:
    """Build the menu that offers the requested page as a file."""
    return Html(element("nav", render_menu("Export", _list_export_links(), "boxed"), aria_label="Export"))


def _list_export_links() -> list[Markup]:
    return [element("a", form.title, href=_address(name), rel="nofollow") for name, form in _FORMS.items()]


def render_select(label: str, name: str, options: Mapping[str, str], chosen: str) -> Markup:
    """Render a labelled choice; `options` has the text of each value."""
    items = (
        element("option", text, value=value, selected="" if value == chosen else None)
        for value, text in options.items()
    )
    return element("label", label, element("select", blocks(items), name=name))


def _render_footer(view: View) -> Markup:
    zone = element("span", "Times are UTC.", class_="zone")
    note = element("p", zone, " Made by kuberay-advisor, which changed nothing.")
    if view.data is None:
        return note
    links = _list_export_links()
    return blocks(
        [element("nav", "This page as a file:", *links, class_="exports", aria_label="This page as a file"), note]
    )


def _address(form: str = "") -> str:
    """Return the page's own URL, optionally as a file."""
    arguments = [(name, value) for name, value in request.args.items(multi=True) if name != _EXPORT]
    wanted = [*arguments, (_EXPORT, form)] if form else arguments
    # Operator names in the path may hold any character.
    return f"{quote(request.root_path.rstrip('/') + request.path)}{f'?{urlencode(wanted)}' if wanted else ''}"


def _export(view: View, name: str) -> Response:
    form = _FORMS.get(name)
    if form is None:
        abort(HTTPStatus.BAD_REQUEST, f"{_EXPORT} must be one of {', '.join(_FORMS)}, not {name!r}")
    response = Response(form.write(view), status=view.status, content_type=form.content_type)
    response.headers["Content-Disposition"] = f'attachment; filename="{_file_name(view)}.{form.ending}"'
    return response


def _get_absolute_url() -> str:
    return f"{request.host_url.rstrip('/')}{_address()}"


def _html(view: View) -> str:
    origin = element("p", "From ", element("a", _get_absolute_url(), href=_get_absolute_url()), class_="source")
    header, sections = _render_parts(view)
    header = blocks([origin, Markup(_NAV_ELEMENT.sub("", header))])
    text = page(_title(view), header, sections, skip=view.skip, style=read_style_sheet(), classes=view.classes)
    # Controls need the server. Escaped text holds neither "<" nor quotation marks, so only real markup matches.
    return _FORM_ELEMENT.sub("", text).replace(' href="/', f' href="{request.host_url}')


def _markdown(view: View) -> str:
    document, root = Document(view.headline, view.sections), request.host_url.rstrip("/")
    above = [*_list_banners(view.operator), *view.above]
    return f"{render_markdown_page(document, above, root)}\nFrom <{_get_absolute_url()}>\n"


def _json(view: View) -> bytes:
    data = view.data() if callable(view.data) else view.data
    return msgspec.json.encode(
        {"page": _get_absolute_url(), "title": view.title, "warnings": _list_warnings(), "data": data}
    )


def _title(view: View) -> str:
    return f"{view.title} - kuberay-advisor"


def _file_name(view: View) -> str:
    """Return the page's title as a portable file name."""
    kept = "".join(character if character.isascii() and character.isalnum() else "-" for character in view.title)
    return "-".join(part for part in kept.split("-") if part)[:80] or "page"


class _Form(NamedTuple):
    """One file format."""

    title: str
    content_type: str
    ending: str
    write: Callable[[View], str | bytes]


_FORMS: Final = {
    "html": _Form("HTML", HTML_TYPE, "html", _html),
    "markdown": _Form("Markdown", "text/markdown; charset=utf-8", "md", _markdown),
    "json": _Form("JSON", "application/json", "json", _json),
}


def make_error_response(status: HTTPStatus, detail: str) -> Response:
    """Create an error response in the format of the requested path.

    `detail` says what is wrong and what to do, without capital letter and full stop.
    """
    if request.path.startswith(_API) or request.path == "/mcp":
        body = {"type": "about:blank", "title": status.phrase, "status": int(status), "detail": detail}
        return Response(msgspec.json.encode(body), status=status, content_type=PROBLEM_TYPE)
    sentence = f"{capitalise(detail)}."
    section = Section("What is wrong", [Paragraph(sentence)], "detail")
    return render_view(View(title=status.phrase, headline=Headline(status.phrase), sections=[section], status=status))
