"""The one navigation of all pages."""

from collections.abc import Iterable, Sequence
from typing import Final

from flask import request, url_for

from advisor.report.rendering.markup import Markup, blocks, element
from advisor.service.web.request_args import TIME_RANGES

_OPERATOR_TABS: Final = {
    "operator": "Overview",
    "incidents": "Incidents",
    "advisory": "Advisory",
    "queues": "Queues",
}
_OPERATOR_MENU: Final = {
    "objects": "Objects",
    "latest_report": "Report",
    "changes": "Changes",
    "whatif": "What-if",
    "operator_data": "Data of this operator",
}
_COMMON_TABS: Final = {"fleet": "Operators", "incidents": "Incidents", "objects": "Objects"}
_COMMON_MENU: Final = {"compare": "Compare", "findings": "Findings", "data": "Data", "about": "About"}
_PARENTS: Final = {
    "incident": "incidents",
    "object": "objects",
    "report": "latest_report",
    "keys": "queues",
    "priorities": "queues",
    "finding": "findings",
}
"""The entry that is marked for a page which has none of its own."""
_WITH_RANGE: Final = ("operator", "queues")
_MAX_OPERATORS: Final = 12


def render_navigation(operator: str, operators: Sequence[str]) -> Markup:
    """Render the bar of an operator's page, or of a page about all (""); the only operator is always chosen."""
    operator = operator or (operators[0] if len(operators) == 1 else "")
    endpoint = (request.endpoint or "").removeprefix("pages.")
    current = _PARENTS.get(endpoint, endpoint)

    def list_links(titles: dict[str, str], name: str) -> list[Markup]:
        return [render_link(text, _locate(page, name), is_current=page == current) for page, text in titles.items()]

    same_page = current if current in _OPERATOR_TABS | _OPERATOR_MENU else "operator"
    others = (element("a", name, href=_locate(same_page, name)) for name in operators[:_MAX_OPERATORS])
    tabs = list_links(_OPERATOR_TABS if operator else _COMMON_TABS, operator)
    parts = [
        element("a", "kuberay-advisor", href=url_for("pages.fleet"), class_="brand"),
        render_menu(operator or "All operators", [*list_links({"fleet": "All operators"}, ""), *others], "boxed"),
        element("div", blocks(tabs), class_="tabs"),
        render_menu("More", list_links(_OPERATOR_MENU if operator else {}, operator) + list_links(_COMMON_MENU, "")),
    ]
    return element("nav", blocks(parts), class_="bar", aria_label="Pages")


def _locate(page: str, operator: str) -> str:
    """Return the address of an operator's page, with the time range that the reader has chosen."""
    if not operator or page in _COMMON_TABS:
        return url_for(f"pages.{page}", operator=operator or None)
    window = request.args.get("window", "")
    return url_for(
        f"pages.{page}", name=operator, window=window if page in _WITH_RANGE and window in TIME_RANGES else None
    )


def render_link(text: str, address: str, *, is_current: bool) -> Markup:
    """Render a link of a navigation."""
    return element("a", text, href=address, aria_current="page" if is_current else None)


def render_menu(title: str, links: Iterable[Markup], style: str = "") -> Markup:
    """Render links that open below a title, without any script."""
    content = element("summary", title), element("div", blocks(links))
    return element("details", *content, class_=f"menu {style}".strip(), name="menu")


def render_choice(label: str, links: Iterable[Markup]) -> Markup:
    """Render links side by side, of which one is chosen."""
    return element("nav", blocks(links), class_="choice", aria_label=label)
