"""The watcher passes a recorded run: the situations and 20 sequences, on a saturated KubeRay 1.8."""

from typing import Final

import pytest

from fakes.paths import ROOT
from lab.shift.inputs import read_watches
from lab.turns.changes import ChangeFinder
from lab.turns.run import read_run
from lab.turns.score import CHARGED, CHECKS, SEEN, STILL_CHARGED, format_misses, judge_run
from lab.turns.watchers import replay_watchers

_FOLDER: Final = ROOT / "tests" / "data" / "turns"
_KNOWN_MISSES: Final = {("interactive-job-gets-its-id", check) for check in (SEEN, CHARGED, STILL_CHARGED)}
"""Only the Service of a running job is owed, a limit in lab/turns/README.md. The misses must be exactly these."""


@pytest.mark.long
def test_what_was_owed_is_seen_and_nothing_stays_charged() -> None:
    run, inputs = read_run(_FOLDER), _FOLDER / "inputs"
    verdicts = list(judge_run(run, ChangeFinder().find(read_watches(inputs)), replay_watchers(run, inputs)))
    assert {verdict.check for verdict in verdicts} == set(CHECKS)
    misses = {(verdict.case, verdict.check) for verdict in verdicts if not verdict.is_right}
    assert misses == _KNOWN_MISSES, list(format_misses(run, verdicts))
