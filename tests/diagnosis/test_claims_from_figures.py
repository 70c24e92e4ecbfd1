"""What figures show beyond their means: a hung reconcile, the onset of failures, a stated zero and a period."""

import json

import pytest

from advisor.cli import main
from advisor.model.formatting import format_instant

START = 1_778_550_000
MINUTES = 40
ONSET_MINUTE = 20


@pytest.fixture
def analyse(tmp_path, capsys):
    def run(name, text):
        (tmp_path / name).write_text(text)
        with pytest.raises(SystemExit) as ended:
            main(["analyze", str(tmp_path / name), "--output", "json"])
        assert ended.value.code == 0
        return json.loads(capsys.readouterr().out)

    return run


def write_samples(
    controller="raycluster", *, hangs=False, conflicts_per_second=0.0, errors_per_second=0.0, until_minute=MINUTES
):
    """Return the samples of one worker with a quick reconcile every second, which gets a fault at `ONSET_MINUTE`."""
    own, queue = f'{{controller="{controller}"}}', f'{{name="{controller}"}}'
    series = {}
    for second in range(0, 60 * MINUTES, 15):
        fault_seconds = max(0, min(second, 60 * until_minute) - 60 * ONSET_MINUTE)
        hung_seconds = fault_seconds if hangs else 0
        done, depth = second - hung_seconds, min(40, hung_seconds)
        stray_count = int(second > 300)
        errors = stray_count + errors_per_second * fault_seconds
        values = {
            f"controller_runtime_active_workers{own}": min(1, hung_seconds),
            f"controller_runtime_max_concurrent_reconciles{own}": 1,
            f"controller_runtime_reconcile_errors_total{own}": errors,
            f'controller_runtime_reconcile_total{{controller="{controller}",result="error"}}': errors,
            f'controller_runtime_reconcile_total{{controller="{controller}",result="success"}}': done - errors,
            "process_cpu_seconds_total": 0.01 * second,
            'rest_client_requests_total{code="200",method="PUT"}': 0.5 * second,
            'rest_client_requests_total{code="409",method="PUT"}': stray_count + conflicts_per_second * fault_seconds,
            f"workqueue_adds_total{queue}": done + depth,
            f"workqueue_depth{queue}": depth,
            f"workqueue_longest_running_processor_seconds{queue}": hung_seconds,
            f"workqueue_unfinished_work_seconds{queue}": hung_seconds,
            f"workqueue_queue_duration_seconds_sum{queue}": 0.001 * done,
            f"workqueue_queue_duration_seconds_count{queue}": done,
            f"workqueue_work_duration_seconds_sum{queue}": 0.01 * done,
            f"workqueue_work_duration_seconds_count{queue}": done,
        }
        for name, value in values.items():
            series.setdefault(name, []).append(f"{name} {value} {START + second}\n")
    return "".join(line for lines in series.values() for line in lines) + "# EOF\n"


@pytest.mark.parametrize("controller", ["raycluster", "rayjob", "widget"])
@pytest.mark.long_except("rayjob")
def test_hung_reconcile_is_no_shortage_of_workers(analyse, controller):
    report = analyse("metrics.om", write_samples(controller, hangs=True))
    assert "hangs" in report["verdict"]
    assert {"workers-saturated", "api-server-slow"}.isdisjoint(finding["code"] for finding in report["findings"])
    assert report["advice"]["concurrency"]["direction"] != "raise"


@pytest.mark.parametrize(
    ("longest_seconds", "usual_seconds", "creations_per_second", "hangs"),
    [(900, 0.05, 0, True), (100, 0.05, 0, False), (900, 300, 0, False), (900, 0.05, 5, False)],
    ids=["hung", "too short", "as long as usual", "a scale-up"],
)
def test_long_reconcile_hangs_only_if_unusual_and_without_progress(
    analyse, longest_seconds, usual_seconds, creations_per_second, hangs
):
    controller = {"max_concurrent_reconciles": 1, "active_workers_mean": 1, "depth_mean": 40}
    controller |= {"longest_running_seconds": longest_seconds, "reconcile_seconds_mean": usual_seconds}
    client = {"requests_per_second_by_code": {"201": creations_per_second}, "request_seconds_mean": 0.19}
    report = analyse("facts.yaml", f"controllers: {{raycluster: {controller}}}\nclient: {client}\n")
    assert ("hangs" in report["findings"][0]["title"]) is hangs


@pytest.mark.parametrize(
    ("fault", "code"), [("conflicts_per_second", "write-conflicts"), ("errors_per_second", "error-retries")]
)
def test_failures_are_dated_by_their_onset_and_not_by_a_stray_one(analyse, fault, code):
    report = analyse("metrics.om", write_samples(**{fault: 0.8}))
    assert report["findings"][0]["code"] == code
    assert report["state"]["since"] == format_instant(START + 60 * ONSET_MINUTE)


@pytest.mark.parametrize(("fault", "is_over"), [("conflicts_per_second", True), ("errors_per_second", False)])
def test_conflicts_end_with_their_counter_but_other_failures_may_wait_in_back_off(analyse, fault, is_over):
    state = analyse("metrics.om", write_samples(**{fault: 1.0}, until_minute=29))["state"]
    assert state["since"] == format_instant(START + 60 * ONSET_MINUTE)
    assert state["until"] == (format_instant(START + 60 * 29) if is_over else None)


def test_stated_wait_of_zero_rules_out_the_limiter(analyse):
    facts = "controllers: {widget: {depth_mean: 50, queue_wait_seconds_mean: 20}}\n"
    unknown = analyse("facts.yaml", facts)
    stated = analyse("facts.yaml", facts + "client: {limiter_wait_seconds_mean: 0}\n")
    assert "client-throttled" in [cause["code"] for cause in unknown["candidates"]]
    assert "client-throttled" not in [cause["code"] for cause in stated["candidates"]]


@pytest.mark.parametrize(("period_seconds", "is_named"), [(50, True), (500, False)])
def test_period_is_named_if_it_causes_most_reconciles(analyse, period_seconds, is_named):
    facts = "controllers: {widget: {max_concurrent_reconciles: 1, depth_mean: 2000, reconciles_per_second: 100}}\n"
    report = analyse("facts.yaml", facts + f"demand: {{objects: {{widget: 5000}}, resync_seconds: {period_seconds}}}\n")
    assert ("longer period" in report["findings"][0]["summary"]) is is_named
