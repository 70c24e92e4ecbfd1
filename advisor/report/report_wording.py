"""Texts and table cells that all forms of a report share."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from itertools import takewhile
from typing import Final, NamedTuple

from advisor.advice.action_details import is_beyond_settings
from advisor.diagnosis.engine import rule_for
from advisor.knowledge.profile import KUBERAY_NAME
from advisor.model.advice import Advice, Direction, Prediction
from advisor.model.finding import Check, Evidence, Finding, FindingCode
from advisor.model.formatting import (
    describe_quantity,
    format_clock,
    format_instant,
    format_setting,
    format_setting_change,
    format_value,
    get_setting_name,
)
from advisor.model.report import EpisodeReport, Figure, Report
from advisor.model.results.fleet import FleetReadiness, FleetVerdict
from advisor.model.setting_table import RESOURCE_LIMITS, SIZING_SETTINGS, SettingName
from advisor.model.signal import MAX_SHOWN_SPREAD, Unit
from advisor.model.start import START_PHASES, StartPhase

_TIMES: Final = "scrape all of the operator's port 8080; KubeRay exposes times of API requests from 1.7 on"
_REMEDIES: Final = (
    ("operator log", "give the operator's log: run the watcher, or put operator.log.gz into the recording"),
    ("object timeline", "to see the objects, install the watcher, or put objects.jsonl.gz into the recording"),
    ("kube_pod_container_resource_limits", "let Prometheus scrape kube-state-metrics, or state the limits as facts"),
    ("container_", "let Prometheus scrape the kubelet's cAdvisor"),
    ("arguments are not known", "state the operator's arguments with --args, or in the recording's setup.json"),
    ("no series ", "no series has it: state it in a facts file if you know it"),
    ("rest_client_", _TIMES),
    ("not exposed here", _TIMES),
)
"""Hints for missing figures, by a part of the reason; the first match counts."""
_NO_SAMPLE: Final = "no sample in the window for"
_SCRAPE: Final = "scrape all of the operator's port 8080, unless this controller has nothing to do"

_OTHER_OPERATOR_HINTS: Final = {
    _TIMES: "scrape all of the operator's /metrics; times of API requests are there only where it registers them",
    _SCRAPE: "scrape all of the operator's /metrics, unless this controller has nothing to do",
}
"""Hints that differ for operators other than KubeRay."""


def get_hint(reason: str, *, is_kuberay: bool = True) -> str:
    """Return how to get a missing figure; "" if there is nothing to get, since the event did not happen."""
    hint = next((remedy for part, remedy in _REMEDIES if part in reason), "")
    hint = hint or (_SCRAPE if reason.startswith(_NO_SAMPLE) else "")
    return hint if is_kuberay else _OTHER_OPERATOR_HINTS.get(hint, hint)


KEY_HEADS = ("object", "busy", "reconciles", "errors", "conflicts", "Pods created")
PREDICTION_HEADS = ("quantity", "without the change", "with it", "low", "high")

_BUDGET = (
    ("api_server", "API server"),
    ("client_limiter", "client limiter"),
    ("cpu", "CPU"),
    ("external", "external calls"),
    ("rest", "unexplained"),
)
_MAX_KEYS = 5
MIN_HOT_SHARE = 0.1
"""Lists of hot keys omit a key with less of the workers' time, unless it was hot for a part of that time."""
_MIN_SHOWN_SHARE = 0.01
_CHECK_MARKS = {False: "ruled out", True: "refuted", None: "not known"}


class KnobRow(NamedTuple):
    """Advice on one setting."""

    setting: str
    now: str
    to_set: str  # "" if the setting stays
    direction: Direction
    reason: str


class BudgetShare(NamedTuple):
    """One cause of busy workers' time."""

    part: str
    name: str
    share: float
    low: float | None
    high: float | None

    @property
    def bounds(self) -> str:
        """The bounds as text, "" if there are none."""
        return "" if self.low is None or self.high is None else f"{self.low:.0%} to {self.high:.0%}"


def format_utc(time: float, form: str = "%Y-%m-%d %H:%M:%S") -> str:
    """Format a Unix time in UTC, without the zone."""
    return datetime.fromtimestamp(time, tz=UTC).strftime(form)


