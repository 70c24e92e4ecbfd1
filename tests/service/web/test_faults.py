"""The whole service under faults: pages keep working and stored data survive."""

import base64
import json
import re
import signal
import socket
import subprocess
import sys
import time
from contextlib import ExitStack
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from advisor.errors import AdvisorError
from advisor.service.configuration.settings import load_config
from advisor.service.server import Advisor
from advisor.sources.metrics.scraping import Clock
from fakes.http.servers import answer, hang, serving
from fakes.http.webhook_server import notice, serve_webhook, statuses
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.served import OPERATOR_METRICS
from tests.served import get as ask
from tests.service.web.listening_service import get, get_newest_report_id, make_config, run_service

DAY = 86_400.0
PROGRAM = (sys.executable, "-c", "from advisor.cli import main; main()", "serve")


class SettableClock(Clock):
    """A clock whose wall time can be set."""

    ahead = 0.0

    def wall(self) -> float:
        return time.time() + self.ahead


@pytest.mark.long
def test_hanging_source_does_not_block_other_operators(tmp_path: Path) -> None:
    with serving(hang) as silent, serving(answer(OPERATOR_METRICS)) as good:
        with run_service(make_config(tmp_path, silent.url, good.url)) as advisor:
            until(lambda: get_newest_report_id(advisor, "op1"))
            until(lambda: "The last scrape op0" in get(advisor, "/operators/op0")[1])
            assert "The last scrape op0" in get(advisor, "/data")[1]
            assert get(advisor, "/")[0] == 200
            before = get_newest_report_id(advisor, "op1")
            until(lambda: get_newest_report_id(advisor, "op1") > before)
            until(lambda: "The last scrape" not in get(advisor, "/operators/op1")[1])
        silent.released.set()


@pytest.mark.long
def test_slow_clients_do_not_block_others(tmp_path: Path) -> None:
    with run_service(make_config(tmp_path)) as advisor, ExitStack() as stack:
        host, _, port = urlsplit(advisor.address).netloc.partition(":")
        for number in range(120):
            slow = stack.enter_context(socket.create_connection((host, int(port)), timeout=HANG_SECONDS))
            request = f"GET /findings HTTP/1.1\r\nHost: {host}\r\n".encode()
            slow.sendall(request if number % 2 else request + b"\r\n")
        assert get(advisor, "/findings")[0] == 200


@pytest.mark.long
def test_full_disk_is_shown_and_service_recovers(tmp_path: Path) -> None:
    with serving(answer(OPERATOR_METRICS)) as good, run_service(make_config(tmp_path, good.url)) as advisor:
        until(lambda: get_newest_report_id(advisor))
        kept = get_newest_report_id(advisor)
        writer = advisor.store._connections.writer
        assert writer is not None
        with advisor.store._connections.write():
            (pages,) = writer.execute("PRAGMA page_count").fetchone()
        writer.execute(f"PRAGMA max_page_count = {pages}")
        until(lambda: get(advisor, "/")[1] == Mentions('role="alert" ... 1 operator(s) ... not stored'))
        for path in ("/", "/findings", "/data", "/operators/op0", f"/reports/{kept}"):
            status, text = get(advisor, path)
            assert status == 200
            assert text == Mentions("1 operator(s) ... not stored")
            assert "make room" in text
        for form in ("html", "markdown", "json"):
            assert "make room" in get(advisor, f"/?export={form}")[1]
        assert "was not stored" in get(advisor, "/operators/op0")[1]
        assert get(advisor, "/metrics")[0] == 200
        writer.execute("PRAGMA max_page_count = 1000000")
        until(lambda: 'role="alert"' not in get(advisor, "/")[1])
        until(lambda: get_newest_report_id(advisor) > kept)
        assert get(advisor, f"/reports/{kept}")[0] == 200


