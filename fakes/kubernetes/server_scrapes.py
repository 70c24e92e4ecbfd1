"""The recorded scrapes of a real API server in tests/data/api-server."""

import gzip
import re

from fakes.paths import ROOT

RUNS = ROOT / "tests" / "data" / "api-server"
WEBHOOK = "pods.policy.example.com"


def read_server_scrapes(run: str) -> list[bytes]:
    """Return the text of each scrape of the API server in a run."""
    return re.split(rb"Date: .*\n", gzip.decompress((RUNS / run / "apiserver.txt.gz").read_bytes()))[1:]
