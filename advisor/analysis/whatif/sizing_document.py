"""A sizing as a document."""

from advisor.analysis.whatif.sizing import Range, SizedSettings, Sizing
from advisor.model.formatting import format_value, format_workers
from advisor.report.document_model import Bullets, Document, Headline, Section, Table


def make_sizing_document(sizing: Sizing) -> Document:
    """Build the document of settings and resources for a planned load."""
    results = ("all ready after",) if sizing.kind == "RayCluster" else ("busy", "a poll waits", "cluster ready after")
    blocks = [
        Table("Settings", ("", "workers", "QPS", "burst", *results, "API requests"), _rows(sizing)),
        Table("Resources", ("the operator needs", "", "source"), _needs(sizing)),
        Bullets(sizing.notes),
    ]
    return Document(Headline(_describe_load(sizing)), [Section("", [block]) for block in blocks])


def format_makespan(settings: SizedSettings) -> str:
    """Return the time until all clusters are ready."""
    seconds = settings.makespan_seconds
    return "more than a week" if seconds is None else format_value(seconds, "seconds")


def format_range(needed: Range, unit: str) -> str:
    """Return both bounds with their unit."""
    return f"{format_value(needed.low, unit)} to {format_value(needed.high, unit)}"


def _describe_load(sizing: Sizing) -> str:
    clusters = f"{sizing.clusters:,} {sizing.kind}{'' if sizing.clusters == 1 else 's'}"
    workers = format_workers(sizing.workers)
    if sizing.kind == "RayCluster":
        return f"{clusters} with {workers} each, {sizing.per_second:g} created a second"
    created = f", {86_400.0 * sizing.per_second:,.0f} created a day" if sizing.per_second else ""
    return f"{clusters} running with {workers} each{created}"


def _format_steady_load(settings: SizedSettings) -> tuple[str, ...]:
    ready_seconds = settings.ready_seconds_mean
    return (
        f"{settings.utilisation or 0.0:.0%}",
        format_value(round(settings.poll_wait_seconds_mean or 0.0, 3), "seconds"),
        "too long" if ready_seconds is None else format_value(ready_seconds, "seconds"),
    )


def _rows(sizing: Sizing) -> list[tuple[str, ...]]:
    return [
        (
            name,
            str(settings.concurrency),
            f"{settings.qps:g}",
            str(settings.burst),
            *((format_makespan(settings),) if sizing.kind == "RayCluster" else _format_steady_load(settings)),
            format_value(settings.requests_per_second, "per_second"),
        )
        for name, settings in (("KubeRay's defaults", sizing.defaults), ("advised", sizing.advised))
    ]


def _needs(sizing: Sizing) -> list[tuple[str, str, str]]:
    return [
        ("CPU", format_range(sizing.cpu_cores, "cores"), sizing.cpu_cores.origin),
        ("memory", format_range(sizing.memory_bytes, "bytes"), sizing.memory_bytes.origin),
    ]
