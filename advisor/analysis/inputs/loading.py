"""Loads a source as an observation, which has episodes and signals."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Protocol, TypeAlias, runtime_checkable

import msgspec

from advisor.errors import NothingToAnalyseError
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import GENERIC, get_profile
from advisor.knowledge.recognition import ProfileChoice, SeenOperator, describe_other_program
from advisor.model.chain import Chain
from advisor.model.formatting import format_clock, format_instant, format_names
from advisor.model.hint import Hint
from advisor.model.inputs.facts import Facts
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, SeriesStore, Setup
from advisor.model.measurements import Measurements
from advisor.model.reason import Reason
from advisor.model.report import SourceInfo, Timeline
from advisor.model.signal import Window
from advisor.model.start import ClusterStart
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.signals.laws import Contradiction
from advisor.signals.metrics.image_tags import is_misleading_tag
from advisor.signals.samples.curves import LONGEST_PAUSE, find_gaps
from advisor.signals.samples.series_names import OPERATOR_INFO, SELECTION
from advisor.signals.settings import list_conflicts, select_gap_fillers
from advisor.sources.files.profiles import select_profile

if TYPE_CHECKING:
    from advisor.analysis.inputs.replay import Replay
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


@runtime_checkable
class MeasuringSource(Protocol):
    """A source that may have what a watcher has measured."""

    def measurements(self) -> Measurements | None:
        """Return that, or None; the samples are read first."""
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
    remedy: str = ""  # and the first step then, if their lines have one
    signs: Mapping[str, str] = field(default_factory=dict)  # of known bugs, by object
    list_all_chains: Callable[[], tuple[Chain, ...]] = tuple  # of every Ray object; only the service needs them
    read_closely: "Callable[[Window], LoadedInput] | None" = None  # reads a part again, if the samples are coarse
    hints: tuple[Hint, ...] = ()  # the first takes the place of ``all_clear``


def ignore_progress(_: str) -> None:
    """Ignore a progress step."""


def load_source(
    source: Source,
    progress: Progress = ignore_progress,
    overrides: Setup | None = None,
    *,
    selection: Selection = SELECTION,
) -> LoadedInput:
    """Read a source of samples to its end.

    The version and the arguments in ``overrides`` replace those of the source, also those that ``--kubernetes`` has
    read from the operator's Pod. The arguments are replaced as a whole: after ``--qps=37``, the Pod's ``--burst=80`` no
    longer counts.

    The exception is a source with a watcher's metrics on the operator's Pod. The values that the watcher has read win,
    and the overrides only fill their gaps, such as the version of an image with the tag "nightly".

    Raises:
        InputError: the source or the file of a profile cannot be read.
        UnknownNameError: there is no profile of that name.
        NothingToAnalyseError: it has fewer than two scrapes of any operator series.
    """
    # Imported here: facts need none of it, and load faster without.
    from advisor.analysis.inputs.replay import Replay
    from advisor.signals.objects.bug_signs import list_log_signs, list_object_signs
    from advisor.signals.observations import Observations

    chosen = None if overrides is None else select_profile(overrides.profile)
    progress("reading metrics")
    store = source.series(selection)
    setup, stated = source.setup(), overrides or Setup()
    ignored_tag = setup.version if is_misleading_tag(setup.version, store, Window(0.0, math.inf)) else None
    if ignored_tag:
        setup = msgspec.structs.replace(setup, version=None)
    setup = _apply_overrides(setup, select_gap_fillers(setup, stated) if store.get(OPERATOR_INFO) else stated)
    measured = source.measurements() if isinstance(source, MeasuringSource) else None
    if measured is not None:
        setup = msgspec.structs.replace(setup, unwatched=measured.unwatched)
    progress("reading the log")
    replay = Replay(store, setup, measured)
    replay.add_records(source.log())
    if other_time := () if setup.has_live_log else tuple(_list_other_time(store, replay.digest)):
        replay = Replay(store, setup, measured)
    progress("reading object changes")
    replay.add_changes(source.changes())
    progress("computing signals")
    chosen = chosen or stated_profile("the recording says so", setup.profile)
    observed = Observations(store, replay.digest, replay.timeline, setup, replay.traces, chosen=chosen)
    reject_other_program(observed.seen, store.origin)
    whole = observed.whole()
    if whole is None:
        raise NothingToAnalyseError(
            "fewer than two scrapes of an operator's series were found",
            where=store.origin,
            hint="record the operator's own /metrics over some minutes",
        )
    # The scrapes end early where the operator has crashed.
    end = max(whole.end, setup.end or 0.0)
    if not replay.timeline.changes:  # otherwise the Pod's own status was read
        for kill in observed.container.list_kills():
            replay.judge.add_change(kill)
    measured = replay.finish(Window(whole.start, end))
    observed.requests = (*measured.finished, *measured.unfinished)
    observed.downtimes = measured.downtimes
    observed.harms = measured.harms
    observed.risk_times = [Window(*span) for span in measured.risk_times]
    observed.unfinished_requests = frozenset(measured.unfinished)
    conflicts = list_conflicts(stated, observed.pod_settings.get(whole))
    if ignored_tag and not stated.version and observed.choice.profile.is_kuberay:
        conflicts.append(_note_ignored_tag(ignored_tag))
    omissions = (*_list_omissions(observed, store.origin), *_list_losses(measured, whole))
    info = SourceInfo(
        kind=source.kind,
        samples=store.sample_count(),
        log_lines=source.log_lines,
        object_changes=replay.timeline.changes,
        window=whole,
        notes=(*source.notes, *other_time, *conflicts, *omissions),
    )
    chains = replay.chains.finish(replay.judge, end)
    unready = chains.list_unready()
    signs = list_object_signs(replay.chains.list_objects(), end)
    tail = () if other_time else getattr(source, "log_tail", ())  # only a recording has the lines themselves
    signs[""] = "\n".join((*list_log_signs(tail), signs.get("", "")))
    return LoadedInput(
        operator=observed.choice.program or name_of(observed.choice.profile),
        observed=observed,
        args=setup.args,
        info=info,
        timeline=observed.timeline(),
        starts=observed.slowest_starts(),
        reasons=_list_reasons(measured, unready, replay, observed, end),
        placement=make_placement(setup),
        chains=unready,
        signs=signs,
        list_all_chains=chains.list_all,
    )


def _list_reasons(
    measured: Measurements, chains: Sequence[Chain], replay: "Replay", observed: "Observations", end: float
) -> tuple[Reason, ...]:
    """Return the measured reasons, and those that follow from the state at the end."""
    from advisor.reasons.chains.marking import list_derived_blocks, list_held_requests
    from advisor.reasons.explanation import reword_for_other_operator
    from advisor.reasons.grouping import add_loop_costs, group_reasons

    derived = (*list_derived_blocks(chains, end), *list_held_requests(measured.unfinished, replay.judge, end))
    reasons = (add_loop_costs(reason, observed.measure_loop) for reason in group_reasons(derived, measured.reasons))
    return tuple(reasons if observed.choice.profile.is_kuberay else map(reword_for_other_operator, reasons))


def _apply_overrides(setup: Setup, overrides: Setup) -> Setup:
    """Replace version and arguments; the length of the container's command holds only for its own arguments."""
    version, args = overrides.version or setup.version, overrides.args or setup.args
    command_length = setup.command_length if args == setup.args else None
    return msgspec.structs.replace(setup, version=version, args=args, command_length=command_length)


