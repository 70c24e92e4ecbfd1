"""A new file format needs one file and one line; tested on a copy of the package."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import advisor

FORM = """
from advisor.model.inputs.facts import Facts, ProcessFacts
from advisor.model.inputs.source_data import ReadNote
from advisor.sources.forms.contents import Contents

def recognise(file):
    return file.head.startswith("TRIAL")

def read(file):
    restarts = file.head.splitlines()[1]
    return Contents(
        logs=(file.path,),
        facts=((file.path.name, Facts(process=ProcessFacts(restarts=int(restarts)))),),
        pastes=(file.path,),
        notes=(ReadNote(where=file.path.name, message="a trial"),),
    )
"""
TRIAL = """TRIAL
3
pods "b-head" is forbidden: exceeded quota: cpu, requested: cpu=1, used: cpu=4, limited: cpu=4
Waited for 17.2s due to client-side throttling, not priority and fairness
"""


@pytest.mark.long
def test_evidence_of_a_new_form_is_merged_with_other_files(tmp_path):
    forms = shutil.copytree(Path(advisor.__file__).parent, tmp_path / "advisor") / "sources" / "forms"
    (forms / "trial.py").write_text(FORM)
    registry = forms / "__init__.py"
    registry.write_text(registry.read_text().replace('    "facts",\n', '    "trial",\n    "facts",\n'))
    (tmp_path / "a.trial").write_text(TRIAL)
    (tmp_path / "b.yaml").write_text("client: {qps: 20}\n")
    command = [sys.executable, "-c", "from advisor.cli import main; main()", "analyze", "a.trial", "b.yaml"]
    printed = subprocess.check_output(
        [*command, "--output", "json"], cwd=tmp_path, env={**os.environ, "PYTHONPATH": str(tmp_path)}
    )
    report = json.loads(printed)
    for name, value in (("process.restarts", 3), ("log.throttle_wait_seconds_peak", 17.2)):
        assert report["figures"][name]["value"] == value
        assert report["figures"][name]["origin"].endswith("[a.trial]")
    assert report["settings"]["qps"]["value"] == 20
    assert [reason["kind"] for reason in report["reasons"]] == ["quota-exceeded"]
    assert {"where": "a.trial", "message": "a trial"} in report["source"]["notes"]
