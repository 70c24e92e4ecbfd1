"""The lab's command line; the Makefile's ``lab`` targets call it."""

import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

import click

from advisor.errors import AdvisorError
from fakes.paths import shared_recordings
from fakes.processes import LabError
from lab.binaries import KUBERAY_RELEASES, BuildError, KubeRayRelease, build, toolbox
from lab.laboratory import Laboratory, laboratory
from lab.notices import check_notices
from lab.one_step.loads import select_loads
from lab.one_step.rounds import run_trials
from lab.one_step.scores import count_misses
from lab.one_step.table import format_trials
from lab.prometheus import start_prometheus
from lab.reporting import rewrite, tables
from lab.runner import run_scenario
from lab.scenario import OperatorSettings, ScenarioError, load_scenario, names
from lab.suite import ADVISED, SUITE, closed_loop, read_runs, run_one

_OUT: Final = Path("lab-recordings")
_DOCUMENT: Final = Path(__file__).with_name("trials.md")
_ONE_STEP_DOCUMENT: Final = Path(__file__).with_name("one_step") / "README.md"
_NEEDED_FOR_RUNS: Final = ("gatekeeper", "helm", "kueue", "promtool", "prometheus")
"""Programs that no scenario needs."""
_QUEUES: Final = {"classic": "1.6.1", "priority": "1.7.0"}
"""Aliases of releases, named after their work queues."""
_out = click.option("--out", type=click.Path(path_type=Path), default=_OUT, show_default=True, help="For recordings.")


def _say(text: str) -> None:
    click.echo(text, err=True)


class _Commands(click.Group):
    """Commands that report the lab's errors in one line."""

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except (BuildError, LabError, ScenarioError) as problem:
            _say(f"lab: {problem}")
            sys.exit(1)


@click.group(cls=_Commands)
def main() -> None:
    """A real control plane and the real KubeRay controllers on loopback."""
    # Treat SIGTERM like Ctrl-C, so that the lab cleans up.
    signal.signal(signal.SIGTERM, signal.default_int_handler)


@main.command("build")
@click.argument("modules", nargs=-1)
@click.option("--ready-made", is_flag=True, help="Fetch programs, and compile nothing.")
def build_command(*, modules: tuple[str, ...], ready_made: bool) -> None:
    """Build the lab's programs, or see that they are built; those of some modules, or of all."""
    build(_say, only=modules, compiles=not ready_made)


@main.command()
@click.option("--folder", type=click.Path(path_type=Path), help="Keep logs and data here.")
@click.option(
    "--build",
    "which",
    type=click.Choice([*KUBERAY_RELEASES, *_QUEUES]),
    default=KUBERAY_RELEASES[-1],
    show_default=True,
    help="A KubeRay release; classic stands for 1.6.1, priority for 1.7.0, by their work queues.",
)
@click.option("--concurrency", default=1, show_default=True)
@click.option("--qps", default=100.0, show_default=True)
@click.option("--burst", default=200, show_default=True)
def up(folder: Path | None, which: Any, concurrency: int, qps: float, burst: int) -> None:
    """Bring everything up, say where it is, and take it down at Ctrl-C."""
    settings = OperatorSettings(release=_QUEUES.get(which, which), concurrency=concurrency, qps=qps, burst=burst)
    with laboratory(toolbox(), _say, keep=folder) as lab:
        operator = lab.start_operator(settings)
        places = {
            "API server": lab.plane.api_address,
            "proxy before it": lab.plane.proxy_address,
            "faults (PUT)": lab.plane.faults_address,
            "operator's metrics": operator.metrics,
            "operator's log": str(operator.log),
            "container's figures": lab.container_address(),
            "Prometheus": start_prometheus(lab, toolbox(), operator),
            "kubeconfig": str(lab.plane.kubeconfig),
        }
        for name, place in places.items():
            click.echo(f"{name:20} {place}")
        processes = " ".join(f"{name}={pid}" for name, pid in lab.plane.processes.pids().items())
        click.echo(f"{'processes':20} {processes}")
        click.echo("everything is up; Ctrl-C takes it down")
        try:
            while True:
                time.sleep(1.0)
                lab.plane.processes.check()
        except KeyboardInterrupt:
            _say("taking it down")


@main.command()
@click.argument("scenarios", nargs=-1, required=True)
@_out
def run(scenarios: tuple[str, ...], out: Path) -> None:
    """Run scenarios; each leaves a recording, and is analysed."""
    wrong = 0
    for name in scenarios:
        load_scenario(name)
    with laboratory(toolbox(), _say) as lab:
        for name in scenarios:
            wrong += bool(run_one(lab, name, out / name, _say).faults)
    sys.exit(1 if wrong else 0)


