from typing import Any

import pytest

from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.options import ComparisonRules
from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from advisor.model.results.comparison import Comparison, Outcome, Quantity, Trend
from advisor.model.signals import EpisodeKind
from advisor.model.start import StartPhase, UnreadyClusters, UnreadyGroup
from tests.analysis.report_examples import BURST, CONTROLLER, DEMAND, make_example, scaled
from tests.messages import Mentions

RULES = ComparisonRules()
NOTHING_KNOWN: dict[str, float | None] = dict.fromkeys(BURST)
LESS_WAIT = scaled(waiting_key_seconds=0.3, busy_worker_seconds=1.0, queue_wait_seconds_mean=0.3)
SOONER = scaled(ready_seconds_mean=0.3, ready_seconds_p95=0.3)
PACED: dict[str, float | None] = {f"{CONTROLLER}depth_peak": 2.0}
SWAPPED = {Outcome.BETTER: Outcome.WORSE, Outcome.WORSE: Outcome.BETTER}


def compare(before: Report, after: Report) -> Comparison:
    return compare_reports(before, after, RULES)


def get_quantity(comparison: Comparison, name: str) -> Quantity:
    (found,) = (compared for compared in comparison.quantities if compared.name == name)
    return found


# --- verdicts


def test_less_waiting_and_sooner_ready_is_better() -> None:
    result = compare(make_example(), make_example({**LESS_WAIT, **SOONER}))
    assert result.outcome is Outcome.BETTER
    assert result.summary == Mentions("better ... queue ... fell ... 4 s ... 1.2 s (-70%)")
    assert Mentions("ready time, mean ... fell ... 24 s ... 7.2 s (-70%)") in result.reasons


def test_more_waiting_is_worse() -> None:
    assert compare(make_example({**LESS_WAIT, **SOONER}), make_example()).outcome is Outcome.WORSE


def test_more_errors_alone_are_worse() -> None:
    result = compare(make_example(), make_example({f"{CONTROLLER}error_ratio": 0.1}))
    assert result.outcome is Outcome.WORSE
    assert result.reasons[0] == Mentions("failed reconciles ... rose ... 0% ... 10%")


@pytest.mark.parametrize(
    "source", [{"log.conflicts": 30.0}, {"client.conflicts_per_second": 1.0}], ids=["log", "client"]
)
def test_conflicts_are_a_cost_not_an_error(source: dict[str, float | None]) -> None:
    result = compare(
        make_example(), make_example({f"{CONTROLLER}error_ratio": 0.1, "client.conflict_ratio": 0.2, **source})
    )
    assert result.outcome is Outcome.NO_CLEAR_CHANGE
    assert get_quantity(result, "error_ratio").after == 0.0
    assert result.costs == (Mentions("conflicts ... rose ... 0% ... 20%"),)


def test_control_flow_errors_are_excluded_when_both_sides_know_them() -> None:
    net = {f"{CONTROLLER}error_ratio": 0.5, f"{CONTROLLER}error_ratio_net": 0.0}
    assert get_quantity(compare(make_example(net), make_example(net)), "error_ratio").after == 0.0
    assert get_quantity(compare(make_example(), make_example(net)), "error_ratio").after == 0.5


def test_mixed_changes_are_no_clear_change() -> None:
    result = compare(make_example(), make_example({**LESS_WAIT, f"{CONTROLLER}error_ratio": 0.1}))
    assert result.outcome is Outcome.NO_CLEAR_CHANGE
    assert result.reasons[0] == Mentions("better ... worse ... queue ... fell")
    assert result.reasons[1] == Mentions("failed reconciles ... rose ... 0% ... 10%")


def test_small_differences_are_no_clear_change() -> None:
    result = compare(
        make_example(), make_example(scaled(waiting_key_seconds=1.1, ready_seconds_mean=0.9, ready_seconds_p95=0.9))
    )
    assert result.outcome is Outcome.NO_CLEAR_CHANGE
    assert result.reasons[0] == Mentions("queue ... 4 s -> 4.4 s ... noise")


