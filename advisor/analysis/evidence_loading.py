"""Combines facts, log lines and scrapes without times into one observation; the most precise source wins."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, cast

import msgspec

from advisor.analysis.loading import (
    LoadedInput,
    Observation,
    Progress,
    ignore_progress,
    load_facts,
    name_of,
    stated_profile,
)
from advisor.errors import InputError, InputFormatError
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import GENERIC
from advisor.knowledge.recognition import ProfileChoice, SeenOperator, recognise_profile
from advisor.knowledge.versions import find_controller
from advisor.model.facts import ClientFacts, ControllerFacts, Facts, OperatorFacts
from advisor.model.formatting import format_names
from advisor.model.reason import Reason
from advisor.model.settings import Setting, Settings, SettingSource
from advisor.model.signal import Signal, Unit, Window
from advisor.model.signals import ControllerSignals, TimeBudget
from advisor.model.source_data import ObjectChange, ReadNote, Setup
from advisor.signals.operator_signals import OperatorSignals
from advisor.signals.settings import get_flag_concurrency, resolve_settings
from advisor.sources.forms.contents import Contents
from advisor.sources.profiles import select_profile

if TYPE_CHECKING:
    from advisor.sources.log_excerpt import LogExcerpt

_MATERIAL: Final = 1.5
"""Factor between two figures from which their difference is reported."""
_MOST_NAMED: Final = 4


class Evidence(NamedTuple):
    """The facts of one source; assumed ones never count as a contradiction."""

    source: str
    facts: Facts
    is_assumed: bool = False


class Combined(NamedTuple):
    """The combined facts of all sources."""

    facts: Facts  # each figure from the first source that has it
    sources: dict[str, str]  # the source of each figure, by its dotted key
    notes: tuple[ReadNote, ...]


def combine(evidence: Sequence[Evidence]) -> Combined:
    """Combine facts, given the most precise source first."""
    values: dict[tuple[str, ...], Any] = {}
    sources: dict[str, str] = {}
    disagreements: dict[tuple[str, str], list[str]] = {}
    for source, facts, is_assumed in evidence:
        for path, value in _leaves(msgspec.to_builtins(facts), ()):
            name = ".".join(path)
            if path not in values:
                values[path] = value
                sources[name] = source
            elif not is_assumed and differ(values[path], value):
                disagreements.setdefault((sources[name], source), []).append(
                    f"{name} {values[path]:.4g}, not {value:.4g}"
                )
    notes = tuple(disagreement(used, said, other) for (used, other), said in disagreements.items())
    tree = _tree(values)
    for _, facts, _ in evidence:
        for name in facts.controllers:
            # Even without figures, a controller's name helps to recognise the operator.
            tree.setdefault("controllers", {}).setdefault(find_controller(name), {})
    return Combined(msgspec.convert(tree, Facts), sources, notes)


def disagreement(used: str, figures: Sequence[str], other: str) -> ReadNote:
    """Return a note on figures that differ between two sources."""
    return ReadNote(where=used, message=f"{format_names(figures, _MOST_NAMED)} as in {other}")


def _leaves(value: Any, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield every stated figure with its keys; a mapping of codes, kinds or priorities is one figure."""
    if isinstance(value, dict) and (len(path) < 2 or (path[0] == "controllers" and len(path) == 2)):
        for key, item in value.items():
            name = find_controller(key) if path == ("controllers",) else key
            yield from _leaves(item, (*path, name))
    elif value not in (None, {}, [], (), "unknown") and path != ("schema",):
        yield path, value


def _tree(values: dict[tuple[str, ...], Any]) -> dict[str, Any]:
    tree: dict[str, Any] = {}
    for path, value in values.items():
        branch = tree
        for key in path[:-1]:
            branch = branch.setdefault(key, {})
        branch[path[-1]] = value
    return tree


def differ(used: Any, other: Any) -> bool:
    """Return whether two numbers differ so much that one misleads."""
    if not all(isinstance(one, int | float) and not isinstance(one, bool) for one in (used, other)):
        return False
    low, high = sorted((abs(used), abs(other)))
    return bool(high > _MATERIAL * low)


_Value = TypeVar("_Value")
_OPTIONS = "command line"
_ORIGIN, _NOT_GIVEN = "facts file", "not in the facts file"
"""Origins that `FactsObservation` gives to every figure; they are replaced by the real source."""
_KUBERAY_GROUP = "ray.io"


def revise_signals(observed: Observation, revise: Callable[[OperatorSignals], OperatorSignals]) -> Observation:
    """Return a copy of an observation whose signals ``revise`` changes."""
    revised = copy(observed)
    vars(revised)["signals"] = lambda window: revise(observed.signals(window))
    return revised


