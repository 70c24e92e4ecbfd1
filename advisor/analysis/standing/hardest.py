"""Keeps the few hardest loads of each kind, and recognises one that comes again."""

import math
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.server_capacity import has_new_failures, has_risen, mark_disturbed, measure_capacity
from advisor.advice.values import is_same
from advisor.analysis.diagnosing import diagnose_input
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing.sightings import LoadFinder, Seen, Sighting
from advisor.delay.measure import CALM_SECONDS
from advisor.model.advice import KEPT_SECONDS, Capacity, HardLoad, LoadKind, Occurrence
from advisor.model.incident import Category, Objective
from advisor.model.signal import Window

MAX_LOADS: Final = 4
"""Each costs its own simulations in every search."""
_SAME_FACTOR: Final = 1.5
"""Loads whose sizes differ by less are the same, as in comparisons (`ComparisonRules.load_factor`)."""
_REFIT_FACTOR: Final = 2.0
"""A model of a load has its delay within this factor, and so does not reproduce a longer one."""
_MAX_OCCURRENCES: Final = 8
_MARGIN_SECONDS: Final = 600.0
"""Read before and after a load: coarse samples show its ends only roughly, and this time shows the usual arrivals."""


class Pick(NamedTuple):
    """A load that is to be kept; a new one has no model yet, which takes a calibration."""

    load: HardLoad
    modelled: Occurrence
    origin: KeptLoad | Sighting


def pick_hardest(kept: Iterable[KeptLoad], sightings: Iterable[Sighting]) -> list[Pick]:
    """Return the loads to keep, the hardest first."""
    picks = [Pick(known.load, known.modelled, known) for known in kept]
    for sighting in sightings:
        seen = _mark(sighting, picks)
        new = Pick(replace(sighting.load, occurrences=(seen,)), seen, sighting)
        picks = _add(picks, new) if seen.is_disturbed else _add_trial(picks, new, sighting)
    return picks


def _mark(sighting: Sighting, picks: Iterable[Pick]) -> Occurrence:
    """Return the occurrence of a sighting, marked if it is a burst that met a slow API server."""
    load, seen = sighting.load, sighting.load.occurrences[0]
    if seen.is_disturbed or not load.is_burst:
        return seen
    alike = (pick.load for pick in picks if _has_alike_writes(pick.load, load))
    # A burst that goes on may grow to the size of any larger one.
    same = (other for other in alike if _has_same_size(other, load) or (sighting.goes_on and other.size > load.size))
    return mark_disturbed(seen, [earlier for other in same for earlier in other.occurrences], sighting.around)


def _add_trial(picks: Sequence[Pick], new: Pick, sighting: Sighting) -> list[Pick]:
    """Add a trial, and what it shows of the API server's capacity."""
    capacity = _find_capacity(sighting, picks)
    is_overload = capacity is not None and has_new_failures(capacity.before, capacity.after)
    if sighting.has_failed and not is_overload:
        return list(picks)
    if sighting.goes_on and not is_overload:  # the first writes of a burst are often its slowest
        return _add(picks, new)
    picks = _add([_drop_capacity(pick, new) if _shows_more(new, pick) else pick for pick in picks], new)
    return [
        pick._replace(load=replace(pick.load, capacity=capacity))
        if capacity is not None and _has_alike_writes(pick.load, new.load)
        else pick
        for pick in picks
    ]


def _has_alike_writes(load: HardLoad, other: HardLoad) -> bool:
    """Whether two loads are bursts of one kind, or of one size: metrics may give the same burst another kind."""
    return load.is_burst and other.is_burst and (load.kind is other.kind or _has_same_size(load, other))


def _is_same_kind(load: HardLoad, other: HardLoad) -> bool:
    """Whether two loads are of one kind. A burst whose objects no series has counted may be any of its size."""
    is_uncounted = any(one.kind is LoadKind.PODS and one.object_count is None for one in (load, other))
    return load.kind is other.kind or (is_uncounted and _has_alike_writes(load, other))


def _has_same_size(load: HardLoad, other: HardLoad) -> bool:
    return max(load.size, other.size) <= _SAME_FACTOR * min(load.size, other.size)


def _find_capacity(sighting: Sighting, picks: Iterable[Pick]) -> Capacity | None:
    """Compare the writes of a burst with those of earlier ones. Without a burst, slow writes have another cause."""
    load = sighting.load
    earlier = [seen for pick in picks if _has_alike_writes(pick.load, load) for seen in pick.load.occurrences]
    return measure_capacity(load.occurrences[0], earlier, sighting.around) if load.is_burst else None


