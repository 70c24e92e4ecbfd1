"""Reports on the cases of tests/shared, with reasons that a test chooses."""

import dataclasses
from functools import cache

from advisor.analysis import Options, load_source, make_report
from advisor.analysis.inputs.loading import LoadedInput
from advisor.model.reason import Reason
from advisor.model.report import Report
from advisor.reasons.ranking import rank_reason
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT


@cache
def load(case: str) -> LoadedInput:
    """A recording of the real node."""
    return load_source(RecordingSource(ROOT / "tests" / "data" / "node" / case))


def analyse(case: str, *reasons: Reason) -> Report:
    """The report on a case, with other reasons if any are given."""
    loaded = load(case)
    return make_report(
        dataclasses.replace(loaded, reasons=tuple(sorted(reasons, key=rank_reason)) or loaded.reasons), Options()
    )
