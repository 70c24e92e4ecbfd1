import pytest

from advisor.diagnosis.causes import best_workers
from advisor.diagnosis.thresholds import Thresholds
from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.inputs.facts import ScalingPoint
from tests.diagnosis.builders import (
    Given,
    adjusted,
    case,
    codes,
    controller,
    diagnosed,
    examine,
    get_check_results,
    loaded_client,
    must_find,
    points,
    saturated,
)
from tests.messages import Mentions

CODE = FindingCode.CONTENTION
FALLING = points(w4=0.3, w8=0.22)


def test_higher_throughput_with_fewer_workers_is_critical() -> None:
    finding = must_find(CODE, case(saturated(workers=8.0, scaling=FALLING), loaded_client()))
    assert (finding.severity, finding.confidence, finding.subject) == (Severity.CRITICAL, Confidence.HIGH, "raycluster")
    assert "most done with 4 " in finding.summary
    assert "8" in finding.evidence[0].text
    assert finding.lost_seconds == 2000.0 + 800.0
    assert list(get_check_results(finding).items()) == [(Mentions("throughput"), False)]


def test_contention_excludes_workers_saturated() -> None:
    assert "workers-saturated" not in codes(diagnosed(saturated(workers=8.0, scaling=FALLING), loaded_client()))


def test_contention_without_waiting_is_a_warning() -> None:
    assert must_find(CODE, case(controller(workers=8.0, scaling=FALLING))).severity is Severity.WARNING


@pytest.mark.parametrize(("rate", "holds"), [(0.269, True), (0.271, False), (0.3, False), (0.4, False)])
def test_small_throughput_loss_is_ignored(rate: float, holds: bool) -> None:
    episode = case(controller(workers=8.0, scaling=points(w4=0.3, w8=rate)))
    assert (examine(CODE, episode) is not None) == holds
    looser = adjusted(slower_with_more_ratio=0.5)
    assert examine(CODE, case(controller(workers=8.0, scaling=points(w4=0.3, w8=rate)), thresholds=looser)) is None


@pytest.mark.parametrize(
    ("workers", "scaling", "best"),
    [
        (8.0, FALLING, 4.0),
        (20.0, FALLING, 4.0),
        (7.0, FALLING, None),
        (2.0, FALLING, None),
        (16.0, points(w2=0.1, w4=0.3, w8=0.28, w16=0.2), 4.0),
        (8.0, points(w2=0.1, w4=0.3, w8=0.28, w16=0.2), None),
        (8.0, points(w2=0.3, w4=0.3, w8=0.2), 2.0),
        (8.0, points(w8=0.2), None),
        (8.0, (), None),
        (None, FALLING, None),
    ],
)
def test_best_workers_ignores_points_above_the_current_number(
    workers: float | None, scaling: tuple[ScalingPoint, ...], best: float | None
) -> None:
    controller_signals = controller(workers=workers, scaling=scaling)
    assert best_workers(controller_signals, Thresholds()) == best


def test_contended_controller_is_the_subject() -> None:
    contended: Given = {"workers": 8.0, "scaling": FALLING}
    assert must_find(CODE, case(controller(), controller("rayjob", **contended))).subject == "rayjob"


def test_no_finding_without_scaling_points_and_worker_count() -> None:
    assert examine(CODE, case(saturated(workers=8.0), loaded_client())) is None
    assert examine(CODE, case(controller(workers=None, scaling=FALLING))) is None
