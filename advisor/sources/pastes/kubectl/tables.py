"""Rows of `kubectl get`, with or without their header.

Empty cells and lost alignment are common, so a row is read by the form of its cells. The columns are those of
kubernetes/kubernetes, pkg/printers/internalversion/printers.go, and of each CustomResourceDefinition.
"""

import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from advisor.knowledge.deadlines import DEADLINES, FAILED_STATES
from advisor.model.reason import (
    WORKLOAD_ADMITTED,
    WORKLOAD_FINISHED,
    WORKLOAD_KIND,
    ObjectId,
    Statement,
    StatementSource,
)
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.parts import AGE, PastedObject, make_change, parse_age
from advisor.sources.pastes.text import NAME, Command, parse_kind
from advisor.sources.text.log_time import STAMP

_HEADER: Final = re.compile(
    r"\s*(?:(?:NAMESPACE\s+)?(?:NAME|POD)\s+[A-Z][A-Z()/_ \t-]+|(?:[A-Z_-]+\s\s+)+NAME(?:\s+[A-Z_-]+)*)"
)
_KIND_BY_COLUMN: Final = (
    ("DEPLOYMENT STATUS", "RayJob"),
    ("DESIRED WORKERS", "RayCluster"),
    ("SERVICE STATUS", "RayService"),
    ("ADMITTED", WORKLOAD_KIND),
    ("MINMEMBER", "PodGroup"),
)
_POD: Final = re.compile(
    rf"\s*(?:(?P<namespace>{NAME})\s+)?(?:pod/)?(?P<name>{NAME})\s+(?:●\s+)?(?P<ready>\d{{1,3}})/(?P<all>\d{{1,3}})\s+"
    rf"(?P<status>[A-Z][\w:/]+)(?:\s+(?P<restarts>\d{{1,9}})\b(?: \((?P<ago>{AGE}) ago\))?)?(?:\s+(?P<age>{AGE}))?"
    r"(?:\s+\S+\s+(?P<node>\S+))?(?!\S)"
)
_NAMED: Final = re.compile(rf"(?:(?P<kind>[a-z.0-9-]+)/)?(?P<name>{NAME})")
_JOB_STATE: Final = re.compile(
    r"Initializing|Running|Complete|Suspend(?:ed|ing)|Retrying|Waiting|(?:Validation)?Failed\w*|WaitFor\w+"
)
_FAILED_STEP: Final = re.compile(r"ValidationFailed|Failed\w+|WaitFor\w+")
_JOB_STATUSES: Final = frozenset({"PENDING", "RUNNING", "STOPPED", "SUCCEEDED", "FAILED"})
_PASSED_DEADLINE: Final = re.compile(
    rf"\s*(?P<namespace>{NAME})\s+(?P<name>{NAME})\s\s+(?:(?:{STAMP}|<none>)\s+)?"
    rf"(?P<message>(?:{'|'.join(deadline.message_start for deadline in DEADLINES)}).*)"
)
"""A row of the command with which reports and the manual list the RayJobs that have failed at a deadline."""
_CLUSTER_STATES: Final = frozenset({"ready", "suspended", "failed", "unhealthy"})
_STARTING: Final = re.compile(r"Pending|ContainerCreating|PodInitializing|Init:\d+/\d+")
_EXITED: Final = re.compile(r"Error|OOMKilled|CrashLoopBackOff|StartError|ContainerCannotRun|(?:ExitCode|Signal):\d+")
_MANY_RESTARTS: Final = 5
_DAY_SECONDS: Final = 86400.0
_RECENT_SECONDS: Final = 600.0
"""The kubelet resets a container's crash back-off after this time."""


class _Row(NamedTuple):
    """The cells after an object's name; ``columns`` has them by their header, if the row is aligned with one."""

    cells: list[str]
    created: float | None
    columns: dict[str, str]


def is_header(line: str) -> bool:
    """Whether a line is the header of a table."""
    return _HEADER.fullmatch(line) is not None


def is_pod_row(line: str) -> bool:
    """Whether a line is a row of Pods."""
    return _POD.match(line) is not None


