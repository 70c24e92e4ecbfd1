import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow
CHECK = """
import functools, sys
sys.path.insert(0, sys.argv.pop(1))
import check
check.run = functools.cache(check.run)
sys.exit(check.main())
"""
"""Runs check.py, but each command only once: most are those of several releases."""


def test_interfaces_of_earlier_releases_still_work(shared: Path, all_shared: Path) -> None:
    releases = sorted(path.parent for path in all_shared.glob("released/*/commands.json"))
    command = [sys.executable, "-c", CHECK, shared / "released", Path(sys.executable).with_name("kuberay-advisor")]
    done = subprocess.run([*command, "--strict", *releases], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
