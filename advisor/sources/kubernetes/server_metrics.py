"""Reads the few series that an analysis needs from the megabytes of the API server's ``/metrics``."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from advisor.signals.samples.series_names import SELECTION, SERIES, Scope
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import KubeError, split_lines
from advisor.sources.metrics.api_server_metrics import keep_server_series
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, UnusableExpositionError

_PATH: Final = "/metrics"
_TIMEOUT_SECONDS: Final = 30.0
"""A server with many CRDs has over 30 MB to gather, and the watcher may have little CPU to read them."""


def _list_patterns() -> Iterator[str]:
    yield "process_start_time_seconds"
    for name, family in SERIES.items():
        if family.scope is Scope.API_SERVER:
            yield name + "".join(f'(?=.*[{{,]{label}="(?:{"|".join(values)})")' for label, values in family.matchers)


_WANTED: Final = re.compile("|".join(_list_patterns()).encode())
"""Skips a line much faster than the parser does."""


def read_server_metrics(client: KubeClient) -> Exposition:
    """Read one API server, or raise a KubeError; each read has a new connection, and so may reach another one."""
    try:
        with client.stream_text(_PATH, "metrics", timeout_seconds=_TIMEOUT_SECONDS) as stream:
            return parse_server_metrics(stream)
    except UnusableExpositionError as error:
        raise KubeError(str(error), where=f"GET {_PATH}") from error


def parse_server_metrics(chunks: Iterable[bytes]) -> Exposition:
    """Return the selected samples; an UnusableExpositionError without any."""
    parser = ExpositionParser(SELECTION, "apiserver")
    for lines in split_lines(chunks):
        for line in filter(_WANTED.match, lines):
            parser.feed(line + b"\n")
    return keep_server_series(parser.finish())
