import pytest

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.inputs.work import Key
from advisor.model.signal import Quality, Window
from advisor.signals.objects.log_signals import generalise_error
from advisor.signals.work.history import KeyTotals
from tests.signals.builders import digest, record

A, B = Key("raycluster", "team", "a"), Key("raycluster", "team", "b")
WINDOW = Window(0, 100)
CONTROL_FLOW = "delete 2 unhealthy worker Pods"


@pytest.mark.parametrize("window", [Window(0, 900), Window(200, 1100), Window(500, 1400)])
def test_hot_period_of_a_key_does_not_move_with_the_window(window: Window) -> None:
    times = sorted([*range(0, 1400, 37), *(400 + tenth / 10 for tenth in range(4000))])
    log = digest(*(record(time + end, reconcile_id=str(row)) for row, time in enumerate(times) for end in (0.0, 0.01)))
    (hot,) = log.work.list_keys(log.totals(window), window, 20)
    assert (hot.since, hot.last) == pytest.approx((400.0, 799.91))


class TestSpans:
    def test_a_span_is_from_the_first_to_the_last_line_of_a_reconcile(self) -> None:
        found = digest(record(10), record(12), record(15), record(20, reconcile_id="2"), record(21, reconcile_id="2"))
        assert found.totals(WINDOW) == {A: KeyTotals(reconciles=2, busy_seconds=6.0)}

    def test_interleaved_keys_keep_their_spans(self) -> None:
        found = digest(
            record(10), record(11, name="b", reconcile_id="7"), record(14), record(15, name="b", reconcile_id="7")
        )
        assert found.totals(WINDOW) == {
            A: KeyTotals(reconciles=1, busy_seconds=4.0),
            B: KeyTotals(reconciles=1, busy_seconds=4.0),
        }

    def test_one_name_in_two_controllers_is_two_keys(self) -> None:
        found = digest(record(10), record(11, controller="networkpolicy"))
        assert set(found.totals(WINDOW)) == {A, Key("networkpolicy", "team", "a")}

    def test_a_line_that_is_earlier_does_not_shorten_a_span(self) -> None:
        assert digest(record(10), record(15), record(14)).totals(WINDOW) == {
            A: KeyTotals(reconciles=1, busy_seconds=5.0)
        }

    def test_repeated_record_does_not_change_totals(self) -> None:
        line = record(10)
        found = digest(line, line, line, record(12))
        assert (found.records, found.totals(WINDOW)) == (4, {A: KeyTotals(reconciles=1, busy_seconds=2.0)})

    def test_lines_without_key_are_counted_but_unattributed(self) -> None:
        found = digest(record(10, name=""))
        assert (found.records, found.totals(WINDOW)) == (1, {})

    def test_time_of_a_span_is_split_and_its_events_count_at_their_lines(self) -> None:
        found = digest(record(40), record(45, Subject.POD_CREATED), record(60, Subject.ERROR, detail="x"))
        assert found.totals(Window(0, 50)) == {A: KeyTotals(reconciles=1, busy_seconds=10.0, pods_created=1)}
        assert found.totals(Window(50, 100)) == {A: KeyTotals(busy_seconds=10.0, errors=1)}

    @pytest.mark.parametrize("window", [Window(0, 39), Window(61, 100)])
    def test_span_outside_the_window_does_not_count(self, window: Window) -> None:
        assert digest(record(40), record(60)).totals(window) == {}

    @pytest.mark.parametrize(
        ("records", "quality"),
        [
            ([], Quality.LOWER_BOUND),
            ([record(1, Subject.START)], Quality.LOWER_BOUND),
            ([record(1, Subject.START, exact=True), record(2, Subject.START)], Quality.EXACT),
        ],
    )
    def test_only_verbose_markers_are_exact(self, records: list[LogRecord], quality: Quality) -> None:
        assert digest(*records).quality is quality


