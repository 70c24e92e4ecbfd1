"""Replays a real shift with drawn disturbances, and compares the record with that of the undisturbed run.

    python -m tests.service.record.disturbances FIRST_SEED COUNT

The method is that of Sieve (Sun et al., OSDI 2022). Even seeds read a watcher, and odd ones metrics.
"""

import logging
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path
from random import Random
from typing import Final

from advisor.delay.measure import CALM_SECONDS
from advisor.model.incident import Incident
from advisor.model.signal import Window
from advisor.service.record.windows import join_windows, list_gaps
from advisor.service.state.freshness import Health
from tests.service.record.recording import NAME, Crash, Process, limit_files, open_receiver
from tests.service.record.replayed_shift import END, START, STEP_SECONDS, ShiftTarget, Source, analyse
from tests.simulation_cache import CALLERS, simulate_once

_FIRST, _LAST = START + 120, END - 120
"""The service has its first report before the disturbances, and time to recover after them."""
_READING_SECONDS: Final = 60
_SEEN_SECONDS: Final = 120
"""An incident of which a source saw this much in one piece must be in the record."""


@dataclass(frozen=True)
class Plan:
    """The disturbances of one run."""

    source: Source
    stops: tuple[Window, ...] = ()  # of the service
    full_disk: tuple[Window, ...] = ()
    failures: tuple[tuple[Window, int | None], ...] = ()  # of the receiver, with its status
    crashes: frozenset[tuple[str, int]] = frozenset()  # a table, and the number of a moment around a write to it


@dataclass
class Outcome:
    """What the service said; ``forgotten`` has the times that it did not read, or lost with a full disk."""

    states: dict[int, Health] = field(default_factory=dict)
    lasting: set[int] = field(default_factory=set)  # the times with an ongoing incident
    incidents: list[Incident] = field(default_factory=list)
    notices: list[dict] = field(default_factory=list)
    advice: tuple = ()  # status, values, and the causes of the loads that were late
    forgotten: list[Window] = field(default_factory=list)
    crash_count: int = 0


def draw_plan(seed: int) -> Plan:
    random = Random(seed)

    def draw(longest_seconds: int, grid_seconds: int = STEP_SECONDS) -> tuple[Window, ...]:
        ends = [random.randrange(_FIRST + 60, _LAST, grid_seconds) for _ in range(random.choice((0, 0, 1, 1, 2)))]
        return tuple(
            join_windows(Window(max(_FIRST + 1, end - random.randint(5, longest_seconds)), end) for end in ends)
        )

    # Each start of a watcher costs a replay, so they are at whole minutes.
    source = Source(seed % 2 == 0, gaps=draw(240, 60), stalls=draw(180))
    failures = tuple((window, random.choice((503, 429, None))) for window in draw(600))
    moments = {"outbox": 24, "incidents": 30, "": 200}
    crashes = frozenset((table, random.randrange(count)) for table, count in moments.items() if random.random() < 0.6)
    return Plan(source, draw(480), draw(480), failures, crashes)


def run(plan: Plan) -> Outcome:
    outcome, process, moments = Outcome(forgotten=list(plan.stops)), None, Counter()

    def is_crash_due(statements: str) -> bool:
        tables = [table for table, _ in plan.crashes if table in statements]
        moments.update(tables)
        return _FIRST < now < _LAST and any((table, moments[table] - 1) in plan.crashes for table in tables)

    with tempfile.TemporaryDirectory() as folder, open_receiver(Path(folder)) as receiver:
        for now in range(_FIRST, END + 1, STEP_SECONDS):
            receiver.status = next((status for window, status in plan.failures if now in window), 200)
            full_since = next((window.start for window in plan.full_disk if now in window), None)
            with limit_files(is_full=full_since is not None):
                is_stopped = any(now in stop for stop in plan.stops)
                if process is None and not is_stopped:
                    process = Process(Path(folder), now)
                    process.crash_when(is_crash_due)
                if process is not None and (is_stopped or not _step(process, plan.source, now, outcome)):
                    process.close()
                    process = None
                    outcome.forgotten.append(Window((full_since or now) - STEP_SECONDS, now + STEP_SECONDS))
        outcome.incidents, outcome.notices = [recorded.incident for recorded in process.incidents], receiver.unique
        recommended = process.service.recommendation(NAME)
        values = [knob.value for _, knob in recommended.advice.knobs()]
        outcome.advice = (
            str(recommended.status),
            values,
            {str(load.cause) for load in recommended.loads if load.cause},
        )
        process.close()
    return outcome


def _step(process: Process, source: Source, now: int, outcome: Outcome) -> bool:
    """Let the service act, and return whether it has survived."""
    target = ShiftTarget(source.make_spec(), process.make_context(partial(analyse, source, now)), source=source)
    process.analysis_due = min(process.analysis_due, END)
    try:
        process.act(target, now)
    except Crash:
        outcome.crash_count += 1
        return False
    outcome.states[now] = process.health
    if process.store.record.get_ongoing():
        outcome.lasting.add(now)
    return True


@cache
def run_undisturbed(*, is_watcher: bool) -> Outcome:
    return run(Plan(Source(is_watcher)))