def source_line(report: Report, *, has_counts: bool = True) -> str:
    """Describe the operator and the input."""
    source, window = report.source, report.source.window
    version = f" {report.settings.version}" if report.settings.version else ""
    if report.settings.version_inferred:
        version += " (by what it exposes)"
    if report.settings.version_treated_as is not None:
        version += f" (treated as {report.settings.version_treated_as}, the newest release known)"
    parts = [source.kind]
    if source.samples:  # without samples the window only states a unit for rates
        parts = [
            f"{source.kind} from {format_utc(window.start)} UTC",
            f"{format_value(window.seconds, Unit.SECONDS)} long",
        ]
    counts = ((source.samples, "sample"), (source.log_lines, "log line"), (source.object_changes, "object change"))
    parts += [f"{count:,} {noun}{'s' if count > 1 else ''}" for count, noun in counts if count and has_counts]
    if report.profile is not None and report.profile.is_assumed:
        parts.append("assumed to be KubeRay's")
    return f"{report.operator} operator{version}: {', '.join(parts)}"


def profile_line(report: Report, *, verbose: bool = False) -> str:
    """Name the profile and why it was chosen; "" for KubeRay's, unless ``verbose``."""
    used = report.profile
    if used is None or (used.name == KUBERAY_NAME and not verbose):
        return ""
    return f"Profile {used.name} ({used.title}): {used.why}."


def format_advised_change(name: str, current: float | None, value: float | None) -> str:
    """Format one advised change. An unknown CPU limit may be higher already, so its new value is a minimum."""
    if name == SettingName.CPU and current is None and value:
        return f"CPU limit to at least {format_setting(name, value)}"
    return format_setting_change(name, current, value)


def format_preparation(readiness: FleetReadiness) -> str:
    """Format the values with which an operator is prepared for a burst."""
    values = dict(readiness.preparation)
    parts = []
    for name in SIZING_SETTINGS:
        if name in values:
            value = _format_new_value(name, values[name], is_cpu_minimum=readiness.is_cpu_minimum)
            parts.append(f"{get_setting_name(name)} {value}")
    return ", ".join(parts)


def _format_new_value(name: str, value: float | None, *, is_cpu_minimum: bool) -> str:
    bound = "at least " if name == SettingName.CPU and is_cpu_minimum else ""
    return f"{bound}{format_setting(name, value)}"


def format_setting_changes(advice: Advice | FleetVerdict) -> str:
    """Format the advised changes of settings; "" if there is none."""
    moved = ((name, knob) for name, knob in advice.knobs() if knob.moves)
    return ", ".join(format_advised_change(name, knob.current, knob.value) for name, knob in moved)


def summarise_advice(report: Report) -> str:
    """Summarise the advice: what to set, what to keep, or which figure would decide."""
    knobs = report.advice.knobs()
    changed = [format_advised_change(name, knob.current, knob.value) for name, knob in knobs if knob.should_change]
    first = report.findings[0]
    if report.advice.upgrade is not None:
        moved = format_setting_changes(report.advice)
        return f"U{report.advice.upgrade.summary[1:]}." + (f" Also set {moved}." if moved else "")
    if changed and first.until is None and rule_for(first.code).is_about_stuck_objects:
        lead = "No operator setting helps this." if is_beyond_settings(report) else "Fix the cause first."
        return f"{lead} For the load on the operator, set {', '.join(changed)}."
    if changed:
        return f"Set {', '.join(changed)}; keep the rest."
    if first.is_stated:
        return "No operator setting helps." if is_beyond_settings(report) else "Follow the fix of the stated failure."
    if report.ask:
        return f"Before you change a setting, find out {report.ask[0].text or report.ask[0].figure}."
    if report.preparation is not None:
        return f"To prepare for a burst, set {format_setting_changes(report.preparation)}."
    if all(knob.direction is Direction.NO_NUMBER for _, knob in knobs):
        return "The data is not enough for advice on any setting."
    return "Keep all settings."


def knob_rows(advice: Advice) -> list[KnobRow]:
    """Return the rows of the advice; none if no advice can be given."""
    if not any(knob.current is not None and knob.direction is not Direction.NO_NUMBER for _, knob in advice.knobs()):
        return []
    is_cpu_minimum = bool(advice.min_cpu_cores)
    return [
        KnobRow(
            setting=get_setting_name(name),
            now=format_setting(name, knob.current, "not known"),
            to_set=_format_new_value(name, knob.value, is_cpu_minimum=is_cpu_minimum) if knob.should_change else "",
            direction=knob.direction,
            reason=knob.reason,
        )
        for name, knob in advice.knobs()
        # Without a known limit and without advice there is no row.
        if knob.current is not None or knob.direction is not Direction.KEEP or name not in RESOURCE_LIMITS
    ]


