"""Types of the options of all commands."""

import contextlib
import math

import click
import pytest

from advisor.cli.commands import cli
from advisor.errors import SettingsError
from advisor.manifests.inject.options import Options


@pytest.mark.parametrize("text", ["nan", "inf", "-inf", "1e999"])
def test_no_option_gives_a_number_that_is_not_finite(text):
    context, accepted = click.Context(cli), []
    for name in cli.list_commands(context):
        for option in cli.get_command(context, name).params:
            with contextlib.suppress(click.BadParameter):
                value = option.type.convert(text, option, context)
                items = value if isinstance(value, tuple) else (value,)
                if any(isinstance(item, float) and not math.isfinite(item) for item in items):
                    accepted.append(f"{name} {option.opts[0]}")
    assert accepted == []


@pytest.mark.parametrize("name", ["cpu", "memory"])
def test_infinite_quantity_of_inject_is_rejected(name):
    with pytest.raises(SettingsError, match=f"--{name}"):
        Options(image="advisor", **{name: "1e999"})
