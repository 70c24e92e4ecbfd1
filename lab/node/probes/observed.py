"""What README's `analyze` costs an operator whose answer already takes most of its probe's timeout."""

import statistics
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fakes.processes import LabError
from lab.node.probes.analysis import analyze, has_probe_warning
from lab.node.probes.operator import Operator
from lab.node.probes.platform import Platform

SCRAPE_SECONDS: Final = 0.7
MAX_ADDED_SHARE: Final = 0.15
"""Of the operator's CPU limit, in the mean of the runs."""
_FIRST_JOB_COUNT: Final = 1200
_MAX_JOB_COUNT: Final = 10_000
_MIN_SCRAPE_SECONDS: Final = 0.65
_RUNS: Final = 5
_STAGGER_SECONDS: Final = 4.3
"""Between the starts of two runs, so that neither their probes nor their commands' starts coincide."""
_IDLE_SECONDS: Final = 40.0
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
    operator = Operator(platform)
    operator.stop()
    job_count = _FIRST_JOB_COUNT
    while job_count <= _MAX_JOB_COUNT:
        platform.add_jobs(job_count)
        operator.start()
        operator.wait_until_idle()
        seconds = operator.time_scrape()
        operator.stop()
        say(f"{platform.job_count} finished jobs: a scrape takes {seconds:.2f} s")
        if seconds >= _MIN_SCRAPE_SECONDS:
            return
        job_count = round(platform.job_count * min(SCRAPE_SECONDS / seconds, 2.0))
    raise LabError(f"a scrape is still quick with {platform.job_count} finished jobs")


def observe_new_operators(platform: Platform, checkout: Path, out: Path) -> list[Run]:
    """Make all runs side by side, each with an operator and a command of its own; the reports go into `out`."""
    out.mkdir(exist_ok=True)

    def observe(number: int) -> Run:
        time.sleep(number * _STAGGER_SECONDS)
        operator = Operator(platform, f"operator-{number}")
        operator.start()
        try:
            return _observe(operator, checkout, out / f"report-{number}.txt")
        finally:
            operator.stop()

    with ThreadPoolExecutor(_RUNS) as pool:
        return list(pool.map(observe, range(_RUNS)))


def _observe(operator: Operator, checkout: Path, out: Path) -> Run:
    """Measure an operator while it is left alone, and then during `analyze`."""
    operator.wait_until_idle()
    idle = operator.read()
    time.sleep(_IDLE_SECONDS)
    before = operator.read()
    report = analyze(operator.platform.node, checkout, out, f"--namespace={operator.namespace}")
    after = operator.read()
    time.sleep(_KILL_SECONDS)
    return Run(
        idle_share=before.share_of_limit_since(idle),
        observed_share=after.share_of_limit_since(before),
        seconds=after.at - before.at,
        restarts=operator.read().restarts - before.restarts,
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
