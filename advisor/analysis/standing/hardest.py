"""Keeps the hardest loads of an operator, at most `MAX_LOADS`, and recognises a load that comes again.

A load is a piece of work that the operator has had to do, such as a nightly burst of RayJobs. Each time that it comes
is an *occurrence*. An occurrence that no outage and no slow API server has disturbed is a *trial* of the settings that
ran then. One occurrence of each kept load is *modelled*: its figures predict the load under other settings.

Loads of one kind are the same load if their sizes are within `SIMILAR_LOAD_FACTOR`, unless a burst that was in time
came much more slowly (`_is_repeat_of`). Suppose that this factor is 1.5, and that these bursts of RayJobs come on five
nights, with their sizes in creations:

    1. size 700, late with 1 worker      is kept, and modelled
    2. size 900, late with 1 worker      is the same load; its count is 2, and its model stays
    3. size 600, in time with 4 workers  is the same load; it now has a trial that shows 4 workers to suffice
    4. size 2,000, late with 4 workers   is harder, and takes the place of that load
    5. size 700, in time with 4 workers  is dropped, since settings that serve 2,000 also serve 700

A model is not replaced without a reason, so that the recommendation does not move with the noise of each night.
`_stands_for` lists the reasons.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.loads.kept import KeptLoad
from advisor.advice.server.capacity import find_capacity
from advisor.advice.server.rows import Row
from advisor.advice.server.table import EMPTY_TABLE, ServerTable
from advisor.analysis.standing.disturbance import mark_disturbed
from advisor.analysis.standing.sightings import Sighting
from advisor.delay.measure import CALM_SECONDS
from advisor.model.advice import KEPT_SECONDS, Capacity, HardLoad, LoadKind, Occurrence
from advisor.model.incident import SIMILAR_LOAD_FACTOR, Category, Objective
from advisor.model.setting_table import SettingName
from advisor.model.signal import Window
from advisor.signals.requests.sizes import LoadSize, size_arrivals

MAX_LOADS: Final = 4
"""At most this many loads are kept, because each load needs its own simulations in every search for settings."""
_MAX_MODEL_DELAY_FACTOR: Final = 2.0
"""If a kept load comes again and is late, with more than this many times the measured delay of its modelled occurrence,
the old model cannot explain it, so the new occurrence is modelled instead. That does not apply to a disturbed
occurrence, or if the modelled delay is 0 or unknown. With other settings, a late occurrence is modelled whatever its
delay is."""
_MAX_OCCURRENCES: Final = 8
"""A kept load remembers at most this many occurrences: its worst one, and the most recent ones. A load often has fewer,
because a new occurrence replaces an earlier one with the same settings and the same result (`_is_superseded`)."""
_MARGIN_SECONDS: Final = 600.0
"""When a load is read again at full resolution, this much time before and after it is read too. Coarse samples show the
load's beginning and end only roughly, and the time around the load shows the usual arrivals."""


class Pick(NamedTuple):
    """A load that has been picked to be kept. A new load has no model yet, since making one can take seconds."""

    load: HardLoad  # with all of its occurrences so far
    modelled: Occurrence  # the occurrence that the load's model is made from
    origin: KeptLoad | Sighting  # the kept load that has the model already, or the sighting to make the model from


def pick_hardest(
    kept: Iterable[KeptLoad], sightings: Iterable[Sighting], server: ServerTable = EMPTY_TABLE
) -> list[Pick]:
    """Return the loads to keep, the hardest first, after new `sightings` have been added to the `kept` loads.

    The sightings must be in order of time. Each is counted as another occurrence of a kept load, or takes the place of
    easier loads of its kind, or becomes a further load, or is dropped. At most `MAX_LOADS` loads remain. Late loads
    rank first, by their delay, and the others follow by their size. The loads are sorted only when a load is added or
    takes the place of another. A further occurrence of a kept load leaves the order as it is.

    A sighting that has failed was an outage and is dropped, unless the `server`'s table shows an overload at its time.
    """
    capacity = find_capacity(server.rows)
    picks = [_outdate(_pick_kept(kept_load), server.refutation) for kept_load in kept]
    for sighting in sightings:
        occurrence = _mark_if_disturbed(sighting, picks)
        new = Pick(replace(sighting.load, occurrences=(occurrence,)), occurrence, sighting)
        if occurrence.is_disturbed or not sighting.has_failed or _has_overloaded(sighting, capacity):
            picks = [_outdate(pick, server.refutation) for pick in _add(picks, new)]
    return picks


