"""Answers from the history of a service."""

import pytest

from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.model.finding import Severity
from advisor.service.web import mcp_endpoint
from fakes.service.running_service import NOW, World, failure
from tests.messages import Mentions
from tests.service.mcp.tool_calls import call
from tests.service.web.setting_changes import BEGIN, Watched, advised, before
from tests.service.web.whatif_requests import ManualClock, WhatIfWorld, make_fake_runner


@pytest.mark.long
def test_the_worst_of_many_operators_comes_first():
    world = World()
    assert "no operator" in call(world, "diagnose")
    for number in range(30):
        world.analysed(f"c{number}", severity=Severity.CRITICAL if number == 9 else Severity.INFO)
    text = call(world, "list_operators")
    assert "20 of 30" in text
    assert text.partition("\n«")[2].startswith("c9»: critical")
    assert "1 of 1" in call(world, "list_operators", name_contains="C29")


def test_outdated_report_and_broken_source_are_flagged():
    world = World()
    world.analysed("old", NOW - 7200.0)
    world.analysed("broken")
    for name in ("broken", "never"):
        world.store.add_failure(name, NOW, failure())
    for name in ("old", "broken"):
        assert "OUT OF DATE" in call(world, "diagnose", operator=name)
    assert "connection refused" in call(world, "diagnose", operator="never")
    assert call(world, "list_operators").count("OUT OF DATE") == 2


def test_a_damaged_report_is_an_error():
    world = World()
    verdict = world.store.row(world.analysed("one")).verdict
    world.store.add_report("one", NOW, verdict, b"{}")
    assert "is damaged" in call(world, "diagnose")


def test_a_change_is_unknown_until_it_is_measured():
    watched = Watched()
    watched.sees(BEGIN - 300.0, before())
    watched.sees(BEGIN, advised(BEGIN - 100.0))
    assert call(watched.world(), "check_change") == Mentions(
        "concurrency 1 -> 4 ... unknown ... waits for a similar load"
    )
    watched.sees(BEGIN + 900.0, advised(BEGIN + 600.0))
    text = call(watched.world(), "check_change")
    assert text == Mentions("mean queue wait: measured 3 s ... best case")


@pytest.mark.long
def test_whatifs_keep_to_the_limits_of_the_service(monkeypatch):
    monkeypatch.setattr(mcp_endpoint, "WAIT_SECONDS", 0.0)
    world = WhatIfWorld()
    world.watched()
    assert "what-if runs are disabled" in call(world, "what_if", concurrency=2)
    world.whatifs, _ = make_fake_runner(JobQueueRules(), ManualClock(), per_minute=1)
    for _ in range(2):
        assert "repeat this call" in call(world, "what_if", concurrency=2)
    assert "too many what-if runs" in call(world, "what_if", concurrency=3)
