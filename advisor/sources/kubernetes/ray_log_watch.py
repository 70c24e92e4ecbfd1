"""Keeps reading a few of Ray's logs, for observations that last."""

import math
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ReadNote
from advisor.model.reason import Statement
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import LOG_RULE, describe_failure, is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError, Wait
from advisor.sources.kubernetes.kinds import PODS, ObservedObject, get_cluster_key
from advisor.sources.kubernetes.ray_logs import (
    MAX_ERROR_LOGS,
    choose_suspects,
    is_log_gone,
    list_suspects,
    read_autoscaler,
    read_error,
    read_submitter,
)

_ROUND_SECONDS: Final = 30.0
_REFRESH_SECONDS: Final = 300.0
"""How long the error of a container that restarts, or a refusal, is taken to stay the same."""
_MAX_SUSPECTS: Final = 40
"""As many as the rounds can read again in that time."""
_MAX_AUTOSCALERS: Final = 3
_SUBMIT_SECONDS: Final = 120.0
"""Until then a submitter may still be pulling its image, or uploading a working directory."""
_KEPT_REASONS: Final = (RayReason.UNFULFILLED, RayReason.REMOVAL, RayReason.ROUND_FAILED)


class _Reading(NamedTuple):
    at_monotonic: float
    error: str = ""
    statements: tuple[Statement, ...] = ()


_UNREAD: Final = _Reading(-math.inf)


