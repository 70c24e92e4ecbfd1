"""Rotation of secrets while a client is running."""

import datetime as dt
import fcntl
import json
import os
import sys
from pathlib import Path

import pytest

from advisor.errors import StoreAccessError
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.secret import PASSWORD, TOKEN, CommandSource, FileSource, Secret, run_command
from fakes.http.servers import FastClock
from tests.messages import Mentions
from tests.sources.prometheus.stores import AT, OK, UP, Behaviour, Handler, message, reply, serving

NO_TOKEN = "no token"
NO_STATUS = "status.token ... ExecCredential"
BY_HAND = f"run {sys.executable}"
DENIED = reply("denied", 401, "text/plain")


def require_token(token: str) -> Behaviour:
    """Accept only requests with this bearer token."""

    def behave(handler: Handler) -> None:
        (OK if handler.request_seen.headers.get("authorization") == f"Bearer {token}" else DENIED)(handler)

    return behave


def make_token_command(tmp_path: Path, text: str) -> tuple[Path, tuple[str, ...]]:
    """Return a file, and a command that prints it and counts its runs."""
    file, runs = tmp_path / "printed", tmp_path / "runs"
    file.write_text(text, encoding="utf-8")
    program = f"print(open({str(file)!r}).read()); open({str(runs)!r}, 'a').write('x')"
    return file, (sys.executable, "-c", program)


class TestAgainstStores:
    def test_changed_token_file_is_read_before_next_request(self, tmp_path: Path) -> None:
        file = tmp_path / "token"
        with serving(OK) as store, PrometheusClient(store.url, Access(bearer_token_file=file)) as client:
            for token in ("first", "second", "third3"):
                file.write_text(token, encoding="utf-8")
                client.instant(UP, AT)
        assert [request.headers["authorization"] for request in store.requests] == [
            "Bearer first",
            "Bearer second",
            "Bearer third3",
        ]

    def test_token_file_is_reread_on_401(self, tmp_path: Path) -> None:
        file = tmp_path / "token"
        file.write_text("old", encoding="utf-8")
        os.utime(file, ns=(1, 1))

        def refuse(handler: Handler) -> None:
            file.write_text("new", encoding="utf-8")
            os.utime(file, ns=(1, 1))
            DENIED(handler)

        with serving(refuse, require_token("new")) as store, PrometheusClient(
            store.url, Access(bearer_token_file=file)
        ) as client:  # fmt: skip
            assert client.instant(UP, AT).samples == 1
        assert [request.headers["authorization"] for request in store.requests] == ["Bearer old", "Bearer new"]

    def test_renewed_token_is_tried_only_once(self, tmp_path: Path) -> None:
        file = tmp_path / "token"
        file.write_text("a", encoding="utf-8")

        def refuse(handler: Handler) -> None:
            file.write_text(file.read_text(encoding="utf-8") + "a", encoding="utf-8")
            DENIED(handler)

        with serving(refuse) as store:
            assert message(store, Access(bearer_token_file=file)) == Mentions(f"401 ... {file}")
        assert len(store.requests) == 2

    def test_token_command_is_rerun_on_401(self, tmp_path: Path) -> None:
        file, command = make_token_command(tmp_path, "old")
        with (
            serving(require_token("old")) as store,
            PrometheusClient(store.url, Access(token_command=command)) as client,
        ):
            client.instant(UP, AT)
            client.instant(UP, AT)
        assert (tmp_path / "runs").read_text(encoding="utf-8") == "x"
        with (
            serving(require_token("new")) as store,
            PrometheusClient(store.url, Access(token_command=command)) as client,
        ):

            def renew(handler: Handler) -> None:
                file.write_text("new", encoding="utf-8")
                DENIED(handler)

            store._behaviours = (renew, require_token("new"))
            client.instant(UP, AT)
        assert [request.headers["authorization"] for request in store.requests] == ["Bearer old", "Bearer new"]

    def test_refused_command_token_names_only_the_program(self, tmp_path: Path) -> None:
        _, command = make_token_command(tmp_path, "same-token")
        with serving(reply("no same-token", 401, "text/plain")) as store:
            text = message(store, Access(token_command=command))
        assert text == Mentions(f"STORE/api/v1/query ... 401 ... {sys.executable} ... no ***")
        assert not any(secret in text for secret in ("same-token", *command[1:]))
        assert (tmp_path / "runs").read_text(encoding="utf-8") == "xx"

    def test_token_command_time_does_not_count_against_the_attempt(self, tmp_path: Path) -> None:
        _, command = make_token_command(tmp_path, "token")

        class Slow(FastClock):
            def monotonic(self) -> float:
                # Running the command advances the clock past the attempt's time limit.
                return super().monotonic() + (1000.0 if (tmp_path / "runs").exists() else 0.0)

        limits = Limits(attempt_seconds=100.0, total_seconds=2000.0)
        with serving(OK) as store, PrometheusClient(
            store.url, Access(token_command=command), limits, clock=Slow()
        ) as client:  # fmt: skip
            assert client.instant(UP, AT).samples == 1