def describe_finding(finding: Finding, findings: Sequence[Finding] = ()) -> str:
    """Describe confidence and share of the lost time; ``findings`` are all of its report."""
    if finding.code is FindingCode.INSUFFICIENT_DATA:
        return "claims no cause"
    if finding.is_stated:
        return "shown by an error message"
    about = f"{finding.confidence.value} confidence"
    if finding.lost_ratio >= _MIN_SHOWN_SHARE:
        earlier = takewhile(lambda other: other is not finding, findings)
        is_further = any(other.lost_ratio and other.until == finding.until for other in earlier)
        about += f", explains {'a further ' * is_further}{finding.lost_ratio:.0%} of the waiting"
    return about if finding.until is None else f"{about}; over by {format_utc(finding.until, '%H:%M:%S')} UTC"


def select_evidence(finding: Finding, *, verbose: bool = False) -> Iterator[Evidence]:
    """Return the evidence; unknown figures only with ``verbose``."""
    return (evidence for evidence in finding.evidence if verbose or evidence.value is not None or not evidence.unit)


def check_line(check: Check) -> str:
    """Describe a check, with its outcome first."""
    return f"{_CHECK_MARKS[check.refuted]}: {check.question} {check.answer}"


def check_cells(finding: Finding) -> Iterator[tuple[str, str, str, str]]:
    """Return question, outcome, answer and finding of each check; those ruled out come first."""
    checks = sorted(finding.checks, key=lambda check: check.refuted is not False)
    return ((check.question, _CHECK_MARKS[check.refuted], check.answer, finding.code.value) for check in checks)


def prediction_origin(predictions: Sequence[Prediction]) -> str:
    """Say how the expected effect was computed."""
    condition = next((f"; only {prediction.condition}" for prediction in predictions if prediction.condition), "")
    if any(prediction.is_range for prediction in predictions):
        return f"simulated; the delay is a range, and the other figures are the best case{condition}"
    if any(prediction.simulated for prediction in predictions):
        return f"simulated; the best case{condition}" if condition else "simulated; low and high are an 80 % interval"
    return f"a range from formulas, not simulated{condition}"


def prediction_cells(prediction: Prediction) -> tuple[str, str, str, str, str]:
    """Return the cells below ``PREDICTION_HEADS``; formulas give only a range, and a best case none."""
    figures = (prediction.now, prediction.then, prediction.low, prediction.high)
    now, then, low, high = (format_value(value, prediction.unit) for value in figures)
    if prediction.is_best_case:
        return describe_quantity(prediction.quantity), now, then, "-", "-"
    has_one_figure = prediction.simulated and not prediction.is_range
    return describe_quantity(prediction.quantity), now, then if has_one_figure else "-", low, high


def budget_shares(report: Report) -> list[BudgetShare]:
    """Return the known causes of busy workers' time; reports of earlier versions also have rough shares."""
    figures = ((part, name, report.figures.get(f"budget.{part}")) for part, name in _BUDGET)
    return [
        BudgetShare(part, name, figure.value, figure.low, figure.high)
        for part, name, figure in figures
        if figure is not None
        and (figure.high or figure.value) >= _MIN_SHOWN_SHARE
        and (figure.high or 0.0) - (figure.low or 0.0) <= MAX_SHOWN_SPREAD
    ]


START_HEADS = ("until a RayCluster was ready", "time", "share")
"""Heads of `start_cells`."""
_MAX_PHASES = 3
_LONG_PHASE_SHARE = 0.05
UNREADY_HEADS = ("RayClusters", "what is seen", "longest")
"""Heads of `unready_cells`."""


def describe_unready(report: Report) -> str:
    """Say how many RayClusters are not ready at the end of the observation."""
    verb = "is" if report.unready.count == 1 else "are"
    return f"{report.unready.describe_count()} {verb} not ready at the end."


