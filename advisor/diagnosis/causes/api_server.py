"""Whether the API server holds the operator back, and whether more workers would make that worse.

Slow answers have one of two causes. Latency stays the same under any load, as with a webhook that always takes 0.2 s.
More workers help against latency, because they wait at the same time. Congestion grows with the number of API requests
in flight, because they queue at the server. More workers only make that queue longer.

Suppose that a write takes 0.4 s on average, and API requests take 90% of the workers' busy time. If these reach
`thresholds.slow_write_seconds` and `thresholds.api_share`, `is_api_slow` is True. Suppose also that
`thresholds.queueing_share` is a half. If a request takes 0.3 s longer while many are in flight than while few are, more
than half of its time is queueing, and `is_congested` is True. If the difference is below 0.2 s, `is_latency` is True
instead, and more workers help. A difference below `thresholds.usual_write_seconds` is never congestion.

The example assumes that the server refuses no requests with 429, that API Priority and Fairness queues none, that
several workers are busy, and that neither the operator's CPU limit nor its rate limiter distorts the times. The three
functions describe those cases.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.cpu import is_cpu_bound
from advisor.diagnosis.causes.external_calls import is_external_bound
from advisor.diagnosis.causes.limiter import is_limiter_bound
from advisor.diagnosis.causes.long_reconciles import are_workers_held
from advisor.model.formatting import capitalise, format_names, format_signal, format_value
from advisor.model.signal import Unit
from advisor.model.signals import ApiServerSignals, Webhook

_FEW_WORKERS = 2.0
"""This many workers have too few API requests in flight to show a queue at the API server, or to make much of one. So
if the figures leave it open whether requests queue there, slow answers count as latency at exactly this concurrency,
provided that sampled metrics time the writes. A queue that the figures prove counts all the same."""
_MIN_PART_SHARE = 0.4
"""A webhook or a priority level is named only if it takes at least this share of the time of the operator's API
requests, and at least `thresholds.usual_write_seconds`. Several webhooks count together. The limit is below a half
because the share is an estimate. A part that an incident has named remains a suspect while it takes at least this share
of the time of a write."""
_MAX_NAMED_WEBHOOKS = 6
SHOW_WEBHOOK_RULES = (
    "kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations "
    """--output=jsonpath='{range .items[*].webhooks[*]}{.name}{" "}{.rules[*].resources}{"\\n"}{end}'"""
)


class SlowPart(NamedTuple):
    """A part of the API server in which API requests lose time: admission webhooks, or the queue of a priority level.

    Attributes:
        share: The estimated share of the time of the operator's API requests that this part takes.
        subject: The part in words, such as "the admission webhook policy.example.com".
        sentence: A sentence for the report that says how slow the part is.
        next_steps: The instructions for making the part faster.
        is_webhook: True for admission webhooks, and False for a priority level.
        seconds: The mean time that the part adds to one API request which passes through it. For several webhooks, it
            is the sum of their mean times.
    """

    share: float
    subject: str
    sentence: str
    next_steps: tuple[str, ...]
    is_webhook: bool
    seconds: float = 0.0


def find_slow_part(case: Case) -> SlowPart | None:
    """Return the admission webhooks or the priority level in which the operator's API requests spend most time.

    The part must take at least `thresholds.usual_write_seconds`, and at least `_MIN_PART_SHARE` of the time of those
    requests. Several webhooks count together as one part. Return None if no part takes that much, or if the API
    server's metrics were not read. If the operator does not time its writes, the result is also None unless the API
    server's writes can be what its workers wait for (`Case.holding_server`).

    A priority level that sheds the operator's load comes first, whatever its share. Its cost is the client's pause
    before each retry, which no series of the API server contains.
    """
    if (rejecting := _find_rejecting_level(case)) is not None:
        return rejecting
    # If the operator does not time its own writes, the shares are those of the writes of all clients. They describe the
    # operator only if those writes are what its workers wait for, which `holding_server` checks.
    has_timed_writes = case.signals.client.write_api_seconds_mean.known
    server = case.signals.api_server if has_timed_writes else case.holding_server
    if server is None:
        return None
    parts = _list_slow_parts(server, case.thresholds.usual_write_seconds)
    large_parts = [part for part in parts if part.share >= _MIN_PART_SHARE]
    return max(large_parts, default=None)  # tuples compare by their first field, the share


def list_suspect_parts(case: Case) -> frozenset[str] | None:
    """Return the names of the admission webhooks and priority levels that may be what makes API requests slow.

    A part of the API server is cleared, and left out, if it takes less than `thresholds.usual_write_seconds`, or less
    than `_MIN_PART_SHARE` of the time of a write. If the time of a write is unknown, no share is checked. An empty set
    means that all parts are cleared. None means that no part was measured, and none is cleared. Each name is a
    `SlowPart.subject`, such as "the priority level workload-low", and several webhooks are one part with one name.

    This test is weaker than that of `find_slow_part`, which estimates a part's share of the operator's own requests.
    That estimate drops when other clients call the same webhook, although the webhook is as slow as before. An incident
    that has named the webhook should go on naming it then.
    """
    server = case.signals.api_server
    if server is None or server.has_missed_operator:
        return None
    if not server.webhook_seconds_mean.known and not server.fairness_wait_seconds_mean.known:
        return None
    min_seconds = _MIN_PART_SHARE * (write_seconds(case) or 0.0)
    parts = _list_slow_parts(server, case.thresholds.usual_write_seconds)
    return frozenset(part.subject for part in parts if part.seconds >= min_seconds)


def _list_slow_parts(server: ApiServerSignals, min_seconds: float) -> Iterator[SlowPart]:
    """Yield the admission webhooks, as one part, and the priority level, each if it takes ``min_seconds`` or more."""
    if len(server.webhooks) > 1:
        if sum(webhook.seconds_mean for webhook in server.webhooks) >= min_seconds:
            yield _describe_several_webhooks(server.webhooks, server.webhook_share.or_else(0.0))
    elif server.webhook_seconds_mean.at_least(min_seconds):
        yield _describe_single_webhook(server)
    if server.fairness_wait_seconds_mean.at_least(min_seconds):
        yield _describe_priority_level(server)


def _describe_single_webhook(server: ApiServerSignals) -> SlowPart:
    share = server.webhook_share.or_else(0.0)
    subject = f"the admission webhook {server.slowest_webhook}"
    sentence = (
        f"{capitalise(subject)} takes {format_signal(server.webhook_seconds_mean)} for a call, "
        f"about {share:.0%} of the time of the operator's API requests."
    )
    instruction = f"ask the owner of {subject} to make it faster, or to exclude Ray's objects if it need not see them"
    seconds = server.webhook_seconds_mean.or_else(0.0)
    return SlowPart(share, subject, sentence, (instruction,), is_webhook=True, seconds=seconds)


def _describe_several_webhooks(webhooks: Sequence[Webhook], share: float) -> SlowPart:
    """Return one slow part for several admission webhooks whose calls all fit the times of the operator's API requests.

    The API server's metrics do not say which of the webhooks see the operator's objects. And the gain from speeding up
    one webhook depends on the others. So the text names them together, and gives ``share`` only for all of them. Only
    the first `_MAX_NAMED_WEBHOOKS` webhooks are named.
    """
    subject = f"the admission webhooks {format_names([webhook.name for webhook in webhooks], _MAX_NAMED_WEBHOOKS)}"
    timed_names = [f"{webhook.name} ({format_value(webhook.seconds_mean, Unit.SECONDS)})" for webhook in webhooks]
    sentence = (
        f"Calls to the admission webhooks {format_names(timed_names, _MAX_NAMED_WEBHOOKS)} fit about {share:.0%} of "
        "the time of the operator's API requests, but the API server's series do not say which of them see its objects."
    )
    # In data from earlier releases, `is_mutating` is None, and such a webhook is in neither list.
    mutating = [webhook for webhook in webhooks if webhook.is_mutating is True]
    validating = [webhook for webhook in webhooks if webhook.is_mutating is False]
    if len(mutating) > 1:
        sentence += " Mutating webhooks run in turn, so their times add up."
    if len(validating) > 1:
        sentence += " Validating webhooks run at the same time, so removing one leaves the time of the next."
    instructions = (
        f"find which of {subject} see Pods or Ray's objects, and ask their owners to make all of those faster",
        SHOW_WEBHOOK_RULES,
    )
    seconds = sum(webhook.seconds_mean for webhook in webhooks)
    return SlowPart(share, f"some or all of {subject}", sentence, instructions, is_webhook=True, seconds=seconds)


def _describe_priority_level(server: ApiServerSignals) -> SlowPart:
    name = server.priority_level
    share = server.fairness_share.or_else(0.0)
    sentence = (
        f"The operator's API requests wait {format_signal(server.fairness_wait_seconds_mean)} for a seat in the "
        f"priority level {name}, about {share:.0%} of their time."
    )
    instruction = _ask_for_seats(name)
    seconds = server.fairness_wait_seconds_mean.or_else(0.0)
    return SlowPart(share, f"the priority level {name}", sentence, (instruction,), is_webhook=False, seconds=seconds)


def _find_rejecting_level(case: Case) -> SlowPart | None:
    """Return the priority level that sheds the operator's load. If the rejections of several fit, all are named."""
    server = case.signals.api_server
    if server is None or not server.rejecting_levels or not server_sheds_load(case):
        return None
    name = " or ".join(server.rejecting_levels)
    subject = f"the priority level {name}"
    sentence = f"{capitalise(subject)} is full."
    return SlowPart(server.fairness_share.or_else(0.0), subject, sentence, (_ask_for_seats(name),), is_webhook=False)


