import pytest

from tests.messages import Mentions


def test_parts_match_in_order_with_any_text_between() -> None:
    assert ["skipped: 3 (a.om),\nthe first is line 7."] == [Mentions("3 ... (a.om) ... line 7")]


@pytest.mark.parametrize("text", ["line 7: 3", "3", "13 line 7", "0.3 line 7", "3,000 line 7", "3 line 70", None])
def test_missing_reordered_or_partial_parts_do_not_match(text: str | None) -> None:
    assert text != Mentions("3 ... line 7")
