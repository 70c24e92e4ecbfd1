import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.untraced
CHECK = """
import functools, sys
sys.path.insert(0, sys.argv.pop(1))
import check
check.run = functools.cache(check.run)
sys.exit(check.main())
"""
"""Runs check.py, but each command only once: most are those of several releases."""


@pytest.mark.long
def test_interfaces_of_earlier_releases_still_work(shared: Path, all_shared: Path, tmp_path: Path) -> None:
    # While check.py has a history open, SQLite keeps files beside it, which other tests must not find in the tree.
    copy = shutil.copytree(all_shared / "released", tmp_path / "released")
    releases = sorted(path.parent for path in copy.glob("*/commands.json"))
    assert releases
    command = [sys.executable, "-c", CHECK, shared / "released", Path(sys.executable).with_name("kuberay-advisor")]
    done = subprocess.run([*command, "--strict", *releases], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
