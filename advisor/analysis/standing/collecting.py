"""Collects the loads that the recommendation is made for: those that earlier analyses have kept, and the new ones.

A load is a piece of work that the operator has had to do, such as a burst of RayJobs. The service analyses the recent
samples every few minutes, so most loads are seen several times and then drop out of the samples. `Standing` carries the
hardest loads from one analysis to the next, together with the times up to which loads have been taken already.

Suppose that requests are late behind a burst from 02:00 to 02:04:

- The analysis at 02:03 sees only a part of the burst. `add_provisional` gives that part to this one recommendation, but
  does not keep it, since its size is not known yet.
- The analysis at 02:08 sees the whole burst. `collect_loads` keeps it, and notes that late requests up to 02:04 have
  been taken. The following analyses still have the burst in their samples, but do not count it again.
- At noon the samples are long gone, but the burst is still among the loads. It is forgotten `KEPT_DAYS` days after it
  last came undisturbed, unless harder loads take its place sooner (see `hardest.py`).
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from advisor.advice.loads.kept import KeptLoad, is_minor
from advisor.advice.results.choice import Choice
from advisor.advice.server.rows import NEAR_SECONDS
from advisor.advice.server.table import ServerTable, add_rows
from advisor.advice.values import get_values, list_likely_cpu_limits
from advisor.analysis.diagnosing import diagnose_input
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.server_rows import RowReader
from advisor.analysis.standing import hardest
from advisor.analysis.standing.sightings import LoadFinder, Seen
from advisor.model.advice import Knob
from advisor.model.incident import Objective
from advisor.model.inputs.change import get_new_values
from advisor.model.inputs.settings import Settings
from advisor.model.setting_values import SettingValues
from advisor.signals.observations import Observations
from advisor.signals.settings import get_measured_values

if TYPE_CHECKING:
    from advisor.analysis.comparing.change_history import LastChange


class Standing(msgspec.Struct, frozen=True, kw_only=True):
    """What one analysis hands on to the next besides its report: above all the hardest recent loads.

    It is stored as JSON, so a new field needs a default.
    """

    # At most `MAX_LOADS`, with the hardest first as of the last time that a load was added or replaced. A further
    # occurrence of a load, or a new objective, does not change the order.
    loads: tuple[KeptLoad, ...] = ()
    seen: Seen = Seen()  # the times up to which loads have been taken, so that none is counted twice
    objective: Objective | None = None  # the objective by which the loads were judged to be late or in time
    # The last known values of the settings that no metric shows, such as a QPS from the operator's arguments.
    stated: dict[str, float] = {}
    # The values that the last analysis has chosen. They are used again if there are kept loads and the inputs are the
    # same, and in the two further cases of `earlier_choice.reuse_choice`.
    forecast: Choice | None = None
    needed: dict[str, Knob] = {}  # a copy of the recommendation's needed values, in the form that earlier releases read
    # The observations of the API server. The history stores them apart, since earlier releases would drop this field.
    server: ServerTable = ServerTable()


def follow_changes(standing: Standing, loaded: LoadedInput, options: Options, change: "LastChange | None") -> Standing:
    """Bring `standing` up to date with a changed objective and changed settings, before new loads are collected.

    If the objective has changed, the kept loads are judged again as late or in time. If a setting has changed that no
    metric shows, the loads from before that change that have not been taken yet are skipped, because their settings are
    no longer known. `change` is the newest change of settings that the service has recorded, if there is one.
    """
    observed = loaded.observed
    assert isinstance(observed, Observations)
    settings = observed.settings(loaded.info.window)
    standing = _follow_objective(standing, options.objective)
    return _follow_stated_settings(standing, settings, observed.starts, change)


def observe_server(standing: Standing, loaded: LoadedInput, options: Options) -> Standing:
    """Return `standing` with the rows that an input adds to the API server's table.

    Of coarse samples only the last minutes count. `collect_loads` adds the loads that it reads again in full.
    """
    now = loaded.info.window.end
    reader = _make_row_reader(standing, loaded, options)
    is_coarse = loaded.read_closely is not None
    rows = reader.list_rows(now - NEAR_SECONDS) if is_coarse else reader.list_new_rows(standing.server)
    return replace(standing, server=add_rows(standing.server, rows, now, options.policy.write_limit_seconds))


def _make_row_reader(standing: Standing, loaded: LoadedInput, options: Options) -> RowReader:
    """Return a reader for which an unknown CPU limit may be the chart's, or the one that was recommended."""
    assert isinstance(loaded.observed, Observations)
    return RowReader(loaded.observed, options, list_likely_cpu_limits(get_values(standing.needed)))


