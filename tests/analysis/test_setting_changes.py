import msgspec
import pytest

from advisor.analysis.comparing.setting_changes import (
    ChangeRules,
    error_ratio,
    get_change_state,
    is_settled,
    make_change_baseline,
    measure_change,
)
from advisor.model.report import Report
from advisor.model.results.comparison import ChangeState, Comparison, Outcome
from advisor.model.signals import EpisodeKind
from fakes.reports import example
from tests.analysis.report_examples import CONTROLLER, after_ten, make_example, make_load, shift_report
from tests.diagnosis.builders import handover
from tests.messages import Mentions

SEEN = 5000.0
RULES = ChangeRules(settle_seconds=60.0, watch_seconds=1000.0)


def compare_with_example(after: Report, *, has_loads: bool = True) -> Comparison:
    """Compare the example report with a later one; without loads it is that of an earlier release."""
    before = example() if has_loads else msgspec.structs.replace(example(), load_delays=())
    found = measure_change(before, shift_report(after, SEEN + 60.0), SEEN, RULES)
    assert found is not None
    return found


class TestBasis:
    def test_baseline_keeps_predictions_when_advice_was_followed(self) -> None:
        partly = make_change_baseline(example(), 6, 3000.0, make_example(known={"concurrency": 2.0}).settings)
        basis = make_change_baseline(example(), 7, 4000.0, make_example(known={"concurrency": 4.0}).settings)
        assert (partly.reason, basis.reason) == (Mentions("is 2 ... advised 4"), "")
        assert (basis.report, basis.time, basis.predictions) == (7, 4000.0, example().predictions)
        assert basis.before.timeline is None
        assert basis.before.figures == example().figures

    def test_baseline_names_the_deviation_from_the_advice(self) -> None:
        basis = make_change_baseline(example(), 7, 4000.0, after_ten().settings)
        assert basis.reason == Mentions("concurrency ... is 10 ... advised 4")

    def test_baseline_notes_a_report_without_predictions(self) -> None:
        basis = make_change_baseline(make_example(), 7, 4000.0, after_ten().settings)
        assert (basis.predictions, basis.reason) == ((), Mentions("came without"))

    def test_baseline_round_trips_through_json(self) -> None:
        basis = make_change_baseline(example(), 7, 4000.0, after_ten().settings)
        assert msgspec.json.decode(msgspec.json.encode(basis), type=type(basis)) == basis


class TestMeasure:
    @pytest.mark.long
    def test_only_loads_since_a_change_measure_it(self) -> None:
        assert measure_change(example(), shift_report(after_ten(), SEEN - 60.0), SEEN, RULES) is None
        assert compare_with_example(after_ten()).outcome is Outcome.BETTER

    def test_figures_of_a_restart_do_not_measure_a_change(self) -> None:
        for report, seconds in ((make_example(), 59.0), (make_example(kind=EpisodeKind.STARTUP), 100.0)):
            assert measure_change(make_example(), shift_report(report, SEEN + seconds), SEEN, RULES) is None

    def test_figures_measure_a_change_only_after_the_initial_list(self) -> None:
        report = shift_report(make_example(), SEEN + 100.0)
        for list_seconds, is_measured in ((90.0, True), (200.0, False)):
            rollout = handover(began_at=SEEN, drained_by=SEEN + list_seconds)
            after = msgspec.structs.replace(report, handovers=(rollout,))
            assert (measure_change(make_example(), after, SEEN, RULES) is not None) is is_measured

    def test_report_without_episodes_uses_its_whole_window(self) -> None:
        after = shift_report(msgspec.structs.replace(make_example(), episodes=()), SEEN + 60.0)
        assert measure_change(make_example(), after, SEEN, RULES) is not None
        assert measure_change(make_example(), after, SEEN + 1.0, RULES) is None

    def test_predictions_are_checked(self) -> None:
        advised = make_example(
            {f"{CONTROLLER}queue_wait_seconds_mean": 2.0}, known={"concurrency": 4.0}, load_delays=(make_load(8.0),)
        )
        by_name = {prediction.quantity: prediction for prediction in compare_with_example(advised).predictions}
        wait = by_name["queue_wait_seconds_mean"]
        assert (wait.measured, wait.result.value) == (2.0, "inside")

    def test_less_load_is_not_comparable(self) -> None:
        quiet = make_example(
            {"demand.pods_created": 60.0, "demand.clusters_created": 10.0, f"{CONTROLLER}queue_wait_seconds_mean": 0.1},
            known={"concurrency": 4.0},
        )
        found = compare_with_example(quiet, has_loads=False)
        assert found.outcome is Outcome.NOT_COMPARABLE
        assert found.summary == Mentions("factor of 1.5 ... clusters created 100 -> 10")
        assert {prediction.result.value for prediction in found.predictions} == {"not checked"}
        assert not is_settled(found)


class TestState:
    @pytest.mark.parametrize(
        ("is_measured", "following", "now", "expected"),
        [
            (None, None, SEEN + 10.0, ChangeState.SETTLING),
            (None, None, SEEN + 1000.0, ChangeState.NOT_MEASURED),
            (None, SEEN + 5.0, SEEN + 10.0, ChangeState.OVERTAKEN),
            (False, None, SEEN + 5000.0, ChangeState.NOT_COMPARABLE),
            (False, SEEN + 5.0, SEEN + 10.0, ChangeState.OVERTAKEN),
            (True, None, SEEN + 10.0, ChangeState.MEASURED),
            (True, SEEN + 5.0, SEEN + 10.0, ChangeState.MEASURED),
        ],
    )
    def test_change_state_follows_measurement_next_change_and_time(
        self, is_measured: bool | None, following: float | None, now: float, expected: ChangeState
    ) -> None:
        outcomes = {
            True: compare_with_example(after_ten()),
            False: compare_with_example(make_example(refuses=True), has_loads=False),
            None: None,
        }
        assert get_change_state(outcomes[is_measured], SEEN, following, now, RULES) is expected


def test_error_ratio_is_relative_to_the_prediction() -> None:
    assert error_ratio(2.0, 3.0) == 0.5
    assert error_ratio(2.0, 1.0) == -0.5
    assert error_ratio(0.0, 1.0) is None
