"""Judges two reports by their figures: the costs of any change, and its verdict where no operator delay is known.

Facts have no requests and no times, and reports of earlier releases have no loads. Then three things vote: the wait in
the queue, the time until clusters are ready, and failed reconciles.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from advisor.analysis.comparing.notes import describe_load, describe_quantity
from advisor.analysis.comparing.quantities import Scaling
from advisor.analysis.comparing.report_pair import LoadComparison, ReportPair
from advisor.analysis.options import ComparisonRules
from advisor.diagnosis.engine import rule_for
from advisor.model.finding import Severity
from advisor.model.formatting import format_value
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome, Quantity, Trend
from advisor.model.signals import EpisodeKind

_READY_TIMES: Final = ("ready_seconds_mean", "ready_seconds_p95")
EVERYTHING: Final = frozenset(Scaling)
_BY_LOAD: Final = EVERYTHING - {Scaling.NONE}


class Obstacle(NamedTuple):
    """Why the figures of two reports cannot be compared, and which of them that affects."""

    text: str
    unjudged: frozenset[Scaling]


class _Vote(NamedTuple):
    trend: Trend
    text: str


def list_refusals(pair: ReportPair) -> Iterator[Obstacle]:
    """Yield an obstacle for each side that is about no working operator, such as a standby."""
    for name, view in pair.sides:
        refusal = next((finding for finding in view.report.findings if finding.refuses), None)
        if refusal is not None:
            yield Obstacle(f"the data {name} the change allows no diagnosis ({refusal.code.value})", EVERYTHING)


def list_obstacles(pair: ReportPair, load: LoadComparison, rules: ComparisonRules) -> Iterator[Obstacle]:
    """Yield each reason why the figures of two reports mean different things."""
    yield from list_refusals(pair)
    yield from _find_unrelated_waits(pair)
    old_queue, new_queue = pair.before.queue, pair.after.queue
    if old_queue and new_queue and old_queue != new_queue:
        text = f"the queues are of different generations ({old_queue}, {new_queue}): objects come in another order"
        yield Obstacle(text, frozenset({Scaling.WAIT}))
    if not load.known:
        yield Obstacle("the load is not known on both sides", _BY_LOAD)
    elif not load.alike:
        yield Obstacle(_describe_other_load(pair, load, rules), _BY_LOAD)


def _find_unrelated_waits(pair: ReportPair) -> Iterator[Obstacle]:
    """Yield an obstacle if the waits of only one side are unrelated to the settings."""
    if pair.before.report.findings[0].code is pair.after.report.findings[0].code:
        return
    for name, view in pair.sides:
        finding = view.report.findings[0]
        dominates = finding.severity is not Severity.INFO or view.kind is EpisodeKind.STARTUP
        if dominates and rule_for(finding.code).has_unrelated_waits:
            text = f"{finding.code.value} was found only {name}, so the waits have different causes"
            yield Obstacle(text, _BY_LOAD)


def _describe_other_load(pair: ReportPair, load: LoadComparison, rules: ComparisonRules) -> str:
    differing = [measure for measure in load.measures if measure.alike is False]
    factor = rules.reconciles_factor if differing[0].name == "reconciles" else rules.load_factor
    text = f"the loads differ by more than a factor of {factor:g}: {', '.join(map(describe_load, differing))}"
    quiet = [name for name, view in pair.sides if view.kind is EpisodeKind.QUIET]
    if len(quiet) == 1:
        return f"{text} (the verdict {quiet[0]} is about a quiet period)"
    return text


def judge_figures(quantities: Sequence[Quantity], pair: ReportPair) -> tuple[Outcome, tuple[str, ...]]:
    """Return the outcome with its reasons, the deciding one first. The votes must not contradict each other."""
    by_name = {quantity.name: quantity for quantity in quantities}
    votes = [*_vote_on_waits(quantities), *_vote_on_ready_times(by_name)]
    if not votes:
        return Outcome.NOT_COMPARABLE, ("neither queue wait nor cluster ready time is known on both sides",)
    errors = by_name["error_ratio"]
    if errors.trend is not Trend.UNKNOWN:
        votes.append(_Vote(errors.trend, describe_quantity(errors)))

    moved = [vote for vote in votes if vote.trend is not Trend.SAME]
    unmoved = [vote.text for vote in votes if vote.trend is Trend.SAME]
    if not moved:
        return Outcome.NO_CLEAR_CHANGE, tuple(unmoved)
    first, *others = (vote.text for vote in moved)
    trend = moved[0].trend
    if any(vote.trend is not trend for vote in moved):
        return Outcome.NO_CLEAR_CHANGE, (f"some got better and some worse, {first}", *others)
    objection = _object_by_stuck_clusters(trend, pair) or _object_by_ready_times(trend, by_name, pair)
    if objection:
        return Outcome.NO_CLEAR_CHANGE, (f"{objection}, although {first}", *others, *unmoved)
    outcome = Outcome.BETTER if trend is Trend.BETTER else Outcome.WORSE
    return outcome, (first, *others, *unmoved)


def _vote_on_waits(quantities: Sequence[Quantity]) -> Iterator[_Vote]:
    """Judge the wait per unit of work, or the mean wait if that is unknown."""

    def find(prefix: str) -> Quantity:
        return next(quantity for quantity in quantities if quantity.name.startswith(prefix))

    wait, with_work, mean = find("wait_seconds_per_"), find("operator_seconds_per_"), find("queue_wait_seconds_mean")
    if wait.trend is Trend.UNKNOWN:
        if mean.trend is not Trend.UNKNOWN:
            yield _Vote(mean.trend, describe_quantity(mean))
        return
    # More workers on a throttled client only move the wait from the queue into the reconciles.
    has_only_shifted = wait.trend is not Trend.SAME and with_work.trend not in (wait.trend, Trend.UNKNOWN)
    if has_only_shifted:
        instead = "reconciles take longer instead" if wait.trend is Trend.BETTER else "reconciles ended sooner instead"
        yield _Vote(Trend.SAME, f"{describe_quantity(wait)}, but {instead}: {describe_quantity(with_work)}")
    else:
        yield _Vote(wait.trend, describe_quantity(wait))


def _vote_on_ready_times(quantities: Mapping[str, Quantity]) -> Iterator[_Vote]:
    """Judge mean and 0.95 quantile together: the mean alone depends on the order of the same work."""
    ready = _list_ready_times(quantities)
    do_agree = len({quantity.trend for quantity in ready}) == 1
    for quantity in ready:
        yield _Vote(quantity.trend if do_agree else Trend.SAME, describe_quantity(quantity))


def _list_ready_times(quantities: Mapping[str, Quantity]) -> list[Quantity]:
    return [quantities[name] for name in _READY_TIMES if quantities[name].trend is not Trend.UNKNOWN]


def _object_by_stuck_clusters(trend: Trend, pair: ReportPair) -> str:
    """Return an objection if the number of stuck RayClusters moved against the trend; otherwise ""."""
    before, after = _count_stuck(pair.before.report), _count_stuck(pair.after.report)
    is_opposed = after > before if trend is Trend.BETTER else after < before
    return f"{after} RayClusters are not ready at the end, against {before} before" if is_opposed else ""


def _object_by_ready_times(trend: Trend, quantities: Mapping[str, Quantity], pair: ReportPair) -> str:
    """Return an objection if the ready times show that users did not notice the trend; otherwise ""."""
    ready = _list_ready_times(quantities)
    if not ready:
        return ""
    opposed = [quantity for quantity in ready if quantity.trend not in (trend, Trend.SAME)]
    # A difference in load may explain the times, but users notice the measured times, not the scaled ones.
    sign = 1.0 if trend is Trend.BETTER else -1.0
    were_measured_against = all(sign * (quantity.change or 0.0) > 0.0 for quantity in ready)
    # The queues of RayJobs and RayServices delay what comes after a cluster is ready, so only this queue has to show.
    is_about_cluster_queue = pair.controller == "raycluster" and quantities["error_ratio"].trend is not trend
    have_not_moved = all(quantity.trend is Trend.SAME for quantity in ready)
    are_as_many_stuck = _count_stuck(pair.before.report) == _count_stuck(pair.after.report)
    is_unnoticed = is_about_cluster_queue and have_not_moved and are_as_many_stuck
    if not (opposed or were_measured_against or is_unnoticed):
        return ""
    shown = (opposed or ready)[0]
    times = " -> ".join(format_value(value or 0.0, shown.unit) for value in (shown.before, shown.after))
    return f"clusters were not ready {'sooner' if trend is Trend.BETTER else 'later'} ({times})"


def _count_stuck(report: Report) -> int:
    """Count the RayClusters that are stuck at the end; on a busy platform some are always starting or queueing."""
    return sum(group.count for group in report.unready.groups if group.is_stuck)