def collect_loads(standing: Standing, finder: LoadFinder, loaded: LoadedInput, options: Options) -> Standing:
    """Return `standing` with the loads that no earlier analysis has taken, and without those that are too old.

    Only the `MAX_LOADS` hardest loads are kept, and a load is forgotten `KEPT_DAYS` days after it last came
    undisturbed. If later analyses follow, the simulator is fitted now to every new load that is kept, with the
    exceptions that `hardest.make_kept` names. If none follows, it is fitted only to the loads that can decide this one
    recommendation, which saves time.
    """
    observed = loaded.observed
    assert isinstance(observed, Observations)
    whole = loaded.info.window
    sightings, seen = finder.list_sightings(standing.seen)
    kept_loads = hardest.forget_old(standing.loads, whole.end)
    picks = hardest.pick_hardest(kept_loads, sightings, standing.server)
    if loaded.read_closely is not None:  # the samples are coarse, but parts of them can be read again in full
        sightings = []
        for part in map(loaded.read_closely, hardest.list_close_windows(picks)):
            rows = _make_row_reader(standing, part, options).list_rows(part.info.window.start)
            server = add_rows(standing.server, rows, whole.end, options.policy.write_limit_seconds)
            standing = replace(standing, server=server)
            part_finder = LoadFinder(part, diagnose_input(part, options), options, is_last=True)
            sightings += part_finder.list_sightings(Seen())[0]
        sightings.sort(key=lambda sighting: sighting.window.start)
        picks = hardest.restore_counts(hardest.pick_hardest(kept_loads, sightings, standing.server), picks)

    if finder.is_last:
        loads = _simulate_only_deciding(picks, observed.settings(whole).values)
    else:
        # Any of these loads may decide the recommendation after the settings have changed. By then its samples are
        # gone, and the simulator could no longer be fitted to it.
        loads = tuple(hardest.make_kept(pick, may_simulate=True) for pick in picks)
    return replace(standing, loads=loads, seen=seen)


def add_provisional(standing: Standing, finder: LoadFinder, since: float) -> tuple[KeptLoad, ...]:
    """Return the hardest among the kept loads and the late loads that have not been kept yet, such as an ongoing one.

    Only late loads that end after the Unix time `since` are added. They count for the present recommendation only: they
    are not simulated, and `standing` is not changed, so a later analysis can still take them whole. The result has at
    most `MAX_LOADS` loads, so such a late load may push a kept one out of it.
    """
    late_sightings = (sighting for sighting in finder.list_provisional(standing.seen) if sighting.window.end > since)
    picks = hardest.pick_hardest(standing.loads, late_sightings, standing.server)
    return tuple(hardest.make_kept(pick, may_simulate=False) for pick in picks)


def _simulate_only_deciding(picks: Sequence[hardest.Pick], present: SettingValues) -> tuple[KeptLoad, ...]:
    """Return all picked loads with their models, but fit the simulator only to those that can decide the values.

    Fitting takes seconds for each load. `present` has the settings that run now. `_list_deciding` says which loads can
    decide. A load that an earlier analysis has kept keeps its model in any case, with or without a simulation.
    """
    loads = [hardest.make_kept(pick, may_simulate=False) for pick in picks]
    deciding_loads = _list_deciding(loads, present)
    return tuple(
        hardest.make_kept(pick, may_simulate=True) if kept in deciding_loads else kept
        for pick, kept in zip(picks, loads, strict=True)
    )


