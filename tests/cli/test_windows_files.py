"""Files from Windows: byte order marks, CRLF, and PowerShell's UTF-16."""

import gzip
import json
from collections.abc import Callable
from pathlib import Path

import pytest

from advisor.sources.text.text_stream import LineReader
from tests.cli.program import EXAMPLE
from tests.support import run


def with_mark(text: str) -> bytes:
    """UTF-8 with a byte order mark and CRLF."""
    return text.replace("\n", "\r\n").encode("utf-8-sig")


def of_powershell(text: str) -> bytes:
    """UTF-16 with a byte order mark and CRLF."""
    return text.replace("\n", "\r\n").encode("utf-16")


FORMS = pytest.mark.parametrize("form", [with_mark, of_powershell])


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The example, uncompressed and with a shorter log."""
    folder = tmp_path_factory.mktemp("small recording")
    for path in EXAMPLE.iterdir():
        data = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
        lines = data.splitlines(keepends=True)
        cut = lines[:300] if path.name.startswith("operator") else lines
        (folder / path.name.removesuffix(".gz")).write_bytes(b"".join(cut))
    return folder


def report(path: Path, capsys: pytest.CaptureFixture[str]) -> str:
    assert run("analyze", "--recording", str(path)) == 0
    return capsys.readouterr().out


@FORMS
@pytest.mark.long
def test_recording_gives_the_same_report(
    form: Callable[[str], bytes], small: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for path in small.iterdir():
        (tmp_path / path.name).write_bytes(form(path.read_text(encoding="utf-8")))
    assert report(tmp_path, capsys) == report(small, capsys)


@FORMS
def test_facts_and_reports_are_read(
    form: Callable[[str], bytes], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    facts = tmp_path / "a.yaml"
    facts.write_bytes(form("controllers:\n  raycluster:\n    max_concurrent_reconciles: 1\n    utilisation: 1\n"))
    assert run("analyze", "--facts", str(facts), "--output", "json") == 0
    document = capsys.readouterr().out
    assert json.loads(document)["schema"] == "kuberay-advisor/report/v1"
    (tmp_path / "b.json").write_bytes(form(document))
    assert run("compare", str(tmp_path / "b.json"), str(tmp_path / "b.json")) == 0


def test_settings_and_tokens_are_read(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    settings = tmp_path / "a.toml"
    settings.write_bytes(with_mark("[listen]\nport = 8123\n"))
    assert run("serve", "--config", str(settings), "--print-config") == 0
    assert "8123" in capsys.readouterr().out
    token = tmp_path / "token"
    token.write_bytes(with_mark("secret\n"))
    scrape = ("--scrape", "http://127.0.0.1:1", "--for", "0.1s", "--interval", "0.1s")
    assert run("analyze", *scrape, "--bearer-token-file", str(token)) == 3
    assert "Connection refused" in capsys.readouterr().err


@pytest.mark.parametrize("chunk_bytes", [2, 3, 5, 4096])
@FORMS
def test_lines_are_decoded_at_any_chunk_size_and_in_gzip(
    form: Callable[[str], bytes], chunk_bytes: int, tmp_path: Path
) -> None:
    lines = ["\u00fcber", "", "\U0001f600 b"]
    for packed in (bytes, gzip.compress):
        path = tmp_path / "text"
        path.write_bytes(packed(form("\n".join([*lines, ""]))))
        assert [line.decode() for line in LineReader(path, chunk_bytes=chunk_bytes)] == lines


@pytest.mark.parametrize("data", [b"", b"a", b"\xef\xbb", b"\xff"])
def test_file_shorter_than_a_bom_is_unchanged(data: bytes, tmp_path: Path) -> None:
    path = tmp_path / "text"
    path.write_bytes(data)
    assert b"".join(LineReader(path)) == data
