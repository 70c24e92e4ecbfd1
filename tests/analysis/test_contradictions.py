"""Consistency of figures, findings and advice within a report."""

import os
from pathlib import Path
from typing import Final

from advisor.analysis import Options, analyse, override
from advisor.sources.recording import RecordingSource
from tests.analysis.contradictions import find_contradictions
from tests.support import shared_recordings

_ALL: Final = "ALL_RECORDINGS"
"""Environment variable that extends the test to every shared recording."""
_USUAL: Final = frozenset(
    {
        "after-ten-workers",
        "hot-key-big-scale-up",
        "pods-stay-pending",
        "restart-resync-1.8.0",
        "slow-dashboard-1.8.0",
        "standby-replica",
    }
)
"""Recordings with different findings."""


def test_reports_do_not_contradict_themselves(shared: Path) -> None:
    recordings = shared_recordings(shared)
    options = override(Options(), ("policy.most_simulated_pods=0",))
    chosen = recordings.keys() if os.environ.get(_ALL) else _USUAL & recordings.keys()
    found = {
        name: list(find_contradictions(analyse(RecordingSource(recordings[name]), options))) for name in sorted(chosen)
    }
    assert len(found) >= len(_USUAL)
    assert {name: texts for name, texts in found.items() if texts} == {}
