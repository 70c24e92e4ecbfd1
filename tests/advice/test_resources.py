import pytest

from advisor.advice.results import resources
from advisor.model.advice import Direction, raise_setting
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from tests.advice.built_loads import build_advice, build_load, list_figures
from tests.diagnosis.advising import advise
from tests.diagnosis.builders import a_finding, case, controller, make_diagnosis, process, saturated, settings, signals

POLICY = Policy()
MEBIBYTE = 1024.0**2
SATURATED = a_finding(FindingCode.WORKERS_SATURATED, Severity.CRITICAL)
LIMITED = a_finding(FindingCode.CPU_LIMITED, Severity.CRITICAL)


@pytest.mark.parametrize(
    ("qps", "burst", "fanout_pods", "direction", "value"),
    [
        pytest.param({}, 200.0, 900.0, Direction.KEEP, 200.0, id="QPS stays"),
        pytest.param({"qps": 300.0}, 200.0, 0.0, Direction.RAISE, 600.0, id="twice QPS"),
        pytest.param({"qps": 300.0}, 200.0, 900.0, Direction.RAISE, 900.0, id="the largest fan-out"),
        pytest.param({"qps": 300.0}, 600.0, 0.0, Direction.KEEP, 600.0, id="just enough already"),
        pytest.param({"qps": 300.0}, 700.0, 0.0, Direction.KEEP, 700.0, id="more than enough"),
        pytest.param({"qps": None}, 200.0, 0.0, Direction.RAISE, None, id="QPS has no value"),
        pytest.param({"qps": 300.0}, None, 0.0, Direction.RAISE, None, id="unknown Burst"),
    ],
)
def test_burst_follows_qps(qps, burst, fanout_pods, direction, value):
    knob = resources.advise_burst(burst, build_advice(**qps).qps, fanout_pods, POLICY)
    assert (knob.direction, knob.value) == (direction, value)


@pytest.mark.parametrize(("fanout_pods", "is_reason"), [(500.0, False), (600.0, False), (601.0, True)])
def test_fanout_is_the_reason_only_beyond_twice_qps(fanout_pods, is_reason):
    knob = resources.advise_burst(200.0, build_advice(qps=300.0).qps, fanout_pods, POLICY)
    assert ("fan-out" in knob.reason) is is_reason


def use_memory(used, kills=0.0, limit=None):
    """Return a load with its memory in MiB."""
    limits = settings(memory_limit_bytes=limit and limit * MEBIBYTE)
    return build_load(memory_bytes=used and used * MEBIBYTE, oom_kills=kills, settings=limits)


@pytest.mark.parametrize(
    ("loads", "has_more_workers", "mebibytes"),
    [
        pytest.param([use_memory(899.0)], False, 1000, id="below nine tenths"),
        pytest.param([use_memory(100.0), use_memory(900.0)], False, 1408, id="half more than the peak, in steps of 64"),
        pytest.param([use_memory(990.0)], False, 1536, id="nearly all"),
        pytest.param([use_memory(719.0)], True, 1000, id="room for a quarter more"),
        pytest.param([use_memory(720.0)], True, 1408, id="no such room for more workers"),
        pytest.param([use_memory(None)], True, 1000, id="unknown use"),
        pytest.param([use_memory(100.0, 1.0)], False, 1536, id="a restarted process uses little"),
        pytest.param([use_memory(None, 2.0, 1000.0)], False, 1536, id="kills at this limit"),
        pytest.param([use_memory(1500.0, 1.0, 2000.0)], False, 2304, id="beyond it"),
        pytest.param([use_memory(100.0, 1.0, 2000.0)], False, 1536, id="at a higher one"),
        pytest.param([use_memory(100.0, 1.0, 500.0)], False, 1000, id="at a lower one"),
    ],
)
def test_memory_limit_of_1000_mib_rises_if_it_is_tight(loads, has_more_workers, mebibytes):
    knob = resources.advise_memory(1000 * MEBIBYTE, loads, POLICY, has_more_workers=has_more_workers)
    assert (knob.value / MEBIBYTE, knob.moves) == (mebibytes, mebibytes > 1000)


def test_memory_bounds_are_configurable():
    early = Policy(memory_used_ratio=0.5, memory_factor=4.0)
    knob = resources.advise_memory(512 * MEBIBYTE, [use_memory(256.0)], early, has_more_workers=False)
    assert (knob.value, list_figures(knob.reason)) == (1024 * MEBIBYTE, [50])


@pytest.mark.parametrize("limit", [None, 0.0])
def test_memory_without_a_limit_is_kept(limit):
    knob = resources.advise_memory(limit, [use_memory(100.0, 2.0)], POLICY, has_more_workers=True)
    assert (knob.direction, knob.value) == (Direction.KEEP, limit)


@pytest.mark.parametrize(
    ("limit", "is_kuberay", "mebibytes"), [(128, True, 512), (128, False, 192), (512, True, 768), (None, True, None)]
)
def test_killed_operator_gets_half_more_memory_and_at_least_the_charts_default(limit, is_kuberay, mebibytes):
    knob = resources.advise_memory_after_kill(limit and limit * MEBIBYTE, POLICY, is_kuberay=is_kuberay)
    assert (knob.direction, knob.value) == (Direction.RAISE, mebibytes and mebibytes * MEBIBYTE)


def test_memory_is_judged_over_the_whole_observation():
    whole = signals(controller(), process(memory_bytes=500 * MEBIBYTE, memory_limit_bytes=512 * MEBIBYTE))
    assert advise(make_diagnosis(LIMITED, of=case(controller(), whole=whole))).memory_bytes.value == 768 * MEBIBYTE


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


def test_unknown_limit_that_never_throttled_gets_a_minimum_and_holds_no_workers_back():
    unknown, unlimited = advise_cpu(0.05, None, 0.0), advise_cpu(0.05, 0.0, None)
    assert unknown.min_cpu_cores > 0.1
    assert unknown.concurrency.value == unlimited.concurrency.value


@pytest.mark.parametrize(("used", "limit", "throttled"), [(None, 0.1, None), (0.05, 0.0, None)])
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


@pytest.mark.parametrize(("used", "mebibytes"), [(890.0, 1728), (900.0, 1728), (990.0, 1920)])
def test_memory_limit_for_more_workers_does_not_fall_as_the_use_rises(used, mebibytes):
    knob = resources.advise_memory(1000 * MEBIBYTE, [use_memory(used)], POLICY, has_more_workers=True)
    assert knob.value / MEBIBYTE == mebibytes


@pytest.mark.parametrize(
    ("qps", "burst", "fanout_pods", "reason"),
    [
        (100.0, None, 0.0, "follows QPS: 3 x its value, or the largest number of Pods that one reconcile creates"),
        (100.0, 500.0, 400.0, "already covers the largest fan-out and 3 x the advised QPS"),
        (100.0, 1000.0, 9000.0, "already reaches the cap of 10 x the advised QPS"),
        (100.0, 9000.0, 9000.0, "already covers the largest fan-out and 3 x the advised QPS"),
        (100.0, 30.0, 9000.0, "largest fan-out, capped at 10 x the advised QPS"),
        (-1.0, 30.0, 9000.0, "the advised QPS turns the client limiter off"),
    ],
)
def test_reason_for_burst_names_the_configured_factor_and_the_cap(qps, burst, fanout_pods, reason):
    knob = resources.advise_burst(burst, raise_setting(20.0, qps, ""), fanout_pods, Policy(burst_of_qps=3.0))
    assert knob.reason == reason
