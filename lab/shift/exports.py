"""Writes the raw inputs of a shift as a recording of the product, and as what Prometheus would have scraped."""

import gzip
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import WARNING_EVENTS, ObservedObject, as_object_change
from advisor.sources.kubernetes.objects.warning_events import WarningEvents
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.metrics.openmetrics_writer import SampleSpool
from lab.scenario import OperatorSettings
from lab.shift.driver import Shift
from lab.shift.infrastructure import list_args
from lab.shift.inputs import EXISTING, LOG, SCRAPE_SECONDS, Scrape, read_lines, read_scrapes, read_watches
from lab.shift.monitoring import OPERATOR_TARGET_LABELS, PROMETHEUS_SECONDS
from lab.shift.replayed_sidecar import ObjectReader, parse_scrape

_SAMPLE: Final = re.compile(r"^(\w+)(?:\{(.*)\})? (\S+)$", re.MULTILINE)
_INSTANCES: Final = {"operator": "127.0.0.1:8080", "container": "127.0.0.1:10250"}
_TARGET_LABELS: Final = {
    "operator": {"job": "kuberay-operator", "instance": _INSTANCES["operator"], **OPERATOR_TARGET_LABELS},
    "container": {"job": "kubelet", "instance": _INSTANCES["container"]},
}


def thin_scrapes(inputs: Path) -> Iterator[Scrape]:
    """Yield the scrapes of each target at Prometheus' interval."""
    due: dict[str, float] = {}
    for scrape in read_scrapes(inputs):
        if scrape.time >= due.setdefault(scrape.target, scrape.time - SCRAPE_SECONDS / 2.0):
            due[scrape.target] += PROMETHEUS_SECONDS
            yield scrape


def format_prometheus_samples(inputs: Path) -> Iterator[str]:
    """Yield the operator's and its container's series as OpenMetrics, with the labels of their targets and ``up``."""
    for scrape in thin_scrapes(inputs):
        labels = _TARGET_LABELS[scrape.target]
        target = ",".join(f'{name}="{value}"' for name, value in labels.items())
        conflicts = re.compile(rf"\b(?={'|'.join(f'{name}=' for name in labels)})")
        yield f"up{{{target}}} {int(scrape.text is not None)} {scrape.time:.3f}\n"
        for name, own, value in _SAMPLE.findall(scrape.text or ""):
            joined = f"{target},{conflicts.sub('exported_', own)}" if own else target
            yield f"{name}{{{joined}}} {value} {scrape.time:.3f}\n"
    yield "# EOF\n"


def write_recording(shift: Shift, inputs: Path, out: Path) -> None:
    """Write a recording that ``analyze --recording`` reads, with the first settings of the shift."""
    _, settings = shift.settings[0]
    out.mkdir(exist_ok=True)
    (out / "metrics.om.gz").unlink(missing_ok=True)
    spool = SampleSpool(out / "metrics.om.gz")
    for scrape in read_scrapes(inputs):
        instance = _INSTANCES[scrape.target]
        if scrape.text is not None:
            spool.take(scrape.time, parse_scrape(scrape.text, instance))
        if scrape.target == "operator":
            spool.take(scrape.time, _describe_target(scrape, settings))
    spool.sort()
    with gzip.open(out / "operator.log.gz", "wb", compresslevel=3) as file:
        file.writelines(read_lines(inputs / LOG))
    (out / "objects.jsonl.gz").write_bytes(gzip.compress(b"".join(_format_changes(inputs)), compresslevel=3))
    setup = {
        "version": settings.release,
        "args": list_args(settings),
        "start": shift.start,
        "end": shift.end,
        "scrape_interval_seconds": SCRAPE_SECONDS,
    }
    (out / "setup.json").write_bytes(msgspec.json.format(msgspec.json.encode(setup), indent=1) + b"\n")


def _describe_target(scrape: Scrape, settings: OperatorSettings) -> Exposition:
    """Return what the product's recorder adds to each scrape of the operator: ``up`` and the CPU limit."""
    instance = ("instance", _INSTANCES["operator"])
    samples = [Sample("up", (instance,), float(scrape.text is not None))]
    if settings.cpu_limit_cores is not None:
        labels = (("container", "kuberay-operator"), instance, ("resource", "cpu"))
        samples.append(Sample("kube_pod_container_resource_limits", labels, settings.cpu_limit_cores))
    return Exposition(samples, {}, 0, ended=True)


def _format_changes(inputs: Path) -> list[bytes]:
    lines: list[bytes] = []
    latest: dict[tuple[str, str], ObservedObject] = {}

    def write(time: float, change: Change[ObservedObject]) -> None:
        lines.append(msgspec.json.encode(as_object_change(time, change, get_events=events.get_statements)) + b"\n")

    def write_again(time: float, kind: str, key: str) -> None:
        if (obj := latest.get((kind, key))) is not None:
            write(time, Change(ChangeType.UPDATE, obj, obj))

    reader, events = ObjectReader(), WarningEvents(write_again)
    for watched in read_watches(inputs):
        if watched.kind == "Service" or (decoded := reader.decode(watched)) is None:
            continue
        kind, event = decoded
        if kind is WARNING_EVENTS:
            events.event(watched.time, event)
            continue
        for change in reader.list_changes(kind, event, is_initial=watched.type == EXISTING):
            write(watched.time, change)
            if change.new is not None:
                latest[kind.name, change.new.key] = change.new
            elif change.old is not None:
                del latest[kind.name, change.old.key]
    return lines
