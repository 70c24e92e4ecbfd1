"""Texts with secrets in them, for property tests."""

import json
import re
import string
from pathlib import Path
from random import Random
from typing import Final, NamedTuple

_LINES: Final = (Path(__file__).parent / "forms.txt").read_text().splitlines()
FORMS: Final = tuple(line for line in _LINES if line and not line.startswith("# "))
_KEPT: Final = re.compile(r"<<(.*?)>>(?!>)", re.DOTALL)
MARK: Final = "Zq9"
"""Begins and ends each part of a secret, so that a remainder is found, too."""


class Planted(NamedTuple):
    text: str
    kept: list[str]


def plant(form: str, random: Random) -> Planted:
    """Fill a line of forms.txt with new secrets."""

    def make_secret(place: re.Match[str]) -> str:
        letters = "".join(random.choices(string.ascii_letters + string.digits, k=random.randint(10, 40)))
        middle = "".join(random.choices("!#$%&*+-./@^_~", k=3)) if place[1] == "P" else ""
        return f"{MARK}{middle}{letters}{MARK}"

    form = form.replace("\\N", "\n").replace("\\T", "\t").replace("\\E", "\x1b")
    return Planted(re.sub(r"<([SP])>", make_secret, _KEPT.sub(r"\1", form)), _KEPT.findall(form))


def escape(text: str) -> str:
    """Return a log line with the text in one of its fields."""
    return json.dumps({"level": "error", "error": text, "after": "stays"}, separators=(",", ":"))
