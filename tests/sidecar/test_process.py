import logging
import re
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path
from queue import SimpleQueue

import pytest

from advisor.sidecar.export.server import Server
from advisor.sidecar.process import ClockWatch, Lifecycle, Supervisor, resident_bytes, run
from advisor.sidecar.settings import Settings
from advisor.sidecar.sidecar_service import assemble_sidecar
from advisor.sources.metrics.scraping import Clock
from fakes.http.servers import FastClock, answer, hang, serving
from fakes.ports import free_port
from fakes.sidecar.processes import PROGRAM
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.served import get

GIB = 1 << 30


def make_program(end_seconds: float = HANG_SECONDS) -> tuple[str, ...]:
    """Build the command; components get ``end_seconds`` to stop, without forced exit."""
    code = (
        "from advisor.cli import main; from advisor.sidecar import process; import sys, advisor.cli.serving.sidecar;"
        f"process._END_SECONDS = {end_seconds};"
        f"sys.modules['advisor.cli.serving.sidecar']._STOP_TIMEOUT_SECONDS = {HANG_SECONDS}; main()"
    )
    return (sys.executable, "-c", code, "sidecar")


class ManualClock(Clock):
    """A clock that the test sets for all threads; pauses are short."""

    now = 1000.0

    def monotonic(self) -> float:
        return self.now

    def pause(self, stop: threading.Event, seconds: float) -> bool:
        return stop.wait(0.01)


def status(port: int, path: str) -> int:
    """Return the HTTP status, or 0 if the sidecar is unreachable."""
    connection = HTTPConnection("127.0.0.1", port, timeout=HANG_SECONDS)
    try:
        connection.request("GET", path)
        return connection.getresponse().status
    except OSError:
        return 0
    finally:
        connection.close()


@contextmanager
def sidecar(*args: str, end_seconds: float = HANG_SECONDS) -> Iterator[tuple["subprocess.Popen[str]", int]]:
    """Start the sidecar, wait until it serves, and yield process and port."""
    port = free_port()
    command = [*make_program(end_seconds), "--no-watch", "--listen", f"127.0.0.1:{port}", *args]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            until(lambda: status(port, "/healthz") == 200 or process.poll() is not None)
            yield process, port
        finally:
            process.kill()


def stop_process(process: "subprocess.Popen[str]", number: signal.Signals = signal.SIGTERM) -> tuple[int, str]:
    """Send a signal; return the exit code and the standard error."""
    process.send_signal(number)
    code = process.wait(HANG_SECONDS)
    assert process.stderr is not None
    return code, process.stderr.read()