def _pick_kept(kept: KeptLoad) -> Pick:
    return Pick(kept.load, kept.modelled, kept)


def _mark_if_disturbed(sighting: Sighting, picks: Iterable[Pick]) -> Occurrence:
    """Return the occurrence of a sighting, marked as disturbed if it is a late burst that met a slow API server.

    The burst's writes are compared with those of earlier bursts of the same size. If the writes were slower than these
    explain, the burst is usually no trial of its settings; `mark_disturbed` has the rule and its exceptions. An
    occurrence that is no burst, or is disturbed already, is returned unchanged.
    """
    load = sighting.load
    occurrence = load.occurrences[0]
    if occurrence.is_disturbed or not load.is_burst:
        return occurrence
    earlier_occurrences: list[Occurrence] = []
    for pick in picks:
        if not _have_comparable_writes(pick.load, load):
            continue
        # A burst that still goes on may grow to the size of any larger burst, so it is compared with those too.
        if _have_same_size(pick.load, load) or (sighting.is_ongoing and pick.load.size > load.size):
            earlier_occurrences += pick.load.occurrences
    return mark_disturbed(occurrence, earlier_occurrences, sighting.around)


def _have_comparable_writes(load: HardLoad, other: HardLoad) -> bool:
    """Whether two loads are bursts whose writes can be compared: bursts of the same kind, or of the same size.

    The same size means within `SIMILAR_LOAD_FACTOR`. That is enough, because metrics may show a burst as RayJobs on
    one night, and as Pods on the next.
    """
    if not load.is_burst or not other.is_burst:
        return False
    return load.kind is other.kind or _have_same_size(load, other)


def _have_same_kind(load: HardLoad, other: HardLoad) -> bool:
    """Whether two loads are of the same kind, such as two bursts of RayJobs.

    A burst whose objects no metric has counted has the kind Pods, but may really consist of anything. So it counts as
    being of the same kind as any burst whose size is within `SIMILAR_LOAD_FACTOR` of its own.
    """
    if load.kind is other.kind:
        return True
    is_one_uncounted = _is_uncounted(load) or _is_uncounted(other)
    return is_one_uncounted and _have_comparable_writes(load, other)


def _is_uncounted(load: HardLoad) -> bool:
    return load.kind is LoadKind.PODS and load.object_count is None


def _have_same_size(load: HardLoad, other: HardLoad) -> bool:
    """Whether the larger of two loads is at most `SIMILAR_LOAD_FACTOR` times as large as the smaller."""
    return _size_work(load).is_similar(_size_work(other))


def _size_work(load: HardLoad) -> LoadSize:
    """Return a load's size without its pace, which matters only if it was in time (`_is_repeat_of`)."""
    return LoadSize(work=load.size)


def _has_overloaded(sighting: Sighting, capacity: Capacity | None) -> bool:
    """Whether the failures during a load came from its own parallel Pods, and so were no outage."""
    if capacity is None or not capacity.has_failures:
        return False
    return sighting.window.start <= capacity.time <= sighting.window.end + CALM_SECONDS


def add_capacity(kept: KeptLoad, capacity: Capacity | None) -> KeptLoad:
    """Return a load with the API server's capacity if it is a burst that has had the workers to meet it."""
    load = kept.load
    most_workers = max(occurrence.settings.get(SettingName.CONCURRENCY, 0.0) for occurrence in load.occurrences)
    has_met_it = capacity is not None and load.is_burst and most_workers >= capacity.workers
    return replace(kept, load=replace(load, capacity=capacity if has_met_it else None))


