"""Scores the verdicts on changes of settings against the driver's record."""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from lab.shift.channels import Said
from lab.shift.recurring.record import Interval, Round, Verdict, judge_mean_waits, judge_rounds
from lab.shift.recurring.rounds import ROUND_SECONDS, get_values
from lab.shift.table import Result

_LIMIT_SECONDS: Final = 600.0
"""A verdict is due this long after its sweep began: five minutes to serve it, and five until the next analysis."""
_RIGHT_SHARE: Final = 5 / 6
_OPPOSITES: Final = {"better": "worse", "worse": "better"}


class ChangeScore(NamedTuple):
    """One true change; `said` has each verdict that was shown for it, with its seconds after the sweep began."""

    before: Round
    after: Round
    said: Mapping[str, float]

    @property
    def truth(self) -> Verdict:
        return judge_rounds(self.before, self.after)

    @property
    def is_right(self) -> bool:
        return list(self.said) == [self.truth] and self.said[self.truth] <= _LIMIT_SECONDS

    @property
    def is_opposite(self) -> bool:
        return _OPPOSITES.get(self.truth) in self.said


class VerdictScore(NamedTuple):
    """One source in one shift; `invented` are the changes that it listed, but that did not take place."""

    changes: list[ChangeScore]
    invented: list[Mapping[str, Any]]


def _list_changes(rounds: Sequence[Round]) -> list[tuple[Round, Round]]:
    return [(before, after) for before, after in itertools.pairwise(rounds) if before.settings != after.settings]


def score_verdicts(rounds: Sequence[Round], source: str, statements: Sequence[Said]) -> VerdictScore:
    """Score a source. A change that it lists is a true one if it has exactly the same settings and values."""
    listings = [said for said in statements if said.source == source and said.channel == "changes"]
    unmatched = list(listings[-1].body if listings else ())
    scores = []
    for before, after in _list_changes(rounds):
        listed = next((change for change in unmatched if _is_same_change(change, before, after)), None)
        said: dict[str, float] = {}
        if listed is not None:
            unmatched.remove(listed)
            for time, outcome in _list_outcomes(listed["id"], listings):
                said.setdefault(outcome, time - after.time)
        scores.append(ChangeScore(before, after, said))
    return VerdictScore(scores, unmatched)


def _is_same_change(listed: Mapping[str, Any], before: Round, after: Round) -> bool:
    old, new = get_values(before.settings), get_values(after.settings)
    true = {name: (old[name], new[name]) for name in old if old[name] != new[name]}
    is_near = before.time < listed["time"] < after.time + ROUND_SECONDS
    return is_near and true == {row["setting"]: (row["before"], row["after"]) for row in listed["settings"]}


def _list_outcomes(number: int, listings: Sequence[Said]) -> Iterator[tuple[float, str]]:
    for listing in listings:
        yield from ((listing.time, one["outcome"]) for one in listing.body if one["id"] == number and one["outcome"])


def score_baseline(rounds: Sequence[Round], intervals: Sequence[Interval]) -> VerdictScore:
    """Score the mean queue wait before and after; that rule is told when the sweeps and the changes were."""
    changes = _list_changes(rounds)
    return VerdictScore([ChangeScore(*pair, {judge_mean_waits(*pair, intervals): 0.0}) for pair in changes], [])


def judge_verdicts(score: VerdictScore) -> dict[tuple[str, str], Result]:
    """Return the results by measure and bar."""
    right = sum(change.is_right for change in score.changes)
    opposite = sum(change.is_opposite for change in score.changes)
    count, invented = len(score.changes), len(score.invented)
    return {
        ("right verdict after one round", "5 of 6"): Result(f"{right} of {count}", right >= _RIGHT_SHARE * count),
        ("opposite verdicts", "none"): Result(str(opposite), opposite == 0),
        ("changes that did not take place", "none"): Result(str(invented), invented == 0),
    }
