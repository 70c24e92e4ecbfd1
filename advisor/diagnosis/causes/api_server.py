"""Whether the API server holds the operator back, and whether more workers would make that worse.

Slow answers are either latency, which stays the same under any load, or congestion, which grows with the requests in
flight. More workers overlap latency, and add to congestion.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.cpu import cpu_bound
from advisor.diagnosis.causes.external_calls import external_bound
from advisor.diagnosis.causes.limiter import limiter_bound
from advisor.diagnosis.causes.long_reconciles import are_workers_held
from advisor.model.formatting import capitalise, format_names, format_signal, format_value
from advisor.model.signal import Unit
from advisor.model.signals import ApiServerSignals, Webhook

_FEW_WORKERS = 2.0
_MIN_PART_SHARE = 0.4
"""Below a half, since the share is an estimate; of requests that take half of the workers' time, this is a fifth."""
_MAX_NAMED_WEBHOOKS = 6
SHOW_WEBHOOK_RULES = (
    "kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations "
    """--output=jsonpath='{range .items[*].webhooks[*]}{.name}{" "}{.rules[*].resources}{"\\n"}{end}'"""
)


class SlowPart(NamedTuple):
    """An admission webhook or a priority level; ``share`` is of the time of the operator's API requests."""

    share: float
    subject: str
    sentence: str
    next_steps: tuple[str, ...]
    is_webhook: bool
    seconds: float = 0.0  # the mean time that it adds to one API request which passes through it


def find_slow_part(case: Case) -> SlowPart | None:
    """Return the part of the API server in which the operator's requests spend much of their time, if that is shown."""
    # Without the client's own times, the shares are those of all writes, which have to be what the workers wait for.
    server = case.signals.api_server if case.signals.client.write_api_seconds_mean.known else case.holding_server
    parts = () if server is None else _list_slow_parts(server, case.thresholds.usual_write_seconds)
    return max((part for part in parts if part.share >= _MIN_PART_SHARE), default=None)


def list_suspect_parts(case: Case) -> frozenset[str] | None:
    """Return the parts of the API server that the figures do not clear; None if the figures can clear no part.

    To name a part, `find_slow_part` estimates its share of the operator's own requests. That estimate drops when other
    clients call the same webhook, although the webhook is as slow as before. So a part is cleared only by its measured
    time: it is quick, or it takes a small part of the time of a write.
    """
    server = case.signals.api_server
    if server is None or not (server.webhook_seconds_mean.known or server.fairness_wait_seconds_mean.known):
        return None
    min_seconds = _MIN_PART_SHARE * (write_seconds(case) or 0.0)
    parts = _list_slow_parts(server, case.thresholds.usual_write_seconds)
    return frozenset(part.subject for part in parts if part.seconds >= min_seconds)


def _list_slow_parts(server: ApiServerSignals, usual_seconds: float) -> Iterator[SlowPart]:
    webhook_share = server.webhook_share.or_else(0.0)
    if len(server.webhooks) > 1:
        if sum(webhook.seconds_mean for webhook in server.webhooks) >= usual_seconds:
            yield _describe_webhooks(server.webhooks, webhook_share)
    elif server.webhook_seconds_mean.at_least(usual_seconds):
        subject = f"the admission webhook {server.slowest_webhook}"
        sentence = (
            f"{capitalise(subject)} takes {format_signal(server.webhook_seconds_mean)} for a call, "
            f"about {webhook_share:.0%} of the time of the operator's API requests."
        )
        step = f"ask the owner of {subject} to make it faster, or to exclude Ray's objects if it need not see them"
        seconds = server.webhook_seconds_mean.or_else(0.0)
        yield SlowPart(webhook_share, subject, sentence, (step,), is_webhook=True, seconds=seconds)
    if server.fairness_wait_seconds_mean.at_least(usual_seconds):
        name, share = server.priority_level, server.fairness_share.or_else(0.0)
        sentence = (
            f"The operator's API requests wait {format_signal(server.fairness_wait_seconds_mean)} for a seat in the "
            f"priority level {name}, about {share:.0%} of their time."
        )
        step = (
            f"give the API server's priority level {name} more seats (nominalConcurrencyShares), "
            "or give the operator its own level with a FlowSchema"
        )
        seconds = server.fairness_wait_seconds_mean.or_else(0.0)
        yield SlowPart(share, f"the priority level {name}", sentence, (step,), is_webhook=False, seconds=seconds)


def _describe_webhooks(webhooks: Sequence[Webhook], share: float) -> SlowPart:
    """Name all that fit, and give none of them the share: what one saves depends on the others."""
    subject = f"the admission webhooks {format_names([webhook.name for webhook in webhooks], _MAX_NAMED_WEBHOOKS)}"
    timed = [f"{webhook.name} ({format_value(webhook.seconds_mean, Unit.SECONDS)})" for webhook in webhooks]
    sentence = (
        f"Calls to the admission webhooks {format_names(timed, _MAX_NAMED_WEBHOOKS)} fit about {share:.0%} of the time "
        "of the operator's API requests, but the API server's series do not say which of them see its objects."
    )
    if sum(webhook.is_mutating is True for webhook in webhooks) > 1:
        sentence += " Mutating webhooks run in turn, so their times add up."
    if sum(webhook.is_mutating is False for webhook in webhooks) > 1:
        sentence += " Validating webhooks run at the same time, so removing one leaves the time of the next."
    step = f"find which of {subject} see Pods or Ray's objects, and ask their owners to make all of those faster"
    seconds = sum(webhook.seconds_mean for webhook in webhooks)
    steps = (step, SHOW_WEBHOOK_RULES)
    return SlowPart(share, f"some or all of {subject}", sentence, steps, is_webhook=True, seconds=seconds)


