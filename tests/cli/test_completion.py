"""Shell completion in a real bash."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from advisor.diagnosis.findings import RULES
from advisor.knowledge import METRICS
from tests.cli.program import COMMAND
from tests.support import run, skip_unless_linux

Suggest = Callable[..., list[str]]
_ASK = """
source completion.bash
COMP_WORDS=({words}) COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
$(complete -p kuberay-advisor | sed 's/.*-F \\([^ ]*\\).*/\\1/') kuberay-advisor
printf '%s\\n' "${{COMPREPLY[@]}}"
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the completion script and a ``kuberay-advisor`` executable."""
    skip_unless_linux()  # the bash of macOS is too old for completion
    directory = tmp_path_factory.mktemp("completion")
    program = directory / "kuberay-advisor"
    path = os.pathsep.join(filter(None, sys.path))
    program.write_text(f'#!/bin/sh\nPYTHONPATH="{path}" exec "{COMMAND[0]}" -c "{COMMAND[2]}" "$@"\n', encoding="utf-8")
    program.chmod(0o755)
    done = subprocess.run([program, "completion", "bash"], capture_output=True, check=True)
    (directory / "completion.bash").write_bytes(done.stdout)
    return directory


def complete(folder: Path, *words: str) -> list[str]:
    """Return bash's completions for the last word after ``kuberay-advisor``."""
    quoted = " ".join(f"'{word}'" for word in ("kuberay-advisor", *words))
    # compopt works only during a real completion, so this stub prints its arguments.
    script = 'compopt() { echo "compopt $1 $2"; }\n' + _ASK.format(words=quoted)
    done = subprocess.run(
        ["bash", "--norc", "-c", script],
        cwd=folder,
        env={**os.environ, "PATH": f"{folder}{os.pathsep}{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stderr == ""
    return done.stdout.split("\n")[:-1]


@pytest.fixture
def suggest(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Suggest:
    """A function that calls the program as the completion script does, and returns its ``type,value`` lines."""

    def call(*words: str) -> list[str]:
        monkeypatch.setenv("_KUBERAY_ADVISOR_COMPLETE", "bash_complete")
        monkeypatch.setenv("COMP_WORDS", " ".join(("kuberay-advisor", *words)))
        monkeypatch.setenv("COMP_CWORD", str(len(words)))
        assert run() == 0
        return capsys.readouterr().out.splitlines()

    return call


@pytest.mark.long
def test_subcommands_are_completed(folder: Path) -> None:
    assert complete(folder, "co") == ["compare", "completion"]


@pytest.mark.long
def test_options_and_their_values_are_completed(folder: Path, suggest: Suggest) -> None:
    assert complete(folder, "analyze", "--fa") == ["--facts", "--fail-on"]
    assert suggest("analyze", "--output", "") == ["plain,text", "plain,json", "plain,markdown", "plain,html"]


def test_finding_codes_are_completed(suggest: Suggest) -> None:
    assert suggest("explain", "") == [f"plain,{rule.code.value}" for rule in RULES]
    assert suggest("explain", "hot") == ["plain,hot-key"]


def test_metric_names_are_completed(suggest: Suggest) -> None:
    assert suggest("metrics", "workqueue_d") == [
        f"plain,{metric.name}" for metric in METRICS if metric.name.startswith("workqueue_d")
    ]


@pytest.mark.long
def test_file_options_fall_back_to_file_completion(folder: Path, suggest: Suggest) -> None:
    assert complete(folder, "analyze", "--facts", "") == ["compopt -o default", ""]
    assert suggest("analyze", "--recording", "/tmp/x") == ["file,/tmp/x"]
    assert suggest("whatif", "--workload", "") == ["file,"]


@pytest.mark.parametrize(("shell", "said"), [("zsh", "#compdef kuberay-advisor"), ("fish", "complete --no-files")])
def test_zsh_and_fish_get_their_own_scripts(shell: str, said: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run("completion", shell) == 0
    printed = capsys.readouterr().out
    assert said in printed
    assert f"_KUBERAY_ADVISOR_COMPLETE={shell}_complete" in printed


def test_unknown_shell_error_lists_supported_shells(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("completion", "tcsh") == 2
    assert "'bash', 'fish', 'zsh'" in capsys.readouterr().err
