"""The command ``size``: settings for a load before there is an operator."""

from dataclasses import replace
from typing import TYPE_CHECKING

import click

from advisor.cli.options.option_types import Duration, NumberRange, output_option, reject_stray_options
from advisor.cli.output import delayed_progress, show_result

if TYPE_CHECKING:
    from advisor.analysis.whatif.sizing import PlannedLoad

_DAY_SECONDS = 86_400.0
_CLUSTERS_PER_SECOND = 100.0


@click.command()
@click.option("--clusters", type=click.IntRange(1, 100_000), help="RayClusters to create.")
@click.option("--jobs", type=click.IntRange(1, 10_000), help="RayJobs to create.")
@click.option("--running-jobs", type=click.IntRange(1, 10_000), help="RayJobs that run at the same time.")
@click.option("--running-services", type=click.IntRange(1, 10_000), help="RayServices that run at the same time.")
@click.option("--workers", type=click.IntRange(0, 10_000), required=True, help="Worker Pods of each cluster.")
@click.option(
    "--per-second",
    type=NumberRange(0.001, 10_000.0),
    help=f"Clusters or jobs created each second.  [default: {_CLUSTERS_PER_SECOND:g}]",
)
@click.option("--per-day", type=click.IntRange(0, 1_000_000), help="RayJobs or RayServices created each day.")
@click.option(
    "--dashboard-ms",
    type=NumberRange(1.0, 10_000.0),
    help="Time of a call to the dashboard of a RayJob or RayService.  [default: 100]",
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
@click.option(
    "--pod-bytes",
    type=click.IntRange(1000, 1_500_000),
    help="Size of a Pod: kubectl get --raw /api/v1/namespaces/NS/pods/POD | wc -c",
)
@click.option(
    "--other-pods",
    type=click.IntRange(0, 1_000_000),
    default=0,
    help="Other Pods in the watched namespaces, for KubeRay up to 1.6, which caches them.",
)
@output_option("Format of the result.", "text", "json", "markdown")
def size(
    *,
    clusters: int | None,
    jobs: int | None,
    running_jobs: int | None,
    running_services: int | None,
    workers: int,
    per_second: float | None,
    per_day: int | None,
    dashboard_ms: float | None,
    pod_start: float,
    request_ms: float,
    api_writes_per_second: int,
    pod_bytes: int | None,
    other_pods: int,
    output: str,
) -> None:
    """Find workers, QPS, burst, CPU and memory of an operator for a planned load.

    The load is a burst of RayClusters or RayJobs, or RayJobs or RayServices that come and go. A model of the operator
    runs it with the defaults of KubeRay's chart and with higher settings. For an operator that runs already, analyze
    uses its measured costs.
    """
    from advisor.analysis.whatif.sizing import PlannedLoad, size_operator
    from advisor.analysis.whatif.sizing_document import make_sizing_document

    counts = (("RayCluster", clusters), ("RayJob", jobs), ("RayJob", running_jobs), ("RayService", running_services))
    given = [(kind, count) for kind, count in counts if count]
    if len(given) != 1:
        raise click.UsageError("Give exactly one of --clusters, --jobs, --running-jobs and --running-services.")
    ((kind, count),) = given
    if clusters:
        reject_stray_options({"dashboard_ms": dashboard_ms}, "--jobs, --running-jobs or --running-services")
    if clusters or jobs:
        reject_stray_options({"per_day": per_day}, "--running-jobs or --running-services")
        rate = per_second or _CLUSTERS_PER_SECOND
    else:
        reject_stray_options({"per_second": per_second}, "--clusters or --jobs")
        rate = (per_day or 0) / _DAY_SECONDS
    load = PlannedLoad(
        count,
        workers,
        rate,
        request_ms / 1000.0,
        pod_start,
        api_writes_per_second,
        kind,
        pod_bytes=pod_bytes,
        other_pods=other_pods,
        is_batch=jobs is not None,
    )
    if dashboard_ms is not None:
        load = replace(load, dashboard_seconds=dashboard_ms / 1000.0)
    _reject_impossible(load, per_day or 0)
    with delayed_progress("simulating") as progress:
        sizing = size_operator(load, progress)
    show_result(sizing, output, make_sizing_document)


def _reject_impossible(load: "PlannedLoad", per_day: int) -> None:
    from advisor.analysis.whatif.sizing import MAX_PODS, MAX_PODS_PER_DAY

    pods = load.workers + 1
    if load.clusters * pods > MAX_PODS:
        raise click.UsageError(f"These are more than {MAX_PODS:,} Pods, head Pods included: give a part of the load.")
    if per_day * pods > MAX_PODS_PER_DAY:
        raise click.UsageError(f"These are more than {MAX_PODS_PER_DAY:,} Pods a day: give a part of the load.")
    if per_day * load.pod_start_seconds > load.clusters * _DAY_SECONDS:
        raise click.UsageError(
            f"With --per-day {per_day} and {load.clusters} running, each {load.kind} ends after "
            f"{load.clusters / load.per_second:.3g} s, before its Pods run. Those running are those of a day x the "
            "hours of each / 24."
        )
