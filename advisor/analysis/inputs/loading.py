"""Loads a source as an observation, which has episodes and signals."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING, Protocol, TypeAlias

import msgspec

from advisor.delay.evidence import ReconcileLog
from advisor.errors import NothingToAnalyseError
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import GENERIC, get_profile
from advisor.knowledge.recognition import ProfileChoice, SeenOperator, describe_other_program
from advisor.model.chain import Chain
from advisor.model.formatting import format_clock, format_instant
from advisor.model.inputs.facts import Facts
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, SeriesStore, Setup
from advisor.model.reason import OPERATOR_KIND, WORKLOAD_KIND, Reason
from advisor.model.report import SourceInfo, Timeline
from advisor.model.signal import Window
from advisor.model.start import ClusterStart
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.signals.laws import Contradiction
from advisor.signals.samples.curves import LONGEST_PAUSE
from advisor.signals.samples.series_names import OPERATOR_INFO, SELECTION
from advisor.signals.settings import list_conflicts, select_gap_fillers
from advisor.sources.files.profiles import select_profile

if TYPE_CHECKING:
    from advisor.reasons.judge import Judge
    from advisor.signals.objects.log_signals import LogDigest
    from advisor.signals.observations import Observations

Progress = Callable[[str], None]
"""Called with the name of each step when it begins."""


class Source(Protocol):
    """A source of samples, and of log records and object changes if it has them.

    The counts and ``notes`` are complete after everything has been read.
    """

    @property
    def kind(self) -> str:
        """The kind of source, for the report."""
        ...

    @property
    def notes(self) -> Sequence[ReadNote]:
        """What was skipped while reading."""
        ...

    @property
    def log_lines(self) -> int:
        """Number of log lines read."""
        ...

    def series(self, selection: Selection) -> SeriesStore:
        """Return the selected samples."""
        ...

    def log(self) -> Iterable[LogRecord]:
        """Return log records in order."""
        ...

    def changes(self) -> Iterable[ObjectChange]:
        """Return object changes in order of time."""
        ...

    def setup(self) -> Setup:
        """Return what the source knows besides samples: time range, version, arguments."""
        ...


Observation: TypeAlias = "FactsObservation | Observations"
"""An observed operator: stated figures, or samples with log and object changes."""


@dataclass(frozen=True, slots=True)
class LoadedInput:
    """A loaded input: operator, observation, command line, and what was read."""

    operator: str
    observed: Observation
    args: tuple[str, ...]
    info: SourceInfo
    timeline: Timeline | None = None
    starts: tuple[ClusterStart, ...] = ()  # the slowest ones
    reasons: tuple[Reason, ...] = ()
    placement: Placement = UNKNOWN_PLACEMENT
    chains: tuple[Chain, ...] = ()
    all_clear: str = ""  # the verdict on logs and pastes that have neither reasons nor figures
    signs: Mapping[str, str] = field(default_factory=dict)  # of known bugs, by object
    list_all_chains: Callable[[], tuple[Chain, ...]] = tuple  # of every Ray object; only the service needs them
    read_closely: "Callable[[Window], LoadedInput] | None" = None  # reads a part again, if the samples are coarse


def ignore_progress(_: str) -> None:
    """Ignore a progress step."""


def load_source(
    source: Source,
    progress: Progress = ignore_progress,
    overrides: Setup | None = None,
    *,
    selection: Selection = SELECTION,
) -> LoadedInput:
    """Read a source of samples to its end. Overrides win over what the source says, except over the operator's Pod.

    Raises:
        InputError: the source or the file of a profile cannot be read.
        UnknownNameError: there is no profile of that name.
        NothingToAnalyseError: it has fewer than two scrapes of any operator series.
    """
    # Imported here: facts need none of it, and load faster without.
    from advisor.delay.blame import Evidence
    from advisor.delay.recorded import RecordedRequests
    from advisor.reasons.chains.marking import ChainCollector, list_held_requests, list_unmet_demand
    from advisor.reasons.explanation import reword_for_other_operator
    from advisor.reasons.grouping import add_loop_costs
    from advisor.reasons.matching import find_fault
    from advisor.signals.demand import TraceBuilder
    from advisor.signals.objects.bug_signs import list_log_signs, list_object_signs
    from advisor.signals.objects.object_timeline import ObjectTimeline
    from advisor.signals.observations import Observations

    chosen = None if overrides is None else select_profile(overrides.profile)
    progress("reading metrics")
    store = source.series(selection)
    progress("reading the log")
    setup = source.setup()
    digest, judge, reconciles, other_time = _read_log(source, setup, store)
    stated = overrides or Setup()
    setup = _apply_overrides(setup, select_gap_fillers(setup, stated) if store.get(OPERATOR_INFO) else stated)
    progress("reading object changes")
    timeline, traces, collector = ObjectTimeline(), TraceBuilder(), ChainCollector(setup)
    requests = RecordedRequests(Evidence(find_fault, reconciles), store, setup)
    for change in source.changes():
        requests.add(change)
        judge.add_change(change)
        collector.add(change)
        if change.kind not in (OPERATOR_KIND, WORKLOAD_KIND):  # no load of the operator
            timeline.add(change)
            traces.add(change)
    progress("computing signals")
    chosen = chosen or stated_profile("the recording says so", setup.profile)
    observed = Observations(store, digest, timeline, setup, traces if timeline.changes else None, chosen=chosen)
    reject_other_program(observed.seen, store.origin)
    whole = observed.whole()
    if whole is None:
        raise NothingToAnalyseError(
            "fewer than two scrapes of an operator's series were found",
            where=store.origin,
            hint="record the operator's own /metrics over some minutes",
        )
    conflicts = list_conflicts(stated, observed.pod_settings.get(whole))
    info = SourceInfo(
        kind=source.kind,
        samples=store.sample_count(),
        log_lines=source.log_lines,
        object_changes=timeline.changes,
        window=whole,
        notes=(*source.notes, *other_time, *conflicts, *_list_omissions(observed, store.origin)),
    )
    name, starts = observed.choice.program or name_of(observed.choice.profile), observed.slowest_starts()
    # The scrapes end early where the operator has crashed.
    end = max(whole.end, setup.end or 0.0)
    finished, unfinished = requests.finish(end)
    observed.requests, observed.unfinished_requests = (*finished, *unfinished), frozenset(unfinished)
    chains = collector.list_chains(judge, end)
    derived = (*list_unmet_demand(chains, end), *list_held_requests(unfinished, judge, end))
    reasons = judge.list_reasons(whole.start, end, derived=derived)
    reasons = tuple(add_loop_costs(reason, observed.measure_loop) for reason in reasons)
    if not observed.choice.profile.is_kuberay:
        reasons = tuple(map(reword_for_other_operator, reasons))
    placement = _make_placement(setup)
    loaded = LoadedInput(name, observed, setup.args, info, observed.timeline(), starts, reasons, placement, chains)
    signs = list_object_signs(collector.list_objects(), end)
    tail = () if other_time else getattr(source, "log_tail", ())  # only a recording has the lines themselves
    signs[""] = "\n".join((*list_log_signs(tail), signs.get("", "")))
    return replace(loaded, signs=signs, list_all_chains=partial(collector.list_all_chains, judge, end))


def _apply_overrides(setup: Setup, overrides: Setup) -> Setup:
    """Replace version and arguments; the length of the container's command holds only for its own arguments."""
    version, args = overrides.version or setup.version, overrides.args or setup.args
    command_length = setup.command_length if args == setup.args else None
    return msgspec.structs.replace(setup, version=version, args=args, command_length=command_length)


