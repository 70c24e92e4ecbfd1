"""File form: a facts file, as YAML or JSON."""

import re
from typing import Final

from advisor.model.inputs.facts import SCHEMA, Facts
from advisor.sources.files.facts import read_facts
from advisor.sources.forms.contents import Contents, InputFile

_FIRST_KEY: Final = re.compile(r"(?:[\s{]|---|#.*|```.*)*+[\"']?(\w+)[\"']?\s*:")
_SCHEMA_LINE: Final = re.compile(rf"^schema:\W*{SCHEMA}", re.MULTILINE)


def recognise(file: InputFile) -> bool:
    """Whether the file begins with a key of facts, or names their schema."""
    first = _FIRST_KEY.match(file.head)
    return first is not None and (first[1] in Facts.__struct_fields__ or bool(_SCHEMA_LINE.search(file.head)))


def read(file: InputFile) -> Contents:
    """Read and check the facts."""
    return Contents(facts=((file.path.name, read_facts(file.path)),))