def test_damaged_database_is_set_aside_and_reported(tmp_path: Path) -> None:
    (tmp_path / "history.db").write_bytes(b"SQLite format 3\0" + b"?" * 20_000)
    with serving(answer(OPERATOR_METRICS)) as good, run_service(make_config(tmp_path, good.url)) as advisor:
        (aside,) = tmp_path.glob("history.db.corrupt-*")
        assert aside.read_bytes().endswith(b"?" * 20_000)
        for path in ("/", "/data", "/findings"):
            assert f"it is kept as {aside.name}" in get(advisor, path)[1]
        until(lambda: get_newest_report_id(advisor))
        assert json.loads(get(advisor, "/data?export=json")[1])["data"]["troubles"][0]["is_grave"]


def test_damaged_row_is_reported_and_skipped(tmp_path: Path) -> None:
    with serving(answer(OPERATOR_METRICS)) as good, run_service(make_config(tmp_path, good.url)) as advisor:
        until(lambda: get_newest_report_id(advisor))
        with advisor.store._connections.write() as connection:
            damaged = connection.execute("SELECT max(id) FROM reports").fetchone()[0]
            connection.execute("UPDATE reports SET verdict = x'7b7d' WHERE id = ?", (damaged,))
        until(lambda: get_newest_report_id(advisor) > damaged)
        for path in ("/operators/op0", "/data"):
            assert get(advisor, path)[1] == Mentions("1 row ... damaged")
        assert get(advisor, "/metrics")[0] == 200


@pytest.mark.long
def test_clock_jumps_lose_no_report(tmp_path: Path) -> None:
    clock = SettableClock()
    with serving(answer(OPERATOR_METRICS)) as good, run_service(make_config(tmp_path, good.url), clock) as advisor:
        until(lambda: get_newest_report_id(advisor))
        reports = [get_newest_report_id(advisor)]
        until(lambda: _is_clock_known(advisor))
        for ahead in (1000.0 * DAY, -1000.0 * DAY, 0.0):
            clock.ahead = ahead
            advisor.store.prune(clock.wall())
            until(lambda: get_newest_report_id(advisor) > reports[-1] + 1)
            reports.append(get_newest_report_id(advisor))
            until(lambda: re.search(r">\d+ s</td></tr>", get(advisor, "/")[1]))  # the age of the data
            until(lambda: re.search("in 0 s|in 1 s|since 0 s", get(advisor, "/data")[1]))  # the next analysis
        for report in reports:
            assert get(advisor, f"/reports/{report}")[0] == 200


def _is_clock_known(advisor: Advisor) -> bool:
    with advisor.store._connections.read() as connection:
        return connection.execute("SELECT 1 FROM clock").fetchone() is not None


@pytest.mark.long
def test_served_reports_survive_repeated_sigkill(tmp_path: Path) -> None:
    seen: dict[str, bytes] = {}
    command = (*PROGRAM, "--listen-port", "0", "--store-path", str(tmp_path / "h.db"), "--schedule-interval", "1s")
    with serving(answer(OPERATOR_METRICS)) as good:
        for turn in range(2):
            log = tmp_path / f"log{turn}"
            with log.open("w") as file, subprocess.Popen([*command, "--scrape", good.url], stderr=file) as process:
                until(lambda log=log: "; Ctrl-C ends it" in log.read_text())
                line = next(line for line in log.read_text().splitlines() if line.startswith("serving "))
                connection = HTTPConnection(urlsplit(line.split()[1]).netloc.rstrip("/;"), timeout=HANG_SECONDS)
                before = len(seen)
                until(lambda: _fetch_new_reports(connection, seen) > before)  # noqa: B023 - called in this turn alone
                process.send_signal(signal.SIGKILL)
            connection.close()
            assert "damaged" not in log.read_text()
    assert len(seen) >= 2
    with run_service(make_config(tmp_path, store__path=str(tmp_path / "h.db"))) as advisor:
        assert advisor.store.problem is None
        for path, document in seen.items():
            assert get(advisor, path) == (200, document.decode())


def _fetch_new_reports(connection: HTTPConnection, seen: dict[str, bytes]) -> int:
    """Fetch new reports into ``seen``, and return its size."""
    connection.request("GET", "/api/v1/operators/kuberay/reports?limit=500")
    response = connection.getresponse()
    body = json.loads(response.read())
    for report in body.get("reports", ()):
        if report["report"] not in seen:
            connection.request("GET", report["report"])
            seen[report["report"]] = connection.getresponse().read()
    return len(seen)


