import pytest
from msgspec.structs import replace

from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.signals import EpisodeKind
from tests.diagnosis.builders import (
    Given,
    adjusted,
    case,
    controller,
    examine,
    get_check_results,
    key,
    must_find,
    priorities,
    saturated,
    unknown_controller,
)

CODE = FindingCode.PRIORITY_STARVATION


def starving(high: float = 6.0, low: float = 180.0, **given: Given) -> object:
    """Busy workers with backlog at both priorities; depths are peaks, twice the mean."""
    return saturated(depth_by_priority=priorities(p0=high, m100=low), **given)


def test_starved_low_priority_is_critical() -> None:
    finding = must_find(CODE, case(starving()))
    assert (finding.severity, finding.confidence, finding.subject) == (Severity.CRITICAL, Confidence.HIGH, "raycluster")
    assert [evidence.value for evidence in finding.evidence] == [90.0, 3.0, 1.0]
    assert finding.lost_seconds == 9000.0
    assert get_check_results(finding) == {"Is the queue of real changes empty?": False}


def test_starvation_is_a_warning_despite_short_mean_wait() -> None:
    """Keys that are never handed out are in no wait histogram."""
    finding = must_find(CODE, case(starving(queue_wait_seconds_mean=0.1, oldest_wait_seconds_peak=0.2)))
    assert finding.severity is Severity.WARNING


@pytest.mark.parametrize(("high", "low", "holds"), [(2.0, 2.0, True), (1.9, 300.0, False), (300.0, 1.9, False)])
def test_depth_threshold_is_configurable(high: float, low: float, holds: bool) -> None:
    assert (examine(CODE, case(starving(high, low))) is not None) == holds
    assert examine(CODE, case(starving(high, low), thresholds=adjusted(starved_keys=0.9))) is not None


@pytest.mark.parametrize(("utilisation", "holds"), [(0.7, True), (0.69, False), (None, True)])
def test_idle_workers_rule_out_priority_starvation(utilisation: float | None, holds: bool) -> None:
    episode = case(starving(utilisation=utilisation, busy_workers_mean=0.5))
    assert (examine(CODE, episode) is not None) == holds


def test_startup_episode_gives_no_finding() -> None:
    assert examine(CODE, case(starving(), kind=EpisodeKind.STARTUP)) is None


@pytest.mark.parametrize("given", [{"m100": 300.0}, {"p0": 300.0}, {"none": 300.0}])
def test_single_priority_gives_no_finding(given: Given) -> None:
    assert examine(CODE, case(saturated(depth_by_priority=priorities(**given)))) is None


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller(), controller("rayjob"))) is None


@pytest.mark.parametrize(("hot_share", "writer", "count"), [(0.9, "argo", 1), (0.9, "", 0), (None, "argo", 0)])
def test_only_the_writer_of_a_hot_object_is_blamed(hot_share: float | None, writer: str, count: int) -> None:
    finding = must_find(CODE, case(starving(), replace(key(share=0.9), hot_share=hot_share, writer=writer)))
    assert ["argo" in step for step in finding.next_steps if "write" in step] == [True] * count
