"""Describes one trial for somebody who wants to know why a policy did well or badly."""

from collections.abc import Iterator, Sequence

from benchmarks.regret.closed_loop.run import Reading, Sample
from benchmarks.regret.closed_loop.scoring import Outcome
from benchmarks.regret.closed_loop.trial import Trial
from benchmarks.regret.trial import format_settings


def describe_trial(trial: Trial, timelines: Sequence[str] = ()) -> Iterator[str]:
    """Return the story and a line of totals for each policy; for the advisors in `timelines` also what they said."""
    story = trial.story
    evidence = "watcher" if story.has_watcher else "metrics alone"
    parts = [str(story.webhook)]
    if story.later_webhook is not None:
        parts.append(f"from minute {_format_minute(story.later_webhook[0])} {story.later_webhook[1]}")
    if story.level is not None:
        parts.append(str(story.level))
    parts.append(f"starts with {format_settings(story.settings)}")
    parts.append(f"the engineer takes {story.reaction_seconds} s")
    yield f"{story.name}, {evidence}: {'; '.join(parts)}"
    for policy, outcome in trial.outcomes.items():
        yield f"  {policy}: {_describe_totals(outcome)}"
        if policy in timelines:
            yield from (f"    {line}" for line in _describe_readings(trial, outcome))


def _describe_totals(outcome: Outcome) -> str:
    trace = outcome.trace
    parts = [f"waits {trace.wait_seconds / 3600.0:.2f} h", _describe_failures(trace.samples[-1])]
    parts += [f"{setting} is taken back twice" for setting in outcome.taken_back_twice]
    if trace.readings:
        named_count = sum(end.estimated_seconds is not None for end in outcome.ends)
        right_count = sum(end.is_right for end in outcome.ends)
        parts.append(f"late at {_format_minute(trace.late_seconds)}, notice at {_format_minute(trace.notice_seconds)}")
        parts.append(f"{len(outcome.ends)} draining readings, {named_count} ends, {right_count} right")
    rollouts = (f"{_format_minute(item.seconds)} {format_settings(item.settings)}" for item in trace.rollouts)
    return f"{', '.join(parts)}; rollouts: {', '.join(rollouts) or 'none'}"


def _describe_readings(trial: Trial, outcome: Outcome) -> Iterator[str]:
    """Return a line for each rollout and notice, each other state, values or trend, and each minute of a drain."""
    trace, settings = outcome.trace, trial.story.settings
    samples = {sample.seconds: sample for sample in trace.samples}
    rollouts = {rollout.seconds: rollout.settings for rollout in trace.rollouts}
    true_ends = {end.seconds: end.true_seconds for end in outcome.ends}
    previous = Reading(seconds=0.0)
    for reading in trace.readings:
        now = reading.seconds
        is_new = (reading.state, reading.values, reading.trend) != (previous.state, previous.values, previous.trend)
        is_new_reason = _drop_digits(reading.reason) != _drop_digits(previous.reason)
        if is_new or is_new_reason or (now in true_ends and now % 60 == 0):
            values = "".join(f" {name}={value:g}" for name, value in reading.values.items())
            reason = f" ({reading.reason})" if is_new_reason or reading.values != previous.values else ""
            yield (
                f"{now / 60.0:5.2f} {settings.concurrency:2}w {_describe_truth(samples[now])} "
                f"{reading.state}{values}{_describe_outlook(reading, true_ends.get(now))}{reason}"
            )
        if reading.preparation != previous.preparation:
            yield f"{now / 60.0:5.2f} PREPARATION {reading.preparation or 'none'}"
        for notice in reading.notices:
            yield " ".join(
                f"{now / 60.0:5.2f} NOTICE {notice.kind}: {notice.summary} {notice.instruction}".splitlines()
            )
        if now in rollouts:
            settings = rollouts[now]
            yield f"{now / 60.0:5.2f} ROLLOUT {format_settings(settings)}"
        previous = reading


def _describe_truth(sample: Sample) -> str:
    return f"[{sample.late_count} late, {sample.owed_turns} turns, {_describe_failures(sample)}]"


def _describe_failures(sample: Sample) -> str:
    text = f"{sample.timeouts} timeouts"
    if sample.unchecked_pods:
        text += f", {sample.unchecked_pods} unchecked Pods"
    if sample.rejections:
        text += f", {sample.rejections} rejections"
    return text


def _describe_outlook(reading: Reading, true_seconds: float | None) -> str:
    text = f"; {reading.trend}" if reading.trend else ""
    if reading.clears_seconds is not None:
        text += f" in {reading.clears_seconds - reading.seconds:.0f} s"
    if true_seconds is not None:
        text += f"; truly gone in {true_seconds:.0f} s"
    return text


def _drop_digits(text: str) -> str:
    """A reason that differs only in its figures is not worth a line."""
    return "".join(character for character in text if not character.isdigit())


def _format_minute(seconds: float | None) -> str:
    return "never" if seconds is None else f"{seconds / 60.0:.2f}"
