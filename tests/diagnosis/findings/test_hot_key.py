import msgspec
import pytest
from msgspec.structs import replace

from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.signal import Window
from advisor.model.signals import KeyLoad
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Given,
    adjusted,
    case,
    controller,
    examine,
    get_check_results,
    key,
    must_find,
    saturated,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.HOT_KEY


def blocked_controller(**given: Given) -> object:
    """One of eight workers busy, a key waiting behind its own reconcile."""
    values: Given = {
        "busy_workers_mean": 0.95,
        "blocked_ratio": 0.8,
        "depth_mean": 1.0,
        "queue_wait_seconds_mean": 6.0,
        "longest_running_seconds": 18.0,
    }
    return controller(workers=8.0, **(values | given))


def test_key_that_delays_nobody_else_is_a_warning_and_named() -> None:
    finding = must_find(CODE, case(blocked_controller(), key(share=0.9)))
    assert (finding.severity, finding.confidence) == (Severity.WARNING, Confidence.HIGH)
    assert finding.subject == "team/big"
    assert finding.evidence[0].value == 0.9
    assert "team/big" in finding.summary
    assert "--show-managed-fields" in finding.next_steps[-1]
    assert list(get_check_results(finding).items()) == [(Mentions("other objects"), False)]


@pytest.mark.parametrize(("share", "holds"), [(0.5, True), (0.49, False)])
def test_busy_share_threshold_is_configurable(share: float, holds: bool) -> None:
    assert (examine(CODE, case(blocked_controller(), key(share=share))) is not None) == holds
    looser = adjusted(hot_key_share=0.4)
    assert examine(CODE, case(blocked_controller(), key(share=share), thresholds=looser)) is not None


@pytest.mark.parametrize(
    ("reconciles", "busy", "severity"),
    [
        (100, 0.1, Severity.WARNING),
        (99, 0.1, None),
        (99, 0.5, None),
        (99, 0.56, Severity.INFO),
    ],
)
def test_severity_without_waiting_follows_rate_and_busy_time(
    reconciles: int, busy: float, severity: Severity | None
) -> None:
    episode = case(controller(busy_workers_mean=busy), key(share=0.9, reconciles=reconciles))
    finding = examine(CODE, episode)
    assert (finding.severity if finding else None) == severity


def test_rate_threshold_is_configurable() -> None:
    slow = case(controller(), key(reconciles=60), thresholds=adjusted(hot_key_per_second=0.5))
    assert must_find(CODE, slow).severity is Severity.WARNING
    few = case(controller(), key(reconciles=19), thresholds=adjusted(hot_key_per_second=0.1))
    assert examine(CODE, few) is None
    allowed = adjusted(hot_key_per_second=0.1, fewest_reconciles=10.0)
    assert examine(CODE, case(controller(), key(reconciles=19), thresholds=allowed)) is not None
    idle = case(controller(busy_workers_mean=0.3), key(reconciles=30), thresholds=adjusted(idle_workers=0.2))
    assert must_find(CODE, idle).severity is Severity.INFO


@pytest.mark.parametrize(
    ("wait", "severity"), [(5.0, Severity.CRITICAL), (1.0, Severity.WARNING), (0.9, Severity.INFO)]
)
def test_severity_follows_its_own_wait(wait: float, severity: Severity) -> None:
    episode = case(blocked_controller(queue_wait_seconds_mean=wait), key(reconciles=10, pods_created=500))
    assert must_find(CODE, episode).severity is severity


@pytest.mark.parametrize(("last", "until"), [(1099.0, None), (1030.0, 1030.0)])
def test_finding_has_the_times_of_the_keys_load(last: float, until: float | None) -> None:
    finding = must_find(CODE, case(blocked_controller(), replace(key(), since=1010.0, last=last)))
    assert (finding.since, finding.until) == (1010.0, until)


@pytest.mark.parametrize(("pods_created", "holds"), [(0, True), (100, False)])
def test_long_episode_does_not_dilute_a_writer_that_has_just_begun(pods_created: int, holds: bool) -> None:
    window = Window(0.0, 900.0)
    recent = replace(key(reconciles=600, pods_created=pods_created), busy_share=0.2, since=840.0, last=900.0)
    finding = must_find(CODE, case(controller(window=window), recent, window=window))
    assert finding.severity is (Severity.WARNING if holds else Severity.INFO)


def test_other_waiting_keys_rule_out_hot_key() -> None:
    """A big key that holds the only worker while others wait means too few workers."""
    assert examine(CODE, case(saturated(), key(share=0.95))) is None


