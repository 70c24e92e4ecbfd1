"""File form: kubectl's output and lines of the operator's log, amid any other text."""

import re
from typing import Final

from advisor.sources.forms.contents import Contents, InputFile

_OUTPUT: Final = re.compile(
    r'^[> \t]*+(?:NAME(?:SPACE)? +[A-Z]|LAST SEEN |Events:|apiVersion:|Namespace: |\{"level":|[IWEF]\d{4} \d\d:)'
    r"|Z\s+ERROR\s",
    re.MULTILINE,
)


def recognise(file: InputFile) -> bool:
    """Whether the file has a header of kubectl or a line of a log."""
    return _OUTPUT.search(file.head) is not None


def read(file: InputFile) -> Contents:
    """Return the paste, which is read together with the others when it is analysed."""
    return Contents(pastes=(file.path,))
