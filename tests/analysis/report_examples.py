"""Variants of the example report, for comparisons."""

from collections.abc import Mapping
from functools import cache
from typing import Any

import msgspec
from msgspec.structs import replace

from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import DelayOrigin, LoadDelay, RequestKind
from advisor.model.inputs.settings import Setting, SettingSource
from advisor.model.reason import State
from advisor.model.report import EpisodeReport, Figure, Report
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from fakes.paths import ROOT
from fakes.reports import example
from tests.recorded_reports import report_on

AFTER = ROOT / "tests" / "data" / "recordings" / "after-ten-workers"

CONTROLLER = "controllers.raycluster."
BURST = {
    f"{CONTROLLER}waiting_key_seconds": 2400.0,
    f"{CONTROLLER}busy_worker_seconds": 30.0,
    f"{CONTROLLER}queue_wait_seconds_mean": 9.0,
    f"{CONTROLLER}oldest_wait_seconds_peak": 22.0,
    f"{CONTROLLER}depth_peak": 100.0,
    f"{CONTROLLER}reconciles": 300.0,
    f"{CONTROLLER}reconciles_per_second": 10.0,
    f"{CONTROLLER}work_seconds_mean": 0.1,
    f"{CONTROLLER}error_ratio": 0.0,
    "demand.clusters_created": 100.0,
    "demand.pods_created": 600.0,
    "demand.ready_seconds_mean": 24.0,
    "demand.ready_seconds_p95": 25.0,
    "demand.sustained_pods_per_second": 25.0,
    "client.write_api_seconds_mean": 0.03,
    "client.inferred_write_seconds_mean": 0.02,
    "client.limiter_wait_seconds_mean": 0.0,
    "client.requests_per_second": 50.0,
    "client.conflict_ratio": 0.0,
    "process.cpu_seconds": 3.0,
    "process.cpu_cores": 0.1,
}
"""Figures of a hundred clusters of six Pods that were created at once."""
DEMAND = ("demand.clusters_created", "demand.pods_created", "demand.ready_seconds_mean", "demand.ready_seconds_p95")


@cache
def after_ten() -> Report:
    """The report on the same load with ten workers."""
    return report_on(AFTER)


def make_load(
    delay_seconds: float, *, count: int = 100, since: float = 1001.0, seconds: float = 2.0, **parts: object
) -> LoadDelay:
    """Build a burst like that of the example, which lies in the episode of `make_example`."""
    load = LoadDelay(
        origin=DelayOrigin.REQUESTS,
        kind=RequestKind.RAYCLUSTER,
        since=since,
        until=since + seconds,
        count=count,
        pod_count=6,
        delay_seconds=delay_seconds,
        is_late=delay_seconds > 10.6,
        is_complete=True,
    )
    return msgspec.structs.replace(load, **parts)


def make_example(
    figures: Mapping[str, float | None] | None = None,
    *,
    code: FindingCode = FindingCode.WORKERS_SATURATED,
    severity: Severity = Severity.CRITICAL,
    refuses: bool = False,
    kind: EpisodeKind = EpisodeKind.LOAD,
    seconds: float = 30.0,
    version: str | None = "1.7.0",
    known: Mapping[str, float | None] | None = None,
    **parts: object,
) -> Report:
    """Build a report from ``BURST``, overridden by ``figures``; None removes a figure.

    ``known`` sets concurrency, qps or burst; ``parts`` replace parts of the report.
    """
    base = example()
    values = {name: value for name, value in {**BURST, **(figures or {})}.items() if value is not None}
    settings = msgspec.structs.replace(
        base.settings,
        version=version,
        **{name: Setting(value, SettingSource.ARGUMENT) for name, value in (known or {}).items()},
    )
    first = msgspec.structs.replace(base.findings[0], code=code, severity=severity, refuses=refuses)
    episode = EpisodeReport(
        episode=Episode(kind, Window(1000.0, 1000.0 + seconds), "made"),
        findings=(first,),
        lost_seconds=0.0,
        is_verdict=True,
    )
    made_up = {
        "figures": {name: Figure(value=value, unit="", quality="exact", origin="") for name, value in values.items()},
        "missing": (),
        "source": msgspec.structs.replace(base.source, window=episode.episode.window),
        "findings": (first,),
        "episodes": (episode,),
        "settings": settings,
        "predictions": (),
        "incidents": (),
        "load_delays": (),
    }
    return msgspec.structs.replace(base, **{**made_up, **parts})


def make_loaded_example(*loads: LoadDelay, figures: Mapping[str, float | None] | None = None, **parts: Any) -> Report:
    """Build a report with these loads, whose clusters are ready a second after the first load's delay."""
    ready_seconds = loads[0].delay_seconds + 1.0 if loads else None
    ready = dict.fromkeys(("demand.ready_seconds_mean", "demand.ready_seconds_p95"), ready_seconds)
    return make_example({**ready, **(figures or {})}, load_delays=loads, **parts)


def scaled(**factors: float) -> dict[str, float | None]:
    """Multiply figures of ``BURST``, selected by the last part of their name."""
    return {
        name: value * factors[name.split(".")[-1]] for name, value in BURST.items() if name.split(".")[-1] in factors
    }


def shift_report(report: Report, begin: float) -> Report:
    """Shift the report so that its verdict episode starts at ``begin``.

    Without such an episode, the source window starts then.
    """
    start = next(
        (episode.episode.window.start for episode in report.episodes if episode.is_verdict), report.source.window.start
    )
    source = msgspec.structs.replace(report.source, window=_shifted(report.source.window, begin - start))
    episodes = tuple(
        msgspec.structs.replace(
            episode,
            episode=msgspec.structs.replace(episode.episode, window=_shifted(episode.episode.window, begin - start)),
        )
        for episode in report.episodes
    )
    loads = tuple(
        msgspec.structs.replace(load, since=load.since + begin - start, until=load.until + begin - start)
        for load in report.load_delays
    )
    return msgspec.structs.replace(report, source=source, episodes=episodes, load_delays=loads)


def _shifted(window: Window, seconds: float) -> Window:
    return Window(window.start + seconds, window.end + seconds)


def make_ongoing(report):
    state = State(is_ongoing=True, since=report.state.since, until=None)
    incidents = tuple(replace(incident, until=None) for incident in report.incidents)
    return replace(report, state=state, findings=(replace(report.findings[0], until=None),), incidents=incidents)
