"""Broken inputs give a clear error or a partial result, in bounded memory."""

import gzip
import json
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout
from io import StringIO
from pathlib import Path

import pytest

from fakes.paths import ROOT
from tests.cli.limited_memory import report_in_limited_memory
from tests.support import run

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker" / "metrics.om.gz"


def report(path: Path) -> dict[str, object]:
    """Return the JSON report on a partly readable file."""
    with redirect_stdout(StringIO()) as printed, redirect_stderr(StringIO()) as errors:
        code = run("analyze", "--recording", str(path), "--output", "json")
    assert (code, errors.getvalue()) == (0, "")
    return json.loads(printed.getvalue())


def get_notes(document: dict[str, object]) -> list[str]:
    source = document["source"]
    assert isinstance(source, dict)
    return [note["message"] for note in source["notes"]]


def get_finding_codes(document: dict[str, object]) -> list[str]:
    findings = document["findings"]
    assert isinstance(findings, list)
    return [finding["code"] for finding in findings]


@pytest.fixture(scope="module")
def lines() -> list[bytes]:
    """The shipped example's lines, without the end marker."""
    return [line for line in gzip.decompress(EXAMPLE.read_bytes()).splitlines() if line != b"# EOF"]


@pytest.fixture(scope="module")
def intact_codes() -> list[str]:
    return get_finding_codes(report(EXAMPLE))


def cut_in_half(lines: list[bytes]) -> bytes:
    """Sort the samples by time, compress them, and keep the first half."""
    comments = [line for line in lines if line.startswith(b"#")]
    samples = sorted((line for line in lines if not line.startswith(b"#")), key=lambda line: float(line.split()[-1]))
    whole = gzip.compress(b"\n".join([*comments, *samples]))
    return whole[: len(whole) // 2]


def other_encodings(lines: list[bytes]) -> bytes:
    """Insert Latin-1 and UTF-16 text between valid lines."""
    strange = ['workqueue_depth{name="h\u00e9"} 1 5'.encode("latin-1"), "workqueue_depth 1 5".encode("utf-16")]
    return b"\n".join([*lines[:50], *strange, *lines[50:], b"# EOF", b""])


def wrong_types(lines: list[bytes]) -> bytes:
    """Insert words, structures and dates in place of numbers."""
    strange = [b"workqueue_depth one 5", b'workqueue_depth{name="a"} {} 5', b"workqueue_depth 1 2026-01-01"]
    return b"\n".join([*lines[:50], *strange, *lines[50:], b"# EOF", b""])


@pytest.mark.parametrize(
    ("broken", "said"),
    [
        (cut_in_half, "cut off"),
        (other_encodings, "lines skipped"),
        (wrong_types, "lines skipped"),
    ],
)
@pytest.mark.long
def test_damaged_file_is_analysed_with_a_note(
    broken: Callable[[list[bytes]], bytes], said: str, lines: list[bytes], tmp_path: Path
) -> None:
    path = tmp_path / "metrics.om"
    path.write_bytes(broken(lines))
    document = report(path)
    assert get_finding_codes(document)[0] == "workers-saturated"
    assert any(said in note for note in get_notes(document)), get_notes(document)


def not_a_number(lines: list[bytes]) -> bytes:
    """Set about a third of the queue depths to NaN."""
    broken = [
        line.rsplit(b" ", 2)[0] + b" NaN " + line.rsplit(b" ", 1)[1]
        if line.startswith(b"workqueue_depth{") and index % 3 == 0
        else line
        for index, line in enumerate(lines)
    ]
    return b"\n".join([*broken, b"# EOF", b""])


def repeated(lines: list[bytes]) -> bytes:
    """Repeat all lines, as if two files were concatenated."""
    return b"\n".join([*lines, *lines, b"# EOF", b""])


def clock_set_back(lines: list[bytes]) -> bytes:
    """Reverse the order of samples, as if the clock jumped back."""
    return b"\n".join([*reversed(lines), b"# EOF", b""])


@pytest.mark.parametrize("broken", [not_a_number, repeated, clock_set_back])
@pytest.mark.long
def test_harmless_damage_keeps_the_findings(
    broken: Callable[[list[bytes]], bytes], lines: list[bytes], intact_codes: list[str], tmp_path: Path
) -> None:
    path = tmp_path / "metrics.om"
    path.write_bytes(broken(lines))
    assert get_finding_codes(report(path)) == intact_codes


@pytest.mark.parametrize("value", ["-0.5", ".nan", ".inf", "soon", "[1]", "2026-01-01"])
def test_invalid_facts_error_names_the_key(value: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "a.facts.yaml"
    path.write_text(f"controllers:\n  raycluster:\n    reconcile_seconds_mean: {value}\n", encoding="utf-8")
    assert run("analyze", "--facts", str(path)) == 3
    printed, errors = capsys.readouterr()
    assert not printed
    assert "controllers.raycluster.reconcile_seconds_mean" in errors
    assert "hint:" in errors


@pytest.mark.long
def test_negative_durations_in_the_log_are_skipped(tmp_path: Path) -> None:
    folder = tmp_path / "recording"
    folder.mkdir()
    (folder / "metrics.om.gz").write_bytes(EXAMPLE.read_bytes())
    entry = {"level": "info", "msg": "Reconciling", "controller": "raycluster", "namespace": "a", "name": "b"}
    records = [entry | {"ts": f"2026-01-01T00:00:{59 - second:02}.000Z", "reconcileID": "1"} for second in range(60)]
    (folder / "operator.log").write_text("\n".join(map(json.dumps, records)), encoding="utf-8")
    assert get_finding_codes(report(folder))[0] == "workers-saturated"


@pytest.mark.untraced
@pytest.mark.release
def test_million_label_values_are_cut_off_with_a_note(lines: list[bytes], tmp_path: Path) -> None:
    path = tmp_path / "metrics.om.gz"
    with gzip.open(path, "wb", compresslevel=1) as file:
        file.write(b"\n".join([*lines, b""]))
        for begin in range(0, 1_000_000, 10_000):
            file.write(b"".join(b'workqueue_depth{name="k%d"} 1 5\n' % index for index in range(begin, begin + 10_000)))
        file.write(b"# EOF\n")
    document = report_in_limited_memory(path)
    notes = get_notes(document)
    assert get_finding_codes(document)[0] == "workers-saturated"
    for message in ("samples of series beyond the first", "controllers left out"):
        assert any(note.startswith(message) for note in notes), notes


@pytest.mark.release
def test_a_line_of_a_gigabyte_is_skipped(lines: list[bytes], tmp_path: Path) -> None:
    path = tmp_path / "metrics.om.gz"
    piece = gzip.compress(b"x" * (1 << 24), compresslevel=1)
    with path.open("wb") as file:
        file.write(gzip.compress(b"\n".join([*lines[: len(lines) // 2], b""])))
        for _ in range(64):
            file.write(piece)
        file.write(gzip.compress(b"\n".join([b"", *lines[len(lines) // 2 :], b"# EOF", b""])))
    document = report_in_limited_memory(path)
    assert get_finding_codes(document)[0] == "workers-saturated"
    assert any("skipped" in note for note in get_notes(document)), get_notes(document)
