"""Analyses a watcher as the service does, each time in a new process."""

import json
import os
import resource
import sys
import time

from advisor.analysis.options import Options
from advisor.analysis.standing.collecting import Standing
from advisor.service.background import run_in_worker
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.scheduling.analysis_task import AnalysisTask, analyse_task
from advisor.sources.specs import SidecarSpec

_TIMEOUT_SECONDS = 120.0


def main(url: str, count: str) -> None:
    """Print a line of JSON for each analysis; only for the first one is the load new."""
    spec = OperatorSpec(name="kuberay", sidecar=SidecarSpec(url=url))
    standing = Standing()
    for _ in range(int(count)):
        task, before = AnalysisTask(spec, time.time(), Options(), standing=standing), sum(os.times()[2:4])
        result = run_in_worker(analyse_task, task, _TIMEOUT_SECONDS)
        standing, delay = result.standing or standing, result.report.delay
        figures = {
            "cpu_seconds": sum(os.times()[2:4]) - before,
            "peak_mib": resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024,
            "counts": (delay.request_count or 0, delay.late_count or 0) if delay else (0, 0),
            "headline": result.report.verdict,
        }
        print(json.dumps(figures))


if __name__ == "__main__":
    main(*sys.argv[1:])