def test_millisecond_waits_are_no_clear_change() -> None:
    before = scaled(waiting_key_seconds=1e-4, busy_worker_seconds=1e-4)
    after = scaled(waiting_key_seconds=1e-3, busy_worker_seconds=1e-3)
    assert compare(make_example(before), make_example(after)).outcome is Outcome.NO_CLEAR_CHANGE


@pytest.mark.parametrize(
    ("before", "after", "words"), [((1.0, 1.0), (0.5, 41.0), "take longer"), ((0.5, 41.0), (1.0, 1.0), "ended sooner")]
)
def test_wait_moved_between_queue_and_workers_is_no_change(
    before: tuple[float, float], after: tuple[float, float], words: str
) -> None:
    sides = (scaled(waiting_key_seconds=wait, busy_worker_seconds=busy) for wait, busy in (before, after))
    result = compare(*map(make_example, sides))
    assert result.outcome is Outcome.NO_CLEAR_CHANGE
    assert words in result.reasons[0]


def test_lower_mean_ready_time_alone_is_no_clear_change() -> None:
    """With the same 0.95 quantile it is only another order of the same work."""
    result = compare(make_example(), make_example(scaled(ready_seconds_mean=0.7)))
    assert get_quantity(result, "ready_seconds_mean").trend is Trend.BETTER
    assert result.outcome is Outcome.NO_CLEAR_CHANGE


@pytest.mark.parametrize(("mean", "p95"), [(1.0, 1.0), (1.07, 0.97), (2.0, 1.0), (0.5, 2.0)])
def test_shorter_queue_is_no_gain_unless_clusters_are_ready_sooner(mean, p95):
    before, after = (
        make_example(),
        make_example({**LESS_WAIT, **scaled(ready_seconds_mean=mean, ready_seconds_p95=p95)}),
    )
    assert compare(before, after).outcome is Outcome.NO_CLEAR_CHANGE
    assert compare(after, before).outcome is Outcome.NO_CLEAR_CHANGE


@pytest.mark.parametrize(("is_stuck", "outcome"), [(True, Outcome.NO_CLEAR_CHANGE), (False, Outcome.BETTER)])
def test_sooner_starts_are_no_gain_if_more_clusters_are_stuck(is_stuck, outcome):
    group = UnreadyGroup(phase=StartPhase.SCHEDULING, count=40, names=("team/a",), seconds=300.0, is_stuck=is_stuck)
    after = make_example({**LESS_WAIT, **SOONER}, unready=UnreadyClusters(total=100, groups=(group,)))
    assert compare(make_example(), after).outcome is outcome


def test_worsened_side_figures_are_listed_as_costs() -> None:
    result = compare(
        make_example(),
        make_example(
            {
                **LESS_WAIT,
                **SOONER,
                **scaled(write_api_seconds_mean=5, work_seconds_mean=3),
                "client.limiter_wait_seconds_mean": 0.2,
            }
        ),
    )
    assert result.outcome is Outcome.BETTER
    assert [text.partition(" rose")[0] for text in result.costs] == [
        Mentions("work time"),
        Mentions("API server time"),
        Mentions("limiter wait"),
    ]


# --- load


def test_quantities_are_normalised_by_load() -> None:
    larger = {"demand.clusters_created": 133.0, "demand.pods_created": 800.0}
    longer = scaled(waiting_key_seconds=1.78, busy_worker_seconds=1.33, ready_seconds_mean=1.33, ready_seconds_p95=1.33)
    assert compare(make_example(), make_example({**larger, **longer})).outcome is Outcome.NO_CLEAR_CHANGE
    equal = compare(make_example(), make_example(larger))
    assert equal.outcome is Outcome.BETTER
    ready = get_quantity(equal, "ready_seconds_mean")
    assert (ready.ratio, ready.normalised_ratio) == pytest.approx((1.0, 0.75))
    assert ready.normalised_by == "load of the clusters"
    assert any("at equal load" in text for text in equal.reasons)


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"demand.clusters_created": 200.0, "demand.pods_created": 1200.0}, "clusters created 100 -> 200"),
        ({"demand.pods_created": 1200.0}, "Pods per cluster created 6 -> 12"),
        ({"demand.pods_created": 0.0}, "Pods created 600 -> 0"),
    ],
)
def test_loads_that_differ_too_much_are_not_comparable(change: dict[str, float | None], words: str) -> None:
    result = compare(make_example(), make_example(change))
    assert result.outcome is Outcome.NOT_COMPARABLE
    assert "factor of 1.5" in result.reasons[0]
    assert words in result.reasons[0]
    assert get_quantity(result, "ready_seconds_mean").trend is Trend.UNKNOWN
    assert get_quantity(result, "write_api_seconds_mean").trend is Trend.SAME


