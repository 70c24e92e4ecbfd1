"""The sidecar's and the service's metrics for a recording, as timestamped OpenMetrics.

The sidecar's core replays the recording. The service analyses it, or the much quicker shipped example.
"""

import gzip
import re
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec

from advisor.analysis import analyse
from advisor.analysis.fleet import summarise_report
from advisor.model.incident import Incident, Objective
from advisor.model.report import Report
from advisor.report.rendering.json_report import render_json
from advisor.service.record.values import RecordedIncident
from advisor.sidecar.keys.request_meter import RequestMeter
from advisor.sources.kubernetes.kinds import KINDS
from advisor.sources.recordings.recording import RecordingSource
from fakes.prometheus.targets import target, with_target
from fakes.reports import UNSIMULATED, example
from fakes.service.running_service import World
from fakes.service.running_service import target as schedule
from fakes.service.sidecar_history import render_exposition, views

STEP_SECONDS: Final = 2.0
"""The sidecar's scrape interval, the same as in the recordings."""
OPERATOR: Final = "kuberay"
_SIDECAR: Final = target(
    {
        "job": "kuberay-advisor-sidecar",
        "instance": "127.0.0.1:8090",
        "namespace": "kuberay",
        "pod": "kuberay-operator-0",
    }
)
_SERVICE: Final = target({"job": "kuberay-advisor", "instance": "127.0.0.1:8095", "namespace": "advisor"})
_END: Final = "# EOF\n"
_SAMPLE: Final = re.compile(r"^[^#].*$", re.MULTILINE)


def write_history(
    recording: Path, path: Path, report: Report | None = None, incidents: Sequence[Incident] = ()
) -> None:
    """Write the metrics of operator, sidecar and service for `prometheusserver`.

    Args:
        recording: the recording's folder.
        path: the output file.
        report: the service's report; by default that of the shipped example, unless a quota blocks objects.
        incidents: those that the service records, each while it lasts.
    """
    if report is None:
        report = analyse(RecordingSource(recording), UNSIMULATED) if "quota" in recording.name else example()
    with (
        gzip.open(recording / "metrics.om.gz", "rt", encoding="utf-8") as operator,
        path.open("w", encoding="utf-8") as to,
    ):
        to.writelines(line for line in operator if line != _END)
        times, meter = [], RequestMeter(Objective(), lambda: KINDS)
        changes = deque(RecordingSource(recording).changes())
        for time, view in views(recording, STEP_SECONDS):
            times.append(time)
            while changes and changes[0].t <= time:
                meter.add_change(changes.popleft())
            text = render_exposition(replace(view, delays=meter.view(time), failed_job_count=meter.failed_job_count))
            to.writelines(with_target(_timed(text, time), _SIDECAR))
        to.writelines(with_target(_service(times, report, incidents), _SERVICE))
        to.write(_END)


def _service(times: Iterable[float], report: Report, incidents: Sequence[Incident]) -> Iterator[str]:
    world = World(targets=(schedule(OPERATOR),))
    moments = list(times)
    world.now = moments[0]
    world.store.add_report(OPERATOR, moments[0] - 60.0, summarise_report(report), render_json(report).encode())
    world.store.add_change(OPERATOR, moments[0], "concurrency", 8.0, 1.0)
    client = world.client()
    for time in moments:
        for number, incident in enumerate(incidents, start=1):
            if incident.since <= time:
                is_over = incident.until is not None and incident.until <= time
                known = incident if is_over else msgspec.structs.replace(incident, until=None)
                world.store.record.put_incident(RecordedIncident(id=number, operator=OPERATOR, incident=known))
        answer = client.get("/metrics")
        assert answer.status_code == 200
        yield from _timed(answer.text, time)


def _timed(text: str, time: float) -> Iterator[str]:
    """Yield a scrape's samples with a timestamp, without ``_created`` series."""
    for line in _SAMPLE.findall(text):
        if not line.partition("{")[0].partition(" ")[0].endswith("_created"):
            yield f"{line} {time:.3f}\n"
