import pytest

from advisor.advice.bounds import raise_to
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.load import make_load
from advisor.model.advice import Prediction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from tests.diagnosis.advising import make_inputs
from tests.diagnosis.builders import (
    a_finding,
    case,
    client,
    controller,
    loaded_client,
    make_diagnosis,
    process,
    saturated,
    settings,
)

SATURATED = a_finding(FindingCode.WORKERS_SATURATED, Severity.CRITICAL)


def predict_by_quantity(*parts: object, **values: float) -> dict[str, Prediction]:
    """Return predictions by quantity; each interval must contain ``now`` and ``then``."""
    load = make_load(make_diagnosis(SATURATED, of=case(*parts)), Policy())
    inputs = make_inputs([load])
    predictions = LoadModel(load, inputs).predict(inputs.current, raise_to(inputs.current, values)).predictions
    for prediction in predictions:
        assert prediction.low <= prediction.then <= prediction.high
        assert prediction.low <= prediction.now <= prediction.high
        assert prediction.method
        assert prediction.unit
    return {entry.quantity: entry for entry in predictions}


def test_no_change_gives_no_prediction() -> None:
    assert predict_by_quantity(saturated(), loaded_client()) == {}


def test_more_workers_shorten_waits_and_raise_the_load() -> None:
    predictions = predict_by_quantity(
        saturated(), loaded_client(), settings(concurrency=1.0, qps=-1.0), process(cpu_cores=0.02), concurrency=4.0
    )
    wait = predictions["queue_wait_seconds_mean"]
    assert (wait.now, wait.then, wait.low, wait.high, wait.unit) == (6.0, 1.5, 1.5, 6.0, "seconds")
    assert predictions["oldest_wait_seconds"].then == pytest.approx(15.0 / 4.0)
    requests = predictions["api_requests_per_second"]
    assert (requests.now, requests.then, requests.low, requests.high) == (36.0, 144.0, 36.0, 144.0)
    assert predictions["cpu_cores"].then == pytest.approx(0.08)


def test_unknown_figures_are_not_predicted() -> None:
    quiet = controller(queue_wait_seconds_mean=None, oldest_wait_seconds_peak=None, depth_mean=0.0)
    parts = (quiet, client(requests_per_second=None), process(cpu_cores=None))
    assert predict_by_quantity(*parts, concurrency=4.0) == {}
    unmeasured = saturated(queue_wait_seconds_mean=None, oldest_wait_seconds_peak=None)
    assert set(predict_by_quantity(unmeasured, loaded_client(), concurrency=4.0)) == {
        "api_requests_per_second",
        "cpu_cores",
    }


THROTTLED = (
    saturated(workers=16.0),
    loaded_client(limiter_wait_seconds_mean=0.7, write_api_seconds_mean=0.02),
    settings(concurrency=16.0, qps=20.0),
)


@pytest.mark.parametrize(("qps", "then"), [(100.0, 0.14), (400.0, 0.02), (1000.0, 0.0), (22.0, 0.7)])
def test_more_qps_shortens_the_limiter_wait(qps: float, then: float) -> None:
    """The wait is max(0, workers / QPS - request time), and never more than now."""
    made = predict_by_quantity(*THROTTLED, qps=qps)["limiter_wait_seconds_mean"]
    assert made.then == pytest.approx(then)
    assert (made.low, made.high) == (0.0, 0.7)


def test_limiter_wait_uses_the_advised_workers() -> None:
    predictions = predict_by_quantity(*THROTTLED, qps=100.0, concurrency=32.0)
    assert predictions["limiter_wait_seconds_mean"].then == pytest.approx(0.30)


def test_unknown_limiter_figures_predict_nothing() -> None:
    busy, requests, known = THROTTLED
    unmeasured = loaded_client(limiter_wait_seconds_mean=None)
    assert "limiter_wait_seconds_mean" not in predict_by_quantity(busy, unmeasured, known, qps=100.0)
    untimed = loaded_client(limiter_wait_seconds_mean=0.7, write_api_seconds_mean=None)
    assert "limiter_wait_seconds_mean" not in predict_by_quantity(busy, untimed, known, qps=100.0)
    uncounted = settings(concurrency=None, qps=20.0)
    assert predict_by_quantity(saturated(max_concurrent_reconciles=None), requests, uncounted, qps=100.0) == {}
