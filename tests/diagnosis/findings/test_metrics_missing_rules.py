import dataclasses

from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    classic_client,
    controller,
    examine,
    must_find,
    unknown_client,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    INFO,
    WARNING,
    table,
    unknown_wait,
)

CODE = FindingCode.METRICS_MISSING
QUEUE = ("workqueue_depth",)


@table(
    "episode, severity, refuses",
    short_wait=(case(absent=QUEUE), INFO, False),
    hidden_wait=(case(unknown_wait(reconciles=1.0), absent=QUEUE), WARNING, True),
    other_series=(case(unknown_wait(), absent=("process_cpu_seconds_total",)), WARNING, False),
    unknown_reconciles=(case(unknown_controller(), absent=QUEUE), WARNING, False),
    only_mean_wait=(case(controller(depth_mean=None), absent=QUEUE), INFO, False),
    only_total_wait=(case(controller(queue_wait_seconds_mean=None), absent=QUEUE), INFO, False),
    few_untimed_requests=(case(unknown_wait(), classic_client(requests_per_second=0.1)), INFO, False),
)
def test_advice_is_refused_only_if_a_queue_wait_is_hidden(episode, severity, refuses):
    finding = must_find(CODE, episode)
    assert (finding.severity, finding.refuses) == (severity, refuses)


@table(
    "episode",
    unknown_requests=case(unknown_client()),
    no_requests=case(classic_client(requests_per_second=0.0)),
    hidden_operator=dataclasses.replace(case(absent=QUEUE), is_operator_hidden=True),
)
def test_nothing_is_missing_without_requests_or_without_a_visible_operator(episode):
    assert examine(CODE, episode) is None


@table("episode, is_core", core_series=(case(absent=QUEUE), True), request_times=(case(classic_client()), False))
def test_only_missing_core_series_need_action(episode, is_core):
    finding = must_find(CODE, episode)
    assert ("Core" in finding.summary, bool(finding.next_steps)) == (is_core, is_core)
