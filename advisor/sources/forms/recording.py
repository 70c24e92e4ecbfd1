"""File form: samples with times, as a recording's folder or archive, OpenMetrics, or the export of a store."""

import re
import tarfile
import zipfile
from typing import Final

from advisor.sources.forms import scrape
from advisor.sources.forms.contents import Contents, InputFile
from advisor.sources.metrics.pasted_metrics import has_sample_times

_EXPORT: Final = re.compile(
    r'\s*(?:\{__name__=|[{\[].*?"__name__"\s*:|"?time"?,[^\n]*\w_\w)', re.IGNORECASE | re.DOTALL
)
"""The beginning of promtool's dump, of an answer of Prometheus's API, and of Grafana's CSV."""


def recognise(file: InputFile) -> bool:
    """Whether it is a folder with metrics, an archive, or a file of samples with times."""
    path = file.path
    if not path.is_file():
        return any(path.glob("metrics.om*"))
    if scrape.has_series(file) and has_sample_times(path):
        return True
    return bool(_EXPORT.match(file.head)) or (
        "\0" in file.head and (zipfile.is_zipfile(path) or tarfile.is_tarfile(path))
    )


def read(file: InputFile) -> Contents:
    """Return the recording, which is read when it is analysed; samples without times are scrapes."""
    if file.path.is_file() and "\0" not in file.head and has_sample_times(file.path) is False:
        return scrape.read(file)
    return Contents(recordings=(file.path,))
