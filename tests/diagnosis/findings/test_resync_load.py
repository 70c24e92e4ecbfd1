import pytest

from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import diagnose
from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.handover import StartKind
from advisor.model.signals import EpisodeKind
from tests.diagnosis.builders import (
    Given,
    adjusted,
    case,
    codes,
    controller,
    demand,
    diagnosed,
    examine,
    get_check_results,
    handover,
    loaded_client,
    must_find,
    priorities,
    process,
    saturated,
    signal,
    unknown_controller,
)
from tests.diagnosis.findings.asking import after_rollout, amend
from tests.messages import Mentions

CODE = FindingCode.RESYNC_LOAD


def starting(peak: float = 300.0, **given: Given) -> object:
    """A controller that processes its initial list."""
    return saturated(depth_by_priority=priorities(p0=1.0, m100=peak), **given)


def test_initial_list_at_startup_is_found() -> None:
    finding = must_find(CODE, case(starting(), controller("rayjob"), kind=EpisodeKind.STARTUP))
    assert finding.subject == "raycluster"
    assert finding.evidence[0].value == 300.0
    assert finding.lost_seconds == 2000.0
    assert set(get_check_results(finding).values()) == {False}


@pytest.mark.parametrize(
    ("wait", "oldest", "severity"),
    [(6.0, 0.0, Severity.CRITICAL), (1.0, 0.0, Severity.WARNING), (0.9, 4.0, Severity.INFO)],
)
def test_severity_follows_the_wait(wait: float, oldest: float, severity: Severity) -> None:
    given = {"queue_wait_seconds_mean": wait, "oldest_wait_seconds_peak": oldest}
    assert must_find(CODE, case(starting(**given), kind=EpisodeKind.STARTUP)).severity is severity


def test_resync_load_ranks_before_workers_saturated() -> None:
    diagnosis = diagnosed(starting(5000.0, queue_wait_seconds_mean=90.0), loaded_client(), kind=EpisodeKind.STARTUP)
    assert codes(diagnosis)[:2] == ["resync-load", "workers-saturated"]


@pytest.mark.parametrize(("peak", "holds"), [(10.0, True), (9.0, False)])
def test_key_threshold_is_configurable(peak: float, holds: bool) -> None:
    assert (examine(CODE, case(starting(peak), kind=EpisodeKind.STARTUP)) is not None) == holds
    moved = adjusted(initial_list_keys=5.0)
    assert examine(CODE, case(starting(peak), kind=EpisodeKind.STARTUP, thresholds=moved)) is not None


@pytest.mark.parametrize("kind", [EpisodeKind.LOAD, EpisodeKind.QUIET])
def test_low_priority_outside_startup_gives_no_finding(kind: EpisodeKind) -> None:
    """A key keeps its priority through requeues."""
    assert examine(CODE, case(starting(), kind=kind)) is None


def test_depth_at_priority_zero_rules_out_resync_load() -> None:
    changes = saturated(depth_by_priority=priorities(p0=300.0))
    assert examine(CODE, case(changes, kind=EpisodeKind.STARTUP)) is None


def test_classic_queue_shows_no_initial_list_by_priority() -> None:
    classic = saturated(depth_by_priority=priorities(none=300.0))
    assert examine(CODE, case(classic, kind=EpisodeKind.STARTUP, queue="classic")) is None
    assert examine(CODE, case(unknown_controller(), kind=EpisodeKind.STARTUP)) is None


def objects(period: float | None = None, **counts: float) -> object:
    """Demand with object counts by kind and a resync period in seconds."""
    return demand(objects={kind: signal("objects", count) for kind, count in counts.items()}, resync_seconds=period)


def test_all_objects_queued_after_restart_are_found() -> None:
    episode = case(saturated(depth_peak=450.0), controller("rayjob"), process(restarts=2.0), objects(raycluster=500.0))
    finding = must_find(CODE, episode)
    assert (finding.severity, finding.confidence, finding.subject) == (
        Severity.CRITICAL,
        Confidence.MEDIUM,
        "raycluster",
    )
    assert [evidence.value for evidence in finding.evidence] == [2.0, 450.0, 6.0]
    assert list(get_check_results(finding).items()) == [(Mentions("real changes"), False)]


