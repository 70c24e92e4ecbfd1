"""When a new process of the operator led, and from when it served requests as usual."""

import pytest

from advisor.model.handover import StartKind
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from advisor.signals.episodes import CutRules
from advisor.signals.samples.series_names import OBJECT_SERIES
from tests.signals.builders import controller, observations, series

TIMES = [float(time) for time in range(1000, 1500, 10)]
START = 1025.0
END = TIMES[-1]


def observe(*, start=START, lease_seconds=17, object_count=0, has_priorities=False, listed_until=0):
    """Return the samples of a process that reconciles one object a second once it leads."""
    found = [
        *controller("raycluster", TIMES, done=[max(0.0, time - start - lease_seconds) for time in TIMES]),
        series("process_start_time_seconds", {}, {time: start if time >= start else 1.0 for time in TIMES}),
    ]
    for name in range(object_count):
        found.append(series(OBJECT_SERIES["RayCluster"], {"name": str(name)}, dict.fromkeys(TIMES, 1)))
    if has_priorities:
        labels = {"name": "raycluster", "controller": "raycluster", "priority": "-100"}
        depths = {time: max(0, listed_until - time) if time > start + lease_seconds else 0 for time in TIMES}
        found.append(series("workqueue_depth", labels, depths))
    return observations(found)


def measure(**process):
    return observe(**process).list_handovers()[-1]


@pytest.mark.parametrize(("lease_seconds", "likely_seconds"), [(0, 5), (17, 17), (50, 45)])
def test_wait_for_the_lease_is_the_usual_one_unless_scrapes_refute_that(lease_seconds, likely_seconds):
    assert measure(lease_seconds=lease_seconds).lease_wait.seconds == likely_seconds


@pytest.mark.parametrize(("has_priorities", "served_by"), [(False, 1150), (True, 1050)])
def test_initial_list_holds_up_requests_only_in_the_classic_queue(has_priorities, served_by):
    handover = measure(object_count=100, has_priorities=has_priorities)
    assert (handover.idle_until, handover.led_by) == (1040, 1050)
    assert handover.find_serving_time(END) == Window(served_by, END)
    assert handover.covers(Window(START, 1150)) is not has_priorities


def test_process_that_never_leads_is_not_excused_for_ever():
    handover = measure(lease_seconds=1000)
    assert handover.find_serving_time(END) == Window(START + 300, END)
    assert handover.find_serving_time(START + 100).seconds == 0
    assert not handover.covers(Window(START, START + 100))


def test_start_before_the_data_proves_no_idle_time():
    assert measure(start=TIMES[0] - 30).idle is None


def test_start_is_a_restart_unless_it_is_known_to_have_brought_other_settings():
    observed = observe()
    assert observed.since_rollout(START, min_scrapes=2).find_handover(START).kind is StartKind.ROLLOUT
    assert [handover.kind for handover in observed.list_handovers()] == [StartKind.OTHER, StartKind.RESTART]


def test_handover_and_start_up_end_when_the_priority_queue_has_drained_its_list():
    observed = observe(has_priorities=True, listed_until=1200)
    (startup,) = (episode for episode in observed.episodes(CutRules()) if episode.kind is EpisodeKind.STARTUP)
    assert observed.find_handover(START).drained_by == startup.window.end == 1200


def test_list_that_outlasts_the_data_is_not_drained():
    assert measure(has_priorities=True, listed_until=END + 100).drained_by is None


@pytest.mark.parametrize(("since", "count"), [(1000, 0), (1020, 1), (1140, 1), (1150, 0)])
def test_signals_have_a_handover_until_its_list_is_drained(since, count):
    assert len(observe(object_count=100).signals(Window(since, since + 20)).handovers) == count
