"""Types of options, and groups of options that become one argument."""

import functools
import math
import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import click

from advisor.sources.text.log_time import parse_duration

Command = Callable[..., object]

PATH = click.Path(path_type=Path)
EXISTING_FILE = click.Path(exists=True, dir_okay=False, readable=True, path_type=Path)
ENGINES = ("local", "ray")
"""As in advisor.analysis.engines.base, which is not imported to list the commands."""
_MIN_SECONDS = 0.1
_MAX_PORT = 65_535
_HAS_INPUT = "advisor.has_input"
_PACKAGE = Path(__file__).resolve().parents[2]
_EXAMPLES = Path("advisor", "examples")


class _InputPath(click.Path):
    """A path to read. The manual's paths below advisor/examples also work outside a checkout."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Return the path, or that of the installed example if nothing else has this path."""
        path = Path(value)
        is_example = path.is_relative_to(_EXAMPLES) and not os.path.lexists(path)
        if is_example and os.path.exists(installed := _PACKAGE.parent / path):
            value = installed
        return super().convert(value, param, ctx)


INPUT_PATH = _InputPath(path_type=Path)


class Duration(click.ParamType[float]):
    """Seconds of a text such as 90s, 5m, 1h30m or 7d."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the seconds; reject less than 0.1 s."""
        try:
            seconds = parse_duration(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)
        if seconds < _MIN_SECONDS:
            self.fail(f"{value!r} is shorter than {_MIN_SECONDS:g} s", param, ctx)
        return seconds


class NumberRange(click.FloatRange):
    """A number within bounds. Click's own range lets "nan" pass."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the number."""
        number = float(super().convert(value, param, ctx))
        if math.isnan(number):
            self.fail(f"{value!r} is not a number", param, ctx)
        return number


class Address(click.ParamType[tuple[str, int]]):
    """Host and port to serve at; `hint` is an example for the error message."""

    name = "address"

    def __init__(self, default_host: str, hint: str) -> None:
        self._default_host = default_host
        self._hint = hint

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> tuple[str, int]:
        """Return the host without brackets, and the port."""
        if isinstance(value, tuple):
            return value
        host, _, port = str(value).rpartition(":")
        if not (port.isascii() and port.isdigit()) or int(port) > _MAX_PORT:
            self.fail(f"{value!r} is no address such as {self._hint}", param, ctx)
        return host.removeprefix("[").removesuffix("]") or self._default_host, int(port)


def output_option(help: str, *forms: str, argument: str = "output") -> Callable[[Command], Command]:
    """Return the option ``--output``; the first form is the default."""
    return click.option("--output", argument, type=click.Choice(forms), default=forms[0], show_default=True, help=help)


def set_option(help: str) -> Callable[[Command], Command]:
    """Return the option ``--set``."""
    return click.option("--set", "assignments", multiple=True, metavar="SECTION.NAME=VALUE", help=help)


def check_out(path: Path | None, *, may_be_folder: bool = False) -> None:
    """Reject an ``--out`` that cannot be written, before work that can take minutes."""
    if path is not None and not path.absolute().parent.is_dir():
        raise click.UsageError(f"--out: there is no folder {path.absolute().parent}.")
    if path is not None and path.is_dir() and not may_be_folder:
        raise click.UsageError(f"--out: {path} is a directory; name a file in it.")


def option_group(
    argument: str, options: Sequence[Callable[[Any], Any]], take: Callable[[dict[str, Any]], object]
) -> Callable[[Command], Command]:
    """Return a decorator that combines options into one argument, which `take` builds from their values."""

    def decorate(command: Command) -> Command:
        @functools.wraps(command)
        def with_group(**values: Any) -> object:
            return command(**{argument: take(values)}, **values)

        wrapped: Command = with_group
        for option in reversed(options):
            wrapped = option(wrapped)
        return wrapped

    return decorate


def select_input(context: click.Context, _: click.Parameter, value: Any) -> Any:
    """Record that an input is selected; the callback of every input option."""
    context.meta[_HAS_INPUT] = context.meta.get(_HAS_INPUT) or bool(value)
    return value


def has_input() -> bool:
    """Whether an option has selected an input."""
    return bool(click.get_current_context().meta.get(_HAS_INPUT))


def take_given(values: dict[str, Any], first: str, others: Sequence[str], owner: str) -> dict[str, Any] | None:
    """Move options out of ``values``; if the first is not given, reject the others and return None."""
    given = {name: values.pop(name) for name in (first, *others)}
    if given[first]:
        return given
    reject_stray_options(given, owner)
    return None


def reject_stray_options(values: dict[str, Any], owner: str) -> None:
    """Reject any of these options that is given, because it needs the option ``owner``."""
    for param in click.get_current_context().command.params:
        if values.get(param.name or ""):
            raise click.UsageError(f"{param.opts[0]} belongs to {owner}.")