def _ask_for_seats(level: str) -> str:
    return (
        f"give the API server's priority level {level} more seats (nominalConcurrencyShares), "
        "or give the operator its own level with a FlowSchema"
    )


def is_api_slow(case: Case) -> bool | None:
    """Whether the API server holds the operator back; None if the figures leave that open.

    The first of these rules that applies decides:

    1. The server sheds load with 429 (`server_sheds_load`): True.
    2. The operator's CPU limit binds, or its rate limiter binds and that wait is not measured separately: False,
       because either makes every API request look slow.
    3. Writes are slow, but the figures cannot tell the server from the rate limiter (`cause_hidden`): None.
    4. The time of a write is unknown: True if other figures show that an API request takes at least
       `thresholds.slow_write_seconds`, False if they show that it takes less, and otherwise None.
    5. Otherwise, the answer is whether a write takes `thresholds.slow_write_seconds` or more, and API requests take at
       least `thresholds.api_share` of the workers' busy time. An unmeasured share counts as enough, unless calls to
       other services are shown to take the time.
    """
    if server_sheds_load(case):
        return True

    has_unmeasured_limiter_wait = is_limiter_bound(case) and not case.signals.budget.client_limiter.known
    if is_cpu_bound(case) or has_unmeasured_limiter_wait:
        return False
    if cause_hidden(case):
        return None

    slow_seconds = case.thresholds.slow_write_seconds
    seconds = write_seconds(case)
    if seconds is None:
        # Other figures may still bound the time of an API request. If its range includes 0.1 s, the result is None.
        return case.ranges["client.api_seconds_mean"].at_least(slow_seconds)
    return seconds >= slow_seconds and _is_mostly_in_api_requests(case)


