"""Holds what differs between KubeRay's releases and installations, as far as it decides which steps the operator owes.

For example, the RayCluster of a running RayJob loses its head Pod. KubeRay 1.4 creates a new head, and KubeRay 1.5 does
not:

>>> Behaviour.from_setup(Setup(version="1.4.2")).replaces_job_head
True
>>> Behaviour.from_setup(Setup(version="1.5.1")).replaces_job_head
False

If the release is unknown, the field is None. The step is then marked as uncertain, so that the operator is not blamed
merely for not taking it.
"""

import re
from dataclasses import dataclass
from typing import Final, NamedTuple

from advisor.knowledge.command_line import flag_values, without_program
from advisor.knowledge.deadlines import SUBMITTER_DEADLINE, keeps_polling_after_errors
from advisor.knowledge.versions import is_plausible_tag, parse_release
from advisor.model.inputs.source_data import Setup

_RANDOM_DELETE: Final = "ENABLE_RANDOM_POD_DELETE"
_JOB_DELETE: Final = "DELETE_RAYJOB_CR_AFTER_JOB_FINISHES"
_REDIS_CLEANUP: Final = "ENABLE_GCS_FT_REDIS_CLEANUP"
SWITCHES: Final = {_RANDOM_DELETE: False, _JOB_DELETE: False, _REDIS_CLEANUP: True}
"""The environment variables of the operator that change which steps it takes, each with its default in KubeRay."""
_NAMESPACE_LIST: Final = re.compile(r"[a-z0-9,-]*")
"""A value of --watch-namespace that is a plain list of namespaces. Any other value, such as "$(NAMESPACE)" or an
anonymised name, does not show which namespaces the operator watches."""


class _ReleaseTraits(NamedTuple):
    """The fields of `Behaviour` that depend only on KubeRay's release. All are None for an unknown release."""

    replaces_job_head: bool | None = None
    acknowledges_updates: bool | None = None
    resumes_without_field: bool | None = None
    deletes_selecting_jobs: bool | None = None


_TRAITS_FROM_RELEASE: Final = {
    (1, 8): _ReleaseTraits(
        replaces_job_head=True, acknowledges_updates=True, resumes_without_field=True, deletes_selecting_jobs=True
    ),
    # From 1.6 on, KubeRay replaces a RayJob's head again, unless an annotation on the RayCluster forbids that.
    (1, 6): _ReleaseTraits(
        replaces_job_head=True, acknowledges_updates=True, resumes_without_field=False, deletes_selecting_jobs=False
    ),
    (1, 5): _ReleaseTraits(
        replaces_job_head=False, acknowledges_updates=True, resumes_without_field=False, deletes_selecting_jobs=False
    ),
    # From 1.3 on, conditions carry the observed generation, and a condition keeps a RayCluster suspended.
    (1, 3): _ReleaseTraits(
        replaces_job_head=True, acknowledges_updates=True, resumes_without_field=False, deletes_selecting_jobs=False
    ),
    (0, 0): _ReleaseTraits(
        replaces_job_head=True, acknowledges_updates=False, resumes_without_field=True, deletes_selecting_jobs=False
    ),
}
"""Each entry applies from its major and minor version up to the next newer entry, so 1.7 has the traits of (1, 6). The
newest entry has to come first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Behaviour:
    """What one installation of the operator does. A field is None if its value is not known.

    Attributes:
        namespaces: the namespaces that the operator watches. An empty set means all namespaces that are in the data.
        replaces_job_head: it replaces the lost head Pod of a RayJob's RayCluster that has been ready.
        acknowledges_updates: it writes a RayService's status after each change of the RayService's spec.
        resumes_without_field: it resumes a RayCluster whose spec.suspend is removed, instead of being set to false.
        deletes_selecting_jobs: it applies the deletion rules to a finished RayJob that has spec.clusterSelector.
        deletes_surplus: it deletes surplus worker Pods of its own choice, even if the RayCluster has an autoscaler.
        deletes_finished_jobs: with shutdownAfterJobFinishes, it deletes the RayJob itself, and not only its RayCluster.
        cleans_up_redis: it empties Redis when a RayCluster with GCS fault tolerance is deleted.
        has_submitter_deadline: it fails a RayJob at which it looks too late after the end of the job's submitter.
        keeps_polling_after_errors: it does not back off from a RayJob whose dashboard fails.
    """

    namespaces: frozenset[str] | None = frozenset()
    replaces_job_head: bool | None = None
    acknowledges_updates: bool | None = None
    resumes_without_field: bool | None = None
    deletes_selecting_jobs: bool | None = None
    deletes_surplus: bool | None = None
    deletes_finished_jobs: bool | None = None
    cleans_up_redis: bool | None = None
    has_submitter_deadline: bool | None = None
    keeps_polling_after_errors: bool | None = None

    @classmethod
    def from_setup(cls, setup: Setup) -> "Behaviour":
        """Return the behaviour of an operator with this release, command line and environment.

        A field is None if the release, or the environment variable that decides the field, is not known.
        """
        version = setup.version if is_plausible_tag(setup.version) else None
        traits = _find_release_traits(version or "")
        switches = setup.switches or {}
        return cls(
            namespaces=_find_namespaces(setup),
            replaces_job_head=traits.replaces_job_head,
            acknowledges_updates=traits.acknowledges_updates,
            resumes_without_field=traits.resumes_without_field,
            deletes_selecting_jobs=traits.deletes_selecting_jobs,
            deletes_surplus=switches.get(_RANDOM_DELETE),
            deletes_finished_jobs=switches.get(_JOB_DELETE),
            cleans_up_redis=switches.get(_REDIS_CLEANUP),
            has_submitter_deadline=SUBMITTER_DEADLINE.applies_to(version),
            keeps_polling_after_errors=keeps_polling_after_errors(version),
        )


def _find_release_traits(version: str) -> _ReleaseTraits:
    """Return the traits of a KubeRay version such as "1.7.0". If the text names no release, every trait is None."""
    release = parse_release(version)
    if release is not None:
        for first_release, traits in _TRAITS_FROM_RELEASE.items():
            if release[:2] >= first_release:
                return traits
    return _ReleaseTraits()


def _find_namespaces(setup: Setup) -> frozenset[str] | None:
    """Return the namespaces that the operator watches; an empty set for all in the data, and None if that is unknown.

    They are unknown if the operator has a configuration file that was not read, since KubeRay then ignores the flag
    --watch-namespace. They are also unknown if the value of that flag is a variable, or was anonymised. The set is
    empty if the flag is missing or empty. It is also empty if a configuration file was read, whatever that file and the
    flag say.
    """
    if setup.configuration is not None:
        # The configuration file was read, and the data was recorded only for the namespaces that the file names.
        return frozenset()
    flags = flag_values(without_program(setup.args))
    watched = flags.get("watch-namespace", "")
    if flags.get("config") or not _NAMESPACE_LIST.fullmatch(watched):
        return None
    return frozenset(namespace for namespace in watched.split(",") if namespace)
