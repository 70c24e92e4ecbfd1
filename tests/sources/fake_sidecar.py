"""Serves the files of a recording on loopback, as a watcher does."""

import gzip
from pathlib import Path
from typing import Final

import msgspec

from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.openmetrics_writer import series_lines
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.recordings.sidecar import JSON_LINES, JSON_OBJECT
from fakes.http.servers import EXAMPLE, Behaviour, Handler, Server, send

OM: Final = "application/openmetrics-text; version=1.0.0"
KINDS: Final = {"metrics.om": OM, "log.jsonl": JSON_LINES, "objects.jsonl": JSON_LINES, "setup.json": JSON_OBJECT}


def files(folder: Path = EXAMPLE) -> dict[str, bytes]:
    """Convert a recording to the files that a sidecar would serve."""
    recording = RecordingSource(folder)
    series = recording.series(SELECTION)
    lines = "".join(f"{line}\n" for line in series_lines(series))
    return {
        "metrics.om": lines.encode(),
        "log.jsonl": b"".join(msgspec.json.encode(record) + b"\n" for record in recording.log()),
        "objects.jsonl": b"".join(msgspec.json.encode(change) + b"\n" for change in recording.changes()),
        "setup.json": msgspec.json.encode(recording.setup()),
    }


def serve_files(held: dict[str, bytes], prefix: str = "") -> Behaviour:
    """Serve these files like a sidecar; other paths give 404."""

    def behave(handler: Handler) -> None:
        name = handler.path.removeprefix(f"{prefix}/v1/recording/")
        if name not in held:
            send(handler, b"Not Found\n", status=404)
            return
        packed = gzip.compress(held[name]) if "gzip" in handler.headers.get("Accept-Encoding", "") else held[name]
        send(handler, packed, kind=KINDS[name], Content_Encoding="gzip")

    return behave


def root(server: Server) -> str:
    """Return the server's address without a path."""
    return server.url.removesuffix("/metrics")