def _outdate(pick: Pick, refutation: Row | None) -> Pick:
    """Return a load that knows that the API server's capacity was refuted since it first came.

    The load loses its earlier occurrences with more workers than the refuting row had, unless it has no other trials.
    Their writes queued at the old capacity, so they no longer say what that many workers would do.
    """
    load = pick.load
    if refutation is None or load.occurrences[0].until > refutation.since:
        return pick
    valid_occurrences = tuple(
        occurrence
        for occurrence in load.occurrences
        if occurrence.until > refutation.since
        or occurrence.settings.get(SettingName.CONCURRENCY, 0.0) <= refutation.workers
    )
    load = replace(load, capacity_rose_at=refutation.since)
    shortened = replace(load, occurrences=valid_occurrences)
    return pick._replace(load=shortened if shortened.trials else load)


def list_close_windows(coarse_picks: Sequence[Pick]) -> list[Window]:
    """Return the times of the new loads that have to be read again at full resolution.

    A long range of a Prometheus is first read with coarse samples, which are enough to find the loads but not to model
    them. Of each new load, the modelled occurrence is read again. So is its last trial, if that had other settings.
    """
    occurrences = []
    for pick in coarse_picks:
        if not isinstance(pick.origin, Sighting):
            continue
        occurrences.append(pick.modelled)
        last_trial = pick.load.trials[-1]
        if not last_trial.values.is_same(pick.modelled.settings):
            occurrences.append(last_trial)
    return [Window(each.since - _MARGIN_SECONDS, each.until + _MARGIN_SECONDS) for each in occurrences]


def restore_counts(picks: Sequence[Pick], coarse_picks: Sequence[Pick]) -> list[Pick]:
    """Return the loads that were read at full resolution, counting also the occurrences that were not read again."""
    return [pick._replace(load=replace(pick.load, count=_find_highest_count(pick, coarse_picks))) for pick in picks]


def _find_highest_count(pick: Pick, others: Sequence[Pick]) -> int:
    """Return how often a load has come: its own count, or that of the same load among `others` if that is higher.

    A load that was put together again from a few of its occurrences has too low a count. `others` have the full counts.
    """
    same_loads = [other for other in others if _have_same_kind(other.load, pick.load) and _is_repeat_of(other, pick)]
    return max((pick.load.count, *(other.load.count for other in same_loads)))


def join_loads(*parts: Sequence[KeptLoad]) -> tuple[KeptLoad, ...]:
    """Return the hardest of several lists of kept loads, as if all their occurrences had been seen in order of time.

    The service uses this to add the loads of a past time to those that it has collected itself. A load that is in
    several lists comes out once, with the occurrences from all lists, except those that later ones make needless or
    that exceed `_MAX_OCCURRENCES`. The counts of the lists are not added up. The occurrences are counted anew, and the
    load's highest count in one list is taken if that is more. Joining the same list again changes nothing.
    """
    all_loads = [kept for part in parts for kept in part]
    single_occurrences = [
        Pick(replace(kept.load, count=1, occurrences=(occurrence,)), occurrence, kept)
        for kept in all_loads
        for occurrence in kept.load.occurrences
    ]
    picks: list[Pick] = []
    for new in sorted(single_occurrences, key=lambda pick: pick.modelled.since):
        picks = _add(picks, new)

    original_picks = [_pick_kept(kept) for kept in all_loads]
    return tuple(
        replace(pick.origin, load=replace(pick.load, count=_find_highest_count(pick, original_picks)))
        for pick in picks
        if isinstance(pick.origin, KeptLoad)
    )


def make_kept(pick: Pick, *, may_simulate: bool) -> KeptLoad:
    """Return a picked load together with its model, in the form in which it is stored.

    A pick whose `origin` is a kept load keeps that load's model. For a pick from a sighting, the model is made now, and
    the busiest objects and namespaces are named. The simulator is fitted to such a load if `may_simulate` is true,
    unless the sighting has failed or is a mere clean-up (see `Sighting.make_model`).
    """
    if isinstance(pick.origin, KeptLoad):
        return replace(pick.origin, load=pick.load)
    sighting = pick.origin
    model = sighting.make_model(may_simulate=may_simulate)
    return KeptLoad(load=sighting.reader.name_busiest(pick.load, sighting.window), modelled=pick.modelled, model=model)


