"""The service while operators and sidecars are down."""

import json
import logging
import os
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from advisor.service.configuration.settings import load_config
from advisor.service.server import Advisor
from fakes.http.servers import Behaviour, answer, hang, serving
from fakes.http.webhook_server import serve_webhook, statuses
from fakes.ports import free_port
from fakes.sidecar.processes import line, operator, sidecar, value
from fakes.waiting import until
from tests.served import OPERATOR_METRICS
from tests.service.web.listening_service import get, get_newest_report_id, make_config, run_service


def _metric(advisor: Advisor, name: str) -> float:
    lines = [line for line in get(advisor, "/metrics")[1].splitlines() if line.startswith(f"{name}{{")]
    return max((float(sample_line.rpartition(" ")[2]) for sample_line in lines), default=-1.0)


@pytest.mark.long
def test_stopped_operator_is_marked_outdated_until_it_is_back(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "advisor.web.scrapes")
    port = free_port()
    config = make_config(tmp_path, f"http://127.0.0.1:{port}/metrics", interval="0.1s")
    with run_service(replace(config, schedule=replace(config.schedule, interval_seconds=0.2))) as advisor:
        with serving(answer(OPERATOR_METRICS), port=port):
            until(lambda: 'href="/findings/workers-saturated"' in get(advisor, "/")[1])
            until(lambda: json.loads(get(advisor, "/api/v1/operators/op0")[1])["outdated"] is None)
        until(lambda: "1 unknown" in get(advisor, "/")[1])
        until(lambda: _metric(advisor, "kuberay_advisor_analysis_failures_in_a_row") >= 2)
        kept = get_newest_report_id(advisor)
        assert "Connection refused" in get(advisor, "/")[1]
        assert "current state is unknown" in get(advisor, "/operators/op0")[1]
        assert "Connection refused" in json.loads(get(advisor, "/api/v1/operators")[1])["operators"][0]["outdated"]
        for form in ("html", "markdown", "json"):
            assert "Connection refused" in get(advisor, f"/?export={form}")[1]
        assert _metric(advisor, "kuberay_advisor_scrape_failures_in_a_row") >= 3
        assert 0 < _metric(advisor, "kuberay_advisor_data_until_timestamp_seconds")
        with serving(answer(OPERATOR_METRICS), port=port):
            until(lambda: get_newest_report_id(advisor) > kept)
            until(lambda: "unknown</span>" not in get(advisor, "/")[1])
            until(lambda: _metric(advisor, "kuberay_advisor_analysis_failures_in_a_row") == 0)
    *_, gone, back = (record.getMessage() for record in caplog.records if record.name == "advisor.web.scrapes")
    assert "Connection refused" in gone
    assert f"127.0.0.1:{port}" in back


@pytest.mark.parametrize(
    ("behave", "cause", "what_to_do"),
    [
        (answer(b"", status=401), "status 401", "bearer"),
        (answer(b"<html>", kind="text/html"), "HTML page", "without a browser"),
        (hang, "within 1 s", "curl -v"),
        (None, "Connection refused", "port"),
    ],
)
@pytest.mark.long
def test_unreachable_operator_shows_cause_and_remedy(
    tmp_path: Path, behave: Behaviour | None, cause: str, what_to_do: str
) -> None:
    with serving(behave or hang) as server:
        url = server.url if behave else f"http://127.0.0.1:{free_port()}/metrics"
        with run_service(make_config(tmp_path, url)) as advisor:
            until(lambda: cause in get(advisor, "/")[1])
            until(lambda: all(part in get(advisor, "/operators/op0")[1] for part in (cause, what_to_do)))
        server.released.set()


def test_unreachable_operator_is_notified_as_lost(tmp_path):
    with serve_webhook(statuses(200)) as hook:
        (tmp_path / "url").write_text(hook.url)
        url = f"http://127.0.0.1:{free_port()}/metrics"
        with run_service(make_config(tmp_path, url, notify__webhook_url_file=str(tmp_path / "url"))) as advisor:
            until(lambda: hook.received)
            (notice,) = hook.received[0][2]["notices"]
            assert (notice["kind"], notice["link"]) == ("lost", f"{advisor.address}operators/op0")
    assert "Connection refused" in notice["summary"]
    assert "port" in notice["next_step"]