def read_row(line: str, header: str, command: Command) -> PastedObject | None:
    """Return the object of a row; None if the line is not a row of a relevant kind."""
    pod = _POD.match(line)
    if pod is not None:
        change = make_change(ObjectId("Pod", pod["namespace"] or command.namespace, pod["name"]), **_read_pod(pod))
        status = pod["status"].removeprefix("Init:")
        return PastedObject(
            change=change,
            has_ages=True,
            is_listed=pod["name"] != command.name,
            is_scheduled=status not in ("Pending", "SchedulingGated"),
            has_started=status in ("Running", "Completed") or _EXITED.fullmatch(status) is not None,
        )
    if failed := _PASSED_DEADLINE.match(line):
        job, statement = ObjectId("RayJob", failed["namespace"], failed["name"]), _state("", failed["message"].strip())
        return PastedObject(change=make_change(job, state="Failed", statements=(statement,)))
    cells = line.split()
    if not cells or cells[0].endswith(":"):
        return None
    has_namespace = "NAMESPACE" in header or (not header and len(cells) > 1 and _is_name(cells[1]))
    namespace = cells.pop(0) if has_namespace and len(cells) > 1 else command.namespace
    named = _NAMED.fullmatch(cells[0]) if cells else None
    if named is None:
        return None
    kind = parse_kind(named["kind"] or "") or _find_kind(cells, header, command)
    age = next((cell for cell in reversed(cells[1:]) if re.fullmatch(AGE, cell)), None)
    if kind not in _READERS or (age is None and not (kind == "RayService" and header and len(cells) <= 3)):
        return None
    row = _Row(cells[1:], parse_age(age), _split_columns(line, header))
    change = make_change(ObjectId(kind, namespace, named["name"]), created_at=row.created, **_READERS[kind](row))
    return PastedObject(change=change, has_ages=True)


def _is_name(cell: str) -> bool:
    """Whether a row's second cell is a name, and no state, count, quantity or age."""
    return cell not in _CLUSTER_STATES and re.fullmatch(r"(?:\d[a-z0-9]*-|[a-z])[a-z0-9.-]*", cell) is not None


def _find_kind(cells: list[str], header: str, command: Command) -> str:
    if header:
        return next((kind for column, kind in _KIND_BY_COLUMN if column in " ".join(header.split())), "")
    has_job_state = any(map(_JOB_STATE.fullmatch, cells[1:3]))
    has_start_time = any(re.fullmatch(STAMP, cell) for cell in cells)
    if (has_job_state and has_start_time) or cells[1:-1] == ["ValidationFailed"]:
        return "RayJob"
    if _CLUSTER_STATES.intersection(cells[2:]) and cells[1].isdigit():
        return "RayCluster"
    if command.kind == "RayJob" and not has_job_state and _JOB_STATUSES.isdisjoint(cells):
        return ""  # other columns, or a sentence, in which a duration only looks like an age
    return command.kind if command.verb == "get" and len(cells) > 2 else ""


def _split_columns(line: str, header: str) -> dict[str, str]:
    columns = list(re.finditer(r"\S+(?: \S+)*", header))
    ends = [*(column.start() for column in columns[1:]), len(line)][: len(columns)]
    cells = {column[0]: line[column.start() : end] for column, end in zip(columns, ends, strict=True)}
    is_aligned = all(not cell.strip() or (cell[0] != " " and len(cell.split()) == 1) for cell in cells.values())
    return {column: cell.strip() for column, cell in cells.items()} if is_aligned else {}


def _state(reason: str, message: str = "", since: float | None = None) -> Statement:
    return Statement(source=StatementSource.STATUS, reason=reason, message=message, since=since)


def _read_pod(row: re.Match[str]) -> dict[str, Any]:
    status, created = row["status"], parse_age(row["age"])
    is_ready = status == "Running" and row["ready"] == row["all"]
    statement = _get_pod_statement(row, is_ready=is_ready)
    return {
        "phase": {"Completed": "Succeeded", "Running": "Running", "Evicted": "Failed"}.get(status),
        "ready": is_ready,
        "created_at": created,
        "statements": () if statement is None else (statement,),
    }


