import pytest

from advisor.report.rendering.markup import Markup, blocks, element, number, printable


def test_text_and_attributes_are_escaped() -> None:
    assert element("p", "<b>&", title="\"'>") == '<p title="&quot;&#x27;&gt;">&lt;b&gt;&amp;</p>'


def test_markup_is_not_escaped_again() -> None:
    assert element("p", element("b", "x"), None, " y") == "<p><b>x</b> y</p>"


def test_attribute_names_are_translated_and_none_is_omitted() -> None:
    assert (
        element("line", class_="a", aria_hidden="true", x1=1.25, title=None)
        == '<line class="a" aria-hidden="true" x1="1.2"/>'
    )
    assert element("meta", charset="utf-8") == '<meta charset="utf-8">'


def test_blocks_skip_empty_parts() -> None:
    assert blocks([Markup("<a>"), None, "", "<"]) == "<a>\n&lt;"


@pytest.mark.parametrize(
    ("value", "text"), [(0, "0"), (-0.01, "0"), (1.04, "1"), (1.05, "1.1"), (-2.46, "-2.5"), (1e6, "1000000")]
)
def test_numbers_have_one_decimal_at_most(value: float, text: str) -> None:
    assert number(value) == text


@pytest.mark.parametrize("character", ["\x00", "\x1b", "\x9b", "\u202e", "\u2066", "\ud800"])
def test_control_and_bidi_characters_are_replaced(character: str) -> None:
    assert printable(f"a{character}\nb") == "a\ufffd\nb"
