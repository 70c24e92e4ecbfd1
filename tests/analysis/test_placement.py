"""Patches use the Deployment names that a recording stores."""

import json
import shutil

import pytest

from advisor.analysis import analyse
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED


@pytest.mark.long
def test_patch_names_recorded_deployment(tmp_path):
    folder = shutil.copytree(ROOT / "advisor" / "examples" / "saturated-one-worker", tmp_path / "recording")
    names = {"namespace": "ml", "deployment": "ray-controller", "container": "manager"}
    (folder / "setup.json").write_text(json.dumps(json.loads((folder / "setup.json").read_text()) | names))
    patches = {patch.kind: patch for patch in analyse(RecordingSource(folder), UNSIMULATED).advice.patches}
    assert patches["deployment-args"].title.startswith("kubectl --namespace ml patch deployment ray-controller ")
    assert json.loads(patches["deployment-args"].text)[0]["value"] == "manager"
