"""Decides whether the page /metrics has become too slow for the operator's own liveness probe, and words that.

Suppose that the limit is 0.1 cores, and the probe's timeout 1 s. With 1,500 RayJobs, a quiet operator answers in 0.7 s.
Nothing is late, but one more scrape or a burst makes probes fail, so that is a warning (`is_at_risk`). With 3,000 the
kubelet kills the operator again and again, and the page is the cause of that incident (`is_killed_for_page`).

A slow answer alone proves nothing, since the network may be slow. Nor does a timeout, since the operator may hang. So
the objects must be enough to explain a good part of the time, or the kernel must be seen to throttle the operator.
"""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from advisor.diagnosis.findings.cpu_limited import (
    KILLED_BY_PROBE,
    NEAR_PROBE_TIMEOUT,
    PROBABLY_KILLED_BY_PROBE,
    PROBE_TITLES,
)
from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.knowledge.probes import (
    DEFAULT_TIMEOUT_SECONDS,
    MAX_USEFUL_CORES,
    RISKY_TIMEOUT_SHARE,
    estimate_page_seconds,
)
from advisor.model import kill_loop
from advisor.model.advice import SlowProbe
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_setting, format_value
from advisor.model.instructions import AdvisedInstruction
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit
from advisor.signals.operator_signals import ProbeFigures

DELETE_FINISHED_JOBS: Final = (
    "delete finished RayJobs regularly, since each makes /metrics slower; their logs are deleted with them"
)
_RAISE_TIMEOUT: Final = "raise timeoutSeconds of the operator's probes; more CPU would hardly help"
_MIN_STARVED_RATIO: Final = 0.5
"""Every start is throttled for some seconds. So a short run shows a lack of CPU only if most of its periods are."""
_MIN_EXPLAINED_SHARE: Final = 0.25
"""The share of the timeout that the objects must explain by the estimate. A processor may be twice as slow as ours."""


def is_at_risk(figures: ProbeFigures) -> bool:
    """Whether a quiet operator takes about half of its probe's timeout to answer, because of its objects."""
    return figures.kills is None and _is_slow(figures) and _has_many_objects(figures)


def is_killed_for_page(figures: ProbeFigures, thresholds: Thresholds) -> bool:
    """Whether a slow page explains a kill loop. The less is known about the kills, the more signs that takes."""
    if figures.kills is None:
        return False
    is_throttled = (figures.throttled_ratio or 0.0) >= thresholds.cpu_throttled_ratio
    has_many_objects = _has_many_objects(figures)
    match figures.kills.cause:
        case kill_loop.METRICS_TIMEOUT:
            return has_many_objects or is_throttled
        case kill_loop.SIGNAL:
            is_starved = (figures.throttled_ratio or 0.0) >= _MIN_STARVED_RATIO
            return bool(_get_timeout_seconds(figures)) and (has_many_objects or is_starved)
        case kill_loop.UNKNOWN:
            return has_many_objects and (is_throttled or _is_slow(figures))
    return False


def list_slow_probes(probes: Iterable[ProbeFigures], thresholds: Thresholds) -> list[SlowProbe]:
    """Return the kills and the risks against which a higher CPU limit helps."""
    slow = (figures for figures in probes if is_at_risk(figures) or is_killed_for_page(figures, thresholds))
    return [to_slow_probe(figures) for figures in slow if can_cpu_help(figures)]


def to_slow_probe(figures: ProbeFigures) -> SlowProbe:
    """Return what the advice needs of the figures."""
    return SlowProbe(
        time=figures.time,
        limit_cores=figures.limit_cores,
        object_count=figures.object_count,
        has_killed=figures.kills is not None,
    )


def can_cpu_help(figures: ProbeFigures) -> bool:
    """Whether a higher CPU limit would make the page quicker; an unknown limit may be the chart's."""
    return figures.limit_cores is None or 0.0 < figures.limit_cores < MAX_USEFUL_CORES


def _get_timeout_seconds(figures: ProbeFigures) -> float:
    """Return the timeout of the liveness probe on /metrics; 0 without one. KubeRay's chart is assumed to have it."""
    if figures.timeout_seconds is None:
        return DEFAULT_TIMEOUT_SECONDS if figures.is_kuberay else 0.0
    return figures.timeout_seconds