def test_brief_backlog_does_not_rule_out_hot_key() -> None:
    moment = controller(backlog_mean=0.01, backlog_peak=6.0, queue_wait_seconds_mean=0.05)
    finding = must_find(CODE, case(moment, key(share=0.9, reconciles=2000)))
    assert finding.severity is Severity.WARNING
    assert "timer" in finding.summary


def test_keys_with_equal_shares_rule_out_hot_key() -> None:
    assert examine(CODE, case(blocked_controller(), key(share=0.04), key("next", share=0.04))) is None


def test_gauges_without_log_give_medium_confidence() -> None:
    finding = must_find(CODE, case(blocked_controller()))
    assert (finding.confidence, finding.subject) == (Confidence.MEDIUM, "")
    assert "log" in finding.next_steps[-1]
    quiet = blocked_controller(queue_wait_seconds_mean=0.1)
    assert must_find(CODE, case(quiet)).severity is Severity.WARNING


@pytest.mark.parametrize(
    "given",
    [
        {"blocked_ratio": 0.49},
        {"blocked_ratio": None},
        {"busy_workers_mean": 1.6},
        {"longest_running_seconds": 4.9},
        {"longest_running_seconds": None},
    ],
)
def test_without_a_log_each_sign_is_needed(given: Given) -> None:
    assert examine(CODE, case(blocked_controller(**given))) is None


def test_gauge_thresholds_are_configurable() -> None:
    less = blocked_controller(blocked_ratio=0.4, longest_running_seconds=3.0, busy_workers_mean=1.8)
    moved = adjusted(hot_key_share=0.4, wait_target_seconds=3.0, idle_workers=0.8)
    assert examine(CODE, case(less, thresholds=moved)) is not None


def test_unknown_backlog_leaves_the_check_open() -> None:
    finding = must_find(CODE, case(unknown_controller(), key(reconciles=500)))
    assert list(get_check_results(finding).items()) == [(Mentions("other objects"), None)]


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller())) is None


def test_a_log_without_any_controller_series_is_not_enough() -> None:
    assert examine(CODE, case(NO_CONTROLLERS, key(reconciles=5000))) is None


def test_scale_up_is_not_blamed_on_a_writer() -> None:
    finding = must_find(CODE, case(blocked_controller(), key(share=0.9, reconciles=3, pods_created=498)))
    (step,) = finding.next_steps
    assert step == Mentions("team/big ... Pods ... 498")


def unnamed_key(share: float = 0.9, reconciles: int = 50) -> KeyLoad:
    """The hottest key as a facts file gives it: without a name."""
    return msgspec.structs.replace(key("", share=share, reconciles=reconciles), namespace="")


def test_unnamed_key_suggests_adding_the_log() -> None:
    finding = must_find(CODE, case(blocked_controller(), unnamed_key()))
    assert finding.subject == Mentions("busiest object ... raycluster")
    assert finding.evidence[0].origin == "facts file"
    assert finding.next_steps == (Mentions("--log"),)


@pytest.mark.parametrize(("reconciles", "holds"), [(500, True), (499, False)])
def test_stated_reconcile_loop_is_hot_at_any_share(reconciles: int, holds: bool) -> None:
    busy = controller(busy_workers_mean=3.0)
    assert (examine(CODE, case(busy, unnamed_key(share=0.1, reconciles=reconciles))) is not None) == holds
    lower = adjusted(hot_key_loop_per_second=4.0)
    assert examine(CODE, case(busy, unnamed_key(share=0.1, reconciles=reconciles), thresholds=lower)) is not None


def test_backlog_refutes_a_reconcile_loop() -> None:
    assert examine(CODE, case(saturated(), key(share=0.1, reconciles=900))) is None


def test_logged_key_is_hot_only_by_the_rule_of_the_log() -> None:
    assert examine(CODE, case(controller(), replace(key(reconciles=900), hot_share=None))) is None


def test_light_hot_object_is_named_with_its_share_of_one_worker() -> None:
    hot = replace(key(share=0.9), since=1000.0, last=1100.0, writer="annotator", reconciles=1200)
    hot = replace(hot, hot_share=0.6, hot_reconciles=1200, hot_seconds=100.0, hot_busy_seconds=5.0)

    finding = must_find(CODE, case(controller(workers=10.0), hot))

    assert all(fact in finding.measured for fact in ("team/big", "1,200", "5% of one of 10", "annotator"))
    assert "team/big" in finding.next_steps[0]
