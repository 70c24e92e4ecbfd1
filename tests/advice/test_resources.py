import msgspec
import pytest

from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from tests.diagnosis.advising import advise
from tests.diagnosis.builders import a_finding, case, controller, make_diagnosis, process, saturated, signals

POLICY = Policy()
MEBIBYTE = 1024.0**2
SATURATED = a_finding(FindingCode.WORKERS_SATURATED, Severity.CRITICAL)
LIMITED = a_finding(FindingCode.CPU_LIMITED, Severity.CRITICAL)


def advise_memory(used: float | None, limit: float | None, policy: Policy = POLICY) -> tuple[Direction, float | None]:
    """Return the memory advice; the figures apply to the whole observation."""
    whole = signals(controller(), process(memory_bytes=used, memory_limit_bytes=limit))
    advice = advise(make_diagnosis(LIMITED, of=case(controller(), whole=whole)), policy).memory_bytes
    assert advice.current == limit
    assert advice.reason
    return advice.direction, advice.value


def test_memory_near_its_limit_is_raised() -> None:
    limit = 512 * MEBIBYTE
    assert advise_memory(0.9 * limit, limit) == (Direction.RAISE, 704 * MEBIBYTE)
    assert advise_memory(0.89 * limit, limit) == (Direction.KEEP, limit)


def test_memory_bounds_are_configurable() -> None:
    limit = 512 * MEBIBYTE
    early = msgspec.structs.replace(POLICY, memory_used_ratio=0.5, memory_factor=4.0)
    assert advise_memory(0.5 * limit, limit, early) == (Direction.RAISE, 1024 * MEBIBYTE)


@pytest.mark.parametrize(("used", "limit"), [(1.0, None), (None, 512.0), (1.0, 0.0)])
def test_unknown_memory_is_kept(used: float | None, limit: float | None) -> None:
    assert advise_memory(used, limit) == (Direction.KEEP, limit)


@pytest.mark.parametrize(
    ("used", "limit", "advice"),
    [
        (100 * MEBIBYTE, 512 * MEBIBYTE, (Direction.RAISE, 768 * MEBIBYTE)),
        (None, 512 * MEBIBYTE, (Direction.RAISE, 768 * MEBIBYTE)),
        (600 * MEBIBYTE, 512 * MEBIBYTE, (Direction.RAISE, 960 * MEBIBYTE)),
        (100 * MEBIBYTE, None, (Direction.KEEP, None)),
    ],
)
def test_oom_kill_raises_the_limit_regardless_of_current_use(
    used: float | None, limit: float | None, advice: tuple[Direction, float | None]
) -> None:
    """A restarted process uses little memory."""
    episode = case(controller(), process(memory_bytes=used, memory_limit_bytes=limit, oom_kills=2.0))
    knob = advise(make_diagnosis(LIMITED, of=episode)).memory_bytes
    assert (knob.direction, knob.value) == advice


def advise_cpu(used, limit, throttled=None, finding=SATURATED, **policy):
    container = process(cpu_cores=used, cpu_limit_cores=limit, cpu_throttled_ratio=throttled)
    return advise(make_diagnosis(finding, of=case(saturated(), container)), Policy(**policy))


@pytest.mark.parametrize("throttled", [0.3, 0.9, None])
@pytest.mark.parametrize("limit", [0.1, 0.5])
def test_throttled_cpu_limit_at_least_doubles(limit, throttled):
    assert 2.0 * limit <= advise_cpu(limit, limit, throttled, LIMITED).cpu_cores.value <= POLICY.max_cpu_cores


def test_more_workers_get_more_cpu_only_if_the_limit_would_stop_them():
    assert advise_cpu(0.03, 0.1, 0.0).cpu_cores.direction is Direction.RAISE
    assert advise_cpu(0.03, 1.0, 0.0).cpu_cores.direction is Direction.KEEP


def test_cpu_headroom_is_configurable():
    tight, ample = (advise_cpu(0.03, 0.1, 0.0, cpu_headroom=share).cpu_cores.value for share in (1.0, 0.25))
    assert tight < ample


@pytest.mark.parametrize(("used", "limit", "throttled"), [(0.05, None, 0.0), (None, 0.1, None), (0.05, 0.0, None)])
def test_cpu_is_kept_without_a_limit_or_a_known_use(used, limit, throttled):
    knob = advise_cpu(used, limit, throttled).cpu_cores
    assert (knob.direction, knob.value) == (Direction.KEEP, limit)


def test_cpu_that_the_workers_need_is_in_the_patch_if_the_limit_is_unknown():
    advice = advise_cpu(0.05, None)
    assert (advice.cpu_cores.current, advice.cpu_cores.value) == (None, advice.min_cpu_cores)
    assert f"cpu: {advice.min_cpu_cores * 1000:.0f}m" in advice.patches[0].text
    assert "cpu_cores" not in advice.risk.rollback


def test_unknown_cpu_limit_is_left_alone_if_the_charts_default_would_do():
    assert advise_cpu(0.001, None).cpu_cores.direction is Direction.KEEP


def test_cpu_limit_that_binds_rises_beyond_the_highest_usual_value():
    brief = saturated(queue_wait_seconds_mean=2.0, oldest_wait_seconds_peak=2.0)
    episode = case(brief, process(cpu_cores=2.0, cpu_limit_cores=2.0, cpu_throttled_ratio=0.5))
    assert advise(make_diagnosis(LIMITED, of=episode)).cpu_cores.value >= 4.0
