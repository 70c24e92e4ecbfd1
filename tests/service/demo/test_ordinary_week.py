"""A healthy platform with rollouts and users' mistakes is OK, and nothing notifies it."""

import pytest

from advisor.model.reason import ReasonKind
from advisor.service.demo.ordinary_life import Rates
from tests.service.demo.ordinary_week import MIN_OK_SHARE, Plan, watch_platform

CROWDED = Plan(hours=2.0, seed=2, rates=Rates(sweeps=1.5, full_pools=0.7, wrong_images=1.0), rollout_hours=0.5)
"""What `make week` has in seven days, within two hours."""


@pytest.mark.long
def test_platform_is_ok_and_gets_no_notice() -> None:
    outcomes = watch_platform(CROWDED)
    assert outcomes["sidecar"].reasons >= {ReasonKind.IMAGE_PULL_FAILED, ReasonKind.UNSCHEDULABLE}
    for source, outcome in outcomes.items():
        assert outcome.ok_share >= MIN_OK_SHARE, (source, outcome.alarms)
        assert outcome.platform_notices == [], source
