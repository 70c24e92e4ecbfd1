"""Ray's own texts in a paste, and the objects that they are about."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from advisor.knowledge.deadlines import find_passed_deadline
from advisor.knowledge.ray_errors import OF_CLIENT
from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId, ReasonKind, Statement, StatementSource
from advisor.reasons.matching import match_statement
from advisor.sources.logs.ray.job_results import list_job_results
from advisor.sources.logs.ray.log_lines import parse_lines
from advisor.sources.logs.ray.pasted_logs import BLOCK_END, MAX_LINES, list_ray_statements
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.parts import make_change
from advisor.sources.pastes.objects import PastedState


class RayText(NamedTuple):
    """One statement of Ray; its subject has no name unless `kubectl logs` gave one."""

    subject: ObjectId
    statement: Statement


def _group_lines(
    lines: Sequence[tuple[str, ObjectId]], containers: Mapping[ObjectId, str]
) -> dict[ObjectId, list[str]]:
    """Return the lines with text of each Pod's log, and all others together."""
    parts: dict[ObjectId, list[str]] = {}
    for line, subject in lines:
        if line:
            parts.setdefault(subject if subject in containers else ObjectId("", "", ""), []).append(line)
    return parts


def count_unsearched_lines(lines: Sequence[tuple[str, ObjectId]], containers: Mapping[ObjectId, str]) -> int:
    """Return how many lines `list_ray_texts` leaves out, since it reads only the end of each log."""
    parts = _group_lines(lines, containers).values()
    return sum(line != BLOCK_END for part in parts for line in part[:-MAX_LINES])


def list_ray_texts(lines: Sequence[tuple[str, ObjectId]], containers: Mapping[ObjectId, str]) -> Iterator[RayText]:
    """Yield what Ray states in the lines of one file; ``containers`` has the Pods whose logs they may be."""
    for subject, part in _group_lines(lines, containers).items():
        if not names.is_operator(subject.name):
            for statement in list_ray_statements(part, containers.get(subject, ""), is_log=subject in containers):
                cluster = ObjectId("RayCluster", subject.namespace, names.get_head_cluster(subject.name) or "")
                yield RayText(cluster if statement.source is StatementSource.RAY else subject, statement)


def add_ray_texts(snapshot: PastedState, texts: Sequence[RayText]) -> None:
    """Add each text to its object; one without a name to the only RayCluster, or the only kind of Pod that fails."""
    changes = snapshot.changes
    for subject, statement in texts:
        is_error = statement.source is StatementSource.CONTAINER_LOG
        own = [
            index
            for index, change in enumerate(changes)
            if change.kind == (subject.kind or "Pod")
            and (
                change.name == subject.name or not (subject.name or (is_error and not _may_explain(change, statement)))
            )
        ]
        alike = {(changes[index].namespace, names.get_parent(changes[index].name) or index) for index in own}
        if len(alike if is_error else own) != 1:
            node_type = names.get_node_type(subject.name) if subject.kind == "Pod" else None
            changes.append(make_change(subject, snapshot.now, node_type=node_type))
            own = [-1]
        for index in own:
            added = replace(statement, since=None if statement.since is None else snapshot.now + statement.since)
            if is_error and (ended := _find_exit(changes[index], statement.about)) is not None:
                added = replace(ended, source=added.source, reason=RayReason.EXITED.value, message=added.message)
            changes[index] = replace(changes[index], statements=(*changes[index].statements, added))


def add_job_results(snapshot: PastedState, lines: Sequence[tuple[str, ObjectId]]) -> None:
    """Give each RayJob that has failed at a deadline the last pasted result of a job whose ID KubeRay made for it."""
    failed = {
        index: change
        for index, change in enumerate(snapshot.changes)
        if change.kind == "RayJob" and any(find_passed_deadline(stated.message) for stated in change.statements)
    }
    if not failed:
        return
    logged = list_job_results(parse_lines([line for line, _ in lines[-MAX_LINES:]]))
    results = {result.about.rpartition("-")[0]: result for result in logged}
    for index, job in failed.items():
        if job.name in results:
            result = replace(results[job.name], at=None)  # Ray's times have no zone
            snapshot.changes[index] = replace(job, statements=(*job.statements, result))


def _may_explain(pod: ObjectChange, error: Statement) -> bool:
    """Whether a Pod exits or fails its probes, and the error may be why."""
    matches = filter(None, map(match_statement, pod.statements))
    is_failing = _find_exit(pod) is not None or any(match.kind is ReasonKind.PROBE_FAILS for match in matches)
    return is_failing and not (pod.node_type and OF_CLIENT.search(error.message))


def _find_exit(pod: ObjectChange, container: str = "") -> Statement | None:
    """Return how a container of a Pod has ended, unless it was killed for its memory."""
    for stated in pod.statements:
        has_ended = stated.exit_code is not None or stated.reason in ("CrashLoopBackOff", "Error")
        is_named = not container or stated.about in ("", container)
        if stated.source is StatementSource.CONTAINER and has_ended and is_named and stated.exit_reason != "OOMKilled":
            return stated
    return None