def forget_old(kept: Iterable[KeptLoad], now: float) -> list[KeptLoad]:
    """Return the kept loads without their occurrences that ended `KEPT_SECONDS` or more before the Unix time `now`.

    A load is dropped if none of its occurrences remains, or if only disturbed ones do.
    """
    remaining_loads = []
    for kept_load in kept:
        occurrences = kept_load.load.occurrences
        recent_occurrences = tuple(occurrence for occurrence in occurrences if now - occurrence.until < KEPT_SECONDS)
        load = replace(kept_load.load, occurrences=recent_occurrences)
        if load.trials:
            remaining_loads.append(replace(kept_load, load=load))
    return remaining_loads


def judge_again(kept: KeptLoad, objective: Objective) -> KeptLoad:
    """Return a kept load with each occurrence judged as late or in time by a new objective.

    The single requests are gone by now. So an occurrence is late if the delay of its slow requests (at the objective's
    percentile) is more than the new objective allows. That delay stays as it was stored, even if the new objective is
    about another share of the requests. If that delay is unknown, the median delay is taken. An occurrence with neither
    figure stays as it is.
    """
    allowed_seconds = kept.model.fit_objective(objective).get_allowed_seconds(kept.model.pod_count)

    def judge(occurrence: Occurrence) -> Occurrence:
        delay_seconds = occurrence.slow_seconds or occurrence.delay_seconds
        if delay_seconds is None:
            return occurrence
        return replace(occurrence, is_late=delay_seconds > allowed_seconds)

    load = replace(kept.load, occurrences=tuple(judge(occurrence) for occurrence in kept.load.occurrences))
    return replace(kept, load=load, modelled=judge(kept.modelled))


def _add(picks: Sequence[Pick], new: Pick) -> list[Pick]:
    """Return the picks after a new occurrence of a load, in one of three ways.

    1. The occurrence is disturbed. It never becomes a load of its own. If it repeats a kept load, it is added to that
       load, so that the user sees it beside the trials. Otherwise it is dropped.
    2. A kept load stands for the new one (`_stands_for`). The new occurrence is added to that load if it repeats it,
       and is dropped if it is clearly smaller, or is a burst that was in time and came much more slowly
       (`_is_repeat_of`).
    3. Otherwise the new load is added. It takes the place of the kept loads of its kind that are no harder
       (`_is_no_harder`), and only the `MAX_LOADS` hardest loads remain. The new load need not be among them.
    """
    if new.modelled.is_disturbed:
        return _add_to_repeated(picks, [pick for pick in picks if _have_same_kind(pick.load, new.load)], new)
    covering_picks = [pick for pick in picks if _stands_for(pick, new)]
    if covering_picks:
        return _add_to_repeated(picks, covering_picks, new)

    replaced_picks = [pick for pick in picks if _is_no_harder(pick.load, new.load)]
    for replaced in replaced_picks:
        new = _inherit(new, replaced)
    other_picks = [pick for pick in picks if pick not in replaced_picks]
    return sorted((*other_picks, new), key=lambda pick: _rank_by_hardness(pick.load), reverse=True)[:MAX_LOADS]


def _add_to_repeated(picks: Sequence[Pick], candidates: Sequence[Pick], new: Pick) -> list[Pick]:
    """Return all picks, with the new occurrence added to each of the `candidates` that it is a repeat of."""
    updated_picks = []
    for pick in picks:
        is_repeated = pick in candidates and _is_repeat_of(new, pick)
        updated_picks.append(_add_occurrence(pick, new) if is_repeated else pick)
    return updated_picks


def _inherit(new: Pick, replaced: Pick) -> Pick:
    """Return a new load with what it takes over from the kept load that it replaces.

    The new load takes over the time at which the server's capacity last rose. It takes over the earlier occurrences and
    their count only if it is the same load. That is so if the replaced load is a repeat of the new one by
    `_is_repeat_of`, which mainly means a size within `SIMILAR_LOAD_FACTOR`. It is also so, at any size, if the
    replaced load's last occurrence overlaps the new one in time, as when it was only its beginning. In any other case
    they are dropped, since the trials of a clearly smaller load say nothing about the larger one.
    """
    load = replace(new.load, capacity_rose_at=new.load.capacity_rose_at or replaced.load.capacity_rose_at)
    new = new._replace(load=load)
    is_same_load = _is_repeat_of(replaced, new) or _overlap(replaced.load.occurrences[-1], new.modelled)
    if not is_same_load:
        return new
    load_with_history = replace(load, count=replaced.load.count, occurrences=replaced.load.occurrences)
    return _add_occurrence(new._replace(load=load_with_history), new)


