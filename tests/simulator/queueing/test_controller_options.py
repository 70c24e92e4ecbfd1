"""Controller options and their defaults; CF-08 and CF-09 need threads and are in tests/runtime."""

import pytest

from advisor._legacy.event_sources import (
    CACHE_SYNC_TIMEOUT_NS,
    ControllerOptions,
    ManagerDefaults,
    ResolvedOptions,
    make_queue,
    resolve,
)
from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import StartupError
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.rate_limiters import ExponentialLimiter
from advisor.simulator.queueing.types import AddOptions

MILLISECOND = 1_000_000
SECOND = 1_000_000_000
NO_DEFAULTS = ManagerDefaults()


def resolve_options(manager: ManagerDefaults = NO_DEFAULTS, /, **options: object) -> ResolvedOptions:
    """Return the effective options of a controller named x."""
    return resolve(ControllerOptions("x", **options), manager)


def test_cf_01_empty_name_is_rejected() -> None:
    with pytest.raises(StartupError, match="name"):
        resolve(ControllerOptions(""), NO_DEFAULTS)


@pytest.mark.parametrize(
    ("manager", "own"),
    [pytest.param(NO_DEFAULTS, None, id="cf_03"), pytest.param(ManagerDefaults(), False, id="cf_04")],
)
def test_cf_03_04_duplicate_name_is_rejected(manager: ManagerDefaults, own: bool | None) -> None:
    """Names are metric labels."""
    with pytest.raises(StartupError, match=r"\bx exists"):
        resolve(ControllerOptions("x", skip_name_validation=own), manager, taken_names=["x"])


@pytest.mark.parametrize(
    ("manager", "own"),
    [
        pytest.param(ManagerDefaults(skip_name_validation=True), None, id="cf_05"),
        pytest.param(NO_DEFAULTS, True, id="cf_06"),
    ],
)
def test_cf_05_06_duplicate_name_is_accepted_without_validation(manager: ManagerDefaults, own: bool | None) -> None:
    assert resolve(ControllerOptions("x", skip_name_validation=own), manager, taken_names=["x"]).name == "x"


def test_cf_06_controller_validation_overrides_manager() -> None:
    with pytest.raises(StartupError):
        resolve(ControllerOptions("x", skip_name_validation=False), ManagerDefaults(skip_name_validation=True), ["x"])


def test_cf_07_unused_name_is_accepted() -> None:
    assert resolve(ControllerOptions("x"), NO_DEFAULTS, taken_names=["y", "z"]).name == "x"


def test_cf_10_unset_options_have_upstream_defaults() -> None:
    assert resolve_options() == ResolvedOptions(
        name="x",
        max_concurrent_reconciles=1,
        cache_sync_timeout_ns=120 * SECOND,
        recover_panic=True,
        needs_leader_election=True,
        use_priority_queue=True,
        reconciliation_timeout_ns=0,
        enable_warmup=False,
    )
    assert CACHE_SYNC_TIMEOUT_NS == 120 * SECOND


@pytest.mark.parametrize("use_priority_queue", [True, False])
def test_cf_11_custom_limiter_replaces_default(use_priority_queue: bool) -> None:
    queue = make_queue(resolve_options(use_priority_queue=use_priority_queue), ExponentialLimiter(base_ns=3 * SECOND))
    queue.add(0, AddOptions(rate_limited=True), "k")
    assert queue.next_deadline_ns() == 3 * SECOND


@pytest.mark.parametrize(
    ("name", "managers", "own", "default"),
    [
        pytest.param("recover_panic", False, True, True, id="cf_12_13_14"),
        pytest.param("needs_leader_election", False, True, True, id="cf_15_16_17"),
        pytest.param("max_concurrent_reconciles", 5, 7, 1, id="cf_18_19"),
        pytest.param("cache_sync_timeout_ns", 5 * SECOND, 7 * SECOND, 120 * SECOND, id="cf_20"),
        pytest.param("use_priority_queue", False, True, True, id="cf_22"),
        pytest.param("enable_warmup", True, False, False, id="cf_23"),
        pytest.param("reconciliation_timeout_ns", 5 * SECOND, 7 * SECOND, 0, id="cf_24"),
    ],
)
def test_cf_12_to_24_controller_overrides_manager_overrides_default(
    name: str, managers: object, own: object, default: object
) -> None:
    manager = ManagerDefaults(**{name: managers})
    assert getattr(resolve_options(), name) == default
    assert getattr(resolve_options(manager), name) == managers
    assert getattr(resolve_options(manager, **{name: own}), name) == own
    assert getattr(resolve_options(**{name: own}), name) == own


@pytest.mark.parametrize("name", ["max_concurrent_reconciles", "cache_sync_timeout_ns", "reconciliation_timeout_ns"])
@pytest.mark.parametrize("unset", [None, 0, -1])
def test_cf_18_to_24_non_positive_number_is_unset(name: str, unset: int | None) -> None:
    """Zero is Go's value for an unset number."""
    manager = ManagerDefaults(**{name: 3})
    assert getattr(resolve_options(manager, **{name: unset}), name) == 3
    unset_manager = ManagerDefaults(**{name: unset})
    assert getattr(resolve_options(unset_manager, **{name: unset}), name) == getattr(resolve_options(), name)


def test_cf_18_19_concurrency_by_kind_overrides_only_manager() -> None:
    manager = ManagerDefaults(max_concurrent_reconciles=2, concurrency_by_kind={"RayCluster.ray.io": 8})
    assert resolve_options(manager, kind="RayCluster.ray.io").max_concurrent_reconciles == 8
    assert resolve_options(manager, kind="RayJob.ray.io").max_concurrent_reconciles == 2
    assert (
        resolve_options(manager, kind="RayCluster.ray.io", max_concurrent_reconciles=3).max_concurrent_reconciles == 3
    )


def test_cf_21_default_is_priority_queue_without_overall_bucket() -> None:
    queue = make_queue(resolve_options())
    assert isinstance(queue, PriorityQueue)
    for number in range(1000):
        queue.add(0, AddOptions(rate_limited=True), f"k{number}")
    queue.tick(5 * MILLISECOND)
    assert len(queue) == 1000


def test_cf_22_classic_queue_has_overall_bucket() -> None:
    queue = make_queue(resolve_options(use_priority_queue=False))
    assert isinstance(queue, ClassicQueue)
    for number in range(1000):
        queue.add(0, AddOptions(rate_limited=True), f"k{number}")
    queue.tick(5 * MILLISECOND)
    assert len(queue) == 100
