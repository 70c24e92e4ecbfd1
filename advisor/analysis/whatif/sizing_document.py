"""A sizing as a document."""

from advisor.analysis.whatif.sizing import Range, SizedSettings, Sizing
from advisor.model.formatting import format_value, format_workers
from advisor.report.document_model import Block, Bullets, Document, Headline, Paragraph, Section, Table
from advisor.report.summary.entries import choose_patches, make_patch_code


def make_sizing_document(sizing: Sizing) -> Document:
    """Build the document of settings and resources for a planned load."""
    defaults, advised = (_describe_settings(sizing, settings) for settings in (sizing.defaults, sizing.advised))
    rows = [(name, defaults[name], advised[name]) for name in defaults]
    groups: list[list[Block]] = [
        [Table("Settings", ("", "KubeRay's defaults", "advised"), rows)],
        *(
            [Paragraph(f"Patch: {patch.title}", is_note=True), make_patch_code(patch)]
            for patch in choose_patches(sizing.patches)
        ),
        [Table("Resources", ("the operator needs", "", "source"), _needs(sizing))],
        [Bullets(sizing.notes)],
    ]
    return Document(Headline(_describe_load(sizing)), [Section("", blocks) for blocks in groups])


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
    if not sizing.is_steady:
        return f"{clusters} with {workers} each, {sizing.per_second:g} created a second"
    created = f", {86_400.0 * sizing.per_second:,.0f} created a day" if sizing.per_second else ""
    return f"{clusters} running with {workers} each{created}"


def _format_wait(seconds: float | None) -> str:
    return "too long" if seconds is None else format_value(seconds, "seconds")


def _describe_settings(sizing: Sizing, settings: SizedSettings) -> dict[str, str]:
    """Return one column of the table, by the names of its rows."""
    cores = settings.cpu_limit_cores
    cells = {
        "reconcile workers": str(settings.concurrency),
        "QPS": f"{settings.qps:g}",
        "burst": str(settings.burst),
        "CPU limit": "none" if cores is None else format_value(cores, "cores"),
        "mean operator delay": _format_wait(settings.delay_seconds_mean),
    }
    if not sizing.is_steady:
        cells["all ready after"] = format_makespan(settings)
    else:
        cells["workers busy"] = f"{settings.utilisation or 0.0:.0%}"
        cells["a poll waits"] = format_value(round(settings.poll_wait_seconds_mean or 0.0, 3), "seconds")
        cells["cluster ready after"] = _format_wait(settings.ready_seconds_mean)
    cells["API requests"] = format_value(settings.requests_per_second, "per_second")
    return cells


def _needs(sizing: Sizing) -> list[tuple[str, str, str]]:
    return [
        ("CPU", format_range(sizing.cpu_cores, "cores"), sizing.cpu_cores.origin),
        ("memory", format_range(sizing.memory_bytes, "bytes"), sizing.memory_bytes.origin),
    ]
