import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    Value,
    case,
    controller,
    examine,
    get_check_results,
    loaded_client,
    must_find,
    saturated,
    settings,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.SETTING_NOT_APPLIED


def test_unapplied_concurrency_flag_is_critical() -> None:
    finding = must_find(CODE, case(saturated(configured_concurrency=10.0), loaded_client()))
    assert (finding.severity, finding.confidence, finding.subject) == (Severity.CRITICAL, Confidence.HIGH, "raycluster")
    assert [evidence.value for evidence in finding.evidence] == [10.0, 1.0, 6.0]
    assert finding.next_steps == (Mentions("arguments ... --config ... rollout"),)
    assert finding.lost_seconds == 2100.0
    assert list(get_check_results(finding).items()) == [(Mentions("metric ... flag"), False)]


@pytest.mark.parametrize(("version", "reached"), [("1.1.1", False), ("1.2.0", True), (None, True)])
def test_release_that_ignores_the_flag_suggests_upgrade(version: str | None, reached: bool) -> None:
    """Up to KubeRay 1.1, RayJobs have one worker whatever the flag says."""
    jobs = saturated("rayjob", configured_concurrency=10.0)
    finding = must_find(CODE, case(jobs, loaded_client(), settings(version=version)))
    assert ("does not reach it" in finding.summary) is not reached
    assert finding.next_steps[0].startswith("look at the Deployment" if reached else "upgrade: from KubeRay 1.2")


@pytest.mark.parametrize(
    ("configured", "workers", "holds"),
    [(10.0, 1.0, True), (1.0, 10.0, True), (4.0, 4.0, False), (None, 4.0, False), (4.0, None, False)],
)
def test_setting_not_applied_needs_known_and_different_worker_counts(
    configured: Value, workers: float | None, holds: bool
) -> None:
    controller_signals = controller(workers=workers, configured_concurrency=configured)
    assert (examine(CODE, case(controller_signals)) is not None) == holds


def test_unapplied_setting_without_waiting_is_a_warning() -> None:
    assert must_find(CODE, case(controller(configured_concurrency=10.0))).severity is Severity.WARNING


def test_workers_that_are_fixed_by_design_are_no_fault() -> None:
    assert examine(CODE, case(controller("raycluster-mtls", workers=1.0, configured_concurrency=10.0))) is None


def test_controller_with_waiting_keys_is_the_subject() -> None:
    finding = must_find(
        CODE, case(controller(configured_concurrency=9.0), saturated("rayjob", configured_concurrency=9.0))
    )
    assert finding.subject == "rayjob"


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller())) is None
