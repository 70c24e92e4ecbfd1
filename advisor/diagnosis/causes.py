"""Conditions of causes: True if proven, False if excluded, None if unknown.

A rule that recommends more workers is refuted by any cause that more workers would not fix (docs/report.md).
"""

from advisor.diagnosis.case import STUCK_SECONDS, Case
from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.defaults import RETRY_BUCKET_PER_SECOND, ZERO_QPS_MEANS
from advisor.knowledge.logs import THROTTLE_LINE_INTERVAL_SECONDS
from advisor.knowledge.profile import Profile
from advisor.knowledge.versions import find_controller, lookup
from advisor.model.finding import Severity
from advisor.model.inputs.facts import ScalingPoint
from advisor.model.signals import ControllerSignals, KeyLoad
from advisor.signals.laws import STUCK_RUNS
from advisor.signals.operator_signals import OperatorSignals

MAX_CONFLICT_RATIO = 0.5
"""Largest share of failed reconciles that conflicts explain: a retry with the new object usually succeeds."""
_MATERIALLY_MORE = 1.5
"""Factor in workers between two measured points from which a gain would show above the noise."""
_SMALLEST_QUOTA_CORES = 0.1
"""Smallest usual CPU limit: that of KubeRay's chart."""
_HALF_BUSY = 0.5
"""Utilisation up to which a worker is idle often enough for no key to wait for one."""
_NOTHING_WAITS = 0.02
"""Share of busy workers in the limiter below which the limiter is excluded as a cause."""
_NEGLIGIBLE_WAIT_SECONDS = 0.0005
"""A mean wait in the limiter that is a small part of even the fastest request."""
_NO_CHANCE = 0.05
"""Relative distance of a rate from a limit up to which chance is unlikely."""
_UNEXPLAINED_PART = 0.25
"""Share of busy time that completed work may leave unexplained because figures are rounded."""
MIN_LOOP_SECONDS = 60.0
"""A change causes a chain of reconciles that is over within seconds."""
_EVENTS_PER_POD = 20
"""More than the changes of one Pod from its creation to its deletion, each of which can cause a reconcile."""


def cpu_bound(case: Case) -> bool | None:
    """Whether a CPU quota stops the process: high use and many throttled periods."""
    process, limits = case.signals.process, case.thresholds
    quota, used, throttled = process.cpu_limit_cores.value, process.cpu_cores.value, process.cpu_throttled_ratio
    if quota == 0.0 or throttled.below(limits.cpu_throttled_ratio):  # a limit of zero is none
        return False
    if used is not None and (quota is not None or not throttled.known):
        full = used >= limits.cpu_used_ratio * (quota or _SMALLEST_QUOTA_CORES)
        return full if quota is not None or not full else None
    return throttled.known or None


def cpu_share(case: Case) -> float:
    """Return the largest share of busy worker time that CPU and its quota explain; all of it if unknown."""
    high = case.signals.budget.cpu.high
    return high if high is not None and case.signals.process.cpu_throttled_seconds.known else 1.0


def limiter_bound(case: Case) -> bool | None:
    """Whether the client's own rate limiter takes the time, measured or by the request rate."""
    signals, limits = case.signals, case.thresholds
    if signals.settings.limiter_off or _limiter_wait_is_negligible(case):
        return False
    share, runs_empty = signals.budget.client_limiter, signals.client.limited_share
    if share.known:
        noticed = runs_empty.at_least(limits.limited_requests_share) and share.at_least(limits.limiter_noticed_share)
        return share.at_least(limits.limiter_share) or noticed
    if _requests_wait_long(case):
        return True
    waiting = _share_by_waits(case)
    if runs_empty.below(limits.limited_requests_share / 5.0) or (waiting is not None and waiting < _NOTHING_WAITS):
        return False
    full = (waiting or 0.0) >= limits.limiter_share or batch_seconds_at_qps(case) is not None or _at_ceiling(case)
    return full or (False if _limiter_excluded(case) else None)


def _limiter_wait_is_negligible(case: Case) -> bool:
    """Whether requests pass the limiter without a wait, however little else the workers have to do."""
    client = case.signals.client
    is_short = 0.0 < client.limiter_wait_seconds_mean.or_else(0.0) < _NEGLIGIBLE_WAIT_SECONDS
    return is_short and not client.limited_share.at_least(_NOTHING_WAITS) and not _requests_wait_long(case)


