"""The words for calls that skipped an admission webhook, and for requests that a priority level rejected.

Reports, pages and notices show them whatever the headline is about. An object that was admitted unchecked stays so
after the cause has gone, and it need not have been late.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, TypeVar

from advisor.model.formatting import format_clock, format_instant
from advisor.model.report import Report
from advisor.model.server_failures import LevelRejections, UncheckedCalls
from advisor.model.signal import Window
from advisor.report.document_model import Block, Entry, Paragraph, View
from advisor.report.summary.entry_parts import IMPORTANT_RANK, make_shortened_list

AUDIT: Final = "Ask the webhook's owner to audit the objects of that time."
_MAX_NAMED: Final = 2
"""The webhooks, and the priority levels, that a short text names."""
_Run = TypeVar("_Run", UncheckedCalls, LevelRejections)


def make_failure_entries(report: Report, during: Window | None = None) -> Iterator[Block]:
    """Yield the entries "Unchecked" and "Rejected", about the whole report or the runs that touch a time."""
    now = report.data_until
    if webhooks := group_by_webhook(_select(report.unchecked_calls, during)):
        lines = [describe_unchecked(runs, now) for runs in webhooks[:_MAX_NAMED]]
        lines[0] += f" {AUDIT}"
        yield Entry("Unchecked", make_shortened_list(lines[:1], len(webhooks), "webhooks"), views=View.BRIEF)
        yield Entry("Unchecked", make_shortened_list(lines, len(webhooks), "webhooks"), views=~View.BRIEF)
    if lines := _describe_levels(_select(report.level_rejections, during), now):
        yield Entry("Rejected", [Paragraph(line) for line in lines], rank=IMPORTANT_RANK)


def describe_own_failures(report: Report, during: Window | None = None) -> list[str]:
    """Return a line for each webhook and priority level whose failures fit the operator's own requests."""
    own = (run for run in _select(report.unchecked_calls, during) if run.own_count)
    lines = [describe_unchecked(runs, report.data_until) for runs in group_by_webhook(own)[:_MAX_NAMED]]
    return lines + _describe_levels(_select(report.level_rejections, during), report.data_until)


def group_by_webhook(runs: Iterable[UncheckedCalls]) -> list[list[UncheckedCalls]]:
    """Return the runs of each webhook; the webhook that concerns the operator most comes first."""

    def rank(group: Sequence[UncheckedCalls]) -> tuple[int, bool, int]:
        return _count_own(group), any(run.can_be_own for run in group), sum(run.count for run in group)

    groups: dict[str, list[UncheckedCalls]] = {}
    for run in runs:
        groups.setdefault(run.webhook, []).append(run)
    return sorted(groups.values(), key=rank, reverse=True)


def describe_unchecked(runs: Sequence[UncheckedCalls], now: float) -> str:
    """Say how many calls skipped one webhook in some runs, when, and whether they can have been the operator's."""
    calls = _describe_count(runs, "call")
    sentences = [
        f"{_describe_time(runs, now)}, {calls} skipped the admission webhook {runs[0].webhook}, which fails open."
    ]
    if all(run.is_immediate for run in runs):
        sentences.append("It failed before any timeout, so check that it runs.")
    if own_count := _count_own(runs):
        sentences.append(f"About {own_count:,} can have been the operator's creations, which waited until its timeout.")
    elif any(run.can_be_own for run in runs):
        sentences.append("It is not known whose objects those were.")
    else:
        sentences.append("The operator's creations were too few or too quick to account for that.")
    return " ".join(sentences)


def _describe_levels(rejections: Iterable[LevelRejections], now: float) -> list[str]:
    by_level: dict[str, list[LevelRejections]] = {}
    for run in sorted(rejections, key=lambda run: -run.own_count):
        by_level.setdefault(run.level, []).append(run)
    return [
        f"{_describe_time(runs, now)}, the API server's priority level {level} rejected "
        f"{_describe_count(runs, 'API request')}, while the operator's were refused with 429."
        for level, runs in list(by_level.items())[:_MAX_NAMED]
    ]


def _describe_count(runs: Sequence[_Run], noun: str) -> str:
    count = sum(run.count for run in runs)
    text = f"1 {noun}" if count == 1 else f"{count:,} {noun}s"
    return f"at least {text}" if any(run.is_lower_bound for run in runs) else text


def _count_own(runs: Iterable[UncheckedCalls]) -> int:
    return sum(run.own_count or 0 for run in runs)


def _select(runs: Iterable[_Run], during: Window | None) -> list[_Run]:
    return [run for run in runs if during is None or (run.since < during.end and run.until > during.start)]


def _describe_time(runs: Sequence[_Run], now: float) -> str:
    since = format_clock(format_instant(min(run.since for run in runs)), now)
    until = format_clock(format_instant(max(run.until for run in runs)), now)
    opening = "Between" if len(runs) == 1 else f"In {len(runs)} periods between"
    return f"{opening} {since} and {until}"
