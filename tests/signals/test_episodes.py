from collections.abc import Sequence
from itertools import accumulate, pairwise
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.episodes import CutRules
from tests.messages import Mentions
from tests.signals.builders import controller, observations, series

RULES: Final = CutRules()
QUIET, LOAD, STARTUP = EpisodeKind.QUIET, EpisodeKind.LOAD, EpisodeKind.STARTUP


def episodes(*found: Series, rules: CutRules = RULES) -> tuple[Episode, ...]:
    return observations(found).episodes(rules)


def cuts(*found: Series, rules: CutRules = RULES) -> list[tuple[EpisodeKind, float, float]]:
    """Kind, start and end of each episode."""
    return [(episode.kind, episode.window.start, episode.window.end) for episode in episodes(*found, rules=rules)]


def depths(step: float, numbers: Sequence[float], column: str = "depth", start: float = 0.0) -> list[Series]:
    """A controller with these queue depths, scraped every ``step`` seconds."""
    times = [start + step * index for index in range(len(numbers))]
    return controller(times=times, given={column: numbers}, active=[0.0] * len(numbers))


def started(at: float, *times: float) -> Series:
    return series("process_start_time_seconds", {}, dict.fromkeys(times, at))


class TestLoadAndQuiet:
    def test_waiting_keys_make_a_load_episode(self) -> None:
        found = episodes(*depths(5, [0, 0, 0, 4, 6, 2, 0, 0, 0, 0]))
        assert found == (
            Episode(QUIET, Window(0, 10), Mentions("no object waited")),
            Episode(LOAD, Window(10, 25), Mentions("objects waited")),
            Episode(QUIET, Window(25, 45), Mentions("no object waited")),
        )

    def test_busy_workers_make_a_load_episode(self) -> None:
        work = controller(times=[0, 10, 20, 30, 40, 50], work=[0, 0.1, 0.7, 1.3, 1.7, 1.8], workers=[1] * 6)
        assert cuts(*work) == [(QUIET, 0, 10), (LOAD, 10, 30), (QUIET, 30, 50)]

    @pytest.mark.parametrize(
        ("waits", "expected"),
        [
            ({8: 2.0, 9: 8.0, 10: 3.0}, [0, 80, 110, 200]),
            ({8: 2.0, 9: 4.0, 10: 3.0}, [0, 200]),
            ({2: 8.0, 7: 8.0}, [0, 80, 200]),
            ({16: 8.0}, [0, 160, 200]),
        ],
    )
    def test_long_waits_of_a_busy_operator_get_their_own_episode(self, waits, expected):
        times = list(range(0, 201, 10))
        waited = list(accumulate((10 * waits.get(at, 0.01) for at in range(20)), initial=0.0))
        busy = controller(times=times, work=[time / 2 for time in times], workers=[1] * 21, wait=waited, gets=times)
        assert cuts(*busy) == [(LOAD, start, end) for start, end in pairwise(expected)]

    def test_long_reconcile_makes_a_load_episode(self) -> None:
        lasting = controller(times=[0, 20, 40, 60, 80], unfinished=[0, 0, 5, 0, 0], workers=[1] * 5)
        assert cuts(*lasting) == [(QUIET, 0, 20), (LOAD, 20, 60), (QUIET, 60, 80)]

    def test_keys_behind_their_own_reconcile_are_no_load(self) -> None:
        assert cuts(*controller(depth=[1, 1, 1], active=[1, 1, 1])) == [(QUIET, 0, 20)]

    def test_work_of_all_controllers_adds_up(self) -> None:
        found = [
            *controller("raycluster", work=[0, 0.3, 0.6], workers=[1] * 3),
            *controller("rayjob", work=[0, 0.3, 0.6], workers=[1] * 3),
        ]
        assert cuts(*found) == [(LOAD, 0, 20)]

    def test_a_short_pause_does_not_end_a_load(self) -> None:
        assert cuts(*depths(5, [5, 5, 0, 0, 5, 5])) == [(LOAD, 0, 25)]
        assert cuts(*depths(5, [5, 5, 0, 0, 0, 5, 5])) == [(LOAD, 0, 5), (QUIET, 5, 20), (LOAD, 20, 30)]

    def test_a_pause_of_one_scrape_does_not_end_a_load(self) -> None:
        assert cuts(*depths(60, [0, 5, 5, 0, 5, 0, 0, 0, 0, 5])) == [
            (LOAD, 0, 240),
            (QUIET, 240, 480),
            (LOAD, 480, 540),
        ]

    def test_very_short_load_is_merged_into_quiet(self) -> None:
        assert cuts(*depths(2, [0] * 5 + [3] + [0] * 8)) == [(QUIET, 0, 26)]
        assert cuts(*depths(2, [0] * 5 + [3, 3] + [0] * 8)) == [(QUIET, 0, 8), (LOAD, 8, 12), (QUIET, 12, 28)]

    def test_shortest_load_length_is_configurable(self) -> None:
        rules = CutRules(shortest_seconds=1.0)
        assert cuts(*depths(2, [0] * 5 + [3] + [0] * 8), rules=rules) == [(QUIET, 0, 8), (LOAD, 8, 10), (QUIET, 10, 26)]

    @pytest.mark.parametrize("found", [[], depths(5, [3])])
    def test_fewer_than_two_scrapes_give_no_episodes(self, found: list[Series]) -> None:
        assert episodes(*found) == ()

    def test_without_controllers_all_is_quiet(self) -> None:
        assert cuts(started(-500, 0, 10, 20)) == [(QUIET, 0, 20)]