def _stands_for(kept: Pick, new: Pick) -> bool:
    """Whether a kept load and its model can stand for a new load, so that the recommendation has no reason to move.

    The new load must be no harder than the kept one (`_is_no_harder`): of the same kind, at most
    `SIMILAR_LOAD_FACTOR` times as large, and not late unless the kept load has been late too. Even then, the result
    is False in three cases:

    - The kept load is more than `SIMILAR_LOAD_FACTOR` times as large, and last came more than half of `KEPT_SECONDS`
      before the new one. It will soon be forgotten, and the smaller load must have its own place by then.
    - The new load is late with other settings than the modelled ones, or with more than `_MAX_MODEL_DELAY_FACTOR` times
      the modelled delay.
    - The new load is late, and the kept model is from before the API server's capacity rose.
    """
    if not _is_no_harder(new.load, kept.load):
        return False
    seconds_since_kept_came = new.modelled.until - kept.load.occurrences[-1].until
    will_soon_be_forgotten = seconds_since_kept_came > KEPT_SECONDS / 2.0
    if will_soon_be_forgotten and not _size_work(new.load).is_as_large(_size_work(kept.load)):
        return False
    if _needs_own_model(new.modelled, kept.modelled):
        return False
    is_model_outdated = kept.modelled.until <= (kept.load.capacity_rose_at or -math.inf) < new.modelled.until
    return not (is_model_outdated and new.modelled.is_late)


def _needs_own_model(latest: Occurrence, modelled: Occurrence) -> bool:
    """Whether the latest occurrence of a load is late in a way that the load's model was not fitted to.

    That is so if it is late with other settings than the `modelled` occurrence had, or with more than
    `_MAX_MODEL_DELAY_FACTOR` times that occurrence's delay. If either delay is unknown, or the modelled one is 0, only
    the settings decide. An occurrence that is in time never needs a model of its own.
    """
    if not latest.is_late:
        return False
    latest_seconds = latest.delay_seconds or 0.0
    modelled_seconds = modelled.delay_seconds or math.inf
    is_much_later = latest_seconds > _MAX_MODEL_DELAY_FACTOR * modelled_seconds
    return is_much_later or not latest.values.is_same(modelled.settings)


def _is_no_harder(load: HardLoad, other: HardLoad) -> bool:
    """Whether `load` is of the same kind as `other`, not clearly larger, and not late unless `other` is too.

    Clearly larger means by more than `SIMILAR_LOAD_FACTOR`. So two late bursts of RayJobs of about the same size are
    each no harder than the other. The result is False if only one of the two is a clean-up.
    """
    is_cleanup = load.category is Category.CLEANUP
    is_other_cleanup = other.category is Category.CLEANUP
    if is_cleanup != is_other_cleanup or not _have_same_kind(load, other):
        return False
    is_no_larger = _size_work(other).is_as_large(_size_work(load))
    return is_no_larger and (other.worst.is_late or not load.worst.is_late)


def _is_repeat_of(repeat: Pick, original: Pick) -> bool:
    """Whether a load is another occurrence of a load of the same kind: the two have about the same size.

    Suppose that 60 RayJobs came within 10 s and were late. If 60 come within two minutes and are in time, that does not
    show that the settings serve the quick burst. So a burst that was in time is no repeat if it came clearly more
    slowly. The kinds are not compared here; the caller does that.
    """
    if not _have_same_size(repeat.load, original.load):
        return False
    return repeat.modelled.is_late or not _has_come_more_slowly(repeat, original)


