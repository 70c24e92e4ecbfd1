from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.options import ComparisonRules
from advisor.model.report import MissingFigure, Report
from advisor.model.results.comparison import Comparison, Outcome, Quantity, Trend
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


def test_figure_missing_on_one_side_is_unknown_with_reason() -> None:
    reasons = (MissingFigure(name="demand.ready_seconds_mean", reason="no object timeline in the input"),)
    lean: dict[str, float | None] = {"demand.ready_seconds_mean": None, "client.conflict_ratio": None}
    result = compare(make_example(lean, missing=reasons), make_example())
    ready = get_quantity(result, "ready_seconds_mean")
    assert (ready.before, ready.change, ready.ratio, ready.normalised_ratio) == (None, None, None, None)
    assert (ready.beyond_noise, ready.trend) == (None, Trend.UNKNOWN)
    assert ready.missing == Mentions("before ... no object timeline")
    assert get_quantity(result, "conflict_ratio").missing == Mentions("before ... figures")


def test_object_counts_on_one_side_only_are_noted() -> None:
    result = compare(make_example(), make_example(dict.fromkeys(DEMAND)))
    assert Mentions("Pods created ... only before") in result.notes
    assert Mentions("clusters created ... only before") in result.notes


def test_a_missing_sum_falls_back_to_the_mean_wait() -> None:
    lean: dict[str, float | None] = {f"{CONTROLLER}waiting_key_seconds": None}
    sooner = scaled(ready_seconds_mean=0.3, ready_seconds_p95=0.3)
    result = compare(make_example(lean), make_example({**lean, **sooner, f"{CONTROLLER}queue_wait_seconds_mean": 2.0}))
    assert result.outcome is Outcome.BETTER
    assert result.summary == Mentions("queue wait, mean ... fell ... 9 s ... 2 s")


def test_zero_divisor_makes_the_quantity_missing() -> None:
    none = {"demand.clusters_created": 0.0}
    assert get_quantity(compare(make_example(none), make_example(none)), "ready_seconds_per_pod").missing == Mentions(
        "before ... none ... after ... none"
    )


def test_rise_from_zero_is_worse_without_a_ratio() -> None:
    none = scaled(waiting_key_seconds=0.0, busy_worker_seconds=0.0, queue_wait_seconds_mean=0.0)
    result = compare(make_example(none), make_example(scaled(ready_seconds_mean=3.0, ready_seconds_p95=3.0)))
    wait = get_quantity(result, "wait_seconds_per_pod")
    assert (wait.ratio, wait.normalised_ratio, wait.trend) == (None, None, Trend.WORSE)
    assert result.reasons[0] == Mentions("queue ... Pod ... rose ... 0 s ... 4 s")
    assert get_quantity(compare(make_example(none), make_example(none)), "wait_seconds_per_pod").trend is Trend.SAME


def test_write_time_uses_a_figure_that_both_sides_have() -> None:
    """Before 1.7 it is inferred and includes the limiter wait, so it cannot be compared with the exact one."""
    lean: dict[str, float | None] = {"client.write_api_seconds_mean": None}
    result = compare(make_example(lean), make_example())
    assert get_quantity(result, "write_seconds_mean").title == Mentions("limiter included")
    assert "write_api_seconds_mean" not in {compared.name for compared in result.quantities}


def test_throughput_falls_back_to_pods_per_episode_time() -> None:
    lean: dict[str, float | None] = {"demand.sustained_pods_per_second": None}
    throughput = get_quantity(compare(make_example(), make_example(lean)), "pods_created_per_second")
    assert (throughput.before, throughput.tolerance) == (20.0, RULES.tolerance_per_pass)


def test_waits_are_summed_over_controllers() -> None:
    jobs = {
        "controllers.rayjob.waiting_key_seconds": 4800.0,
        "controllers.rayjob.busy_worker_seconds": 10.0,
        "controllers.rayjob.queue_wait_seconds_mean": 50.0,
        "controllers.rayjob.reconciles": 10.0,
    }
    result = compare(make_example(jobs), make_example(jobs))
    assert get_quantity(result, "wait_seconds_per_pod").before == 12.0
    assert get_quantity(result, "queue_wait_seconds_mean").before == 50.0
