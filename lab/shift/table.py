"""The bars that shifts have to meet, and the scores as Markdown."""

import itertools
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, get_args

from lab.shift.driver import Shift
from lab.shift.phase_score import Cause, Estimate, JudgedCause, PhaseScore
from lab.shift.score import IncidentScore, Score

_OK_SHARE: Final = 0.99
_RIGHT_SHARE: Final = 0.9
_ESTIMATE_SHARE: Final = 0.8
_LARGE_PART_SHARE: Final = 0.5
_SMALL_PART_SHARE: Final = 0.2
_RECONCILE_ERROR: Final = 0.02
_MAX_MIB: Final = 120.0
_MAX_MILLICORES: Final = 50.0


class Result(NamedTuple):
    """A score in words; `is_met` is None if there was nothing to judge."""

    text: str
    is_met: bool | None


class Bar(NamedTuple):
    """One row of the table; `judge` gets a source and its scores in all shifts."""

    measure: str
    bar: str
    judge: Callable[[str, Sequence[Score]], Result]


_NOTHING: Final = Result("-", None)


def _judge_healthy_time(_source: str, scores: Sequence[Score]) -> Result:
    healthy, ok = sum(score.healthy_seconds for score in scores), sum(score.ok_seconds for score in scores)
    return Result(f"{ok / healthy:.1%} of {healthy / 60:.0f} min", ok >= _OK_SHARE * healthy) if healthy else _NOTHING


def _judge_false_notices(_source: str, scores: Sequence[Score]) -> Result:
    count = sum(len(score.false_notices) for score in scores)
    return Result(str(count), count == 0)


def _judge_false_loops(_source: str, scores: Sequence[Score]) -> Result:
    counts = [len(score.false_loops) for score in scores if score.false_loops is not None]
    return Result(str(sum(counts)), not any(counts)) if counts else _NOTHING


def _require_all(results: Sequence[bool]) -> Result:
    return Result(f"{sum(results)} of {len(results)}", all(results)) if results else _NOTHING


def _require_of_all(holds: Callable[[IncidentScore], bool]) -> Callable[[str, Sequence[Score]], Result]:
    def judge(_source: str, scores: Sequence[Score]) -> Result:
        return _require_all([holds(incident) for score in scores for incident in score.incidents])

    return judge


def _judge_causes(source: str, scores: Sequence[Score]) -> Result:
    """Only incidents with an injected fault have a known cause."""
    causes = Counter(incident.cause for score in scores for incident in score.incidents if incident.truth.causes)
    if not causes:
        return _NOTHING
    text = _format_causes(causes)
    if source == "sidecar":
        return Result(text, causes["right"] >= _RIGHT_SHARE * causes.total())
    return Result(text, not causes["false"] and not causes["missed"])


def _format_causes(causes: Counter[Cause]) -> str:
    return ", ".join(f"{causes[cause]} {cause}" for cause in get_args(Cause) if causes[cause])


def _list_phase_scores(scores: Sequence[Score]) -> list[PhaseScore]:
    return [own for score in scores for own in score.phases]


def _judge_present_causes(source: str, scores: Sequence[Score]) -> Result:
    causes = Counter(judged.cause for own in _list_phase_scores(scores) for judged in own.causes)
    if not causes:
        return _NOTHING
    share = (causes["right"] + causes["open"] * (source != "sidecar")) / causes.total()
    return Result(f"{share:.1%}: {_format_causes(causes)}", share >= _RIGHT_SHARE)


def _judge_blaming_the_workers(_source: str, scores: Sequence[Score]) -> Result:
    right = [judged.is_baseline_right for own in _list_phase_scores(scores) for judged in own.causes]
    return Result(f"{sum(right) / len(right):.1%}", None) if right else _NOTHING


def _judge_announcements(_source: str, scores: Sequence[Score]) -> Result:
    sent = [seconds is not None for own in _list_phase_scores(scores) for seconds in own.announcements.values()]
    return _require_all(sent)


def _judge_needless_notices(_source: str, scores: Sequence[Score]) -> Result:
    count = sum(len(own.needless_notices) for own in _list_phase_scores(scores))
    return Result(str(count), count == 0)


def _judge_orders(_source: str, scores: Sequence[Score]) -> Result:
    count = sum(len(score.contradictions) for score in scores)
    return Result(str(count), count == 0)


