"""A recording with oversized measurements still gives its report, under a limit of memory."""

import json
import os
import shutil

import pytest

from tests.cli.limited_memory import report_in_limited_memory


@pytest.mark.parametrize("case", ["3 GB", "3 GB of setup", "millions of values", "down since 1970"])
@pytest.mark.long
def test_report_is_made_and_a_skipped_file_is_noted(shared, tmp_path, case):
    recording = shared / "recordings" / "grid-1.7.0-c4-q100"
    shutil.copytree(recording, tmp_path, dirs_exist_ok=True, copy_function=shutil.copyfile)
    path = tmp_path / ("setup.json" if "setup" in case else "measurements.json")
    if case == "down since 1970":
        path.write_text(json.dumps({"finished": [], "unfinished": [], "reasons": [], "downtimes": [[0, 1.7e9]]}))
    elif case == "millions of values":
        path.write_bytes(b'{"unwatched": [' + b"[0,1]," * 10_000_000 + b"[0,1]]}")
    else:
        path.touch()
        os.truncate(path, 3 << 30)
    report = report_in_limited_memory(tmp_path)
    assert report["source"]["object_changes"] > 0
    assert (path.name in [note["where"] for note in report["source"]["notes"]]) == (case != "down since 1970")