def api_slow(case: Case) -> bool | None:
    """Whether slow or refused writes take most of the busy worker time."""
    if server_sheds_load(case):
        return True

    # A stopped process, and a wait in the limiter that is not measured apart, make every request look slow.
    has_unmeasured_limiter_wait = limiter_bound(case) and not case.signals.budget.client_limiter.known
    if cpu_bound(case) or has_unmeasured_limiter_wait:
        return False
    if cause_hidden(case):
        return None

    slow_seconds = case.thresholds.slow_write_seconds
    seconds = write_seconds(case)
    if seconds is None:
        return case.ranges["client.api_seconds_mean"].at_least(slow_seconds)
    return seconds >= slow_seconds and _takes_most_busy_time(case)


def _takes_most_busy_time(case: Case) -> bool:
    """Whether requests take most of the workers' time: measured, or because no other service does."""
    share = case.signals.budget.api_server
    if share.known:
        return share.at_least(case.thresholds.api_share)
    return not external_bound(case)


def cause_hidden(case: Case) -> bool:
    """Whether writes are slow and the series that would exclude the limiter are missing."""
    if not case.has_slow_untimed_writes:
        return False
    server = case.holding_server
    is_slow_at_server = server is not None and server.write_seconds_mean.at_least(case.thresholds.slow_write_seconds)
    is_explained = is_slow_at_server or cpu_bound(case)
    return not is_explained and limiter_bound(case) is None


def write_seconds(case: Case) -> float | None:
    """Return the mean time of a write at the API server, measured or inferred from busy time."""
    client = case.signals.client
    if client.write_api_seconds_mean.known:
        return client.write_api_seconds_mean.value
    return client.inferred_write_seconds_mean.value


def excess_share(case: Case) -> float:
    """Return the share of busy worker time that a server of usual speed would save."""
    seconds = write_seconds(case)
    usual_seconds = case.thresholds.usual_write_seconds
    if seconds is None or seconds <= usual_seconds:
        return 0.0
    budget = case.signals.budget
    # Without the durations of requests, all time that is not spent computing counts as theirs.
    requests_share = budget.api_server.or_else(1.0 - budget.cpu.or_else(0.0))
    return requests_share * (1.0 - usual_seconds / seconds)


def server_sheds_load(case: Case) -> bool:
    """Whether the API server refuses a material part of the requests with 429."""
    return requests_refused(case, case.thresholds.too_many_requests_ratio)


def requests_refused(case: Case, ratio: float) -> bool:
    """Whether the API server answers at least this share of the requests with 429, and more than a few."""
    client = case.signals.client
    if not client.too_many_requests_ratio.at_least(ratio):
        return False
    rate = client.requests_per_second.value
    if rate is None:
        return True
    refused = client.too_many_requests_ratio.or_else(0.0) * rate * case.signals.window.seconds
    return round(refused) >= case.thresholds.fewest_errors


def one_at_a_time(case: Case) -> bool:
    """Whether each busy controller has a single worker, so slow answers are latency, not contention."""
    workers = [
        controller.max_concurrent_reconciles.or_else(0.0)
        for controller in case.signals.controllers
        if controller.backlog_peak.at_least(1.0)
    ]
    return bool(workers) and max(workers) <= 1.0 and not server_sheds_load(case)


def is_congested(case: Case) -> bool | None:
    """Whether requests queue at the API server: by its own series, or as their time grows with those in flight."""
    if case.has_fairness_queue:
        return True
    # A stopped process reads its answers late, and a throttled client has many in flight only while its burst lasts.
    if cpu_bound(case) or limiter_bound(case):
        return None
    # A worker sends one request after the other, so a single one finds no queue of its own making.
    if case.scrapes is not None and one_at_a_time(case):
        return False

    thresholds = case.thresholds
    material_part_seconds = thresholds.queueing_share * (write_seconds(case) or 0.0)
    min_seconds = max(thresholds.usual_write_seconds, material_part_seconds)
    if case.queueing_seconds.known:
        return case.queueing_seconds.at_least(min_seconds)
    # A queue would delay every kind of write, so quick updates exclude it.
    return False if case.update_seconds.below(min_seconds) else None


def is_latency(case: Case) -> bool:
    """Whether slow answers are shown not to be due to the operator's own load."""
    if server_sheds_load(case):
        return False
    congested = is_congested(case)
    if congested is None:
        # Two workers have too few requests in flight to show a queue, or to make much of one.
        is_sampled = case.scrapes is not None and case.signals.client.write_api_seconds_mean.known
        return one_at_a_time(case) or (is_sampled and case.signals.settings.concurrency.value == _FEW_WORKERS)
    return not congested


def can_workers_overlap(case: Case) -> bool:
    """Whether more workers shorten the wait for slow answers.

    Behind a few long reconciles they do so even at a full server: a small request then takes its turn there.
    """
    is_held = any(are_workers_held(case, controller) for controller in case.served)
    return is_latency(case) or (is_held and not server_sheds_load(case))
