import pytest

from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT
from advisor.diagnosis.findings.error_retries import describe_failing_writes
from advisor.model.finding import FindingCode
from advisor.signals.operator_signals import SavedMetrics
from tests.diagnosis.builders import (
    case,
    client,
    controller,
    external,
    log,
    must_find,
    saturated,
    unknown_client,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    CRITICAL,
    HIGH,
    MEDIUM,
    WARNING,
    amend,
    facts,
    list_values,
    rate,
    table,
    weigh,
)

CODE = FindingCode.ERROR_RETRIES
BIG = controller(reconciles_per_second=100.0)


def _failing(ratio, count=200.0, name="rayjob"):
    return controller(name, error_ratio=ratio, reconciles_per_second=count / 100, errors_per_second=ratio * count / 100)


UNCOUNTED = client(conflict_ratio=0.1, conflicts_per_second=None)


@table(
    "episode, severity",
    at_limit=(case(BIG, _failing(0.2)), WARNING),
    below_limit=(case(BIG, _failing(0.19)), None),
    half=(case(BIG, _failing(0.5)), CRITICAL),
    less_than_half=(case(BIG, _failing(0.49)), WARNING),
    five_failures=(case(BIG, _failing(0.25, 20.0)), WARNING),
    four_failures=(case(BIG, _failing(0.25, 16.0)), None),
    few_but_nearly_all=(case(BIG, _failing(0.95, 2.0)), CRITICAL),
    few_but_all=(case(BIG, _failing(1.0, 1.0)), CRITICAL),
    few_and_not_all=(case(BIG, _failing(0.94, 2.0)), None),
    few_in_facts=(facts(BIG, _failing(0.25, 16.0)), None),
    few_in_saved_scrape=(facts(BIG, unknown_controller("rayjob", error_ratio=0.25, counted_reconciles=16.0)), None),
    unknown_count=(facts(BIG, unknown_controller("rayjob", error_ratio=0.25)), WARNING),
    uncounted_conflicts=(case(BIG, _failing(0.49), UNCOUNTED), None),
    more_than_conflicts_explain=(case(BIG, _failing(0.5), UNCOUNTED), CRITICAL),
    others_wait=(case(saturated(reconciles_per_second=100.0), _failing(0.9)), WARNING),
    failing_controller_waits=(
        case(saturated(reconciles_per_second=2.0, errors_per_second=1.8, error_ratio=0.9)),
        CRITICAL,
    ),
)
def test_one_controller_needs_a_share_and_a_number_of_failures(episode, severity):
    assert rate(CODE, episode) is severity


@table(
    "controllers, conflict_count, ratio",
    conflicts_are_subtracted=((_failing(0.5),), 30, 0.35),
    conflicts_of_others=((_failing(0.95), _failing(0.1, 400.0, "raycluster")), 30, 0.95),
    more_conflicts_than_others_explain=((_failing(1.0), _failing(0.1, 400.0, "raycluster")), 60, (200 - 20) / 200),
    no_others=((_failing(1.0),), 30, 0.85),
    not_nearly_all=((_failing(0.94), _failing(0.1, 400.0, "raycluster")), 30, 0.79),
)
def test_failed_share_leaves_out_the_controllers_own_conflicts(controllers, conflict_count, ratio):
    episode = case(*controllers, log(conflicts=conflict_count))
    assert list_values(CODE, episode)[0] == pytest.approx(ratio)


@table(
    "first, second",
    by_rate=(_failing(0.9, 100.0, "raycluster"), _failing(0.3, 400.0)),
    by_count=(
        unknown_controller(error_ratio=0.9, counted_reconciles=100.0),
        unknown_controller("rayjob", error_ratio=0.3, counted_reconciles=400.0),
    ),
    by_share=(unknown_controller(error_ratio=0.3), unknown_controller("rayjob", error_ratio=0.4)),
    known_rate_first=(unknown_controller(error_ratio=0.9), _failing(0.3, 100.0)),
)
def test_controller_with_most_errors_is_the_subject_and_the_other_is_named(first, second):
    finding = must_find(CODE, facts(first, second))
    assert finding.subject == "rayjob"
    assert "of raycluster fail as well" in finding.summary


def test_failures_that_count_only_together_name_no_controller():
    finding = must_find(CODE, case(_failing(0.3, 10.0), _failing(0.3, 10.0, "raycluster")))
    assert "30%" in finding.summary
    assert "ray" not in finding.title + finding.summary
    assert finding.evidence[0].text.endswith("30%")
    assert finding.lost_seconds == pytest.approx(0.3 * 8)


def test_evidence_gives_the_count_and_the_commonest_error():
    finding = must_find(CODE, case(BIG, _failing(0.3), log(commonest_error="quota", control_flow_errors=0.0)))
    assert "rayjob" in finding.title
    assert finding.evidence[0].text.endswith("of 200")
    assert "operator log" in finding.evidence[0].origin
    assert finding.evidence[-1].text.endswith("quota")
    assert "most frequent" in finding.next_steps[0]


def test_failing_writes_list_only_controllers_with_errors():
    finding = describe_failing_writes(case(BIG, _failing(0.1), client(server_error_ratio=0.3)))
    assert [line.value for line in finding.evidence] == [0.3, 0.2]


def _saved(error_count):
    return amend(facts(unknown_controller()), saved_metrics=SavedMetrics(names=(), error_count=error_count))


@table(
    "episode, weight",
    ruled_out=(case(), None),
    no_sign=(facts(unknown_controller()), SLIGHT),
    backlog=(facts(unknown_controller(backlog_peak=1.0)), REMOTE),
    timeouts=(facts(unknown_controller(), external(timeouts_per_second=0.1)), EVEN),
    four_errors=(_saved(4.0), SLIGHT),
    five_errors=(_saved(5.0), LIKELY),
    six_errors=(_saved(6.0), LIKELY),
    failed_requests_at_limit=(
        facts(unknown_controller(), unknown_client(refused_ratio=0.1, server_error_ratio=0.1)),
        LIKELY,
    ),
    many_failed_requests=(facts(unknown_controller(), unknown_client(refused_ratio=0.3)), LIKELY),
    few_failed_requests=(facts(unknown_controller(), unknown_client(server_error_ratio=0.19)), SLIGHT),
    known_share=(facts(_failing(0.3), unknown_client(conflict_ratio=0.2, refused_ratio=0.3)), SLIGHT),
)
def test_weight_follows_the_signs_of_failures(episode, weight):
    assert weigh(CODE, episode) == weight


@table(
    "ratio, requeues, confidence, refuted",
    with_log=(0.3, 0.0, HIGH, False),
    without_log=(0.49, None, MEDIUM, None),
    half_fail=(0.5, None, HIGH, None),
)
def test_high_confidence_needs_a_log_or_half_of_the_reconciles(ratio, requeues, confidence, refuted):
    finding = must_find(CODE, case(_failing(ratio), log(control_flow_errors=requeues)))
    assert (finding.confidence, finding.checks[0].refuted) == (confidence, refuted)


def test_unknown_errors_of_the_operator_subtract_all_conflicts():
    failing = unknown_controller(error_ratio=1.0, reconciles=10.0)
    assert list_values(CODE, case(failing, log(conflicts=2.0)))[0] == pytest.approx(0.8)