def _require_most(results: Sequence[bool]) -> Result:
    is_met = sum(results) >= _ESTIMATE_SHARE * len(results)
    return Result(f"{sum(results)} of {len(results)}", is_met) if results else _NOTHING


def _require_estimates(estimates: Sequence[Estimate]) -> Result:
    return _require_most([estimate.seconds is not None for estimate in estimates])


def _require_close_estimates(estimates: Sequence[Estimate]) -> Result:
    return _require_most([estimate.is_close for estimate in estimates if estimate.seconds is not None])


def _judge_estimates(require: Callable[[Sequence[Estimate]], Result]) -> Callable[[str, Sequence[Score]], Result]:
    return lambda _source, scores: require([one for own in _list_phase_scores(scores) for one in own.estimates])


def _judge_extrapolation(_source: str, scores: Sequence[Score]) -> Result:
    estimates = [one for own in _list_phase_scores(scores) for one in own.baseline_estimates]
    text = f"{_require_estimates(estimates).text}; close {_require_close_estimates(estimates).text}"
    return Result(text, None) if estimates else _NOTHING


def _list_namings(source: str, scores: Sequence[Score]) -> Iterator[tuple[float, bool]]:
    """Yield the true share of each part of the API server, and whether it was named; only the sidecar reads those."""
    for incident in (incident for score in scores for incident in score.incidents if source == "sidecar"):
        yield from ((share, incident.is_named(part)) for part, share in incident.truth.part_shares.items())


def _judge_large_parts(source: str, scores: Sequence[Score]) -> Result:
    named = [is_named for share, is_named in _list_namings(source, scores) if share >= _LARGE_PART_SHARE]
    return Result(f"{sum(named)} of {len(named)}", sum(named) >= _RIGHT_SHARE * len(named)) if named else _NOTHING


def _judge_small_parts(source: str, scores: Sequence[Score]) -> Result:
    named = [is_named for share, is_named in _list_namings(source, scores) if share < _SMALL_PART_SHARE]
    return Result(f"{sum(named)} of {len(named)}", not any(named)) if named else _NOTHING


def _judge_delays(_source: str, scores: Sequence[Score]) -> Result:
    """An incident of only failed or starved jobs has no delay."""
    return _require_all([one.is_delay_right for score in scores for one in score.incidents if one.truth.late_count])


def _judge_counts(source: str, scores: Sequence[Score]) -> Result:
    stories = [score for score in scores if score.is_story and source == "sidecar"]
    return _require_of_all(lambda incident: incident.is_count_exact)(source, stories)


def _judge_reconciles(_source: str, scores: Sequence[Score]) -> Result:
    errors = [score.reconcile_error for score in scores if score.reconcile_error is not None]
    return Result(f"{max(errors):.1%}", max(errors) <= _RECONCILE_ERROR) if errors else _NOTHING


def _judge_footprint(_source: str, scores: Sequence[Score]) -> Result:
    footprints = [score.footprint for score in scores if score.footprint is not None]
    if not footprints:
        return _NOTHING
    mib, millicores = map(max, zip(*footprints, strict=True))
    return Result(f"{mib:.0f} MiB, {millicores:.0f} millicores", mib <= _MAX_MIB and millicores <= _MAX_MILLICORES)


BARS: Final = (
    Bar("platform OK in healthy time", "99 %", _judge_healthy_time),
    Bar("notices to the platform without an incident", "none", _judge_false_notices),
    Bar("loops that nobody provoked", "none", _judge_false_loops),
    Bar("one notice of the begin", "in 2 min (4 from metrics)", _require_of_all(lambda one: one.is_begin_noticed)),
    Bar("one notice of the end", "in 2 min (4 from metrics)", _require_of_all(lambda one: one.is_end_noticed)),
    Bar("cause", "9 of 10 right; from metrics right or open", _judge_causes),
    Bar("present cause, by reading", "90 % right; from metrics right or open", _judge_present_causes),
    Bar("its baseline: always the workers", "", _judge_blaming_the_workers),
    Bar("further faults with a notice", "all", _judge_announcements),
    Bar("needless notices of a phase", "none", _judge_needless_notices),
    Bar("orders of a running value, or beside a keep", "none", _judge_orders),
    Bar("readings of a drain with an estimate of its end", "4 of 5", _judge_estimates(_require_estimates)),
    Bar("estimates within a factor of 1.5 or 1 min", "4 of 5", _judge_estimates(_require_close_estimates)),
    Bar("their baseline: the backlog, extrapolated", "", _judge_extrapolation),
    Bar("webhook or level with half of the time", "9 of 10 named", _judge_large_parts),
    Bar("webhook or level with less than a fifth", "none named", _judge_small_parts),
    Bar("late requests of a story", "exact", _judge_counts),
    Bar("begin", "within 1 min", _require_of_all(lambda one: one.is_begin_right)),
    Bar("delay", "within 20 % or 1 s", _judge_delays),
    Bar("count of reconciles, worst controller", "within 2 %", _judge_reconciles),
    Bar("the live sidecar's memory and CPU", "120 MiB, 50 millicores", _judge_footprint),
)