def _list_deciding(loads: Sequence[KeptLoad], present: SettingValues) -> list[KeptLoad]:
    """Return the loads that can decide which values are recommended, given the `present` settings.

    These are the late loads, except one that lost much less time than another late load with the same settings
    (`is_minor`). If no load was late, it is the one whose objects queued longest, among those that are no clean-up and
    ran with at least the present settings. There is no such load if none of these queued. In both cases a load is added
    if a setting has been lowered since it ran, because that load may be late now.
    """
    late_models = [kept.model for kept in loads if kept.load.worst.is_late]
    deciding_loads = [kept for kept in loads if kept.model in late_models and not is_minor(kept.model, late_models)]
    if not deciding_loads:
        queued_loads = [kept for kept in loads if kept.model.queued_seconds and not kept.model.is_cleanup]
        # A load that queued only with lower settings than the present ones is no reason to raise them further.
        queued_loads = [kept for kept in queued_loads if kept.modelled.values.is_at_least(present)]
        if queued_loads:
            deciding_loads.append(max(queued_loads, key=lambda kept: kept.model.queued_seconds))
    deciding_loads += [kept for kept in loads if not present.is_at_least(kept.modelled.settings)]
    return deciding_loads


def _follow_objective(standing: Standing, objective: Objective) -> Standing:
    """Store the present objective. If it differs from the stored one, judge each kept load again as late or in time.

    If no objective has been stored yet, the loads stay as they are.
    """
    has_changed = standing.objective is not None and standing.objective != objective
    if not has_changed:
        return replace(standing, objective=objective)
    loads = tuple(hardest.judge_again(kept, objective) for kept in standing.loads)
    return replace(standing, objective=objective, loads=loads)


def _follow_stated_settings(
    standing: Standing, settings: Settings, starts: Sequence[float], change: "LastChange | None"
) -> Standing:
    """Skip the new loads from before the change of a stated setting, and store the stated settings' present values.

    A *stated* setting is one that no metric shows, such as a QPS from the operator's arguments. Only its present value
    is known. Suppose that a burst was late with QPS 5, and that the operator was restarted with QPS 100 before the
    burst was taken as a load. The burst would now be kept as "late with QPS 100". So all loads from before that restart
    are skipped; the loads that are kept already stay. `starts` are the Unix times of the operator's starts.

    A value can also come and go between two analyses that collect loads, such as QPS 100, 5, and 100 again. Only the
    newest `change` that the service has recorded shows that, so it is looked at too.

    If a present stated value differs from the stored one, or from the one that `change` set, the loads before the
    operator's last start are skipped. Otherwise, if `change` was of a stated setting, only the loads before the last
    start up to the time of that change are skipped. Without such a start, nothing is skipped. A setting that is stated
    for the first time is no change by itself, and one that has become unknown keeps its stored value.
    """
    measured_values = get_measured_values(settings)
    stated_values = {name: value for name, value in settings.values.items() if name not in measured_values}
    recorded_values = {} if change is None else get_new_values(change.settings)

    earlier_values = (*standing.stated.items(), *recorded_values.items())
    has_changed_since = any(stated_values.get(name, value) != value for name, value in earlier_values)
    is_recorded_change_stated = any(name in stated_values for name in recorded_values)
    seen = standing.seen
    if has_changed_since:
        # It is not known at which start the value changed, so only the time since the last start is safe.
        seen = seen.skip_to(max(starts, default=0.0))
    elif change is not None and is_recorded_change_stated:
        starts_up_to_change = [start for start in starts if start <= change.time]
        seen = seen.skip_to(max(starts_up_to_change, default=0.0))
    return replace(standing, stated=standing.stated | stated_values, seen=seen)
