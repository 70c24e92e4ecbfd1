"""Loads the contents of files, alone or in addition to a source of samples."""

from dataclasses import replace

from advisor.analysis.inputs.loading import LoadedInput, Progress, add_notes, load_facts, load_source
from advisor.errors import InputError, NothingToAnalyseError
from advisor.model.inputs.source_data import ReadNote, Setup
from advisor.signals.samples.series_names import FIRST_LOOK_SELECTION
from advisor.sources.forms.contents import Contents

# Readers are imported on demand: a facts file needs none of them, and loads faster without.


def load_files(contents: Contents, overrides: Setup, progress: Progress) -> LoadedInput:
    """Load the first usable recording with the other files, or those alone.

    Raises:
        InputError, NothingToAnalyseError: no file is usable.
    """
    while contents.recordings:
        from advisor.sources.recordings.recording import RecordingSource

        path, contents = contents.recordings[0], replace(contents, recordings=contents.recordings[1:])
        log = contents.logs[0] if len(contents.logs) == 1 else None
        try:
            loaded = load_source(RecordingSource(path, log), progress, overrides, selection=FIRST_LOOK_SELECTION)
        except (InputError, NothingToAnalyseError) as error:
            contents = replace(contents, errors=(error, *contents.errors))
        else:
            return add_files(loaded, contents if log is None else replace(contents, logs=()), overrides, progress)
    return _load_without_series(contents, overrides, progress)


def add_files(loaded: LoadedInput, contents: Contents, overrides: Setup, progress: Progress) -> LoadedInput:
    """Fill the gaps of a loaded source of samples from files; other samples are not mixed in."""
    unused = (*(path.name for path in contents.recordings), *(saved.name for saved in contents.scrapes))
    message = f"not used: the metrics are those of the {loaded.info.kind}; analyse it alone, or use compare"
    notes = (*contents.notes, *(ReadNote(where=name, message=message) for name in unused))
    contents = replace(contents, recordings=(), scrapes=(), notes=notes)
    if not contents.kind:
        return add_notes(loaded, contents.list_notes())
    from advisor.analysis.inputs.evidence_loading import fill_with_stated

    try:
        return fill_with_stated(loaded, _load_without_series(contents, Setup(profile=overrides.profile), progress))
    except InputError as error:
        errors = tuple(dict.fromkeys((*contents.errors, error)))
        return add_notes(loaded, replace(contents, errors=errors).list_notes())


def _load_without_series(contents: Contents, overrides: Setup, progress: Progress) -> LoadedInput:
    if contents.kind == "facts" and len(contents.facts) == 1 and not overrides.is_stated:
        return add_notes(load_facts(contents.facts[0][1], overrides.profile), contents.list_notes())
    from advisor.analysis.inputs.evidence_loading import load_contents

    return load_contents(contents, overrides, progress)
