"""Copies of the recordings of a hung RayCluster, whose objects, metrics or setup a test has edited."""

import gzip
import json
import shutil

from advisor.analysis.inputs.source_opening import open_source
from advisor.model.inputs.source_data import Setup
from advisor.sources.specs import FileSpec, SourceSpec
from tests.support import SHARED

DURING = SHARED / "field" / "first" / "hung-cluster" / "recording"
"""The head of the RayCluster team-a/shared hangs, and the polls of its 24 RayJobs fill the only worker."""
AFTER = SHARED / "field" / "first" / "failed-jobs-after" / "recording"
"""Four minutes later all is well. KubeRay has failed five RayJobs of team-b, and four of team-a."""


def load(folder):
    return open_source(SourceSpec(None, (FileSpec(folder),), Setup()))


def copy_recording(source, parent):
    """Copy a recording into a folder. The log of `AFTER` is left out: it is long, and shows only quick polls."""
    ignored = shutil.ignore_patterns("operator.log.gz") if source == AFTER else None
    return shutil.copytree(source, parent / "recording", ignore=ignored)


def edit_jobs(folder, edit):
    """Call ``edit`` with each change of a RayJob as a dict, which it changes in place."""
    path = folder / "objects.jsonl.gz"
    changes = [json.loads(line) for line in gzip.decompress(path.read_bytes()).splitlines()]
    for change in changes:
        if change["kind"] == "RayJob":
            edit(change)
    path.write_bytes(gzip.compress("".join(f"{json.dumps(change)}\n" for change in changes).encode()))


def edit_metrics(folder, edit):
    """Replace the text of the metrics by what ``edit`` makes of it."""
    path = folder / "metrics.om.gz"
    path.write_bytes(gzip.compress(edit(gzip.decompress(path.read_bytes()).decode()).encode(), compresslevel=1))


def edit_setup(folder, **values):
    path = folder / "setup.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | values))
