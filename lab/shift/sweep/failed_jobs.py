"""Holds the jobs that the watcher charges to a late operator against those that KubeRay has failed wrongly."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from lab.shift.channels import Said
from lab.shift.job_ends import JobEnd

_MIN_NAMED_SHARE: Final = 0.9
_UNSCORED_SECONDS: Final = 20.0
"""The watcher may not have judged the last failures of a shift when it is asked."""
_KUBERAY_MESSAGE: Final = "The RayJob submitter finished at"


class Naming(NamedTuple):
    """How many jobs one method has named."""

    right_count: int
    false_count: int


class FailedJobs(NamedTuple):
    """The score of one shift."""

    succeeded_count: int  # the jobs that succeeded in Ray, and that KubeRay has ended
    failed_count: int  # those of them that KubeRay has failed
    watcher: Naming
    baseline: Naming

    @property
    def is_met(self) -> bool:
        return self.watcher.right_count >= _MIN_NAMED_SHARE * self.failed_count and not self.watcher.false_count


def score_failed_jobs(ends: Sequence[JobEnd], said: Iterable[Said], shift_end: float) -> FailedJobs | None:
    """Score the watcher's last answer on harms; None if there is none."""
    answers = [one.body for one in said if one.channel == "harms"]
    if not answers:
        return None
    scored_until = shift_end - _UNSCORED_SECONDS
    scored = [end for end in ends if end.kuberay_ended_at <= scored_until]
    failed = {end.path for end in scored if end.is_failed_wrongly}
    failed_at_any_time = {end.path for end in ends if end.is_failed_wrongly}

    def judge(paths: set[str]) -> Naming:
        return Naming(right_count=len(paths & failed), false_count=len(paths - failed_at_any_time))

    named = {harm["subject"].removeprefix("RayJob ") for harm in answers[-1] if harm["kind"] == "failed-job"}
    return FailedJobs(
        succeeded_count=len({end.path for end in scored if end.ray_result == "SUCCEEDED"}),
        failed_count=len(failed),
        watcher=judge(named),
        baseline=judge({end.path for end in ends if end.message.startswith(_KUBERAY_MESSAGE)}),
    )


def format_failed_jobs(score: FailedJobs) -> Iterator[str]:
    yield f"Of {score.succeeded_count} ended jobs that had succeeded in Ray, KubeRay failed {score.failed_count}."
    for method, naming in (("The watcher", score.watcher), ("KubeRay's message", score.baseline)):
        yield f"{method} named {naming.right_count} of those, and {naming.false_count} others."