def format_table(scores: Mapping[str, Sequence[Score]]) -> Iterator[str]:
    """Yield a row for each bar, with a column for each source."""
    yield f"| | bar | {' | '.join(scores)} |"
    yield "| --- " * (2 + len(scores)) + "|"
    for bar in BARS:
        results = (bar.judge(source, own) for source, own in scores.items())
        cells = (f"{result.text} (missed)" if result.is_met is False else result.text for result in results)
        yield f"| {bar.measure} | {bar.bar} | {' | '.join(cells)} |"


def format_details(shift: Shift, source: str, score: Score) -> Iterator[str]:
    """Yield a line for each true incident and each false loop or notice."""
    for incident in score.incidents:
        truth, listed = incident.truth, incident.listed
        begins, ends = _format_offsets(incident.begin_notices), _format_offsets(incident.end_notices)
        said = "not listed"
        if listed is not None:
            high = f" to {listed['high_seconds']:.0f}" if listed.get("high_seconds") else ""
            said = (
                f"{listed.get('cause')} ({incident.cause}), begin {listed['since'] - truth.since:+.0f} s, "
                f"delay {listed['delay_seconds']:.0f}{high} s for {truth.delay_seconds:.0f} s"
            )
            if count := listed.get("request_count"):
                said += f", {count} late requests for {truth.late_count}"
        for part, share in truth.part_shares.items():
            said += f"; {part} took {share:.0%}{', named' if incident.is_named(part) else ''}"
        faults = " and ".join(truth.faults) or "no fault"
        yield f"{source}: minute {(truth.since - shift.start) / 60:.1f}, {faults}: begin {begins}; end {ends}; {said}"
    for own in score.phases:
        yield from (f"{source}: {line}" for line in _format_phase_details(shift.start, own))
    for time, channel, text in score.contradictions:
        yield f"{source}: minute {(time - shift.start) / 60:.1f}, {channel} {text}"
    for path in score.false_loops or ():
        yield f"{source}: false loop: {path}"
    for notice in score.false_notices:
        minute = (notice.time - shift.start) / 60
        yield f"{source}: minute {minute:.1f}, false notice: {notice.body['kind']} {notice.body.get('summary', '')}"


def _format_phase_details(start: float, score: PhaseScore) -> Iterator[str]:
    """Yield a line for each run of readings without the right cause, each notice of a phase, and the estimates."""

    def describe(judged: JudgedCause) -> str:
        code = (judged.reading.incident or {}).get("cause")
        return "" if judged.cause == "right" else f"{code} ({judged.cause}) during {' and '.join(judged.phase.causes)}"

    for text, run in itertools.groupby(score.causes, describe):
        minutes = [(judged.reading.time - start) / 60 for judged in run]
        if text:
            yield f"minute {minutes[0]:.1f} to {minutes[-1]:.1f}: {text}"
    for name, seconds in score.announcements.items():
        yield f"the further fault {name}: {_format_offsets(() if seconds is None else (seconds,))}"
    for notice in score.needless_notices:
        yield f"minute {(notice.time - start) / 60:.1f}, needless notice of a phase: {notice.body['code']}"
    if score.estimates:
        pairs = (
            f"{'-' if one.seconds is None else round(one.seconds)}/{one.true_seconds:.0f}" for one in score.estimates
        )
        yield f"from minute {(score.estimates[0].time - start) / 60:.1f}, seconds left, said/true: {' '.join(pairs)}"


def _format_offsets(offsets: Sequence[float]) -> str:
    return f"noticed at {', '.join(f'{seconds:+.0f}' for seconds in offsets)} s" if offsets else "not noticed"
