"""What README's `analyze` costs an operator whose answer already takes most of its probe's timeout."""

import statistics
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fakes.processes import LabError
from lab.node.probes.analysis import analyze, has_probe_warning
from lab.node.probes.platform import Platform

SCRAPE_SECONDS: Final = 0.7
MAX_ADDED_SHARE: Final = 0.15
"""Of the operator's CPU limit, in the mean of the runs."""
_FIRST_JOB_COUNT: Final = 1000
_MAX_JOB_COUNT: Final = 10_000
_MIN_SCRAPE_SECONDS: Final = 0.65
_IDLE_SECONDS: Final = 20.0
"""A whole number of the probes' periods."""
_KILL_SECONDS: Final = 3.0
"""A kill that the observation's last scrape has caused shows in the Pod's status after about this time."""


@dataclass(frozen=True, slots=True)
class Run:
    """One observation of a new operator Pod; shares are of its CPU limit."""

    idle_share: float
    observed_share: float
    seconds: float
    restarts: int
    has_warning: bool

    @property
    def added_share(self) -> float:
        return self.observed_share - self.idle_share


def add_jobs_until_slow(platform: Platform, say: Callable[[str], None]) -> None:
    """Add finished jobs until a scrape takes about `SCRAPE_SECONDS`; that number depends on the processor."""
    job_count = _FIRST_JOB_COUNT
    while job_count <= _MAX_JOB_COUNT:
        platform.start_operator(job_count)
        platform.wait_until_idle()
        seconds = platform.time_scrape()
        say(f"{platform.job_count} finished jobs: a scrape takes {seconds:.2f} s")
        if seconds >= _MIN_SCRAPE_SECONDS:
            return
        job_count = round(platform.job_count * min(SCRAPE_SECONDS / seconds, 2.0))
    raise LabError(f"a scrape is still quick with {platform.job_count} finished jobs")


def observe_new_operator(platform: Platform, checkout: Path, out: Path) -> Run:
    """Measure a new operator Pod while it is left alone, and then during `analyze`, whose report goes to `out`."""
    platform.start_operator(platform.job_count)
    platform.wait_until_idle()
    idle = platform.read()
    time.sleep(_IDLE_SECONDS)
    before = platform.read()
    report = analyze(platform.node, checkout, out)
    after = platform.read()
    time.sleep(_KILL_SECONDS)
    return Run(
        idle_share=before.share_of_limit_since(idle),
        observed_share=after.share_of_limit_since(before),
        seconds=after.at - before.at,
        restarts=platform.read().restarts - before.restarts,
        has_warning=has_probe_warning(report),
    )


def describe_runs(runs: Sequence[Run]) -> str:
    idle = statistics.mean(run.idle_share for run in runs)
    added = statistics.mean(run.added_share for run in runs)
    seconds = statistics.mean(run.seconds for run in runs)
    return (
        f"idle {idle:.0%} of the CPU limit, added {added:.0%} for {seconds:.0f} s; "
        f"a restart in {sum(run.restarts > 0 for run in runs)} of {len(runs)} runs; "
        f"the warning in {sum(run.has_warning for run in runs)}"
    )


def list_faults(runs: Sequence[Run]) -> list[str]:
    """Return the bars that the runs miss."""
    faults = [f"the operator restarted in run {number}" for number, run in enumerate(runs, 1) if run.restarts]
    faults += [f"report {number} has no warning" for number, run in enumerate(runs, 1) if not run.has_warning]
    added_share = statistics.mean(run.added_share for run in runs)
    if added_share > MAX_ADDED_SHARE:
        faults.append(f"the observation added {added_share:.0%} of the CPU limit")
    return faults
