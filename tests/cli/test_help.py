"""The order and the sections of --help."""

import re
import shlex

import click
import pytest

from advisor.cli.analyzing.analyze import analyze
from advisor.cli.commands import cli
from tests.support import run


def read_sections(capsys: pytest.CaptureFixture[str], *command: str) -> dict[str, str]:
    """Return the text below each heading of a help, in order; "" has what precedes the first."""
    assert run(*command, "--help") == 0
    parts = re.split(r"^(\S.*):\n", capsys.readouterr().out, flags=re.MULTILINE)
    return dict(zip(["", *parts[1::2]], parts[::2], strict=True))


def test_usual_commands_come_first_and_exit_codes_last(capsys: pytest.CaptureFixture[str]) -> None:
    sections = read_sections(capsys)
    groups = [re.findall(r"^  ([a-z]+)  ", text, re.MULTILINE) for text in sections.values()]
    assert groups[1] == ["demo", "analyze", "why", "check", "docs"]
    assert sorted(name for group in groups for name in group) == cli.list_commands(click.Context(cli))
    assert list(sections)[-1] == "Exit codes"


def test_each_option_of_analyze_is_in_one_small_section(capsys: pytest.CaptureFixture[str]) -> None:
    groups = [
        re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE) for text in read_sections(capsys, "analyze").values()
    ]
    flags = [param.opts[0] for param in analyze.params if isinstance(param, click.Option)]
    assert sorted(flag for group in groups[1:-1] for flag in group) == sorted(flags)
    assert groups[-1] == ["--help"]
    assert max(map(len, groups)) <= 10


def test_analyze_begins_with_two_valid_examples(capsys: pytest.CaptureFixture[str]) -> None:
    examples = re.findall(r"^ +kuberay-advisor analyze (.+)", read_sections(capsys, "analyze")[""], re.MULTILINE)
    assert len(examples) == 2
    for example in examples:
        assert any(
            analyze.make_context("analyze", shlex.split(example)).params[name] for name in ("use_kubernetes", "url")
        )
