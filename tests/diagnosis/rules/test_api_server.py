"""The limits and exceptions by which the API server counts as slow, congested, or merely far away."""

import pytest

from advisor.diagnosis.causes import api_server
from advisor.model.signals import Webhook
from tests.diagnosis.rules.tables import server, sparse_case, table

TIMED = {"write_api_seconds_mean": 0.5}
SHEDDING = {"too_many_requests_ratio": 0.5}
CPU_BOUND = {"cpu_throttled_ratio": 0.9}
LIMITER_BOUND = {"limiter_wait_seconds_mean": 2.0}
UNTIMED = {"inferred_write_seconds_mean": 0.5}
SINGLE_WORKER = {"max_concurrent_reconciles": 1.0, "backlog_peak": 1.0}
HELD = {
    "max_concurrent_reconciles": 4.0,
    "busy_workers_mean": 4.0,
    "backlog_peak": 9.0,
    "longest_running_seconds": 90.0,
    "post_requests_per_second": 8.0,
    "request_seconds_mean": 0.5,
}
WEBHOOK, LEVEL = "the admission webhook hook", "the priority level low"


def parts(webhook=(None, None), level=(None, None), **figures):
    """Build a server with the seconds and the share of one webhook, and of one priority level."""
    return server(
        slowest_webhook="hook",
        webhook_seconds_mean=webhook[0],
        webhook_share=webhook[1],
        priority_level="low",
        fairness_wait_seconds_mean=level[0],
        fairness_share=level[1],
        **figures,
    )


def find_webhooks(kinds, seconds=0.1, share=0.5):
    """Return the slow part of a server that has one webhook for each value of ``is_mutating`` in ``kinds``."""
    webhooks = tuple(Webhook(name=f"hook{n}", is_mutating=kind, seconds_mean=seconds) for n, kind in enumerate(kinds))
    return api_server.find_slow_part(sparse_case(**TIMED, api_server=server(webhooks=webhooks, webhook_share=share)))


@table(
    "figures, expected",
    {
        "webhook at both limits": (parts(webhook=(0.03, 0.4)), (WEBHOOK, 0.4, 0.03, True)),
        "webhook too quick": (parts(webhook=(0.029, 0.9)), None),
        "webhook with a small share": (parts(webhook=(0.3, 0.39)), None),
        "webhook with an unknown share": (parts(webhook=(0.3, None)), None),
        "level at both limits": (parts(level=(0.03, 0.4)), (LEVEL, 0.4, 0.03, False)),
        "level too quick": (parts(level=(0.029, 0.9)), None),
        "level with an unknown share": (parts(level=(0.3, None)), None),
        "larger share wins": (parts(webhook=(0.3, 0.45), level=(0.1, 0.5)), (LEVEL, 0.5, 0.1, False)),
        "server not read": (None, None),
    },
)
def test_slow_part_needs_30_ms_and_two_fifths_of_the_time(figures, expected):
    part = api_server.find_slow_part(sparse_case(**TIMED, api_server=figures))
    assert (part and (part.subject, part.share, part.seconds, part.is_webhook)) == expected


@table("in_flight, is_found", {"half": (5.0, True), "fewer": (4.9, False)})
def test_slow_part_of_untimed_writes_needs_a_server_that_holds_half_of_the_workers(in_flight, is_found):
    case = sparse_case(busy_worker_seconds=1000.0, api_server=parts(webhook=(0.3, 0.9), writes_in_flight=in_flight))
    assert (api_server.find_slow_part(case) is not None) is is_found


@table(
    "count, seconds, share, expected",
    {
        "two at the limit": (2, 0.015, 0.5, (0.03, True)),
        "two below the limit": (2, 0.014, 0.5, None),
        "three": (3, 0.25, 0.5, (0.75, True)),
        "unknown share": (2, 0.25, None, None),
        "one is judged by the figure of the slowest": (1, 0.25, 0.5, None),
    },
)
def test_several_webhooks_count_with_the_sum_of_their_times(count, seconds, share, expected):
    part = find_webhooks([None] * count, seconds, share)
    assert (part and (part.seconds, part.is_webhook)) == expected


