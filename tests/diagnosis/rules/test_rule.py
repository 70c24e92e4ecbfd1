"""What the helpers of the rules make of unknown, estimated and large figures."""

from advisor.diagnosis import rule
from advisor.diagnosis.engine import rule_for
from advisor.model.finding import Confidence, FindingCode
from tests.diagnosis.builders import estimated, signal
from tests.diagnosis.rules.tables import sparse_case, table

PAGE = rule_for(FindingCode.CPU_LIMITED).page
MEASURED = rule.evidence("CPU", signal("cpu_cores", 0.5))
ESTIMATED = rule.evidence("CPU", estimated("cpu_cores", 0.5))
UNKNOWN = rule.evidence("CPU", signal("cpu_cores", None))


@table(
    "answer, refuted, expected",
    {
        "known": (MEASURED, False, False),
        "unknown": (UNKNOWN, False, None),
        "unknown but refuted": (UNKNOWN, True, True),
        "words": ("no", False, False),
    },
)
def test_unknown_figure_cannot_answer_a_check_with_no(answer, refuted, expected):
    assert rule.check("Is it?", answer, refuted=refuted).refuted is expected


@table(
    "shown, given, expected",
    {
        "all estimated": ((ESTIMATED,), Confidence.HIGH, Confidence.MEDIUM),
        "one measured": ((ESTIMATED, MEASURED), Confidence.HIGH, Confidence.HIGH),
        "no evidence": ((), Confidence.HIGH, Confidence.HIGH),
    },
)
def test_high_confidence_is_lowered_if_all_evidence_is_estimated(shown, given, expected):
    assert rule.finding(sparse_case(), PAGE, summary="", shown=shown, confidence=given).confidence is expected


@table(
    "lost, total, ratio",
    {"a quarter": (0.125, 0.5, 0.25), "more than all": (300.0, 200.0, 1.0), "nothing lost": (300.0, 0.0, 0.0)},
)
def test_lost_ratio_is_a_share_of_at_most_one(lost, total, ratio):
    assert rule.finding(sparse_case(busy_worker_seconds=total), PAGE, summary="", lost_seconds=lost).lost_ratio == ratio


@table(
    "throttled, used, value, has_use",
    {
        "unknown throttling": (None, 0.5, 0.5, False),
        "seldom": (0.24, 0.5, 0.24, False),
        "often": (0.25, 0.5, 0.25, True),
        "unknown use": (0.25, None, 0.25, False),
    },
)
def test_throttling_is_shown_with_the_use_from_a_quarter(throttled, used, value, has_use):
    shown = rule.describe_throttling(sparse_case(cpu_throttled_ratio=throttled, cpu_cores=used))
    assert (shown.value, "used of" in shown.text) == (value, has_use)
