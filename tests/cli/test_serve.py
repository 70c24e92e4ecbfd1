import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from fakes.http.servers import answer, serving
from fakes.ports import free_port
from fakes.waiting import HANG_SECONDS, until
from tests.served import OPERATOR_METRICS, get, read_port
from tests.support import run

PROGRAM = (sys.executable, "-c", "from advisor.cli import main; main()", "serve")


@contextmanager
def service(
    folder: Path, *args: str, program: tuple[str, ...] = PROGRAM
) -> Iterator[tuple["subprocess.Popen[str]", int]]:
    """Run ``serve`` as a subprocess; yield the process and its port."""
    command = [*program, "--listen-port", "0", "--store-path", str(folder / "history.db"), *args]
    log = folder / "log"
    with log.open("w") as file, subprocess.Popen(command, stdin=subprocess.PIPE, stderr=file, text=True) as process:
        try:
            until(lambda: read_port(log) or process.poll() is not None)
            port = read_port(log)
            assert port is not None, log.read_text()
            yield process, port
        finally:
            process.kill()


@pytest.mark.process_coverage
def test_serve_shows_an_operator_and_keeps_its_history(tmp_path: Path) -> None:
    with serving(answer(OPERATOR_METRICS)) as operator:
        args = ("--scrape", operator.url, "--schedule-interval", "1s")
        with service(tmp_path, *args) as (process, port):
            until(
                lambda: any(
                    operator["report"] for operator in json.loads(get(port, "/api/v1/operators")[1])["operators"]
                )
            )
            assert "kuberay" in get(port, "/")[1]
            assert get(port, "/operators/kuberay")[0] == 200
            assert "No load" in get(port, "/what-if/kuberay")[1]
            process.send_signal(signal.SIGTERM)
            assert process.wait(HANG_SECONDS) == 0
    with service(tmp_path) as (_, port):
        (row,) = json.loads(get(port, "/api/v1/operators")[1])["operators"]
        assert row["report"] is not None


@pytest.mark.long
def test_signal_that_reaches_another_thread_ends_the_service(tmp_path):
    signal_on_input = (
        "import signal, sys, threading; "
        "threading.Thread(target=lambda: (sys.stdin.read(), signal.raise_signal(signal.SIGTERM))).start(); "
    )
    program = (*PROGRAM[:2], signal_on_input + PROGRAM[2], *PROGRAM[3:])
    with service(tmp_path, program=program) as (process, port):
        assert get(port, "/")[0] == 200
        process.stdin.close()
        assert process.wait(HANG_SECONDS) == 0


@pytest.mark.process_coverage
@pytest.mark.long
def test_service_outlasts_an_unreachable_operator_and_reloads_only_valid_settings(tmp_path: Path) -> None:
    config, log = tmp_path / "config.toml", tmp_path / "log"
    source = f'sidecar = {{ url = "http://127.0.0.1:{free_port()}" }}\n'
    config.write_text(f'[[operators]]\nname = "first"\n{source}')
    with service(tmp_path, "--config", str(config)) as (process, port):
        until(lambda: "Connection refused" in get(port, "/")[1])
        assert "Connection refused" in get(port, "/data")[1]
        assert "first" in get(port, "/data")[1]
        config.write_text(f'[[operators]]\nname = "second"\n{source}')
        process.send_signal(signal.SIGHUP)
        until(lambda: "second" in get(port, "/data")[1])
        assert "first" not in get(port, "/data")[1].split("<main")[1]  # the navigation lists all stored operators
        config.write_text("[nothing]\n")
        process.send_signal(signal.SIGHUP)
        until(lambda: "cannot reload" in log.read_text())
        assert "second" in get(port, "/data")[1]


def test_print_config_shows_origins_without_serving(tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.setenv("KUBERAY_ADVISOR_LISTEN_PORT", "9999")
    operators = ("--prometheus", "http://store", "--sidecar", "http://beside")
    assert run("serve", "--print-config", "--store-path", str(tmp_path / "x.db"), *operators) == 0
    printed = capsys.readouterr().out
    assert "environment KUBERAY_ADVISOR_LISTEN_PORT" in printed
    assert "http://store" in printed
    assert "http://beside" in printed
    assert not (tmp_path / "x.db").exists()


@pytest.mark.parametrize(
    ("args", "text"),
    [(("--schedule-interval", "never"), "schedule.interval"), (("--config", "/nowhere/x.toml"), "/nowhere/x.toml")],
)
def test_invalid_settings_prevent_the_start(tmp_path: Path, args: tuple[str, ...], text: str, capsys) -> None:
    assert run("serve", "--store-path", str(tmp_path / "h.db"), *args) == 2
    assert text in capsys.readouterr().err


@pytest.mark.long
def test_address_of_another_machine_prevents_the_start(tmp_path: Path) -> None:
    command = [*PROGRAM, "--store-path", str(tmp_path / "h.db"), "--listen-host", "192.0.2.1"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=HANG_SECONDS)
    assert "192.0.2.1" in done.stderr
    assert done.returncode == 3