class TestCounts:
    def test_pods_count_per_line_and_errors_per_reconcile(self) -> None:
        found = digest(
            record(1, Subject.START),
            record(2, Subject.POD_CREATED),
            record(3, Subject.POD_CREATED),
            record(3, Subject.POD_DELETED),
            record(4, Subject.CONFLICT, detail="modified"),
            record(5, Subject.ERROR, "b", detail="quota"),
            record(6, Subject.ERROR, "b", detail="quota"),
        )
        assert found.totals(WINDOW) == {
            A: KeyTotals(reconciles=1, busy_seconds=3.0, errors=1, conflicts=1, pods_created=2),
            B: KeyTotals(reconciles=1, busy_seconds=1.0, errors=1),
        }

    def test_control_flow_errors_are_flagged(self) -> None:
        found = digest(
            record(1, Subject.ERROR, detail=CONTROL_FLOW),
            record(2, Subject.ERROR, reconcile_id="2", detail="quota exceeded"),
            record(3, Subject.CONFLICT, reconcile_id="3", detail=CONTROL_FLOW),
        )
        assert found.totals(WINDOW) == {A: KeyTotals(reconciles=3, errors=3, conflicts=1, control_flow_errors=1)}

    def test_throttling_and_leadership_need_no_key(self) -> None:
        found = digest(
            record(1, Subject.THROTTLED, delay_seconds=1.5, detail="/api/v1/pods"),
            record(2, Subject.THROTTLED, name=""),
            record(3, Subject.LEADER_LOST, name=""),
            record(4, Subject.LEADER_ACQUIRED, name=""),
        )
        assert [tuple(throttle) for throttle in found.throttles] == [(1, 1.5, "/api/v1/pods"), (2, 0.0, "")]
        assert list(found.leader_losses) == [3]


class TestUnmetGroups:
    def test_group_is_blocked_until_a_reconcile_stops_skipping_it(self) -> None:
        found = digest(
            record(10, reconcile_id="1"),
            record(11, Subject.EXPECTATION, detail="gpu"),
            record(30, Subject.EXPECTATION, reconcile_id="2", detail="gpu"),
            record(50, reconcile_id="3"),
        )
        assert found.unmet_groups(WINDOW) == {(A, "gpu"): 40.0}
        assert found.unmet_groups(Window(40, 100)) == {(A, "gpu"): 10.0}
        assert found.unmet_groups(Window(60, 100)) == {}

    def test_groups_and_keys_are_blocked_independently(self) -> None:
        found = digest(
            record(10, Subject.EXPECTATION, detail="gpu"),
            record(10, Subject.EXPECTATION, detail="cpu"),
            record(15, name="b"),
            record(20, Subject.EXPECTATION, reconcile_id="2", detail="cpu"),
            record(35, reconcile_id="3"),
        )
        assert found.unmet_groups(WINDOW) == {(A, "gpu"): 10.0, (A, "cpu"): 25.0}

    def test_blocked_group_lasts_to_the_window_end(self) -> None:
        assert digest(record(80, Subject.EXPECTATION, detail="gpu")).unmet_groups(WINDOW) == {(A, "gpu"): 20.0}

    def test_longest_blocked_period_counts(self) -> None:
        found = digest(
            record(10, Subject.EXPECTATION, detail="gpu"),
            record(40, reconcile_id="2"),
            record(50, Subject.EXPECTATION, reconcile_id="3", detail="gpu"),
            record(55, reconcile_id="4"),
        )
        assert found.unmet_groups(WINDOW) == {(A, "gpu"): 30.0}


class TestCommonestError:
    def test_errors_are_grouped_without_object_names(self) -> None:
        found = digest(
            record(1, Subject.ERROR, detail='pods "a-gpu-x7k2p" is forbidden: exceeded quota'),
            record(2, Subject.ERROR, detail='pods "b-cpu-1zzzz" is forbidden: exceeded quota'),
            record(3, Subject.ERROR, detail="time out"),
        )
        assert "b-cpu" in found.commonest_error(WINDOW)
        assert generalise_error(found.commonest_error(WINDOW)) == "pods … is forbidden: exceeded quota"
        assert found.commonest_error(Window(2.5, 9)) == "time out"

    def test_no_errors_give_no_commonest_error(self) -> None:
        assert digest(record(1, Subject.ERROR, detail="x")).commonest_error(Window(5, 9)) == ""

    def test_error_text_is_cut_at_200_characters(self) -> None:
        assert generalise_error("x" * 500) == "x" * 200


def test_reconcile_that_was_silent_for_years_costs_no_time() -> None:
    assert digest(record(0.0), record(1e9)).totals(WINDOW)[A].busy_seconds == pytest.approx(100.0)