def load_contents(contents: Contents, setup: Setup, progress: Progress = ignore_progress) -> LoadedInput:
    """Load everything that files without time series and the options say about one operator.

    Raises:
        InputError: no file is usable.
        UnknownNameError: there is no profile of that name.
    """
    stated = [Evidence(*named) for named in contents.facts]
    operator = combine(stated).facts.operator
    chosen = select_profile(setup.profile) or stated_profile("the facts say so", operator.profile)
    contents, excerpts = _read_logs(contents, progress)
    if not contents.kind:
        raise contents.errors[0] if contents.errors else InputFormatError("the input has nothing about an operator")
    # From the most precise to the least.
    precise, rough = [Evidence(_OPTIONS, Facts(operator=OperatorFacts(version=setup.version)))], []
    notes: list[ReadNote] = []
    groups: set[str] = set()
    for path, excerpt in zip(contents.logs, excerpts, strict=True):
        groups |= excerpt.groups
        precise.append(Evidence(path.name, msgspec.structs.replace(excerpt.facts, controllers={})))
        rough.append(Evidence(path.name, Facts(controllers=excerpt.facts.controllers)))
        notes += excerpt.notes
    if contents.scrapes:
        from advisor.analysis.scrape_evidence import derive_scrape_evidence

        scraped = derive_scrape_evidence(contents.scrapes, setup, chosen)
        precise.append(Evidence(scraped.source, scraped.exact))
        rough.insert(0, Evidence(f"{scraped.source}, averages since the process started", scraped.average))
        notes += scraped.notes
        if chosen is None and operator.name is None:
            chosen = scraped.choice
    combined = combine((*precise, *stated, *rough))
    is_named = combined.facts.operator.name is not None or combined.facts.controllers
    if chosen is None and not is_named and groups and _KUBERAY_GROUP not in groups:
        chosen = ProfileChoice(profile=GENERIC, why=f"its requests are for {format_names(sorted(groups), 1)}")
    if setup.args:
        by_flags, assumed = _arguments(combined.facts, chosen, setup)
        combined = combine((by_flags, *precise, *stated, *rough, assumed))
    loaded = load_facts(combined.facts, chosen=chosen)

    def revise(signals: OperatorSignals) -> OperatorSignals:
        named = _with_sources(signals, combined.sources)
        return msgspec.structs.replace(named, settings=_settings(named, setup))

    observed = revise_signals(loaded.observed, revise)
    notes += (*combined.notes, *contents.list_notes())
    info = msgspec.structs.replace(
        loaded.info, kind=contents.kind, object_changes=len(contents.changes), notes=tuple(notes)
    )
    name = operator.name or name_of(observed.choice.profile)
    return LoadedInput(name, observed, setup.args, info, reasons=_find_reasons(contents.changes))


def _read_logs(contents: Contents, progress: Progress) -> "tuple[Contents, list[LogExcerpt]]":
    """Return the contents without unusable logs, and the excerpt of each other log."""
    logs, excerpts, errors = [], [], list(contents.errors)
    for path in contents.logs:
        from advisor.sources.log_excerpt import read_log_excerpt  # a slow import

        progress("reading the log")
        try:
            excerpts.append(read_log_excerpt(path))
            logs.append(path)
        except InputError as error:
            errors.append(error)
    return replace(contents, logs=tuple(logs), errors=tuple(errors)), excerpts


def _find_reasons(changes: Sequence[ObjectChange]) -> tuple[Reason, ...]:
    """Return what holds objects up at the time of the last change."""
    if not changes:
        return ()
    from advisor.signals.reasons import ReasonTracker

    tracker, ordered = ReasonTracker(), sorted(changes, key=lambda change: change.t)
    for change in ordered:
        tracker.add_change(change)
    return tracker.list_reasons(ordered[0].t, ordered[-1].t)


def _arguments(facts: Facts, chosen: ProfileChoice | None, setup: Setup) -> tuple[Evidence, Evidence]:
    """Return the settings that the arguments imply, and the workers if no figure has them."""
    names = tuple(facts.controllers)
    profile = (chosen or recognise_profile(SeenOperator(operator=facts.operator.name, controllers=names))).profile
    settings = _resolved(setup, facts.operator.version, profile)
    flags = {name: get_flag_concurrency(setup, profile, name) for name in names if name not in profile.fixed_workers}
    # A default is no argument: facts may know better.
    qps, burst = (one.value if one.source is SettingSource.ARGUMENT else None for one in (settings.qps, settings.burst))
    set_by_flags = Facts(
        client=ClientFacts(qps=qps, burst=burst),
        controllers={name: ControllerFacts(configured_concurrency=workers) for name, workers in flags.items()},
    )
    assumed = Facts(
        client=ClientFacts(qps=settings.qps.value, burst=settings.burst.value),
        controllers={name: ControllerFacts(max_concurrent_reconciles=workers) for name, workers in flags.items()},
    )
    return Evidence(_OPTIONS, set_by_flags), Evidence(_OPTIONS, assumed, is_assumed=True)


def _resolved(setup: Setup, version: str | None, profile: Profile) -> Settings:
    """Resolve settings from arguments and version alone."""
    stated = msgspec.structs.replace(setup, version=setup.version or version)
    return resolve_settings(stated, profile=profile, workers=None, cpu_limit=None, memory_limit=None)


