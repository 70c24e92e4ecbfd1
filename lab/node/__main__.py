"""The real node's command line; the Makefile's ``lab-node`` targets call it."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Final

import click

from advisor import __version__
from fakes.processes import LabError
from lab.binaries import BuildError
from lab.node.cases import RECORDINGS, load_cases
from lab.node.deploy import IN_OPERATOR_NAMESPACE, RELEASE, install, push
from lab.node.images import build_images, list_images
from lab.node.installation import try_two_commands
from lab.node.machine import USER, Node, open_node, start_node
from lab.node.outage import try_outage
from lab.node.programs import build_programs
from lab.node.replicas import try_handovers, try_saturation
from lab.node.round_trip import FOLDER
from lab.node.runner import run_case
from lab.node.stack import install_stack, make_stack_image

_INSTALLATION_STEPS: Final = {
    "two-commands": try_two_commands,
    "handovers": try_handovers,
    "saturation": try_saturation,
    "outage": try_outage,
}


def _say(text: str) -> None:
    click.echo(text, err=True)


def _prepare(stack: contextlib.ExitStack, node: Node, *, has_chart: bool = True, has_old_ray: bool = True) -> None:
    """Build images, start the node if needed, install KubeRay and our chart."""
    tools = build_programs(_say)
    images = list_images(tools)
    if not has_chart:
        del images["compiler"], images[RELEASE]
    if not has_old_ray:
        del images["old-base"], images["old-ray"]
    build_images(images.values(), _say)
    if node.find_pid() is None:
        stack.enter_context(start_node(node))
        _say(f"the node is Ready; its logs are in {node.folder / 'log'}")
    install(node, tools, images)


@click.group()
def main() -> None:
    """Kubernetes with a real kubelet, KubeRay, Ray and the chart, in namespaces of their own."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)


@main.command()
def build() -> None:
    """Build the programs and images that are not in the cache."""
    build_images(list_images(build_programs(_say)).values(), _say)


@main.command()
def up() -> None:
    """Start the node and install everything; Ctrl-C stops it."""
    node = open_node()
    with contextlib.ExitStack() as stack, contextlib.suppress(KeyboardInterrupt):
        _prepare(stack, node)
        click.echo("everything is up; try: python -m lab.node exec kubectl get pods --all-namespaces")
        while node.find_pid():
            time.sleep(1.0)
        raise LabError(f"the node has ended; see {node.folder / 'log/init.log'}")


@main.command("list")
def list_command() -> None:
    """Name the cases."""
    for name, case in load_cases().items():
        click.echo(f"{name:22} {case.description}")


@main.command()
@click.argument("names", nargs=-1)
@click.option("--out", type=click.Path(path_type=Path), default=Path("lab-recordings/node"), show_default=True)
@click.option("--keep-recordings", is_flag=True, help="Copy the recordings of right cases into tests/data/node.")
@click.option("--lean", is_flag=True, help="Only the round trip of kubectl's output and why, without the chart.")
def test(names: tuple[str, ...], out: Path, keep_recordings: bool, lean: bool) -> None:
    """Run all cases or the named ones, on the running node or on a new one, and check the product's reports."""
    cases, node, faults = load_cases(names), open_node(), []
    with contextlib.ExitStack() as stack:
        has_old_ray = any(case.image == "old-ray" for case in cases.values())
        _prepare(stack, node, has_chart=not lean, has_old_ray=has_old_ray)
        if not lean:
            node.run("helm", "test", RELEASE, IN_OPERATOR_NAMESPACE)
            _say("helm test: passed")
        for name, case in cases.items():
            begin = time.monotonic()
            is_lean = lean or not case.has_report
            found = run_case(node, case, out.resolve() / name, is_lean=is_lean)
            _say(f"{name}: {'; '.join(found) or 'right'} ({time.monotonic() - begin:.0f} s)")
            faults += found
            if keep_recordings and not found:
                if not is_lean:
                    shutil.rmtree(RECORDINGS / name, ignore_errors=True)
                    shutil.copytree(out / name / "recording", RECORDINGS / name)
                shutil.copytree(out / name / FOLDER, RECORDINGS / name / FOLDER, dirs_exist_ok=True)
    click.echo(f"{len(cases)} cases, {len(faults)} faults; reports and evidence are in {out}")
    sys.exit(1 if faults else 0)


@main.command("installation")
@click.argument("names", nargs=-1, type=click.Choice(list(_INSTALLATION_STEPS)))
@click.option("--out", type=click.Path(path_type=Path), default=Path("lab-recordings/installation"), show_default=True)
def installation_command(names: tuple[str, ...], out: Path) -> None:
    """Install the chart beside a Prometheus Operator, and run two replicas of KubeRay; later steps need the first."""
    node, faults = open_node(), []
    images = list_images(build_programs(_say))
    stack_image, tools = make_stack_image(images["base"], _say)
    build_images([*images.values(), stack_image], _say)
    with contextlib.ExitStack() as stack:
        _prepare(stack, node, has_chart=False)
        push(node, images[RELEASE], __version__)
        install_stack(node, tools, stack_image)
        for name in names or _INSTALLATION_STEPS:
            (out / name).mkdir(parents=True, exist_ok=True)
            found = _INSTALLATION_STEPS[name](node, out / name, _say)
            _say(f"{name}: {'; '.join(found) or 'right'}")
            faults += found
    click.echo(f"{len(faults)} faults; reports are in {out}")
    sys.exit(1 if faults else 0)


@main.command(context_settings={"ignore_unknown_options": True}, add_help_option=False)
@click.argument("arguments", nargs=-1)
def probes(arguments: tuple[str, ...]) -> None:
    """Add finished jobs until the operator's probe kills it; python -m lab.node.probes --help has the arguments."""
    node = open_node()
    if node.find_pid() is not None:
        _say("this trial removes KubeRay and leaves thousands of RayJobs; restart the node before you use it again")
    images = list_images(build_programs(_say))
    build_images([images[name] for name in ("base", "compiler", RELEASE)], _say)
    with contextlib.ExitStack() as stack:
        _prepare(stack, node, has_chart=False, has_old_ray=False)
        push(node, images[RELEASE], __version__)
        sys.exit(subprocess.call(node.enter(sys.executable, "-m", "lab.node.probes", *arguments)))


@main.command("exec", context_settings={"allow_interspersed_args": False})
@click.option("--reader", is_flag=True, help="With the manual's read-only role, not as administrator.")
@click.argument("command", nargs=-1, required=True)
def exec_command(command: tuple[str, ...], reader: bool) -> None:
    """Run a command in the running node's network, with its kubeconfig, kubectl and helm."""
    words = open_node().enter(*command, user=USER if reader else "super-admin")
    os.execvp(words[0], words)


if __name__ == "__main__":
    try:
        main()
    except (BuildError, LabError) as problem:
        sys.exit(f"lab: {problem}")
