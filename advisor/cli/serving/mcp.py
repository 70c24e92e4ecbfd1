"""The command ``mcp``: serves read-only tools to an agent."""

from collections.abc import Mapping
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from advisor.analysis import Options, override
from advisor.analysis.inputs.loading import ignore_progress
from advisor.analysis.inputs.source_opening import open_source
from advisor.cli.imports import fast_imports
from advisor.cli.options.fleet_options import FleetOptions
from advisor.cli.options.input_options import StderrReporter, input_options, require_input, take_shared
from advisor.cli.options.option_types import option_group, select_input, set_option
from advisor.errors import SettingsError, make_install_hint
from advisor.model.inputs.source_data import Setup
from advisor.sources.specs import KubernetesSpec, PrometheusSpec, ScrapeSpec, SourceSpec

if TYPE_CHECKING:
    from advisor.service.mcp.local_operators import Source
    from advisor.service.mcp.operators import ReadChains
    from advisor.service.mcp.server import CallTool

_PATH = click.Path(exists=True, path_type=Path)


def _take_service(values: dict[str, Any]) -> "CallTool | None":
    """Build the function that calls a service's tools."""
    url = values.pop("service_url")
    if url is None:
        return None
    _require_sdk()
    from advisor.cli.options.scrape_request import check_access
    from advisor.service.mcp.service_client import call_service
    from advisor.sources.fleet_file import make_scrape_access
    from advisor.sources.net.endpoint import Endpoint

    try:
        endpoint = Endpoint.parse(f"{url.rstrip('/').removesuffix('/mcp')}/mcp")
    except ValueError as error:
        raise click.UsageError(f"--service: {error}.") from None
    return partial(call_service, endpoint.url, make_scrape_access(ScrapeSpec(**check_access(**take_shared(values)))))


_service_option = option_group(
    "service",
    (
        click.option(
            "--service", "service_url", metavar="URL", callback=select_input, help="A running kuberay-advisor serve."
        ),
    ),
    _take_service,
)


@click.command()
@_service_option
@input_options
@click.option("--fleet", type=_PATH, metavar="FILE", callback=select_input, help="A fleet file: many operators.")
@click.option("--before", type=_PATH, help="A recording, facts file or JSON report from before a change.")
@set_option("As for analyze.")
@click.option("--call", "tool", metavar="TOOL", help="Print the answer of one tool, such as diagnose, and end.")
@click.option("--with", "arguments", multiple=True, metavar="NAME=VALUE", help="An argument of that tool.")
def mcp(
    *,
    service: "CallTool | None",
    given: SourceSpec,
    fleet: Path | None,
    before: Path | None,
    assignments: tuple[str, ...],
    tool: str | None,
    arguments: tuple[str, ...],
) -> None:
    """Answer an agent's questions: a read-only MCP server on standard input and output.

    The agent reads only the input that you name here. The command serve has the same tools at /mcp.
    """
    if arguments and (tool is None or not all("=" in argument for argument in arguments)):
        raise click.UsageError("Write --call TOOL --with NAME=VALUE.")
    _check_inputs(given, fleet, has_service=service is not None)
    if (service or fleet) and (before or given.overrides != Setup()):
        raise click.UsageError("--before, --version, --args and --profile do not go with --service or --fleet.")
    if service and assignments:
        raise click.UsageError("--set does not go with --service.")
    with fast_imports():
        from advisor.cli.analyzing.compare import load_report
        from advisor.service.mcp.local_operators import LocalOperators
        from advisor.service.mcp.operators import WAIT_SECONDS
        from advisor.service.mcp.tools import call_tool

    options = override(Options(), assignments)
    operators = LocalOperators(
        partial(_find_sources, given, fleet),
        options,
        before=load_report(before, options, ignore_progress, Setup(profile=given.overrides.profile))
        if before
        else None,
        wait_seconds=WAIT_SECONDS if tool is None else None,
        read_chains=_make_chain_reader(given),
    )
    call = service or partial(call_tool, operators)
    if tool is not None:
        click.echo(call(tool, dict(argument.split("=", 1) for argument in arguments)))
        return
    _require_sdk()
    from advisor.service.mcp.server import serve_stdio

    click.echo("serving MCP on standard input and output; --call diagnose shows what an agent gets", err=True)
    serve_stdio(call)


def _make_chain_reader(given: SourceSpec) -> "ReadChains | None":
    """Return the function that reads Ray objects; None unless the input is a cluster."""
    if not isinstance(given.live, KubernetesSpec):
        return None
    from advisor.sources.kubernetes.api.client import ClientSettings
    from advisor.sources.kubernetes.chain_reader import read_chains

    kubeconfig = Path(given.live.kubeconfig) if given.live.kubeconfig else None
    return partial(read_chains, ClientSettings(kubeconfig=kubeconfig, context=given.live.context or ""))


def _require_sdk() -> None:
    try:
        with fast_imports():
            import_module("advisor.service.mcp.server")
    except ImportError as error:
        raise SettingsError(f"the MCP server needs its SDK: {error}", hint=make_install_hint("mcp")) from error


def _check_inputs(given: SourceSpec, fleet: Path | None, *, has_service: bool) -> None:
    if not has_service and fleet is None:
        require_input(given)
    elif given.live or given.files or (has_service and fleet):
        raise click.UsageError("--service and --fleet each go without another input.")
    for path in (file.path.absolute() for file in given.files if not file.is_stored):
        raise click.UsageError(f"{path} is no file or folder; pipes cannot be read again for each call.")


def _find_sources(given: SourceSpec, fleet: Path | None) -> Mapping[str, "Source"]:
    """Return the configured operators by name, as of now."""
    from advisor.cli.analyzing.fleet_command import list_entries

    if fleet is not None or (isinstance(given.live, PrometheusSpec) and not given.files):
        return {entry.name: entry for entry in list_entries(FleetOptions(fleet), given)}
    return {"operator": partial(open_source, given, StderrReporter(ignore_progress))}
