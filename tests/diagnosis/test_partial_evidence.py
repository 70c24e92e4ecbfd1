"""Verdicts on incomplete figures, from generated facts and public reports."""

import json
import os
import runpy
import subprocess
import sys
from collections import Counter
from pathlib import Path
from random import Random
from typing import Any

import msgspec
import pytest
import yaml

from advisor.analysis import Options, load_facts, make_report
from advisor.model.advice import Direction
from advisor.model.inputs.facts import Facts
from advisor.model.report import Report
from advisor.report.rendering.json_report import render_json
from advisor.sources.files.facts import read_facts
from tests.analysis.contradictions import find_contradictions
from tests.diagnosis import generated
from tests.diagnosis.generated import KINDS, Kind, without_each, without_several

pytestmark = pytest.mark.long

REFUSALS = ("insufficient-data", "metrics-missing")
UNDECIDED = ("p02", "p04", "p05", "p06", "p13")
"""Small reports with a backlog and no figure of the limiter or the CPU, each of which would give the same backlog."""


def analyse_facts(facts: generated.Facts) -> Report:
    """Analyse the facts of an unknown operator; assert there are no contradictions."""
    report = make_report(load_facts(msgspec.convert(facts | {"operator": {"name": "made-up"}}, Facts)), Options())
    assert find_contradictions(report) == [], facts
    if report.candidates:  # whatever rises might be forbidden by one of them
        assert [name for name, knob in report.advice.knobs() if knob.direction is Direction.RAISE] == [], facts
    return report


def grade_report(report: Report, kind: Kind) -> str:
    """Return ``right``, ``narrowed`` (two causes, one correct), ``open`` or ``wrong``."""
    knobs = {"concurrency": report.advice.concurrency, "qps": report.advice.qps}
    is_joint_step = bool(kind.setting) and getattr(report.advice, kind.setting).direction is Direction.RAISE
    if not is_joint_step and any(knob.direction is Direction.RAISE for knob in knobs.values()):
        return "wrong"
    first = report.findings[0].code
    if first in kind.findings:
        return "right"
    if first not in REFUSALS:
        return "wrong"
    return (
        "narrowed" if report.ask and kind.findings & {candidate.code for candidate in report.candidates[:2]} else "open"
    )


@pytest.mark.parametrize("name", KINDS)
@pytest.mark.untraced
def test_one_missing_figure_never_gives_a_wrong_verdict(name: str) -> None:
    kind, tally = KINDS[name], Counter[str]()
    for seed in range(8):
        facts = kind.make(Random(seed))
        assert grade_report(analyse_facts(facts), kind) == "right", facts
        tally.update(grade_report(analyse_facts(less), kind) for _, less in without_each(facts))
    assert tally["wrong"] == 0
    assert tally["right"] >= 0.85 * tally.total()
    assert tally["open"] <= 0.05 * tally.total()


@pytest.mark.untraced
def test_several_missing_figures_rarely_give_a_wrong_verdict() -> None:
    tally = Counter[str]()
    for kind in KINDS.values():
        for seed in range(40):
            draw = Random(seed)
            tally[grade_report(analyse_facts(without_several(kind.make(draw), draw)), kind)] += 1
    assert tally["wrong"] <= 0.02 * tally.total()
    assert tally["right"] >= 0.6 * tally.total()
    assert tally["right"] + tally["narrowed"] >= 0.85 * tally.total()


@pytest.mark.parametrize(
    ("tool", "folders"), [("partial.py", ["cases"]), ("thinned.py", ["recordings", "recordings-1.8.0"])]
)
@pytest.mark.untraced
@pytest.mark.release
def test_reduced_cases_and_recordings_pass_the_shared_checks(all_shared: Path, tool: str, folders: list[str]) -> None:
    command = Path(sys.executable).with_name("kuberay-advisor")
    done = subprocess.run(
        [sys.executable, all_shared / "tools" / tool, command, *(all_shared / folder for folder in folders)],
        env={**os.environ, "PYTHONPATH": str(all_shared / "tools")},  # one tool imports the other
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_answering_the_questions_leads_to_the_right_finding(shared: Path) -> None:
    tool = runpy.run_path(str(shared / "tools" / "partial.py"))
    tally, rounds = Counter[str](), []
    for path in sorted((shared / "cases").glob("*.facts.yaml")):
        case = yaml.load(path.read_bytes(), yaml.CSafeLoader)
        if case["expected"]["confidence"] == "high":
            report, answer_count = _answer_questions(case, _keep_stated(case, tool))
            expected, first = case["expected"], report.findings[0].code.value
            if first in tool["CAPACITY"] and first in expected["also_accept"]:
                expected = expected | {"primary": first}  # other settings may rise together with the limiting one
            word, _ = tool["judge"](json.loads(render_json(report)), expected)
            tally[word] += 1
            rounds.append(answer_count)
    assert tally["right"] >= 0.85 * tally.total()
    assert tally["wrong"] <= 0.05 * tally.total()
    assert sorted(rounds)[len(rounds) // 2] <= 4


def _keep_stated(case: dict[str, Any], tool: dict[str, Any]) -> dict[str, Any]:
    """Keep only the settings and the figures that the case's source states."""
    for figure in list(tool["figures"](case)):
        dotted = ".".join(figure)
        given = any(stated in (dotted, figure[-1]) or stated.startswith(f"{dotted}.") for stated in case["stated"])
        if figure[-1] not in tool["SETTINGS"] and not given:
            case = tool["without"](case, figure)
    return case


def _answer_questions(complete: dict[str, Any], known: dict[str, Any]) -> tuple[Report, int]:
    """Answer questions from the complete case; return final report and answer count."""
    facts = {key: value for key, value in known.items() if key in Facts.__struct_fields__}
    report = make_report(load_facts(msgspec.convert(facts, Facts)), Options())
    is_open = report.findings[0].code == "insufficient-data"
    if is_open and any(_answer(question.figure, complete, known) for question in report.ask):
        last, answer_count = _answer_questions(complete, known)
        return last, answer_count + 1
    return report, 0


def _answer(figure: str, complete: dict[str, Any], known: dict[str, Any]) -> bool:
    """Copy a figure from the complete case; return whether it exists.

    Questions must not ask for known figures.
    """
    part, _, rest = figure.partition(".")
    name, _, key = rest.rpartition(".")
    source, target = complete.get(part, {}), known.setdefault(part, {})
    if name:
        source, target = source.get(name, {}), target.setdefault(name, {})
    assert key not in target, figure
    if key in source:
        target[key] = source[key]
    return key in source


def test_small_reports_get_their_cause_or_name_it_as_a_candidate(shared: Path) -> None:
    tool = runpy.run_path(str(shared / "tools" / "partial.py"))
    words = {}
    for path in sorted((shared / "partial").glob("*.facts.yaml")):
        report = json.loads(render_json(make_report(load_facts(read_facts(path)), Options())))
        case = yaml.load(path.read_bytes(), yaml.CSafeLoader)
        words[case["id"]], _ = tool["judge"](report, case["expected"])
    assert {name: word for name, word in words.items() if word != "right"} == dict.fromkeys(UNDECIDED, "narrowed")
