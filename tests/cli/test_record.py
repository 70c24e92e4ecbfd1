import gzip
import json
import os
import pty
import re
import signal
import subprocess
import sys
import zlib
from collections.abc import Sequence
from pathlib import Path

import pytest

from advisor.cli import entry
from advisor.sources.recordings.recording import RecordingSource
from fakes.http.servers import TLS, answer, hang, sequence, serving, snapshots
from fakes.waiting import HANG_SECONDS, until
from tests.cli.terminal import read_terminal
from tests.messages import Mentions
from tests.support import PATIENT_MAIN, run

UP = b"workqueue_depth 1\nleader_election_master_status 0\n"
PROGRAM = (sys.executable, "-c", PATIENT_MAIN)
SHORT = ("--for", "0.3s", "--interval", "0.1s")

pytestmark = pytest.mark.usefixtures("instant_scrapes")


ANNOUNCES_INTERRUPT = """
from advisor.sources.metrics import scraping
interrupt = scraping.Scraping._interrupt
scraping.Scraping._interrupt = lambda self: (interrupt(self), print("handled", flush=True))
scraping._GRACE_SECONDS = scraping.TIMEOUT_SECONDS = 600.0
"""


def start(args: Sequence[str], before: str = "") -> subprocess.Popen[str]:
    """Start the program as a subprocess with piped output."""
    return subprocess.Popen(
        [sys.executable, "-c", before + PATIENT_MAIN, *args],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


class TestAnalyzeScrape:
    def test_scrape_prints_a_report_and_two_progress_lines(self, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(sequence(snapshots())) as server:
            assert run("analyze", "--scrape", server.url, "--output", "json", *SHORT) == 0
        printed = capsys.readouterr()
        document = json.loads(printed.out)
        assert document["source"]["kind"] == "scrape"
        assert printed.err.splitlines() == [
            Mentions(f"{server.url} ... 0.1 s ... 0.3 s ... Ctrl-C"),
            Mentions("succeeded: 4 ... failed: 0"),
        ]

    def test_headers_token_and_ca_file_are_used(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        token = tmp_path / "token"
        token.write_text("secret-token\n", encoding="utf-8")
        options = ("--header", "X-Scope: a", "--bearer-token-file", str(token))
        with serving(answer(UP), tls=True) as server:
            url = ("analyze", "--scrape", server.url, *SHORT)
            assert run(*url, *options, "--ca-file", str(TLS / "cert.pem")) == 0
            headers = server.requests[0].headers
            assert (headers["X-Scope"], headers["Authorization"]) == ("a", "Bearer secret-token")
            assert run(*url) == 3
            assert "not trusted" in capsys.readouterr().err
            assert run(*url, "--insecure") == 0

    def test_scrapes_use_the_proxy_only_if_asked(self, monkeypatch: pytest.MonkeyPatch) -> None:
        with serving(answer(UP)) as proxy:
            monkeypatch.setenv("HTTP_PROXY", proxy.url)
            # The name is invalid, so that no resolver is asked for it.
            assert run("analyze", "--scrape", "http://no..host:8080", *SHORT) == 3
            assert proxy.requests == []
            assert run("analyze", "--scrape", "http://operator.example:8080", "--use-proxy", *SHORT) == 0
        assert proxy.requests[0].path == "http://operator.example:8080/metrics"

    def test_standby_replicas_give_not_leader(self, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(answer(UP)) as one, serving(answer(UP)) as other:
            assert run("analyze", "--scrape", one.url, "--scrape", other.url, "--output", "json", *SHORT) == 0
        assert json.loads(capsys.readouterr().out)["findings"][0]["code"] == "not-leader"

    @pytest.mark.parametrize(
        ("args", "error"),
        [
            (("--scrape", "ftp://a"), "--scrape: ftp://a: expected http://HOST"),
            (("--scrape", "http://a", "--scrape", "http://a:80"), "--scrape ... twice"),
            (("--scrape", "http://a", "--for", "5"), "'5' ... no duration"),
            (("--scrape", "http://a", "--for", "0.01s"), "'0.01s' is shorter than 0.1 s"),
            (("--scrape", "http://a", "--for", "1s"), "--for ... --interval ... shorter"),
            (("--scrape", "http://a", "--header", "x"), "--header: expected 'Name: value'."),
            (("--scrape", "http://a", "--ca-file", "/nowhere"), "does not exist"),
            (("--scrape", "http://a", "--recording", "b"), "Give one input:"),
            (("--for", "1m"), "--for belongs to --scrape URL."),
            (("--recording", "b", "--insecure"), "--insecure belongs to --scrape URL."),
            (("--scrape", "http://a", "--bearer-token-file", __file__), "no token"),
        ],
    )
    def test_invalid_scrape_options_exit_with_2(
        self, args: tuple[str, ...], error: str, capsys: pytest.CaptureFixture[str]
    ) -> None:
        assert run("analyze", *args) == 2
        assert " ".join(capsys.readouterr().err.split()) == Mentions(error)

    def test_failed_scrapes_exit_with_3(self, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(answer(b"", 404)) as server:
            assert run("analyze", "--scrape", server.url, *SHORT) == 3
        error = capsys.readouterr().err
        assert error == Mentions(f"error: {server.url} ... 4 ... status 404")
        assert "hint: " in error

    def test_unrelated_metrics_exit_with_4(self, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(answer(b"node_load1 1\n")) as server:
            assert run("analyze", "--scrape", server.url, *SHORT) == 4
        assert "fewer than two scrapes" in capsys.readouterr().err


class TestInterrupts:
    @pytest.mark.long
    def test_first_ctrl_c_ends_scraping_and_analyses(self) -> None:
        with serving(answer(UP)) as server:
            process = start(["analyze", "--scrape", server.url, "--for", "10m", "--interval", "0.1s"])
            until(lambda: len(server.requests) >= 4)
            process.send_signal(signal.SIGINT)
            out, err = process.communicate(timeout=HANG_SECONDS)
        assert process.returncode == 0
        assert re.search(r"early after \d+ s of 600 s.*succeeded: \d+", err)
        assert "ended early after" in out
        assert "Traceback" not in err

    @pytest.mark.long
    def test_second_ctrl_c_interrupts(self) -> None:
        with serving(hang) as server:
            process = start(
                ["analyze", "--scrape", server.url, "--for", "10m", "--interval", "1m"], ANNOUNCES_INTERRUPT
            )
            until(lambda: server.requests)
            process.send_signal(signal.SIGINT)
            assert process.stdout.readline() == "handled\n"
            process.send_signal(signal.SIGINT)
            _, err = process.communicate(timeout=HANG_SECONDS)
        assert process.returncode == entry.INTERRUPTED
        assert err.endswith("interrupted\n")

    def test_interrupted_recording_is_complete(self, tmp_path: Path) -> None:
        out = tmp_path / "out"
        with serving(answer(UP)) as server:
            process = start(["record", "--scrape", server.url, "--for", "10m", "--interval", "0.1s", "--out", str(out)])
            until(lambda: len(server.requests) >= 4)
            process.send_signal(signal.SIGINT)
            _, err = process.communicate(timeout=HANG_SECONDS)
        assert process.returncode == 0
        assert "ended early after" in err
        assert gzip.decompress((out / "metrics.om.gz").read_bytes()).endswith(b"# EOF\n")
        assert run("analyze", "--recording", str(out)) == 0

    @pytest.mark.long
    def test_a_killed_recording_can_be_analysed(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        out = tmp_path / "out"
        with serving(answer(UP)) as server:
            process = start(["record", "--scrape", server.url, "--for", "10m", "--interval", "0.1s", "--out", str(out)])
            until(lambda: len(server.requests) >= 6)
            until(lambda: zlib.decompressobj(31).decompress((out / "metrics.om.gz").read_bytes()).count(b"\n") >= 8)
            process.kill()
            process.communicate(timeout=HANG_SECONDS)
        assert run("analyze", "--recording", str(out), "--output", "json") == 0
        source = json.loads(capsys.readouterr().out)["source"]
        assert source["samples"] >= 8
        assert "compressed data" in source["notes"][0]["message"]

    @pytest.mark.process_coverage
    @pytest.mark.long
    def test_terminal_shows_scrape_progress(self) -> None:
        parent, child = pty.openpty()
        with serving(answer(UP)) as server:
            process = subprocess.Popen(
                [*PROGRAM, "analyze", "--scrape", server.url, "--for", "10m", "--interval", "0.5s"],
                stdout=subprocess.DEVNULL,
                stderr=child,
                env={**os.environ, "TERM": "xterm", "COLUMNS": "120"},
            )
            os.close(child)
            printed = b""
            while not re.search(rb"scraping: [1-9]\d* of 600 s; succeeded: [2-9]\d*, failed: 0", printed):
                printed += os.read(parent, 65536)
            process.send_signal(signal.SIGINT)
            read_terminal(parent)
        os.close(parent)
        assert process.wait(HANG_SECONDS) == 0


class TestRecord:
    def test_record_writes_files_and_prints_the_next_command(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        out, log, objects = tmp_path / "my out", tmp_path / "log", tmp_path / "objects"
        log.write_text('{"level":"info","ts":"2026-11-29T19:31:09.191Z","msg":"x"}\n', encoding="utf-8")
        objects.touch()
        args = ("--log", str(log), "--objects", str(objects), "--version", "1.7.0", "--args", "--qps=50 --burst '100'")
        with serving(answer(UP)) as server:
            assert run("record", "--scrape", server.url, "--out", str(out), *args, *SHORT) == 0
        printed = capsys.readouterr()
        assert printed.out.splitlines() == [Mentions(f"{out} ... kuberay-advisor analyze --recording '{out}'")]
        assert len(printed.err.splitlines()) == 2
        source = RecordingSource(out)
        setup = source.setup()
        assert (setup.version, setup.args) == ("1.7.0", ("--qps=50", "--burst", "100"))
        assert (out / "operator.log.gz").exists()
        assert (out / "objects.jsonl.gz").exists()

    def test_all_series_and_pseudonyms_are_applied(self, tmp_path: Path) -> None:
        with serving(answer(UP + b'x{name="secret"} 1\n')) as server:
            args = ("record", "--scrape", server.url, "--out", str(tmp_path / "out"), *SHORT)
            assert run(*args, "--all-series", "--pseudonyms") == 0
        text = gzip.decompress((tmp_path / "out" / "metrics.om.gz").read_bytes()).decode()
        assert "# TYPE x unknown" in text
        assert "secret" not in text
        assert "127.0.0.1" not in text

    def test_failed_scrapes_and_damaged_log_go_to_stderr(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        log = tmp_path / "log.gz"
        log.write_bytes(gzip.compress(b"a\n")[:-8])
        with serving(sequence([UP, b"", UP])) as server:
            out = str(tmp_path / "out")
            assert run("record", "--scrape", server.url, "--log", str(log), "--out", out, *SHORT) == 0
        error = capsys.readouterr().err
        assert "1 of 4 scrapes failed" in error
        assert "compressed data" in error

    @pytest.mark.parametrize(
        ("args", "code", "error"),
        [
            ((), 2, "Give --kubernetes, --scrape URL or --prometheus URL."),
            (("--scrape", "http://a", "--args", "'"), 2, "--args: No closing quotation."),
            (("--scrape", "http://a", "--log", "/nowhere"), 2, "does not exist"),
            (("--scrape", "http://a"), 3, "not empty"),
        ],
    )
    def test_invalid_record_options_are_refused(
        self, args: tuple[str, ...], code: int, error: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        (tmp_path / "file").touch()
        assert run("record", "--out", str(tmp_path), *args) == code
        assert error in " ".join(capsys.readouterr().err.split())
