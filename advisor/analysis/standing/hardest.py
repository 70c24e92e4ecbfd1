"""Keeps the few hardest loads of each kind, and recognises one that comes again."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from advisor.advice.loads.load import Load
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing.sightings import LoadFinder, Seen, Sighting, name_busiest
from advisor.analysis.standing.values import is_at_least, is_same, select_open
from advisor.delay.measure import CALM_SECONDS
from advisor.model.advice import KEPT_SECONDS, HardLoad, Knob, LoadKind, Occurrence
from advisor.model.incident import Objective
from advisor.model.signal import Window

MAX_LOADS: Final = 4
"""Each costs its own simulations in every search."""
_SAME_FACTOR: Final = 1.5
"""Loads whose sizes differ by less are the same, as in comparisons (`ComparisonRules.load_factor`)."""
_MAX_OCCURRENCES: Final = 8
_MARGIN_SECONDS: Final = 600.0
"""Read before and after a load: coarse samples show its ends only roughly, and this time shows the usual arrivals."""
_BURSTS: Final = frozenset({LoadKind.RAYJOBS, LoadKind.RAYSERVICES, LoadKind.RAYCLUSTERS, LoadKind.PODS})


class KeptLoad(msgspec.Struct, frozen=True, kw_only=True):
    """A load with the occurrence that stands for it, and the model of that."""

    load: HardLoad
    modelled: Occurrence
    model: Load
    is_sized: bool = False  # whether a search has taken it into account

    @property
    def name(self) -> str:
        """What identifies it among the loads of an operator."""
        return f"{self.load.kind} {self.modelled.since}"


class Pick(NamedTuple):
    """A load that is to be kept; a new one has no model yet, which takes a calibration."""

    load: HardLoad
    modelled: Occurrence
    origin: KeptLoad | Sighting


def pick_hardest(kept: Iterable[KeptLoad], sightings: Iterable[Sighting], needed: Mapping[str, Knob]) -> list[Pick]:
    """Return the loads to keep, the hardest first; ``needed`` is what the kept ones were found to need."""
    picks = [Pick(known.load, known.modelled, known) for known in kept]
    for sighting in sightings:
        picks = _add(picks, Pick(sighting.load, sighting.load.occurrences[0], sighting), needed)
    return picks


def pick_from_close(
    kept: Iterable[KeptLoad],
    coarse: Sequence[Pick],
    needed: Mapping[str, Knob],
    read_closely: Callable[[Window], LoadedInput],
    options: Options,
) -> list[Pick]:
    """Read the loads that coarse samples show at full resolution, and pick again.

    Of each, that is the occurrence that stands for it, and the last one if it had other settings.
    """
    sightings = []
    for pick in (pick for pick in coarse if isinstance(pick.origin, Sighting)):
        last = pick.load.occurrences[-1]
        for seen in (pick.modelled,) if is_same(last.settings, pick.modelled.settings) else (pick.modelled, last):
            around = Window(seen.since - _MARGIN_SECONDS, seen.until + _MARGIN_SECONDS)
            sightings += LoadFinder(read_closely(around), options).list_sightings(Seen())[0]
    picks = pick_hardest(kept, sorted(sightings, key=lambda sighting: sighting.window.start), needed)
    return [pick._replace(load=replace(pick.load, count=_count_all(pick, coarse))) for pick in picks]


def _count_all(close: Pick, coarse: Sequence[Pick]) -> int:
    """Return how often a load came, also at the times that were not read closely."""
    same = (pick for pick in coarse if pick.load.kind is close.load.kind and _repeats(pick, close))
    return max((close.load.count, *(pick.load.count for pick in same)))


def make_kept(pick: Pick) -> KeptLoad:
    """Return a picked load with its model."""
    if isinstance(pick.origin, KeptLoad):
        return replace(pick.origin, load=pick.load)
    model, signals = pick.origin.finder.make_model(pick.origin.window)
    return KeptLoad(load=name_busiest(pick.load, signals), modelled=pick.modelled, model=model)


def forget_old(kept: Iterable[KeptLoad], now: float) -> list[KeptLoad]:
    """Return the loads without the occurrences that no longer count, and without those that have no other."""
    left = []
    for known in kept:
        if recent := tuple(seen for seen in known.load.occurrences if now - seen.until < KEPT_SECONDS):
            left.append(replace(known, load=replace(known.load, occurrences=recent)))
    return left


def judge_again(known: KeptLoad, objective: Objective) -> KeptLoad:
    """Return a load as another objective rates it, as far as its median delays can tell."""
    occurrences = tuple(
        seen if seen.delay_seconds is None else replace(seen, is_late=seen.delay_seconds > objective.delay_seconds)
        for seen in known.load.occurrences
    )
    return replace(known, load=replace(known.load, occurrences=occurrences))


def is_late_with(load: HardLoad, values: Mapping[str, float]) -> bool:
    """Whether a load has missed the objective with these settings."""
    return any(seen.is_late and is_same(seen.settings, values) for seen in load.occurrences)


def is_served_with(load: HardLoad, values: Mapping[str, float]) -> bool:
    """Whether a load has met the objective with these settings or lower ones, and never missed it with these.

    Meeting it with lower settings was luck, and says nothing, if the load has also missed it with those or higher ones.
    """
    late = [seen.settings for seen in load.occurrences if seen.is_late]

    def vouches(settings: Mapping[str, float]) -> bool:
        was_luck = any(is_at_least(missed, settings) for missed in late)
        return is_same(values, settings) or (is_at_least(values, settings) and not was_luck)

    has_met = any(vouches(seen.settings) for seen in load.occurrences if not seen.is_late)
    return has_met and not is_late_with(load, values)


def _add(picks: Sequence[Pick], new: Pick, needed: Mapping[str, Knob]) -> list[Pick]:
    covering = [pick for pick in picks if _covers(pick, new, needed)]
    if covering:
        return [_add_repeat(pick, new) if pick in covering and _repeats(new, pick) else pick for pick in picks]
    replaced = [pick for pick in picks if _is_no_harder(pick.load, new.load)]
    for pick in replaced:
        if _repeats(pick, new) or _overlaps(pick.load.occurrences[-1], new.modelled):
            new = _add_repeat(new._replace(load=_take_history(new.load, pick.load)), new)
    others = [pick for pick in picks if pick not in replaced]
    return sorted((*others, new), key=lambda pick: _rank(pick.load), reverse=True)[:MAX_LOADS]


def _take_history(load: HardLoad, earlier: HardLoad) -> HardLoad:
    return replace(load, count=earlier.count, occurrences=earlier.occurrences)


def _covers(known: Pick, new: Pick, needed: Mapping[str, Knob]) -> bool:
    """Whether a kept load stands for a new one, so that the recommendation has no reason to move."""
    if not _is_no_harder(new.load, known.load):
        return False
    # A smaller load must have its own place before the larger one is forgotten.
    is_fading = new.modelled.until - known.load.occurrences[-1].until > KEPT_SECONDS / 2.0
    if is_fading and known.load.size > _SAME_FACTOR * new.load.size:
        return False
    settings, earlier = new.modelled.settings, known.modelled.settings
    has_more = is_at_least(settings, earlier) and not is_same(settings, earlier)
    is_late_in_spite = new.modelled.is_late and has_more and not select_open(needed, settings)
    return not is_late_in_spite


def _is_no_harder(load: HardLoad, other: HardLoad) -> bool:
    is_no_larger = load.kind is other.kind and load.size <= _SAME_FACTOR * other.size
    return is_no_larger and (other.worst.is_late or not load.worst.is_late)


def _repeats(new: Pick, known: Pick) -> bool:
    """Whether two loads of one kind are the same. A burst that was timely because it came more slowly is another."""
    has_same_size = max(new.load.size, known.load.size) <= _SAME_FACTOR * min(new.load.size, known.load.size)
    seconds, known_seconds = (pick.modelled.until - pick.modelled.since for pick in (new, known))
    is_spread_out = new.load.kind in _BURSTS and seconds > _SAME_FACTOR * known_seconds + CALM_SECONDS
    return has_same_size and (new.modelled.is_late or not is_spread_out)


def _add_repeat(known: Pick, new: Pick) -> Pick:
    """Count another occurrence; it takes the place of one that went alike with the same settings."""
    seen, load = new.modelled, known.load
    others = [
        other
        for other in load.occurrences
        if other.is_late is not seen.is_late or not is_same(other.settings, seen.settings)
    ]
    occurrences = (*others, seen)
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
