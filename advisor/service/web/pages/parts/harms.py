"""The objects that the operator has harmed in an incident, by team."""

from collections.abc import Iterator, Sequence
from typing import Final

from advisor.model.formatting import format_age
from advisor.model.harm import FAILED_JOB, STARVED, Harm, select_harms
from advisor.report.document_model import Block, Fold, Heading, Paragraph, Row, Section, Span, Table
from advisor.report.summary.harm_wording import describe_unnoticed, format_result_command
from advisor.service.web.page_layout import make_time_span

_OPEN_ROWS: Final = 5
_FAILED_HEADS: Final = ("RayJob", "submitter ended", "failed after", "its true result")
_FAILED_NOTE: Final = (
    "The operator looked at these jobs too late after their submitters had ended, so KubeRay failed them without "
    "asking Ray. They may have succeeded. The command beside each job finds Ray's result while the default "
    "submitter's log exists."
)
_STARVED_HEADS: Final = ("object", "kind", "no reconcile since", "longest wait")
_STARVED_NOTE: Final = "A restart left these running objects at low priority, and newer ones kept all workers busy."


def list_harm_sections(harms: Sequence[Harm]) -> Iterator[Section]:
    """Yield a section for each kind of harm that an incident has."""
    if failed_jobs := select_harms(harms, FAILED_JOB):
        blocks: list[Block] = [Paragraph(_FAILED_NOTE)]
        for team, jobs in _group_by_team(failed_jobs):
            blocks += _list_team(team, _FAILED_HEADS, [_make_failed_row(job) for job in jobs])
        yield Section("Failed jobs", blocks, "failed-jobs")
    if starved := select_harms(harms, STARVED):
        yield Section("Starved objects", list(_list_starved(starved)), "starved")


def _list_starved(starved: Sequence[Harm]) -> Iterator[Block]:
    yield Paragraph(f"{_STARVED_NOTE} {describe_unnoticed(sorted({harm.object_kind for harm in starved}))}")
    named = [harm for harm in starved if harm.name]
    if len(named) < len(starved):
        yield Paragraph("Metrics only count them. Their names need a watcher that reads the whole log.", is_note=True)
    for team, objects in _group_by_team(named):
        yield from _list_team(team, _STARVED_HEADS, [_make_starved_row(harm) for harm in objects])


def _make_starved_row(starved: Harm) -> Row:
    longest = format_age(starved.longest_seconds)
    return Span(starved.name, "name"), starved.object_kind, make_time_span(starved.since), longest


def _group_by_team(harms: Sequence[Harm]) -> list[tuple[str, list[Harm]]]:
    """Return each namespace with its harms, the one with most first."""
    by_team: dict[str, list[Harm]] = {}
    for harm in harms:
        by_team.setdefault(harm.namespace, []).append(harm)
    return sorted(by_team.items(), key=lambda team_and_harms: -len(team_and_harms[1]))


def _list_team(team: str, heads: Sequence[str], rows: Sequence[Row]) -> Iterator[Block]:
    yield Heading(f"{team} ({len(rows):,})")
    yield Table(f"Objects of {team}", heads, rows[:_OPEN_ROWS])
    if others := rows[_OPEN_ROWS:]:
        yield Fold(f"{len(others):,} more", [Table(f"More objects of {team}", heads, others)])


def _make_failed_row(job: Harm) -> Row:
    command = format_result_command(job)
    result = Span(command, "code") if command else "lost: KubeRay has started the job again"
    return Span(job.name, "name"), make_time_span(job.since), format_age(job.seconds), result
