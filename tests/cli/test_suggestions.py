"""Suggestions for mistyped commands, options and keys."""

import re
from pathlib import Path

import pytest

from tests.support import run


@pytest.mark.parametrize(
    ("args", "said"),
    [
        (("anlyze",), r"'anlyze'.* analyze\?"),
        (("help",), "'help'.* --help"),
        (("version",), "'version'.* --version"),
        (("xyz",), "'xyz'.* analyze, backtest, "),
        (("analyze", "--promtheus", "x"), "'--prometheus'"),
        (("explain", "hotkey"), r"hint: .* hot-key\?"),
        (("explain", "Outlok"), r"hint: .* outlook\?"),
        (("explain", "xyz"), "hint: .* api-server-slow, "),
        (("metrics", "workqueue_dept"), r"hint: .* workqueue_depth\?"),
        (("metrics", "xyz"), "hint: .*list"),
        (("analyze", "--facts", "x", "--set", "threshold.a=1"), r"hint: .* thresholds\?"),
        (("analyze", "--facts", "x", "--set", "thresholds.wait_target=1"), r"hint: .* wait_target_seconds\?"),
        (("analyze", "http://a:9090"), "--prometheus.*--scrape.*--sidecar http://a:9090"),
        (("analyze", "nothing"), "nothing: no such file"),
        (("analyze", "--prometheus", "localhost:9090"), "hint: .* http://localhost:9090"),
        (("analyze", "--scrape", "localhost:8080/metrics"), "http://localhost:8080/metrics"),
        (("serve", "--listen-port", "0", "--listen-host", "nohost.invalid"), r"nohost\.invalid.*unknown"),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, tuple) else "",
)
@pytest.mark.long_except("analyze --facts x --set thresholds.wait_target=1-")
def test_typo_gets_a_suggestion_on_stderr(
    args: tuple[str, ...],
    said: str,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> None:
    monkeypatch.chdir(tmp_path)
    assert run(*args) in (2, 3)
    printed = capsys.readouterr()
    assert re.search(said, printed.err)
    assert printed.out == ""


def test_suggestion_does_not_repeat_a_password(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("analyze", "--prometheus", "user:secret@host:9090") == 2
    assert "secret" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("option", "text", "said"),
    [
        ("--facts", "controler: {}\n", r"`controler`.*`\$`\nhint: .* controllers\?"),
        ("--facts", "xyz: {}\n", "hint: .*docs formats facts-file"),
        (
            "--facts",
            "controllers: {raycluster: {utilization: 1}}\n",
            r"`utilization`.*`\$\.controllers\.raycluster`\nhint: .* utilisation\?",
        ),
        ("--fleet", "operator: []\n", r" operators\?"),
        ("--fleet", "operators: [{name: a, promtheus: {}}]\n", r" prometheus\?"),
    ],
)
def test_a_wrong_key_in_a_file_gets_a_suggestion(
    option: str, text: str, said: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "mit Leerzeichen und \u00fc.yaml"
    path.write_text(text, encoding="utf-8")
    assert run("analyze", option, str(path), "--out", str(tmp_path / "out")) in (2, 3)
    errors = capsys.readouterr().err
    assert re.search(said, errors)
    assert str(path) in errors


@pytest.mark.parametrize("option", ["--facts", "--fleet"])
def test_folder_given_as_file_is_reported_as_folder(
    option: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "d").mkdir()
    assert run("analyze", option, str(tmp_path / "d"), "--out", str(tmp_path / "out")) in (2, 3)
    assert f"{tmp_path / 'd'}: is a folder" in capsys.readouterr().err


def test_help_is_not_truncated_in_a_narrow_terminal(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "40")
    assert run("--help") == 0
    printed = capsys.readouterr().out
    assert "..." not in printed.partition("Start here:")[2]
    assert "completion" in printed.partition("Start here:")[2]