def _get_pod_statement(row: re.Match[str], *, is_ready: bool) -> Statement | None:
    """Return what the column STATUS says: a container's reason to wait or exit, or else the Pod's reason or phase."""
    status, restarts, restarted = row["status"], int(row["restarts"] or 0), parse_age(row["ago"])
    created = parse_age(row["age"])
    since = restarted if restarts else created
    counted = f"{restarts} restart{'' if restarts == 1 else 's'}" + (
        f", the last {row['ago']} ago" if row["ago"] else ""
    )
    if status in ("Completed", "Terminating"):
        return None
    if status == "Running":
        is_recent = not is_ready if restarted is None else restarted > -_RECENT_SECONDS
        # Without the time of the last restart, their mean interval stands for it.
        is_frequent = restarts >= _MANY_RESTARTS and (restarted or (created or 0.0) / restarts) > -_DAY_SECONDS
        if (restarts > is_ready and is_recent) or (is_frequent and names.is_operator(row["name"])):
            message = f"Running after {counted}"
            source, reason = StatementSource.CONTAINER, "Restarting" if is_recent else ""
            return Statement(source=source, reason=reason, message=message, at=restarted, count=restarts)
        return None if is_ready else _state("Running", f"{row['ready']} of {row['all']} containers ready", since)
    if _STARTING.fullmatch(status):
        return _state(status, "no node is assigned" if row["node"] == "<none>" else "", since)
    if re.search(r"Err|BackOff|Image|OOMKilled|Cannot|ExitCode|Signal", status) and "Admission" not in status:
        is_exit = _EXITED.fullmatch(status.removeprefix("Init:")) is not None
        return Statement(
            source=StatementSource.CONTAINER,
            reason=status,
            message=counted if restarts else "",
            since=None if is_exit else since,
            count=0 if status.startswith("Init:") else restarts,  # `kubectl logs` would choose another container
        )
    return _state(status, since=since if status == "SchedulingGated" else None)


def _read_job(row: _Row) -> dict[str, Any]:
    """A failure is no statement: a row lacks its reason, and KubeRay may have written the FAILED beside it."""
    state = next((cell for cell in row.cells if _JOB_STATE.fullmatch(cell)), None)
    status = next((cell for cell in row.cells if cell in _JOB_STATUSES), None)
    statements = []
    if state is None and status is None:
        statements.append(_state("NotReady", "the RayJob has no status", row.created))
    elif state is not None and status is None and _FAILED_STEP.fullmatch(state):
        statements.append(_state(state))
    elif status == "FAILED" and state not in (None, *FAILED_STATES):
        statements.append(_state(status))
    return {"state": state, "ready": status is not None, "statements": tuple(statements)}


def _read_cluster(row: _Row) -> dict[str, Any]:
    state = next((cell for cell in row.cells if cell in _CLUSTER_STATES), None)
    desired, available = (row.columns.get(f"{column} WORKERS", "") for column in ("DESIRED", "AVAILABLE"))
    counts = [int(cell) if cell.isdecimal() and len(cell) < 10 else None for cell in (desired, available)]
    statements = {"suspended": (_state("Suspended"),), "failed": (_state("failed"),)}.get(state or "", ())
    return {"state": state, "desired": counts[0], "ready_workers": counts[1], "statements": statements}


def _read_service(row: _Row) -> dict[str, Any]:
    state = next((cell for cell in row.cells if cell[0].isupper()), None)
    statements = () if state == "Running" else (_state("NotReady", state or "the RayService has no status"),)
    return {"state": state, "ready": state == "Running", "statements": statements}


def _read_workload(row: _Row) -> dict[str, Any]:
    # Without aligned columns, a single True is ADMITTED only if the queue and RESERVED IN stand before it.
    is_unreserved = "True" in row.cells[:2] and not row.columns
    if row.columns.get("FINISHED") == "True" or row.cells.count("True") > 1 or is_unreserved:
        return {"state": WORKLOAD_FINISHED}
    if "True" in row.cells or row.columns.get("ADMITTED BY"):
        return {"state": WORKLOAD_ADMITTED}
    message = f"not admitted from the queue {row.cells[0]}" if len(row.cells) > 1 else "not admitted"
    waits = Statement(source=StatementSource.CONDITION, about="Admitted", message=message, since=row.created)
    return {"statements": (waits,)}


def _read_pod_group(row: _Row) -> dict[str, Any]:
    waits = row.cells[0] in ("Pending", "Inqueue")
    return {"statements": (_state("PodGroup", row.cells[0], row.created),) if waits else ()}


_READERS: Final[dict[str, Callable[[_Row], dict[str, Any]]]] = {
    "RayJob": _read_job,
    "RayCluster": _read_cluster,
    "RayService": _read_service,
    WORKLOAD_KIND: _read_workload,
    "PodGroup": _read_pod_group,
}
