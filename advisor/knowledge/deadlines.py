"""The deadlines after which KubeRay fails a RayJob whose submitter has ended, without asking Ray for the result.

A reconcile of a running RayJob checks these deadlines before it asks Ray (ray-project/kuberay,
ray-operator/controllers/ray/rayjob_controller.go). So an operator that looks too late fails a job that has succeeded.

>>> [SUBMITTER_DEADLINE.applies_to(version) for version in ("1.4.2", "1.5.0", "nightly")]
[False, True, None]
"""

from typing import Final, NamedTuple

from advisor.knowledge.versions import parse_release

SUBMITTER_TIMEOUT_SECONDS: Final = 30.0
"""The time that KubeRay gives itself after a submitter's end. No flag, variable or field changes it."""
MAX_PUNCTUAL_SECONDS: Final = 45.0
"""A punctual operator has failed the job by this long after the submitter's end. That allows for the timeout, the pause
of 3 s between polls, and a question to the dashboard that takes its whole 10 s. See `keeps_polling_after_errors`."""
SUBMITTER_MODES: Final = ("", "K8sJobMode", "SidecarMode")
"""The values of spec.submissionMode with which a RayJob has a submitter. K8sJobMode is the default."""
SUBMITTER_CONTAINER: Final = "ray-job-submitter"
"""In SidecarMode, this container of the head Pod is the submitter."""
FAILED_STATES: Final = ("Failed", "Retrying")
"""The values of status.jobDeploymentStatus after a failed attempt. Beside them, the status.jobStatus FAILED may be
KubeRay's own word for a passed deadline, and not Ray's."""
_STEADY_POLLS_RELEASE: Final = (1, 7)


class JobDeadline(NamedTuple):
    """One deadline, and how a RayJob's status says that it has passed."""

    name: str  # as recordings store it
    first_release: tuple[int, int]
    message_start: str  # of status.message; status.reason is shared with other failures

    def applies_to(self, version: str | None) -> bool | None:
        """Whether a KubeRay version has this deadline; None if the text names no release."""
        return _is_at_least(version, self.first_release)


SUBMITTER_DEADLINE: Final = JobDeadline("submitter-finished", (1, 5), "The RayJob submitter finished at")
"""`SUBMITTER_TIMEOUT_SECONDS` after the submitter's end (ray-project/kuberay#4091). With spec.backoffLimit, the job
then runs again."""
ACTIVE_DEADLINE: Final = JobDeadline("active-deadline", (1, 1), "The RayJob has passed the activeDeadlineSeconds")
"""spec.activeDeadlineSeconds after status.startTime, even if the job has ended before. It never runs again."""
DEADLINES: Final = (SUBMITTER_DEADLINE, ACTIVE_DEADLINE)


def find_passed_deadline(message: str) -> JobDeadline | None:
    """Return the deadline for which KubeRay writes this status.message of a RayJob; None for any other message."""
    return next((deadline for deadline in DEADLINES if message.startswith(deadline.message_start)), None)


def keeps_polling_after_errors(version: str | None) -> bool | None:
    """Whether a KubeRay version asks a failing dashboard again after 3 s; None if the text names no release.

    Earlier releases back off for up to 1,000 s, so there a late failure does not prove a late operator.
    """
    return _is_at_least(version, _STEADY_POLLS_RELEASE)


def _is_at_least(version: str | None, first_release: tuple[int, int]) -> bool | None:
    release = parse_release(version or "")
    return None if release is None else release[:2] >= first_release
