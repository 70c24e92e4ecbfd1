"""The Ray engine on a real Ray, which `make ray-test` installs."""

import pytest

from advisor._legacy.functions import run_forecast
from advisor.analysis.engines.base import TaskTimeoutError, get_engine
from advisor.analysis.engines.local import LocalEngine
from tests.analysis.engines.material import HANGS, RAISES, SUM, tasks

pytestmark = [pytest.mark.filterwarnings("default"), pytest.mark.timeout(300)]


def test_real_ray_reports_failures_like_local_engine() -> None:
    batch, seconds = [SUM, RAISES, HANGS, SUM], [60.0, 60.0, 1.0, 60.0]
    for engine in (get_engine("ray", workers=2), LocalEngine(2)):
        found = dict(engine.attempt(eval, batch, seconds))
        assert [found[place].value for place in (0, 3)] == [45, 45]
        assert isinstance(found[1].error, ValueError)
        assert isinstance(found[2].error, TaskTimeoutError)


def test_real_ray_matches_local_results() -> None:
    batch = tasks(4)
    assert dict(get_engine("ray", workers=2).run(run_forecast, batch)) == dict(LocalEngine(1).run(run_forecast, batch))