def _requests_wait_long(case: Case) -> bool:
    """Whether requests wait in the limiter for long while workers are not idle."""
    client, log, limits = case.signals.client, case.signals.log, case.thresholds
    mean = client.limiter_wait_seconds_mean.at_least(limits.wait_warning_seconds)
    some = client.limiter_wait_seconds_p99.at_least(limits.wait_target_seconds)
    # A single line counts for facts, which quote it on purpose; a whole log is judged by the number of lines.
    some |= not case.waiting_is_known and log.throttle_wait_seconds_peak.at_least(limits.wait_target_seconds)
    return (mean or some or throttled_in_log(case)) and not case.idle


def _share_by_waits(case: Case) -> float | None:
    """Return the share of busy workers that wait in the limiter, from the mean wait.

    An empty bucket passes QPS requests a second, so a wait of w seconds means w x QPS waiting requests.
    """
    wait, qps = case.signals.client.limiter_wait_seconds_mean.value, case.signals.settings.qps.value
    if wait is None or not qps or not case.busy_workers:
        return None
    return qps * wait / case.busy_workers


def batch_seconds_at_qps(case: Case) -> float | None:
    """Return the time that a batch needs because of QPS; None if that does not explain its duration."""
    demand, settings, limits = case.signals.demand, case.signals.settings, case.thresholds
    items, calls, qps = demand.items_in_burst.value, demand.api_calls_per_item.value, settings.qps.value
    if not items or not calls or not qps or qps < 0:
        return None
    least = max(0.0, items * calls - (settings.burst.value or 0.0)) / qps
    taken = demand.drain_seconds.value
    enough = limits.batch_seconds if taken is None else (1.0 - limits.batch_tolerance) * taken
    return least if least >= max(limits.wait_target_seconds, enough) else None


def _at_ceiling(case: Case) -> bool:
    """Whether keys wait while requests go out at exactly the rate that QPS allows.

    Any other limit would give that number only by chance. KubeRay's client has a bucket for each kind, so the rate of
    created Pods decides if it is known; else writes also have to be slow.
    """
    signals, tolerance = case.signals, case.thresholds.plateau_tolerance
    qps = signals.settings.qps.value
    if not case.backlogged or qps is None or qps <= 0:
        return False
    pods = signals.demand.sustained_pods_per_second.value
    if pods is not None:
        return abs(pods - qps) <= tolerance * qps
    if _limiter_excluded(case):
        return False
    known = any(signals.profile.program(controller.controller) is not None for controller in signals.controllers)
    if known:
        return _inferred_slow(case)
    requests = case.ranges["client.requests_per_second"].low
    return _inferred_slow(case) or abs(requests - qps) <= tolerance * qps


def _limiter_excluded(case: Case) -> bool:
    """Whether requests of the busiest kind are fewer than QPS allows; unknown QPS is client-go's default."""
    signals = case.signals
    qps = signals.settings.qps.value or ZERO_QPS_MEANS
    rates = (signals.demand.sustained_pods_per_second, signals.client.post_requests_per_second)
    fastest = next((rate.or_else(0.0) for rate in rates if rate.known), case.ranges["client.requests_per_second"].high)
    return fastest < (1.0 - case.thresholds.plateau_tolerance) * qps


def _inferred_slow(case: Case) -> bool:
    """Whether writes are slow by the workers' busy time, without durations of server and limiter."""
    client = case.signals.client
    if client.write_api_seconds_mean.known:
        return False
    return client.inferred_write_seconds_mean.at_least(case.thresholds.slow_write_seconds)


def cause_hidden(case: Case) -> bool:
    """Whether writes are slow and the series that would exclude the limiter are missing."""
    server = case.holding_server
    is_at_server = server is not None and server.write_seconds_mean.at_least(case.thresholds.slow_write_seconds)
    return _inferred_slow(case) and not is_at_server and not cpu_bound(case) and limiter_bound(case) is None


def throttled_in_log(case: Case) -> bool:
    """Whether the log shows limiter waits over a second for a material part of the time.

    client-go writes at most one such line in ten seconds, so each line stands for ten seconds.
    """
    lines = case.signals.log.throttle_lines
    fewest = case.thresholds.limiter_noticed_share * case.signals.window.seconds / THROTTLE_LINE_INTERVAL_SECONDS
    return lines.at_least(max(1.0, fewest))


