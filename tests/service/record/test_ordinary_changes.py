"""The record after an administrator's ordinary changes: another objective, and a clock that is set back."""

import pytest

from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.model.incident import Objective
from advisor.model.phase import PhaseKind
from advisor.model.signal import Window
from advisor.service.record.values import Ending
from advisor.service.state.notices import NoticeKind
from advisor.signals.samples.series_names import SELECTION
from fakes.reports import UNSIMULATED
from fakes.service.watching import NAME, STEP_SECONDS, make_sweep, open_platform
from tests.service.record import followed_requests
from tests.service.record.followed_requests import BEGIN, Followed, make_requests

LENIENT = Objective(delay_seconds=60.0)
SET_BACK_SECONDS = 600


@pytest.mark.parametrize("seconds", [1200, 86_400])
def test_share_has_only_requests_that_the_present_objective_has_judged(seconds, monkeypatch):
    followed = Followed().read(make_requests(100, 130, count=12), 0, 300)
    window = Window(BEGIN + 1200 - seconds, BEGIN + 1200)
    assert followed.record.read_share("eu", window, Objective(ratio=0.5)).late_count == 12
    assert followed.record.read_share("eu", window, LENIENT) is None

    monkeypatch.setattr(followed_requests, "OBJECTIVE", LENIENT)
    followed.read(make_requests(700, 730, count=5), 690, 750)
    history = followed.record.read_delay("eu", window, LENIENT)
    assert (history.delay.request_count, history.delay.met_ratio) == (5, 1.0)
    assert BEGIN + 130 <= history.objective_since <= BEGIN + 700
    assert history.chart == followed.record.read_delay("eu", window, Objective()).chart


def test_interval_with_two_objectives_counts_for_neither(monkeypatch):
    followed = Followed().read(make_requests(100, 130), 0, 150)
    monkeypatch.setattr(followed_requests, "OBJECTIVE", LENIENT)
    followed.read(make_requests(200, 230, name="later"), 165, 255)
    day = Window(BEGIN - 80_000, BEGIN + 300)
    assert [followed.record.read_share("eu", day, objective) for objective in (Objective(), LENIENT)] == [None, None]


def test_incident_goes_on_through_a_clock_that_is_set_back_and_restarts_of_the_service():
    followed = Followed().read(make_requests(1000, 9000), 900, 1200)
    found_again = make_requests(600, 1500)
    assert followed.read(found_again, 615, 1400, started=600).incidents == [(1000, 1395, Ending.ONGOING)]
    assert followed.read(found_again, 1410, 1700, started=600).incidents == [(1000, 1500, Ending.OVER)]


@pytest.mark.long
def test_real_watcher_and_service_keep_one_incident_and_its_phases_when_their_clock_is_set_back():
    with open_platform(has_sidecar=True, rates=None, request_seconds={"POST": 8.0, "PUT": 0.1}) as platform:
        watcher, operator = platform.watcher, platform.operator
        watcher.options = UNSIMULATED
        platform.run(12, arrivals=make_sweep(480, 32, "RayCluster"))
        (before,) = watcher.store.list_incidents(NAME)
        assert (before.until, [phase.kind for phase in before.phases]) == (None, [PhaseKind.QUEUE])

        operator._operator.watcher.stamps._start_ms -= 1000 * SET_BACK_SECONDS
        operator.sidecar._data.reset_clock(watcher.clock.now - SET_BACK_SECONDS)
        watcher._checked -= SET_BACK_SECONDS  # the service's schedules run by a monotonic clock
        watcher._due -= SET_BACK_SECONDS
        for seconds in range(platform.seconds + STEP_SECONDS, 32 * 60, STEP_SECONDS):
            now = watcher.clock.now = DEFAULT_START + seconds - SET_BACK_SECONDS
            operator.play(seconds)
            operator.sidecar.read(now, operator.answer(SELECTION))
            watcher.act(platform.spec)

        (after,) = watcher.store.list_incidents(NAME)
    assert (after.since, after.cause) == (before.since, before.cause)
    assert after.until is not None
    assert [(phase.since, phase.kind) for phase in after.phases] == [(before.since, PhaseKind.QUEUE)]
    assert [notice.kind for notice in watcher.notices if notice.incident] == [NoticeKind.NEW, NoticeKind.RESOLVED]
