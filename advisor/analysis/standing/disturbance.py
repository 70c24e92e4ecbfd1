"""Recognises a burst that an outage or a slow API server has made late, and that says nothing about its settings."""

import math
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR, SAME_FACTOR, has_more_failures
from advisor.model.advice import OUTAGE_RATIO, Occurrence, Writes

_SLOW_SPELL_SECONDS: Final = 3600.0
"""Late bursts that meet a slow API server are excused as one slow spell, which means that they are marked as disturbed.
A burst is no longer excused if an excused burst with the same settings ended at least this long before it began. The
server is then taken to stay slow, and the burst counts as evidence on its settings. A kept load remembers the first
excused burst of a spell (`hardest._find_begin_of_spell`), so further excused bursts do not prolong this time."""


def is_outage(writes: Writes) -> bool:
    """Whether so many creations failed that possibly no Pod was created at all.

    That is the case once the ratio of failures to successes reaches `OUTAGE_RATIO`, because Services and Events still
    succeed while all Pods fail. It is also the case if most failures were server errors that came too quickly for a
    timeout (`has_outage`).
    """
    return writes.has_outage or writes.failed_count >= OUTAGE_RATIO * writes.count


def mark_disturbed(burst: Occurrence, earlier: Sequence[Occurrence], around: Sequence[Writes]) -> Occurrence:
    """Return a late burst marked as disturbed if a slow API server, rather than its settings, may have made it late.

    A disturbed burst is no evidence against its settings. There are two cases:

    - The burst's writes took at least `FAR_FACTOR` times the usual time, and so did even the quickest writes ``around``
      it. Writes around it count only if no more of them were under way than in the burst. The server then had a problem
      of its own, and the burst is marked as disturbed.
    - Otherwise, the burst's own writes took at least `CLEAR_FACTOR` times the usual time, and there are comparable
      earlier bursts. It is open which measurement is the usual one, so the burst is marked as disturbed and as
      doubtful. This does not apply if writes began to fail, because timeouts and 429 responses must not be risked a
      second time.

    Comparable bursts had the same settings and about as many parallel writes. The usual time is that of the slowest
    comparable burst in ``earlier``, or of the slowest earlier burst if none is comparable. Disturbed bursts do not
    count. Without any earlier measurement, no burst is marked.

    If an earlier burst with these settings was already marked as disturbed, the platform has changed, and this burst is
    returned unchanged. In the first case, that applies only if the marked burst ended at least `_SLOW_SPELL_SECONDS`
    before this burst began. A burst is also returned unchanged if it was in time, or if its writes were not measured
    apart from the operator's own limits.
    """
    writes = burst.writes
    if writes is None or writes.is_distorted or not burst.is_late:
        return burst
    trials = [other for other in earlier if not other.is_disturbed]
    comparable_writes = _select_comparable_writes(burst, trials)
    usual_seconds = _get_usual_seconds(comparable_writes, trials)

    # Writes around the burst say nothing about the server if even more of them were under way than in the burst.
    around_seconds = min((other.seconds for other in around if other.parallel <= writes.parallel), default=0.0)
    is_server_slow = min(writes.seconds, around_seconds) >= FAR_FACTOR * usual_seconds
    is_slower_than_trials = bool(comparable_writes) and writes.seconds >= CLEAR_FACTOR * usual_seconds
    has_begun_to_fail = any(has_more_failures(writes, other) for other in comparable_writes)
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
    excused_bursts = (other for other in earlier if other.is_disturbed and other.values.is_same(burst.settings))
    return any(other.until + min_gap_seconds <= burst.since for other in excused_bursts)


def _select_comparable_writes(burst: Occurrence, others: Iterable[Occurrence]) -> list[Writes]:
    """Return the writes of the other bursts that had the same settings, and about as many writes in parallel.

    "About as many" means that the larger number is less than `SAME_FACTOR` times the smaller one.
    """
    if burst.writes is None:
        return []
    comparable_writes = []
    for other in others:
        if other.writes is None or not other.values.is_same(burst.settings):
            continue
        fewer, more = sorted((burst.writes.parallel, other.writes.parallel))
        if more < SAME_FACTOR * fewer:
            comparable_writes.append(other.writes)
    return comparable_writes
