"""Finds statements in a report that contradict each other, or that its data does not support."""

import re
from itertools import pairwise

from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.leading import has_own_figures
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.signal import Quality
from advisor.report.summary.action_wording import describe_action

ASCENDING = (
    ("queue_wait_seconds_mean", "oldest_wait_seconds_peak"),
    ("backlog_mean", "backlog_peak"),
    ("depth_mean", "depth_peak"),
    ("busy_workers_mean", "max_concurrent_reconciles"),
    ("active_workers_peak", "max_concurrent_reconciles"),
)
"""Figures of a controller of which the first cannot be above the second."""
ROUNDING = 1.01
LOG_REQUESTS = ("--log", "operator's log")
SUBJECTS = {
    FindingCode.API_SERVER_SLOW: "API server",
    FindingCode.CLIENT_THROTTLED: "limiter",
    FindingCode.CPU_LIMITED: "CPU",
    FindingCode.ERROR_RETRIES: "fail",
    FindingCode.MEMORY_LIMITED: "memory",
    FindingCode.HOT_KEY: "one object",
}
"""The word by which a check's question is about a finding."""
COUNT = re.compile(r"(?:failed|flow): \d+% of (\d+)|of (\d+) reconciles")
FAILED = re.compile(r"(\d+) of \d+ reconciles failed")
SHARE_WITH_BOUNDS = re.compile(r"% \(([\d.]+)% to ([\d.]+)%\)")
WORKERS = re.compile(r"(\d+) (?:reconcile )?workers?\b")


def find_contradictions(report):
    """Return a description of each contradiction in the report."""
    found = [*check_advice(report.advice, report.findings), *check_findings(report.findings)]
    for episode in report.episodes:
        found += (*check_findings(episode.findings), *check_shares(episode.findings))
    checks = (check_figures, check_budget, check_counts, check_steps, check_reasons, check_predictions, check_headline)
    return [*dict.fromkeys(found), *(text for check in checks for text in check(report))]


def check_findings(findings):
    codes = {finding.code for finding in findings}
    severe = [finding for finding in findings if finding.severity is not Severity.INFO and not finding.refuses]
    if FindingCode.HEALTHY in codes and severe:
        yield f"healthy beside {severe[0].code}"
    for finding in findings:
        for check in finding.checks:
            text = f"{finding.code}: {check.question} {check.answer}"
            others = codes - {finding.code, rule_for(finding.code).refines}
            if check.refuted:
                yield f"claimed though refuted: {text}"
            if check.refuted is False and re.search(r"unknown|between \d", check.answer):
                yield f"ruled out by an unknown figure: {text}"
            if check.refuted is False and any(word in check.question for c, word in SUBJECTS.items() if c in others):
                yield f"ruled out beside its finding: {text}"
        for text in list_texts(finding):
            if any(float(high) - float(low) > 51.0 for low, high in SHARE_WITH_BOUNDS.findall(text)):
                yield f"unknown share as a number: {text}"
            if re.search(r"\bof 0\b(?![.%])", text):
                yield f"share of nothing: {text}"
        has_errors = any(item.text.startswith("failed") and (item.value or 0.0) >= 0.01 for item in finding.evidence)
        if finding.code is FindingCode.HEALTHY and has_errors and "errors" not in finding.summary:
            yield f"healthy beside unexplained errors: {finding.summary}"


def list_texts(finding):
    return (finding.summary, *(item.text for item in finding.evidence), *(check.answer for check in finding.checks))


def check_shares(findings):
    if (total := sum(finding.lost_ratio for finding in findings)) > ROUNDING:
        yield f"findings explain {total:.0%} of the waiting"


def check_advice(advice, findings):
    workers = advice.concurrency
    for name, knob in advice.knobs():
        if knob.current is not None and knob.value is not None:
            rises = (knob.value > knob.current) - (knob.value < knob.current)
            if rises != {Direction.RAISE: 1, Direction.LOWER: -1}.get(knob.direction, 0):
                yield f"{name}: {knob.direction} from {knob.current:g} to {knob.value:g}"
        if knob.moves and any(float(n) != (workers.value or workers.current) for n in WORKERS.findall(knob.reason)):
            yield f"{name}: the advice is {workers.value} reconcile workers, but the reason: {knob.reason}"
    # More workers may help under each of several possible causes.
    is_undecided = findings[0].code is FindingCode.INSUFFICIENT_DATA and workers.moves
    if any(finding.refuses for finding in findings) and advice.changes_settings and not is_undecided:
        yield "advice though no cause is claimed"


