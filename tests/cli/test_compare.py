import json
from pathlib import Path

import pytest

from advisor.report.rendering.json_report import render_json
from fakes.reports import EXAMPLE, example
from tests.analysis.report_examples import AFTER, after_ten
from tests.messages import Mentions
from tests.recorded_reports import report_on
from tests.support import Golden, run

FACTS = """
operator: {version: "1.7.0"}
"""


@pytest.fixture(scope="module")
def written(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, str]:
    """Write the worked example's two JSON reports; return their paths."""
    folder = tmp_path_factory.mktemp("reports")
    before, after = folder / "before.json", folder / "after.json"
    before.write_text(render_json(report_on(EXAMPLE)), encoding="utf-8")
    after.write_text(render_json(after_ten()), encoding="utf-8")
    return str(before), str(after)


@pytest.mark.long
def test_recordings_are_compared(capsys: pytest.CaptureFixture[str], golden: Golden) -> None:
    assert run("compare", str(EXAMPLE), str(AFTER)) == 0
    printed = capsys.readouterr()
    golden.check("comparison/worked-example.txt", printed.out)
    assert printed.err == ""


def test_reports_are_compared(written: tuple[str, str], capsys: pytest.CaptureFixture[str], golden: Golden) -> None:
    assert run("compare", *written) == 0
    golden.check("comparison/worked-example.txt", capsys.readouterr().out)


def test_html_output_matches_golden(
    written: tuple[str, str], capsys: pytest.CaptureFixture[str], golden: Golden
) -> None:
    assert run("compare", *written, "--output", "html") == 0
    golden.check_page("comparison/worked-example.html", capsys.readouterr().out)


@pytest.mark.long
def test_inputs_may_be_of_different_kinds(
    written: tuple[str, str], capsys: pytest.CaptureFixture[str], golden: Golden
) -> None:
    assert run("compare", written[0], str(AFTER), "--verbose") == 0
    golden.check("comparison/worked-example-verbose.txt", capsys.readouterr().out)


def test_a_metrics_file_alone_is_enough(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("compare", str(EXAMPLE / "metrics.om.gz"), str(AFTER / "metrics.om.gz")) == 0
    printed = capsys.readouterr().out
    assert " ".join(printed.split()) == Mentions("better ... operator delay ... before ... 5 s to 10 s after")


@pytest.mark.long
def test_a_facts_file_is_an_input(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    facts = tmp_path / "before.yaml"
    facts.write_text(FACTS, encoding="utf-8")
    assert run("compare", str(facts), str(AFTER)) == 0
    assert "cannot be compared" in capsys.readouterr().out


def test_json_output_is_one_comparison_document(written: tuple[str, str], capsys: pytest.CaptureFixture[str]) -> None:
    assert run("compare", *written, "--output", "json") == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["schema"], document["outcome"]) == ("kuberay-advisor/comparison/v1", "better")


def test_markdown_output_matches_golden(
    written: tuple[str, str], capsys: pytest.CaptureFixture[str], golden: Golden
) -> None:
    assert run("compare", *written, "--output", "markdown") == 0
    golden.check("comparison/worked-example.md", capsys.readouterr().out)


@pytest.mark.parametrize(("swapped", "code"), [(False, 0), (True, 1)])
def test_fail_on_worse_exits_with_1_only_when_worse(written: tuple[str, str], *, swapped: bool, code: int) -> None:
    sides = written[::-1] if swapped else written
    assert run("compare", *sides, "--fail-on-worse") == code
    assert run("compare", *sides) == 0


def test_set_option_changes_the_tolerance(written: tuple[str, str], capsys: pytest.CaptureFixture[str]) -> None:
    assert run("compare", *written, "--output", "json", "--set", "comparison.delay_tolerance=100") == 0
    assert json.loads(capsys.readouterr().out)["outcome"] == "no clear change"


@pytest.mark.parametrize(
    ("content", "code", "error"),
    [
        (None, 3, "No such file or directory\nhint: check the path"),
        ("{}", 3, "missing required field"),
        ("no json", 3, "JSON is malformed"),
        ("[" * 100_000, 3, "this is no report"),
    ],
)
def test_unreadable_report_is_named_in_the_error(
    content: str | None, code: int, error: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "before.json"
    if content is not None:
        path.write_text(content, encoding="utf-8")
    assert run("compare", str(path), str(AFTER)) == code
    printed = capsys.readouterr()
    assert f"error: {path}: " in printed.err
    assert error in printed.err
    assert printed.out == ""


def test_a_report_without_findings_is_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    document = json.loads(render_json(example()))
    document["findings"] = []
    path = tmp_path / "empty.json"
    path.write_text(json.dumps(document), encoding="utf-8")
    assert run("compare", str(path), str(AFTER)) == 3
    assert "no finding" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("args", "code"), [((), 2), ((str(EXAMPLE),), 2), ((str(EXAMPLE), "/no/such/folder"), 3)], ids=str
)
@pytest.mark.long
def test_wrong_use_and_missing_input_have_their_exit_codes(args: tuple[str, ...], code: int) -> None:
    assert run("compare", *args) == code


@pytest.mark.long
def test_terminal_gets_colour(
    written: tuple[str, str], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    assert run("compare", *written) == 0
    assert "\x1b[1;32mIt got better" in capsys.readouterr().out
