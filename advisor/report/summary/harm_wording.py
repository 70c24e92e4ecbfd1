"""Puts into words what a late operator has done to objects, the same for reports, pages and notices."""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from advisor.knowledge.deadlines import SUBMITTER_CONTAINER
from advisor.model.harm import FAILED_JOB, Harm, HarmCount
from advisor.model.incident import Incident
from advisor.model.reason import ObjectId
from advisor.reasons.chains.draft_link import format_kubectl


class HarmText(NamedTuple):
    """One kind of harm in one incident."""

    label: str  # of its entry in a report
    impact: str  # a part of a sentence, for the headline
    detail: str  # which objects, and what to do about them
    command: str = ""


def describe_harms(incident: Incident) -> list[HarmText]:
    """Return the text of each kind of harm in an incident, the worst first."""
    return [_WORDINGS[harms.kind](harms) for harms in incident.harms if harms.kind in _WORDINGS]


def format_result_command(failed: Harm) -> str:
    """Return the command that shows Ray's result of a failed job; "" if a retry has deleted the submitter's log."""
    if failed.is_retried:
        return ""
    if failed.submitter_pod:
        pod = ObjectId("Pod", failed.namespace, failed.submitter_pod)
        return format_kubectl("logs", pod, f"--container={SUBMITTER_CONTAINER} --tail=5")
    return format_kubectl("logs", ObjectId("Job", failed.namespace, failed.name), "--tail=5")


def _describe_failed_jobs(failed: HarmCount) -> HarmText:
    """A submitter also exits with 0 after a job that has failed, so only its log shows the true result."""
    jobs = f"{failed.count:,} RayJob{'' if failed.count == 1 else 's'}"
    sentences = [f"{_name_examples(failed)}: the operator looked too late, and did not ask Ray."]
    if failed.retried_count:
        sentences.append(f"KubeRay has started {failed.retried_count:,} again.")
    command = next(filter(None, map(format_result_command, failed.examples)), "")
    if command:
        sentences.append("Before you run a job again, read its true result:")
    return HarmText("Failed", f"KubeRay failed {jobs} that may have succeeded", " ".join(sentences), command)


def _name_examples(harms: HarmCount) -> str:
    names = ", ".join(harm.subject for harm in harms.examples)
    unnamed_count = harms.count - len(harms.examples)
    return f"{names} and {unnamed_count:,} more" if unnamed_count > 0 else names


_WORDINGS: Final[Mapping[str, Callable[[HarmCount], HarmText]]] = {FAILED_JOB: _describe_failed_jobs}
