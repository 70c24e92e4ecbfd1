"""Check the names and numbers in a message without pinning its wording."""

import re


class Mentions:
    """Equal to any text that has the given parts, in this order; `` ... `` separates them.

    ``notes == [Mentions("3 ... line 7")]`` holds for one note that has "3" and then "line 7". A part never matches
    inside a longer word or number: "3" is not found in "13" or "0.3".
    """

    def __init__(self, parts: str) -> None:
        self._parts = parts
        self._pattern = re.compile(".*".join(map(_make_pattern, parts.split(" ... "))), re.DOTALL)

    def __eq__(self, text: object) -> bool:
        return isinstance(text, str) and self._pattern.search(text) is not None

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"Mentions({self._parts!r})"


def _make_pattern(part: str) -> str:
    before = r"(?<!\w)(?<!\d[.,])" if part[0].isalnum() else ""
    after = r"(?!\w|[.,]\d)" if part[-1].isalnum() else ""
    return before + re.escape(part) + after
