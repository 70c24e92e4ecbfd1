"""The labelled entries of the short report."""

from msgspec.structs import replace

from advisor.model.advice import (
    Contribution,
    Patch,
    Prediction,
    Risk,
    Upgrade,
)
from advisor.model.finding import Evidence, Question
from advisor.model.inputs.source_data import ReadNote
from advisor.model.instructions import AdvisedInstruction
from advisor.model.reason import ReasonKind
from advisor.model.report import ProfileUsed
from advisor.model.worker_time import PollLoad
from advisor.report.summary import (
    entries,
)
from advisor.report.summary.action_wording import ActionText
from advisor.report.summary.entry_parts import ESSENTIAL_RANK, EXTRA_RANK, IMPORTANT_RANK, USEFUL_RANK
from tests.advice.built_loads import build_advice, build_capacity
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import make_hard, make_occurrence
from tests.diagnosis.built_phases import BUSY, phase
from tests.report.summary.built_reports import (
    BUG,
    CANDIDATES,
    CRITICAL,
    ELSEWHERE,
    FINDING,
    HEALTHY,
    RETRYING,
    STATED,
    check_facts,
    make_finding,
    make_incident,
    make_period,
    make_reason,
    make_recommendation,
    make_report,
    make_unready,
    read_entries,
)


def read(report, label):
    return "|".join(read_entries(entries.make_entries(report)).get(label, ()))


EVIDENCE = (
    Evidence(text="zero", value=0.0),
    Evidence(text="time, summed", value=9.0),
    Evidence(text="cpu-limited: guess 0"),
    *(Evidence(text=f"figure {n}", value=1.0) for n in range(4)),
    *(Evidence(text=f"quote {n}") for n in range(4)),
)
SHOWN = make_finding(evidence=EVIDENCE)
EARLIER_FIGURES = (make_period(SHOWN, 60, 300, is_verdict=True),)
QUESTION = Question(figure="a_key", tells_apart=(), how="")
SERVED, LATE = (make_recommendation(loads=(make_hard(make_occurrence(delay=delay)),)) for delay in (1, 40))
PHASES = tuple(phase(600 + 60 * n, 660 + 60 * n, BUSY, reason=f"cause {n}") for n in range(6))
NOTES = tuple(ReadNote(where="file", message=f"note {n}") for n in range(5))


@table(
    "report, label, facts",
    {
        "cause": (make_report(FINDING, HEALTHY), "Cause", ["high confidence", "The summary"]),
        "past cause": (make_report(make_finding(until=900.0)), "Cause", ["!The summary"]),
        "refusal": (make_report(make_finding(refuses=True)), "Finding", ["!confidence"]),
        "possible causes": (
            make_report(make_finding(refuses=True), candidates=CANDIDATES),
            "Cause",
            ["guess 2", "!guess 3"],
        ),
        "information": (make_report(HEALTHY, candidates=CANDIDATES), "Cause", ["!guess"]),
        "listed clusters": (make_report(ELSEWHERE, unready=make_unready(2)), "Cause", ["!The summary"]),
        "past clusters": (make_report(replace(ELSEWHERE, until=900.0)), "Cause", ["The summary"]),
        "stated cause": (make_report(STATED, reasons=(make_reason(),)), "Cause", ["a message"]),
        "named in the headline": (make_report(STATED, reasons=(make_reason(),)), "Affected", []),
        "not named there": (make_report(STATED, reasons=(make_reason(summary="It fails"),)), "Affected", ["team/a"]),
        "error": (make_report(RETRYING, reasons=(make_reason(kind=ReasonKind.OTHER),)), "Error", ["a message"]),
        "evidence": (
            make_report(SHOWN, HEALTHY, candidates=CANDIDATES),
            "Evidence",
            ["figure 2; quote 0", "quote 2", "!3", "!zero", "!summed", "!guess", "!worst"],
        ),
        "earlier evidence": (make_report(SHOWN, episodes=EARLIER_FIGURES), "Evidence", ["00:01:00 UTC, for 4 min"]),
        "other evidence": (
            make_report(replace(SHOWN, evidence=EVIDENCE[3:]), episodes=EARLIER_FIGURES),
            "Evidence",
            ["!worst"],
        ),
        "no period": (make_report(SHOWN, episodes=()), "Evidence", ["!worst"]),
        "no evidence": (make_report(episodes=(make_period(FINDING, 60, 300, is_verdict=True),)), "Evidence", []),
        "stated evidence": (make_report(replace(STATED, evidence=EVIDENCE), reasons=(make_reason(),)), "Evidence", []),
        "evidence of listed clusters": (
            make_report(replace(ELSEWHERE, evidence=EVIDENCE), unready=make_unready(2)),
            "Evidence",
            [],
        ),
        "evidence of retries": (
            make_report(replace(RETRYING, evidence=EVIDENCE), unready=make_unready(2)),
            "Evidence",
            ["figure 0"],
        ),
        "bugs": (
            make_report(known_bugs=tuple(replace(BUG, summary=f"bug {n}") for n in range(3))),
            "Known bug",
            ["bug 1", "!bug 2"],
        ),
        "facts": (make_report(candidates=CANDIDATES, ask=(QUESTION,)), "Then", ["a_key"]),
        "scrapes": (
            make_report(candidates=CANDIDATES, ask=(replace(QUESTION, is_scrape=True),)),
            "Then",
            ["metrics.txt"],
        ),
        "all is well": (make_report(HEALTHY, FINDING, recommendation=SERVED), "Settings", ["suffice", "!A reason"]),
        "revised": (make_report(recommendation=replace(LATE, revision=1)), "Settings", ["A reason"]),
        "other problem": (make_report(recommendation=SERVED), "Settings", []),
        "too little data": (make_report(replace(HEALTHY, refuses=True), recommendation=SERVED), "Settings", []),
        "no load": (make_report(HEALTHY, recommendation=make_recommendation()), "Settings", []),
        "unmentioned change": (
            make_report(RETRYING, recommendation=LATE, advice=build_advice(qps=200.0)),
            "Settings",
            [],
        ),
        "its own entry": (make_report(RETRYING, advice=build_advice(qps=200.0)), "Also", ["100 to 200"]),
        "phases": (
            make_report(CRITICAL, incidents=(make_incident(phases=PHASES),)),
            "Before",
            ["!cause 0", "cause 1", "cause 4", "phases: 1."],
        ),
        "notes": (
            make_report(source=replace(make_report().source, notes=NOTES)),
            "Input",
            ["note 2", "!note 3", "notes: 2."],
        ),
    },
)
def test_entry_has_the_facts_that_its_rule_selects(report, label, facts):
    check_facts(read(report, label), facts)