def write_seconds(case: Case) -> float | None:
    """Return the mean time of a write at the API server, measured or inferred from busy time."""
    client = case.signals.client
    if client.write_api_seconds_mean.known:
        return client.write_api_seconds_mean.value
    return client.inferred_write_seconds_mean.value


def foreign_writer(case: Case) -> bool:
    """Whether another client writes to the objects: far more reconciles than own writes.

    An operator that conflicts with its own stale cache writes several times for each reconcile.
    """
    rate = case.signals.client.write_requests_per_second.value
    if rate is None:
        return False
    writes = rate * case.signals.window.seconds
    return case.reconciles >= case.thresholds.passive_reconciles_per_write * max(writes, 1.0)


def errors_dominate(case: Case) -> bool | None:
    """Whether a material part of the reconciles fails, without conflicts and control flow."""
    ratio, errors, limits = case.failed_ratio, case.true_errors, case.thresholds
    if ratio is None or (case.has_uncounted_conflicts and ratio < MAX_CONFLICT_RATIO):
        return None
    if case.is_excerpt:
        errors = ratio * sum(controller.counted_reconciles.or_else(0.0) for controller in case.signals.controllers)
    return ratio >= limits.error_ratio and (errors is None or errors >= limits.fewest_errors)


def retries_dominate(case: Case) -> bool | None:
    """Whether retries after failures or conflicts with another client are a material load."""
    failing, limits = errors_dominate(case), case.thresholds
    material = case.conflicts >= max(float(limits.fewest_errors), limits.error_ratio * case.reconciles)
    return True if material and foreign_writer(case) else failing


def server_sheds_load(case: Case) -> bool:
    """Whether the API server refuses a material part of the requests with 429."""
    return requests_refused(case, case.thresholds.too_many_requests_ratio)


def requests_refused(case: Case, ratio: float) -> bool:
    """Whether the API server answers at least this share of the requests with 429, and more than a few."""
    client, limits = case.signals.client, case.thresholds
    if not client.too_many_requests_ratio.at_least(ratio):
        return False
    rate = client.requests_per_second.value
    if rate is None:
        return True
    refused = client.too_many_requests_ratio.or_else(0.0) * rate * case.signals.window.seconds
    return refused >= limits.fewest_errors - 0.5  # a count calculated from a rate and a ratio


def api_slow(case: Case) -> bool | None:
    """Whether slow or refused writes take most of the busy worker time."""
    if server_sheds_load(case):
        return True
    if cpu_bound(case) or (limiter_bound(case) and not case.signals.budget.client_limiter.known):
        return False  # both make every request look slow to this process
    if cause_hidden(case):
        return None
    seconds = write_seconds(case)
    if seconds is None:
        return case.ranges["client.api_seconds_mean"].at_least(case.thresholds.slow_write_seconds)
    share = case.signals.budget.api_server
    enough = share.at_least(case.thresholds.api_share) if share.known else not external_bound(case)
    return seconds >= case.thresholds.slow_write_seconds and enough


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
    limits = case.thresholds
    min_seconds = max(limits.usual_write_seconds, limits.queueing_share * (write_seconds(case) or 0.0))
    if case.queueing_seconds.known:
        return case.queueing_seconds.at_least(min_seconds)
    return False if case.update_seconds.below(min_seconds) else None  # a queue would delay updates too


def is_latency(case: Case) -> bool:
    """Whether slow answers are shown not to be due to the operator's own load."""
    if server_sheds_load(case) or (congested := is_congested(case)):
        return False
    return congested is False or one_at_a_time(case)


def more_workers_are_slower(case: Case) -> bool:
    """Whether fewer workers had a higher measured throughput."""
    return any(best_workers(controller, case.thresholds) is not None for controller in case.signals.controllers)


def best_workers(controller: ControllerSignals, thresholds: Thresholds) -> float | None:
    """Return the workers with the highest measured throughput; None if the present number is about as good."""
    reached = _measured_points(controller)
    if not reached:
        return None
    now = reached[0]
    best = max(reached, key=lambda point: (point.items_per_second, -point.workers))
    slower = now.items_per_second < (1.0 - thresholds.slower_with_more_ratio) * best.items_per_second
    return best.workers if best.workers < now.workers and slower else None