@table(
    "kinds, has_mutating, has_validating",
    {
        "two mutating": ((True, True), True, False),
        "two validating": ((False, False), False, True),
        "one of each": ((True, False), False, False),
        "unknown kinds": ((None, None), False, False),
    },
)
def test_order_of_webhooks_is_explained_from_two_of_a_kind(kinds, has_mutating, has_validating):
    sentence = find_webhooks(kinds).sentence
    assert ("Mutating" in sentence, "Validating" in sentence) == (has_mutating, has_validating)


def test_six_of_seven_webhooks_are_named():
    assert find_webhooks([None] * 7).subject.count("hook5") == 1
    assert "hook6" not in find_webhooks([None] * 7).subject


@table(
    "figures, write_seconds, suspects",
    {
        "server not read": (None, 0.5, None),
        "no part measured": (parts(), 0.5, None),
        "webhook at the limit": (parts(webhook=(0.2, 0.01)), 0.5, {WEBHOOK}),
        "webhook below the limit": (parts(webhook=(0.19, 0.9)), 0.5, set()),
        "only the level measured": (parts(level=(0.3, None)), 0.5, {LEVEL}),
        "unknown write": (parts(webhook=(0.03, None), level=(0.029, None)), None, {WEBHOOK}),
    },
)
def test_part_stays_suspect_from_two_fifths_of_a_write(figures, write_seconds, suspects):
    assert (
        api_server.list_suspect_parts(sparse_case(api_server=figures, write_api_seconds_mean=write_seconds)) == suspects
    )


@table(
    "figures, expected",
    {
        "shedding beats the cpu limit": (SHEDDING | CPU_BOUND, True),
        "cpu limit": (TIMED | CPU_BOUND, False),
        "unmeasured limiter": (TIMED | LIMITER_BOUND, False),
        "measured limiter": (TIMED | {"limiter_share": 0.4}, True),
        "hidden cause": (UNTIMED, None),
        "nothing known": ({}, None),
        "only slow requests known": ({"api_seconds_mean": 0.5}, True),
        "only quick requests known": ({"api_seconds_mean": 0.01}, False),
        "at both limits": ({"write_api_seconds_mean": 0.1, "api_share": 0.5}, True),
        "quick writes": ({"write_api_seconds_mean": 0.099, "api_share": 0.9}, False),
        "small share": (TIMED | {"api_share": 0.49}, False),
        "unmeasured share": (TIMED, True),
        "external calls take the time": (
            TIMED | {"name": "rayjob", "reconciles_per_second": 1.0, "timeouts_per_second": 1.0},
            False,
        ),
    },
)
def test_server_is_slow_by_the_first_rule_that_applies(figures, expected):
    assert api_server.is_api_slow(sparse_case(**figures)) is expected


@table(
    "figures, expected",
    {
        "nothing else known": ({}, True),
        "timed writes": (TIMED, False),
        "slow at the server": ({"api_server": server(write_seconds_mean=0.1, writes_in_flight=9.0)}, False),
        "quicker at the server": ({"api_server": server(write_seconds_mean=0.09, writes_in_flight=9.0)}, True),
        "cpu limit": (CPU_BOUND, False),
        "limiter proven": (LIMITER_BOUND, False),
        "limiter excluded": ({"limited_share": 0.0}, False),
    },
)
def test_cause_of_slow_untimed_writes_is_hidden_unless_a_figure_decides(figures, expected):
    assert api_server.cause_hidden(sparse_case(**UNTIMED, **figures)) is expected


@table(
    "figures, share",
    {
        "measured share": ({"write_api_seconds_mean": 0.12, "api_share": 0.8}, 0.6),
        "all but computing": ({"write_api_seconds_mean": 0.12, "cpu_share": 0.6}, 0.3),
        "no share known": ({"inferred_write_seconds_mean": 0.12}, 0.75),
        "quick writes": ({"write_api_seconds_mean": 0.02}, 0.0),
        "unknown writes": ({"api_share": 0.8}, 0.0),
    },
)
def test_excess_share_is_what_writes_of_30_ms_would_save(figures, share):
    assert api_server.excess_share(sparse_case(**figures)) == pytest.approx(share)


