"""Diagnoses of public incidents, against their model-labelled answers."""

import functools
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from advisor.analysis import Options, load_facts, make_report
from advisor.model.report import Report
from advisor.report.rendering.json_report import render_json
from advisor.sources.files.facts import read_facts
from lab.verdicts import Answer
from tests.analysis.contradictions import find_contradictions
from tests.report import readability

EVALUATION_KEYS = ("id", "title", "source", "stated", "expected")


def cases(shared: Path) -> Iterator[tuple[Path, dict[str, Any]]]:
    """Yield each case's path and expected answer."""
    for path in sorted((shared / "cases").glob("*.facts.yaml")):
        yield path.resolve(), yaml.load(path.read_bytes(), yaml.CSafeLoader)["expected"]


@functools.cache
def report(path: Path) -> Report:
    return make_report(load_facts(read_facts(path)), Options())


def list_faults(case_report: Report, expected: dict[str, Any]) -> list[str]:
    """List the differences between the report and the expected answer."""
    found = Answer.of(expected).faults(case_report)
    for figure in expected.get("figures", ()):
        value = case_report.figures.get(figure["name"])
        if value is None or abs(value.value - figure["value"]) > figure["tolerance"] * figure["value"]:
            found.append(f"{figure['name']} is {value and value.value}, not {figure['value']}")
    return found


def test_high_confidence_cases_are_right(all_keyed: Path, capsys: pytest.CaptureFixture[str]) -> None:
    rows = [(path, expected["confidence"], list_faults(report(path), expected)) for path, expected in cases(all_keyed)]
    with capsys.disabled():
        for path, confidence, wrong in rows:
            if wrong:
                sys.stdout.write(f"\n{path.name[:4]} ({confidence}): {'; '.join(wrong)}")
        for level in ("high", "medium", "low"):
            of_level = [wrong for _, confidence, wrong in rows if confidence == level]
            sys.stdout.write(f"\n{level}: {sum(not wrong for wrong in of_level)} of {len(of_level)} right")
        sys.stdout.write("\n")
    assert {path.name: wrong for path, confidence, wrong in rows if confidence == "high" and wrong} == {}


def test_keys_decide_the_setting_that_their_case_is_about(shared: Path) -> None:
    assert [path.name for path, expected in cases(shared) if Answer.of(expected).leaves_subject_open] == []


@pytest.mark.long
def test_default_reports_are_short_and_in_the_readers_words(all_keyed: Path) -> None:
    found = {path.name: readability.list_faults(report(path)) for path, _ in cases(all_keyed)}
    assert {name: wrong for name, wrong in found.items() if wrong} == {}


@pytest.mark.long
def test_reports_do_not_contradict_themselves(all_keyed: Path) -> None:
    found = {path.name: find_contradictions(report(path)) for path, _ in cases(all_keyed)}
    assert {name: wrong for name, wrong in found.items() if wrong} == {}


@pytest.mark.long
def test_renaming_a_case_keeps_findings_and_advice(all_keyed: Path, tmp_path: Path) -> None:
    """KubeRay's controllers keep their names, because the analysis knows what they do."""
    for number, (path, _) in enumerate(cases(all_keyed)):
        document = yaml.load(path.read_bytes(), yaml.CSafeLoader)
        for key in EVALUATION_KEYS:
            document.pop(key, None)
        if document["operator"].get("name") != "kuberay":
            document["operator"]["name"] = "renamed"
            names = {name: f"c{index}" for index, name in enumerate(document.get("controllers", {}))}
            document["controllers"] = {
                names[name]: controller for name, controller in document.get("controllers", {}).items()
            }
            objects = document.get("demand", {}).get("objects", {})
            document.setdefault("demand", {})["objects"] = {names.get(kind, kind): n for kind, n in objects.items()}
        renamed = tmp_path / f"{number}.yaml"
        renamed.write_text(yaml.dump(document, Dumper=yaml.CSafeDumper), encoding="utf-8")
        one, other = report(path), report(renamed)
        assert [found.code for found in one.findings] == [found.code for found in other.findings], path.name
        assert [knob.direction for _, knob in one.advice.knobs()] == [
            knob.direction for _, knob in other.advice.knobs()
        ]


def test_evaluation_keys_do_not_change_the_report(all_keyed: Path, tmp_path: Path) -> None:
    path, _ = next(cases(all_keyed))
    document = yaml.safe_load(path.read_text(encoding="utf-8"))
    bare = tmp_path / "bare.yaml"
    bare.write_text(yaml.safe_dump({k: v for k, v in document.items() if k not in EVALUATION_KEYS}), encoding="utf-8")
    assert render_json(report(bare)) == render_json(report(path))


OF_KUBERAY = re.compile(r"Ray|--qps|--burst|--reconcile-concurrency|kuberay-operator|kuberay_")


@pytest.mark.long
def test_reports_on_other_operators_have_no_kuberay_terms(all_keyed: Path) -> None:
    others = 0
    for path, _ in cases(all_keyed):
        case_report = report(path)
        assert case_report.profile is not None
        if case_report.profile.name != "kuberay":
            others += 1
            assert OF_KUBERAY.findall(render_json(case_report)) == [], path.name
    assert others
