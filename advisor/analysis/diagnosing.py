"""Measures and diagnoses an observation: the steps of an analysis before the advice."""

import dataclasses
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from typing import TYPE_CHECKING

import msgspec

from advisor.advice.loads.findings import find_decisive
from advisor.analysis.inputs.loading import LoadedInput, Observation
from advisor.analysis.options import Options
from advisor.delay.measure import CALM_SECONDS, Measure
from advisor.delay.outlook import make_outlook
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis, diagnose
from advisor.diagnosis.known_incidents import KnownIncident, add_unrecorded
from advisor.diagnosis.present import Present, diagnose_observation
from advisor.model.incident import DelayOrigin, Incident
from advisor.model.report import Timeline
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.signals.operator_signals import OperatorSignals, ProbeFigures

if TYPE_CHECKING:
    from advisor.simulator.fitting.operating_point import OperatingPoint

_TAIL_SECONDS = 1200.0
"""A finding that the figures have not shown for this long is over: a failed reconcile is retried within 1000 s."""
_TAIL_SCRAPES = 10
_MIN_SAMPLED_SECONDS = 300.0
"""Of a long incident that is over, the samples must have this much; of a short one, half. It is also the
usual time between two analyses."""
_MARGIN_SECONDS = 600.0
"""Time for new nodes and their image pulls."""


@dataclasses.dataclass(frozen=True, slots=True)
class Diagnosed:
    """The operator delay of an observation, the diagnosis of each episode, and what holds at its end."""

    measure: Measure | None
    diagnoses: Sequence[Diagnosis]
    verdict: Diagnosis  # the one that the figures are about
    decisive: Diagnosis  # the one whose findings bound the advice
    present: Present
    incidents: tuple[Incident, ...]  # with those that ended just before the observation
    diagnose: Callable[[Window], Diagnosis]  # for a time that need not be an episode


def diagnose_input(loaded: LoadedInput, options: Options, recorded: Sequence[KnownIncident] = ()) -> Diagnosed:
    """Measure the operator delay, and diagnose each episode; ``recorded`` are a service's incidents."""
    observed = loaded.observed
    measure = _measure(observed, options)
    window = loaded.info.window
    scrapes = () if isinstance(observed, FactsObservation) else observed.all_scrapes
    earlier, incidents = _divide_incidents(measure, recorded, window, scrapes[0] if scrapes else window.start)
    is_fixed = {known.incident.since: known.is_fixed for known in recorded}
    make_case = _prepare_cases(observed, window, options)
    if measure is not None and (earlier or incidents):
        add_phases = _prepare_phases(loaded, measure, make_case, options)
        earlier = [found if is_fixed.get(found.since) else add_phases(found) for found in earlier]
        incidents = [found if is_fixed.get(found.since) else add_phases(found) for found in incidents]
    cases, tail = _make_cases(observed, make_case, incidents, options)
    diagnoses, verdict, present = diagnose_observation(
        cases,
        tail,
        loaded.reasons,
        loaded.all_clear,
        remedy=loaded.remedy,
        hints=loaded.hints,
        measure=measure,
        incidents=incidents,
        recorded=is_fixed.keys(),
    )
    decisive = find_decisive(diagnoses, verdict, present)
    explained = (_add_outlook(incident, measure) for incident in present.incidents)

    @cache
    def diagnose_window(window: Window) -> Diagnosis:
        return diagnose(make_case(Episode(EpisodeKind.LOAD, window, "a time of heavy load")))

    return Diagnosed(measure, diagnoses, verdict, decisive, present, (*earlier, *explained), diagnose_window)


def _prepare_phases(
    loaded: LoadedInput, measure: Measure, make_case: Callable[[Episode], Case], options: Options
) -> Callable[[Incident], Incident]:
    """Return a function that gives an incident its phases.

    A service analyses only the time since the last rollout, and usually the phases before it are in its record. If the
    service was down at that time, they are not. They are then judged by the samples from before the rollout.
    """
    from advisor.analysis.phase_finding import PhaseFinder  # most reports have no incident, and are faster without

    observed, window = loaded.observed, loaded.info.window
    assert not isinstance(observed, FactsObservation)
    finder = PhaseFinder(observed, window, measure, loaded.reasons, make_case, options.thresholds.fewest_scrapes)
    uncut = observed.with_earlier_time()
    whole = uncut.whole() or window

    def add_phases(incident: Incident) -> Incident:
        judged_until = incident.phases[-1].until if incident.phases else incident.since
        if uncut.scrapes == observed.scrapes or judged_until >= window.start:
            return finder.add_phases(incident)
        make_earlier_case = _prepare_cases(uncut, whole, options)
        earlier = dataclasses.replace(
            finder, observed=uncut, whole=whole, make_case=make_earlier_case, has_episodes=False
        )
        return earlier.add_phases(incident)

    return add_phases


def _measure(observed: Observation, options: Options) -> Measure | None:
    if isinstance(observed, FactsObservation):
        return None
    from advisor.signals.observed_delay import measure_delay  # facts load faster without

    return measure_delay(observed, options.objective)


def _add_outlook(incident: Incident, measure: Measure | None) -> Incident:
    if measure is None or incident.until is not None:
        return incident
    return msgspec.structs.replace(incident, outlook=make_outlook(measure, incident.list_phases()))


