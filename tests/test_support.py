import os
from pathlib import Path

import pytest

from tests.support import Golden, golden_from, leave_out, link_entries


class TestGolden:
    def test_same_text_passes(self, tmp_path: Path) -> None:
        (tmp_path / "a.txt").write_bytes(b"one\n")
        Golden(tmp_path).check("a.txt", "one\n")

    def test_other_text_fails_with_diff(self, tmp_path: Path) -> None:
        (tmp_path / "a.txt").write_bytes(b"one\ntwo\n")
        with pytest.raises(pytest.fail.Exception, match=r"(?s)-two\n.*\+three\n"):
            Golden(tmp_path).check("a.txt", "one\nthree\n")
        assert (tmp_path / "a.txt").read_bytes() == b"one\ntwo\n"

    @pytest.mark.parametrize("text", ["one", "one\r\n", "one\n\n", ""])
    def test_line_endings_are_compared(self, tmp_path: Path, text: str) -> None:
        (tmp_path / "a.txt").write_bytes(b"one\n")
        with pytest.raises(pytest.fail.Exception, match="differs"):
            Golden(tmp_path).check("a.txt", text)

    def test_missing_file_fails(self, tmp_path: Path) -> None:
        with pytest.raises(pytest.fail.Exception, match="does not exist"):
            Golden(tmp_path).check("a.txt", "one\n")
        assert not list(tmp_path.iterdir())

    def test_update_writes_what_a_later_run_accepts(self, tmp_path: Path) -> None:
        Golden(tmp_path, update=True).check("sub/a.txt", "é\r\n")
        Golden(tmp_path).check("sub/a.txt", "é\r\n")

    @pytest.mark.parametrize(
        ("environ", "update"),
        [({}, False), ({"UPDATE_GOLDEN": "0"}, False), ({"UPDATE_GOLDEN": "1"}, True), ({"CI": "true"}, False)],
    )
    def test_update_golden_variable_enables_update(self, tmp_path: Path, environ: dict[str, str], update: bool) -> None:
        assert golden_from(environ, tmp_path) == Golden(tmp_path, update=update)

    def test_update_is_refused_in_ci(self, tmp_path: Path) -> None:
        with pytest.raises(pytest.fail.Exception, match="CI only compares"):
            golden_from({"UPDATE_GOLDEN": "1", "CI": "true"}, tmp_path)


def test_linked_folders_are_merged_and_the_last_wins(tmp_path: Path) -> None:
    for name in ("own/cases/a", "own/cases/b", "external/cases/b", "external/field/c"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name)
    (tmp_path / "all").mkdir()
    merged = link_entries([tmp_path / "own", tmp_path / "external", tmp_path / "absent"], tmp_path / "all")
    texts = [path.read_text() for path in sorted(merged.glob("*/*"))]
    assert texts == ["own/cases/a", "external/cases/b", "external/field/c"]


def test_missing_tool_skips_locally_and_fails_in_ci() -> None:
    with pytest.raises(pytest.skip.Exception, match="no helm"):
        leave_out({}, "no helm")
    with pytest.raises(pytest.fail.Exception, match="no helm"):
        leave_out({"CI": "true"}, "no helm")


def test_callers_environment_does_not_reach_tests(monkeypatch: pytest.MonkeyPatch) -> None:
    leaked = {"NO_COLOR", "FORCE_COLOR", "TERM", "KUBECONFIG", "AWS_PROFILE", "HTTPS_PROXY", "https_proxy"}
    assert leaked.isdisjoint(os.environ)
    assert os.environ["COLUMNS"] == "80"
