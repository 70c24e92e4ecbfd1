"""Exits on Ctrl-C, SIGTERM, a full disk, a closed pipe and an internal error."""

import os
import re
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from advisor import __version__
from advisor.cli import entry
from advisor.sources.net.interruption import first_signal
from fakes.waiting import HANG_SECONDS
from tests.cli.program import COMMAND, EXAMPLE
from tests.support import UNSIMULATED_FLAG, run


@pytest.fixture
def silent() -> Iterator[tuple[str, socket.socket]]:
    """Address and socket of a server that accepts connections but never responds."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60.0)
        yield f"http://127.0.0.1:{server.getsockname()[1]}", server


@contextmanager
def start_blocked(folder: Path, server: socket.socket, *args: str) -> Iterator[subprocess.Popen[str]]:
    """Start the program; yield it once it has connected to the server.

    Its temporary files go into the subfolder ``tmp``.
    """
    (folder / "tmp").mkdir()
    path = os.pathsep.join(filter(None, sys.path))
    process = subprocess.Popen(
        [*COMMAND, *args],
        cwd=folder,
        env={**os.environ, "TMPDIR": str(folder / "tmp"), "PYTHONPATH": path},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        connection, _ = server.accept()
        with connection:
            yield process
    finally:
        process.kill()
        process.communicate()


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
@pytest.mark.parametrize(
    "args",
    [
        ("analyze", "--prometheus"),
        ("analyze", "--sidecar"),
        ("analyze", "--all", "--out", "reports", "--prometheus"),
        ("record", "--out", "recording", "--prometheus"),
    ],
    ids=["prometheus", "sidecar", "all", "record"],
)
@pytest.mark.long
def test_signal_exits_with_its_code_and_leaves_no_files(
    args: tuple[str, ...], number: signal.Signals, code: int, silent: tuple[str, socket.socket], tmp_path: Path
) -> None:
    url, server = silent
    with start_blocked(tmp_path, server, *args, url) as process:
        process.send_signal(number)
        printed, errors = process.communicate(timeout=HANG_SECONDS)
    assert (process.returncode, printed, errors.strip()) == (code, "", "interrupted")
    assert [path.name for path in tmp_path.rglob("*")] == ["tmp"]


def test_signal_that_reaches_another_thread_ends_a_wait_of_the_main_thread() -> None:
    program = """
import queue, signal, sys, threading, time
from advisor.cli.commands import cli
from advisor.cli import main

def signal_when_waiting():
    while sys._current_frames()[threading.main_thread().ident].f_code.co_name != "wait_forever":
        time.sleep(0.01)
    signal.raise_signal(signal.SIGTERM)

def wait_forever(**_):
    threading.Thread(target=signal_when_waiting, daemon=True).start()
    queue.SimpleQueue().get()

cli.main = wait_forever
main([])
"""
    assert subprocess.run([sys.executable, "-c", program], timeout=HANG_SECONDS, check=False).returncode == 143


def test_first_signal_may_take_a_lock_that_the_main_thread_holds() -> None:
    lock, taken = threading.Lock(), []
    with first_signal(lambda: taken.append(lock.acquire(timeout=HANG_SECONDS))), lock:
        signal.raise_signal(signal.SIGINT)
    assert taken == [True]


@pytest.mark.long
def test_interrupt_before_first_scrape_exits_3_and_leaves_no_folder(
    silent: tuple[str, socket.socket], tmp_path: Path
) -> None:
    url, server = silent
    with start_blocked(tmp_path, server, "record", "--out", "recording", "--scrape", url) as process:
        process.send_signal(signal.SIGINT)
        printed, errors = process.communicate(timeout=HANG_SECONDS)
    assert (process.returncode, printed) == (3, "")
    assert f"error: {url}/metrics: no scrape" in errors
    assert [path.name for path in tmp_path.rglob("*")] == ["tmp"]


def test_sigterm_handler_is_restored() -> None:
    before = signal.getsignal(signal.SIGTERM)
    assert run("--version") == 0
    assert signal.getsignal(signal.SIGTERM) is before


def shell(line: str) -> subprocess.CompletedProcess[str]:
    """Run a line in bash, with ``advisor`` standing for the program."""
    path = os.pathsep.join(filter(None, sys.path))
    program = f'advisor() {{ PYTHONPATH="{path}" "{COMMAND[0]}" -c "{COMMAND[2]}" "$@"; }}; {line}'
    return subprocess.run(["bash", "-c", program], capture_output=True, text=True, check=False)


FULL = "/dev/full"
needs_full = pytest.mark.skipif(not Path(FULL).exists(), reason="no /dev/full here")


@needs_full
@pytest.mark.parametrize(
    "args",
    [
        "--help",
        pytest.param("explain", marks=pytest.mark.process_coverage),
        f"analyze --recording '{EXAMPLE}' {UNSIMULATED_FLAG} --output json",
    ],
)
@pytest.mark.long
def test_full_disk_on_stdout_exits_3_without_traceback(args: str) -> None:
    done = shell(f"advisor {args} > {FULL}")
    assert done.returncode == 3
    assert re.fullmatch(r"error: standard output: .*No space left on device\nhint: .*disk.*\n", done.stderr)


@needs_full
@pytest.mark.parametrize(("args", "code"), [("nonsense", 2), ("analyze --facts nowhere", 3), ("--version", 0)])
@pytest.mark.long_except("nonsense-2")
def test_full_disk_on_stderr_keeps_the_exit_code(args: str, code: int) -> None:
    assert shell(f"advisor {args} 2> {FULL}").returncode == code


@pytest.mark.parametrize("args", ["explain", f"analyze --recording '{EXAMPLE}' {UNSIMULATED_FLAG} --output json"])
@pytest.mark.long
def test_closed_pipe_is_silent_and_does_not_exit_1(args: str) -> None:
    """Exit code 1 is that of --fail-on."""
    done = shell(f"advisor {args} | true; exit ${{PIPESTATUS[0]}}")
    assert done.stderr == ""
    assert done.returncode in (0, 141)


@pytest.mark.long
def test_internal_error_exits_70_with_traceback(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def broken(*_: object, **__: object) -> None:
        raise ZeroDivisionError

    monkeypatch.setattr("advisor.cli.analyzing.analyze.make_report", broken)
    assert run("analyze", "--recording", str(EXAMPLE)) == entry.FAULT == 70
    errors = capsys.readouterr().err
    assert "ZeroDivisionError" in errors
    assert re.match(f"error: .*kuberay-advisor {__version__}", errors.splitlines()[-1])


@pytest.mark.long
def test_cleanup_error_during_interrupt_is_still_an_interrupt(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """An interrupt can leave a half-open connection that fails to close."""

    def broken(*_: object) -> None:
        try:
            raise KeyboardInterrupt
        finally:
            int("raw stream has been detached")

    monkeypatch.setattr("advisor.cli.analyzing.analyze.make_report", broken)
    assert run("analyze", "--recording", str(EXAMPLE)) == entry.INTERRUPTED
    assert capsys.readouterr().err.splitlines()[-1] == "interrupted"


@pytest.mark.long
def test_unexpected_os_error_is_an_internal_error(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Only errors of standard output lack a file name."""

    def broken(*_: object, **__: object) -> None:
        raise FileNotFoundError(2, "No such file or directory", "x")

    monkeypatch.setattr("advisor.cli.analyzing.analyze.make_report", broken)
    assert run("analyze", "--recording", str(EXAMPLE)) == 70
    assert "FileNotFoundError" in capsys.readouterr().err
