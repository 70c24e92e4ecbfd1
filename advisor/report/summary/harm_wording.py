"""Puts into words what a late operator has done to objects, the same for reports, pages and notices."""

import shlex
from collections.abc import Callable, Iterable, Mapping
from typing import Final, NamedTuple

from advisor.model.formatting import format_age
from advisor.model.harm import FAILED_JOB, KILLED, STARVED, Harm, HarmCount
from advisor.model.incident import Incident

_UNNOTICED: Final = {
    "RayJob": "that a job without a submitter has ended, so its RayCluster stays",
    "RayService": "that a service has become unhealthy",
}
_MAX_SCRAPE_AGE_SECONDS: Final = 60.0
"""Objects still starve if a scrape has shown that within this time before the incident's latest wait."""


class HarmText(NamedTuple):
    """One kind of harm in one incident."""

    label: str  # of its entry in a report
    impact: str  # a part of a sentence, for the headline
    detail: str  # which objects, and what to do about them
    command: str = ""


def describe_harms(incident: Incident) -> list[HarmText]:
    """Return the text of each kind of harm in an incident, the worst first."""
    return [_WORDINGS[harms.kind](harms, incident) for harms in incident.harms if harms.kind in _WORDINGS]


def format_result_command(failed: Harm) -> str:
    """Return the command that looks for Ray's result of a failed job; "" if a retry has deleted the submitter's log.

    Not every submitter's log has that result, and `why` knows which lines to trust.
    """
    if failed.is_retried:
        return ""
    return shlex.join(("kubectl", "kuberay-advisor", "why", f"rayjob/{failed.name}", f"--namespace={failed.namespace}"))


def _describe_failed_jobs(failed: HarmCount, _incident: Incident) -> HarmText:
    """A submitter also exits with 0 after a job that has failed, so only its log shows the true result."""
    jobs = f"{failed.count:,} RayJob{'' if failed.count == 1 else 's'}"
    sentences = [f"{_name_examples(failed)}: the operator looked too late, and did not ask Ray."]
    if failed.retried_count:
        sentences.append(f"KubeRay has started {failed.retried_count:,} again.")
    command = next(filter(None, map(format_result_command, failed.examples)), "")
    if command:
        sentences.append("Before you run a job again, look for its true result:")
    return HarmText("Failed", f"KubeRay failed {jobs} that may have succeeded", " ".join(sentences), command)


def describe_unnoticed(object_kinds: Iterable[str]) -> str:
    """Say what the operator misses while it does not poll running objects of these kinds."""
    events = ", or ".join(_UNNOTICED.get(kind, "that an object needs it") for kind in object_kinds)
    return f"Without a reconcile, the operator does not notice {events}."


def _describe_starved(starved: HarmCount, incident: Incident) -> HarmText:
    is_recent = incident.last_late - starved.until <= _MAX_SCRAPE_AGE_SECONDS
    is_ongoing = is_recent and incident.until is None and not incident.is_recovering
    is_named = all(harm.name for harm in starved.examples)
    duration = format_age(max((harm.longest_seconds for harm in starved.examples), default=0.0))
    if starved.count == 1:
        objects = f"1 running {starved.object_kinds[0]}"
        verb = "has had" if is_ongoing else "had"
    else:
        objects = f"{starved.count:,} running {' and '.join(f'{kind}s' for kind in starved.object_kinds)}"
        verb = "have had" if is_ongoing else "had"
        duration = f"up to {duration}"
    impact = f"{objects} {verb} no reconcile for {duration}"
    unnoticed = describe_unnoticed(starved.object_kinds)
    if not is_named:
        which = "Metrics do not name them: look at those that ran before the operator's last restart."
        return HarmText("Starved", f"at least {impact}", f"{which} {unnoticed}")
    remaining = f"; {starved.remaining_count:,} still waiting" if is_ongoing else ""
    return HarmText("Starved", impact, f"{_name_examples(starved)}{remaining}. {unnoticed}")


def _describe_kills(killed: HarmCount, incident: Incident) -> HarmText:
    """The incident's cause says the rest, so the kills need no entry of their own."""
    kill_count = sum(loop.count for loop in killed.examples)
    verb = "has gone" if incident.has_lasting_kills else "went"
    return HarmText("Killed", f"the operator {verb} down at least {kill_count:,} times", "")


def _name_examples(harms: HarmCount) -> str:
    names = ", ".join(harm.subject for harm in harms.examples)
    unnamed_count = harms.count - len(harms.examples)
    return f"{names} and {unnamed_count:,} more" if unnamed_count > 0 else names


_WORDINGS: Final[Mapping[str, Callable[[HarmCount, Incident], HarmText]]] = {
    FAILED_JOB: _describe_failed_jobs,
    KILLED: _describe_kills,
    STARVED: _describe_starved,
}