def _is_slow(figures: ProbeFigures) -> bool:
    return 0.0 < RISKY_TIMEOUT_SHARE * _get_timeout_seconds(figures) <= (figures.answer_seconds or 0.0)


def _has_many_objects(figures: ProbeFigures) -> bool:
    if not figures.is_kuberay:
        return False
    limit_cores = CHART_CPU_LIMIT_CORES if figures.limit_cores is None else figures.limit_cores
    page_seconds = estimate_page_seconds(figures.object_count, limit_cores or MAX_USEFUL_CORES)
    return 0.0 < _MIN_EXPLAINED_SHARE * _get_timeout_seconds(figures) <= page_seconds


def is_about_probe(finding: Finding) -> bool:
    """Whether a finding is one of this module's. Reports store only the title that tells it apart."""
    return any(finding.title == titles.present for titles in PROBE_TITLES)


def describe_kills(figures: ProbeFigures) -> Finding:
    """Return the finding for a kill loop of which `is_killed_for_page` holds."""
    assert figures.kills is not None
    is_stated = figures.kills.cause == kill_loop.METRICS_TIMEOUT
    is_measured = _is_slow(figures) or figures.throttled_ratio is not None
    titles = KILLED_BY_PROBE if is_stated else PROBABLY_KILLED_BY_PROBE
    found = _make_finding(figures, titles.present, _describe_page(figures))
    return replace(found, confidence=Confidence.HIGH if is_stated and is_measured else Confidence.MEDIUM)


def describe_risk(figures: ProbeFigures) -> Finding:
    """Return the warning for figures of which `is_at_risk` holds."""
    assert figures.answer_seconds is not None
    answer, timeout = (
        format_value(seconds, Unit.SECONDS) for seconds in (figures.answer_seconds, _get_timeout_seconds(figures))
    )
    is_assumed = figures.timeout_seconds is None
    assumed = " (assumed, as in KubeRay's chart)" if is_assumed else ""
    measured = f"Even while it is quiet, /metrics takes {answer}, and the probe's timeout is {timeout}{assumed}."
    found = _make_finding(figures, NEAR_PROBE_TIMEOUT.present, _describe_page(figures))
    confidence = Confidence.MEDIUM if is_assumed else Confidence.HIGH
    return replace(found, confidence=confidence, measured=measured, evidence=())


def _make_finding(figures: ProbeFigures, title: str, summary: str) -> Finding:
    needs_cpu = can_cpu_help(figures)
    remedy = AdvisedInstruction.RAISE_CPU.value if needs_cpu else _RAISE_TIMEOUT
    shown = (
        ("time of a scrape, median", figures.answer_seconds, Unit.SECONDS),
        ("CFS periods throttled", figures.throttled_ratio, Unit.RATIO),
    )
    return Finding(
        code=FindingCode.CPU_LIMITED if needs_cpu else FindingCode.OPERATOR_FAILS,
        severity=Severity.WARNING,
        confidence=Confidence.MEDIUM,
        title=title,
        summary=summary,
        evidence=tuple(
            Evidence(text=f"{label}: {format_value(value, unit)}", value=value, unit=unit.value)
            for label, value, unit in shown
            if value is not None
        ),
        next_steps=(remedy, DELETE_FINISHED_JOBS) if figures.is_kuberay else (remedy,),
    )


def _describe_page(figures: ProbeFigures) -> str:
    """Name the CPU limit and the objects, as far as they are known."""
    if figures.limit_cores is None:
        limit = "The operator's CPU limit is not known"
    elif figures.limit_cores:
        limit = f"The operator's CPU limit is {format_setting(SettingName.CPU, figures.limit_cores)}"
    else:
        limit = "The operator has no CPU limit"
    if not figures.is_kuberay:
        return f"{limit}."
    if 2 * figures.job_count < figures.object_count:
        return f"{limit}, and /metrics has series for each of {figures.object_count:,} Ray objects."
    jobs = f"each of {figures.job_count:,} RayJobs" if figures.job_count else "each RayJob"
    return f"{limit}, and /metrics has series for {jobs}, finished or not."
