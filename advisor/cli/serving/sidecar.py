"""The command ``sidecar``: runs the sidecar in an operator's Pod."""

import functools
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import click

from advisor.cli.entry import log_to_stderr
from advisor.cli.options.option_types import PATH, Address, Duration, NumberRange

if TYPE_CHECKING:
    from queue import SimpleQueue

    from advisor.sidecar.settings import Settings

_STOP_TIMEOUT_SECONDS = 1.7
"""Time to stop after a signal; then the process exits in any case."""
_FIELDS = {
    "scrape_interval": "scrape_interval_seconds",
    "operator_cpu_limit": "operator_cpu_limit_cores",
    "namespace": "namespaces",
    "cpu_budget": "cpu_budget_cores",
    "max_series": "most_series",
}
"""Fields of the settings that differ from their option's name, which is also that of its environment variable."""
_option = functools.partial(click.option, show_default=True)


@click.command(context_settings={"auto_envvar_prefix": "KUBERAY_ADVISOR_SIDECAR"})
@_option(
    "--operator-metrics", default="http://127.0.0.1:8080/metrics", metavar="URL", help="The operator's own metrics."
)
@_option(
    "--operator-token-file",
    type=PATH,
    metavar="FILE",
    help="A bearer token for those metrics. It is sent only over HTTPS, after the certificate is verified.",
)
@_option("--operator-ca-file", type=PATH, metavar="FILE", help="CA certificates to trust for those metrics, as PEM.")
@click.option(
    "--operator-server-name",
    default="",
    metavar="NAME",
    help="The name in the operator's certificate, if it is not the scraped address, as with --scrape-pods.",
)
@_option(
    "--scrape-pods",
    is_flag=True,
    help="Scrape each of the operator's Pods at its own address, and follow the leader. --operator-metrics then gives "
    "scheme, path and default port, and is scraped itself only until a Pod is found.",
)
@_option("--scrape-interval", type=Duration(), default="5s", metavar="DURATION", help="Shortest time between scrapes.")
@_option(
    "--operator-cpu-limit",
    type=NumberRange(0.0, 1024.0, min_open=True),
    default=0.1,
    metavar="CORES",
    help="The operator's CPU limit, unless its Pod shows one; scrapes take at most 10 % of it, and are rarer where "
    "they would take more.",
)
@_option("--log-file", type=PATH, metavar="PATH", help="Follow the operator's log file.")
@_option("--log-stdin", is_flag=True, help="Read the operator's log from standard input.")
@_option(
    "--log-pod",
    is_flag=False,
    flag_value="",
    metavar="[POD]",
    help="Follow the log of a Pod, given as NAMESPACE/NAME or NAMESPACE/LABEL=VALUE; NAMESPACE/ tries the known labels "
    "of KubeRay's operator there, and no value tries them in this namespace.",
)
@_option(
    "--operator-pod",
    metavar="POD",
    help="The operator's Pod, whose settings and restarts are watched; given as for --log-pod.  [default: that of "
    "--log-pod, or with --log-file this Pod]",
)
@_option("--from-start", is_flag=True, help="Also read the existing lines of the log.")
@_option("--watch/--no-watch", default=True, help="Watch Ray objects, their Pods and Events, for queues and reasons.")
@_option("--ray-logs", is_flag=True, help="Quote errors from the logs of Ray's failing containers and autoscalers.")
@_option(
    "--api-server-metrics",
    is_flag=True,
    help="Read the API server's metrics, to name a slow admission webhook or priority level; needs get on /metrics.",
)
@_option(
    "--webhook-configurations",
    is_flag=True,
    help="List the admission webhooks, so that no recommendation lets Pods skip one; use with --api-server-metrics.",
)
@_option(
    "--objective-delay",
    type=Duration(),
    default="10s",
    metavar="DURATION",
    help="How long a request may wait for the operator before it counts as late.",
)
@_option(
    "--objective-per-pod",
    type=NumberRange(0.0, 3600.0),
    default=0.1,
    metavar="SECONDS",
    help="How much longer it may wait for each of its Pods.",
)
@_option("--namespace", multiple=True, metavar="NAME", help="Watch this namespace only; may be repeated.")
@_option("--kubeconfig", type=PATH, metavar="FILE", help="How to reach the API server from outside a Pod.")
@_option(
    "--qps",
    type=NumberRange(0.0, 10_000.0, min_open=True),
    default=10.0,
    help="Requests a second to the API server, by kind.",
)
@_option("--burst", type=click.IntRange(1, 10_000), default=20, help="Burst of those requests.")
@_option(
    "--reconcile-concurrency", type=click.IntRange(1, 100), default=1, help="Workers of each of its own controllers."
)
@_option("--keys", type=click.IntRange(0, 200), default=20, help="How many keys have series of their own.")
@_option(
    "--cpu-budget",
    type=NumberRange(0.0, 64.0, min_open=True),
    default=0.05,
    metavar="CORES",
    help="Average CPU limit; when it is reached, reading the log is delayed.",
)
@_option(
    "--memory-limit",
    type=click.IntRange(32, 65_536),
    default=128,
    metavar="MIB",
    help="Memory use at which it keeps fewer log lines and object changes.",
)
@_option(
    "--listen",
    type=Address("0.0.0.0", "0.0.0.0:8090 or [::]:8090"),  # noqa: S104 - as documented
    default="0.0.0.0:8090",
    metavar="ADDRESS",
    help="Address to listen on.",
)
@_option(
    "--login-token-file",
    type=PATH,
    metavar="FILE",
    help="Require this bearer token for requests and recordings; probes, checks and /metrics stay open.",
)
@_option("--max-series", type=click.IntRange(50, 100_000), default=850, help="Maximum number of exported series.")
def sidecar(**requested: Any) -> int:
    """Run the watcher, which measures the operator delay, queue waits by priority, and the load by key.

    Its figures are on /metrics, and serve and analyze read them with --sidecar. It changes nothing in the cluster. Each
    option can be given as KUBERAY_ADVISOR_SIDECAR_NAME in the environment, such as KUBERAY_ADVISOR_SIDECAR_LOG_FILE.
    SIGTERM or Ctrl-C ends it.
    """
    # Before other imports: the first process of a container gets no signal that it does not handle.
    with _listen_for_stop() as stop_requested:
        log_to_stderr()
        try:
            settings = _settings(requested)
        except ValueError as error:
            raise click.UsageError(f"{error}.") from error
        from advisor.sidecar.process import run
        from advisor.sidecar.sidecar_service import assemble_sidecar

        return run(settings, stop_requested, assemble_sidecar)


