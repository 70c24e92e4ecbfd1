import pytest

from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    budget,
    case,
    client,
    controller,
    estimated,
    external,
    must_find,
    saturated,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    facts,
    list_refutations,
    table,
    weigh,
)

CODE = FindingCode.EXTERNAL_CALL_SLOW
SHARE = budget(external=estimated("time_share", 0.8, low=0.7, high=0.9), api_server=0.1)


@table(
    "episode, seconds",
    known_share=(case(saturated("rayjob"), SHARE), 0.8 * 2100),
    timeouts=(case(saturated("rayjob"), SHARE, external(timeouts_per_second=3.0)), 2100),
    unknown_share=(
        case(
            saturated("rayjob"), controller(busy_workers_mean=1.0), budget(), client(inferred_write_seconds_mean=0.01)
        ),
        0.5 * 2200,
    ),
)
def test_lost_time_is_the_share_of_the_calls(episode, seconds):
    assert must_find(CODE, episode).lost_seconds == pytest.approx(seconds)


@table("figures, refuted", known_share=(SHARE, False), unknown_share=(budget(api_server=0.1), None))
def test_api_server_check_needs_the_share_of_the_calls(figures, refuted):
    assert list_refutations(CODE, case(saturated("rayjob"), figures)) == [refuted]


def test_busiest_caller_is_the_subject_and_dashboards_are_named_for_kuberay():
    finding = must_find(CODE, case(controller("rayservice"), saturated("rayjob"), SHARE))
    assert finding.subject == "rayjob"
    assert "dashboards" in finding.summary
    assert "dashboards" in finding.next_steps[0]


@table(
    "episode, weight",
    proven=(case(saturated("rayjob"), budget()), None),
    share_known=(case(controller("rayjob"), budget(external=0.1)), None),
    no_caller=(facts(unknown_controller()), None),
    no_sign=(facts(unknown_controller("rayjob", work_seconds_mean=9.9)), REMOTE),
    stated_calls=(facts(unknown_controller("rayjob"), external(call_seconds_mean=0.01)), LIKELY),
    long_mean=(facts(unknown_controller("rayjob", work_seconds_mean=10.0)), EVEN),
    long_quantile=(facts(unknown_controller("rayjob", reconcile_seconds_p99=10.0)), EVEN),
    long_running=(facts(unknown_controller("rayjob", longest_running_seconds=10.0)), EVEN),
)
def test_weight_follows_the_signs_of_calls(episode, weight):
    assert weigh(CODE, episode) == weight
