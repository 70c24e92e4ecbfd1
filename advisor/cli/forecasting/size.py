"""The command ``size``: settings for a load before there is an operator."""

import click

from advisor.cli.options.option_types import Duration, NumberRange, output_option
from advisor.cli.output import delayed_progress, show_document


@click.command()
@click.option("--clusters", type=click.IntRange(1, 100_000), required=True, help="RayClusters to create.")
@click.option("--workers", type=click.IntRange(0, 10_000), required=True, help="Worker Pods of each cluster.")
@click.option(
    "--per-second",
    type=NumberRange(0.001, 10_000.0),
    default=100.0,
    show_default=True,
    help="Clusters created each second.",
)
@click.option(
    "--pod-start",
    type=Duration(),
    default="20s",
    show_default=True,
    metavar="DURATION",
    help="From a Pod's creation to running.",
)
@click.option(
    "--request-ms",
    type=NumberRange(0.1, 60_000.0),
    default=10.0,
    show_default=True,
    help="Time of a write at the API server.",
)
@click.option(
    "--api-writes-per-second",
    type=click.IntRange(1, 1_000_000),
    default=1000,
    show_default=True,
    help="Capacity of the API server; about 200 on two shared cores.",
)
@output_option("Format of the result.", "text", "json", "markdown")
def size(
    *,
    clusters: int,
    workers: int,
    per_second: float,
    pod_start: float,
    request_ms: float,
    api_writes_per_second: int,
    output: str,
) -> None:
    """Find workers, QPS, burst, CPU and memory of an operator for a planned load.

    A model of the operator runs the load with KubeRay's defaults and with higher settings. For an operator that runs
    already, whatif says more.
    """
    from advisor.analysis.whatif.sizing import MAX_PODS, PlannedLoad, size_operator
    from advisor.analysis.whatif.sizing_document import make_sizing_document
    from advisor.report.rendering.json_report import format_json

    if clusters * (workers + 1) > MAX_PODS:
        raise click.UsageError(f"These are more than {MAX_PODS:,} Pods, head Pods included: give a part of the load.")
    load = PlannedLoad(clusters, workers, per_second, request_ms / 1000.0, pod_start, api_writes_per_second)
    with delayed_progress("simulating") as progress:
        sizing = size_operator(load, progress)
    show_document(output, lambda: make_sizing_document(sizing), lambda: format_json(sizing))
