from pathlib import Path
from typing import Final

import pytest

from tests.manifests.inject.conftest import Command
from tests.support import Golden, run

NAMES: Final = ("kustomize-install", "configured")
SHARED: Final = (
    "configuration-mode", "default", "feature-gates", "logging", "logging-limited", "namespaced", "openshift-like"
)  # fmt: skip


@pytest.mark.parametrize("name", NAMES)
def test_output_matches_golden_and_remove_restores_input(
    name: str, data: Path, golden: Golden, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    source, injected, back = data / "inject" / f"{name}.yaml", tmp_path / "made.yaml", tmp_path / "back.yaml"
    assert run("inject", str(source), "--out", str(injected), "--image", "advisor:1") == 0
    golden.check(f"inject/{name}.yaml", injected.read_text(encoding="utf-8"))
    received = capsys.readouterr()
    assert received.out == ""
    golden.check(f"inject/{name}.txt", received.err)
    assert run("inject", str(injected), "--remove", "--out", str(back)) == 0
    golden.check(f"inject/{name}-removed.txt", capsys.readouterr().err)
    assert back.read_bytes() == source.read_bytes()


@pytest.mark.parametrize("name", SHARED)
@pytest.mark.long_except("logging-limited")
def test_chart_output_is_injected_idempotently_and_reversibly(
    name: str, all_shared: Path, golden: Golden, tmp_path: Path
) -> None:
    source, injected, again, back = all_shared / "manifests" / f"{name}.yaml", *(tmp_path / letter for letter in "mab")
    assert run("inject", str(source), "--out", str(injected), "--image", "advisor:1", "--quiet") == 0
    before, after = (path.read_text(encoding="utf-8").split("\n") for path in (source, injected))
    added, rest = [], iter(before)
    expected = next(rest, None)
    for line in after:
        if line == expected:
            expected = next(rest, None)
        else:
            added.append(line)
    assert expected is None, "a line of the input is missing"
    golden.check(f"inject/chart-{name}.txt", "\n".join(added) + "\n")
    assert run("inject", str(injected), "--check", "--image", "advisor:1") == 0
    assert run("inject", str(injected), "--out", str(again), "--image", "advisor:1") == 0
    assert again.read_bytes() == injected.read_bytes()
    assert run("inject", str(injected), "--remove", "--out", str(back)) == 0
    assert back.read_bytes() == source.read_bytes()


@pytest.mark.long
def test_pipe_preserves_crlf_and_bom_and_explains_on_stderr(command: Command, data: Path) -> None:
    given = b"\xef\xbb\xbf" + (data / "inject" / "configured.yaml").read_bytes().replace(b"\n", b"\r\n")
    injected = command("inject", given=given)
    assert injected.returncode == 0
    assert b"kuberay-advisor-sidecar" in injected.stdout
    assert b"\n" not in injected.stdout.replace(b"\r\n", b"")
    assert b"restarts the operator" in injected.stderr
    back = command("inject", "--remove", "--quiet", "-", given=injected.stdout)
    assert back.stdout == given
    assert back.stderr == b""


@pytest.mark.parametrize(("options", "risk"), [((), "watcher misses"), (("--native",), "restart takes longer")])
def test_explanation_names_the_risks_of_the_restart(
    data: Path, capsys: pytest.CaptureFixture[str], options: tuple[str, ...], risk: str
) -> None:
    assert run("inject", str(data / "inject" / "configured.yaml"), *options) == 0
    explanation = capsys.readouterr().err
    assert "can be marked Failed" in explanation
    assert risk in explanation


class TestCheck:
    def test_exit_code_is_1_only_if_something_would_change(
        self, data: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert run("inject", "--check", str(data / "inject" / "configured.yaml")) == 1
        assert run("inject", "--check", "--remove", str(data / "inject" / "configured.yaml")) == 0
        assert capsys.readouterr().out == ""

    def test_check_with_out_is_a_usage_error(self, data: Path, tmp_path: Path) -> None:
        assert run("inject", "--check", "--out", str(tmp_path / "x"), str(data / "inject" / "configured.yaml")) == 2


class TestWrongInput:
    @pytest.mark.parametrize(
        ("text", "code", "says"),
        [
            (b"a: [1\nb: 2\n", 3, "is not YAML"),
            (b"a: 1\nb: \x01\n", 3, "line 2"),
            (b"a: 1\nb: \xff\n", 3, "is not UTF-8, line 2"),
            (b"a: " + b"[" * 300 + b"]" * 300 + b"\nkind: Deployment\n", 3, "levels deep"),
            (b"", 4, "no KubeRay operator"),
            (b"kind: Deployment\nmetadata: {name: x}\n", 4, "there are x"),
        ],
    )
    def test_invalid_input_is_rejected_with_reason_and_no_output(
        self, text: bytes, code: int, says: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        path = tmp_path / "in.yaml"
        path.write_bytes(text)
        assert run("inject", str(path)) == code
        received = capsys.readouterr()
        assert received.out == ""
        assert says in received.err

    def test_missing_file_is_named_in_the_error(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        assert run("inject", str(tmp_path / "no")) == 3
        assert f"{tmp_path / 'no'}: cannot be read" in capsys.readouterr().err

    def test_folder_as_out_is_a_usage_error(self, data: Path, tmp_path: Path) -> None:
        assert run("inject", str(data / "inject" / "configured.yaml"), "--out", str(tmp_path)) == 2


def test_terminal_as_stdin_prints_help(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr("sys.stdin.isatty", lambda: True, raising=False)
    assert run("inject") == 0
    assert "Usage:" in capsys.readouterr().out
