"""Single scrapes of recorded operators, as ``curl /metrics`` prints them."""

import gzip
import os
import re
from functools import cache
from pathlib import Path
from typing import Final

from advisor.analysis.inputs.file_loading import load_files
from advisor.analysis.inputs.loading import LoadedInput, ignore_progress
from advisor.analysis.pipeline import make_report
from advisor.model.inputs.source_data import Setup
from advisor.model.report import Report
from advisor.sources.forms import FileSpec, open_files
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED

EXAMPLE: Final = ROOT / "advisor" / "examples" / "saturated-one-worker" / "metrics.om.gz"
STARTED: Final = 1795980668.24
"""Unix time at which the example's operator started."""
_FOREIGN: Final = ("container_", "kube_pod", "apiserver_", "up")
_ADDED: Final = re.compile(r'(?:instance|job|namespace|pod)="[^"]*",?')
"""Labels that the scraper adds."""


@cache
def _scrapes(path: Path) -> dict[float, list[str]]:
    found: dict[float, list[str]] = {}
    with gzip.open(path, "rt", encoding="utf-8") as lines:
        for line in lines:
            if not line.startswith(("#", *_FOREIGN)):
                key, value, time = line.rsplit(maxsplit=2)
                plain = _ADDED.sub("", key).replace(",}", "}").replace("{}", "")
                found.setdefault(float(time), []).append(f"{plain} {value}")
    return found


def list_scrape_times(path: Path = EXAMPLE) -> list[float]:
    """Return the times at which the operator was scraped."""
    return sorted(_scrapes(path))


def paste(at: float, path: Path = EXAMPLE) -> str:
    """Return the text of the last scrape at or before ``at``."""
    time = max(scrape_time for scrape_time in list_scrape_times(path) if scrape_time <= at)
    return "".join(f"{line}\n" for line in _scrapes(path)[time])


def save(file: Path, text: str, at: float) -> Path:
    """Write the file and set its modification time to ``at``."""
    file.write_text(text, encoding="utf-8")
    os.utime(file, (at, at))
    return file


def load_saved(*files: Path) -> LoadedInput:
    """Load saved scrapes and logs."""
    with open_files([FileSpec(path) for path in files]) as contents:
        return load_files(contents, Setup(), ignore_progress)


def analyse_files(*files: Path) -> Report:
    """Return the report of saved scrapes and logs."""
    return make_report(load_saved(*files), UNSIMULATED)
