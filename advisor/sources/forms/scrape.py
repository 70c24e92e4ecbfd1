"""File form: what ``curl /metrics`` printed, once or several times."""

import re
from dataclasses import replace
from typing import Final

from advisor.signals.samples.series_names import SELECTION
from advisor.sources.forms import paste
from advisor.sources.forms.contents import Contents, InputFile
from advisor.sources.metrics.pasted_metrics import LAST_GC, SavedScrapes, has_sample_times, read_pasted_metrics

_SERIES: Final = re.compile(r"^[> \t]*+(?:# TYPE |[a-z]+_\w++(?:\{.*\})?[ \t\u00a0]+[-+\dN])", re.MULTILINE)
_SELECTION: Final = replace(SELECTION, names=SELECTION.names | {LAST_GC})


def has_series(file: InputFile) -> bool:
    """Whether a line looks like a sample; a plain word and a number do not count, as prose has those too."""
    return _SERIES.search(file.head) is not None


def recognise(file: InputFile) -> bool:
    """Whether the file has samples without times."""
    return has_series(file) and has_sample_times(file.path) is False


def read(file: InputFile) -> Contents:
    """Read the scrapes."""
    scrapes, notes = read_pasted_metrics(file.path, _SELECTION)
    saved = SavedScrapes(file.path.name, scrapes, file.path.stat().st_mtime, notes)
    return Contents(scrapes=(saved,), pastes=(file.path,) if paste.recognise(file) else ())
