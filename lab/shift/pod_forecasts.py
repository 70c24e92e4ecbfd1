"""Scores the forecast of Pods a minute on recorded shifts: ``python -m lab.shift.pod_forecasts FOLDER...``.

Each rollout that raised a setting during a backlog counts. The forecast is for the values that were really set, and
sees only the metrics before the rollout. The baseline multiplies the rate by the workers, and takes half to twice that.
"""

import sys
import tempfile
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final

from advisor.advice.results.pod_forecast import forecast_pods
from advisor.analysis import Options, load_source
from advisor.analysis.backlog_finding import find_backlog
from advisor.analysis.diagnosing import diagnose_input
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.server_rows import RowReader
from advisor.delay.work import MINUTE_SECONDS
from advisor.model.inputs.source_data import Setup
from advisor.model.setting_values import UNLIMITED, SettingValues, Sizing
from advisor.report.forecast_wording import format_pod_range
from advisor.report.rendering.markdown_text import markdown_table
from advisor.signals.observations import Observations
from advisor.sources.recordings.recording import RecordingSource
from lab.scenario import OperatorSettings
from lab.shift.driver import read_shift
from lab.shift.exports import format_prometheus_samples
from lab.shift.infrastructure import list_args

_BEFORE_SECONDS: Final = 420.0
_AFTER_SECONDS: Final = 200.0
_HEADS: Final = ("shift", "workers", "measured", "before", "forecast", "inside", "inside the baseline")


def _get_sizing(settings: OperatorSettings) -> Sizing:
    cores = settings.cpu_limit_cores or UNLIMITED
    return SettingValues(concurrency=settings.concurrency, qps=settings.qps, cpu_cores=cores).sizing


def _load(samples: Sequence[str], since: float, until: float, settings: OperatorSettings) -> LoadedInput:
    lines = (line for line in samples if since <= float(line.rpartition(" ")[2]) < until)
    setup = Setup(version=settings.release, args=tuple(list_args(settings)))
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "metrics.om"
        path.write_text("".join(lines) + "# EOF\n", encoding="utf-8")
        return load_source(RecordingSource(path), overrides=setup)


def score_shift(folder: Path) -> Iterator[tuple[str, ...]]:
    """Yield a row for each rollout of higher settings whose rate of Pods was measured."""
    options = Options()
    for (_, old), (time, new) in pairwise(read_shift(folder).settings):
        present, chosen = _get_sizing(old), _get_sizing(new)
        if present.is_at_least(chosen):
            continue
        *samples, _ = format_prometheus_samples(folder / "inputs")
        before = _load(samples, time - _BEFORE_SECONDS, time, old)
        after = _load(samples, time - _BEFORE_SECONDS, time + _AFTER_SECONDS, new)
        assert isinstance(before.observed, Observations)
        assert isinstance(after.observed, Observations)
        trial = RowReader(after.observed, options).find_trial(None)
        if trial is None:
            continue
        measured = MINUTE_SECONDS * trial.after.per_second
        about = (folder.name, f"{old.concurrency} -> {new.concurrency}", f"{measured:.0f}")
        backlog = find_backlog(before.observed, diagnose_input(before, options), options)
        pods = forecast_pods(backlog, present, chosen, capacity=None)
        if pods is None:
            yield (*about, "", "none", "", "")
            continue
        baseline = pods.now_per_minute * new.concurrency / old.concurrency
        hits = (pods.low_per_minute <= measured <= pods.high_per_minute, baseline / 2.0 <= measured <= 2.0 * baseline)
        yield (*about, f"{pods.now_per_minute:.0f}", format_pod_range(pods), *map(str, hits))


if __name__ == "__main__":
    rows = [row for folder in sys.argv[1:] for row in score_shift(Path(folder))]
    sys.stdout.write(f"{markdown_table(_HEADS, rows)}\n")
