"""Runs the advisor of an earlier commit in a process of its own."""

import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from benchmarks.regret.follower import Answer, Question

EARLIER: Final = "41a8d26"
_ROOT: Final = Path(__file__).parents[2]


def extract_earlier(cache: Path, commit: str = EARLIER) -> Path:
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


@contextmanager
def start_earlier(cache: Path, commit: str = EARLIER) -> Iterator[Callable[[Question], Answer]]:
    """Yield `Follower.ask` of the earlier advisor."""
    folder = extract_earlier(cache, commit).absolute()
    command = [sys.executable, "-m", "benchmarks.regret.follower"]
    environment = os.environ | {"PYTHONPATH": f"{folder}{os.pathsep}{_ROOT}"}
    with subprocess.Popen(command, cwd=folder, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:

        def ask(question: Question) -> Answer:
            assert child.stdin is not None
            assert child.stdout is not None
            child.stdin.write(msgspec.json.encode(question) + b"\n")
            child.stdin.flush()
            if not (line := child.stdout.readline()):
                raise RuntimeError(f"the advisor of {commit} failed on {question.folder}")
            return msgspec.json.decode(line, type=Answer)

        yield ask
