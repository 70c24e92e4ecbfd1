"""The sidecar's login, and its clients."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from prometheus_client import CollectorRegistry

from advisor.errors import InputNotFoundError
from advisor.service.configuration.settings import load_config
from advisor.sidecar.export.login import check_login
from advisor.sidecar.export.server import HeldData, ServedData, Server
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import parse_sidecar_url, read_checks, read_requests
from fakes.sidecar.processes import operator, sidecar, value
from fakes.waiting import until
from tests.messages import Mentions
from tests.service.web.listening_service import get, get_newest_report_id, run_service
from tests.sidecar.server_requests import CHANGE, running, send_request
from tests.support import run

OBJECTS = "/v1/recording/objects.jsonl"


@pytest.fixture
def token_file(tmp_path: Path) -> Path:
    (tmp_path / "token").write_text("s3cret\n")
    return tmp_path / "token"


@contextmanager
def serving(token_file: Path) -> Iterator[int]:
    held = HeldData(changes=lambda: [CHANGE], measurements=lambda: CHANGE)
    data = ServedData(registry=CollectorRegistry(), held=held, is_alive=lambda: True, is_ready=lambda: True)
    server = Server("127.0.0.1", 0, data, token_file)
    with running(server.run):
        yield server.port


def test_only_metrics_probes_and_checks_are_open(token_file: Path) -> None:
    with serving(token_file) as port:
        paths = send_request(port, "/").text.split()[2:]
        statuses = {path: send_request(port, path).status for path in paths}
        assert all(send_request(port, path, Authorization="Bearer s3cret").status != 401 for path in paths)
        assert send_request(port, "/requests?all=true", "HEAD").headers["WWW-Authenticate"] == "Bearer"
    open_paths = {path for path, status in statuses.items() if status != 401}
    assert open_paths == {"/", "/metrics", "/healthz", "/readyz", "/v1/check", "/v1/checks", "/v1/leader"}
    assert {"/requests", OBJECTS, "/v1/recording/measurements.json"} <= statuses.keys()


def test_wrong_token_is_refused(token_file: Path) -> None:
    wrong = ("Bearer", "Bearer s3cre", "Bearer s3cret2", "Bearer s3crét", "Basic s3cret", "s3cret")
    with serving(token_file) as port:
        assert {send_request(port, OBJECTS, Authorization=header).status for header in wrong} == {401}
        assert json.loads(send_request(port, OBJECTS, Authorization="bearer s3cret").text)["name"] == CHANGE.name


def test_refused_token_gets_another_answer_and_hint_than_a_missing_one(token_file: Path, tmp_path: Path) -> None:
    stale_file = tmp_path / "stale"
    stale_file.write_text("stale-token")
    with serving(token_file) as port:
        assert "refused" not in send_request(port, OBJECTS).text
        assert "refused" in send_request(port, OBJECTS, Authorization="Bearer stale-token").text
        watcher = parse_sidecar_url(f"http://127.0.0.1:{port}")
        with pytest.raises(InputNotFoundError) as missing:
            read_requests(watcher, ScrapeAccess())
        with pytest.raises(InputNotFoundError) as refused:
            read_requests(watcher, ScrapeAccess(token_file=stale_file))
    assert missing.value.hint.startswith("give the token")
    assert refused.value.hint == Mentions(f"the token in {stale_file} was refused ... Secret")
    assert "stale-token" not in str(refused.value)


def test_changed_token_needs_no_restart(token_file: Path) -> None:
    with serving(token_file) as port:
        token_file.write_bytes("new\r\n".encode("utf-8-sig"))
        assert send_request(port, OBJECTS, Authorization="Bearer s3cret").status == 401
        assert send_request(port, OBJECTS, Authorization="Bearer new").status == 200


@pytest.mark.parametrize("content", [None, b"", b"\n", b"\xff\x00"], ids=["missing", "empty", "blank", "binary"])
def test_file_without_a_token_admits_nobody_and_fails_the_check(tmp_path: Path, content: bytes | None) -> None:
    if content is not None:
        (tmp_path / "token").write_bytes(content)
    with serving(tmp_path / "token") as port:
        assert send_request(port, OBJECTS, Authorization="Bearer ").status == 401
    assert check_login(tmp_path / "token").outcome == "failed"


@pytest.mark.long
def test_command_and_service_read_a_sidecar_only_with_its_token(token_file: Path, tmp_path: Path, capfd) -> None:
    options = ("--no-watch", f"--login-token-file={token_file}")
    with operator() as metrics, sidecar("--operator-metrics", metrics, *options) as (url, _):
        until(lambda: (value(url, "kuberay_advisor_sidecar_scrapes_total", outcome="ok") or 0) >= 3)
        assert any("token" in check.text for check in read_checks(parse_sidecar_url(url), ScrapeAccess()))
        assert read_requests(parse_sidecar_url(url), ScrapeAccess(token_file=token_file)) is None
        assert run("analyze", "--sidecar", url) == 3
        assert "--bearer-token-file" in capfd.readouterr().err
        assert run("analyze", "--sidecar", url, f"--bearer-token-file={token_file}") == 0

        operators = [{"name": "op0", "sidecar": {"url": url, "bearer_token_file": str(token_file)}}]
        operators.append({"name": "without", "sidecar": {"url": url}})
        flags = {"listen.port": 0, "store.path": tmp_path / "history.db", "operators": operators}
        with run_service(load_config(None, {}, {**flags, "schedule.interval": "2s"})) as advisor:
            until(lambda: get_newest_report_id(advisor))
            until(lambda: "watcher.login.existingSecret" in get(advisor, "/data/without")[1])
            assert not get_newest_report_id(advisor, "without")
