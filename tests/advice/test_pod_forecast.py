"""The Pods a minute that are expected of a step for a backlog."""

import pytest

from advisor.advice.results.pod_forecast import forecast_pods
from advisor.delay.work import Waiting
from advisor.model.advice import Capacity, Writes
from advisor.model.setting_values import SettingValues
from tests.advice.backlogs import make_backlog

ONE_POD_A_SECOND = Writes(parallel=2.0, seconds=2.0, count=120)
PRESENT = SettingValues(concurrency=2.0, qps=100.0, cpu_cores=1.0)


def forecast(values, capacity=None, **fields):
    backlog = make_backlog(2, **{"waiting_seconds": 600.0, "writes": ONE_POD_A_SECOND} | fields)
    chosen = PRESENT.with_values({"concurrency": 10.0} | values)
    return forecast_pods(backlog, PRESENT.sizing, chosen.sizing, capacity)


@pytest.mark.parametrize(
    ("values", "backlog", "per_minute"),
    [
        pytest.param({}, {}, 300, id="workers"),
        pytest.param({}, {"working_share": 0.5}, 600, id="workers that no longer wait for a limit"),
        pytest.param({"qps": 3.0}, {}, 180, id="QPS"),
        pytest.param({}, {"used_cores": 0.25}, 240, id="CPU"),
        pytest.param({}, {"work": {"waiting": (Waiting(2, 9000.0),)}}, 120, id="few huge objects"),
    ],
)
def test_tightest_limit_gives_the_rate(values, backlog, per_minute):
    pods = forecast(values, **backlog)
    assert (pods.now_per_minute, pods.per_minute) == pytest.approx((60, per_minute))
    assert pods.low_per_minute < per_minute <= pods.high_per_minute <= 4 * pods.low_per_minute


def test_measured_capacity_limits_the_rate():
    queued = Writes(parallel=20.0, seconds=5.0, count=480)
    capacity = Capacity(
        time=0.0,
        tried_workers=20.0,
        before=ONE_POD_A_SECOND,
        after=queued,
        workers=8.0,
        is_harmful=False,
        reached_per_second=4.0,
    )
    assert forecast({}, capacity).per_minute == pytest.approx(240)


@pytest.mark.parametrize(
    ("values", "backlog"),
    [
        pytest.param({"concurrency": 2.0}, {"working_share": 0.5}, id="the settings stay"),
        pytest.param({"concurrency": 1.0}, {"working_share": 0.1}, id="a step back"),
        pytest.param({"concurrency": 2.0, "qps": 200.0}, {}, id="no gain"),
        pytest.param({}, {"is_late": False}, id="nothing is late"),
        pytest.param({}, {"writes": None}, id="too few Pods"),
        pytest.param({}, {"work": {"controller": "rayjob"}}, id="another controller is full"),
    ],
)
def test_only_a_gain_for_late_pods_is_forecast(values, backlog):
    assert forecast(values, **backlog) is None
