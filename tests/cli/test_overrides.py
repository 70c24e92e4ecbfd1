"""Overrides on the command line: version and arguments of the operator."""

import json
import re
from pathlib import Path

import pytest

from advisor.knowledge.versions import latest
from fakes.paths import ROOT
from tests.messages import Mentions
from tests.support import UNSIMULATED_FLAG, run

SAMPLES = ROOT / "advisor" / "examples" / "saturated-one-worker" / "metrics.om.gz"


def test_args_option_supplies_qps_and_burst(capsys: pytest.CaptureFixture[str]) -> None:
    stated = ("--version", "1.7.0", "--args", "--qps=37 --burst '74'")
    assert run("analyze", "--recording", str(SAMPLES), "--output", "json", UNSIMULATED_FLAG, *stated) == 0
    settings = json.loads(capsys.readouterr().out)["settings"]
    assert (settings["qps"]["value"], settings["burst"]["value"]) == (37.0, 74.0)
    assert (settings["version"], settings["version_inferred"]) == ("1.7.0", False)


@pytest.mark.long
def test_overrides_take_precedence_over_the_recording(capsys: pytest.CaptureFixture[str]) -> None:
    stated = ("--args", "--qps=37")
    assert run("analyze", "--recording", str(SAMPLES.parent), "--output", "json", UNSIMULATED_FLAG, *stated) == 0
    settings = json.loads(capsys.readouterr().out)["settings"]
    assert (settings["qps"]["value"], settings["version"]) == (37.0, "1.7.0")


@pytest.mark.parametrize("version", ["9.1.0", "10.0", "nightly"])
@pytest.mark.long
def test_a_release_newer_than_all_known_is_treated_as_the_newest(
    version: str, data: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    samples = str(data / "recordings" / "throttled-one-worker" / "metrics.om.gz")
    options = ("--recording", samples, "--args=--enable-some-new-switch --qps=5 --burst=10")
    assert run("analyze", *options, "--version", version) == 0
    text = capsys.readouterr().out
    assert run("analyze", *options, "--version", latest().series) == 0
    # The note on the release takes a line, for which the short report leaves out the entry "Needed".
    newest = re.sub(r"\nNeeded .*", "", capsys.readouterr().out)
    assert text.partition("\nData ")[0] == newest.partition("\nData ")[0] != ""
    assert text.count("treated as") == 1
    assert " ".join(text.split()) == Mentions(f"operator {version} ... treated as {latest().series}")
    assert f"chart {latest().series}\n" in text


def test_args_take_precedence_over_facts_with_a_note(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    facts = tmp_path / "a.facts.yaml"
    facts.write_text(
        "operator: {name: kuberay, version: '1.6.0'}\n"
        "controllers: {raycluster: {depth_mean: 60}}\n"
        "client: {qps: 100, burst: 30}\n",
        encoding="utf-8",
    )
    stated = ("--version", "1.7.0", "--args", "--qps=5 --reconcile-concurrency=3")
    assert run("analyze", "--facts", str(facts), "--output", "json", *stated) == 0
    report = json.loads(capsys.readouterr().out)
    settings = report["settings"]
    assert (settings["version"], settings["qps"]["value"], settings["concurrency"]["value"]) == ("1.7.0", 5.0, 3.0)
    assert report["figures"]["controllers.raycluster.max_concurrent_reconciles"]["value"] == 3.0
    notes = [f"{note['where']}: {note['message']}" for note in report["source"]["notes"]]
    assert notes == [Mentions("command line ... client.qps 5 ... 100 ... a.facts.yaml")]
