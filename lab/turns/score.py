"""Judges the watchers' answers by what the operator did afterwards."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from lab.turns.case import get_case_name, get_group
from lab.turns.changes import Change
from lab.turns.run import IDLE_SECONDS, RESTARTED, WITH_LOG, Answer, Round, Run

SEEN: Final = "owed, and seen"
CHARGED: Final = "owed, and charged"
STILL_CHARGED: Final = "owed, and charged during the recovery"
CLEARED: Final = "caught up, and not charged"
SAME: Final = "same identity after a restart"
CHECKS: Final = (SEEN, CHARGED, STILL_CHARGED, CLEARED, SAME)
_MARGIN_SECONDS: Final = 3.0
"""A case that changes this close to a checkpoint is not judged there: the watchers are asked one after the other."""
_NO_WAITS: Final = ("new-suspended-job", "new-suspended-cluster")
"""The operator writes a status or creates a Service for these, but nobody waits for that."""
_Requests = Sequence[Mapping[str, Any]]


class Verdict(NamedTuple):
    """One check of one case in one round."""

    check: str
    watcher: str
    hold: str
    case: str
    is_right: bool
    evidence: str


def judge_run(run: Run, changes: Iterable[Change], answers: Iterable[Answer]) -> Iterator[Verdict]:
    """Yield the verdicts on each watcher; one that gave no list is wrong in all."""
    by_case: dict[str, list[Change]] = defaultdict(list)
    for change in changes:
        by_case[change.case].append(change)
    listed = {(answer.watcher, answer.time): answer.requests for answer in answers}
    watchers = dict.fromkeys(watcher for watcher, _ in listed)
    for round_ in run.rounds:
        for case in run.cases:
            original = _select(listed[WITH_LOG, round_.held], case)
            checks = list(_list_checks(round_, case, by_case[case]))
            for watcher in watchers:
                for check, now, fact in checks:
                    own = _select(listed[watcher, now], case)
                    is_right = listed[watcher, now] is not None and _passes(check, own, now)
                    yield Verdict(check, watcher, round_.hold, case, is_right, f"{fact}; listed {own}")
            if identities := _list_identities(original):
                found = _list_identities(_select(listed[RESTARTED, round_.held], case))
                yield Verdict(SAME, RESTARTED, round_.hold, case, found == identities, f"{identities} became {found}")


def _list_checks(round_: Round, case: str, changes: Sequence[Change]) -> Iterator[tuple[str, float, str]]:
    """Yield the checks that the operator's changes call for, each with its checkpoint and the fact behind it."""
    later = [change for change in changes if round_.held - _MARGIN_SECONDS < change.time <= round_.caught_up]
    if later and later[0].time > round_.held and case not in _NO_WAITS:
        fact = f"{later[0].time - round_.held:.0f} s later: {', '.join(change.text for change in later[:3])}"
        yield SEEN, round_.held, fact
        yield CHARGED, round_.held, fact
        if later[0].time > round_.recovering + _MARGIN_SECONDS:
            yield STILL_CHARGED, round_.recovering, fact
    if not later or later[-1].time < round_.caught_up - IDLE_SECONDS:
        yield CLEARED, round_.caught_up, "the operator changed nothing more"


def _passes(check: str, requests: _Requests, now: float) -> bool:
    if check == SEEN:
        return any(map(_is_open, requests))
    is_charged = any("waiting_since" in request for request in requests)
    if check != CLEARED:
        return is_charged
    # A charge that comes and goes with the operator's polls would make a request late, too.
    ends = (until for request in requests for _, until in request.get("turns", ()))
    return not is_charged and all(until < now - IDLE_SECONDS / 2.0 for until in ends)


def _select(requests: _Requests | None, case: str) -> _Requests:
    return [request for request in requests or () if get_case_name(*request["subject"].split()[1].split("/")) == case]


def _is_open(request: Mapping[str, Any]) -> bool:
    return "waiting_since" in request or "held_since" in request


def _list_identities(requests: _Requests) -> list[tuple[str, ...]]:
    """A request without a key is known by its time."""
    return sorted(
        (request["subject"], request.get("category", "start"), request.get("key") or str(request.get("waiting_since")))
        for request in requests
        if _is_open(request)
    )


def format_misses(run: Run, verdicts: Iterable[Verdict]) -> Iterator[str]:
    """Yield the first miss of each case in each round, with all watchers that missed something there."""
    misses: dict[tuple[str, str], list[Verdict]] = defaultdict(list)
    for verdict in verdicts:
        if not verdict.is_right:
            misses[verdict.hold, verdict.case].append(verdict)
    for (hold, case), own in misses.items():
        watchers = ", ".join(dict.fromkeys(verdict.watcher for verdict in own))
        yield f"{hold}, {case} ({watchers}): missed '{own[0].check}': {own[0].evidence} {run.cases[case]}".rstrip()


def format_table(verdicts: Sequence[Verdict]) -> Iterator[str]:
    """Yield a row for each check and group of cases, with a column for each watcher."""
    results: dict[tuple[str, str], dict[str, list[bool]]] = defaultdict(lambda: defaultdict(list))
    for verdict in sorted(verdicts, key=lambda verdict: CHECKS.index(verdict.check)):
        results[verdict.check, get_group(verdict.case)][verdict.watcher].append(verdict.is_right)
    watchers = dict.fromkeys(verdict.watcher for verdict in verdicts)
    yield f"| check | cases | {' | '.join(watchers)} |"
    yield "| --- " * (2 + len(watchers)) + "|"
    for (check, group), own in results.items():
        cells = (f"{sum(own[watcher])} of {len(own[watcher])}" if watcher in own else "-" for watcher in watchers)
        yield f"| {check} | {group} | {' | '.join(cells)} |"
