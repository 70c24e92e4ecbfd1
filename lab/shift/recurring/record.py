"""The driver's record of each round, and what simple rules make of the operator's metrics; no code of the product."""

import itertools
import math
import re
import statistics
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, Literal, NamedTuple

from lab.scenario import OperatorSettings
from lab.shift.driver import Shift
from lab.shift.exports import thin_scrapes
from lab.shift.recurring.rounds import SWEEP
from lab.shift.waits import Request

Verdict = Literal["better", "worse", "no clear change"]
_SAME_SHARE: Final = 0.2
_SAME_SECONDS: Final = 2.0
_SAME_WAIT_SECONDS: Final = 0.1
_SUBMISSION_SECONDS: Final = 120.0
_WINDOW_SECONDS: Final = 300.0
_SUMS: Final = re.compile(
    r"^workqueue_(queue_duration_seconds_sum|queue_duration_seconds_count|work_duration_seconds_sum)\{.*\} (\S+)$",
    re.MULTILINE,
)


class Round(NamedTuple):
    """One sweep: its Unix time, the operator's settings, its jobs and their median operator delay."""

    time: float
    settings: OperatorSettings
    job_count: int
    delay_seconds: float


class Interval(NamedTuple):
    """What all controllers together did up to a scrape, since the one before."""

    time: float
    wait_seconds: float
    reconciles: float
    work_seconds: float


def list_rounds(shift: Shift, requests: Sequence[Request]) -> list[Round]:
    rounds = []
    jobs = [request for request in requests if request.category == "start" and f"/{SWEEP}-" in request.subject]
    for time in (happening.since for happening in shift.happenings if happening.name == SWEEP):
        delays = [job.delay_seconds for job in jobs if time <= job.turns[0].since < time + _SUBMISSION_SECONDS]
        if delays:  # a shift may be ended early
            settings = [settings for since, settings in shift.settings if since <= time][-1]
            rounds.append(Round(time, settings, len(delays), statistics.median(delays)))
    return rounds


def judge_rounds(before: Round, after: Round) -> Verdict:
    """Return the truth: a delay is longer by over 20 % and 2 s, and if it had more jobs, beyond their share."""

    def waits_longer(one: Round, other: Round) -> bool:
        expected = other.delay_seconds * max(1.0, one.job_count / other.job_count)
        return one.delay_seconds > expected + max(_SAME_SHARE * expected, _SAME_SECONDS)

    if waits_longer(after, before):
        return "worse"
    return "better" if waits_longer(before, after) else "no clear change"


def read_intervals(inputs: Path) -> Iterator[Interval]:
    """Yield the intervals between the scrapes that Prometheus would have made."""
    samples = []
    for scrape in thin_scrapes(inputs):
        if scrape.target == "operator" and scrape.text is not None:
            found = _SUMS.findall(scrape.text)
            names = ("queue_duration_seconds_sum", "queue_duration_seconds_count", "work_duration_seconds_sum")
            samples.append((scrape.time, [sum(float(value) for own, value in found if own == name) for name in names]))
    for (_, before), (time, after) in itertools.pairwise(samples):
        has_restarted = after[1] < before[1]
        increases = (new if has_restarted else new - old for old, new in zip(before, after, strict=True))
        yield Interval(time, *increases)


def judge_mean_waits(before: Round, after: Round, intervals: Sequence[Interval]) -> Verdict:
    """Return the baseline's verdict: the mean queue wait in the five minutes from each sweep, with 20 % for noise."""

    def get_mean_wait(time: float) -> float:
        own = [interval for interval in intervals if time < interval.time <= time + _WINDOW_SECONDS]
        return sum(interval.wait_seconds for interval in own) / max(1.0, sum(interval.reconciles for interval in own))

    old, new = get_mean_wait(before.time), get_mean_wait(after.time)
    if abs(new - old) <= max(_SAME_SHARE * min(old, new), _SAME_WAIT_SECONDS):
        return "no clear change"
    return "worse" if new > old else "better"


def size_by_demand(time: float, intervals: Sequence[Interval]) -> int:
    """Return the baseline's workers: one for each key that waited or ran in the last five minutes, on average.

    It rounds up to a power of two, so that small differences change nothing.
    """
    own = [interval for interval in intervals if time - _WINDOW_SECONDS < interval.time <= time]
    keys = sum(interval.wait_seconds + interval.work_seconds for interval in own) / _WINDOW_SECONDS
    return int(2 ** math.ceil(math.log2(max(1.0, keys))))
