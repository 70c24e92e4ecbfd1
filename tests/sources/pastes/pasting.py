"""Example pastes, and reading a text as a paste."""

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from advisor.sources.pastes.reader import PasteReader


class Example(NamedTuple):
    text: str
    kind: str
    subject: str = ""
    quote: str = ""


def _read_examples():
    """Parse examples.txt, where an arrow stands for a tab.

    Each example begins with `=== name | kind | first object | part of the message`.
    """
    for part in Path(__file__).with_name("examples.txt").read_text(encoding="utf-8").split("=== ")[1:]:
        heading, _, text = part.partition("\n")
        name, *expected = heading.split(" | ")
        yield name, Example(text.replace("⇥", "\t"), *expected)


EXAMPLES = dict(_read_examples())


def read(*texts):
    reader = PasteReader()
    with TemporaryDirectory() as folder:
        for number, text in enumerate(texts):
            path = Path(folder) / f"paste-{number}.txt"
            path.write_bytes(text.encode("utf-8", "replace"))
            reader.read(path)
    return reader.finish()


def list_kinds(*texts):
    return [reason.kind for reason in read(*texts).reasons]
