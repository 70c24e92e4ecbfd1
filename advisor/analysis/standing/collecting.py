"""Collects the loads that the advice is for: those that earlier analyses have kept, and the new ones."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from advisor.advice.changes import get_new_values
from advisor.advice.loads.kept import KeptLoad, is_minor
from advisor.advice.results.choice import Choice
from advisor.advice.values import is_at_least
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing import hardest
from advisor.analysis.standing.sightings import LoadFinder, Seen
from advisor.model.advice import Knob
from advisor.model.incident import Objective
from advisor.model.inputs.settings import Settings
from advisor.signals.observations import Observations
from advisor.signals.settings import get_known_values, get_measured_values

if TYPE_CHECKING:
    from advisor.analysis.comparing.change_history import LastChange


class Standing(msgspec.Struct, frozen=True, kw_only=True):
    """What one analysis hands on to the next besides its report. It is stored as JSON, so new fields need a default."""

    loads: tuple[KeptLoad, ...] = ()  # the hardest first
    seen: Seen = Seen()
    objective: Objective | None = None  # by which the loads are judged
    stated: dict[str, float] = {}  # the settings of the last analysis that no series shows
    forecast: Choice | None = None
    needed: dict[str, Knob] = {}  # a copy from the recommendation, which only earlier releases read


def follow_changes(standing: Standing, loaded: LoadedInput, options: Options, change: "LastChange | None") -> Standing:
    """Take in a new objective and new stated settings; ``change`` is the newest recorded."""
    observed = loaded.observed
    assert isinstance(observed, Observations)
    settings = observed.settings(loaded.info.window)
    return _follow_stated(_follow_objective(standing, options.objective), settings, observed.starts, change)


def collect_loads(standing: Standing, finder: LoadFinder, loaded: LoadedInput, options: Options) -> Standing:
    """Add the loads that earlier analyses have not seen, and forget the old ones."""
    observed, whole = loaded.observed, loaded.info.window
    assert isinstance(observed, Observations)
    sightings, seen = finder.list_sightings(standing.seen)
    kept = hardest.forget_old(standing.loads, whole.end)
    picks = hardest.pick_hardest(kept, sightings)
    if loaded.read_closely is not None:
        picks = hardest.pick_from_close(kept, picks, loaded.read_closely, options)
    if finder.is_last:
        loads = _simulate_deciding(picks, get_known_values(observed.settings(whole)))
    else:  # any of them may decide once the settings change, when its samples are gone
        loads = tuple(hardest.make_kept(pick, simulates=True) for pick in picks)
    return replace(standing, loads=loads, seen=seen)


def add_provisional(standing: Standing, finder: LoadFinder, since: float) -> tuple[KeptLoad, ...]:
    """Return the kept loads with the late ones that go on after a time. These are neither simulated nor handed on."""
    late = (sighting for sighting in finder.list_provisional(standing.seen) if sighting.window.end > since)
    picks = hardest.pick_hardest(standing.loads, late)
    return tuple(hardest.make_kept(pick, simulates=False) for pick in picks)


def _simulate_deciding(picks: Sequence[hardest.Pick], present: Mapping[str, float]) -> tuple[KeptLoad, ...]:
    """Return the loads, and save the calibration of those that cannot decide with the present settings."""
    loads = [hardest.make_kept(pick, simulates=False) for pick in picks]
    late = [known.model for known in loads if known.load.worst.is_late]
    deciding = [known for known in loads if known.model in late and not is_minor(known.model, late)]
    if not deciding:
        queued = (known for known in loads if known.model.queued_seconds and not known.model.is_cleanup)
        queued = (known for known in queued if is_at_least(known.modelled.settings, present))
        deciding = sorted(queued, key=lambda known: known.model.queued_seconds, reverse=True)[:1]
    deciding += [known for known in loads if not is_at_least(present, known.modelled.settings)]
    return tuple(
        hardest.make_kept(pick, simulates=True) if known in deciding else known
        for pick, known in zip(picks, loads, strict=True)
    )


def _follow_objective(standing: Standing, objective: Objective) -> Standing:
    """Judge the loads anew if the objective has changed."""
    if standing.objective in (None, objective):
        return replace(standing, objective=objective)
    loads = tuple(hardest.judge_again(known, objective) for known in standing.loads)
    return replace(standing, objective=objective, loads=loads)


def _follow_stated(
    standing: Standing, settings: Settings, starts: Sequence[float], change: "LastChange | None"
) -> Standing:
    """Pass over the loads from before a stated setting changed: they would get its new value.

    Only the recorded ``change`` shows a value that has come and gone since the last regular analysis.
    """
    measured = get_measured_values(settings)
    stated = {name: value for name, value in get_known_values(settings).items() if name not in measured}
    recorded = {} if change is None else get_new_values(change.settings)
    seen = standing.seen
    if any(stated.get(name, value) != value for name, value in (*standing.stated.items(), *recorded.items())):
        seen = seen.skip_to(max(starts, default=0.0))
    elif change is not None and recorded.keys() & stated:
        seen = seen.skip_to(max((start for start in starts if start <= change.time), default=0.0))
    return replace(standing, stated=standing.stated | stated, seen=seen)
