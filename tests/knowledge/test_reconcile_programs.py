import pytest

from advisor._legacy.knowledge import base_load_by_controller, base_load_per_second, first_pass_requests
from advisor.knowledge.reconcile_programs import (
    EXTERNAL_CALLERS,
    FIXED_WORKERS,
    PROGRAMS,
    ReconcileProgram,
    find_program,
)
from advisor.knowledge.versions import latest


def require_program(controller: str) -> ReconcileProgram:
    program = find_program(controller)
    assert program is not None
    return program


@pytest.mark.parametrize(
    ("rayclusters", "active_rayjobs", "rayservices", "expected"),
    [(0, 1000, 0, 333.3), (0, 0, 500, 250.0), (10_000, 0, 0, 33.3), (10_000, 1000, 500, 616.7), (0, 0, 0, 0.0)],
)
def test_base_load_is_objects_divided_by_period(
    rayclusters: int, active_rayjobs: int, rayservices: int, expected: float
) -> None:
    load = base_load_per_second(rayclusters=rayclusters, active_rayjobs=active_rayjobs, rayservices=rayservices)
    assert load == pytest.approx(expected, abs=0.05)


def test_base_load_by_controller_adds_up() -> None:
    load = base_load_by_controller(rayclusters=600, active_rayjobs=3, rayservices=2, resync_seconds=600.0)
    assert load == {"raycluster": 1.0, "rayjob": 1.0, "rayservice": 1.0}
    total = base_load_per_second(rayclusters=600, active_rayjobs=3, rayservices=2, resync_seconds=600.0)
    assert total == pytest.approx(3.0)


@pytest.mark.parametrize("counts", [(-1, 0, 0), (0, -1, 0), (0, 0, -1)])
def test_negative_counts_are_refused(counts: tuple[int, int, int]) -> None:
    rayclusters, active_rayjobs, rayservices = counts
    with pytest.raises(ValueError, match="negative"):
        base_load_per_second(rayclusters=rayclusters, active_rayjobs=active_rayjobs, rayservices=rayservices)


@pytest.mark.parametrize("resync_seconds", [0.0, -300.0, float("nan")])
def test_non_positive_resync_is_refused(resync_seconds: float) -> None:
    with pytest.raises(ValueError, match="resync_seconds"):
        base_load_per_second(rayclusters=1, active_rayjobs=0, rayservices=0, resync_seconds=resync_seconds)


def test_the_first_pass_grows_with_the_worker_pods() -> None:
    requests = first_pass_requests(1000)
    assert requests.by_bucket == (("Service", 1), ("Pod", 1001), ("RayCluster", 1))
    assert requests.held == 1003
    assert requests.event_writes == 1002


def test_a_cluster_without_workers_still_has_a_head() -> None:
    assert first_pass_requests(0).held == 3
    with pytest.raises(ValueError, match="worker_pods"):
        first_pass_requests(-1)


def test_controllers_have_upstream_requeue_periods() -> None:
    raycluster = require_program("raycluster")
    assert (raycluster.requeue_seconds, raycluster.settle_requeue_seconds) == (300.0, 2.0)
    assert require_program("rayjob").requeue_seconds == 3.0
    assert require_program("rayservice").requeue_seconds == 2.0
    assert require_program("networkpolicy").requeue_seconds is None


def test_only_jobs_and_services_call_ray_heads() -> None:
    assert sorted(EXTERNAL_CALLERS) == ["rayjob", "rayservice"]
    assert not require_program("raycluster").makes_external_calls


def test_unknown_controllers_have_no_program() -> None:
    assert find_program("cronjobset") is None


def test_programs_fit_the_newest_release() -> None:
    version = latest()
    assert [program.controller for program in PROGRAMS] == [label for _, label in version.controller_labels]
    assert not set(FIXED_WORKERS) & set(version.concurrency_reaches)
