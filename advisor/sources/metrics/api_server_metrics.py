"""Recognises the API server's ``/metrics``, whose own queues, client and process must not count as the operator's."""

from collections.abc import Sequence
from typing import Final

from advisor.knowledge.recognition import FIND_OPERATOR
from advisor.signals.samples.server_targets import name_process
from advisor.sources.metrics.exposition_parser import Exposition, Sample

SERVER_ALONE: Final = "these are the metrics of the Kubernetes API server, not of an operator"
SERVER_ALONE_HINT: Final = f"give the operator's metrics as well. {FIND_OPERATOR}"


def is_api_server(samples: Sequence[Sample]) -> bool:
    """Whether a scrape is the API server's alone."""
    has_requests = any(sample.name == "apiserver_request_duration_seconds_count" for sample in samples)
    return has_requests and not any(sample.name.startswith("controller_runtime_") for sample in samples)


def keep_server_series(exposition: Exposition) -> Exposition:
    """Return a scrape of the API server with only its series about requests.

    The instance gets the start time of the process, since several servers may answer at one address.
    """
    started = max(
        (sample.value for sample in exposition.samples if sample.name == "process_start_time_seconds"), default=0
    )
    samples = [
        Sample(
            name,
            tuple((label, name_process(text, started) if label == "instance" else text) for label, text in labels),
            value,
        )
        for name, labels, value in exposition.samples
        if name.startswith("apiserver_")
    ]
    return exposition._replace(samples=samples)