def _make_placement(setup: Setup) -> Placement:
    return Placement(
        setup.namespace,
        setup.deployment,
        setup.container,
        installer=setup.installer,
        container_index=setup.container_index or 0,
        command_length=setup.command_length,
        has_sidecar=bool(setup.has_sidecar),
    )


def _read_log(
    source: Source, setup: Setup, store: SeriesStore
) -> "tuple[LogDigest, Judge, ReconcileLog, tuple[ReadNote, ...]]":
    """Read the log; drop it with a note if it does not overlap the samples in time."""
    from advisor.reasons.judge import Judge
    from advisor.signals.objects.log_signals import LogDigest

    digest, judge, reconciles = LogDigest(), Judge(setup.container), ReconcileLog()
    for record in source.log():
        digest.add(record)
        judge.add_record(record)
        reconciles.add(record)
    notes = () if setup.has_live_log else tuple(_list_other_time(store, digest))
    return (LogDigest(), Judge(setup.container), ReconcileLog(), notes) if notes else (digest, judge, reconciles, ())


def reject_other_program(seen: SeenOperator, where: str) -> None:
    """Raise a NothingToAnalyseError for the metrics of a program without any controller, such as a Ray head."""
    if (other := describe_other_program(seen)) is not None:
        raise NothingToAnalyseError(other[0], where=where, hint=other[1])