def _has_come_more_slowly(repeat: Pick, original: Pick) -> bool:
    """Whether a burst's objects arrived at a clearly lower pace, by the measure of the verdicts on changes.

    If the arrivals are not known, as of Pods, the times in which the two were served have to stand for them.
    """
    arrivals, original_arrivals = repeat.load.arrivals, original.load.arrivals
    if arrivals is not None and original_arrivals is not None:
        return arrivals.is_stream and not size_arrivals(arrivals).is_as_large(size_arrivals(original_arrivals))
    repeat_seconds = repeat.modelled.until - repeat.modelled.since
    original_seconds = original.modelled.until - original.modelled.since
    return repeat.load.is_burst and repeat_seconds > SIMILAR_LOAD_FACTOR * original_seconds + CALM_SECONDS


def _add_occurrence(kept: Pick, new: Pick) -> Pick:
    """Return a kept load with the occurrence of `new` as its latest, and usually with a count that is one higher.

    Earlier occurrences that the new one makes needless are dropped, except the first of several disturbed ones
    (`_find_begin_of_spell`). If more than `_MAX_OCCURRENCES` remain, the oldest are dropped too, except the worst of
    the earlier ones. The count stays the same for steady work, which never stops, and for an occurrence that overlaps
    the previous one, which is only a longer view of the same time.
    """
    load = kept.load
    latest = new.modelled
    spell_begin = _find_begin_of_spell(load, latest)
    remaining = (
        earlier for earlier in load.occurrences if earlier is spell_begin or not _is_superseded(earlier, latest)
    )
    occurrences = (*remaining, latest)
    if len(occurrences) > _MAX_OCCURRENCES:
        worst = load.worst
        most_recent = occurrences[-(_MAX_OCCURRENCES - 1) :]
        occurrences = (worst, *(occurrence for occurrence in most_recent if occurrence != worst))

    is_continuation = load.kind is LoadKind.STEADY or _overlap(load.occurrences[-1], latest)
    count = load.count if is_continuation else load.count + 1
    return kept._replace(load=replace(load, count=count, occurrences=occurrences))


def _find_begin_of_spell(load: HardLoad, latest: Occurrence) -> Occurrence | None:
    """Return the first disturbed occurrence with the settings of ``latest``, if ``latest`` is disturbed too.

    `mark_disturbed` excuses a slow API server for `disturbance._SLOW_SPELL_SECONDS` from that first occurrence. If the
    load forgot it, a burst that comes at shorter intervals would begin the spell anew each time, and would be excused
    for ever.

    The result is None if there is no such occurrence. One that overlaps ``latest`` does not count, since ``latest`` is
    only a longer view of the same time.
    """
    if not latest.is_disturbed:
        return None
    for earlier in load.occurrences:
        if earlier.is_disturbed and earlier.values.is_same(latest.settings) and not _overlap(earlier, latest):
            return earlier
    return None


def _is_superseded(earlier: Occurrence, latest: Occurrence) -> bool:
    """Whether the latest occurrence of a load makes an earlier one needless. Both must have had the same settings.

    A disturbed occurrence gives way to any later one. An undisturbed one gives way only to another undisturbed one: if
    both were late or both in time, or if the earlier one was only the timely beginning of the latest, which was late.
    So a load keeps its last late and its last timely trial for each set of settings.
    """
    if not earlier.values.is_same(latest.settings):
        return False
    if earlier.is_disturbed:
        return True
    if latest.is_disturbed:
        return False
    has_same_result = earlier.is_late is latest.is_late
    was_only_its_beginning = latest.is_late and _overlap(earlier, latest)
    return has_same_result or was_only_its_beginning


def _overlap(first: Occurrence, second: Occurrence) -> bool:
    """Whether two occurrences share some time. Two that only touch, with one ending as the other begins, do not."""
    return first.since < second.until and second.since < first.until


def _rank_by_hardness(load: HardLoad) -> tuple[bool, float]:
    """Return a sort key that is higher for a harder load.

    A load is late if any of its trials was; a disturbed occurrence does not count. Every late load is harder than every
    other load. Late loads are ordered by their worst delay, and the others by their size. That usually puts bursts
    before steady work: a burst's size is the large number of its creations, and the size of steady work is the few
    objects that are in work at a time.
    """
    worst = load.worst
    if worst.is_late:
        return True, worst.delay_seconds or 0.0
    return False, load.size