@table(
    "ratio, per_second, expected",
    {
        "at both limits": (0.05, 1.0, True),
        "small share": (0.049, 100.0, False),
        "four answers": (0.2, 0.2, False),
        "six answers": (0.2, 0.3, True),
        "unknown rate": (0.05, None, True),
        "unknown share": (None, 100.0, False),
    },
)
def test_server_sheds_load_from_a_twentieth_and_five_answers(ratio, per_second, expected):
    case = sparse_case(too_many_requests_ratio=ratio, requests_per_second=per_second)
    assert api_server.server_sheds_load(case) is expected


@table(
    "figures, expected",
    {
        "one worker": ({}, True),
        "two workers": ({"max_concurrent_reconciles": 2.0}, False),
        "unknown workers": ({"max_concurrent_reconciles": None}, True),
        "no waiting key": ({"backlog_peak": 0.9}, False),
        "shedding": (SHEDDING, False),
    },
)
def test_worker_is_single_if_keys_wait_for_at_most_one(figures, expected):
    assert api_server.has_single_worker(sparse_case(**(SINGLE_WORKER | figures))) is expected


@table(
    "figures, expected",
    {
        "fairness queue": (CPU_BOUND | {"api_server": parts(level=(0.03, None))}, True),
        "short fairness queue": ({"api_server": parts(level=(0.029, None))}, None),
        "cpu limit": (CPU_BOUND | {"queueing_seconds_mean": 1.0}, None),
        "limiter": (LIMITER_BOUND | {"queueing_seconds_mean": 1.0}, None),
        "sampled single worker": (SINGLE_WORKER, False),
        "stated single worker": (SINGLE_WORKER | {"scrapes": None}, None),
        "half of a write": (TIMED | {"queueing_seconds_mean": 0.25}, True),
        "less than half of a write": (TIMED | {"queueing_seconds_mean": 0.24}, False),
        "30 ms": ({"queueing_seconds_mean": 0.03}, True),
        "less than 30 ms": ({"queueing_seconds_mean": 0.029}, False),
        "quick updates": (TIMED | {"update_seconds_median": 0.24}, False),
        "slow updates": (TIMED | {"update_seconds_median": 0.25}, None),
    },
)
def test_server_is_congested_by_the_first_rule_that_applies(figures, expected):
    assert api_server.is_congested(sparse_case(**figures)) is expected


@table(
    "figures, expected",
    {
        "no queue": ({"queueing_seconds_mean": 0.0}, True),
        "shedding": (SHEDDING | {"queueing_seconds_mean": 0.0}, False),
        "queue with two workers": (TIMED | {"queueing_seconds_mean": 0.4, "concurrency": 2.0}, False),
        "stated single worker": (SINGLE_WORKER | {"scrapes": None}, True),
        "two workers": (TIMED | {"concurrency": 2.0}, True),
        "one worker without a backlog": (TIMED | {"concurrency": 1.0}, False),
        "three workers": (TIMED | {"concurrency": 3.0}, False),
        "two workers in facts": (TIMED | {"concurrency": 2.0, "scrapes": None}, False),
        "two workers with untimed writes": ({"concurrency": 2.0}, False),
    },
)
def test_slow_answers_are_latency_without_a_queue_or_with_few_workers(figures, expected):
    assert api_server.is_latency(sparse_case(**figures)) is expected


@table(
    "figures, expected",
    {
        "latency": ({"queueing_seconds_mean": 0.0}, True),
        "queue": ({"queueing_seconds_mean": 0.4}, False),
        "held workers and a queue": (HELD | {"queueing_seconds_mean": 0.4}, True),
        "held workers and shedding": (HELD | SHEDDING, False),
    },
)
def test_workers_overlap_with_latency_or_with_held_workers(figures, expected):
    assert api_server.can_workers_overlap(sparse_case(**figures)) is expected