def load_facts(facts: Facts, profile: str | None = None, *, chosen: ProfileChoice | None = None) -> LoadedInput:
    """Load facts as an observation of one nominal hour.

    Raises:
        InputError: the file of the profile cannot be read.
        UnknownNameError: there is no profile of that name.
    """
    chosen = chosen or select_profile(profile) or stated_profile("the facts say so", facts.operator.profile)
    observed = FactsObservation(facts, chosen)
    notes = note_contradictions(observed)
    info = SourceInfo(kind="facts", samples=0, log_lines=0, object_changes=0, window=observed.window, notes=notes)
    return LoadedInput(facts.operator.name or "unnamed", observed, (), info)


def add_notes(loaded: LoadedInput, notes: Iterable[ReadNote]) -> LoadedInput:
    """Return a loaded input with more notes."""
    return replace(loaded, info=msgspec.structs.replace(loaded.info, notes=(*loaded.info.notes, *notes)))


def note_contradictions(observed: FactsObservation) -> tuple[ReadNote, ...]:
    """Return a note on each stated figure that contradicts the others."""
    return tuple(
        ReadNote(where=contradiction.name, message=_describe_contradiction(contradiction))
        for contradiction in observed.contradictions
    )


def _describe_contradiction(contradiction: Contradiction) -> str:
    (low, high), given = contradiction.derived, contradiction.given
    wanted = f"{low:.3g}" if low == high else f"at least {low:.3g}" if low > given.high else f"at most {high:.3g}"
    return f"{given.low:.3g} cannot be true beside the other figures: {wanted}, since {contradiction.text}"


def stated_profile(why: str, name: str | None) -> ProfileChoice | None:
    """Return the built-in profile that an input names; input is untrusted, so the name is never a path."""
    profile = None if name is None else get_profile(name)
    return None if profile is None else ProfileChoice(profile=profile, why=why)


def name_of(profile: Profile) -> str:
    """Return the default name of an operator in reports."""
    return profile.title if profile == GENERIC else profile.name


def _list_other_time(store: SeriesStore, digest: "LogDigest") -> Iterator[ReadNote]:
    """Yield a note if the log does not overlap the samples in time."""
    sampled = store.window()
    if sampled is None or not digest.records:
        return
    logged = digest.times()
    if logged.end < sampled.start or logged.start > sampled.end:
        message = (
            f"not used: its lines are from {_format_window(logged)}, the metrics from {_format_window(sampled)}; "
            "take the log of the same time, in the same time zone"
        )
        yield ReadNote(where="operator log", message=message)


def _format_window(window: Window) -> str:
    start, end = (datetime.fromtimestamp(time, UTC) for time in (window.start, window.end))
    return f"{start:%Y-%m-%d %H:%M} to {end:%Y-%m-%d %H:%M} UTC"


def _list_omissions(observed: "Observations", origin: str) -> Iterator[ReadNote]:
    """Note controllers beyond the limit, and gaps of several scrape intervals."""
    if observed.controllers_left_out:
        message = f"controllers left out, those with the fewest samples: {observed.controllers_left_out}"
        yield ReadNote(where=origin, message=message)
    longest = LONGEST_PAUSE * observed.usual_pause_seconds
    for start, end in pairwise(observed.scrapes):
        # Without metrics the usual pause is zero, and the two times are only those of the observation.
        if 0.0 < longest < (pause := end - start):
            when = format_clock(format_instant(start), observed.scrapes[-1])
            yield ReadNote(where=origin, message=f"no samples for {pause:.0f} s after {when}; nothing is assumed there")