@pytest.mark.parametrize(
    ("peak", "restarts", "count", "holds"),
    [
        (400.0, 1.0, 500.0, True),
        (399.0, 1.0, 500.0, False),
        (400.0, 0.0, 500.0, False),
        (400.0, None, 500.0, False),
        (10.0, 1.0, 5.0, True),
        (9.0, 1.0, 5.0, False),
        (400.0, 1.0, 0.0, False),
    ],
)
def test_resync_load_needs_restarts_and_most_objects_queued(
    peak: float, restarts: float | None, count: float, holds: bool
) -> None:
    episode = case(controller(depth_peak=peak), process(restarts=restarts), objects(raycluster=count))
    assert (examine(CODE, episode) is not None) == holds
    never = adjusted(initial_list_ratio=1e6)
    stricter = case(
        controller(depth_peak=peak), process(restarts=restarts), objects(raycluster=count), thresholds=never
    )
    assert examine(CODE, stricter) is None


def overdue_resync(asked: float = 3.0, **given: Given) -> object:
    """A case that needs the given resync rate but reconciles two a second."""
    values: Given = {"reconciles_per_second": 2.0, "utilisation": 0.1} | given
    return case(controller(**values), controller("rayjob"), objects(100.0, raycluster=100.0 * asked))


def test_late_periodic_load_is_a_warning() -> None:
    episode = overdue_resync()
    assert isinstance(episode, Case)
    finding = must_find(CODE, episode)
    assert (finding.severity, finding.confidence, finding.subject) == (
        Severity.WARNING,
        Confidence.MEDIUM,
        "raycluster",
    )
    assert [evidence.value for evidence in finding.evidence] == [300.0, 2.0, 0.1, None]
    assert list(get_check_results(finding).items()) == [(Mentions("wait ... worker"), False)]


@pytest.mark.parametrize(
    ("asked", "given", "holds"),
    [
        (2.41, {}, True),
        (2.4, {}, False),
        (3.0, {"utilisation": 0.7}, False),
        (3.0, {"utilisation": 0.69}, True),
        (3.0, {"utilisation": None}, True),
        (3.0, {"backlog_peak": 1.0}, False),
        (3.0, {"reconciles_per_second": 0.0}, False),
        (3.0, {"reconciles_per_second": None}, False),
    ],
)
def test_lateness_needs_idle_workers(asked: float, given: Given, holds: bool) -> None:
    episode = overdue_resync(asked, **given)
    assert isinstance(episode, Case)
    assert (examine(CODE, episode) is not None) == holds


def test_lateness_ratio_is_configurable() -> None:
    episode = case(controller(), objects(100.0, raycluster=300.0), thresholds=adjusted(late_periods_ratio=1.0))
    assert examine(CODE, episode) is None
    assert examine(CODE, case(controller(), objects(None, raycluster=300.0))) is None


def test_only_objects_of_the_controllers_kind_count() -> None:
    deep, restarted = controller(depth_peak=900.0), process(restarts=1.0)
    assert examine(CODE, case(deep, restarted, objects(raycluster=1000.0, pod=20000.0))) is not None
    assert examine(CODE, case(deep, restarted, objects(pod=1000.0))) is not None
    assert examine(CODE, case(deep, restarted, objects(pod=20000.0))) is None
    assert examine(CODE, case(deep, restarted)) is None


def rolled_out(restarts):
    started = case(starting(), process(restarts=restarts), kind=EpisodeKind.STARTUP)
    rollout = after_rollout(started)
    crash = handover(StartKind.RESTART, started.signals.window.start + 30.0)
    return amend(rollout, handovers=(*rollout.signals.handovers, crash)) if restarts else rollout


def test_start_with_changed_settings_is_no_warning():
    made = must_find(CODE, rolled_out(restarts=0.0))
    assert (made.severity, made.next_steps) == (Severity.INFO, ())
    assert {finding.severity for finding in diagnose(rolled_out(restarts=0.0)).findings} == {Severity.INFO}


def test_restart_after_a_rollout_stays_a_problem():
    assert must_find(CODE, rolled_out(restarts=1.0)).severity is not Severity.INFO
