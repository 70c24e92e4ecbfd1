"""Combines facts, log lines and scrapes without times into one observation; the most precise source wins."""

from collections.abc import Collection, Iterator, Sequence
from copy import copy
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from advisor.analysis.inputs.loading import (
    LoadedInput,
    Progress,
    ignore_progress,
    name_of,
    note_contradictions,
    stated_profile,
)
from advisor.errors import InputError, InputFormatError, NothingToAnalyseError
from advisor.knowledge.openshift_ai import adapt_to_build
from advisor.knowledge.profiles import GENERIC
from advisor.knowledge.recognition import ProfileChoice, SeenOperator, recognise_profile
from advisor.knowledge.versions import find_controller
from advisor.model.formatting import format_names
from advisor.model.inputs.facts import ClientFacts, ControllerFacts, Facts, OperatorFacts
from advisor.model.inputs.settings import SettingSource
from advisor.model.inputs.source_data import ReadNote, Setup
from advisor.model.report import SourceInfo
from advisor.signals.facts.facts_signals import Details, FactsObservation
from advisor.signals.facts.stated_figures import Origins, differ, fill_gaps
from advisor.signals.settings import get_flag_concurrency, resolve_arguments
from advisor.sources.files.profiles import select_profile
from advisor.sources.forms.contents import Contents

if TYPE_CHECKING:
    from advisor.analysis.inputs.scrape_evidence import ScrapeEvidence
    from advisor.sources.logs.log_excerpt import LogExcerpt
    from advisor.sources.pastes.reader import Pasted

_OPTIONS: Final = "command line"
_KUBERAY_GROUP: Final = "ray.io"
_MAX_NAMED: Final = 4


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
    notes = tuple(disagreement(used, figures, other) for (used, other), figures in disagreements.items())
    tree = _tree(values)
    for _, facts, _ in evidence:
        for name in facts.controllers:
            # Even without figures, a controller's name helps to recognise the operator.
            tree.setdefault("controllers", {}).setdefault(find_controller(name), {})
    return Combined(msgspec.convert(tree, Facts), sources, notes)


def disagreement(used: str, figures: Sequence[str], other: str) -> ReadNote:
    """Return a note on figures that differ between two sources."""
    return ReadNote(where=used, message=f"{format_names(figures, _MAX_NAMED)} as in {other}")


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


def load_contents(contents: Contents, setup: Setup, progress: Progress = ignore_progress) -> LoadedInput:
    """Load everything that files without time series and the options say about one operator.

    Raises:
        InputError: no file is usable.
        UnknownNameError: there is no profile of that name.
    """
    stated = [Evidence(*named) for named in contents.facts]
    operator = combine(stated).facts.operator
    chosen = select_profile(setup.profile) or stated_profile("the facts say so", operator.profile)
    contents, excerpts, pasted = _read_texts(contents, progress)
    contents, scraped = _read_scrapes(contents, setup, chosen)
    if not contents.kind:
        raise contents.errors[0] if contents.errors else InputFormatError("the input has nothing about an operator")
    # From the most precise to the least.
    precise, rough = [Evidence(_OPTIONS, Facts(operator=OperatorFacts(version=setup.version)))], []
    notes: list[ReadNote] = []
    for path, excerpt in excerpts.items():
        precise.append(Evidence(path.name, msgspec.structs.replace(excerpt.facts, controllers={})))
        rough.append(Evidence(path.name, Facts(controllers=excerpt.facts.controllers)))
    if pasted is not None:
        precise.append(Evidence("the pasted Pod", pasted.facts))
        notes += pasted.notes
    if scraped is not None:
        precise.append(Evidence(scraped.source, scraped.exact))
        rough.insert(0, Evidence(f"{scraped.source}, averages since the process started", scraped.average))
        notes += scraped.notes
        if chosen is None and operator.name is None and not scraped.choice.is_assumed:
            chosen = scraped.choice
    combined = combine((*precise, *stated, *rough))
    is_named = combined.facts.operator.name is not None or combined.facts.controllers
    if chosen is None and not is_named:
        chosen = _recognise_from_texts(excerpts.values(), pasted)
    if setup.args:
        by_flags, assumed = _arguments(combined.facts, chosen, setup)
        combined = combine((by_flags, *precise, *stated, *rough, assumed))
    origins = Origins(combined.sources, "not in the input")
    observed = FactsObservation(combined.facts, chosen, origins, setup, _collect_details(excerpts.values(), scraped))
    # Only facts files are checked: a scrape's gauges need not agree with its averages since the start.
    contradictions = [note for _, facts in contents.facts for note in note_contradictions(FactsObservation(facts))]
    info = SourceInfo(
        kind=contents.kind,
        samples=0,
        log_lines=0 if pasted is None else pasted.log_lines,
        object_changes=0,
        window=observed.window,
        notes=(*notes, *combined.notes, *contradictions, *contents.list_notes()),
    )
    name = operator.name or observed.choice.program or name_of(observed.choice.profile)
    if pasted is None:
        return LoadedInput(name, observed, setup.args, info)
    all_clear = "" if contents.facts or contents.scrapes else pasted.all_clear
    reasons = pasted.reasons
    if not observed.choice.profile.is_kuberay:
        from advisor.reasons.explanation import reword_for_other_operator  # a slow import

        reasons = tuple(reword_for_other_operator(reason, pasted.other_operator) for reason in reasons)
    loaded = LoadedInput(name, observed, setup.args, info, reasons=reasons, signs=pasted.signs)
    return replace(loaded, all_clear=all_clear, remedy=pasted.remedy, hints=pasted.hints)