def test_a_quiet_episode_is_named_where_loads_differ() -> None:
    result = compare(
        make_example(),
        make_example({"demand.clusters_created": 0.0, "demand.pods_created": 0.0}, kind=EpisodeKind.QUIET),
    )
    assert result.reasons[0] == Mentions("after ... quiet period")


def test_few_objects_fall_back_to_reconciles_as_load() -> None:
    few = {"demand.clusters_created": 1.0, "demand.pods_created": 2.0}
    result = compare(make_example(few), make_example({**few, "demand.pods_created": 4.0}))
    assert result.outcome is not Outcome.NOT_COMPARABLE
    assert [compared.name for compared in result.load if compared.alike is not None] == ["reconciles"]
    assert get_quantity(result, "wait_seconds_per_reconcile").before == 8.0


def test_without_objects_reconciles_stand_for_the_load() -> None:
    lean: dict[str, float | None] = dict.fromkeys(DEMAND)
    twice_as_many = scaled(reconciles=2.0, waiting_key_seconds=4.0, busy_worker_seconds=4.0)
    result = compare(make_example(lean), make_example({**lean, **twice_as_many}))
    assert get_quantity(result, "wait_seconds_per_reconcile").normalised_ratio == 1.0
    assert result.outcome is Outcome.NO_CLEAR_CHANGE
    assert any("compared by their reconciles" in note for note in result.notes)
    much_less = scaled(reconciles=2.0, waiting_key_seconds=0.2, busy_worker_seconds=0.2)
    assert compare(make_example(lean), make_example({**lean, **much_less})).outcome is Outcome.BETTER


def test_five_times_the_reconciles_without_objects_is_not_comparable() -> None:
    lean: dict[str, float | None] = dict.fromkeys(DEMAND)
    result = compare(make_example(lean), make_example({**lean, **scaled(reconciles=5.0)}))
    assert result.outcome is Outcome.NOT_COMPARABLE
    assert "factor of 4: reconciles 300 -> 1,500" in result.reasons[0]
    assert compare(make_example(), make_example(scaled(reconciles=5.0))).outcome is not Outcome.NOT_COMPARABLE


def test_clusters_stand_for_the_load_without_pod_counts() -> None:
    lean: dict[str, float | None] = {"demand.pods_created": None}
    result = compare(
        make_example(lean), make_example({**lean, "demand.clusters_created": 120.0, **scaled(ready_seconds_p95=1.2)})
    )
    assert get_quantity(result, "ready_seconds_p95").normalised_ratio == pytest.approx(1.0)
    assert get_quantity(result, "wait_seconds_per_reconcile").normalised_ratio == pytest.approx(1 / 1.2)


def test_paced_loads_are_compared_by_their_rate() -> None:
    longer = scaled(
        clusters_created=2.0, pods_created=2.0, reconciles=2.0, waiting_key_seconds=2.0, busy_worker_seconds=2.0
    )
    result = compare(make_example(PACED), make_example({**longer, **PACED}, seconds=60.0))
    assert result.outcome is Outcome.NO_CLEAR_CHANGE
    assert (result.load[0].title, result.load[0].ratio) == ("clusters created per second", 1.0)
    assert compare(make_example(PACED), make_example({**longer, **PACED})).outcome is Outcome.NOT_COMPARABLE


def test_paced_ready_times_are_normalised_by_pods_per_cluster() -> None:
    larger = {**PACED, "demand.pods_created": 800.0, **scaled(ready_seconds_mean=1.33, ready_seconds_p95=1.33)}
    result = compare(make_example(PACED), make_example(larger))
    assert get_quantity(result, "ready_seconds_mean").normalised_ratio == pytest.approx(1.0, abs=0.01)
    assert get_quantity(result, "ready_seconds_per_pod").trend is Trend.SAME
    assert get_quantity(result, "pods_created_per_second").normalised_ratio == pytest.approx(0.75)


