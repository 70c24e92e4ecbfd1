import pytest
from msgspec.structs import replace

from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.signal import Window
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Value,
    adjusted,
    case,
    controller,
    examine,
    get_check_results,
    loaded_client,
    log,
    must_find,
    process,
    saturated,
)
from tests.diagnosis.findings.asking import after_rollout
from tests.messages import Mentions

CODE = FindingCode.NOT_LEADER


def test_standby_is_a_warning() -> None:
    finding = must_find(CODE, case(NO_CONTROLLERS, process(leader=0.0)))
    assert (finding.severity, finding.confidence) == (Severity.WARNING, Confidence.HIGH)
    assert finding.evidence[0].value == 0.0
    assert list(get_check_results(finding).items()) == [(Mentions("reconcile"), False)]


@pytest.mark.parametrize(("leader", "holds"), [(0.0, True), (0.49, True), (0.5, False), (1.0, False), (None, False)])
def test_leadership_for_half_of_the_time_rules_out_not_leader(leader: float | None, holds: bool) -> None:
    assert (examine(CODE, case(NO_CONTROLLERS, process(leader=leader))) is not None) == holds


def test_reconciles_rule_out_not_leader() -> None:
    assert examine(CODE, case(controller(), process(leader=0.0))) is None
    assert examine(CODE, case(controller(reconciles_per_second=0.0), process(leader=0.0))) is not None


def test_repeated_lease_loss_is_a_warning_without_refusal() -> None:
    episode = case(saturated(), loaded_client(), process(lease_errors_per_hour=4.0, restarts=3.0, oom_kills=0.0))
    finding = must_find(CODE, episode)
    assert (finding.severity, finding.confidence, finding.refuses) == (Severity.WARNING, Confidence.HIGH, False)
    assert "keeps losing its lease" in finding.title
    assert [evidence.value for evidence in finding.evidence] == [4.0, None, 3.0, None, 0.0]
    assert list(get_check_results(finding).items()) == [(Mentions("memory"), False)]
    assert finding.lost_ratio == 1.0


@pytest.mark.parametrize(("errors", "holds"), [(1.0, True), (0.99, False), (0.0, False), (None, False)])
def test_lease_error_rate_is_configurable(errors: Value, holds: bool) -> None:
    episode = case(controller(), process(lease_errors_per_hour=errors))
    assert (examine(CODE, episode) is not None) == holds
    stricter = case(controller(), process(lease_errors_per_hour=errors), thresholds=adjusted(lease_errors_per_hour=9.0))
    assert examine(CODE, stricter) is None


@pytest.mark.parametrize(
    ("losses", "hours", "holds"), [(1.0, 0.5, True), (0.0, 0.5, False), (3.0, 3.0, True), (2.0, 3.0, False)]
)
def test_logged_lease_losses_count_by_rate(losses: float, hours: float, holds: bool) -> None:
    window = Window(0.0, 3600.0 * hours)
    episode = case(controller(window=window), log(lease_losses=losses), window=window)
    assert (examine(CODE, episode) is not None) == holds


@pytest.mark.parametrize(("losses", "holds"), [(1.0, False), (2.0, True)])
def test_later_leader_supersedes_a_single_loss(losses: float, holds: bool) -> None:
    logged = replace(log(lease_losses=losses), has_later_leader=True)
    assert (examine(CODE, case(controller(), logged)) is not None) == holds


@pytest.mark.parametrize(("kills", "refuted"), [(None, None), (0.0, False), (2.0, True)])
def test_oom_kills_answer_the_memory_check(kills: Value, refuted: bool | None) -> None:
    """A killed process loses its lease too."""
    finding = must_find(CODE, case(controller(), process(lease_errors_per_hour=4.0, oom_kills=kills)))
    assert list(get_check_results(finding).items()) == [(Mentions("memory"), refuted)]


def test_standby_refuses_advice() -> None:
    assert must_find(CODE, case(NO_CONTROLLERS, process(leader=0.0))).refuses


@pytest.mark.parametrize(("seconds", "severity"), [(20.0, Severity.INFO), (100.0, Severity.WARNING)])
def test_new_process_of_a_rollout_may_wait_for_the_lease(seconds: float, severity: Severity) -> None:
    standby = case(NO_CONTROLLERS, process(leader=0.0), window=Window(0.0, seconds))
    rollout = after_rollout(standby)
    assert must_find(CODE, rollout).severity is severity