def _shows_more(new: Pick, known: Pick) -> bool:
    """Whether a new burst shows more capacity than a kept load has met."""
    load = known.load
    # A much smaller burst may be the load's own tail, whose writes are not Pods and pass no webhook.
    is_comparable = _has_alike_writes(load, new.load) and _SAME_FACTOR * new.load.size >= load.size
    return is_comparable and load.capacity is not None and has_risen(load.capacity, new.modelled, load.trials)


def _drop_capacity(known: Pick, new: Pick) -> Pick:
    """Return a load without its capacity, and without the trials of more workers, whose writes queued at that."""
    load, workers = known.load, new.modelled.settings.get("concurrency", math.inf)
    valid = tuple(seen for seen in load.occurrences if seen.settings.get("concurrency", 0.0) <= workers)
    load = replace(load, capacity=None, capacity_rose_at=new.modelled.since, occurrences=valid or load.occurrences)
    return known._replace(load=load)


def pick_from_close(
    kept: Iterable[KeptLoad],
    coarse: Sequence[Pick],
    read_closely: Callable[[Window], LoadedInput],
    options: Options,
) -> list[Pick]:
    """Read the loads that coarse samples show at full resolution, and pick again.

    Of each, that is the occurrence that stands for it, and the last one if it had other settings.
    """
    sightings = []
    for pick in (pick for pick in coarse if isinstance(pick.origin, Sighting)):
        last = pick.load.trials[-1]
        for seen in (pick.modelled,) if is_same(last.settings, pick.modelled.settings) else (pick.modelled, last):
            around = Window(seen.since - _MARGIN_SECONDS, seen.until + _MARGIN_SECONDS)
            close = read_closely(around)
            finder = LoadFinder(close, diagnose_input(close, options), options, is_last=True)
            sightings += finder.list_sightings(Seen())[0]
    picks = pick_hardest(kept, sorted(sightings, key=lambda sighting: sighting.window.start))
    return [pick._replace(load=replace(pick.load, count=_count_all(pick, coarse))) for pick in picks]


def _count_all(close: Pick, coarse: Sequence[Pick]) -> int:
    """Return how often a load came, also at the times that were not read closely."""
    same = (pick for pick in coarse if _is_same_kind(pick.load, close.load) and _repeats(pick, close))
    return max((close.load.count, *(pick.load.count for pick in same)))


def join_loads(*parts: Sequence[KeptLoad]) -> tuple[KeptLoad, ...]:
    """Return the hardest of the loads that were collected apart, as if they had been seen in order of time."""
    picks: list[Pick] = []
    repeats = [(seen, known) for part in parts for known in part for seen in known.load.occurrences]
    for seen, known in sorted(repeats, key=lambda repeat: repeat[0].since):
        picks = _add(picks, Pick(replace(known.load, count=1, occurrences=(seen,)), seen, known))
    everything = [Pick(known.load, known.modelled, known) for part in parts for known in part]
    return tuple(
        replace(pick.origin, load=replace(pick.load, count=_count_all(pick, everything)))
        for pick in picks
        if isinstance(pick.origin, KeptLoad)
    )


def make_kept(pick: Pick, *, simulates: bool) -> KeptLoad:
    """Return a picked load with its model; a new one is calibrated if it ``simulates``."""
    if isinstance(sighting := pick.origin, KeptLoad):
        return replace(sighting, load=pick.load)
    model = sighting.make_model(simulates=simulates)
    return KeptLoad(load=sighting.reader.name_busiest(pick.load, sighting.window), modelled=pick.modelled, model=model)


def forget_old(kept: Iterable[KeptLoad], now: float) -> list[KeptLoad]:
    """Return the loads without the occurrences that no longer count, and without those that have no other trial."""
    left = []
    for known in kept:
        recent = tuple(seen for seen in known.load.occurrences if now - seen.until < KEPT_SECONDS)
        if (load := replace(known.load, occurrences=recent)).trials:
            left.append(replace(known, load=load))
    return left


def judge_again(known: KeptLoad, objective: Objective) -> KeptLoad:
    """Return a load as another objective rates it, by the delay of its slow requests."""
    category = Category.CLEANUP if known.model.is_cleanup else Category.START
    allowed_seconds = objective.get_allowed_seconds(known.model.pod_count, category)

    def judge(seen: Occurrence) -> Occurrence:
        seconds = seen.slow_seconds or seen.delay_seconds
        return seen if seconds is None else replace(seen, is_late=seconds > allowed_seconds)

    load = replace(known.load, occurrences=tuple(map(judge, known.load.occurrences)))
    return replace(known, load=load, modelled=judge(known.modelled))


