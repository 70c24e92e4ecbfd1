"""Learns the capacity of the API server and its webhooks, by comparing bursts that ran with different settings.

A *write* here is the creation of a Pod or of another object. Below the server's capacity, a write takes the same time
however many writes are under way. Above the capacity, further writes only queue, so the time of a write grows with
their number. TCP's BBR and Netflix's concurrency-limits find their limits in the same way.

Suppose that a write took 25 ms when a burst ran with one worker. The next burst runs with 32 workers, and a write takes
200 ms. That is eight times as long, so 32 / 8 = 4 writes are served at a time, and the other 28 only queue. A real
server fills gradually, and is fully used only with about twice the writes that it serves. So the capacity is 8 workers.
It can be lower if writes failed, got no more done, or became slow enough for other clients to notice.
`_count_useful_workers` has these cases.

A webhook usually slows only Pods, and the mean time of all writes then depends on their share. So two bursts are
compared by their Pods alone if the metrics of both tell Pods from other objects (`narrow_to_pods`).

A slow burst is not always the result of its settings. `mark_disturbed` recognises a burst during which the server had a
problem of its own, and `has_risen` recognises that a capacity is out of date. `advisor.advice.trial` learns the same
capacity from a rollout in the middle of a backlog.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.values import is_at_least, is_same
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.advice import OUTAGE_RATIO, Capacity, Occurrence, Writes, narrow_to_pods
from advisor.model.formatting import format_value
from advisor.model.signal import Unit

CLEAR_FACTOR: Final = 1.5
"""Two times, rates or numbers of parallel writes that differ by this factor or more are clearly different. Two runs
with the same load and settings differ by less (docs/validation/fidelity.md#noise-of-equal-runs). Other modules also use
the factor for a rise in workers that is large enough to show its effect."""
FULL_SLOWDOWN: Final = 2.0
"""A server counts as full once a write takes twice as long as without a queue, because the write then spends as much
time waiting as being served. Real servers fill gradually, so it also takes this slowdown to use a server fully. A
slowdown of a quarter already shows a limit if the rate of writes has not risen, or if writes have begun to fail
(`_has_met_limit`). A rate that has risen by less than a quarter counts as not risen. In all these cases, the number of
parallel writes must have risen by at least a quarter."""
SAME_FACTOR: Final = 1.25
"""Two times, rates or numbers of parallel writes that differ by less than this factor count as unchanged. Most runs
with the same load and settings differ by only about 5%."""
MIN_SERVED_WRITES: Final = 2.0
"""Where the data cannot show it, a server is assumed to serve at least two writes at a time. A single worker never
queues behind itself and so shows no limit, and hardly any server or webhook serves only one write at a time. So a
capacity that was measured from sparse scrapes has at least two workers, unless only one was tried. A capacity from
exact figures can be one worker."""
_MAX_EXCESS_SLOWDOWN: Final = 2.0
"""A queue explains that four times the parallel writes take up to four times as long. If they take more than twice that
long, here eight times, the server had a problem of its own, and the burst shows no capacity."""
_PROMISED_SECONDS: Final = 1.0
"""Kubernetes promises writes within this time (kubernetes/community, sig-scalability/slos/api_call_latency.md)."""
MIN_POD_SHARE: Final = 1.0 / 3.0
"""At least a third of the creations are taken to be Pods, as in the start of a small cluster. This also applies where
the data does not show the kind of a created object."""
_SLOW_SPELL_SECONDS: Final = 3600.0
"""Late bursts that meet a slow API server are excused as one slow spell, which means that they are marked as disturbed.
A burst is no longer excused if an excused burst with the same settings ended an hour or more before it began. The
server is then taken to stay slow, and the burst counts as evidence on its settings. A kept load remembers the first
excused burst of a spell (`hardest._find_begin_of_spell`), so further excused bursts do not prolong the hour."""
_FAILURES_FACTOR: Final = 3.0
"""Failed writes count as a new problem once there are more than three times as many for each success as before, plus a
small allowance for chance. `has_new_failures` has the formula."""
_MIX_FACTOR: Final = 4.0
"""A burst has a larger share of Pods among its creations than the usual work has, and Pods are slow to create. That
alone can make the mean write of a burst up to four times as slow, without any queue. So the writes just before and
after a burst show a capacity by themselves only if the burst's writes took at least four times as long as the quickest
of them, and also began to fail. Comparisons with earlier bursts need no such factor."""


class _Comparison(NamedTuple):
    """The writes of a burst (``after``), beside writes of which fewer were under way at the same time (``before``)."""

    before: Writes
    after: Writes

    @property
    def slowdown(self) -> float:
        """The factor by which a write takes longer than before."""
        return self.after.seconds / self.before.seconds

    @property
    def slowdown_per_success(self) -> float:
        """The same factor if the time of the failed writes is charged to those that succeeded.

        A webhook's timeout caps the time of a write. Beyond that cap, further writes fail instead of taking longer.
        """
        return self.slowdown * (1.0 - self.before.failed_share) / (1.0 - self.after.failed_share)

    @property
    def has_gained(self) -> bool:
        """Whether at least a quarter more writes succeed each second than before."""
        return self.after.per_second / self.before.per_second >= SAME_FACTOR

    @property
    def has_failed(self) -> bool:
        """Whether a clearly larger share of the writes fails than before, by the rule of `has_new_failures`."""
        return has_new_failures(self.before, self.after)

    @property
    def served_writes(self) -> float:
        """How many writes the server works on at the same time: the rate now, times the time of a write before."""
        return self.after.per_second * self.before.seconds


def measure_capacity(burst: Occurrence, earlier: Iterable[Occurrence], around: Sequence[Writes]) -> Capacity | None:
    """Return the limit of the API server that a burst ran into.

    If several comparisons show a limit, the limit with the fewest workers is returned. The result is None if the
    burst's writes stayed quick, if there are no writes to compare them with, or if there was an outage. It is also None
    if the burst's writes or its concurrency are unknown. `_has_met_limit` says which slowdown shows a limit.

    Args:
        burst: the burst, with its settings and its writes.
        earlier: earlier bursts of the same kind. A burst that ran with lower settings shows how long a write takes
            without a queue. Disturbed bursts are ignored.
        around: the writes just before and just after the burst. They count only if they had at most two thirds of the
            burst's parallel writes. The burst was not the cause, and the result is None, if even the quickest of them
            were as slow as the burst's writes, or if any of them look like an outage (`is_outage`).
    """
    writes = burst.writes
    workers = burst.settings.get("concurrency")
    if writes is None or workers is None or writes.has_outage:
        return None
    if writes.is_blurred:
        # The scrapes were too far apart for this burst, so the measured number of parallel writes may be too low. The
        # true number lies between that number and the number of workers. Take the geometric mean of the two.
        writes = replace(writes, parallel=round(math.sqrt(writes.parallel * workers), 1))

    quiet_writes = [other for other in around if CLEAR_FACTOR * other.parallel <= writes.parallel]
    if any(is_outage(other) for other in quiet_writes):
        return None
    capacities = []
    for reference in _list_references(burst, writes, earlier, quiet_writes):
        if _has_met_limit(reference, writes):
            capacities.append(_make_capacity(reference, writes, workers, burst.since))
    return min(capacities, key=lambda capacity: capacity.workers, default=None)


def _list_references(
    burst: Occurrence, writes: Writes, earlier: Iterable[Occurrence], quiet_writes: Sequence[Writes]
) -> list[Writes]:
    """Return other writes that show how long the ``writes`` of a burst would take without a queue; empty if none do.

    Earlier bursts are the best reference. But the server may have become slower since then. So their time is raised to
    at least the quickest time of the ``quiet_writes``, which are those just before and after this burst.

    An earlier burst is suitable if it was not disturbed and `_find_reference` accepts it. Without such a burst, the
    quiet writes themselves are the reference. They contain fewer Pods, and are quicker for that reason alone. So they
    count only if the burst's writes took at least four times as long as the quickest of them, and also began to fail.
    """
    references = []
    for earlier_burst in earlier:
        if earlier_burst.is_disturbed:
            continue
        reference = _find_reference(earlier_burst, burst, writes)
        if reference is not None:
            references.append(_raise_to_quiet_time(reference, quiet_writes))
    if references:
        return references

    quiet_seconds = min((other.seconds for other in quiet_writes), default=0.0)
    is_slower_than_pods_explain = writes.seconds >= _MIX_FACTOR * quiet_seconds
    if not is_slower_than_pods_explain:
        return []
    return [other for other in quiet_writes if has_new_failures(other, writes)]


def _raise_to_quiet_time(reference: Writes, quiet_writes: Sequence[Writes]) -> Writes:
    """Return an earlier burst's writes with at least the quickest times of the writes around the present burst.

    If none of the quiet writes has the time of a Pod, that time is raised by the same factor as the time of a creation.
    """
    quiet_seconds = min((other.seconds for other in quiet_writes), default=0.0)
    seconds = max(reference.seconds, quiet_seconds)
    if reference.pod_seconds is None:
        return replace(reference, seconds=seconds)
    scaled_seconds = reference.pod_seconds * seconds / reference.seconds
    quiet_pod_seconds = min((other.pod_seconds for other in quiet_writes if other.pod_seconds), default=scaled_seconds)
    return replace(reference, seconds=seconds, pod_seconds=max(reference.pod_seconds, quiet_pod_seconds))


def _find_reference(earlier_burst: Occurrence, burst: Occurrence, writes: Writes) -> Writes | None:
    """Return the writes of an earlier burst, if they show how long the ``writes`` of ``burst`` take without a queue.

    They do if any setting of the earlier burst was lower.

    With the same settings, they do only if writes have begun to fail since. The server's capacity has then fallen, and
    a write is as quick as before only with fewer in parallel. So the earlier writes are returned as if they had been
    sent one at a time.

    In all other cases, and if the earlier burst had too few writes to measure, the result is None.
    """
    earlier_writes = earlier_burst.writes
    if earlier_writes is None:
        return None
    had_lower_setting = not is_at_least(earlier_burst.settings, burst.settings)
    if had_lower_setting:
        return earlier_writes
    has_capacity_fallen = is_same(earlier_burst.settings, burst.settings) and has_new_failures(earlier_writes, writes)
    if has_capacity_fallen:
        return replace(earlier_writes, parallel=1.0)
    return None


def _has_met_limit(before: Writes, after: Writes) -> bool:
    """Whether more parallel writes ran into the server's limit, and no other cause explains why they were slower.

    Both the number of parallel writes and the time of a write must have risen by at least a quarter. The time for each
    write that succeeds counts too. In addition, writes must have begun to fail, or their rate must have risen by less
    than a quarter, or they must take at least twice as long as before. Even then, the result is false in three cases:

    - The slowdown is more than twice the factor by which the parallel writes rose. No queue explains that.
    - So many writes failed that it looks like an outage (`is_outage`), unless an overloaded webhook explains the
      failures (`_is_overloaded`).
    - Writes have not begun to fail, and their time may include waits for the operator's CPU quota or client limiter.
    """
    comparison = _Comparison(*narrow_to_pods(before, after))
    parallel_factor = after.parallel / before.parallel
    if parallel_factor < SAME_FACTOR or max(comparison.slowdown, comparison.slowdown_per_success) < SAME_FACTOR:
        return False
    is_slower_than_queue_explains = comparison.slowdown > _MAX_EXCESS_SLOWDOWN * parallel_factor
    if is_slower_than_queue_explains:
        return False
    if is_outage(after) and not _is_overloaded(after, comparison.served_writes):
        return False
    if comparison.has_failed:
        return True
    # The measured time may include waits for the operator's own CPU quota or client limiter. These waits make writes
    # look slow, but never make them fail. So unless clearly more writes failed than before (`has_new_failures`), such a
    # time says nothing about the server.
    if after.is_distorted:
        return False
    # The mean time of a creation also rises with the share of Pods among the creations. So a small slowdown proves
    # nothing while the rate still rises.
    return not comparison.has_gained or comparison.slowdown >= FULL_SLOWDOWN


def _make_capacity(before: Writes, after: Writes, tried_workers: float, time: float) -> Capacity:
    """Return the capacity that a burst with ``tried_workers`` has shown. It never has more workers than were tried.

    Its workers are those of `_count_useful_workers`, rounded up. If the scrapes were too sparse for the burst, they are
    at least two, unless only one was tried.

    The tried workers count as harmful if writes began to fail, or got so slow that other clients would notice. That is
    from a mean of a third of a second to 0.8 s, depending on the share of Pods (`_get_noticed_seconds`).
    """
    comparison = _Comparison(*narrow_to_pods(before, after))
    workers = _count_useful_workers(comparison)
    if after.is_blurred:
        workers = max(workers, MIN_SERVED_WRITES)
    return Capacity(
        time=time,
        tried_workers=tried_workers,
        before=before,
        after=after,
        workers=min(tried_workers, float(math.ceil(workers))),
        is_harmful=comparison.has_failed or comparison.after.seconds >= _get_noticed_seconds(comparison.after),
    )


def _count_useful_workers(comparison: _Comparison) -> float:
    """Return the number of workers that uses a full server without doing harm. The caller rounds it up.

    Writes "got more done" if at least a quarter more of them succeeded each second. Only new failures count
    (`has_new_failures`).

    - If more parallel writes got no more done, go back to the earlier number of parallel writes. But take the number
      that the server works on at a time if that is more, nothing failed, and other clients would not notice the short
      queue.
    - If they got more done but some failed, take the number that the server works on at a time. But take at most half
      of the parallel writes that were tried. The result is never below the earlier number of parallel writes, even if
      that is more than this half.
    - If they got more done without failures, take twice the number that the server works on at a time. Take fewer if a
      write would then need more than two thirds of the time that other clients notice (`_get_noticed_seconds`), but
      never fewer than the server works on at a time.
    """
    before, after = comparison
    served_writes = comparison.served_writes
    noticed_seconds = _get_noticed_seconds(after)
    if not comparison.has_gained:
        if comparison.has_failed:
            return before.parallel
        # The advisor can notice that the server has gained capacity only while writes queue there. Rounding the served
        # writes up leaves a short queue. That is done only if other clients would not notice the queue.
        seconds_with_short_queue = math.ceil(served_writes) / after.per_second
        if seconds_with_short_queue < noticed_seconds:
            return max(before.parallel, served_writes)
        return before.parallel
    if comparison.has_failed:
        return max(before.parallel, min(served_writes, after.parallel / 2.0))
    max_unnoticed_writes = after.per_second * noticed_seconds / CLEAR_FACTOR
    return max(served_writes, min(FULL_SLOWDOWN * served_writes, max_unnoticed_writes))


def _get_noticed_seconds(writes: Writes) -> float:
    """Return the mean time of a creation from which the Pods of other clients may take longer than Kubernetes' 1 s.

    The mean is over all kinds of object, but a full webhook may hold up only Pods. Suppose that half of the creations
    are Pods, and that they take all of the time. A mean of 0.4 s then means 0.8 s for the average Pod, and about 1 s
    for the slowest Pods. So the result is 0.4 s. It is never below a third of a second.
    """
    return _PROMISED_SECONDS * max(MIN_POD_SHARE, writes.pod_share / SAME_FACTOR)


def is_outage(writes: Writes) -> bool:
    """Whether so many creations failed that possibly no Pod was created at all.

    That is the case from one failure for every two successes, because Services and Events still succeed while all Pods
    fail. It is also the case if most failures were server errors that came too quickly for a timeout (`has_outage`).
    """
    return writes.has_outage or writes.failed_count >= OUTAGE_RATIO * writes.count


def _is_overloaded(writes: Writes, served_writes: float) -> bool:
    """Whether a large number of failures comes from a webhook that is overloaded but still works, not from an outage.

    A webhook that is down refuses immediately. So the writes must have taken enough time in total for each failure to
    be a timeout of at least 1 s. A webhook that hangs also causes timeouts, but then little succeeds apart from the
    Event about each failure. So successes must outnumber failures, and at least one write must be served at a time.
    """
    total_seconds = writes.seconds * (writes.count + writes.failed_count)
    may_be_timeouts = total_seconds >= MIN_WEBHOOK_TIMEOUT_SECONDS * writes.failed_count
    is_still_serving = served_writes >= 1.0 and writes.count > writes.failed_count
    return may_be_timeouts and is_still_serving


def has_new_failures(before: Writes, after: Writes) -> bool:
    """Whether clearly more writes failed ``after`` than the failures ``before`` would lead one to expect.

    Up to three times the earlier rate of failures is expected, plus half a failure among the earlier writes. Without
    that half, a few earlier writes that all succeeded would make a single failure among thousands look new. So after
    100 writes without a failure, 4 failures beside 800 successes are not new, but 5 are.
    """
    max_failures_per_success = (0.5 + _FAILURES_FACTOR * before.failed_count) / before.count
    return after.failed_count > max_failures_per_success * after.count


def has_risen(capacity: Capacity, burst: Occurrence, earlier: Iterable[Occurrence]) -> bool:
    """Whether a burst shows that the API server can now do more than ``capacity``, as after a webhook was scaled up.

    If ``earlier`` bursts had the same settings and about as many parallel writes, then each of them must have taken at
    least a quarter longer for a write. Without such bursts, a quarter more writes must succeed each second than when
    the capacity was measured, or half as many again if writes had begun to fail then. If the capacity was measured from
    sparse scrapes, a quarter is enough even after such failures. The result is false if the burst had too few writes to
    measure.
    """
    writes = burst.writes
    if writes is None:
        return False
    comparable_writes = _select_comparable_writes(burst, earlier)
    if comparable_writes:
        writes, *comparable_writes = narrow_to_pods(writes, *comparable_writes)
        return SAME_FACTOR * writes.seconds <= min(other.seconds for other in comparable_writes)

    # A webhook wastes its work on writes that time out. So fewer workers alone get somewhat more through, and only a
    # larger gain proves more capacity. That margin is not added to a rate which was estimated from sparse scrapes.
    had_timeouts = has_new_failures(capacity.before, capacity.after)
    needs_larger_gain = had_timeouts and not capacity.after.is_blurred
    min_gain_factor = CLEAR_FACTOR if needs_larger_gain else SAME_FACTOR
    writes, at_capacity = narrow_to_pods(writes, capacity.after)
    return writes.per_second >= min_gain_factor * at_capacity.per_second


def mark_disturbed(burst: Occurrence, earlier: Sequence[Occurrence], around: Sequence[Writes]) -> Occurrence:
    """Return a late burst marked as disturbed if a slow API server, rather than its settings, may have made it late.

    A disturbed burst is no evidence against its settings. There are two cases:

    - The burst's writes took at least twice the usual time, and so did even the quickest writes ``around`` it. Writes
      around it count only if no more of them were under way than in the burst. The server then had a problem of its
      own, and the burst is marked as disturbed.
    - Otherwise, the burst's own writes took at least 1.5 times the usual time, and there are comparable earlier bursts.
      It is open which measurement is the usual one, so the burst is marked as disturbed and as doubtful. This does not
      apply if writes began to fail, because timeouts and 429 responses must not be risked a second time.

    Comparable bursts had the same settings and about as many parallel writes. The usual time is that of the slowest
    comparable burst in ``earlier``, or of the slowest earlier burst if none is comparable. Disturbed bursts do not
    count. Without any earlier measurement, no burst is marked.

    If an earlier burst with these settings was already marked as disturbed, the platform has changed, and this burst is
    returned unchanged. In the first case, that applies only if the marked burst ended at least an hour before this
    burst began. A burst is also returned unchanged if it was in time, or if its writes were not measured apart from the
    operator's own limits.
    """
    writes = burst.writes
    if writes is None or writes.is_distorted or not burst.is_late:
        return burst
    trials = [other for other in earlier if not other.is_disturbed]
    comparable_writes = _select_comparable_writes(burst, trials)
    usual_seconds = _get_usual_seconds(comparable_writes, trials)

    # Writes around the burst say nothing about the server if even more of them were under way than in the burst.
    around_seconds = min((other.seconds for other in around if other.parallel <= writes.parallel), default=0.0)
    is_server_slow = min(writes.seconds, around_seconds) >= FULL_SLOWDOWN * usual_seconds
    is_slower_than_trials = bool(comparable_writes) and writes.seconds >= CLEAR_FACTOR * usual_seconds
    has_begun_to_fail = any(has_new_failures(other, writes) for other in comparable_writes)
    may_be_chance = is_slower_than_trials and not has_begun_to_fail
    if not is_server_slow and not may_be_chance:
        return burst

    min_gap_seconds = _SLOW_SPELL_SECONDS if is_server_slow else 0.0
    if _was_disturbed_before(burst, earlier, min_gap_seconds):
        return burst
    return replace(burst, is_disturbed=True, is_doubtful=not is_server_slow)


def _get_usual_seconds(comparable_writes: Sequence[Writes], trials: Iterable[Occurrence]) -> float:
    """Return the longest time of a write that is known to be normal for a load.

    That is the slowest of the ``comparable_writes``, which had the same settings. If there are none, it is the slowest
    of all ``trials``. Without any measured writes the result is infinite, so that no burst counts as slow.
    """
    if comparable_writes:
        return max(writes.seconds for writes in comparable_writes)
    return max((trial.writes.seconds for trial in trials if trial.writes is not None), default=math.inf)


def _was_disturbed_before(burst: Occurrence, earlier: Iterable[Occurrence], min_gap_seconds: float) -> bool:
    """Whether a disturbed burst with the same settings ended at least ``min_gap_seconds`` before this burst began."""
    excused_bursts = (other for other in earlier if other.is_disturbed and is_same(other.settings, burst.settings))
    return any(other.until + min_gap_seconds <= burst.since for other in excused_bursts)


def _select_comparable_writes(burst: Occurrence, others: Iterable[Occurrence]) -> list[Writes]:
    """Return the writes of the other bursts that had the same settings, and about as many writes in parallel.

    "About as many" means that the larger number is less than a quarter above the smaller one.
    """
    if burst.writes is None:
        return []
    comparable_writes = []
    for other in others:
        if other.writes is None or not is_same(other.settings, burst.settings):
            continue
        fewer, more = sorted((burst.writes.parallel, other.writes.parallel))
        if more < SAME_FACTOR * fewer:
            comparable_writes.append(other.writes)
    return comparable_writes


def describe_capacity(capacity: Capacity) -> str:
    """Say what the tried number of workers did to the writes, as part of a sentence.

    An example is "with 32 reconcile workers a write took 200 ms instead of 25 ms". The earlier time is left out if none
    was measured. If writes began to fail, the text ends like ", and 37 timed out or were refused".
    """
    before, after = narrow_to_pods(capacity.before, capacity.after)
    text = f"with {capacity.tried_workers:g} reconcile workers a write took {format_value(after.seconds, Unit.SECONDS)}"
    if capacity.is_compared:
        text += f" instead of {format_value(before.seconds, Unit.SECONDS)}"
    if has_new_failures(capacity.before, capacity.after):
        text += f", and {after.failed_count:,} timed out or were refused"
    return text
