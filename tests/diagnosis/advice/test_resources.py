import msgspec
import pytest

from advisor.diagnosis.advice.advise import cpu_advice, memory_advice
from advisor.model.advice import Direction, KnobAdvice
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from tests.diagnosis.builders import a_finding, case, controller, make_diagnosis, process, saturated, signals

POLICY = Policy()
MEBIBYTE = 1024.0**2
KEPT = KnobAdvice(direction=Direction.KEEP, current=4.0, value=4.0, reason="")
LIMITED = a_finding(FindingCode.CPU_LIMITED, Severity.CRITICAL)


def advise_cpu(
    used: float | None, limit: float | None, throttled: float | None = None, workers: KnobAdvice = KEPT
) -> tuple[Direction, float | None]:
    container = process(cpu_cores=used, cpu_limit_cores=limit, cpu_throttled_ratio=throttled)
    advice = cpu_advice(make_diagnosis(LIMITED, of=case(saturated(), container)), workers, POLICY)
    assert advice.current == limit
    assert advice.reason
    return advice.direction, advice.value


@pytest.mark.parametrize(
    ("limit", "throttled", "value"),
    [
        (0.1, 0.3, 0.2),  # at least twice
        (0.1, 0.5, 0.2),
        (0.1, 0.6, 0.3),  # 0.25 rounded up
        (0.1, 0.9, 0.4),  # at most four times
        (0.1, 1.0, 0.4),
        (0.5, 0.6, 1.3),
        (0.1, None, 0.2),  # unknown: assumed to be throttled half of the time
    ],
)
def test_throttled_cpu_limit_rises_two_to_fourfold(limit: float, throttled: float | None, value: float) -> None:
    assert advise_cpu(limit, limit, throttled) == (Direction.RAISE, value)


def test_more_workers_need_more_cpu() -> None:
    fourfold = KnobAdvice(direction=Direction.RAISE, current=1.0, value=4.0, reason="")
    assert advise_cpu(0.05, 0.1, 0.0, fourfold) == (Direction.RAISE, 0.3)
    assert advise_cpu(0.05, 1.0, 0.0, fourfold) == (Direction.KEEP, 1.0)
    unknown = KnobAdvice(direction=Direction.RAISE, current=None, value=None, reason="")
    assert advise_cpu(0.05, 0.1, 0.0, unknown) == (Direction.KEEP, 0.1)


def test_cpu_headroom_is_configurable() -> None:
    container = process(cpu_cores=0.05, cpu_limit_cores=0.1, cpu_throttled_ratio=0.0)
    fourfold = KnobAdvice(direction=Direction.RAISE, current=1.0, value=4.0, reason="")
    full = msgspec.structs.replace(POLICY, cpu_headroom=1.0)
    advice = cpu_advice(make_diagnosis(LIMITED, of=case(saturated(), container)), fourfold, full)
    assert advice.value == 0.2


@pytest.mark.parametrize(("used", "limit"), [(0.05, None), (None, 0.1), (None, None), (0.05, 0.0)])
def test_unknown_cpu_is_kept(used: float | None, limit: float | None) -> None:
    assert advise_cpu(used, limit) == (Direction.KEEP, limit)


def advise_memory(used: float | None, limit: float | None, policy: Policy = POLICY) -> tuple[Direction, float | None]:
    """Return the memory advice; the figures apply to the whole observation."""
    whole = signals(controller(), process(memory_bytes=used, memory_limit_bytes=limit))
    advice = memory_advice(make_diagnosis(LIMITED, of=case(controller(), whole=whole)), policy)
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
    knob = memory_advice(make_diagnosis(LIMITED, of=episode), POLICY)
    assert (knob.direction, knob.value) == advice