class TestFiles:
    def test_file_replaced_by_rename_is_reread(self, tmp_path: Path) -> None:
        """Kubernetes replaces mounted secrets this way."""
        file, other = tmp_path / "token", tmp_path / "other"
        source = FileSource(file, "token", TOKEN)
        for path, text in ((file, "one"), (other, "two")):
            path.write_text(text, encoding="utf-8")
            os.utime(path, ns=(1, 1))
        assert source.current() == Secret("one")
        other.replace(file)
        assert source.current() == Secret("two")

    def test_an_unchanged_file_is_read_once(self, tmp_path: Path) -> None:
        file = tmp_path / "token"
        file.write_text("one", encoding="utf-8")
        os.utime(file, ns=(1, 1))
        source = FileSource(file, "token", TOKEN)
        source.current()
        file.write_text("two", encoding="utf-8")
        os.utime(file, ns=(1, 1))
        assert source.current() == Secret("one")
        assert source.renew(Secret("one")) == Secret("two")

    def test_folder_as_token_file_is_an_error(self, tmp_path: Path) -> None:
        with pytest.raises(StoreAccessError) as caught:
            FileSource(tmp_path, "token", TOKEN).current()
        assert str(caught.value) == Mentions(f"{tmp_path} ... Is a directory")

    @pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
    def test_stores_and_scrapes_read_the_same_token(self, encoding: str, tmp_path: Path) -> None:
        file = tmp_path / "token"
        file.write_bytes("abc \r\n".encode(encoding))
        assert FileSource(file, "token", TOKEN).current() == Secret("abc")
        assert ScrapeAccess(token_file=file).all_headers()["Authorization"] == "Bearer abc"

    def test_password_keeps_its_spaces(self, tmp_path: Path) -> None:
        file = tmp_path / "password"
        file.write_text(" two words ä\n", encoding="utf-8")
        assert FileSource(file, "password", PASSWORD).current().reveal() == " two words ä"


