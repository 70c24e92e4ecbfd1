"""Recordings from the real node, checked against the expectations of their cases."""

import json

import msgspec
import pytest

from advisor.model.report import Report
from lab.node.cases import RECORDINGS, check_report, load_cases
from tests.report import readability
from tests.support import run

CASES = load_cases()


@pytest.mark.parametrize("name", [name for name, case in CASES.items() if case.has_report])
@pytest.mark.long_except("pip-fails")
def test_recording_gets_expected_verdict(name, capsys):
    assert run("analyze", "--recording", str(RECORDINGS / name), "--output", "json") == 0
    text = capsys.readouterr().out
    assert check_report(CASES[name], json.loads(text)) == []
    assert readability.list_faults(msgspec.json.decode(text, type=Report)) == []


def test_replica_that_no_group_can_take_waits_since_serve_said_so(capsys):
    assert run("analyze", "--recording", str(RECORDINGS / "replica-needs-gpu"), "--output", "json") == 0
    reason = json.loads(capsys.readouterr().out)["reasons"][0]
    assert (reason["kind"], reason["first_seen"]) == ("demand-unmet", "2026-12-26T17:39:22Z")
