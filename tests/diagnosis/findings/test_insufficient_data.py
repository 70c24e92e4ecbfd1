import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    adjusted,
    assert_evident,
    case,
    codes,
    controller,
    diagnosed,
    examine,
    loaded_client,
    must_find,
    process,
    saturated,
    settings,
    unknown_client,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.INSUFFICIENT_DATA


@pytest.mark.parametrize(("scrapes", "holds"), [(3, True), (4, False)])
def test_too_few_scrapes_are_insufficient(scrapes: int, holds: bool) -> None:
    assert (examine(CODE, case(scrapes=scrapes)) is not None) == holds
    assert examine(CODE, case(scrapes=scrapes, thresholds=adjusted(fewest_scrapes=5))) is not None


def test_finding_is_no_warning_and_has_next_steps() -> None:
    finding = must_find(CODE, case(scrapes=2))
    assert (finding.severity, finding.confidence) == (Severity.INFO, Confidence.HIGH)
    assert finding.evidence[0].text == Mentions("2 scrapes ... at least 4")
    assert len(finding.next_steps) == 2


@pytest.mark.parametrize(("leader", "holds"), [(0.0, False), (1.0, True), (None, True)])
def test_no_controller_is_insufficient_unless_standby(leader: float | None, holds: bool) -> None:
    finding = examine(CODE, case(NO_CONTROLLERS, process(leader=leader)))
    assert (finding is not None) == holds
    if finding is not None:
        assert "no controller" in finding.evidence[0].text


def test_ambiguous_causes_are_listed_with_the_deciding_figure() -> None:
    controller_signals = unknown_controller(max_concurrent_reconciles=4.0, utilisation=1.0, backlog_mean=36.0)
    diagnosis = diagnosed(controller_signals, unknown_client(), process(cpu_cores=None), settings(qps=20.0, burst=20.0))
    assert diagnosis.refuses
    assert_evident(diagnosis.primary)
    assert {candidate.code for candidate in diagnosis.candidates[:2]} == {
        FindingCode.WORKERS_SATURATED,
        FindingCode.CLIENT_THROTTLED,
    }
    question = diagnosis.questions[0]
    assert question.figure == "client.limiter_wait_seconds_mean"
    assert {FindingCode.WORKERS_SATURATED, FindingCode.CLIENT_THROTTLED} <= set(question.tells_apart)
    assert any(question.how in step for step in diagnosis.primary.next_steps)


def test_oom_kills_take_precedence_over_missing_controllers() -> None:
    killed = diagnosed(NO_CONTROLLERS, process(oom_kills=3.0))
    assert (codes(killed), killed.refuses) == (["memory-limited"], False)
    few = diagnosed(NO_CONTROLLERS, process(oom_kills=3.0), scrapes=2)
    assert (codes(few), few.refuses) == (["insufficient-data"], True)


def test_stated_figures_need_no_scrapes() -> None:
    assert examine(CODE, case(scrapes=None)) is None


def test_a_drained_queue_after_the_fact_is_not_healthy() -> None:
    drained = controller(depth_mean=0.0, depth_end=0.0, queue_wait_seconds_mean=30.0)
    diagnosis = diagnosed(drained)
    assert codes(diagnosis) == ["insufficient-data"]
    assert diagnosis.primary.severity is Severity.CRITICAL


def test_episode_is_judged_by_its_mean_not_its_last_scrape() -> None:
    assert codes(diagnosed(saturated(depth_end=0.0), loaded_client())) == ["workers-saturated"]