def unready_cells(report: Report) -> list[tuple[str, str, str]]:
    """Return the RayClusters that are not ready at the end, by what they are seen to wait for."""
    return [
        (group.describe_names(), group.describe_wait(), format_value(group.seconds, Unit.SECONDS))
        for group in report.unready.groups
    ]


def start_cells(report: Report) -> list[tuple[str, str, str]]:
    """Return what new RayClusters waited for until they were ready, on average."""
    return phase_cells(_get_start_seconds(report))


def describe_start(report: Report) -> str:
    """Describe the longest phases of `start_cells`, and what the creation of Pods waited for."""
    seconds = _get_start_seconds(report)
    whole = sum(seconds.values())
    longest = sorted(
        (phase for phase in seconds if seconds[phase] >= _LONG_PHASE_SHARE * whole), key=lambda phase: -seconds[phase]
    )
    parts = ", ".join(
        f"{format_value(seconds[phase], Unit.SECONDS)} {START_PHASES[phase]}" for phase in longest[:_MAX_PHASES]
    )
    text = f"Of the {format_value(whole, Unit.SECONDS)} that a new RayCluster waited on average: {parts}."
    if report.unready.groups:
        text = f"The RayClusters that got ready waited {format_value(whole, Unit.SECONDS)} on average: {parts}."
    waits = [
        f"{format_value(share.value * seconds[StartPhase.POD_CREATION], Unit.SECONDS)} {words}"
        for name, words in (("client_limiter", "in the client's limiter"), ("api_server", "at the API server"))
        if StartPhase.POD_CREATION in longest
        and (share := report.figures.get(f"budget.{name}")) is not None
        and share.value >= _LONG_PHASE_SHARE
    ]
    return f"{text} Reconcile times suggest that Pod creation spent {' and '.join(waits)}." if waits else text


def _get_start_seconds(report: Report) -> dict[StartPhase, float]:
    figures = {phase: report.figures.get(f"demand.start_seconds.{phase}") for phase in StartPhase}
    return {phase: figure.value for phase, figure in figures.items() if figure is not None}


def phase_cells(seconds: Mapping[StartPhase, float]) -> list[tuple[str, str, str]]:
    """Return the cells below ``START_HEADS`` in order, short phases left out."""
    whole = sum(seconds.values())
    return [
        (START_PHASES[phase], format_value(seconds[phase], Unit.SECONDS), f"{seconds[phase] / whole:.0%}")
        for phase in StartPhase
        if seconds.get(phase, 0.0) > _MIN_SHOWN_SHARE * whole
    ]


def key_cells(report: Report) -> list[tuple[str, ...]]:
    """Return the cells below ``KEY_HEADS``: the costliest keys, then the costliest namespaces."""
    if not report.keys:
        return []
    keys = [
        (
            f"{key.controller} {key.namespace}/{key.name}"
            if key.name
            else f"{key.controller}, an object that was not named",
            f"{key.busy_share:.0%}",
            str(key.reconciles),
            str(key.errors),
            str(key.conflicts),
            str(key.pods_created),
        )
        for key in report.keys[:_MAX_KEYS]
    ]
    namespaces = [
        (
            f"namespace {namespace.namespace}",
            f"{namespace.busy_share:.0%}",
            str(namespace.reconciles),
            str(namespace.errors),
            "",
            str(namespace.pods_created),
        )
        for namespace in report.namespaces[:_MAX_KEYS]
    ]
    return [*keys, *namespaces]


def episode_cells(episode: EpisodeReport, start: float) -> tuple[str, ...]:
    """Return kind, start, end, summed waits and findings; times on another day than ``start`` include the date."""
    window = episode.episode.window
    return (
        episode.episode.kind.value,
        format_clock(format_instant(window.start), start),
        format_clock(format_instant(window.end), start),
        format_value(episode.lost_seconds, Unit.SECONDS),
        ", ".join(finding.code.value for finding in episode.findings),
    )


def describe_quality(figure: Figure) -> str:
    """Describe the quality of a figure; "" if it is exact."""
    return "" if figure.quality == "exact" else figure.quality.replace("_", " ")


def group_missing_figures(report: Report) -> dict[str, list[str]]:
    """Group the missing figures by reason."""
    by_reason: dict[str, list[str]] = {}
    for figure in report.missing:
        by_reason.setdefault(figure.reason, []).append(figure.name)
    return by_reason
