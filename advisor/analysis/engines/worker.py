"""Worker processes: how they start and end, and the program that runs an engine's tasks.

A worker can be killed at any moment, so all its temporary files are in one folder. The parent removes that folder, and
a worker that outlives its parent removes the folder itself.
"""

import gc
import json
import os
import pickle
import select
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import weakref
from contextlib import suppress
from importlib import import_module
from typing import IO, Final, NoReturn, cast

from advisor.analysis.engines.base import pack_outcome, run_task

READY = b"\n"
"""Written when the worker has read and imported everything."""
_POLL_SECONDS = 0.5
_OBJECTS_PER_COLLECTION: Final = 50_000
"""Most objects of a task live until its end, so Python's frequent collections free little."""
_OWN_FOLDERS: Final[list[str]] = []
"""The folder that the parent made for this worker; empty in any other process."""


def main() -> None:
    """Serve standard input and output until the input ends."""
    serve(*connect_to_parent())


def connect_to_parent() -> tuple[IO[bytes], IO[bytes]]:
    """Return the pipes from and to the parent, and exit when it does; the first call in every worker."""
    threading.Thread(target=exit_with_parent, args=(os.getppid(),), daemon=True).start()
    gc.set_threshold(_OBJECTS_PER_COLLECTION)
    answers = sys.stdout.buffer
    # Printed text must not mix with the answers.
    sys.stdout = sys.stderr
    return sys.stdin.buffer, answers


def exit_with_parent(parent: int) -> None:
    """Exit when the parent process is gone, even in the middle of a task."""
    while os.getppid() == parent:
        time.sleep(_POLL_SECONDS)
    _exit_at_once()


def _exit_at_once() -> NoReturn:
    _remove_own_folder()
    os._exit(1)


def _remove_own_folder() -> None:
    for folder in _OWN_FOLDERS:
        shutil.rmtree(folder, ignore_errors=True)


def serve(requests: IO[bytes], results: IO[bytes]) -> None:
    """Run requested tasks until the input ends."""
    try:
        # Unpickling imports the modules that function and tasks need.
        function, tasks = pickle.load(requests)  # noqa: S301 - written by our own parent
        # Imported modules stay, so the garbage collector can skip them.
        gc.freeze()
        results.write(READY)
        results.flush()
        while True:
            place: int = pickle.load(requests)  # noqa: S301 - as above
            results.write(pack_outcome(run_task(function, tasks[place])))
            results.flush()
    except (EOFError, pickle.UnpicklingError):  # a parent that is stopped may leave half a request
        return


def run_module(module: str, folder: str) -> None:
    """Run the ``main`` of a module as the whole life of a worker process."""
    if folder:
        tempfile.tempdir = folder
        _OWN_FOLDERS.append(folder)
    try:
        import_module(module).main()
    except BrokenPipeError:
        # The parent is gone. An ordinary exit would try to write the rest of the answer, and print that failure.
        _exit_at_once()
    finally:
        _remove_own_folder()


_PROGRAM: Final = (
    "import json, sys; sys.path[:] = json.loads(sys.argv[1]); "
    f"from {__name__} import run_module; run_module(*sys.argv[2:])"
)


def start_process(module: str, folder: str = "") -> "subprocess.Popen[bytes]":
    """Start an interpreter that runs the ``main`` of a module; it uses `folder` for temporary files and removes it."""
    return subprocess.Popen(
        [sys.executable, "-c", _PROGRAM, json.dumps(sys.path), module, folder],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        # Ctrl-C reaches only the foreground process group, so the parent gets it and ends the worker.
        process_group=0,
    )


def _make_folder() -> str:
    """Return a new temporary folder, or "" in a read-only container; most tasks need no folder."""
    try:
        return tempfile.mkdtemp(prefix="kuberay-advisor-")
    except OSError:
        return ""


def _discard(process: "subprocess.Popen[bytes]", folder: str) -> None:
    """Kill a worker, and remove its folder when the worker can no longer write to it."""
    process.kill()
    process.wait()
    shutil.rmtree(folder, ignore_errors=True)


class ChildProcess:
    """The parent's side of a worker process; raises OSError if it cannot be started."""

    def __init__(self, module: str) -> None:
        folder = _make_folder()
        try:
            self._process = start_process(module, folder)
        except BaseException:
            shutil.rmtree(folder, ignore_errors=True)
            raise
        # A finalizer also runs when the parent exits while a daemon thread waits for this worker.
        self._discard = weakref.finalize(self, _discard, self._process, folder)
        self._requests = cast("IO[bytes]", self._process.stdin)
        self.answers = cast("IO[bytes]", self._process.stdout)

    def send(self, data: bytes) -> None:
        """Write to the process's standard input."""
        self._requests.write(data)
        self._requests.flush()

    def has_answer_within(self, seconds: float) -> bool:
        """Return whether the process answers or ends in time."""
        pipe = select.poll()
        pipe.register(self.answers, select.POLLIN | select.POLLHUP)
        return bool(pipe.poll(seconds * 1000.0))

    def wait(self) -> int:
        """Wait for the end of the process, and return its exit code."""
        return self._process.wait()

    def end(self) -> None:
        """Kill the process; any thread may call it."""
        self._process.kill()

    def close(self) -> None:
        """Kill the process, wait for its end, remove its temporary files and close its pipes."""
        self._discard()
        self.answers.close()
        # What the process has not read is lost.
        with suppress(OSError):
            self._requests.close()