@table("incidents, is_shown", {"calm": ((), True), "incident": ((make_incident(),), False)})
def test_room_is_shown_only_without_an_ongoing_incident(incidents, is_shown):
    polls = PollLoad(
        controller="rayjob", running_count=100, poll_seconds=0.1, pause_seconds=3, workers=10, other_workers=1
    )
    assert bool(read(make_report(incidents=incidents, poll_loads=(polls,)), "Room")) is is_shown


def predict(quantity="queue_wait_seconds_mean", **fields):
    return Prediction(quantity=quantity, unit="seconds", now=24, then=5, low=3, high=7, method="", **fields)


def advise(**fields):
    return {"advice": replace(build_advice(concurrency=10.0), **fields)}


RISK = Risk(summary="it may hurt", watch="errors", rollback={"qps": 5})
PATCHES = tuple(Patch(kind="helm-values", title=f"title {n}", text=f"text {n}") for n in range(2))
STEPS = (AdvisedInstruction.RAISE_QPS, "kubectl get", "look", "ask")


@table(
    "parts, label, facts",
    {
        "formulas": ({"predictions": (predict(),)}, "Expect", ["between 3", "and 7"]),
        "simulated": ({"predictions": (predict(simulated=True),)}, "Expect", ["between 3", "!formulas"]),
        "best case": (
            {"predictions": (predict(simulated=True, condition="if so"),)},
            "Expect",
            ["at best, if so", "!interval"],
        ),
        "goal": (
            {"predictions": (predict(), predict("drain_seconds"))} | advise(goal="drain_seconds"),
            "Expect",
            ["drain"],
        ),
        "noticed most": ({"predictions": (predict(), predict("ready_seconds_mean"))}, "Expect", ["ready"]),
        "other quantities": ({"predictions": (predict("a"), predict("z"))}, "Expect", []),
        "contribution": (
            advise(contributions=(Contribution(setting="qps", with_seconds=2, without_seconds=12),)),
            "Needed",
            ["12 s if you leave out --qps"],
        ),
        "single change": (advise(), "Needed", []),
        "limit": (advise(next_limit="the server"), "Limit", ["The server."]),
        "risk": (advise(risk=RISK), "Risk", ["may hurt"]),
        "way back": (advise(risk=RISK), "Check", ["errors", "set --qps to 5"]),
        "no way back": (advise(risk=replace(RISK, rollback={})), "Check", ["errors", "!go back"]),
        "assumed": ({"profile": ProfileUsed(name="", title="", why="", is_assumed=True)}, "Assumed", ["--profile"]),
        "recognised": ({"profile": ProfileUsed(name="", title="", why="")}, "Assumed", []),
        "first patch": (advise(patches=PATCHES), "Patch", ["title 0|text 0", "!1"]),
        "preferred patch": (
            advise(patches=(PATCHES[0], replace(PATCHES[1], is_preferred=True, command="apply"))),
            "Patch",
            ["apply", "!text"],
        ),
        "upgrade": (
            advise(upgrade=Upgrade(release="1.5", reason=""), actions=("one", "two", "three")),
            "Note",
            ["Three", "!Two"],
        ),
        "no upgrade": (advise(actions=("one",)), "Note", []),
        "instruction": ({"findings": (make_finding(next_steps=STEPS), HEALTHY)}, "Then", ["Look.", "!Ask"]),
        "stated instruction": ({"findings": (replace(STATED, next_steps=STEPS),)}, "Then", []),
        "no second mention": (advise() | {"recommendation": LATE}, "Settings", []),
        "no other mention": (advise(), "Also", []),
    },
)
def test_change_of_settings_comes_with_its_gain_risk_and_patch(parts, label, facts):
    check_facts(read(make_report(**advise() | parts), label), facts)


@table("workers, rank", {"step back": (1.0, IMPORTANT_RANK), "step up": (10.0, EXTRA_RANK)})
def test_limit_is_important_only_for_a_step_back(workers, rank):
    report = make_report(
        advice=build_advice(concurrency=workers), recommendation=make_recommendation(capacity=build_capacity(1))
    )
    ranks = {entry.title: entry.rank for entry in entries.make_entries(report)}
    assert (ranks["Limit"], ranks["Patch"], ranks["Then"]) == (rank, ESSENTIAL_RANK, USEFUL_RANK)


def test_flags_of_an_action_are_marked_as_words():
    paragraph, _ = entries.make_action_blocks(ActionText("Set --qps to 5."))
    assert [part.text for part in paragraph.text if not isinstance(part, str)] == ["--qps"]