@contextmanager
def _listen_for_stop() -> Iterator["SimpleQueue[None]"]:
    """Yield a queue that gets an item at the first signal, and exit soon after it."""
    import os
    import threading
    from queue import SimpleQueue

    from advisor.sources.net.interruption import first_signal

    requested: SimpleQueue[None] = SimpleQueue()
    deadline = threading.Timer(_STOP_TIMEOUT_SECONDS, os._exit, (0,))
    deadline.daemon = True

    def stop() -> None:
        requested.put(None)
        deadline.start()

    with first_signal(stop):
        yield requested


def _settings(requested: dict[str, Any]) -> "Settings":
    from advisor.model.incident import Objective
    from advisor.sidecar.settings import LogPod, Settings

    values = {_FIELDS.get(name, name): value for name, value in requested.items()}
    values["host"], values["port"] = values.pop("listen")
    values["memory_limit_bytes"] = values.pop("memory_limit") << 20
    delay_seconds, seconds_per_pod = values.pop("objective_delay"), values.pop("objective_per_pod")
    values["objective"] = Objective(delay_seconds=delay_seconds, seconds_per_pod=seconds_per_pod)
    values |= {name: LogPod.parse(values[name]) for name in ("log_pod", "operator_pod") if values[name] is not None}
    return Settings(**values)