def test_reload_applies_login_and_webhook_settings_immediately(tmp_path: Path) -> None:
    token = tmp_path / "token"
    token.write_text("s3cret")
    nowhere, there = tmp_path / "nowhere", tmp_path / "there"
    nowhere.write_text("http://127.0.0.1:1/")
    with serving(answer(OPERATOR_METRICS)) as good, serve_webhook(statuses(200)) as hook:
        there.write_text(hook.url)
        config = make_config(tmp_path, good.url, notify__webhook_url_file=str(nowhere))
        with run_service(config) as advisor:
            assert get(advisor, "/findings")[0] == 200
            advisor._notify([notice()])
            until(lambda: "Notices to webhook" in get(advisor, "/data")[1])
            advisor.apply(
                make_config(tmp_path, good.url, notify__webhook_url_file=str(there), login__token_file=str(token))
            )
            assert get(advisor, "/findings")[0] == 401
            assert get(advisor, "/findings", "s3cret")[0] == 200
            until(lambda: hook.received)
            same = advisor._senders
            advisor.apply(make_config(tmp_path, notify__webhook_url_file=str(there), store__keep_reports="1h"))
            assert advisor._senders == same
            assert advisor.store.retention.reports_seconds == 3600.0
            assert get(advisor, "/findings")[0] == 200


def test_configured_thresholds_reach_analyses_pages_and_comparisons(tmp_path: Path) -> None:
    with serving(answer(OPERATOR_METRICS)) as good, run_service(make_config(tmp_path)) as advisor:
        advisor.apply(make_config(tmp_path, good.url, thresholds__hot_key_share="0.77", comparison__tolerance="0.3"))
        (target,) = advisor._watched.targets
        assert target.context.options.thresholds.hot_key_share == 0.77
        assert "0.77" in get(advisor, "/findings/hot-key?export=markdown")[1]
        assert advisor.sink.changes.rules.comparison.tolerance == 0.3


@pytest.mark.parametrize("content", [b"", b"\xff"])
def test_unusable_token_file_lets_nobody_in(tmp_path, content):
    (token := tmp_path / "token").write_text("s3cret")
    with run_service(make_config(tmp_path, login__token_file=str(token))) as advisor:
        token.write_bytes(content)
        for password in (b"", b"\0"):
            basic = {"Authorization": f"Basic {base64.b64encode(b'user:' + password).decode()}"}
            assert ask(urlsplit(advisor.address).port, "/findings", basic)[0] == 401


def test_token_file_may_have_a_byte_order_mark(tmp_path):
    (token := tmp_path / "token").write_text("s3cret", encoding="utf-8-sig")
    with run_service(make_config(tmp_path, login__token_file=str(token))) as advisor:
        assert ask(urlsplit(advisor.address).port, "/findings", {"Authorization": "Bearer s3cret"})[0] == 200


def test_numbers_beyond_sqlite_are_refused(tmp_path):
    with serving(answer(OPERATOR_METRICS)) as good, run_service(make_config(tmp_path, good.url)) as advisor:
        until(lambda: get_newest_report_id(advisor))
        paths = ("/reports/", "/api/v1/reports/", "/api/v1/operators/op0/reports?before=")
        assert [get(advisor, f"{path}{2**63}")[0] for path in paths] == [404, 404, 400]


def test_invalid_reload_changes_nothing(tmp_path: Path) -> None:
    config = load_config(None, {}, {"listen.port": 0, "store.path": tmp_path / "h.db"})
    with run_service(config) as advisor:
        operators = [{"name": "a", "scrape": {"urls": ["https://127.0.0.1:1"], "ca_file": "none.pem"}}]
        token = tmp_path / "token"
        token.write_text("x")
        flags = {"listen.port": 0, "operators": operators, "login.token_file": token}
        with pytest.raises(AdvisorError, match=r"none\.pem"):
            advisor.apply(load_config(None, {}, flags))
        assert get(advisor, "/findings")[0] == 200