class TestLifecycle:
    @pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
    @pytest.mark.long
    def test_signal_ends_the_process_with_0(self, number: signal.Signals) -> None:
        with (
            serving(answer(b"workqueue_depth 1\n")) as target,
            sidecar("--operator-metrics", target.url) as (process, _),
        ):
            code, stderr = stop_process(process, number)
        assert (code, stderr) == (0, "")

    @pytest.mark.process_coverage
    @pytest.mark.long
    def test_process_ends_while_a_scrape_hangs(self) -> None:
        with serving(hang) as target, sidecar("--operator-metrics", target.url, end_seconds=0.2) as (process, _):
            until(lambda: target.requests)
            code, stderr = stop_process(process)
        assert code == 0
        assert stderr == Mentions("scraper ... in time")

    @pytest.mark.process_coverage
    def test_unreachable_operator_is_logged_once_and_sidecar_is_ready(self) -> None:
        port = free_port()
        with sidecar("--operator-metrics", f"http://127.0.0.1:{port}/metrics", "--scrape-interval", "100ms") as (
            process,
            own_port,
        ):
            until(lambda: re.search(r'scrapes_total{outcome="failed"} (?![012]\.)', get(own_port, "/metrics")[1]))
            assert (status(own_port, "/healthz"), status(own_port, "/readyz")) == (200, 200)
            code, stderr = stop_process(process)
        assert code == 0
        assert len(stderr.splitlines()) == 1
        expected = rf"\S+Z WARNING \S+ scraping http://127\.0\.0\.1:{port}/metrics: Connection refused\n"
        assert re.fullmatch(expected, stderr)

    @pytest.mark.long
    def test_missing_log_file_makes_the_sidecar_unready(self, tmp_path: Path) -> None:
        log = tmp_path / "operator.log"
        with (
            serving(answer(b"workqueue_depth 1\n")) as target,
            sidecar("--operator-metrics", target.url, "--log-file", str(log)) as (process, port),
        ):
            until(lambda: status(port, "/readyz") == 503)
            log.write_text("")
            until(lambda: status(port, "/readyz") == 200)
            log.unlink()
            until(lambda: status(port, "/readyz") == 503)
            _, stderr = stop_process(process)
        assert str(log) in stderr

    def test_missing_log_file_is_unhealthy_after_the_grace_time(self, tmp_path: Path) -> None:
        clock = ManualClock()
        life = Lifecycle(GIB, clock)
        settings = Settings(log_file=tmp_path / "operator.log", watch=False, host="127.0.0.1", port=0)
        parts = [part for part in assemble_sidecar(settings, life) if part.name in {"log", "server"}]
        (port,) = [part.port for part in parts if isinstance(part, Server)]
        supervisors = [Supervisor(part, life.stop) for part in parts]
        for supervisor in supervisors:
            supervisor.start()
        try:
            until(lambda: status(port, "/readyz") == 503)
            assert status(port, "/healthz") == 200
            clock.now += 61.0
            life.tick()
            assert status(port, "/healthz") == 503
        finally:
            life.stop.set()
            assert all(supervisor.join(HANG_SECONDS) for supervisor in supervisors)

    @pytest.mark.long
    def test_address_in_use_exits_with_3(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            command = [*PROGRAM, "--no-watch", "--listen", f"127.0.0.1:{taken.getsockname()[1]}"]
            done = subprocess.run(command, capture_output=True, text=True, timeout=HANG_SECONDS, check=False)
        assert done.returncode == 3
        assert "Address already in use" in done.stderr
        assert done.stderr == Mentions("hint: ... --listen ADDRESS")

    @pytest.mark.long
    def test_non_daemon_thread_does_not_block_exit(self) -> None:
        program = (
            "import sys, threading, time\n"
            "import advisor.sidecar.sidecar_service as assembly\n"
            "from advisor.cli import main\n"
            "made = assembly.assemble_sidecar\n"
            "def assemble(settings, life):\n"
            "    threading.Thread(target=time.sleep, args=(600,)).start()\n"
            "    life.on_tick.append(lambda _: time.sleep(600))\n"
            "    return made(settings, life)\n"
            "assembly.assemble_sidecar = assemble\n"
            "main(sys.argv[1:])\n"
        )
        port = free_port()
        command = [sys.executable, "-c", program, "sidecar", "--no-watch", "--listen", f"127.0.0.1:{port}"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
            until(lambda: status(port, "/healthz") == 200)
            code, _ = stop_process(process)
        assert code == 0


class FakeComponent:
    """A component that runs a given function and counts its runs."""

    def __init__(self, name: str, act: Callable[[threading.Event], None]) -> None:
        self.name = name
        self._act = act
        self.runs = 0

    def run(self, stop: threading.Event) -> None:
        self.runs += 1
        self._act(stop)


def fail(_: threading.Event) -> None:
    raise ValueError("out of order")


def wait(stop: threading.Event) -> None:
    stop.wait()


class TestRun:
    def test_failing_part_is_restarted_without_affecting_others(
        self, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
    ) -> None:
        monkeypatch.setattr("advisor.sidecar.process._FIRST_PAUSE_SECONDS", 0.05)
        good, bad = FakeComponent("good", wait), FakeComponent("bad", fail)
        stop_requests: SimpleQueue[None] = SimpleQueue()
        lives: list[Lifecycle] = []

        def parts(_: Settings, life: Lifecycle) -> list[FakeComponent]:
            lives.append(life)
            return [bad, good]

        def end_later() -> None:
            until(lambda: bad.runs >= 4)
            stop_requests.put(None)

        helper = threading.Thread(target=end_later)
        helper.start()
        assert run(Settings(), stop_requests, parts) == 0
        helper.join()
        assert good.runs == 1
        failures = lives[0].self_view().component_failures
        assert failures == {"good": 0, "bad": bad.runs, "main": 0}
        assert Mentions("bad ... 0.05 s ... out of order") in caplog.messages
        assert Mentions("bad ... 0.2 s ... out of order") in caplog.messages

    def test_finished_part_is_not_restarted(self) -> None:
        part = FakeComponent("stdin", lambda _: None)
        supervisor = Supervisor(part, threading.Event())
        supervisor.start()
        assert supervisor.join(HANG_SECONDS)
        assert (part.runs, supervisor.failures) == (1, 0)

    def test_restart_pause_doubles_and_resets_after_a_good_minute(
        self, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
    ) -> None:
        monkeypatch.setattr("advisor.sidecar.process._FIRST_PAUSE_SECONDS", 0.01)
        stop = threading.Event()
        times = iter([0.0, 0.0, 0.0, 59.0, 0.0, 60.0, 0.0, 0.0])

        def fail_four_times(stop: threading.Event) -> None:
            if supervisor.failures == 3:
                stop.set()
            raise ValueError("out of order")

        supervisor = Supervisor(FakeComponent("bad", fail_four_times), stop, lambda: next(times))
        supervisor.start()
        assert supervisor.join(HANG_SECONDS)
        pauses = [text.split(" restarts in ")[1].split(" s:")[0] for text in caplog.messages]
        assert pauses == ["0.01", "0.02", "0.01", "0.02"]

    def test_stop_ends_the_restart_pause(self, monkeypatch) -> None:
        for name in ("_FIRST_PAUSE_SECONDS", "_LONGEST_PAUSE_SECONDS"):
            monkeypatch.setattr(f"advisor.sidecar.process.{name}", 3600.0)
        stop = threading.Event()
        supervisor = Supervisor(FakeComponent("bad", fail), stop)
        supervisor.start()
        until(lambda: supervisor.failures)
        stop.set()
        assert supervisor.join(HANG_SECONDS)


class TestClockWatch:
    def test_clock_watch_measures_jumps_but_not_drift(self) -> None:
        watch = ClockWatch()
        looks = [(1000.0, 5.0), (1001.0, 6.0), (1002.4, 7.0), (4603.0, 8.0), (4604.0, 9.0), (905.0, 10.0)]
        assert [round(watch.look(*look), 3) for look in looks] == [0.0, 0.0, 0.0, 3599.6, 0.0, -3700.0]


class TestLife:
    def test_clock_jump_is_reported_and_counted(self, caplog: pytest.LogCaptureFixture) -> None:
        clock = FastClock(jumps={1: -3600.0})
        life = Lifecycle(64 * GIB, clock)
        received: list[float] = []
        life.on_jump.append(received.append)
        for _ in range(4):
            life.tick()
            clock.pause(life.stop, 1.0)
        assert [round(offset) for offset in received] == [-3600]
        assert life.self_view().clock_jumps == 1
        assert caplog.messages == [Mentions("clock ... -3600.0 s")]

    def test_failing_listener_is_counted_and_logged_with_backoff(self, caplog: pytest.LogCaptureFixture) -> None:
        clock = FastClock()
        life = Lifecycle(64 * GIB, clock)
        received: list[float] = []

        def refuse(_: float) -> None:
            raise RuntimeError("no")

        life.on_tick.extend((refuse, received.append))
        for _ in range(100):
            life.tick()
        assert received == [clock.wall()] * 100
        assert life.self_view().component_failures == {"main": 100}
        assert len(caplog.messages) == 7

    def test_memory_limit_halves_the_ring_share(self, caplog: pytest.LogCaptureFixture) -> None:
        life = Lifecycle(1 << 20, FastClock())
        received: list[float] = []
        life.on_share.append(received.append)
        with caplog.at_level(logging.WARNING):
            life.tick()
        assert received == [0.5]
        assert life.self_view().memory_share == 0.5
        assert caplog.messages == [Mentions("memory ... 0.5")]

    def test_process_is_alive_while_it_ticks(self) -> None:
        clock = FastClock()
        life = Lifecycle(64 * GIB, clock)
        found = []
        for seconds in (29.0, 2.0):
            clock.move(seconds)
            found.append(life.is_alive)
        life.tick()
        assert [*found, life.is_alive] == [True, False, True]


class TestOwnFigures:
    def test_cpu_and_memory_of_the_process_are_measured(self) -> None:
        life = Lifecycle(GIB)
        before = life.self_view().cpu_seconds
        sum(range(100_000))
        assert life.self_view().cpu_seconds > before
        assert 1 << 20 < resident_bytes() < 16 * GIB

    def test_memory_is_measured_without_proc(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("advisor.sidecar.process._STATM", Path("/no/such/file"))
        assert resident_bytes() > 1 << 20
