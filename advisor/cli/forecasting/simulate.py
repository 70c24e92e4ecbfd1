"""The command ``simulate``: a simulated operator, as a recording or live over HTTP."""

import shlex
import threading
import time
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from advisor.cli.options.option_types import INPUT_PATH, PATH, Address, Duration, NumberRange, reject_stray_options
from advisor.cli.output import delayed_progress
from advisor.errors import OutputError
from advisor.sources.text.log_time import to_unix_seconds

if TYPE_CHECKING:
    from advisor.sources.files.workload_file import WorkloadFile

_DEFAULT_ADDRESS = "127.0.0.1:8080"
_TICK_SECONDS = 0.02
_MAX_LAG_SECONDS = 5.0


class _Start(click.ParamType[float]):
    """Unix seconds of an ISO 8601 time or of the word now."""

    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return Unix seconds; a time without a zone is UTC."""
        if value == "now":
            return time.time()
        try:
            seconds = to_unix_seconds(datetime.fromisoformat(value))
        except (ValueError, OverflowError):
            seconds = -1.0
        if seconds < 0.0:
            self.fail(f"{value!r} is neither now nor a time such as 2026-01-01T12:00:00Z, from 1970 on", param, ctx)
        return seconds


@click.command()
@click.argument("workload", type=INPUT_PATH, metavar="WORKLOAD")
@click.option("--out", type=PATH, metavar="DIR", help="Write a recording: a new or empty folder.")
@click.option("--interval", type=Duration(), metavar="DURATION", help="Time between recorded scrapes.  [default: 2s]")
@click.option("--all-series", is_flag=True, help="Keep every series in it, not only those that an analysis reads.")
@click.option(
    "--serve",
    "address",
    type=Address("127.0.0.1", f"{_DEFAULT_ADDRESS}; write it behind WORKLOAD"),
    is_flag=False,
    flag_value=_DEFAULT_ADDRESS,
    metavar="[ADDRESS]",
    help=f"Run live behind HTTP at an address; {_DEFAULT_ADDRESS} where none is given.",
)
@click.option(
    "--pace",
    type=NumberRange(min=0.01, max=1000.0),
    help="Simulated seconds per real second; rates grow by this factor.  [default: 1]",
)
@click.option(
    "--for", "seconds", type=Duration(), metavar="DURATION", help="How long to serve; by default until Ctrl-C."
)
@click.option(
    "--start",
    type=_Start(),
    metavar="TIME",
    help="When the run begins, or now.  [default: 2026-01-01T00:00:00Z; with --serve: now]",
)
def simulate(
    *,
    workload: Path,
    out: Path | None,
    interval: float | None,
    all_series: bool,
    address: tuple[str, int] | None,
    pace: float | None,
    seconds: float | None,
    start: float | None,
) -> None:
    """Record or serve what a real operator would show under a workload file.

    A recording is read by analyze, compare and all other commands; the same file gives the same bytes. Served, it can
    be scraped: /metrics, /metrics/cadvisor, /log, /objects (with ?follow=true) and /healthz.
    """
    if (out is None) == (address is None):
        raise click.UsageError("Give either --out DIR or --serve.")
    if address is None:
        reject_stray_options({"pace": pace, "seconds": seconds}, "--serve")
    else:
        reject_stray_options({"interval": interval, "all_series": all_series}, "--out DIR")
    from advisor.sources.files.workload_file import read_workload

    file = read_workload(workload)
    if address is not None:
        _serve(file, address, pace=pace or 1.0, seconds=seconds, start=time.time() if start is None else start)
    elif out is not None:
        _record(file, out, interval or 2.0, start, all_series=all_series)


def _record(file: "WorkloadFile", out: Path, interval: float, start: float | None, *, all_series: bool) -> None:
    from advisor.analysis.inputs.simulated_operator import DEFAULT_START, RecordingPlan, record_simulation
    from advisor.signals.samples.series_names import SELECTION

    plan = RecordingPlan(interval, DEFAULT_START if start is None else start, None if all_series else SELECTION)
    with delayed_progress("simulating") as progress:
        result = record_simulation(file, out, plan, progress)
    click.echo(
        f"recorded {result.run_seconds:.0f} s in {out}; "
        f"read it with: kuberay-advisor analyze --recording {shlex.quote(str(out))}"
    )


def _serve(file: "WorkloadFile", address: tuple[str, int], *, pace: float, seconds: float | None, start: float) -> None:
    from advisor.analysis.inputs.simulated_operator import LiveOperator, make_operator
    from advisor.sources.metrics.operator_server import OperatorServer
    from advisor.sources.net.interruption import first_signal

    stop = threading.Event()
    with first_signal(stop.set):
        live = LiveOperator(make_operator(file, start), pace)
        try:
            server = OperatorServer(*address, live)
        except OSError as error:
            raise OutputError(
                f"cannot be served at: {error.strerror}",
                where=":".join(map(str, address)),
                hint="name another address with --serve ADDRESS",
            ) from error
        try:
            click.echo(f"serving {server.url}/metrics; Ctrl-C ends it", err=True)
            _keep_up(live.catch_up, lambda: live.is_over, stop, seconds)
        finally:
            server.end()
    click.echo(f"served until {live.seconds:.0f} s of the run", err=True)


def _keep_up(
    catch_up: Callable[[], float], is_over: Callable[[], bool], stop: threading.Event, seconds: float | None
) -> None:
    """Advance the run with the clock until it is stopped or ``seconds`` have passed."""
    end = None if seconds is None else time.monotonic() + seconds
    has_reported_delay = has_reported_end = False
    while not stop.wait(_TICK_SECONDS):
        behind = catch_up()
        if behind > _MAX_LAG_SECONDS and not has_reported_delay:
            has_reported_delay = True
            click.echo(f"this machine is too slow for that pace: {behind:.0f} s behind", err=True)
        if not has_reported_end and is_over():
            has_reported_end = True
            click.echo("the workload has come to its end; the operator idles from now on", err=True)
        if end is not None and time.monotonic() >= end:
            return
