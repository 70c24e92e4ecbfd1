"""The short answer that is printed before the full report."""

import pytest
from msgspec.structs import replace

from advisor.cli.analyzing.first_answer import format_first_answer
from advisor.model.reason import Reason, ReasonKind
from fakes.paths import ROOT
from tests.recorded_reports import report_on

pytestmark = pytest.mark.long

REASON = Reason(
    kind=ReasonKind.QUOTA_EXCEEDED,
    message="exceeded quota: cpu",
    objects=("RayCluster team-a/one", "RayCluster team-a/two"),
    object_count=20,
    count=340,
    first_seen="2026-12-20T20:43:22Z",
    last_seen="2026-12-20T20:50:00Z",
    next_step="kubectl describe resourcequota",
    fix="",
    summary="",
    is_ongoing=True,
)


@pytest.fixture(scope="module")
def report():
    return report_on(ROOT / "advisor" / "examples" / "saturated-one-worker")


def test_answer_has_verdict_and_leading_reason(report):
    text = format_first_answer(replace(report, reasons=(REASON, replace(REASON, message="second"))), is_complete=True)
    assert all(part in text for part in (report.verdict, REASON.message, "team-a/one and 19 more", REASON.next_step))
    assert "second" not in text


def test_past_reason_is_shown_with_its_end(report):
    past = replace(REASON, is_ongoing=False)
    assert "over, last seen at 2026-12-20 20:50:00 UTC" in format_first_answer(
        replace(report, reasons=(past,)), is_complete=True
    )


def test_message_is_one_short_line_without_control_characters(report):
    plain, long = (
        format_first_answer(replace(report, reasons=(replace(REASON, message=message),)), is_complete=True)
        for message in ("short", "\x1b[2Jline\n" * 1000)
    )
    assert long.count("\n") == plain.count("\n")
    assert "\x1b" not in long
    assert len(long) < len(plain) + 500
