"""Takes the advisor of an earlier commit from Git, for a benchmark or a test to run in a process of its own."""

import subprocess
import tempfile
from pathlib import Path
from typing import Final

_ROOT: Final = Path(__file__).parents[2]


def extract_earlier(cache: Path, commit: str) -> Path:
    """Return a folder with a commit's package, which is extracted if missing."""
    folder = cache / commit
    if not folder.exists():
        archive = subprocess.run(["git", "archive", commit, "advisor"], cwd=_ROOT, stdout=subprocess.PIPE, check=False)
        if archive.returncode:
            raise SystemExit(f"commit {commit} cannot be read: fetch the whole history, or pass --without-earlier")
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as parent:
            partial = Path(parent, commit)
            partial.mkdir()
            subprocess.run(["tar", "-xf", "-"], cwd=partial, input=archive.stdout, check=True)
            partial.rename(folder)
    return folder