def _add(picks: Sequence[Pick], new: Pick) -> list[Pick]:
    if new.modelled.is_disturbed:  # it is shown beside the trials of its load, and stands for none
        is_same_load = (_is_same_kind(pick.load, new.load) and _repeats(new, pick) for pick in picks)
        return [_add_repeat(pick, new) if is_own else pick for pick, is_own in zip(picks, is_same_load, strict=True)]
    covering = [pick for pick in picks if _covers(pick, new)]
    if covering:
        return [_add_repeat(pick, new) if pick in covering and _repeats(new, pick) else pick for pick in picks]
    replaced = [pick for pick in picks if _is_no_harder(pick.load, new.load)]
    for pick in replaced:
        rose_at = new.load.capacity_rose_at or pick.load.capacity_rose_at
        learnt = replace(new.load, capacity=new.load.capacity or pick.load.capacity, capacity_rose_at=rose_at)
        new = new._replace(load=learnt)
        if _repeats(pick, new) or _overlaps(pick.load.occurrences[-1], new.modelled):
            new = _add_repeat(new._replace(load=_take_history(new.load, pick.load)), new)
    others = [pick for pick in picks if pick not in replaced]
    return sorted((*others, new), key=lambda pick: _rank(pick.load), reverse=True)[:MAX_LOADS]


def _take_history(load: HardLoad, earlier: HardLoad) -> HardLoad:
    return replace(load, count=earlier.count, occurrences=earlier.occurrences)


def _covers(known: Pick, new: Pick) -> bool:
    """Whether a kept load stands for a new one, so that the recommendation has no reason to move."""
    if not _is_no_harder(new.load, known.load):
        return False
    # A smaller load must have its own place before the larger one is forgotten.
    is_fading = new.modelled.until - known.load.occurrences[-1].until > KEPT_SECONDS / 2.0
    if is_fading and known.load.size > _SAME_FACTOR * new.load.size:
        return False
    is_outdated = known.modelled.since < (known.load.capacity_rose_at or 0.0)
    return not (_needs_own_model(new.modelled, known.modelled) or (is_outdated and new.modelled.is_late))


def _needs_own_model(latest: Occurrence, modelled: Occurrence) -> bool:
    """Whether a late occurrence shows what the model was not fitted to: other settings, or a much longer delay."""
    is_much_later = (latest.delay_seconds or 0.0) > _REFIT_FACTOR * (modelled.delay_seconds or math.inf)
    return latest.is_late and (is_much_later or not is_same(latest.settings, modelled.settings))


def _is_no_harder(load: HardLoad, other: HardLoad) -> bool:
    is_same_category = (load.category is Category.CLEANUP) == (other.category is Category.CLEANUP)
    is_no_larger = _is_same_kind(load, other) and is_same_category and load.size <= _SAME_FACTOR * other.size
    return is_no_larger and (other.worst.is_late or not load.worst.is_late)


def _repeats(new: Pick, known: Pick) -> bool:
    """Whether two loads of one kind are the same. A burst that was timely because it came more slowly is another."""
    seconds, known_seconds = (pick.modelled.until - pick.modelled.since for pick in (new, known))
    is_spread_out = new.load.is_burst and seconds > _SAME_FACTOR * known_seconds + CALM_SECONDS
    return _has_same_size(new.load, known.load) and (new.modelled.is_late or not is_spread_out)


def _add_repeat(known: Pick, new: Pick) -> Pick:
    """Count another occurrence.

    Among those with its settings, it takes the place of one that went alike, was disturbed, or was only its beginning.
    """
    seen, load = new.modelled, known.load

    def gives_way(other: Occurrence) -> bool:
        is_told_again = other.is_late is seen.is_late or (seen.is_late and _overlaps(other, seen))
        is_needless = other.is_disturbed or (is_told_again and not seen.is_disturbed)
        return is_needless and is_same(other.settings, seen.settings)

    occurrences = (*(other for other in load.occurrences if not gives_way(other)), seen)
    if len(occurrences) > _MAX_OCCURRENCES:
        occurrences = (load.worst, *(other for other in occurrences[1 - _MAX_OCCURRENCES :] if other != load.worst))
    goes_on = load.kind is LoadKind.STEADY or _overlaps(load.occurrences[-1], seen)
    return known._replace(load=replace(load, count=load.count + (not goes_on), occurrences=occurrences))


def _overlaps(first: Occurrence, second: Occurrence) -> bool:
    return first.since < second.until and second.since < first.until


def _rank(load: HardLoad) -> tuple[bool, float]:
    """Rank late loads by their delay, and after them the others by their size, which puts bursts first."""
    worst = load.worst
    return worst.is_late, (worst.delay_seconds or 0.0) if worst.is_late else load.size