def credential(token: str, end: float | None) -> bytes:
    """Build the output of a kubectl credential plugin."""
    status = {"token": token}
    if end is not None:
        status["expirationTimestamp"] = dt.datetime.fromtimestamp(end, dt.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return json.dumps(
        {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}
    ).encode()


class TestCommands:
    def test_token_without_expiry_is_cached_five_minutes(self) -> None:
        clock, outputs = FastClock(), iter((b" one\n", b"two"))
        source = CommandSource(("a",), clock, lambda _: next(outputs))
        assert [source.current().reveal() for _ in range(2)] == ["one", "one"]
        clock.move(299.0)
        assert source.current().reveal() == "one"
        clock.move(1.0)
        assert source.current().reveal() == "two"

    def test_exec_credential_is_cached_until_shortly_before_expiry(self) -> None:
        clock = FastClock(wall=1_000_000.0)
        outputs = iter((credential("one", 1_003_600.0), credential("two", None)))
        source = CommandSource(("a",), clock, lambda _: next(outputs))
        source.current()
        clock.move(3569.0)
        assert source.current().reveal() == "one"
        clock.move(1.0)
        assert source.current().reveal() == "two"

    @pytest.mark.parametrize("end", ["soon", "2026-11-30T00:00:00"])
    def test_invalid_expiry_is_ignored(self, end: str) -> None:
        output = json.dumps({"status": {"token": "one", "expirationTimestamp": end}}).encode()
        clock, outputs = FastClock(), iter((output, b"two"))
        source = CommandSource(("a",), clock, lambda _: next(outputs))
        source.current()
        clock.move(299.0)
        assert source.current().reveal() == "one"
        clock.move(1.0)
        assert source.current().reveal() == "two"

    def test_same_refused_token_is_renewed_once(self) -> None:
        outputs = iter((b"one", b"two"))
        source = CommandSource(("a",), FastClock(), lambda _: next(outputs))
        old = source.current()
        assert source.renew(old) == source.renew(old) == Secret("two")

    @pytest.mark.parametrize(
        ("output", "text"),
        [
            (b"", NO_TOKEN),
            (b"a\nb", NO_TOKEN),
            (b"\xff", NO_TOKEN),
            (b'{"status": {}}', NO_STATUS),
            (b'{"token": "hidden"', NO_STATUS),
        ],
    )  # fmt: skip
    def test_invalid_command_output_is_not_shown_in_the_error(self, output: bytes, text: str) -> None:
        with pytest.raises(StoreAccessError) as caught:
            CommandSource(("program", "argument"), FastClock(), lambda _: output).current()
        assert (caught.value.where, str(caught.value)) == ("program", Mentions(text))
        assert not any(part in str(caught.value) for part in ("argument", "hidden", "a\nb"))
        assert caught.value.__context__ is None


class TestRunning:
    def test_token_command_runs_without_shell_or_stdin(self) -> None:
        program = "import sys; print(sys.argv[1], sys.stdin.read(), end=''); print('noise', file=sys.stderr)"
        assert run_command((sys.executable, "-c", program, "$HOME; a b")) == b"$HOME; a b "

    @pytest.mark.parametrize(
        ("command", "text"),
        [
            (
                ("/nowhere",),
                "/nowhere ... No such file",
            ),
            (
                (sys.executable, "-c", "print('hidden'); raise SystemExit(7)"),
                f"{sys.executable} ... exit code 7 ... {BY_HAND}",
            ),
        ],
    )
    def test_failing_token_command_is_named_in_the_error(self, command: tuple[str, ...], text: str) -> None:
        with pytest.raises(StoreAccessError) as caught:
            run_command(command)
        assert str(caught.value) == Mentions(text)
        assert "hidden" not in str(caught.value)

    def test_hanging_token_command_is_killed_with_its_children(self, tmp_path: Path) -> None:
        lock = tmp_path / "lock"
        inner = f"import fcntl, time; file = open({str(lock)!r}, 'w'); fcntl.flock(file, fcntl.LOCK_EX); time.sleep(60)"
        program = (
            f"import subprocess, sys, time; subprocess.Popen([sys.executable, '-c', {inner!r}]); "
            "print('hidden', flush=True); time.sleep(60)"
        )
        with pytest.raises(StoreAccessError) as caught:
            run_command((sys.executable, "-c", program), 0.7)
        assert str(caught.value) == Mentions(f"{sys.executable} ... 0.7 s ... {BY_HAND}")
        assert "hidden" not in str(caught.value)
        assert caught.value.__context__ is None
        with lock.open("w", encoding="utf-8") as file:
            # Blocks if the child process is still running.
            fcntl.flock(file, fcntl.LOCK_EX)
