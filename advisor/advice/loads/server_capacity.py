"""Learns the capacity of the API server and its webhooks from the result of a step.

Below the capacity a write takes the same time however many are under way. Above it, further writes only queue, so that
time grows with their number. If 32 parallel writes take eight times as long as a single one did, then 32 / 8 = 4 get as
much through. TCP's BBR and Netflix's concurrency-limits find their limits in the same way.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.advice.values import is_at_least, is_same
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.advice import OUTAGE_RATIO, Capacity, Occurrence, Writes
from advisor.model.formatting import format_value
from advisor.model.signal import Unit

CLEAR_FACTOR: Final = 1.5
"""Equal runs differ by less than this (docs/validation/fidelity.md#noise-of-equal-runs)."""
FULL_SLOWDOWN: Final = 2.0
"""From this slowdown on, a write spends more time in a queue than being served. Real servers fill gradually, so it also
takes this slowdown to use all of one."""
SAME_FACTOR: Final = 1.25
"""Times and rates within this factor count as unchanged; most equal runs differ by a fifth of it."""
MIN_SERVED_WRITES: Final = 2.0
"""A single worker never queues behind itself, and hardly any server or webhook serves only one write at a time."""
_MAX_SLOWDOWN_OF_STEP: Final = 2.0
"""A queue grows no faster than the parallel writes. Beyond this factor, the server had a problem of its own."""
_PROMISED_SECONDS: Final = 1.0
"""Kubernetes promises writes within this time (kubernetes/community, sig-scalability/slos/api_call_latency.md)."""
_MIN_POD_SHARE: Final = 1.0 / 3.0
"""Of a small cluster's creations, those that are Pods."""
_SLOW_SPELL_SECONDS: Final = 3600.0
"""A server that is as slow again after this time is taken to stay so."""
_FAILURES_FACTOR: Final = 3.0
_MIX_FACTOR: Final = 4.0
"""The usual work has fewer Pods among its creations than a burst, which can make it this much quicker."""


def measure_capacity(seen: Occurrence, earlier: Iterable[Occurrence], around: Sequence[Writes]) -> Capacity | None:
    """Return the capacity that a burst met; None if its writes stayed quick, or nothing can be compared with them.

    Args:
        seen: the burst.
        earlier: bursts of its kind. Those that ran with lower settings show the time of a write without a queue.
        around: the writes before and after it. If these were slow or failed too, the burst was not the cause.
    """
    after, workers = seen.writes, seen.settings.get("concurrency")
    if after is None or workers is None or after.has_outage:
        return None
    if after.is_blurred:
        # The true number lies between the measured one and that of the workers. Take their geometric mean.
        after = replace(after, parallel=round(math.sqrt(after.parallel * workers), 1))
    quiet = [writes for writes in around if CLEAR_FACTOR * writes.parallel <= after.parallel]
    quiet_seconds = min((writes.seconds for writes in quiet), default=0.0)
    trials = (other for other in earlier if not other.is_disturbed)
    found_before = filter(None, (_find_reference(other, seen, after) for other in trials))
    references = [replace(writes, seconds=max(writes.seconds, quiet_seconds)) for writes in found_before]
    if not references and after.seconds >= _MIX_FACTOR * quiet_seconds:
        references = [writes for writes in quiet if has_new_failures(writes, after)]
    if any(map(is_outage, quiet)):
        return None
    found = filter(None, (_compare(before, after, workers, seen.since) for before in references))
    return min(found, key=lambda capacity: capacity.workers, default=None)


def _find_reference(earlier: Occurrence, seen: Occurrence, after: Writes) -> Writes | None:
    """Return the writes of an earlier trial, if they show the time of a write without a queue.

    They do under lower settings. Under the same ones they do if writes have since begun to fail: the capacity has
    fallen, and that time now takes fewer in parallel.
    """
    if (before := earlier.writes) is None or not is_at_least(earlier.settings, seen.settings):
        return before
    has_fallen = is_same(earlier.settings, seen.settings) and has_new_failures(before, after)
    return replace(before, parallel=1.0) if has_fallen else None


def _compare(before: Writes, after: Writes, tried_workers: float, time: float) -> Capacity | None:
    slowdown, gain = after.seconds / before.seconds, after.per_second / before.per_second
    step = after.parallel / before.parallel
    if not SAME_FACTOR <= slowdown <= _MAX_SLOWDOWN_OF_STEP * step or step < SAME_FACTOR:
        return None
    has_failed, has_gained = has_new_failures(before, after), gain >= SAME_FACTOR
    if after.is_distorted and not has_failed:  # the operator's own limits make writes slow, but never make them fail
        return None
    served = after.per_second * before.seconds
    if is_outage(after) and not _is_overloaded(after, served):
        return None
    noticed_seconds = _get_noticed_seconds(after)
    # The mean time of all creations also rises with the share of Pods among them, so a small rise proves nothing.
    if has_gained and slowdown < FULL_SLOWDOWN and not has_failed:
        return None
    is_harmful = has_failed or after.seconds >= noticed_seconds
    if not has_gained:
        # Rounding up leaves a short queue, whose end will show that the capacity has risen.
        may_queue = not has_failed and math.ceil(served) / after.per_second < noticed_seconds
        workers = max(before.parallel, served) if may_queue else before.parallel
    elif has_failed:
        workers = max(before.parallel, min(served, after.parallel / 2.0))
    else:
        unnoticed = after.per_second * noticed_seconds / CLEAR_FACTOR
        workers = max(served, min(FULL_SLOWDOWN * served, unnoticed))
    if after.is_blurred:
        workers = max(workers, MIN_SERVED_WRITES)
    return Capacity(
        time=time,
        tried_workers=tried_workers,
        before=before,
        after=after,
        workers=min(tried_workers, float(math.ceil(workers))),
        is_harmful=is_harmful,
    )


def _get_noticed_seconds(writes: Writes) -> float:
    """Return the mean time of a creation from which a full webhook may hold up everybody's Pods for too long.

    At worst, Pods take all of the time. The slowest of them take somewhat longer than their mean.
    """
    return _PROMISED_SECONDS * max(_MIN_POD_SHARE, writes.pod_share / SAME_FACTOR)


def is_outage(writes: Writes) -> bool:
    """Whether so many writes failed that no Pod may have got through."""
    return writes.has_outage or writes.failed_count >= OUTAGE_RATIO * writes.count


def _is_overloaded(writes: Writes, served: float) -> bool:
    """Whether many failures are timeouts at a webhook that still serves.

    One that is down refuses at once, and one that hangs lets little through but the Event of each failure.
    """
    spent_seconds = writes.seconds * (writes.count + writes.failed_count)
    have_timed_out = spent_seconds >= MIN_WEBHOOK_TIMEOUT_SECONDS * writes.failed_count
    return have_timed_out and served >= 1.0 and writes.count > writes.failed_count


def has_new_failures(before: Writes, after: Writes) -> bool:
    """Whether clearly more writes failed than the earlier share of failures explains."""
    # Half a failure stands for none, so that a few earlier writes prove nothing against many later ones.
    possible_share = (0.5 + _FAILURES_FACTOR * before.failed_count) / before.count
    return after.failed_count > possible_share * after.count


def has_risen(capacity: Capacity, seen: Occurrence, earlier: Iterable[Occurrence]) -> bool:
    """Whether a burst shows more capacity, as after a webhook was given more replicas.

    Its writes are quicker than in an ``earlier`` trial with its settings, or else more of them get through.
    """
    if (writes := seen.writes) is None:
        return False
    if same := _select_same(seen, earlier):
        return SAME_FACTOR * writes.seconds <= min(other.seconds for other in same)
    # A webhook that times out wastes work, so a step back alone lets somewhat more through than was measured exactly.
    has_waste = has_new_failures(capacity.before, capacity.after) and not capacity.after.is_blurred
    factor = CLEAR_FACTOR if has_waste else SAME_FACTOR
    return writes.per_second >= factor * capacity.after.per_second


def mark_disturbed(seen: Occurrence, earlier: Sequence[Occurrence], around: Sequence[Writes]) -> Occurrence:
    """Mark a late burst whose writes were slower than the ``earlier`` occurrences of its load explain.

    If the writes ``around`` it were that slow too, the server had a problem of its own. If only a trial with the same
    settings disagrees, it is open which of the two is right. The next such burst shows that the platform has changed,
    and so do timeouts and 429s, which must not come twice.
    """
    writes, trials = seen.writes, [other for other in earlier if not other.is_disturbed]
    if writes is None or writes.is_distorted or not seen.is_late:
        return seen
    known = _select_same(seen, trials)
    usual_seconds = max((other.writes.seconds for other in trials if other.writes), default=math.inf)
    usual_seconds = max((other.seconds for other in known), default=usual_seconds)
    outside = [other.seconds for other in around if other.parallel <= writes.parallel]
    is_slow_outside = min(writes.seconds, *(outside or (0.0,))) >= FULL_SLOWDOWN * usual_seconds
    disagrees = bool(known) and writes.seconds >= CLEAR_FACTOR * usual_seconds
    disagrees &= not any(has_new_failures(other, writes) for other in known)
    pause_seconds = _SLOW_SPELL_SECONDS if is_slow_outside else 0.0
    marked = (other for other in earlier if other.is_disturbed and is_same(other.settings, seen.settings))
    if not (is_slow_outside or disagrees) or any(other.until + pause_seconds <= seen.since for other in marked):
        return seen
    return replace(seen, is_disturbed=True, is_doubtful=not is_slow_outside)


def _select_same(seen: Occurrence, others: Iterable[Occurrence]) -> list[Writes]:
    """Return the writes of other occurrences with the same settings, of which about as many were under way."""
    parallel = 0.0 if seen.writes is None else seen.writes.parallel
    same = filter(None, (other.writes for other in others if is_same(other.settings, seen.settings)))
    return [writes for writes in same if max(parallel, writes.parallel) < SAME_FACTOR * min(parallel, writes.parallel)]


def describe_capacity(capacity: Capacity) -> str:
    """Say what the higher settings did to the writes, as part of a sentence."""
    before, after = capacity.before, capacity.after
    old, new = (format_value(writes.seconds, Unit.SECONDS) for writes in (before, after))
    text = f"with {capacity.tried_workers:g} reconcile workers a write took {new}"
    if capacity.is_compared:
        text += f" instead of {old}"
    return f"{text}, and {after.failed_count:,} timed out or were refused" if has_new_failures(before, after) else text
