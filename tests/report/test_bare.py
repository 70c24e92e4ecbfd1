"""Reports with little data, in every format."""

import json

import msgspec
import pytest

from advisor.model.report import Report
from advisor.report.renderers import render
from fakes.paths import ROOT
from tests.recorded_reports import report_on
from tests.report.forms import plain_report


def _rendered(report: Report, form: str) -> str:
    """Render the report in any format that ``--output`` accepts."""
    return plain_report(report, width=120, verbose=True) if form == "text" else render(report, form)


@pytest.fixture(scope="module")
def bare() -> Report:
    """A report from facts only, with all optional parts removed."""
    report = report_on(ROOT / "advisor" / "examples" / "saturated-one-worker")
    advice = msgspec.structs.replace(
        report.advice,
        patches=(),
        actions=(),
        memory_bytes=msgspec.structs.replace(report.advice.memory_bytes, current=2.0**30, value=None),
        burst=msgspec.structs.replace(report.advice.burst, current=None),
    )
    return msgspec.structs.replace(
        report,
        source=msgspec.structs.replace(report.source, kind="facts", samples=0, log_lines=0, object_changes=0),
        findings=(msgspec.structs.replace(report.findings[0], evidence=(), checks=(), lost_ratio=0.0),),
        advice=advice,
        predictions=(),
        figures={},
        missing=(),
        episodes=report.episodes[:1],
        keys=(),
        namespaces=(),
        timeline=None,
        delay_timeline=None,
    )


@pytest.mark.parametrize("form", ["text", "markdown", "html"])
def test_empty_sections_have_no_heading(form: str, bare: Report) -> None:
    text = _rendered(bare, form)
    for title in (
        "Busiest",
        "Expected effect",
        "Periods",
        "Patch",
        "What is missing",
        "Charts",
        "Reconcile time",
        "1970",
    ):
        assert title not in text
    assert "kuberay operator 1.7.0: facts" in text
    assert "high confidence" in text
    assert "1 GiB" in text


def test_missing_timeline_is_null_in_json(bare: Report) -> None:
    assert json.loads(render(bare, "json"))["timeline"] is None
