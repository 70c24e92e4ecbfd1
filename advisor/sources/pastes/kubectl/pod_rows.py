"""Rows of Pods outside the usual table: in other columns, inside a sentence, or as the history of a watch."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from advisor.model.formatting import format_names
from advisor.model.reason import ObjectId, Statement, StatementSource
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl import tables
from advisor.sources.pastes.kubectl.parts import AGE, PastedObject, make_change
from advisor.sources.pastes.text import NAME, Command

FAILURES: Final = (
    *("OOMKilled", "ErrImagePull", "ErrImageNeverPull", "ImagePullBackOff", "InvalidImageName", "Evicted"),
    *("CreateContainerConfigError", "CreateContainerError", "RunContainerError", "StartError", "CrashLoopBackOff"),
)
"""Statuses that only a Pod can have; of several, the first says most."""
_STATUSES: Final[tuple[str, ...]] = (
    *FAILURES,
    *("Error", "SchedulingGated", "ContainerCreating", "PodInitializing", "Terminating", "Completed", "Succeeded"),
    *("Pending", "Running"),
)
_ANY_STATUS: Final = re.compile("|".join(_STATUSES))
_TABULAR: Final = re.compile(r"\S(?:  |\t)\s*\S|^\s*\S+ \S+$")
_READY: Final = re.compile(r"\d{1,3}/\d{1,3}|(?:true|false)(?:,(?:true|false))*")
_INSIDE: Final = re.compile(
    rf"(?<![\w./-])((?:pod/)?{NAME}\s+\d{{1,3}}/\d{{1,3}}\s+[A-Z][\w:/]+\s+\d{{1,9}}(?: \({AGE} ago\))?\s+{AGE})(?!\w)"
)
_FRACTION: Final = re.compile(r"\d/\d+\s")
_EXITS: Final = frozenset({"OOMKilled", "Init:OOMKilled", "Error", "Init:Error", "Evicted"})
_CUT_NAME_CHARACTERS: Final = 50
"""KubeRay cuts a RayCluster's name to this length in its Pods' names, which two RayClusters may then share."""


def split_sentence(line: str) -> list[str]:
    """Return the rows within a line, and the text around them; a line without other text stays whole."""
    if not _FRACTION.search(line):
        return [line]
    parts = _INSIDE.split(line)
    is_table = len(parts) <= 3 and tables.is_pod_row(line)
    return [line] if is_table else [part for part in parts if part.strip()]


def read_columns(line: str, header: str, command: Command) -> PastedObject | None:
    """Return the Pod of a row with a name and a status in any columns; None for other lines."""
    cells = line.split() if _ANY_STATUS.search(line) and _TABULAR.search(line) else []
    words = {word.removeprefix("Init:") for cell in cells for word in cell.split(",")}
    status = next((status for status in _STATUSES if status in words), None)
    if status is None or any(cell.endswith(":") for cell in cells):
        return None
    columns = dict(zip(header.split(), cells, strict=True)) if len(header.split()) == len(cells) else {}
    name = next(filter(names.is_pod, cells), "")
    if not name and (status in FAILURES or command.kind == "Pod"):
        name = columns.get("NAME", "")
    if not re.fullmatch(NAME, name):
        return None
    ready = next(filter(_READY.fullmatch, cells), "")
    flags = ready.split(",")
    counts = ready if "/" in ready else f"{flags.count('true') if ready else int(status == 'Running')}/{len(flags)}"
    restarts = max((int(count) for count in re.findall(r"\d{1,9}", columns.get("RESTARTS", ""))), default=0)
    age = next((cell for cell in reversed(cells) if re.fullmatch(AGE, cell)), "")
    status = status.replace("Succeeded", "Completed")
    row = tables.read_row(f"{columns.get('NAMESPACE', '')} {name} {counts} {status} {restarts} {age}", "", command)
    if row is None or ready or status != "Running":
        return row
    return row.with_fields(ready=None)


def list_extra_heads(table: Sequence[PastedObject]) -> Iterator[PastedObject]:
    """Yield the RayClusters of which one table shows several running heads; of a Pod, its last row counts."""
    heads: dict[tuple[str, str], list[str]] = {}
    for pod in {row.subject: row.change for row in table if row.change.kind == "Pod"}.values():
        cluster = names.get_head_cluster(pod.name)
        if cluster and len(cluster) < _CUT_NAME_CHARACTERS and pod.phase == "Running":
            heads.setdefault((pod.namespace, cluster), []).append(pod.name)
    for (namespace, name), pods in heads.items():
        if len(pods) > 1:
            message = f"{len(pods)} head Pods are listed: {format_names(pods, 3)}"
            statements = (Statement(source=StatementSource.STATUS, message=message),)
            change = make_change(ObjectId("RayCluster", namespace, name), statements=statements)
            yield PastedObject(change=change, has_status=False)


class PodHistory:
    """Gives each row of a Pod what its earlier rows showed, as `kubectl get pods --watch` prints them."""

    def __init__(self) -> None:
        self._exits: dict[tuple[str, str], PastedObject] = {}  # the last row that says why a container ended
        self._deleted: set[tuple[str, str]] = set()

    def add(self, row: PastedObject, line: str) -> PastedObject | None:
        """Return the Pod as of this row; None if the row adds nothing."""
        pod = row.change
        key, statement = (pod.namespace, pod.name), next(iter(pod.statements), None)
        if key in self._deleted:  # the deletion ends its containers, which then show Error
            return None
        if "Terminating" in line.split():
            self._deleted.add(key)
            return None if key in self._exits else row
        if pod.ready or pod.phase == "Succeeded":
            if statement is None:
                self._exits.pop(key, None)
        elif statement is not None and statement.reason in _EXITS:
            self._exits[key] = row
            return row
        earlier = self._exits.get(key)
        if earlier is None or statement is None or "OOMKilled" not in earlier.change.statements[0].reason:
            return row
        return row.with_fields(statements=(_add_kill(statement),))


def _add_kill(statement: Statement) -> Statement:
    message = "; ".join(filter(None, (statement.message, "an earlier row shows OOMKilled")))
    return msgspec.structs.replace(statement, source=StatementSource.CONTAINER, message=message)