def check_figures(report):
    figures = report.figures
    for name, figure in figures.items():
        ends = [end for end in (figure.low, figure.value, figure.high) if end is not None]
        if any(after < before / ROUNDING - 1e-9 for before, after in pairwise(ends)):
            yield f"{name}: {figure.value:g} is not from {figure.low} to {figure.high}"
    yield from (f"{absent.name} is both known and missing" for absent in report.missing if absent.name in figures)
    for controller in sorted({name.split(".")[1] for name in figures if name.startswith("controllers.")}):
        for lower, upper in ASCENDING:
            first, second = (figures.get(f"controllers.{controller}.{name}") for name in (lower, upper))
            if first and second and second.quality != Quality.LOWER_BOUND and first.value > ROUNDING * second.value:
                yield f"{controller}: {lower} {first.value:g} is above {upper} {second.value:g} ({second.quality})"


def check_budget(report):
    shares = {name: f for name, f in report.figures.items() if name.startswith("budget.") and f.unit == "ratio"}
    if (total := sum(share.value for share in shares.values())) > ROUNDING:
        yield f"shares of reconcile time add up to {total:.0%}"
    for name, share in shares.items():
        if (share.high or 0.0) - (share.low or 0.0) > 0.5:
            yield f"unknown share as a number: {name}"


def check_counts(report):
    """Check reconcile and error counts in texts against figures and key table."""
    counted = [round(f.value) for name, f in report.figures.items() if name.endswith(".counted_reconciles")]
    listed_errors = sum(key.errors for key in report.keys)
    measured = next(episode for episode in report.episodes if episode.is_verdict)
    for text in (text for finding in measured.findings for text in list_texts(finding)):
        counts = [int(first or second) for first, second in COUNT.findall(text)]
        if not report.source.samples and any(count not in (*counted, sum(counted)) for count in counts):
            yield f"count that nobody counted: {text}"
        # The log's lines at the edges of a period can belong to the scrape interval beyond it.
        if any(int(failed) < 0.8 * listed_errors - 1 for failed in FAILED.findall(text)):
            yield f"the table has {listed_errors} errors: {text}"


def check_steps(report):
    for finding in report.findings:
        for step in finding.next_steps:
            if report.source.log_lines and not finding.is_stated and any(words in step for words in LOG_REQUESTS):
                yield f"{finding.code}: requests the log that was read: {step}"


def check_reasons(report):
    reason = report.advice.cpu_cores.reason
    if re.search(r"\d% of the CPU periods", reason) and "process.cpu_throttled_ratio" not in report.figures:
        yield f"throttling is unknown, but: {reason}"
    waits = [f.value for name, f in report.figures.items() if re.search(r"\.(queue|oldest)_wait_seconds", name)]
    reason = report.advice.concurrency.reason
    for seconds in re.findall(r"(?:target|wait) of ([\d.]+) s", reason):
        if report.advice.concurrency.direction is Direction.RAISE and max(waits, default=0.0) < float(seconds):
            yield f"no wait is that long: {reason}"


def check_predictions(report):
    """Check that each prediction starts from the measured value."""
    if not (has_own_figures(report) and describe_action(report).changes_settings):
        return
    for prediction in report.predictions:
        part = f"controllers.{prediction.controller}" if prediction.controller else "demand"
        figure = report.figures.get(f"{part}.{prediction.quantity}")
        if figure is not None and prediction.quantity != "drain_seconds" and not is_close(prediction.now, figure.value):
            yield f"{prediction.quantity} is {figure.value:g}, but the prediction starts from {prediction.now:g}"


def is_close(first, second):
    return max(first, second) <= 1.05 * min(first, second) + 1e-9


def check_headline(report):
    """Check that the advice addresses the headline's bottleneck, not another episode's."""
    first = report.findings[0]
    rule = rule_for(first.code)
    if not (is_cause(first) and rule.is_bottleneck) or first.is_stated:
        return
    reason = getattr(report.advice, rule.fixed_by).reason
    for finding in (finding for episode in report.episodes for finding in episode.findings):
        is_foreign = all(finding.code is not own.code or own.until != first.until for own in report.findings)
        if is_foreign and reason in (finding.summary, rule_for(finding.code).keep_workers):
            yield f"the headline is {first.code}, but the advice is about {finding.code}"
    if rule.fixed_by != "concurrency" and "is not the limit" in reason:
        yield f"the headline is {first.code}, but: {reason}"
