"""One trial: run the policies in a story and score them. All runs but that of the present advice are cached."""

import hashlib
import os
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache, partial
from pathlib import Path
from typing import Final

import msgspec

from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.closed_loop.backlog import find_silence, list_estimated_ends
from benchmarks.regret.closed_loop.rules import RULES, keep_settings
from benchmarks.regret.closed_loop.run import REACTION_SECONDS, SAMPLE_SECONDS, Rollout, Run, Sample, Trace
from benchmarks.regret.closed_loop.scoring import Outcome, find_least_settings, list_excesses, list_harms
from benchmarks.regret.closed_loop.service import follow_advice
from benchmarks.regret.closed_loop.stories import Story
from benchmarks.regret.earlier_advisor import extract_earlier
from benchmarks.regret.world import write_json

ADVICE: Final = "advice"
EARLIER: Final = "d035991"
POLICIES: Final = (ADVICE, EARLIER, *RULES)
_ROOT: Final = Path(__file__).parents[3]
_RUN_SOURCES: Final = ("benchmarks/regret/admission.py", "benchmarks/regret/closed_loop/run.py")
_EARLIER_SOURCES: Final = (*_RUN_SOURCES, "benchmarks/regret/closed_loop/service.py")
"""The code that decides a run of the earlier advisor, besides the package of its own commit."""
_RULE_SOURCES: Final = (
    *_RUN_SOURCES,
    "benchmarks/regret/closed_loop/rules.py",
    "advisor/simulator/queueing/*.py",
    "advisor/simulator/world/*.py",
    "advisor/simulator/simulation.py",
)


@dataclass(frozen=True, slots=True)
class Trial:
    """A story, the least settings that suffice in it, and the outcome of each policy."""

    story: Story
    least: OperatorSettings
    outcomes: Mapping[str, Outcome]


def run_trial(story: Story, cache: Path, policies: Sequence[str]) -> Trial:
    """Score some of `POLICIES` in a story. The rules need the earlier advisor's first notice, so they run it too."""
    run_fixed = partial(_run_fixed, story, cache)
    if run_fixed(story.settings).late_seconds is None:
        raise ValueError(f"{story.name} is not late with its starting settings")
    least = find_least_settings(run_fixed, story.settings)
    # What the last settings do from now on depends on the webhook that is there at the end.
    run_at_last_capacity = partial(_run_fixed, story.with_last_capacity(), cache)
    outcomes = {}
    for policy in policies:
        trace = _run_policy(story, cache, policy)
        surprises = (*story.surprises, *(rollout.seconds for rollout in trace.rollouts))
        run_sufficient = lru_cache(partial(_switch_settings, story, trace.rollouts, least))
        outcomes[policy] = Outcome(
            trace=trace,
            lasting_harms=list_harms(run_at_last_capacity, story.settings, trace.last_settings),
            excesses=list_excesses(story.settings, least, trace.last_settings),
            silence_seconds=find_silence(trace.samples, trace.readings, run_sufficient),
            ends=tuple(list_estimated_ends(trace.samples, trace.readings, surprises)),
        )
    return Trial(story, least, outcomes)


def _switch_settings(
    story: Story, rollouts: Sequence[Rollout], settings: OperatorSettings, seconds: float
) -> Sequence[Sample]:
    """Run a story with the `rollouts` before a time. Then roll out other `settings`, and keep them to the end."""
    run = Run(story, story.settings)
    earlier_rollouts = [rollout for rollout in rollouts if rollout.seconds < seconds]
    for rollout in (*earlier_rollouts, Rollout(seconds, settings)):
        run.advance(round(rollout.seconds) - run.now)
        run.roll_out(rollout.settings)
    while not run.is_over:
        run.advance(SAMPLE_SECONDS)
    return run.samples


def _run_policy(story: Story, cache: Path, policy: str) -> Trace:
    if policy == ADVICE:
        return follow_advice(story)
    path = _get_path(story, cache, EARLIER, _EARLIER_SOURCES)
    earlier = _read_or_run(path, partial(_follow_earlier, story, cache))
    if policy == EARLIER:
        return earlier
    # If the earlier advisor never sends a notice, users complain about the first late request.
    noticed_seconds = earlier.notice_seconds or earlier.late_seconds
    assert noticed_seconds is not None
    begin_seconds = noticed_seconds + REACTION_SECONDS
    path = _get_path(story, cache, f"{policy}-from-{begin_seconds:g}", _RULE_SOURCES)
    return _read_or_run(path, partial(RULES[policy], story, begin_seconds))


def _follow_earlier(story: Story, cache: Path) -> Trace:
    folder = extract_earlier(cache, EARLIER).absolute()
    command = [sys.executable, "-m", "benchmarks.regret.closed_loop.service", str(story.seed)]
    environment = os.environ | {"PYTHONPATH": f"{folder}{os.pathsep}{_ROOT}"}
    child = subprocess.run(command, cwd=folder, env=environment, stdout=subprocess.PIPE, check=True)
    return msgspec.json.decode(child.stdout, type=Trace)


def _run_fixed(story: Story, cache: Path, settings: OperatorSettings) -> Trace:
    name = f"fixed-{settings.concurrency}-{settings.qps:g}-{settings.burst}-{settings.cpu_limit_cores}"
    return _read_or_run(_get_path(story, cache, name, _RULE_SOURCES), partial(keep_settings, story, settings))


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