def levelled_off(controller: ControllerSignals, thresholds: Thresholds) -> bool:
    """Whether more workers gained nothing, by measured points or an earlier change."""
    change = controller.concurrency_change
    if change is not None and not change.helped and change.to_workers >= _MATERIALLY_MORE * change.from_workers:
        return True
    points = _measured_points(controller)
    return any(
        point.items_per_second >= (1.0 - thresholds.slower_with_more_ratio) * points[0].items_per_second
        for point in points
        if point.workers * _MATERIALLY_MORE <= points[0].workers
    )


def _measured_points(controller: ControllerSignals) -> list[ScalingPoint]:
    """Return the measured throughputs up to the present number of workers, that of most workers first."""
    present = controller.max_concurrent_reconciles.or_else(0.0)
    reached = (point for point in controller.scaling if point.workers <= present)
    return sorted(reached, key=lambda point: point.workers, reverse=True)


def flag_reaches(signals: OperatorSignals, controller: str) -> bool:
    """Whether the setting changes the workers of a controller in this release."""
    if controller in signals.profile.fixed_workers:
        return False
    version = lookup(signals.settings.version)
    name = find_controller(controller)
    return version is None or signals.profile.program(name) is None or name in version.concurrency_reaches


def peak_workers(controller: ControllerSignals, thresholds: Thresholds) -> float | None:
    """Return the peak of busy workers, measured or estimated from the mean; None if unknown."""
    seen, mean = controller.active_workers_peak.value, controller.busy_workers_mean.value
    if seen is not None:
        return max(seen, mean or 0.0)
    return None if mean is None else thresholds.peak_of_mean * mean


def stuck_workers(controller: ControllerSignals) -> float:
    """Return the workers whose reconciles never end: busy time that completed work cannot explain."""
    busy, rate = controller.busy_workers_mean.value, controller.reconciles_per_second.value
    longest, work = controller.longest_running_seconds, controller.work_seconds_mean.value
    if not rate:
        # If it is known that no reconcile ends, all busy workers are stuck; an unknown rate says nothing.
        stuck = 0.0
        if rate == 0.0 and busy:
            stuck = busy
        if longest.at_least(STUCK_SECONDS):
            return max(1.0, stuck)
        return stuck
    if not busy:
        return 0.0
    unexplained = max(0.0, busy - rate * work) if work else 1.0
    if longest.known:
        return unexplained if longest.at_least(STUCK_RUNS * (work or busy / rate)) else 0.0
    return unexplained if work and unexplained >= _UNEXPLAINED_PART * busy else 0.0


