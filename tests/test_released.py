import subprocess
import sys
from pathlib import Path


def test_what_earlier_versions_offered_still_works(shared: Path, all_shared: Path) -> None:
    """Commands, options, documents, routes, pages, stored history and imports; each loss is a line."""
    releases = sorted(path.parent for path in all_shared.glob("released/*/commands.json"))
    command = [sys.executable, shared / "released" / "check.py", Path(sys.executable).with_name("kuberay-advisor")]
    done = subprocess.run([*command, *releases], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
