"""Adding a finding takes one file and one line; tested on a package copy."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import advisor
from fakes.paths import ROOT

pytestmark = pytest.mark.long

FINDING = """
from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.findings import workers_saturated
from advisor.diagnosis.rule import Decision, Page, Rule, finding
from advisor.model.finding import FindingCode, Severity

_PAGE = Page(
    code=FindingCode.{name}, title="Trial", decisions=(Decision("Seen in a trial"),), meaning="M.", condition="C.",
    refuted_by="R.", what_to_do="D.", what_not_to_do="N.", rests_on="S.",
)

def _examine(case):
    if case.signals.controller("{name}".lower()):
        return finding(case, _PAGE, summary="Found.", severity=Severity.CRITICAL, lost_seconds=1e9)

def _suspect(case):
    if case.signals.controller("suspect"):
        return Candidate(_PAGE.code, 0.9, "it may be", ("process.restarts",))

RULE = {rule}
"""
RULES = {
    "CAUSE": (
        "Rule(_PAGE, _examine, suspect=_suspect, excludes=(FindingCode.WORKERS_SATURATED,), keep_workers='no use')"
    ),
    "SPECIAL": "workers_saturated.RULE.refine(_PAGE, _examine)",
}
FACTS = """
schema: kuberay-advisor/facts/v1
controllers:
  {controller}:
    {{max_concurrent_reconciles: 1, utilisation: 1, queue_wait_seconds_mean: 60, depth_mean: 100, error_ratio: 0,
      reconcile_seconds_mean: 0.5}}
client: {{limiter_wait_seconds_mean: 0, request_seconds_mean: 0.01, conflict_ratio: 0}}
process: {{cpu_throttled_ratio: 0}}
"""
PROGRAM = """
import contextlib, sys
from advisor.cli import main
from advisor.report.rendering.json_report import report_schema
from scripts import generate_docs
from scripts.rules import ALERTS

for name in ("plain", "cause", "special", "suspect"):
    with open(f"{name}.json", "w") as out, contextlib.redirect_stdout(out), contextlib.suppress(SystemExit):
        main(["analyze", "--facts", f"{name}.yaml", "--output", "json"])
for name, text in {
    "schema": str(report_schema()),
    "alert": ALERTS["KubeRayAdvisorFinding"].expr,
    "alerts-page": generate_docs.alerts.page(),
    "decision-table": generate_docs.update_decision_table(),
}.items():
    open(name, "w", encoding="utf-8").write(text)
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("trial")
    package = shutil.copytree(Path(advisor.__file__).parent, folder / "advisor")
    codes = package / "model" / "finding.py"
    for name, rule in RULES.items():
        (package / "diagnosis" / "findings" / f"{name.lower()}.py").write_text(FINDING.format(name=name, rule=rule))
        codes.write_text(codes.read_text().replace("    HEALTHY =", f'    {name} = "{name.lower()}"\n    HEALTHY ='))
    for name in ("plain", "cause", "special", "suspect"):
        (folder / f"{name}.yaml").write_text(FACTS.format(controller=name))
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join((str(folder), str(ROOT)))}
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=folder, env=environment, check=True)
    return folder


def read_report(folder, name):
    report = json.loads((folder / f"{name}.json").read_text())
    return report, [finding["code"] for finding in report["findings"]]


def test_new_cause_leads_and_decides_the_advice(folder):
    report, codes = read_report(folder, "cause")
    assert codes[:2] == ["cause", "workers-saturated"]
    assert report["advice"]["concurrency"] == {"direction": "keep", "current": 1, "value": 1, "reason": "no use"}


def test_refinement_replaces_the_general_finding_and_keeps_its_advice(folder):
    plain, plain_codes = read_report(folder, "plain")
    special, codes = read_report(folder, "special")
    assert plain_codes[0] == "workers-saturated"
    assert codes == ["special", *plain_codes[1:]]
    assert special["advice"]["concurrency"]["value"] == plain["advice"]["concurrency"]["value"] > 1


def test_new_candidate_puts_what_it_excludes_in_doubt(folder):
    report, codes = read_report(folder, "suspect")
    assert codes[0] == "insufficient-data"
    assert [candidate["code"] for candidate in report["candidates"]][:2] == ["cause", "workers-saturated"]
    assert report["ask"][0]["figure"] == "process.restarts"


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("schema", "'special'"),
        ("alert", "|special"),
        ("alerts-page", "(findings/special.md) | [`KubeRayAdvisorFinding`]"),
        ("decision-table", "| Seen in a trial | [special](findings/special.md) |"),
    ],
)
def test_generated_files_have_the_new_finding(folder, name, text):
    assert text in (folder / name).read_text(encoding="utf-8")
