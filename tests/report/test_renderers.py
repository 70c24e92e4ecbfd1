from io import StringIO

import pytest
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from advisor.report import document_model as model
from advisor.report.document_model import Bullets, Chart, Code, Paragraph, Section, Span, Table, View
from advisor.report.renderers import render_document
from advisor.report.rendering.text_renderer import print_document
from tests.report.hostile import TEXT
from tests.report.markup import ALLOWED, OWN_HTML, Document, tokens

FORMS = ("text", "markdown", "html")
COMMAND = "kubectl describe pod " + "long-name-" * 10 + " --namespace team-a"


def make_document(*blocks):
    return model.Document(model.Headline("Answer"), [Section("Part", blocks)])


def fill_document(text):
    """A document with the text in every place that takes text."""
    line = (text, *(part for style in ("strong", "code", "badge", "word") for part in (" ", Span(text, style))))
    blocks = [
        model.Heading(text, text),
        Paragraph(line, detail=text),
        Bullets([line, text]),
        Code(text, "sh", text),
        Table(text, [text, text], [[line, text]]),
        Table(text, [text, text], [[line, text]], is_listed=True),
        model.Card(line, [Paragraph(text)], text),
        model.Fold(line, [Paragraph(text)]),
    ]
    return model.Document(model.Headline(line, "info", text, [text], text), [Section(line, blocks)], text)


@pytest.mark.parametrize("form", FORMS)
def test_control_characters_reach_no_form(form):
    text = render_document(fill_document("a\x1b[2J\x9b\r\x07\u202eb"), form, verbose=True)
    assert all(character.isprintable() or character == "\n" for character in text)


def test_terminal_gets_no_control_sequence_or_markup_from_text():
    console = Console(file=StringIO(), force_terminal=True, color_system="standard", width=200)
    print_document(fill_document("\x1b]8;;x\x07[link=y]z"), console, verbose=True)
    assert "\x1b]" not in console.file.getvalue()
    assert "[link=y]z" in console.file.getvalue()


def test_text_creates_no_markup():
    assert {tag for tag, _ in Document(render_document(fill_document(TEXT), "html")).elements} <= ALLOWED
    for token in tokens(render_document(fill_document(TEXT), "markdown")):
        assert token.type not in ("link_open", "image", "em_open")
        assert not token.type.startswith("html_") or OWN_HTML.fullmatch(token.content)


def test_detail_needs_verbose_in_text_and_is_folded_elsewhere():
    document = make_document(Paragraph("shown"), Paragraph("extra", detail="More"))
    assert "extra" not in render_document(document, "text")
    assert "extra" in render_document(document, "text", verbose=True)
    for form in ("markdown", "html"):
        before, _, folded = render_document(document, form).partition("<summary>More</summary>")
        assert "shown" in before
        assert "extra" in folded.partition("</details>")[0]


@pytest.mark.parametrize("form", FORMS)
def test_section_of_empty_blocks_is_left_out(form):
    empty = [Paragraph(""), Bullets([]), Code(""), Table("T", ["a"], []), Chart(lambda: ""), model.Fold("F", [])]
    sections = [Section("Unseen", empty, "unseen"), Section("Part", [Paragraph("text")])]
    assert "Unseen" not in render_document(model.Document(model.Headline("Answer"), sections), form)


@pytest.mark.parametrize("form", FORMS)
def test_blocks_and_spans_appear_only_in_their_views(form):
    document = make_document(Paragraph(("a", Span("paged", views=View.HTML))), Paragraph("typed", views=View.TEXT))
    text = render_document(document, form)
    assert ("paged" in text, "typed" in text) == (form == "html", form == "text")


@pytest.mark.parametrize("block", [Code(COMMAND, "sh"), Bullets([Span(COMMAND, "command")])])
def test_command_stays_on_one_line(block):
    console = Console(file=StringIO(), force_terminal=True, width=40)
    print_document(make_document(block), console)
    assert COMMAND in Text.from_ansi(console.file.getvalue()).plain
    assert COMMAND in render_document(make_document(block), "text", width=40)


@given(st.lists(st.lists(st.text("ab \u6771", max_size=60), min_size=3, max_size=3), min_size=1), st.integers(20, 80))
def test_table_fits_the_width_and_loses_no_character(rows, width):
    text = render_document(make_document(Table("T", ("x", "y", "z"), rows)), "text", width=width)
    assert max(map(cell_len, text.splitlines())) <= width
    for character in "b\u6771":
        assert text.count(character) == sum(cell.count(character) for row in rows for cell in row)


def test_unknown_form_is_an_error():
    with pytest.raises(KeyError):
        render_document(make_document(), "pdf")