def retry_bucket_bound(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether adds have exactly the rate of the classic queue's retry bucket while workers are idle.

    Timers do not pass the bucket. An operator with unknown timers may have its own limit at that rate, hence None.
    """
    rate = controller.retry_qps.value or RETRY_BUCKET_PER_SECOND
    adds = controller.adds_per_second.value or controller.reconciles_per_second.value
    tolerance = case.thresholds.retry_bucket_tolerance
    idle = not controller.backlog_mean.at_least(1.0) and not controller.utilisation.at_least(_HALF_BUSY)
    if case.signals.queue == "priority" or not idle or adds is None or abs(adds - rate) > tolerance * rate:
        return False
    limited = _limited_adds(controller, case.signals.profile)
    if limited is not None and limited >= (1.0 - tolerance) * rate:
        return True
    polls = case.signals.profile.program(controller.controller) is not None
    delayed = controller.delayed_adds_per_second
    suspicious = abs(adds - rate) <= _NO_CHANCE * rate and not delayed.below((1.0 - tolerance) * rate)
    return None if suspicious and not polls else False


def _limited_adds(controller: ControllerSignals, profile: Profile) -> float | None:
    """Return the adds a second that pass the retry bucket: delayed adds less timers, at least the failures.

    KubeRay's controllers use timers; if their part is unknown, only the failures count.
    """
    delayed = controller.delayed_adds_per_second.value
    errors = controller.errors_per_second.or_else(0.0)
    ratio, rate = controller.requeue_after_ratio.value, controller.reconciles_per_second.value
    polls = profile.program(controller.controller) is not None and (ratio is None or rate is None)
    if delayed is None or polls:
        return errors or None
    return max(errors, delayed - (ratio or 0.0) * (rate or 0.0))


def excess_share(case: Case) -> float:
    """Return the share of busy worker time that a server of usual speed would save."""
    seconds = write_seconds(case)
    if seconds is None or seconds <= case.thresholds.usual_write_seconds:
        return 0.0
    share = case.signals.budget.api_server.or_else(1.0 - case.signals.budget.cpu.or_else(0.0))
    return share * (1.0 - case.thresholds.usual_write_seconds / seconds)


def external_controllers_busy_share(case: Case) -> float:
    """Return the share of busy worker time of controllers with external calls."""
    busy = sum(controller.busy_worker_seconds.or_else(0.0) for controller in case.external_controllers)
    return busy / case.busy_seconds if case.busy_seconds > 0 else 0.0


def calls_never_end(case: Case) -> bool:
    """Whether reconciles with external calls never end, or most of these calls time out."""
    outside = case.external_controllers
    rate = sum(controller.reconciles_per_second.or_else(0.0) for controller in outside)
    timeouts = case.signals.external.timeouts_per_second
    hang = any(stuck_workers(controller) >= 1.0 for controller in outside)
    return hang or (rate > 0.0 and timeouts.at_least(case.thresholds.external_share * rate))


def external_bound(case: Case) -> bool | None:
    """Whether controllers with external calls are busy and spend most of that time outside the API server."""
    if calls_never_end(case):
        return True
    part = external_controllers_busy_share(case)
    busy = part * case.busy_workers
    if part <= 0 or busy < case.thresholds.idle_workers:
        return False
    if cpu_bound(case) and not case.signals.process.cpu_throttled_seconds.known:
        return False  # the time for which the process was stopped is not measured, and would count as external
    share = case.signals.budget.external
    if share.known:
        return (share.low or 0.0) >= case.thresholds.external_share * part
    if cpu_bound(case) or limiter_bound(case):
        return False
    return _slower_than_their_writes(case)


def _slower_than_their_writes(case: Case) -> bool:
    """Whether even slow writes and all CPU time cannot explain these controllers' busy time.

    If the writes of other controllers are seen to be slower still, theirs are too: all go to the same server.
    """
    client = case.signals.client
    rate = client.write_requests_per_second.value
    if rate is None:
        return False
    seen = (client.inferred_write_seconds_mean.or_else(0.0), client.update_seconds_median.or_else(0.0))
    writing = rate * case.signals.window.seconds * max(case.thresholds.slow_write_seconds, *seen)
    computing = case.signals.process.cpu_seconds.or_else(0.0)
    busy = sum(controller.busy_worker_seconds.or_else(0.0) for controller in case.external_controllers)
    return writing + computing < (1.0 - case.thresholds.external_share) * busy


def others_wait(case: Case) -> bool:
    """Whether other keys wait noticeably for a worker.

    Keys that wait while workers are idle do not count: they wait for their own running reconcile.
    """
    worst = case.longest_waiting
    waits_for_itself = worst is not None and worst.blocked_ratio.at_least(case.thresholds.hot_key_share)
    return case.backlogged and case.harm is not Severity.INFO and not waits_for_itself


def get_key_rate(case: Case, key: KeyLoad) -> float:
    """Return a key's reconciles per second while its load lasted, so that a long episode does not dilute them.

    The events of new Pods come densely too, but are no lasting load.
    """
    window = case.signals.window
    if key.since is None or key.last is None or key.reconciles <= _EVENTS_PER_POD * key.pods_created:
        return key.reconciles / window.seconds
    return key.reconciles / max(window.overlap(key.since, key.last), min(window.seconds, MIN_LOOP_SECONDS))


def one_key_decides(case: Case) -> bool:
    """Whether one key takes most of the busy time, or keys wait for themselves while workers are idle."""
    limits = case.thresholds
    hottest = case.hottest
    if hottest is not None:
        rate = get_key_rate(case, hottest)
        decides = hottest.busy_share >= limits.hot_key_share or rate >= limits.hot_key_loop_per_second
        return decides and not others_wait(case)
    return any(
        controller.blocked_ratio.at_least(limits.hot_key_share)
        and controller.busy_workers_mean.or_else(0.0) <= 1.0 + limits.idle_workers
        and controller.longest_running_seconds.at_least(limits.wait_target_seconds)
        for controller in case.signals.controllers
    )
