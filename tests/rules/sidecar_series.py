"""The metrics of a sidecar beside a recorded operator, as OpenMetrics text."""

import gzip
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from prometheus_client.parser import text_string_to_metric_families

from advisor.model.inputs.source_data import LogRecord, Selection
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.export.metrics_collector import SidecarView
from advisor.sidecar.keys.key_state import KeyState
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import Observer
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.recordings.recording import RecordingSource
from fakes.service.sidecar_history import pieces, render_exposition
from fakes.sidecar.replay import drop_repeats

NAMES: Final = frozenset(
    {
        "kuberay_advisor_expectation_blocked_keys",
        "kuberay_advisor_generation_lag_seconds",
        "kuberay_advisor_hot_key",
        "kuberay_advisor_oldest_ready_age_seconds",
    }
)
"""Gauges that alerts read."""
_LABELS: Final = {"job": "kuberay-advisor-sidecar", "namespace": "kuberay", "instance": "127.0.0.1:8090"}


def with_sidecar(folder: Path, step: float) -> Iterator[str]:
    """Yield a recording's series, then its sidecar's, sampled every ``step`` seconds."""
    with gzip.open(folder / "metrics.om.gz", "rt", encoding="utf-8") as lines:
        yield from (line for line in lines if line != "# EOF\n")
    by_series: dict[str, list[str]] = {}
    for time, text in _replay_sidecar(folder, step):
        # The parser is slow, and most lines are of other series.
        needed = "\n".join(line for line in text.splitlines() if line.startswith(tuple(NAMES)))
        for family in text_string_to_metric_families(needed):
            for sample in family.samples:
                if sample.name in NAMES:
                    labels = ",".join(f'{key}="{value}"' for key, value in sorted({**sample.labels, **_LABELS}.items()))
                    series = f"{sample.name}{{{labels}}}"
                    by_series.setdefault(series, []).append(f"{series} {sample.value:g} {time:.3f}\n")
    for series in sorted(by_series):
        yield from by_series[series]
    yield "# EOF\n"


def _replay_sidecar(folder: Path, step: float) -> Iterator[tuple[float, str]]:
    """Yield each step's time and the sidecar's metrics after all earlier input."""
    state = KeyState()
    embedded = ReplayOperator(state)
    observer = Observer(
        key_state=state, synced_kinds=lambda: {kind for rules in RULES.values() for kind, _ in rules.watches}
    )
    starts = _find_restarts(folder)
    due, last, lines = None, 0.0, list[LogRecord]()
    for time, _, item in pieces(folder):
        while starts and time >= starts[0]:
            observer.add_restart(starts[0])
            starts.pop(0)
        due, last = time + step if due is None else due, time
        match item:
            case LogRecord():
                lines.append(item)
            case Exposition():
                observer.add_log_batch(LogBatch(list(drop_repeats(lines))))
                lines = []
                observer.add_scrape(time, item)
            case _:
                observer.add_change(time, item)
                embedded.add_change(time, item)
        while time >= due:
            embedded.advance(time)
            yield due, _text(observer, due)
            due += step
    observer.add_log_batch(LogBatch(lines))
    embedded.advance(last)
    yield last + step, _text(observer, last + step)


def _find_restarts(folder: Path) -> list[float]:
    """Return the operator's restart times, which the sidecar reads from scrapes."""
    store = RecordingSource(folder).series(Selection(frozenset({"process_start_time_seconds"}), {}))
    found = sorted({value for series in store for value in series.values})
    return found[1:]


def _text(observer: Observer, time: float) -> str:
    found = observer.look(time)
    view = SidecarView(shadows=found.shadows, hot_keys=found.hot_keys, key_state=found.key_state)
    return render_exposition(view)