def _is_mostly_in_api_requests(case: Case) -> bool:
    """Whether API requests take at least `thresholds.api_share` of the workers' busy time.

    If that share is not measured, the answer is yes unless calls to other services are shown to take the time.
    """
    share = case.signals.budget.api_server
    if share.known:
        return share.at_least(case.thresholds.api_share)
    return not is_external_bound(case)


def cause_hidden(case: Case) -> bool:
    """Whether writes are slow, and the figures cannot tell the API server from the operator's own rate limiter.

    This happens with releases that do not time their API requests, where only the workers' busy time shows the slow
    writes, of `thresholds.slow_write_seconds` or more each. So the result is always False for an operator that times
    its writes. It is also False if the API server's own metrics or the CPU limit explain the slow writes, or if other
    figures prove or exclude the rate limiter.
    """
    if not case.has_slow_untimed_writes:
        return False
    server = case.holding_server
    is_slow_at_server = server is not None and server.write_seconds_mean.at_least(case.thresholds.slow_write_seconds)
    is_explained = is_slow_at_server or is_cpu_bound(case)
    return not is_explained and is_limiter_bound(case) is None


def write_seconds(case: Case) -> float | None:
    """Return the mean time of one of the operator's writes at the API server; None if it is unknown.

    The time that the operator measures is preferred. Without it, the time is inferred from the workers' busy time.
    """
    client = case.signals.client
    if client.write_api_seconds_mean.known:
        return client.write_api_seconds_mean.value
    return client.inferred_write_seconds_mean.value


def excess_share(case: Case) -> float:
    """Return the share of the workers' busy time that writes of `thresholds.usual_write_seconds` would save.

    If API requests take 80% of the busy time and a write takes four times as long as usual, three quarters of their
    time would be saved, so the result is 0.6. It is 0 if writes take `thresholds.usual_write_seconds` or less, or if
    their time is unknown. If the share of API requests is not measured, all busy time that is not known to be computing
    counts for them.
    """
    seconds = write_seconds(case)
    usual_seconds = case.thresholds.usual_write_seconds
    if seconds is None or seconds <= usual_seconds:
        return 0.0
    budget = case.signals.budget
    # If the share of API requests is not measured, all time that is not spent computing is counted for them.
    requests_share = budget.api_server.or_else(1.0 - budget.cpu.or_else(0.0))
    return requests_share * (1.0 - usual_seconds / seconds)


def server_sheds_load(case: Case) -> bool:
    """Whether at least `thresholds.too_many_requests_ratio` of the operator's API requests are answered with 429.

    Fewer than `thresholds.fewest_errors` such answers in the episode are noise, and give False. If the rate of requests
    is unknown, the share alone decides. False if the share is unknown.
    """
    return requests_refused(case, case.thresholds.too_many_requests_ratio)