def _settings(signals: OperatorSignals, setup: Setup) -> Settings:
    """Return the settings; arguments win over stated figures."""
    if not setup.args:
        return signals.settings
    known = signals.settings
    resolved = _resolved(setup, known.version, signals.profile)

    def first(one: Setting, other: Setting) -> Setting:
        return one if one.source is SettingSource.ARGUMENT or not other.known else other

    return msgspec.structs.replace(
        known,
        qps=first(resolved.qps, known.qps),
        burst=first(resolved.burst, known.burst),
        concurrency=known.concurrency if known.concurrency.known else resolved.concurrency,
    )


def _with_sources(value: _Value, sources: Mapping[str, str]) -> _Value:
    """Replace the origin of each figure by its source."""
    changed: Any = value
    match value:
        case Signal():
            end = f"[{_ORIGIN}]"
            if value.missing == _NOT_GIVEN:
                changed = msgspec.structs.replace(value, missing="not in the input")
            elif value.origin.endswith(end):
                named = "; ".join(dict.fromkeys(_sources_of(value.origin, sources))) or _ORIGIN
                changed = msgspec.structs.replace(value, origin=f"{value.origin.removesuffix(end)}[{named}]")
        case msgspec.Struct():
            parts = {name: _with_sources(getattr(value, name), sources) for name in value.__struct_fields__}
            changed = msgspec.structs.replace(value, **parts)
        case tuple():
            changed = tuple(_with_sources(item, sources) for item in value)
        case dict():
            changed = {key: _with_sources(item, sources) for key, item in value.items()}
    return cast("_Value", changed)


def _sources_of(origin: str, sources: Mapping[str, str]) -> list[str]:
    """Return the sources of the figures that an origin names; it begins with their part of the facts."""
    words = set(re.findall(r"\w+", origin))
    within = [
        (key.rpartition(".")[2], one) for key, one in sources.items() if origin.startswith(key.rpartition(".")[0])
    ]
    named = [source for name, source in within if name in words]
    # A derived figure may depend on figures that its origin does not name, so all of that part count.
    return named or [source for _, source in within]


_AMOUNT_UNITS: Final = (Unit.WORKER_SECONDS, Unit.KEY_SECONDS)
_AMOUNTS: Final = frozenset({"cpu_seconds", "limiter_wait_seconds", "api_seconds", "reconciles"})
"""Signals that grow with the window; the stated ones have another window than the samples."""
_OWN_KINDS: Final = (Window, Profile, TimeBudget)
"""Parts that are not filled."""


def fill_with_stated(loaded: LoadedInput, stated: LoadedInput) -> LoadedInput:
    """Fill the gaps of measured signals with stated ones; measured figures win."""
    figures = stated.observed.signals(stated.info.window)
    observed = revise_signals(loaded.observed, lambda measured: _fill(measured, figures, "", []))
    differences: list[str] = []
    _fill(loaded.observed.signals(loaded.info.window), figures, "", differences)
    notes = (*loaded.info.notes, *stated.info.notes)
    if differences:
        notes = (*notes, disagreement(loaded.info.kind, differences, stated.info.kind))
    info = msgspec.structs.replace(loaded.info, notes=notes)
    kinds = {reason.kind for reason in loaded.reasons}
    reasons = (*loaded.reasons, *(reason for reason in stated.reasons if reason.kind not in kinds))
    return replace(loaded, observed=observed, info=info, reasons=reasons)


def _fill(measured: _Value, stated: _Value, name: str, differences: list[str]) -> _Value:
    """Fill the gaps of a measured value; material differences are added to ``differences``."""
    result: Any = measured
    match measured, stated:
        case Signal(), Signal():
            result = _fill_signal(measured, stated, name, differences)
        case Setting(), Setting():
            result = measured if measured.known else stated
        case msgspec.Struct(), msgspec.Struct() if not isinstance(measured, _OWN_KINDS):
            parts = {
                field: _fill(getattr(measured, field), getattr(stated, field), f"{name}.{field}", differences)
                for field in measured.__struct_fields__
            }
            result = msgspec.structs.replace(measured, **parts)
        case dict(), dict():
            result = {**stated, **measured}
        case tuple(), tuple() if measured and isinstance(measured[0], ControllerSignals):
            by_name = {find_controller(one.controller): one for one in stated}
            result = tuple(
                _fill(one, by_name.get(find_controller(one.controller), one), f"{name}.{one.controller}", differences)
                for one in measured
            )
        case ((None | "unknown" | ()), _):
            result = stated
    return cast("_Value", result)


def _fill_signal(measured: Signal, stated: Signal, name: str, differences: list[str]) -> Signal:
    if stated.value is None or stated.unit in _AMOUNT_UNITS or name.rpartition(".")[2] in _AMOUNTS:
        return measured
    if measured.value is None:
        return stated
    if differ(measured.value, stated.value):
        differences.append(f"{name.removeprefix('.')} {measured.value:.4g}, not {stated.value:.4g}")
    return measured
