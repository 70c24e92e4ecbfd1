import pytest

from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT
from advisor.model.finding import FindingCode
from advisor.model.signals import Webhook
from tests.diagnosis.builders import (
    budget,
    case,
    classic_client,
    client,
    controller,
    must_find,
    process,
    saturated,
    settings,
    unknown_client,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    HIGH,
    INFO,
    LOW,
    MEDIUM,
    WARNING,
    amend,
    facts,
    list_refutations,
    list_values,
    rate,
    server,
    table,
    unknown_wait,
    weigh,
)

CODE = FindingCode.API_SERVER_SLOW
SLOW = (client(write_api_seconds_mean=0.3), budget(api_server=0.8))
UNTIMED = (classic_client(inferred_write_seconds_mean=0.3), settings(qps=-1.0), budget())
SHEDDING = client(write_api_seconds_mean=0.3, too_many_requests_ratio=0.06)
BUSY = controller(busy_workers_mean=2.0)
NO_QUEUE = client(write_api_seconds_mean=0.3, queueing_seconds_mean=0.01)
WEBHOOK = server(webhook_seconds_mean=0.2, webhook_share=0.6, fairness_wait_seconds_mean=0.002)


@table(
    "episode, severity",
    idle_and_measured=(case(*SLOW), INFO),
    idle_and_inferred=(case(*UNTIMED), None),
    busy_and_inferred=(case(BUSY, *UNTIMED), INFO),
    idle_and_shedding=(case(classic_client(too_many_requests_ratio=0.06)), WARNING),
    congestion_unknown=(case(controller(utilisation=0.7), *SLOW), WARNING),
    congestion_known=(case(controller(utilisation=0.7), NO_QUEUE, *SLOW), INFO),
    wait_unknown=(case(unknown_wait(utilisation=0.7), NO_QUEUE, *SLOW), WARNING),
)
def test_severity_follows_what_is_known_about_the_load(episode, severity):
    assert rate(CODE, episode) is severity


@table(
    "episode, confidence",
    shedding=(case(SHEDDING), HIGH),
    throttling_known=(case(*SLOW, process(cpu_throttled_ratio=0.0)), HIGH),
    throttling_unknown=(case(*SLOW), MEDIUM),
    inferred=(case(BUSY, *UNTIMED), LOW),
    inferred_and_seen_at_server=(amend(case(BUSY, *UNTIMED), api_server=server(writes_in_flight=1.0)), MEDIUM),
)
def test_confidence_follows_the_source_of_the_write_time(episode, confidence):
    assert must_find(CODE, episode).confidence is confidence


def test_lost_time_is_the_excess_of_writes_in_busy_time_and_backlog():
    finding = must_find(CODE, case(saturated(workers=4.0), *SLOW))
    assert finding.lost_seconds == pytest.approx(0.8 * (0.27 / 0.3) * (400 + 2000))


@table("cores, refuted", little_cpu=(0.01, False), unknown_cpu=(None, None))
def test_cpu_check_is_answered_only_if_the_limit_is_excluded(cores, refuted):
    assert list_refutations(CODE, case(*SLOW, process(cpu_cores=cores)))[1] is refuted


@table(
    "given, fact, sentence_count",
    shedding=({"too_many_requests_ratio": 0.06}, "429", 1),
    nothing_known=({}, "write", 1),
    congested=({"queueing_seconds_mean": 0.2}, "requests queue", 2),
    not_congested=({"queueing_seconds_mean": 0.01}, "not grow", 2),
    quick_updates=({"update_seconds_median": 0.02}, "20 ms", 2),
)
def test_summary_says_whether_requests_queue(given, fact, sentence_count):
    summary = must_find(CODE, case(client(write_api_seconds_mean=0.3, **given), *SLOW)).summary
    assert fact in summary
    assert summary.count(". ") + 1 == sentence_count


@table(
    "parts, figures, fact",
    webhook=(SLOW, WEBHOOK, "policy"),
    no_part_is_slow=(SLOW, server(fairness_share=0.0), "control plane"),
    parts_not_measured=(SLOW, server(), "look for"),
    shedding=((SHEDDING,), server(fairness_share=0.0), "look for"),
)
def test_first_instruction_is_about_the_part_that_is_left(parts, figures, fact):
    assert fact in must_find(CODE, amend(case(*parts), api_server=figures)).next_steps[0]


@table(
    "one_client, figures, values",
    slow_webhook=(SLOW[0], WEBHOOK, [0.2, 0.3, 0.8, 0.0, 0.002]),
    slow_priority_level=(
        SLOW[0],
        server(fairness_wait_seconds_mean=0.2, fairness_share=0.6, webhook_seconds_mean=0.004),
        [0.2, 0.3, 0.8, 0.0, 0.004],
    ),
    two_webhooks=(
        SLOW[0],
        server(
            webhook_seconds_mean=0.2,
            webhook_share=0.9,
            webhooks=(
                Webhook(name="policy", is_mutating=True, seconds_mean=0.2),
                Webhook(name="mesh", is_mutating=True, seconds_mean=0.07),
            ),
        ),
        [0.2, 0.07, 0.3, 0.8, 0.0],
    ),
    shedding=(SHEDDING, None, [0.06, 0.3, 0.8]),
)
def test_evidence_has_each_figure_once_and_the_cause_first(one_client, figures, values):
    episode = amend(case(one_client, *SLOW), api_server=figures, client=one_client)
    assert list_values(CODE, episode) == values


def _queue(*depths):
    return facts(*(unknown_controller(f"kind{place}", depth_mean=depth) for place, depth in enumerate(depths)))


@table(
    "episode, weight",
    ruled_out=(case(), None),
    single_worker=(facts(unknown_controller(backlog_peak=5.0), unknown_client(request_seconds_mean=0.5)), REMOTE),
    slow_requests=(facts(unknown_controller(), unknown_client(request_seconds_mean=0.1)), LIKELY),
    slow_quantile=(facts(unknown_controller(), unknown_client(request_seconds_p99=1.0)), LIKELY),
    three_deep_queues=(_queue(10, 10, 10), LIKELY),
    four_deep_queues=(_queue(10, 10, 10, 10), LIKELY),
    two_deep_queues=(_queue(10, 10, 9.9), SLIGHT),
    reconciles_at_limit=(facts(unknown_controller(work_seconds_mean=0.5)), EVEN),
    slow_reconciles=(facts(unknown_controller(work_seconds_mean=2.0)), EVEN),
    quick_reconciles=(facts(unknown_controller(work_seconds_mean=0.49)), SLIGHT),
    idle=(facts(unknown_controller(work_seconds_mean=2.0, busy_workers_mean=0.1)), SLIGHT),
)
def test_weight_follows_the_signs_of_slow_requests(episode, weight):
    assert weigh(CODE, episode) == weight


def test_summary_begins_with_the_slow_webhook():
    assert "policy" in must_find(CODE, amend(case(*SLOW), api_server=WEBHOOK)).summary.partition(". ")[0]
