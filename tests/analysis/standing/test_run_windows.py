"""The window in which the load behind a run of late requests is measured."""

from advisor.analysis.standing.reading import LoadReader
from advisor.analysis.standing.run_windows import RunWindows
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import make_diagnosis, make_run, make_scene
from tests.diagnosis.builders import NO_CONTROLLERS, controller


def make_windows(**given):
    loaded, diagnosed, options = make_scene(**given)
    episodes = [diagnosis.case.episode for diagnosis in diagnosed.diagnoses]
    return RunWindows(loaded.observed, episodes, LoadReader(loaded, diagnosed, options))


@table(
    "episodes, starts, fitted",
    {
        "none": ([], [], (2000, 2200)),
        "80 s longer": ([(1960, 2240)], [1900], (1960, 2240)),
        "81 s longer": ([(1960, 2241)], [], (2000, 2200)),
        "a little shorter": ([(2010, 2190)], [], (2010, 2190)),
        "81 s shorter": ([(2040, 2159)], [], (2000, 2200)),
        "with a start": ([(1960, 2240)], [1970], (2000, 2200)),
        "two": ([(1990, 2190), (2190, 2300)], [], (2000, 2200)),
        "beside a quiet one": ([(1990, 2190), (2190, 2300, EpisodeKind.QUIET), (2300, 2400)], [], (1990, 2190)),
    },
)
def test_window_from_2000_to_2200_is_fitted_to_the_one_similar_episode(episodes, starts, fitted):
    windows = make_windows(episodes=[make_diagnosis(*episode) for episode in episodes], starts=starts)
    assert windows.fit_to_episode(Window(2000, 2200)) == Window(*fitted)


def roll_out(*times):
    return {"rollouts": times}


@table(
    "run, given, window",
    {
        "between scrapes": ((2005, 2395), {}, (2000, 2400)),
        "on scrapes": ((2000, 2400), {}, (2000, 2400)),
        "beyond the data": ((900, 4100), {}, (1000, 4000)),
        "two scrapes": ((2001, 2009), {}, (2000, 2010)),
        "one scrape": ((2000, 2000), {}, None),
        "bursts": ((2000, 2400), {"bursts": [(1510, 1600), (1960, 2050), (2350, 2440)]}, (1960, 2440)),
        "rollout after 17 s": ((2000, 2400), roll_out(2017), (2020, 2400)),
        "rollout after 18 s": ((2000, 2400), roll_out(2018), (2000, 2010)),
        "first of two rollouts, at a scrape": ((2000, 2400), roll_out(2100, 2200), (2000, 2090)),
        "rollout afterwards": ((2000, 2400), roll_out(2500), (2000, 2400)),
        "restart at the last scrape": ((2000, 2400), {"starts": [2400]}, (2000, 2390)),
        "early restart": ((2000, 2400), {"starts": [2100]}, (2100, 2400)),
        "late restart": ((2000, 2400), {"starts": [1500, 2305]}, (2000, 2300)),
        "lease for half of the time": ((2006, 2040), {"starts": [2006], "lease_seconds": 17}, None),
        "lease was free": ((2006, 2040), {"starts": [2006]}, (2010, 2040)),
        "long wait for the lease": ((2005, 2080), {"starts": [2005], "lease_seconds": 50}, None),
        "lease for less": ((2005, 2040), {"starts": [2005], "lease_seconds": 17}, (2010, 2040)),
        "down for half": ((2000, 2400), {"episodes": [make_diagnosis(2000, 2200, is_outage=True)]}, None),
        "down for less": ((2000, 2400), {"episodes": [make_diagnosis(2000, 2199, is_outage=True)]}, (2000, 2400)),
        "starting": ((2000, 2400), {"episodes": [make_diagnosis(2000, 2300, EpisodeKind.STARTUP)]}, None),
        "at work": ((2000, 2400), {"episodes": [make_diagnosis(2000, 2300)]}, (2000, 2400)),
    },
)
def test_window_of_a_run_has_its_scrapes_and_bursts_with_one_running_process(run, given, window):
    assert make_windows(**given).find_window(make_run(*run)) == (window and Window(*window))


@table(
    "utilisations, request_count, bursts, has_window",
    {
        "busy": ([0.1, 0.51], 5, [], True),
        "half busy": ([0.5], 5, [], False),
        "unknown": ([None], 5, [], False),
        "no controller": ([], 5, [], False),
        "only existing objects": ([1.0], None, [], False),
        "a burst": ([1.0], None, [(2110, 2200)], True),
    },
)
def test_run_during_a_start_has_a_window_if_it_waited_for_busy_workers(utilisations, request_count, bursts, has_window):
    controllers = [
        controller(name, utilisation=value) for name, value in zip(("rayjob", "raycluster"), utilisations, strict=False)
    ]
    windows = make_windows(
        episodes=[make_diagnosis(2000, 2300, EpisodeKind.STARTUP)],
        bursts=bursts,
        figures=controllers or [NO_CONTROLLERS],
    )
    assert (windows.find_window(make_run(2000, 2400, request_count=request_count)) is not None) is has_window