def list_checks(plan: Plan, outcome: Outcome) -> Iterator[tuple[str, bool]]:
    """Yield each property that applies to a run, and whether it holds."""
    expected, unseen = run_undisturbed(is_watcher=plan.source.is_watcher), _list_unseen(plan, outcome)
    for incident in expected.incidents:
        yield from _check_incident(incident, plan, outcome, unseen)
        begin = min(time for time in expected.lasting if time > incident.since)
        states = [state for time, state in outcome.states.items() if _must_know(time, begin, incident, plan, unseen)]
        yield "never OK during an outage", Health.OK not in states
    yield "no other incident", all(_list_same(incident, expected.incidents) for incident in outcome.incidents)
    notices = [(notice["kind"], Incident(**notice["incident"])) for notice in outcome.notices if notice["incident"]]
    has_summary = any("incidents were found" in notice["title"] for notice in outcome.notices)
    for incident in outcome.incidents:
        kinds = [kind for kind, about in notices if _list_same(about, [incident])]
        right = (["new"],) if incident.until is None else (["new", "resolved"], ["past"], *[[]] * has_summary)
        # A service that restarts on a full disk cannot know what it has sent, and calls the end `past`.
        has_forgotten = any(lost.overlap(full.start, full.end) for lost in outcome.forgotten for full in plan.full_disk)
        yield "one begin and one end", kinds in right or (has_forgotten and kinds == ["new", "past"])
    yield "no begin without its incident", all(_list_same(about, outcome.incidents) for _, about in notices)
    # An analysis needs the time before the load too, and sizes it some minutes after its end.
    if not any(gap.start < expected.incidents[0].until + 300 for gap in unseen):
        yield "the same recommendation", _is_same_advice(outcome, expected)


def _is_same_advice(outcome: Outcome, expected: Outcome) -> bool:
    """A service that has forgotten the step for a backlog advises only the workers that the load itself needs."""
    status, (workers, *others), causes = outcome.advice
    expected_status, (expected_workers, *expected_others), expected_causes = expected.advice
    has_only_needed = bool(outcome.forgotten) and workers is not None and 1 < workers < expected_workers
    is_rest_same = (status, others, causes) == (expected_status, expected_others, expected_causes)
    return is_rest_same and (workers == expected_workers or has_only_needed)


def _list_unseen(plan: Plan, outcome: Outcome) -> list[Window]:
    """Return the times that no source could show; a watcher's restart takes with it what was not read."""
    source = plan.source
    lost = [*source.gaps, *((*source.stalls, *outcome.forgotten) if source.is_watcher else ())]
    joined = join_windows(Window(window.start - STEP_SECONDS, window.end) for window in lost)
    return [Window(window.start, gap.end) for gap in source.gaps for window in joined if gap.end in window]


def _check_incident(incident: Incident, plan: Plan, outcome: Outcome, unseen: list[Window]):
    same, own = _list_same(incident, outcome.incidents), Window(incident.since, incident.last_late)
    yield "no false end", len(same) <= 1
    if any(part.seconds >= _SEEN_SECONDS for part in list_gaps(unseen, own)):
        yield "an incident that was seen is recorded", bool(same)
    if not any(gap.overlap(own.start - CALM_SECONDS, own.end + CALM_SECONDS) for gap in unseen):
        # Metrics, which also stand in for stalled watches, are no more exact than their readings.
        seconds = 1.0 if plan.source.is_watcher and not plan.source.stalls else _READING_SECONDS
        errors = [error for found in same for error in (found.since - own.start, found.last_late - own.end)]
        yield "the same begin and end", bool(same) and all(abs(error) <= seconds for error in errors)


def _must_know(time: int, begin: int, incident: Incident, plan: Plan, unseen: list[Window]) -> bool:
    """Whether the state must not be OK. If the begin was hidden, it takes a calm time to miss the data."""
    is_hidden = any(
        window.overlap(incident.since, begin + _READING_SECONDS) for window in (*unseen, *plan.source.stalls)
    )
    delay_seconds = CALM_SECONDS + _READING_SECONDS if is_hidden else 0 if plan.source.is_watcher else _READING_SECONDS
    return begin + delay_seconds <= time <= incident.last_late


def _list_same(incident: Incident, others: list[Incident]) -> list[Incident]:
    return [other for other in others if other.since < incident.last_late and incident.since < other.last_late]


def describe(plan: Plan, outcome: Outcome) -> str:
    """Return a run with times in seconds of the shift."""
    parts = {"gaps": plan.source.gaps, "stalls": plan.source.stalls, "stops": plan.stops, "full": plan.full_disk}
    parts["forgotten"] = outcome.forgotten[len(plan.stops) :]
    parts["incidents"] = [Window(incident.since, incident.last_late) for incident in outcome.incidents]
    times = (
        f"{name} {[(round(w.start - START), round(w.end - START)) for w in part]}"
        for name, part in parts.items()
        if part
    )
    notices = [f"{note['kind']}{'*' * bool(note['incident'])} {note['time'] - START:.0f}" for note in outcome.notices]
    states = "".join(outcome.states.get(now, "-")[0] for now in range(_FIRST, END + 1, STEP_SECONDS))
    return f"{', '.join(times)}; {notices}; {outcome.advice}; {states}"


def main() -> int:
    """Print the runs that break a property, and how often each held; return 1 if any did not."""
    logging.disable(logging.WARNING)
    for caller in CALLERS:
        caller.simulate = simulate_once
    first, count = map(int, sys.argv[1:])
    totals, crash_count, failed_count = Counter(), 0, 0
    for seed in range(first, first + count):
        plan = draw_plan(seed)
        outcome = run(plan)
        checks = list(list_checks(plan, outcome))
        totals.update(checks)
        crash_count += outcome.crash_count
        if broken := sorted({name for name, holds in checks if not holds}):
            failed_count += 1
            sys.stdout.write(f"seed {seed}: {broken}: {describe(plan, outcome)}\n")
    for name in sorted({name for name, _ in totals}):
        sys.stdout.write(f"{name}: {totals[name, True]} of {totals[name, True] + totals[name, False]}\n")
    sys.stdout.write(f"{count - failed_count} of {count} seeds hold everything; {crash_count} crashes\n")
    return int(failed_count > 0)


if __name__ == "__main__":
    raise SystemExit(main())