class RayLogWatch:
    """Reads up to eight logs in each round of 30 s, and keeps only their quoted lines.

    Args:
        list_objects: returns the objects as they are now.
        on_change: called with the Unix time, and the kind and key of an object whose statements have changed.

    Attributes:
        note: why logs could not be read in the last round.
    """

    def __init__(
        self, list_objects: Callable[[], Iterable[ObservedObject]], on_change: Callable[[float, str, str], None]
    ) -> None:
        self._list_objects = list_objects
        self._on_change = on_change
        self._errors: dict[tuple[str, str], _Reading] = {}  # by Pod and container
        self._autoscalers: dict[str, _Reading] = {}  # by RayCluster
        self._submitters: dict[tuple[str, str | None], _Reading] = {}  # by RayJob and its state
        self._refused_at: dict[str, float] = {}  # by namespace
        self._now = 0.0
        self.has_read = False
        self.note: ReadNote | None = None

    def get_statements(self, observed: ObservedObject) -> tuple[Statement, ...]:
        """Return what the logs state about an object."""
        if observed.kind == "RayCluster":
            return self._autoscalers.get(observed.key, _UNREAD).statements
        if _is_unsubmitted(observed, self._now):
            return self._submitters.get((observed.key, observed.state), _UNREAD).statements
        if not self._errors or observed.kind != PODS.name:
            return ()
        suspects = list_suspects(observed, self._now)
        readings = ((suspect, self._errors.get((observed.key, suspect.state.about))) for suspect in suspects)
        return tuple(
            suspect.make_statement(reading.error) for suspect, reading in readings if reading and reading.error
        )

    def run(self, client: KubeClient, wait: Wait, on_note: Callable[[ReadNote], None] = lambda _note: None) -> None:
        """Read until ``wait`` returns True; ``on_note`` is called when logs cannot be read any more."""
        while True:
            had_note = self.note is not None
            self.read_round(client)
            if self.note is not None and not had_note:
                on_note(self.note)
            if wait(_ROUND_SECONDS):
                return

    def read_round(self, client: KubeClient) -> None:
        """Read the logs that were read longest ago, or never."""
        self._now = client.now()
        due = time.monotonic() - _REFRESH_SECONDS
        self.note = self.note if self._refused_at else None
        self._refused_at = {namespace: at for namespace, at in self._refused_at.items() if at > due}
        objects = [obj for obj in self._list_objects() if obj.namespace not in self._refused_at]
        self._read_errors(client, [obj for obj in objects if obj.kind == PODS.name], due)
        self._read_submitter(client, [obj for obj in objects if _is_unsubmitted(obj, self._now)], due)
        self._read_autoscalers(client, objects)
        self.has_read = True

    def _read_errors(self, client: KubeClient, pods: Sequence[ObservedObject], due: float) -> None:
        # A container that has just restarted makes its Pod ready for a moment.
        keys = {pod.key for pod in pods if pod.statements or not pod.ready}
        self._errors = {key: reading for key, reading in self._errors.items() if key[0] in keys}
        suspects = [suspect for pod in pods for suspect in list_suspects(pod, self._now)]
        chosen = {
            (suspect.pod.key, suspect.state.about): suspect for suspect in choose_suspects(suspects, _MAX_SUSPECTS)
        }
        stale = (key for key in chosen if key not in self._errors or self._errors[key].at_monotonic <= due)
        for key in sorted(stale, key=lambda key: key in self._errors)[:MAX_ERROR_LOGS]:
            suspect = chosen[key]
            try:
                error = "" if suspect.pod.namespace in self._refused_at else read_error(client, suspect)
            except KubeError as failure:
                error = ""
                self._note_failure(failure, suspect.pod)
            self._errors[key] = _Reading(time.monotonic(), error)
            if error:
                self._on_change(client.now(), PODS.name, key[0])

    def _read_submitter(self, client: KubeClient, jobs: Sequence[ObservedObject], due: float) -> None:
        """Read the submitter of one RayJob, since the Pods of Jobs are not watched; a failed one only once."""
        newest = sorted(jobs, key=lambda job: -(job.created or 0.0))[:_MAX_SUSPECTS]
        by_key = {(job.key, job.state): job for job in newest if job.namespace not in self._refused_at}
        self._submitters = known = {key: self._submitters.get(key, _UNREAD) for key in by_key}
        stale = (
            key for key, read in known.items() if read is _UNREAD or (key[1] == "Running" and read.at_monotonic <= due)
        )
        if (key := min(stale, key=lambda key: known[key].at_monotonic, default=None)) is None:
            return
        found = self._try_read(read_submitter, client, by_key[key])
        known[key] = _Reading(time.monotonic(), statements=found)
        if found:
            self._on_change(client.now(), "RayJob", key[0])

    def _read_autoscalers(self, client: KubeClient, objects: Sequence[ObservedObject]) -> None:
        scaled = {
            obj.key for obj in objects if obj.details and obj.details.scaling and obj.details.scaling.has_autoscaler
        }
        ready = (pod for pod in objects if pod.ready and pod.node_type == "head")
        heads = {key: pod for pod in ready if (key := get_cluster_key(pod) or "") in scaled}
        known, self._autoscalers = self._autoscalers, {key: self._autoscalers.get(key, _UNREAD) for key in heads}
        for key in (key for key, reading in known.items() if reading.statements and key not in heads):
            self._on_change(client.now(), "RayCluster", key)
        oldest = sorted(heads, key=lambda key: self._autoscalers[key].at_monotonic)
        # What was stated is checked again sooner, so that its end is seen.
        stating = [key for key in oldest if self._autoscalers[key].statements][: _MAX_AUTOSCALERS - 1]
        for key in list(dict.fromkeys((*stating, *oldest)))[:_MAX_AUTOSCALERS]:
            found = self._try_read(read_autoscaler, client, heads[key])
            statements = tuple(statement for statement in found if _is_kept(statement))
            before, self._autoscalers[key] = self._autoscalers[key], _Reading(time.monotonic(), statements=statements)
            if statements != before.statements:
                self._on_change(client.now(), "RayCluster", key)

    def _try_read(
        self, read: Callable[[KubeClient, ObservedObject], list[Statement]], client: KubeClient, subject: ObservedObject
    ) -> tuple[Statement, ...]:
        try:
            return () if subject.namespace in self._refused_at else tuple(read(client, subject))
        except KubeError as failure:
            self._note_failure(failure, subject)
            return ()

    def _note_failure(self, error: KubeError, pod: ObservedObject) -> None:
        if is_forbidden(error):
            self._refused_at[pod.namespace] = time.monotonic()
        if not is_log_gone(error):
            self.note = ReadNote(where="Ray's logs", message=describe_failure(error, LOG_RULE))


def _is_kept(statement: Statement) -> bool:
    """Whether an autoscaler's statement can be a reason; a queued worker is not the operator's turn yet."""
    is_requested = statement.reason == RayReason.NO_POD and "REQUESTED (" in statement.message
    return is_requested or statement.reason in _KEPT_REASONS


def _is_unsubmitted(job: ObservedObject, now: float) -> bool:
    """Whether a RayJob's submitter has failed, or has not brought its job to Ray for unusually long."""
    if job.kind != "RayJob" or job.details is None or job.details.submission_mode not in ("", "K8sJobMode"):
        return False
    since = job.details.written_at or job.created or now
    is_late = job.state == "Running" and not job.ready and now - since >= _SUBMIT_SECONDS
    return is_late or any(statement.reason == "SubmissionFailed" for statement in job.statements)
