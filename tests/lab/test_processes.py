import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fakes import processes as module
from fakes.paths import ROOT
from fakes.processes import LabError, Process, Processes, wait_until

SLEEP = ("sleep", "600")


@pytest.fixture
def parts() -> Iterator[Processes]:
    parts = Processes()
    yield parts
    parts.stop_all()


def soon(what: str, is_true: Callable[[], bool]) -> None:
    wait_until(what, is_true, 30.0, pause=0.01)


def wait_for_log(part: Process, text: str) -> None:
    """Wait until the process's log equals this text."""
    soon("its words", lambda: part.log.read_text(encoding="utf-8") == text)


def state(pid: int | None) -> str:
    """Return the state letter from /proc, or "" for a missing process."""
    try:
        return Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return ""


def is_running(pid: int | None, program: str = "sleep") -> bool:
    """Whether the process runs this program and is neither zombie nor dead."""
    try:
        name = Path(f"/proc/{pid}/comm").read_text(encoding="utf-8").strip()
    except (FileNotFoundError, ProcessLookupError):
        return False
    return name == program and state(pid) not in ("Z", "X", "")


def shell(name: str, text: str, log: Path) -> Process:
    return Process(name, ("sh", "-c", text), log)


def test_process_runs_until_stopped(parts: Processes, tmp_path: Path) -> None:
    part = parts.start(Process("one", SLEEP, tmp_path / "one.log"))
    pid = part.pid
    soon("the program", lambda: is_running(pid))
    parts.check()
    assert parts.pids() == {"one": pid}
    parts.stop("one")
    assert not is_running(pid)
    assert (part.pid, parts.pids()) == (None, {})
    with pytest.raises(LabError, match="no part one"):
        parts.get("one")


def test_output_of_each_start_is_appended_to_the_log(parts: Processes, tmp_path: Path) -> None:
    log = tmp_path / "one.log"
    log.write_text("before\n", encoding="utf-8")
    part = shell("one", 'echo "$GREETING"; cat; echo error >&2; echo end', log)
    part.environ = {"GREETING": "hello"}
    for _ in range(2):
        parts.start(part)
        soon("its end", lambda: part.pid is None)
    assert log.read_text(encoding="utf-8") == "before\n" + "hello\nerror\nend\n" * 2
    assert "GREETING" not in os.environ


def test_arguments_are_passed_without_shell_expansion(parts: Processes, tmp_path: Path) -> None:
    log = tmp_path / "one.log"
    part = parts.start(Process("one", ("printf", "%s\\n", "a b", "$HOME", "'", "*"), log))
    soon("its end", lambda: part.pid is None)
    assert log.read_text(encoding="utf-8").splitlines() == ["a b", "$HOME", "'", "*"]


def test_process_enters_cgroups_before_it_starts(parts: Processes, tmp_path: Path) -> None:
    files = (tmp_path / "cpu.procs", tmp_path / "memory.procs")
    part = shell("one", f"cat {files[0]} {files[1]}; echo $$; exec sleep 600", tmp_path / "one.log")
    part.enter = files
    parts.start(part)
    soon("its words", lambda: part.log.read_text(encoding="utf-8").count("\n") == 3)
    assert part.log.read_text(encoding="utf-8").split() == [str(part.pid)] * 3


def test_paused_process_resumes_with_the_same_pid(parts: Processes, tmp_path: Path) -> None:
    part = parts.start(Process("one", SLEEP, tmp_path / "one.log"))
    pid = part.pid
    soon("the program", lambda: is_running(pid))
    parts.do("one", "pause")
    soon("the pause", lambda: state(pid) == "T")
    parts.check()
    parts.do("one", "resume")
    soon("going on", lambda: state(pid) == "S")
    assert part.pid == pid


def test_paused_process_can_be_stopped_gracefully(parts: Processes, tmp_path: Path) -> None:
    part = shell("one", 'trap "echo told; exit 0" TERM; echo ready; while :; do sleep 0.02; done', tmp_path / "one.log")
    parts.start(part)
    wait_for_log(part, "ready\n")
    pid = part.pid
    parts.do("one", "pause")
    soon("the pause", lambda: state(pid) == "T")
    parts.stop("one")
    assert part.log.read_text(encoding="utf-8") == "ready\ntold\n"


def test_killed_process_is_no_failure_and_can_restart(parts: Processes, tmp_path: Path) -> None:
    part = shell(
        "one", 'trap "echo told; exit 0" TERM INT HUP; echo ready; while :; do sleep 0.02; done', tmp_path / "one.log"
    )
    parts.start(part)
    wait_for_log(part, "ready\n")
    first = part.pid
    parts.do("one", "kill")
    assert not is_running(first, "sh")
    parts.check()
    assert parts.pids() == {}
    parts.do("one", "restart")
    assert part.pid not in (None, first)
    wait_for_log(part, "ready\nready\n")