def _collect_details(excerpts: "Collection[LogExcerpt]", scraped: "ScrapeEvidence | None") -> Details:
    """Return what the facts leave out; of several logs the first one counts, as it does for their facts."""
    details = Details(
        throttling=next((excerpt.throttling for excerpt in excerpts if excerpt.throttling), None),
        commonest_error=next((excerpt.commonest_error for excerpt in excerpts if excerpt.commonest_error), ""),
    )
    load = next((excerpt.load for excerpt in excerpts if excerpt.load is not None and excerpt.load.keys), None)
    if load is not None:
        details = details._replace(keys=load.keys, window=load.window)
    if scraped is not None:
        details = details._replace(api_server=scraped.api_server, saved_metrics=scraped.saved_metrics)
    return details


def _recognise_from_texts(excerpts: "Collection[LogExcerpt]", pasted: "Pasted | None") -> ProfileChoice:
    """Return the profile by the controllers and API groups in the logs, by their Pod, or by any mention of Ray."""
    groups = {group for excerpt in excerpts for group in excerpt.groups}
    controllers = {name for excerpt in excerpts for name in excerpt.other_controllers}
    if controllers and _KUBERAY_GROUP not in groups:
        return recognise_profile(SeenOperator(controllers=controllers))
    if groups and _KUBERAY_GROUP not in groups:
        return ProfileChoice(profile=GENERIC, why=f"its requests are for {format_names(sorted(groups), 1)}")
    if pasted is not None and pasted.other_operator is not None:
        return ProfileChoice(profile=GENERIC, why=f"the log is that of {pasted.other_operator.name}")
    return recognise_profile(SeenOperator(), is_about_ray=pasted is not None and pasted.is_about_ray)


def _read_texts(contents: Contents, progress: Progress) -> "tuple[Contents, dict[Path, LogExcerpt], Pasted | None]":
    """Read logs and pastes; return the contents without unusable ones, an excerpt per file, and the joint result."""
    if not contents.logs and not contents.pastes:
        return contents, {}, None
    from advisor.sources.pastes.reader import PasteReader  # a slow import

    progress("reading the log")
    reader, excerpts, errors = PasteReader(), {}, list(contents.errors)
    for path in (*contents.logs, *contents.pastes):
        try:
            excerpts[path] = reader.read(path)
        except InputError as error:
            errors.append(error)
    logs, pastes = (tuple(path for path in paths if path in excerpts) for paths in (contents.logs, contents.pastes))
    return replace(contents, logs=logs, pastes=pastes, errors=tuple(errors)), excerpts, reader.finish()


def _read_scrapes(
    contents: Contents, setup: Setup, chosen: ProfileChoice | None
) -> "tuple[Contents, ScrapeEvidence | None]":
    """Return the contents without scrapes of a program that is no operator, and the evidence of the scrapes."""
    if not contents.scrapes:
        return contents, None
    from advisor.analysis.inputs.scrape_evidence import derive_scrape_evidence

    try:
        return contents, derive_scrape_evidence(contents.scrapes, setup, chosen)
    except NothingToAnalyseError as error:
        return replace(contents, scrapes=(), errors=(error, *contents.errors)), None


def _arguments(facts: Facts, chosen: ProfileChoice | None, setup: Setup) -> tuple[Evidence, Evidence]:
    """Return the settings that the arguments state, and assumed ones that only fill gaps."""
    names = tuple(facts.controllers)
    chosen = chosen or recognise_profile(SeenOperator(operator=facts.operator.name, controllers=names))
    profile = adapt_to_build(chosen, names).profile
    settings = resolve_arguments(setup, facts.operator.version, profile)
    flags = {name: get_flag_concurrency(setup, profile, name) for name in names if name not in profile.fixed_workers}
    # A default is only assumed, so stated facts override it.
    qps, burst = (
        setting.value if setting.source is SettingSource.ARGUMENT else None
        for setting in (settings.qps, settings.burst)
    )
    set_by_flags = Facts(
        client=ClientFacts(qps=qps, burst=burst),
        controllers={name: ControllerFacts(configured_concurrency=workers) for name, workers in flags.items()},
    )
    assumed = Facts(
        client=ClientFacts(qps=settings.qps.value, burst=settings.burst.value),
        controllers={name: ControllerFacts(max_concurrent_reconciles=workers) for name, workers in flags.items()},
    )
    return Evidence(_OPTIONS, set_by_flags), Evidence(_OPTIONS, assumed, is_assumed=True)


def fill_with_stated(loaded: LoadedInput, stated: LoadedInput) -> LoadedInput:
    """Fill the gaps of measured signals with stated ones; measured figures win."""
    observed = copy(loaded.observed)
    observed.stated = stated.observed.signals(stated.info.window)
    differences: list[str] = []
    fill_gaps(loaded.observed.signals(loaded.info.window), observed.stated, "", differences)
    notes = (*loaded.info.notes, *stated.info.notes)
    if differences:
        notes = (*notes, disagreement(loaded.info.kind, differences, stated.info.kind))
    info = msgspec.structs.replace(loaded.info, notes=notes)
    kinds = {reason.kind for reason in loaded.reasons}
    reasons = (*loaded.reasons, *(reason for reason in stated.reasons if reason.kind not in kinds))
    common = "\n".join(part.signs.get("", "") for part in (stated, loaded))
    signs = {**stated.signs, **loaded.signs, "": common}
    return replace(loaded, observed=observed, info=info, reasons=reasons, signs=signs)