@main.command("list")
def list_command() -> None:
    """Name the scenarios."""
    for name in names():
        click.echo(f"{name:28} {load_scenario(name).description}")


@main.command()
@click.option("--repeat", default=1, show_default=True, help="Times to run each scenario.")
@click.option(
    "--all", "everything", is_flag=True, help="Every scenario, not only those that parts of the product need."
)
@_out
def test(repeat: int, everything: bool, out: Path) -> None:
    """Run the scenarios that the product's parts need, and hold its verdicts against what is expected."""
    chosen = tuple(names()) if everything else SUITE
    failures: list[str] = []
    with laboratory(toolbox(), _say) as lab:
        for number in range(1, repeat + 1):
            folder = out / f"run-{number}"
            for name in chosen:
                failures += _collect_faults(name, partial(_run_and_check, lab, name, folder / name))
            failures += _collect_faults(ADVISED, partial(closed_loop, lab, folder, _say))
    failures += _collect_faults("notices", partial(_check_notices, KUBERAY_RELEASES[-1], out))
    for failure in failures:
        click.echo(failure)
    click.echo(f"{repeat} x {len(chosen)} scenarios and the closed loop, and the notices: {len(failures)} wrong")
    sys.exit(1 if failures else 0)


@main.command()
@click.option(
    "--build", "release", type=click.Choice(KUBERAY_RELEASES), default=KUBERAY_RELEASES[-1], show_default=True
)
@_out
def notices(release: KubeRayRelease, out: Path) -> None:
    """Check the service's notices and alerts on a good change, a broken image and a bad change."""
    faults = _check_notices(release, out)
    click.echo("\n".join(faults) or "notices and alerts are as expected")
    sys.exit(1 if faults else 0)


def _check_notices(release: KubeRayRelease, out: Path) -> Sequence[str]:
    with laboratory(toolbox(), _say) as lab:
        return check_notices(lab, release, out / "notices")


def _run_and_check(lab: Laboratory, name: str, out: Path) -> Sequence[str]:
    return run_one(lab, name, out, _say).faults


def _collect_faults(name: str, run: Callable[[], Sequence[str]]) -> list[str]:
    """Run a check and return its faults.

    Errors become faults, so that the other runs continue.
    """
    try:
        return [f"{name}: {fault}" for fault in run()]
    except (LabError, ScenarioError, AdvisorError, subprocess.SubprocessError) as error:
        return [f"{name}: {error}"]


@main.command("one-step")
@click.option("--seeds", help="Seeds and first_step, with commas between them.  [default: the published ones]")
@_out
def one_step(seeds: str | None, out: Path) -> None:
    """Follow the advice for up to three rounds; without --seeds, write the results into lab/one_step/README.md."""
    try:
        loads = select_loads(seeds)
    except ValueError as error:
        raise click.BadParameter("expected numbers or first_step, with commas", param_hint="--seeds") from error
    with ExitStack() as stack:
        # Runs that are on disk need no lab.
        get_lab = cache(lambda: stack.enter_context(laboratory(toolbox(), _say)))
        trials = [trial for load in loads for trial in run_trials(load, out / "one-step", get_lab, _say)]
    click.echo(format_trials(trials), nl=False)
    if seeds is None:
        rewrite(_ONE_STEP_DOCUMENT, format_trials(trials), "one step")
    sys.exit(1 if any(count_misses(trials).values()) else 0)


@main.command()
@_out
def smoke(out: Path) -> None:
    """Up, one small scenario, down; says so and does nothing where the programs are not built."""
    tools = toolbox()
    missing = [name for name in tools.missing() if name not in _NEEDED_FOR_RUNS]
    if missing:
        click.echo(f"lab: left out, {', '.join(missing)} not built; make lab-build builds everything")
        return
    with laboratory(tools, _say) as lab:
        measured = run_scenario(lab, load_scenario("smoke"), out / "smoke")
    wanted = load_scenario("smoke").load[0].create
    if wanted is None or measured["clusters_ready"] != wanted.count:
        raise LabError(f"the smoke run is not as it should be: {measured}")
    click.echo(f"lab: up, {measured['clusters_ready']} clusters ready in {measured['makespan_seconds']} s, down")


@main.command()
@_out
@click.option("--shared", type=click.Path(path_type=Path), default=Path("tests/shared"), show_default=True)
def report(out: Path, shared: Path) -> None:
    """Print the verdicts on the recordings of earlier runs."""
    runs = read_runs(out)
    if not runs:
        raise LabError(f"no runs in {out}; run: make lab-test")
    click.echo(tables(runs, shared_recordings(shared)), nl=False)


if __name__ == "__main__":
    main()