def test_restart_replaces_the_process(parts: Processes, tmp_path: Path) -> None:
    part = parts.start(Process("one", SLEEP, tmp_path / "one.log"))
    first = part.pid
    parts.do("one", "restart")
    assert part.pid not in (None, first)
    assert not is_running(first)
    soon("the program", lambda: is_running(part.pid))


def test_process_that_ignores_sigterm_is_killed(
    parts: Processes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "_TERMINATION_SECONDS", 0.1)
    part = shell("one", 'trap "" TERM; echo ready; exec sleep 600', tmp_path / "one.log")
    parts.start(part)
    wait_for_log(part, "ready\n")
    pid = part.pid
    parts.stop("one")
    assert not is_running(pid)


def test_unexpected_exit_reports_code_and_log_tail(parts: Processes, tmp_path: Path) -> None:
    parts.start(Process("healthy", SLEEP, tmp_path / "healthy.log"))
    text = "i=0; while [ $i -lt 500 ]; do echo line $i; i=$((i+1)); done; echo 'cannot listen'; exit 3"
    part = parts.start(shell("one", text, tmp_path / "one.log"))
    soon("its end", lambda: part.pid is None)
    with pytest.raises(LabError) as failed:
        parts.check()
    message = str(failed.value)
    assert message.startswith(f"one ended with 3; the end of {tmp_path / 'one.log'}:\n")
    assert message.endswith("line 499\ncannot listen\n")
    assert "line 100\n" not in message


def test_signals_to_an_ended_process_do_nothing(parts: Processes, tmp_path: Path) -> None:
    part = parts.start(shell("one", "exit 0", tmp_path / "one.log"))
    soon("its end", lambda: part.pid is None)
    parts.do("one", "pause")
    parts.do("one", "resume")
    parts.do("one", "kill")
    Process("never", SLEEP, tmp_path / "never.log").stop()
    parts.check()


def test_unknown_name_lists_the_known_processes(parts: Processes, tmp_path: Path) -> None:
    for name in ("etcd", "kwok"):
        parts.start(Process(name, SLEEP, tmp_path / f"{name}.log"))
    for act in (
        lambda: parts.get("scheduler"),
        lambda: parts.do("scheduler", "pause"),
        lambda: parts.stop("scheduler"),
    ):
        with pytest.raises(LabError, match=r"scheduler.*: etcd, kwok$"):
            act()


def test_all_stop_in_reverse_order(parts: Processes, tmp_path: Path) -> None:
    order = tmp_path / "order"
    for name in ("etcd", "api", "operator"):
        end = f"sleep 0.05; echo {name} >> {order}; exit 0"
        text = f"trap '{end}' TERM; echo ready; while :; do sleep 0.02; done"
        part = parts.start(shell(name, text, tmp_path / f"{name}.log"))
        wait_for_log(part, "ready\n")
    parts.stop_all()
    assert order.read_text(encoding="utf-8").split() == ["operator", "api", "etcd"]
    assert parts.pids() == {}


def test_process_dies_when_the_lab_is_killed(tmp_path: Path) -> None:
    program = f"""
import time
from pathlib import Path
from fakes.processes import Process
from fakes.processes import Processes
part = Processes().start(Process("one", {SLEEP!r}, Path({str(tmp_path / "one.log")!r})))
print(part.pid, flush=True)
time.sleep(600)
"""
    environ = {**os.environ, "PYTHONPATH": str(ROOT)}
    lab = subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, text=True, env=environ)
    try:
        assert lab.stdout is not None
        pid = int(lab.stdout.readline())
        soon("the program", lambda: is_running(pid))
    finally:
        lab.kill()
        lab.communicate()
    soon("its death", lambda: not is_running(pid))


def test_process_has_its_own_session(parts: Processes, tmp_path: Path) -> None:
    """Ctrl-C goes to the terminal's process group, and the lab must stop its processes itself."""
    part = parts.start(Process("one", SLEEP, tmp_path / "one.log"))
    assert part.pid is not None
    assert os.getpgid(part.pid) == os.getsid(part.pid) == part.pid
    assert os.getpgid(part.pid) != os.getpgid(0)


class TestWaitUntil:
    def test_condition_is_polled_until_true(self) -> None:
        answers = iter([False, False, True])
        wait_until("it", lambda: next(answers), 60.0, pause=0.0)
        assert list(answers) == []

    def test_condition_is_checked_even_with_zero_timeout(self) -> None:
        wait_until("it", lambda: True, 0.0)

    def test_timeout_names_what_was_awaited(self) -> None:
        with pytest.raises(LabError, match=r"^the proxy: .* 0 s$"):
            wait_until("the proxy", lambda: False, 0.0, pause=0.0)

    def test_exception_ends_the_wait(self, parts: Processes, tmp_path: Path) -> None:
        parts.start(shell("one", "kill -KILL $$", tmp_path / "one.log"))

        def check() -> bool:
            parts.check()
            return False

        with pytest.raises(LabError, match=f"one ended with -{signal.SIGKILL:d}"):
            wait_until("it", check, 30.0, pause=0.01)
