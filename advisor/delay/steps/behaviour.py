"""What differs between KubeRay's releases and installations, as far as it decides a step."""

import re
from dataclasses import dataclass
from typing import Final

from advisor.knowledge.command_line import flag_values, without_program
from advisor.knowledge.versions import parse_release
from advisor.model.inputs.source_data import Setup

_RANDOM_DELETE: Final = "ENABLE_RANDOM_POD_DELETE"
_JOB_DELETE: Final = "DELETE_RAYJOB_CR_AFTER_JOB_FINISHES"
_REDIS_CLEANUP: Final = "ENABLE_GCS_FT_REDIS_CLEANUP"
SWITCHES: Final = {_RANDOM_DELETE: False, _JOB_DELETE: False, _REDIS_CLEANUP: True}
"""The operator's environment variables that decide a step, with their defaults."""
_NAMESPACES: Final = re.compile(r"[a-z0-9,-]*")
"""Anything else is a variable, or was anonymised."""

_RELEASES: Final = (
    # first series, replaces_job_head, acknowledges_updates, resumes_without_field, deletes_selecting_jobs
    ((1, 8), True, True, True, True),
    ((1, 6), True, True, False, False),  # an annotation marks the heads that are not replaced
    ((1, 5), False, True, False, False),
    ((1, 3), True, True, False, False),  # conditions carry the observed generation, and keep a suspension
    ((0, 0), True, False, True, False),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Behaviour:
    """What one operator does; None where that is not known."""

    namespaces: frozenset[str] | None = frozenset()  # that it watches; empty for all that are in the data
    replaces_job_head: bool | None = None  # after the RayCluster of a RayJob has been ready
    acknowledges_updates: bool | None = None  # writes a RayService's status after every change of its spec
    resumes_without_field: bool | None = None  # a RayCluster whose spec.suspend is removed, and not set to false
    deletes_selecting_jobs: bool | None = None  # applies deletion rules to a RayJob with spec.clusterSelector
    deletes_surplus: bool | None = None  # of a RayCluster that has an autoscaler
    deletes_finished_jobs: bool | None = None  # the RayJob itself, and not only its RayCluster
    cleans_up_redis: bool | None = None

    @classmethod
    def from_setup(cls, setup: Setup) -> "Behaviour":
        """Return the behaviour of an operator with this release, command line and environment."""
        release = parse_release(setup.version or "")
        rows = (row[1:] for row in _RELEASES if release is not None and release[:2] >= row[0])
        replaces_job_head, acknowledges_updates, resumes_without_field, deletes_selecting_jobs = next(rows, (None,) * 4)
        switches = setup.switches or {}
        return cls(
            namespaces=_find_namespaces(setup),
            replaces_job_head=replaces_job_head,
            acknowledges_updates=acknowledges_updates,
            resumes_without_field=resumes_without_field,
            deletes_selecting_jobs=deletes_selecting_jobs,
            deletes_surplus=switches.get(_RANDOM_DELETE),
            deletes_finished_jobs=switches.get(_JOB_DELETE),
            cleans_up_redis=switches.get(_REDIS_CLEANUP),
        )


def _find_namespaces(setup: Setup) -> frozenset[str] | None:
    if setup.configuration is not None:
        return frozenset()  # the file was read, and only the namespaces in it were recorded
    flags = flag_values(without_program(setup.args))
    watched = flags.get("watch-namespace", "")
    # With a configuration file, KubeRay ignores the flag.
    if flags.get("config") or not _NAMESPACES.fullmatch(watched):
        return None
    return frozenset(filter(None, watched.split(",")))
