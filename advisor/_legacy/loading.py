"""Loaders from before the registry of file forms and the specification of a source."""

import shlex
from collections.abc import Callable, Sequence
from copy import copy
from pathlib import Path
from typing import Final

from advisor.analysis.inputs.evidence_loading import load_contents
from advisor.analysis.inputs.loading import LoadedInput, Observation, Progress, ignore_progress
from advisor.analysis.inputs.scrape_evidence import ScrapeEvidence, derive_scrape_evidence
from advisor.errors import InputFormatError
from advisor.knowledge.recognition import ProfileChoice
from advisor.model.inputs.facts import Facts
from advisor.model.inputs.source_data import Setup
from advisor.signals.operator_signals import OperatorSignals
from advisor.signals.samples.series_names import SERIES, Scope
from advisor.sources.forms import scrape
from advisor.sources.forms.contents import Contents, InputFile
from advisor.sources.logs.log_excerpt import LogExcerpt
from advisor.sources.metrics.pasted_metrics import SavedScrapes
from advisor.sources.pastes.reader import PasteReader
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.operators import OperatorFilter
from advisor.sources.specs import PrometheusSpec

_ACCESS_FILES = ("bearer_token_file", "password_file", "client_cert", "client_key", "ca_file")


def read_log_excerpt(path: Path) -> LogExcerpt:
    """Read the figures of a log; an InputFormatError if it has none."""
    reader = PasteReader()
    excerpt = reader.read(path)
    if excerpt.facts == Facts():
        raise InputFormatError("no line shows what the operator waits for", where=str(path))
    return excerpt._replace(notes=reader.finish().notes)


def load_evidence(
    facts: tuple[str, Facts] | None = None,
    scrapes: Sequence[Path] = (),
    logs: Sequence[Path] = (),
    setup: Setup | None = None,
    progress: Progress = ignore_progress,
) -> LoadedInput:
    """Load everything that files and options say about one operator."""
    named = ("facts", Facts()) if facts is None and not scrapes and not logs else facts
    contents = Contents(facts=() if named is None else (named,), scrapes=_read_scrapes(scrapes), logs=tuple(logs))
    return load_contents(contents, setup or Setup(), progress)


def read_scrape_evidence(paths: Sequence[Path], setup: Setup, chosen: ProfileChoice | None = None) -> ScrapeEvidence:
    """Read files with one or more scrapes each, in any order."""
    return derive_scrape_evidence(_read_scrapes(paths), setup, chosen)


def revise_signals(observed: Observation, revise: Callable[[OperatorSignals], OperatorSignals]) -> Observation:
    """Return a copy of an observation whose signals ``revise`` changes."""
    revised = copy(observed)
    vars(revised)["signals"] = lambda window: revise(observed.signals(window))
    return revised


def make_store_spec(
    url: str, access: Access, where: OperatorFilter, *, seconds: float, until: float | None
) -> PrometheusSpec:
    """Describe a store as a fleet file does; secrets of `access` are in files or in the URL."""
    files = {name: getattr(access, name) for name in _ACCESS_FILES}
    return PrometheusSpec(
        url=url,
        cluster=where.cluster or None,
        cluster_label=where.cluster_label or None,
        namespace=where.namespace or None,
        job=where.job or None,
        matchers=tuple(map(str, where.matchers)),
        last=f"{seconds:.15g}s",
        until=until,
        user=access.user,
        headers=dict(access.headers),
        header_files={name: str(path.absolute()) for name, path in access.header_files.items()},
        tenant=access.tenant,
        token_command=shlex.join(access.token_command) or None,
        insecure=bool(access.insecure),
        sigv4_region=access.sigv4_region,
        **{name: str(path.absolute()) for name, path in files.items() if path is not None},
    )


def _read_scrapes(paths: Sequence[Path]) -> tuple[SavedScrapes, ...]:
    return tuple(saved for path in paths for saved in scrape.read(InputFile(path)).scrapes)


# From advisor.signals.samples.series_names.
API_SERVER_SERIES: Final = {name: family.sum_by for name, family in SERIES.items() if family.scope is Scope.API_SERVER}