class TestStartup:
    def test_startup_lasts_until_the_initial_list_is_drained(self) -> None:
        assert episodes(*depths(5, [0, 40, 60, 20, 0, 0, 0], "initial"), started(-3, 0, 5)) == (
            Episode(
                STARTUP,
                Window(0, 20),
                Mentions("just started ... -100"),
            ),
            Episode(QUIET, Window(20, 30), Mentions("no object waited")),
        )

    def test_slowest_controller_ends_the_startup(self) -> None:
        fast = controller("rayjob", times=[0, 5, 10, 15, 20], initial=[30, 0, 0, 0, 0])
        assert cuts(*depths(5, [30, 20, 10, 0, 0], "initial"), *fast, started(-1, 0)) == [
            (STARTUP, 0, 15),
            (QUIET, 15, 20),
        ]

    def test_undrained_list_is_startup_to_the_end(self) -> None:
        assert cuts(*depths(5, [30, 20, 10, 5], "initial"), started(-1, 0)) == [(STARTUP, 0, 15)]

    @pytest.mark.parametrize(
        ("numbers", "column", "at"),
        [
            ([30, 20, 0, 0], "initial", -61.0),
            ([9, 9, 0, 0], "initial", -1.0),
            ([30, 20, 0, 0], "depth", -1.0),
            ([30, 20, 0, 0], "classic", -1.0),
            ([30, 20, 0, 0], "initial", 15.0),
        ],
        ids=["started long before", "few keys", "other priority", "classic queue", "started at the end"],
    )
    def test_late_few_or_normal_priority_keys_are_load_not_startup(
        self, numbers: list[float], column: str, at: float
    ) -> None:
        assert cuts(*depths(5, numbers, column), started(at, 0)) == [(LOAD, 0, 5), (QUIET, 5, 15)]

    def test_later_resync_is_not_startup(self) -> None:
        numbers = [30.0, 10.0, *[0.0] * 30, 80.0, 40.0, *[0.0] * 4]
        assert cuts(*depths(5, numbers, "initial"), started(-1, 0)) == [
            (STARTUP, 0, 10),
            (QUIET, 10, 155),
            (LOAD, 155, 165),
            (QUIET, 165, 185),
        ]

    def test_restart_begins_a_new_startup_episode(self) -> None:
        numbers = [0, 0, 0, 0, 30, 10, 0, 0]
        begun = series("process_start_time_seconds", {}, {0: -500, 15: -500, 20: 17, 25: 17})
        assert cuts(*depths(5, numbers, "initial"), begun) == [(QUIET, 0, 15), (STARTUP, 15, 30), (QUIET, 30, 35)]

    def test_restart_during_startup_stays_in_the_same_episode(self) -> None:
        numbers = [40, 30, 40, 30, 0, 0]
        begun = series("process_start_time_seconds", {}, {0: -1, 5: -1, 10: 7, 15: 7})
        assert cuts(*depths(5, numbers, "initial"), begun) == [(STARTUP, 0, 20), (QUIET, 20, 25)]


@st.composite
def recordings(draw: st.DrawFn) -> list[Series]:
    """Draw a controller's series with arbitrary depths, work and restarts."""
    step = draw(st.sampled_from([1.0, 2.0, 15.0, 60.0]))
    count = draw(st.integers(2, 40))
    numbers = st.lists(st.sampled_from([0.0, 0.0, 3.0, 20.0]), min_size=count, max_size=count)
    times = [step * index for index in range(count)]
    begun = sorted(draw(st.lists(st.floats(-100.0, step * count), min_size=count, max_size=count)))
    return [
        *controller(
            times=times, initial=draw(numbers), depth=draw(numbers), active=draw(numbers), unfinished=draw(numbers)
        ),
        series("process_start_time_seconds", {}, dict(zip(times, begun, strict=True))),
    ]


class TestProperties:
    @given(recordings())
    @pytest.mark.long
    def test_episodes_cover_all_in_order_without_gaps(self, found: list[Series]) -> None:
        result = episodes(*found)
        scrapes = observations(found).scrapes
        borders = [result[0].window.start, *(episode.window.end for episode in result)]
        assert borders == [scrapes[0], *(episode.window.start for episode in result[1:]), scrapes[-1]]
        assert borders == sorted(set(borders))
        assert set(borders) <= set(scrapes)

    @given(recordings())
    def test_quiet_does_not_follow_quiet(self, found: list[Series]) -> None:
        kinds = [episode.kind for episode in episodes(*found)]
        assert (QUIET, QUIET) not in set(pairwise(kinds))

    @given(recordings())
    def test_no_load_is_shorter_than_the_minimum(self, found: list[Series]) -> None:
        assert all(
            episode.window.seconds >= RULES.shortest_seconds for episode in episodes(*found) if episode.kind is LOAD
        )
