"""Reconciles that the operator counts, but does not log."""

from collections import Counter
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.inputs.source_data import Selection
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.sidecar.shadow.reconcile_tracker import GAUGE_NAMES
from advisor.sidecar.shadow.unlogged_reconciles import UnloggedReconciles
from advisor.sources.recordings.recording import RecordingSource
from fakes.sidecar.replay import replay, scrapes


def count(*rows: tuple[dict[str, float], dict[str, int], int]) -> dict[str, int]:
    """Return the unlogged reconciles after scrapes with own, logged and open reconciles; the last state stays."""
    unlogged = UnloggedReconciles()
    for row in (*rows, rows[-1], rows[-1]):
        unlogged.add_scrape(*row)
    return dict(unlogged.results)


def test_reconciles_before_the_first_scrape_do_not_count() -> None:
    assert count(({"success": 900}, {}, 0), ({"success": 910}, {"success": 4}, 0)) == {"success": 6}


def test_open_reconcile_may_be_the_counted_one() -> None:
    assert count(({}, {}, 0), ({"success": 1}, {}, 1), ({"success": 1}, {"success": 1}, 0)) == {}


def test_result_that_the_log_shows_differently_is_not_counted_twice() -> None:
    assert count(({}, {}, 0), ({"success": 7}, {"requeue_after": 5}, 0)) == {"success": 2}


def test_lines_that_come_two_scrapes_late_are_not_counted_twice() -> None:
    assert count(({}, {}, 0), *[({"success": 5}, {}, 0)] * 2, ({"success": 5}, {"success": 5}, 0)) == {}


def test_even_later_lines_are_made_up_for_by_later_unlogged_reconciles() -> None:
    rows = ({}, {}, 0), *[({"success": 5}, {}, 0)] * 3, ({"success": 5}, {"success": 5}, 0)
    assert count(*rows) == {"success": 5}
    assert count(*rows, ({"success": 11}, {"success": 5}, 0)) == {"success": 6}


def test_count_goes_on_after_a_restart() -> None:
    before = ({}, {}, 0), ({"success": 100}, {"success": 90}, 0)
    assert count(*before, ({"success": 8}, {"success": 95}, 0)) == {"success": 13}


def test_unscraped_end_of_the_old_process_hides_nothing_later() -> None:
    before = ({"success": 100}, {}, 0), ({"success": 2}, {"success": 500}, 0)
    assert count(*before, ({"success": 9}, {"success": 500}, 0)) == {"success": 7}


RESULTS = st.sampled_from(("success", "error", "requeue_after"))


@given(st.lists(st.lists(st.tuples(RESULTS, st.none() | RESULTS), max_size=8), max_size=8))
def test_totals_agree_and_no_count_falls(intervals: list[list[tuple[str, str | None]]]) -> None:
    unlogged = UnloggedReconciles()
    own: Counter[str] = Counter()
    logged: Counter[str] = Counter()
    for reconciles in ([], *intervals, [], []):
        own.update(result for result, _ in reconciles)
        logged.update(logged_as for _, logged_as in reconciles if logged_as is not None)
        before = unlogged.results.copy()
        unlogged.add_scrape(own, logged, 0)
        assert unlogged.results >= before
        assert logged.total() + unlogged.results.total() <= own.total()
    assert logged.total() + unlogged.results.total() == own.total()


@pytest.mark.long
def test_totals_agree_with_a_real_operator_whose_jobs_come_and_go(shared: Path) -> None:
    folder = shared / "field" / "shift" / "ordinary-sidecar"
    gauges = dict(scrapes(RecordingSource(folder).series(Selection(GAUGE_NAMES, {}))))
    logged: dict[tuple[float, str], int] = {}

    def count_logged(time: float, correlator: EventCorrelator) -> None:
        for name, controller in correlator.controllers.items():
            logged[time, name] = sum(sum(view.results.values()) for view in controller.views(time).values())

    controllers = replay(folder, each=count_logged).correlator.controllers
    first, *_, last = gauges
    unlogged_shares = {}
    for name in ("raycluster", "rayjob", "rayservice"):
        own = sum(gauges[last][name].results.values()) - sum(gauges[first][name].results.values())
        unlogged = sum(controllers[name].count_unlogged().values())
        assert logged[last, name] - logged[first, name] + unlogged == pytest.approx(own, rel=0.005)
        unlogged_shares[name] = unlogged / own
    assert unlogged_shares == pytest.approx({"raycluster": 0.41, "rayjob": 0.0, "rayservice": 0.0}, abs=0.01)
