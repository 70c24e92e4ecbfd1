"""Advice on the KubeRay operator's concurrency, QPS and burst, from what the operator itself shows.

The names in ``__all__`` are the public API (``kuberay-advisor docs python``); everything else is internal. Each is
imported on first use, so that commands start quickly.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from advisor._legacy.moved_names import install

__version__ = "0.1.0"

__all__ = [
    "Advice",
    "AdvisorError",
    "Comparison",
    "Facts",
    "Finding",
    "FindingCode",
    "LoadedInput",
    "Options",
    "RecordingSource",
    "Report",
    "Setup",
    "Severity",
    "Source",
    "__version__",
    "analyse",
    "compare_reports",
    "load_facts",
    "load_source",
    "make_report",
    "override",
    "read_facts",
    "render",
]

_MODULES = {
    "Advice": "advisor.model.advice",
    "AdvisorError": "advisor.errors",
    "Comparison": "advisor.model.results.comparison",
    "Facts": "advisor.model.inputs.facts",
    "Finding": "advisor.model.finding",
    "FindingCode": "advisor.model.finding",
    "LoadedInput": "advisor.analysis.inputs.loading",
    "Options": "advisor.analysis.options",
    "RecordingSource": "advisor.sources.recordings.recording",
    "Report": "advisor.model.report",
    "Setup": "advisor.model.inputs.source_data",
    "Severity": "advisor.model.finding",
    "Source": "advisor.analysis.inputs.loading",
    "analyse": "advisor.analysis.pipeline",
    "compare_reports": "advisor.analysis.comparing.comparison",
    "load_facts": "advisor.analysis.inputs.loading",
    "load_source": "advisor.analysis.inputs.loading",
    "make_report": "advisor.analysis.pipeline",
    "override": "advisor.analysis.options",
    "read_facts": "advisor.sources.files.facts",
    "render": "advisor.report.renderers",
}

if TYPE_CHECKING:
    from advisor.analysis.comparing.comparison import compare_reports
    from advisor.analysis.inputs.loading import LoadedInput, Source, load_facts, load_source
    from advisor.analysis.options import Options, override
    from advisor.analysis.pipeline import analyse, make_report
    from advisor.errors import AdvisorError
    from advisor.model.advice import Advice
    from advisor.model.finding import Finding, FindingCode, Severity
    from advisor.model.inputs.facts import Facts
    from advisor.model.inputs.source_data import Setup
    from advisor.model.report import Report
    from advisor.model.results.comparison import Comparison
    from advisor.report.renderers import render
    from advisor.sources.files.facts import read_facts
    from advisor.sources.recordings.recording import RecordingSource
else:
    # Hidden from type checkers, which would accept any name otherwise.
    def __getattr__(name: str) -> object:
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}", name=name)
        return getattr(import_module(_MODULES[name]), name)


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


install()
