"""One trial: run the policies in a story and score them. Each run is cached until its code changes."""

import gc
import hashlib
import os
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from benchmarks.regret.closed_loop.rules import follow_rule_of_thumb
from benchmarks.regret.closed_loop.run import Trace
from benchmarks.regret.closed_loop.scoring import Outcome, score_trace
from benchmarks.regret.closed_loop.service import follow_advice
from benchmarks.regret.closed_loop.stories import Story
from benchmarks.regret.earlier_advisor import extract_earlier
from benchmarks.regret.world import write_json

ADVICE: Final = "advice"
EARLIER: Final = "bc9d9c2"
THUMB: Final = "thumb"
POLICIES: Final = (ADVICE, EARLIER, THUMB)
_ROOT: Final = Path(__file__).parents[3]
_RUN_SOURCES: Final = (
    "benchmarks/regret/admission.py",
    "benchmarks/regret/closed_loop/api_server.py",
    "benchmarks/regret/closed_loop/run.py",
)
_EARLIER_SOURCES: Final = (
    *_RUN_SOURCES,
    "benchmarks/regret/closed_loop/engineer.py",
    "benchmarks/regret/closed_loop/service.py",
)
"""The code that decides a run of the earlier advisor, besides the package of its own commit."""
_ADVICE_SOURCES: Final = (*_EARLIER_SOURCES, "advisor/**/*.py")
_RULE_SOURCES: Final = (
    *_RUN_SOURCES,
    "benchmarks/regret/closed_loop/rules.py",
    "advisor/simulator/queueing/*.py",
    "advisor/simulator/world/*.py",
    "advisor/simulator/simulation.py",
)


@dataclass(frozen=True, slots=True)
class Trial:
    """A story, and the outcome of each policy."""

    story: Story
    outcomes: Mapping[str, Outcome]


def run_trial(story: Story, cache: Path, policies: Sequence[str]) -> Trial:
    """Score some of `POLICIES` in a story. A rule that waits for the earlier advisor's notice runs that too."""
    return Trial(story, {policy: score_trace(story, _run_policy(story, cache, policy)) for policy in policies})


def _run_policy(story: Story, cache: Path, policy: str) -> Trace:
    if policy == ADVICE:
        gc.collect()  # what the story before has left
        path = _get_path(story, cache, ADVICE, _ADVICE_SOURCES)
        return _read_or_run(path, partial(follow_advice, story))
    if policy == EARLIER:
        path = _get_path(story, cache, EARLIER, _EARLIER_SOURCES)
        return _read_or_run(path, partial(_follow_earlier, story, cache))
    begin_seconds = _find_rule_begin(story, cache)
    path = _get_path(story, cache, f"{policy}-from-{begin_seconds:g}", _RULE_SOURCES)
    return _read_or_run(path, partial(follow_rule_of_thumb, story, begin_seconds))


def _find_rule_begin(story: Story, cache: Path) -> float:
    """Return when the rule of thumb is rolled out: at the start if it competes with a preparation."""
    if story.quiet_seconds:
        return 0.0
    earlier = _run_policy(story, cache, EARLIER)
    # If the earlier advisor never sends a notice, users complain about the first late request.
    noticed_seconds = earlier.notice_seconds or earlier.late_seconds
    assert noticed_seconds is not None
    return noticed_seconds + story.reaction_seconds


def _follow_earlier(story: Story, cache: Path) -> Trace:
    folder = extract_earlier(cache, EARLIER).absolute()
    command = [sys.executable, "-m", "benchmarks.regret.closed_loop.service", str(story.seed)]
    environment = os.environ | {"PYTHONPATH": f"{folder}{os.pathsep}{_ROOT}"}
    child = subprocess.run(command, cwd=folder, env=environment, stdout=subprocess.PIPE, check=True)
    return msgspec.json.decode(child.stdout, type=Trace)


def _get_path(story: Story, cache: Path, name: str, sources: Sequence[str]) -> Path:
    """Return a file of the cache, whose name changes with the story and with the code that runs it."""
    digest = hashlib.sha256(repr(story).encode())
    for pattern in sources:
        for path in sorted(_ROOT.glob(pattern)):
            digest.update(path.read_bytes())
    return cache / "closed-loop" / story.name / f"{name}-{digest.hexdigest()[:12]}.json"


def _read_or_run(path: Path, run: Callable[[], Trace]) -> Trace:
    if not path.exists():
        write_json(path, run())
    return msgspec.json.decode(path.read_bytes(), type=Trace)
