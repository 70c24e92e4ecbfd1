"""Processes that can be paused, killed and restarted, and that end with their parent."""

import os
import shlex
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

_TERMINATION_SECONDS = 35.0
_TAIL_BYTES = 1500

DIE_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL") if shutil.which("setpriv") else ()
"""Prefix of a command that must not outlive its parent; empty except on Linux."""


class LabError(Exception):
    """The lab, or a server that was started like its own, cannot go on; the message says where to look."""


def wait_until(what: str, is_true: Callable[[], bool], seconds: float, pause: float = 0.25) -> None:
    """Poll a condition until it is true.

    Raises:
        LabError: the wait timed out.
    """
    deadline = time.monotonic() + seconds
    while not is_true():
        if time.monotonic() > deadline:
            raise LabError(f"{what}: not within {seconds:.0f} s")
        time.sleep(pause)


def run_command(
    command: Sequence[str | Path],
    *,
    stdin: str = "",
    environ: Mapping[str, str] | None = None,
    timeout_seconds: float = 600.0,
) -> str:
    """Run a command to its end, and return its standard output.

    Raises:
        LabError: it is not installed, fails or takes too long.
    """
    words = [str(word) for word in command]
    try:
        done = subprocess.run(
            words,
            input=stdin,
            env={**os.environ, **(environ or {})},
            capture_output=True,
            text=True,
            timeout=timeout_seconds,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise LabError(f"{shlex.join(words)}: {error}") from error
    if done.returncode:
        output = (done.stderr or done.stdout)[-_TAIL_BYTES:].strip()
        raise LabError(f"{shlex.join(words)} ended with {done.returncode}:\n{output}")
    return done.stdout


@dataclass(slots=True)
class Process:
    """A component's command and process.

    ``enter`` lists the ``cgroup.procs`` files that receive its PID before the command starts.
    """

    name: str
    command: Sequence[str | Path]
    log: Path
    environ: Mapping[str, str] = field(default_factory=dict)
    enter: Sequence[Path] = ()
    running: "subprocess.Popen[bytes] | None" = None

    def start(self) -> None:
        """Start the process, appending to its log.

        It is killed when the lab exits for any reason. A Ctrl-C in the lab's terminal does not reach it.
        """
        # The shell enters the cgroups, so that the program sees its CPU limit from its first instruction on.
        enter = "".join(f"echo $$ > {path}; " for path in self.enter)
        words = [str(word) for word in self.command]
        with self.log.open("ab") as log:
            self.running = subprocess.Popen(
                [*DIE_WITH_PARENT, "sh", "-c", f'{enter}exec "$@"', "sh", *words],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env={**os.environ, **self.environ},
                start_new_session=True,
            )

    @property
    def pid(self) -> int | None:
        """Its process id while it runs."""
        return self.running.pid if self.running is not None and self.running.poll() is None else None

    def send(self, number: signal.Signals) -> None:
        """Send a signal, if it runs."""
        if self.running is not None and self.running.poll() is None:
            self.running.send_signal(number)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        """Send the signal and wait; kill the process if it ignores it."""
        if self.running is None:
            return
        self.send(signal.SIGCONT)
        self.send(number)
        try:
            self.running.wait(_TERMINATION_SECONDS)
        except subprocess.TimeoutExpired:
            self.running.kill()
            self.running.wait()
        self.running = None

    def check(self) -> None:
        """Check that the process has not exited unexpectedly.

        Raises:
            LabError: it has exited; the message includes the tail of its log.
        """
        if self.running is not None and self.running.poll() is not None:
            tail = self.log.read_bytes()[-_TAIL_BYTES:].decode("utf-8", "replace")
            raise LabError(f"{self.name} ended with {self.running.returncode}; the end of {self.log}:\n{tail}")


class Processes:
    """The lab's processes by name, in start order."""

    def __init__(self) -> None:
        self._parts: dict[str, Process] = {}

    def start(self, process: Process) -> Process:
        """Start a process; any with the same name must have exited."""
        self._parts[process.name] = process
        process.start()
        return process

    def get(self, name: str) -> Process:
        """Return the process with this name.

        Raises:
            LabError: there is none of this name.
        """
        if name not in self._parts:
            raise LabError(f"no part {name}; there are: {', '.join(self._parts)}")
        return self._parts[name]

    def do(self, name: str, action: str) -> None:
        """Pause, resume, kill or restart a process."""
        process = self.get(name)
        if action == "pause":
            process.send(signal.SIGSTOP)
        elif action == "resume":
            process.send(signal.SIGCONT)
        else:
            process.stop(signal.SIGKILL if action == "kill" else signal.SIGTERM)
        if action == "restart":
            process.start()

    def check(self) -> None:
        """Raise ``LabError`` if any process has exited unexpectedly."""
        for process in self._parts.values():
            process.check()

    def stop(self, name: str) -> None:
        """Stop a process and unregister it."""
        self.get(name).stop()
        del self._parts[name]

    def stop_all(self) -> None:
        """Stop all processes in reverse start order."""
        for name in reversed(list(self._parts)):
            self._parts[name].stop()
        self._parts.clear()

    def pids(self) -> dict[str, int]:
        return {name: pid for name, process in self._parts.items() if (pid := process.pid) is not None}