# --- what cannot be compared


def test_a_refusal_is_not_comparable() -> None:
    result = compare(make_example(code=FindingCode.NOT_LEADER, refuses=True), make_example())
    assert result.outcome is Outcome.NOT_COMPARABLE
    assert result.reasons == (Mentions("before ... no diagnosis ... not-leader"),)
    assert {compared.trend for compared in result.quantities} == {Trend.UNKNOWN}
    assert result.costs == ()


def test_errors_that_dominate_one_side_are_not_comparable() -> None:
    """Keys in backoff do not wait for a worker."""
    result = compare(make_example(), make_example(scaled(write_api_seconds_mean=4.0), code=FindingCode.ERROR_RETRIES))
    assert result.reasons == (Mentions("error-retries ... only after"),)
    assert Mentions("still be compared ... API server time ... 30 ms ... 120 ms (x 4)") in result.notes


def test_hot_key_on_both_sides_or_as_info_is_comparable() -> None:
    hot = FindingCode.HOT_KEY
    assert compare(make_example(code=hot), make_example(code=hot)).outcome is Outcome.NO_CLEAR_CHANGE
    assert compare(make_example(), make_example(code=hot, severity=Severity.INFO)).outcome is Outcome.NO_CLEAR_CHANGE


def test_startup_is_not_comparable_with_load() -> None:
    start = make_example(code=FindingCode.RESYNC_LOAD, severity=Severity.INFO, kind=EpisodeKind.STARTUP)
    assert compare(start, make_example()).outcome is Outcome.NOT_COMPARABLE


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({"version": "1.6.1"}, {"version": "1.7.0"}),
        (
            {"figures": {f"{CONTROLLER}depth_by_priority.none.mean": 1.0}, "version": None},
            {"figures": {f"{CONTROLLER}depth_by_priority.0.mean": 1.0}, "version": None},
        ),
    ],
    ids=["by version", "by what it exposes"],
)
def test_different_queue_kinds_compare_only_ready_times(before: dict[str, Any], after: dict[str, Any]) -> None:
    result = compare(
        make_example(**before), make_example(**{**after, "figures": {**after.get("figures", {}), **SOONER}})
    )
    assert result.outcome is Outcome.NOT_COMPARABLE
    assert result.reasons[0] == Mentions("queues ... (classic, priority)")
    assert get_quantity(result, "wait_seconds_per_pod").trend is Trend.UNKNOWN
    assert get_quantity(result, "ready_seconds_p95").trend is Trend.BETTER


def test_unknown_queue_kind_stays_comparable() -> None:
    assert compare(make_example(version=None), make_example(version="9.9")).outcome is Outcome.NO_CLEAR_CHANGE


def test_an_unknown_load_is_not_comparable() -> None:
    lean = {**dict.fromkeys(DEMAND), f"{CONTROLLER}reconciles": None, f"{CONTROLLER}reconciles_per_second": None}
    result = compare(make_example(lean), make_example(lean))
    assert result.reasons == (Mentions("load ... not known"),)


def test_reconcile_count_falls_back_to_the_rate() -> None:
    lean: dict[str, float | None] = {f"{CONTROLLER}reconciles": None}
    assert compare(make_example(lean), make_example(lean)).load[-1].before == 300.0


def test_without_wait_and_ready_time_there_is_no_verdict() -> None:
    lean = {
        name: None for name in BURST if "wait" in name or "ready" in name or name == f"{CONTROLLER}waiting_key_seconds"
    }
    result = compare(make_example(lean), make_example(lean))
    assert result.outcome is Outcome.NOT_COMPARABLE
    assert result.reasons == (Mentions("neither queue wait ... ready time"),)
    assert Mentions("still be compared ... the same") in result.notes


def test_an_empty_report_is_not_comparable() -> None:
    bare = make_example(NOTHING_KNOWN, episodes=())
    result = compare(bare, bare)
    assert result.outcome is Outcome.NOT_COMPARABLE
    assert {compared.trend for compared in result.quantities} == {Trend.UNKNOWN}
    assert (result.before.episode_seconds, result.before.episode) == (0.0, EpisodeKind.QUIET)
