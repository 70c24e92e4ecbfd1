"""Which action each phase of an incident gets."""

from msgspec.structs import replace

from advisor.model.instructions import AdvisedInstruction
from advisor.report.summary import (
    phase_actions,
)
from advisor.report.summary.action_wording import describe_action
from tests.analysis.rule_tables import table
from tests.diagnosis.built_phases import BUSY, phase
from tests.report.summary.built_reports import (
    CRITICAL,
    FINDING,
    NOW,
    make_finding,
    make_incident,
    make_report,
)

INSTRUCTED = make_finding(next_steps=(AdvisedInstruction.RAISE_QPS, "", "kubectl a", "look", "kubectl b", "ask"))
OWN, NEW, OLD = ("Look.", "kubectl a"), "that of the report", ("Old.", "old")
ADVISED = {"next_step": "Old.", "command": "old"}


@table(
    "fields, incident, first_finding, actions",
    {
        "present phase": ({}, {"last_late": 3000.0}, FINDING, [OWN, NEW]),
        "requests wait": (ADVISED, {"last_late": 3000.0, "waiting_count": 1}, CRITICAL, [OLD, NEW]),
        "late up to the end": (ADVISED, {}, CRITICAL, [OLD, NEW]),
        "late beyond the samples": (ADVISED, {"last_late": NOW + 60}, CRITICAL, [OLD, NEW]),
        "calm": (ADVISED, {"last_late": NOW - 1}, CRITICAL, [OLD, OLD]),
        "past incident that leads": ({}, {"until": NOW}, replace(CRITICAL, until=NOW), [OWN, NEW]),
        "advised past incident": (ADVISED, {"until": NOW}, replace(CRITICAL, until=NOW), [OLD, OLD]),
        "other past incident": ({}, {"until": NOW}, FINDING, [OWN, OWN]),
        "no finding": ({"finding": None}, {"until": NOW}, FINDING, [("", "")] * 2),
        "no instruction": ({"finding": FINDING}, {"until": NOW}, FINDING, [("", "")] * 2),
    },
)
def test_phase_gets_the_action_of_the_report_only_if_that_is_about_it(fields, incident, first_finding, actions):
    phases = tuple(
        phase(since, since + 300, BUSY, waiting_seconds=since, **{"finding": INSTRUCTED} | fields)
        for since in (600, 900)
    )
    first_finding = replace(first_finding, next_steps=("new", "kubectl new"))
    report = phase_actions.add_phase_actions(
        make_report(first_finding, incidents=(make_incident(phases=phases, **incident),))
    )
    action = describe_action(report)
    assert action.command == "kubectl new"
    expected = [(action.text, action.command) if one is NEW else one for one in actions]
    assert [(one.next_step, one.command) for one in report.incidents[0].phases] == expected