def requests_refused(case: Case, ratio: float) -> bool:
    """Whether the API server answers at least the share ``ratio`` of the operator's API requests with 429.

    Fewer than `thresholds.fewest_errors` such answers in the episode are noise, and give False whatever their share is.
    If the rate of requests is unknown, the share alone decides. False if the share is unknown.
    """
    client = case.signals.client
    if not client.too_many_requests_ratio.at_least(ratio):
        return False
    requests_per_second = client.requests_per_second.value
    if requests_per_second is None:
        return True
    refused_count = client.too_many_requests_ratio.or_else(0.0) * requests_per_second * case.signals.window.seconds
    return round(refused_count) >= case.thresholds.fewest_errors


def has_single_worker(case: Case) -> bool:
    """Whether no controller whose keys wait for a worker is known to have more than one worker.

    A single worker sends one API request after the other. So if its answers are slow, the operator's own load is not
    the reason. An unknown number of workers counts as a single worker. False if no controller was measured to have keys
    that wait for a worker, or if the API server sheds load with 429.
    """
    worker_counts = [
        controller.max_concurrent_reconciles.or_else(0.0)
        for controller in case.signals.controllers
        if controller.backlog_peak.at_least(1.0)
    ]
    return bool(worker_counts) and max(worker_counts) <= 1.0 and not server_sheds_load(case)


def is_congested(case: Case) -> bool | None:
    """Whether API requests queue at the API server, so that more workers would make each of them slower.

    The first of these rules that applies decides:

    1. The server's metrics show a mean wait of `thresholds.usual_write_seconds` or more in the queues of API Priority
       and Fairness: True.
    2. The operator's CPU limit or its rate limiter binds, and so distorts the times: None.
    3. Sampled metrics show that a single worker does the work (`has_single_worker`): False.
    4. It is known how much longer a request takes while many are in flight: True if that is at least
       `thresholds.queueing_share` of the time of a write and at least `thresholds.usual_write_seconds`, and otherwise
       False.
    5. An update takes less than `thresholds.queueing_share` of the time of a write, or less than
       `thresholds.usual_write_seconds`: False.
    6. Otherwise the figures do not say: None.
    """
    if case.has_fairness_queue:
        return True
    # A process that its CPU limit stops reads its answers late, so they look slow. A client that its rate limiter holds
    # back has many requests in flight only while its Burst lasts. Neither allows a comparison of busy and calm times.
    if is_cpu_bound(case) or is_limiter_bound(case):
        return None
    # A worker sends one request after the other, so a single worker cannot make its own requests queue.
    if case.scrapes is not None and has_single_worker(case):
        return False

    thresholds = case.thresholds
    large_part_of_write_seconds = thresholds.queueing_share * (write_seconds(case) or 0.0)
    min_queueing_seconds = max(thresholds.usual_write_seconds, large_part_of_write_seconds)
    if case.queueing_seconds.known:
        return case.queueing_seconds.at_least(min_queueing_seconds)
    # A queue would delay every kind of write. So if updates are quick, only creations are slow, and there is no queue.
    if case.update_seconds.below(min_queueing_seconds):
        return False
    return None


def is_latency(case: Case) -> bool:
    """Whether the API server's answers would be just as slow under less load, so that more workers can help.

    False if the server sheds load with 429, or if API requests are shown to queue there. Otherwise True if they are
    shown not to queue, even if the answers are not slow at all. If the figures leave it open whether requests queue,
    the result is True only for an operator with too few workers to make such a queue: a single worker, or
    `_FEW_WORKERS` workers whose writes are timed in sampled metrics.
    """
    if server_sheds_load(case):
        return False
    has_queue_at_server = is_congested(case)
    if has_queue_at_server is not None:
        return not has_queue_at_server
    has_sampled_write_times = case.scrapes is not None and case.signals.client.write_api_seconds_mean.known
    has_few_workers = case.signals.settings.concurrency.value == _FEW_WORKERS
    return has_single_worker(case) or (has_sampled_write_times and has_few_workers)


def can_workers_overlap(case: Case) -> bool:
    """Whether more workers would shorten the waits of objects although the API server is slow.

    They would if the slow answers are latency, which does not grow with the load. They would also if a few long
    reconciles, such as large scale-ups, occupy all workers, even if requests queue at the server. With another worker,
    a small job no longer waits for a whole scale-up, but only for its own few API requests. False if the server sheds
    load with 429.
    """
    has_held_workers = any(are_workers_held(case, controller) for controller in case.served)
    return is_latency(case) or (has_held_workers and not server_sheds_load(case))
