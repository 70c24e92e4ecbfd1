import pytest

from advisor._legacy.markup_markdown import markup_to_markdown
from advisor.report.rendering.html_document import wide_table
from advisor.report.rendering.markup import Markup, blocks, element


@pytest.mark.parametrize(
    ("markup", "text"),
    [
        (element("p", "one ", element("strong", "two"), " three"), "one **two** three"),
        (element("h2", element("code", "a`b")), "## `` a`b ``"),
        (element("p", "a*b_c|d <x> @me #1"), "a\\*b_c\\|d \\<x> @<!-- -->me #<!-- -->1"),
        (element("a", "there", href="/operators/x (y)"), "[there](http://here/operators/x%20%28y%29)"),
        (element("a", "below", href="#below"), "below"),
        (element("ul", element("li", "a"), element("li", element("code", "b"))), "- a\n- `b`"),
        (element("pre", element("code", "a:\n  - ```\n")), "````\na:\n  - ```\n````"),
        (element("svg", element("path", d="M0 0"), aria_label="a line"), "*a line*"),
        (element("svg", element("title", "Wait"), element("desc", "It rose.")), "*Wait It rose.*"),
        (blocks([element("nav", element("a", "x", href="/")), element("p", "kept")]), "kept"),
        (element("form", element("button", "Go")), ""),
        (element("div", "text beside", element("p", "a block")), "text beside\n\na block"),
        (element("details", element("summary", "More"), element("p", "told")), "#### More\n\ntold"),
    ],
)
def test_elements_convert_to_markdown(markup: Markup, text: str) -> None:
    assert markup_to_markdown(markup, root="http://here").strip() == text


def test_table_converts_with_escaped_bars() -> None:
    table = wide_table("t", ("name", "value"), [[element("code", "a|b"), "1|2"], ["c", None]])
    assert markup_to_markdown(table) == "| name | value |\n| --- | --- |\n| `a\\|b` | 1\\|2 |\n| c |   |\n"


def test_source_url_is_appended() -> None:
    assert markup_to_markdown(element("p", "a"), origin="http://here/x?y=1") == "a\n\nFrom <http://here/x?y=1>\n"