def _note_ignored_tag(tag: str) -> ReadNote:
    message = f"its tag {tag} is not this operator's release of KubeRay. State the release, as in --version 1.7.0"
    return ReadNote(where="the operator's image", message=message)


def make_placement(setup: Setup) -> Placement:
    """Return where the operator runs and how it was installed, as patches need it."""
    return Placement(
        setup.namespace,
        setup.deployment,
        setup.container,
        installer=setup.installer,
        manager=setup.manager,
        container_index=setup.container_index or 0,
        command_length=setup.command_length,
        has_sidecar=bool(setup.has_sidecar),
    )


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
    """Note controllers beyond the limit, API servers that cannot be told apart, and gaps of several intervals."""
    if observed.mixed_targets:
        addresses = format_names(observed.mixed_targets, most=3)
        message = (
            f"the counters of {addresses} jump as if several API servers answer there, so "
            "they are not used: slow webhooks, skipped calls and rejections are not known. Scrape each server as its "
            "own target, keep its process_start_time_seconds, or analyse with the watcher"
        )
        yield ReadNote(where=origin, message=message)
    if observed.controllers_left_out:
        message = f"controllers left out, those with the fewest samples: {observed.controllers_left_out}"
        yield ReadNote(where=origin, message=message)
    if not observed.usual_pause_seconds:
        return  # without metrics, the two times are only those of the observation
    scrapes = observed.scrapes
    for index in sorted(find_gaps(scrapes, LONGEST_PAUSE * observed.usual_pause_seconds)):
        pause_seconds = scrapes[index + 1] - scrapes[index]
        when = format_clock(format_instant(scrapes[index]), scrapes[-1])
        yield ReadNote(
            where=origin, message=f"no samples for {pause_seconds:.0f} s after {when}; that time is left out"
        )


def _list_losses(measured: Measurements, whole: Window) -> Iterator[ReadNote]:
    """Note what a watcher has dropped of the observed time, and what that means for the report."""
    losses = (
        (measured.requests_since, "requests", "the counts lack them, and the delay until then is estimated"),
        (measured.objects_since, "object changes", "forecasts for earlier loads are less exact"),
    )
    for since, what, effect in losses:
        if since > whole.start:
            clock = format_clock(format_instant(since), whole.end)
            yield ReadNote(where="watcher", message=f"dropped the {what} before {clock} to save memory: {effect}")
