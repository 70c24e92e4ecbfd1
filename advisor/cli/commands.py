"""The group of commands, and the module of each.

Only the module of the command that runs is imported: all of them would more than double the start-up time.
"""

from importlib import import_module
from importlib.util import find_spec

import click

from advisor import __version__
from advisor.cli.imports import fast_imports
from advisor.errors import nearest

_SECTIONS = {
    "Start here": {
        "demo": "advisor.cli.serving.demo",
        "analyze": "advisor.cli.analyzing.analyze",
        "why": "advisor.cli.analyzing.why",
        "check": "advisor.cli.check",
        "docs": "advisor.cli.manual",
    },
    "Change settings and check the result": {
        "whatif": "advisor.cli.forecasting.whatif",
        "size": "advisor.cli.forecasting.size",
        "compare": "advisor.cli.analyzing.compare",
        "gate": "advisor.cli.analyzing.gate",
    },
    "Run in a cluster": {
        "serve": "advisor.cli.serving.serve",
        "sidecar": "advisor.cli.serving.sidecar",
        "inject": "advisor.cli.inject",
    },
    "Record and simulate": {
        "record": "advisor.cli.analyzing.record",
        "simulate": "advisor.cli.forecasting.simulate",
        "backtest": "advisor.cli.forecasting.backtest",
    },
    "Look up": {
        "explain": "advisor.cli.reference",
        "metrics": "advisor.cli.reference",
        "profiles": "advisor.cli.reference",
    },
    "Connect other tools": {
        "mcp": "advisor.cli.serving.mcp",
        "completion": "advisor.cli.reference",
    },
}
"""The module of each command, under its heading and in the order of the help."""
_MODULES = {name: module for section in _SECTIONS.values() for name, module in section.items()}
_HINTS = {
    "help": "write --help behind any command, or alone",
    "version": "write kuberay-advisor --version",
}
"""Words that are commands in other programs, and what to use here."""
_MAX_SHORT_HELP_CHARACTERS = 1000
"""Length limit of a short help text, high enough that click truncates none."""
_EXIT_CODES = (
    "0 done; 1 --fail-on, --fail-on-worse, --check, check or gate failed; 2 invalid usage; 3 input cannot be read or "
    "output cannot be written; 4 nothing to analyse; 70 fault of this program; 130 interrupted; 141 output pipe "
    "closed; 143 terminated."
)


_SIMULATOR = find_spec("advisor.simulator.simulation")
_BUILD = "" if _SIMULATOR is None or str(_SIMULATOR.origin).endswith(".py") else " (compiled)"


class _Commands(click.Group):
    """A command group that imports commands on demand."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all commands."""
        return sorted(_MODULES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return the command, or None if there is none of that name."""
        if cmd_name not in _MODULES:
            return None
        with fast_imports():
            command = getattr(import_module(_MODULES[cmd_name]), cmd_name)
        assert isinstance(command, click.Command)
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Return the command that the first word names, or suggest one."""
        word = args[0]
        if word in _MODULES or word.startswith("-"):
            return super().resolve_command(ctx, args)
        otherwise = f"commands are {', '.join(self.list_commands(ctx))}"
        hint = _HINTS.get(word) or nearest(word, self.list_commands(ctx), otherwise)
        raise click.UsageError(f"No such command {word!r}; {hint}", ctx)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the commands, then the options, then the exit codes."""
        self.format_commands(ctx, formatter)
        click.Command.format_options(self, ctx, formatter)
        with formatter.section("Exit codes"):
            formatter.write_text(_EXIT_CODES)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands by section, each with its whole first sentence."""
        width = max(map(len, _MODULES))
        for title, names in _SECTIONS.items():
            rows = [
                (name.ljust(width), command.get_short_help_str(_MAX_SHORT_HELP_CHARACTERS))
                for name in names
                if (command := self.get_command(ctx, name)) is not None
            ]
            with formatter.section(title):
                formatter.write_dl(rows)


@click.group(cls=_Commands, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(__version__, prog_name="kuberay-advisor", message=f"%(prog)s, version %(version)s{_BUILD}")
def cli() -> None:
    """Find what holds a KubeRay operator back, and what to set.

    Without a cluster, try kuberay-advisor demo. Write --help behind a command for its options.
    """
