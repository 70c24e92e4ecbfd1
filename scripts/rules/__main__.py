"""Write or check the files in rules/: ``python -m scripts.rules [--check]`` from the root of the repository."""

import argparse
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from advisor.sources.text.log_time import parse_duration
from scripts.rules import ALERT_GROUPS, RECORDING_GROUPS
from scripts.rules.rendering import Settings, example, format_runbooks, manifest, plain
from scripts.writing import write_files

_ROOT = Path(__file__).resolve().parents[2]
_RUNBOOKS = "advisor/service/web/pages/parts/runbooks.json"


def files(settings: Settings) -> Iterator[tuple[str, str]]:
    """Yield name and text of each file in rules/."""
    yield "recording.yaml", plain(RECORDING_GROUPS, settings)
    yield "alerts.yaml", plain(ALERT_GROUPS, settings)
    yield "prometheusrule.yaml", manifest((*RECORDING_GROUPS, *ALERT_GROUPS), settings)
    yield "alertmanager-example.yaml", example()


def main(arguments: Sequence[str] | None = None) -> int:
    """Write or check all files; return 1 if ``--check`` finds a missing or stale one."""
    usual = Settings()
    parser = argparse.ArgumentParser(description="Write the recording rules and alerts.")
    parser.add_argument("--check", action="store_true", help="change nothing; fail when something is stale")
    parser.add_argument("--out", type=Path, default=_ROOT / "rules", help="folder to write to")
    parser.add_argument("--job", default=usual.job, help="regular expression of operators' scrape jobs")
    parser.add_argument("--container", default=usual.container, help="name of the operator's container")
    parser.add_argument("--advisor-job", default=usual.advisor_job, help="regular expression of the advisor's jobs")
    parser.add_argument("--runbooks", default=usual.runbooks, help="where docs/ is served")
    parser.add_argument("--interval", default=usual.interval, help="from one evaluation to the next")
    parser.add_argument("--scale", type=float, default=usual.scale, help="so many seconds become one, for short runs")
    parser.add_argument("--classic-histograms", action="store_true", help="for stores without histogram_sum")
    parser.add_argument("--no-keep-firing", action="store_true", help="for Prometheus before 2.42; causes can flap")
    parser.add_argument("--objective-delay", type=parse_duration, default=usual.delay_seconds + "s", help="such as 30s")
    parser.add_argument("--objective-per-pod", type=float, default=usual.seconds_per_pod, help="seconds for each Pod")
    parser.add_argument("--objective-ratio", type=float, default=usual.ratio, help="share that has to be in time")
    options = parser.parse_args(arguments)
    settings = Settings(
        options.job,
        options.container,
        options.advisor_job,
        options.runbooks,
        options.interval,
        options.scale,
        reads_native=not options.classic_histograms,
        # Stores without native histograms are too old for keep_firing_for, too.
        keeps_firing=not (options.no_keep_firing or options.classic_histograms),
        delay_seconds=f"{options.objective_delay:g}",
        seconds_per_pod=f"{options.objective_per_pod:g}",
        ratio=f"{options.objective_ratio:g}",
    )
    stale = write_files(files(settings), options.out, check=options.check)
    if options.out == _ROOT / "rules":
        stale += write_files([(_RUNBOOKS, format_runbooks())], _ROOT, check=options.check)
    for name in stale:
        sys.stderr.write(f"{name}: {'stale, run make rules' if options.check else 'written'}\n")
    return 1 if options.check and stale else 0


if __name__ == "__main__":
    sys.exit(main())
