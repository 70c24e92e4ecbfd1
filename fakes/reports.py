"""Reports that cost little, for whatever only needs one to store or to show."""

from functools import cache
from typing import Final

import msgspec

from advisor.analysis import Options, analyse
from advisor.model.inputs.policy import Policy
from advisor.model.report import Report
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"
UNSIMULATED: Final = Options(policy=Policy(most_simulated_pods=0))
"""Advice from formulas alone, which saves the simulator's time where a test is not about the advice."""


@cache
def example() -> Report:
    """The report on the shipped example, with the cautious step to four workers, which tests may replace."""
    report = analyse(RecordingSource(EXAMPLE), Options(policy=Policy(cautious=True)))
    return msgspec.structs.replace(report, recommendation=None)