def _divide_incidents(
    measure: Measure | None, recorded: Sequence[KnownIncident], whole: Window, first_scrape: float
) -> tuple[list[Incident], list[Incident]]:
    """Return the incidents that have just ended before the observation, and those whose cause its samples can show.

    The first are from before a rollout. A service that has announced one needs its end, and one that has recorded it
    needs its cause. ``first_scrape`` is the Unix time of the first sample, which may lie before that rollout.
    """
    earlier, sampled = list[Incident](), list[Incident]()
    known = {entry.incident for entry in recorded}
    unexplained = {entry.incident for entry in recorded if not entry.is_fixed}
    for incident in add_unrecorded(recorded, () if measure is None else measure.find_incidents()):
        sampled_seconds = incident.last_late - whole.start
        needed_seconds = min(_MIN_SAMPLED_SECONDS, (incident.last_late - incident.since) / 2.0)
        is_waiting = incident.waiting_count > 0 or incident.last_late >= whole.end
        goes_on = incident.until is None and (incident in known or is_waiting or sampled_seconds >= CALM_SECONDS)
        has_just_ended = whole.end - incident.last_late < _MIN_SAMPLED_SECONDS
        can_be_explained = incident in unexplained and incident.last_late > first_scrape
        if goes_on or sampled_seconds >= needed_seconds:
            sampled.append(incident)
        elif has_just_ended or can_be_explained or (incident in known and sampled_seconds > 0.0):
            earlier.append(msgspec.structs.replace(incident, until=incident.last_late).with_phases(incident.phases))
    return earlier, sampled


def chart_delay(loaded: LoadedInput, measure: Measure | None) -> Timeline | None:
    """Return the operator delay over time, from the same source as its measure."""
    observed = loaded.observed
    if measure is None or isinstance(observed, FactsObservation):
        return None
    from advisor.signals.delay_timeline import chart_ranges, chart_requests  # facts load faster without
    from advisor.signals.observed_delay import list_scrape_delays

    window = Window(loaded.info.window.start, measure.now)
    if measure.delay.origin is DelayOrigin.REQUESTS:
        return chart_requests(observed.requests, window)
    return chart_ranges(list_scrape_delays(observed, measure.delay.objective), window)


def _prepare_cases(observed: Observation, whole: Window, options: Options) -> Callable[[Episode], Case]:
    """Return a function that makes the case of an episode."""
    everything, scrapes = observed.signals(whole), observed.scrapes
    is_hidden = not isinstance(observed, FactsObservation) and observed.is_operator_hidden
    probes = _measure_probes(observed, everything)

    @cache
    def make_case(episode: Episode) -> Case:
        signals = everything if episode.window == whole else observed.signals(episode.window)
        scrape_count = None if scrapes is None else len(scrapes)
        return Case(signals, everything, episode, scrape_count, options.thresholds, is_hidden, probes)

    return make_case


def _measure_probes(observed: Observation, whole: OperatorSignals) -> tuple[ProbeFigures, ...]:
    if isinstance(observed, FactsObservation):
        return ()
    from advisor.signals.probes import measure_probes  # facts load faster without

    return measure_probes(observed, whole)


def _make_cases(
    observed: Observation, make_case: Callable[[Episode], Case], incidents: Sequence[Incident], options: Options
) -> tuple[list[Case], Case | None]:
    """Make a case of each episode, and one of the last episode's tail if that is shorter than the episode."""
    if isinstance(observed, FactsObservation):
        return [make_case(episode) for episode in observed.episodes(options.cut_rules)], None
    windows = [window for incident in incidents for window in incident.list_phase_windows()]
    cases = [make_case(episode) for episode in observed.episodes(options.cut_rules, windows)]
    last = cases[-1].episode
    start = min(last.window.end - _TAIL_SECONDS, observed.scrapes[-_TAIL_SCRAPES:][0])
    if start <= last.window.start:
        return cases, None
    return cases, make_case(Episode(last.kind, Window(start, last.window.end), last.reason))


def list_operating_points(loaded: LoadedInput, episodes: Sequence[Episode], load: Window) -> Iterator["OperatingPoint"]:
    """Yield the operating points of a load; for a second fit, those of the episode that has most of it."""
    if isinstance(loaded.observed, FactsObservation):
        return
    # Imported here: most reports simulate nothing, and are faster without.
    from advisor.analysis.inputs.operating_points import list_points

    enclosing = max((episode.window for episode in episodes), key=lambda window: window.overlap(load.start, load.end))
    near = Window(max(enclosing.start, load.start - _MARGIN_SECONDS), min(enclosing.end, load.end + _MARGIN_SECONDS))
    for around in dict.fromkeys(_add_quiet_time(window, episodes, loaded.observed.starts) for window in (load, near)):
        yield from (measured.point for measured in list_points(loaded.operator, loaded, around))


def _add_quiet_time(load: Window, episodes: Sequence[Episode], starts: Sequence[float]) -> Window:
    """Return a load with the quiet time around it, in which its objects come and become ready."""
    quiet = [episode.window for episode in episodes if episode.kind is EpisodeKind.QUIET]
    start = next((window.start for window in quiet if window.start <= load.start <= window.end), load.start)
    end = next((window.end for window in quiet if window.start <= load.end <= window.end), load.end)
    restarts = (time for time in starts if time >= load.end)
    return Window(max(start, load.start - _MARGIN_SECONDS), min((end, load.end + _MARGIN_SECONDS, *restarts)))