@pytest.mark.usefixtures("inline_analyses")
@pytest.mark.long
def test_sidecar_without_watches_or_log_gives_no_priorities_and_stale_keys(tmp_path: Path) -> None:
    reading, writing = os.pipe()
    operators = [{"name": "op0", "sidecar": {"url": "", "interval": "1s"}}]
    with operator() as metrics:
        with sidecar("--operator-metrics", metrics, "--log-stdin", "--no-watch", stdin=reading) as (address, _):
            os.close(reading)
            operators[0]["sidecar"] = {"url": address, "interval": "1s"}
            flags = {"listen.port": 0, "store.path": tmp_path / "history.db", "schedule.interval": "1s"}
            with run_service(load_config(None, {}, {**flags, "operators": operators})) as advisor:
                until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
                begin = datetime.now(UTC) - timedelta(minutes=5)
                for number in range(2):
                    until(lambda: get_newest_report_id(advisor) > number)  # noqa: B023 - called in this turn alone
                    for message in ("Reconciling Ingress", "Unconditional requeue after"):
                        begin += timedelta(seconds=1)
                        os.write(writing, line(message, f"{number}", ts=begin.isoformat()).encode())
                until(lambda: "Reconcile time of all keys" in get(advisor, "/keys/op0")[1])
                until(lambda: "does not watch" in get(advisor, "/priorities/op0")[1])
                text = get(advisor, "/priorities/op0")[1]
                assert "classic queue" not in text
                assert "figures are old" not in get(advisor, "/keys/op0")[1]
                os.close(writing)
                until(lambda: "figures are old" in get(advisor, "/keys/op0")[1])


@pytest.mark.long
def test_report_links_survive_renaming_the_operator(tmp_path: Path) -> None:
    flags = {"listen.port": 0, "store.path": tmp_path / "history.db", "schedule.interval": "1s"}
    with serving(answer(OPERATOR_METRICS)) as server:
        source = {"urls": [server.url], "interval": "1s"}
        with run_service(load_config(None, {}, {**flags, "operators": [{"name": "op0", "scrape": source}]})) as advisor:
            until(lambda: get_newest_report_id(advisor))
            report = get_newest_report_id(advisor)
            advisor.apply(load_config(None, {}, {**flags, "operators": [{"name": "new", "scrape": source}]}))
            until(lambda: get_newest_report_id(advisor, "new"))
            assert get(advisor, f"/reports/{report}")[0] == 200
            until(lambda: "not watched any more" in get(advisor, "/operators/op0")[1])


@pytest.mark.long
def test_old_name_goes_quiet_and_keeps_its_record(tmp_path: Path) -> None:
    flags = {"listen.port": 0, "store.path": tmp_path / "history.db", "schedule.interval": "1s"}
    with serving(answer(OPERATOR_METRICS)) as server:
        source = {"urls": [server.url], "interval": "1s"}
        old, new = (
            load_config(None, {}, {**flags, "operators": [{"name": name, "scrape": source}]}) for name in ("op0", "new")
        )
        with run_service(old) as advisor:
            until(lambda: 'kuberay_advisor_finding{code="' in get(advisor, "/metrics")[1])
        with run_service(new) as advisor:
            until(lambda: get_newest_report_id(advisor, "new"))
            assert set(re.findall(r'operator="(\w+)"', get(advisor, "/metrics")[1])) == {"new"}
            page = get(advisor, "/")[1]
            assert "1 in total" in page
            assert 'href="/operators/op0"' in page.partition("No longer watched")[2]
            listed = json.loads(get(advisor, "/api/v1/operators")[1])["operators"]
            assert {found["name"]: found["is_watched"] for found in listed} == {"new": True, "op0": False}
            advisor.apply(old)
            assert set(re.findall(r'operator="(\w+)"', get(advisor, "/metrics")[1])) == {"op0"}
