"""Operators that the command analyses itself."""

import json
import threading
from functools import cache, partial

import pytest

from advisor.analysis import Options, load_source
from advisor.analysis.inputs.prometheus_source import get_time_range
from advisor.cli.options.prometheus_request import make_request
from advisor.errors import InputError
from advisor.report.report_wording import format_utc
from advisor.service.mcp.local_operators import KEEP_SECONDS, LocalOperators
from advisor.service.mcp.operators import ToolCallError
from advisor.service.mcp.tools import call_tool
from advisor.sources.recordings.recording import RecordingSource
from fakes.waiting import until
from tests.prometheusserver.fixtures import system_prometheus_of
from tests.service.mcp.clients import RECORDINGS, SATURATED
from tests.support import run

__all__ = ["system_prometheus_of"]


@cache
def load(folder):
    return load_source(RecordingSource(folder))


def test_a_long_observation_continues_between_calls():
    finish, started = threading.Event(), []

    def observe():
        started.append(1)
        finish.wait()
        return load(RECORDINGS / "standby-replica")

    call = partial(call_tool, LocalOperators(lambda: {"one": observe}, Options(), wait_seconds=0.0))
    for _ in range(2):
        with pytest.raises(ToolCallError, match="repeat this call"):
            call("diagnose", {"refresh": True})
    finish.set()
    until(lambda: "not-leader" in call("list_operators", {}))
    assert "Finding: not-leader" in call("diagnose", {})
    assert len(started) == 1


def test_the_source_is_read_again_after_a_failure_on_request_and_when_old():
    now, reads = [0.0], []

    def read():
        reads.append(now[0])
        if len(reads) == 1:
            raise InputError("connection refused")
        return load(RECORDINGS / "standby-replica")

    call = partial(call_tool, LocalOperators(lambda: {"one": read}, Options(), wait_seconds=None, clock=lambda: now[0]))
    assert "no report; reason: «connection refused»" in call("list_operators", {})
    for now[0], refresh in ((1.0, False), (2.0, False), (3.0, True), (3.0 + KEEP_SECONDS, False)):
        call("diagnose", {"refresh": refresh})
    assert reads == [0.0, 1.0, 3.0, 3.0 + KEEP_SECONDS]


@pytest.mark.long
def test_a_change_between_two_calls_is_compared():
    inputs = map(load, (SATURATED, RECORDINGS / "after-ten-workers"))
    call = partial(call_tool, LocalOperators(lambda: {"one": inputs.__next__}, Options(), wait_seconds=None))
    call("diagnose", {})
    text = call("check_change", {})
    assert text.startswith("It got better")
    assert "concurrency: 1 -> 10" in text


@pytest.mark.long
def test_a_prometheus_is_compared_before_and_after_a_time(system_prometheus_of, capsys):
    folders = sorted((SATURATED, RECORDINGS / "grid-c16-q100"), key=lambda folder: load(folder).info.window.start)
    first, second = (load(folder).info.window for folder in folders)
    url = system_prometheus_of([folder / "metrics.om.gz" for folder in folders])
    command = ("mcp", "--prometheus", url, "--until", str(second.end), "--call", "check_change", "--with")
    assert run(*command, f"changed_at={format_utc(first.end + 1)}") == 0
    assert "concurrency: 1 -> 16" in capsys.readouterr().out
    assert run(*command, "changed_at=2020-01-01T00:00:00Z") == 3
    assert "changed_at must be between" in capsys.readouterr().err


@pytest.mark.long
def test_a_large_fleet_is_listed_in_part_and_says_so(tmp_path, capsys):
    (tmp_path / "facts.yaml").write_text("controllers: {raycluster: {queue_wait_seconds_mean: 40}}")
    fleet = tmp_path / "fleet.yaml"
    fleet.write_text(json.dumps({"operators": [{"name": f"c{n:02}", "facts": "facts.yaml"} for n in range(25)]}))
    command = ("mcp", "--fleet", str(fleet), "--call")
    assert run(*command, "list_operators") == 0
    assert "5 were not analysed" in capsys.readouterr().out
    assert run(*command, "diagnose") == 3
    assert "one of the 25 configured" in capsys.readouterr().err
    assert run(*command, "diagnose", "--with", "operator=«c24»") == 0


def test_a_time_range_of_weeks_reaches_the_store_whole():
    spec = make_request({"url": "http://store.example", "last": 14 * 86_400.0, "matchers": (), "headers": ()})
    assert get_time_range(spec, 2e9).seconds == 14 * 86_400.0
