"""Callers of earlier releases got the settings' names as plain strings."""

import yaml

from fakes.paths import ROOT
from tests.recorded_reports import report_on


def test_values_of_a_report_can_be_written_as_yaml():
    report = report_on(ROOT / "advisor" / "examples" / "saturated-one-worker")
    assert yaml.safe_load(yaml.safe_dump(report.advice.risk.rollback))["concurrency"] == 1
    assert "SettingName" not in repr(report)
