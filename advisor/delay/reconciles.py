"""Groups the lines of the operator's log into reconciles; times are Unix seconds.

Each line has the id of its reconcile, and a key has one reconcile at a time. So a new id ends the one before, even if
that wrote no line about its end. At info level the last line comes before the final write, which makes a duration a
lower bound; the verbose start and end lines are exact.
"""

from dataclasses import dataclass

from advisor.knowledge.logs import is_control_flow_error
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.inputs.work import Key


@dataclass(slots=True, eq=False)
class LoggedReconcile:
    """What the lines so far show of one reconcile."""

    key: Key
    identity: str
    began: float
    previous_line: float  # the value of `last_line` before the latest record
    last_line: float
    is_exact: bool
    is_retry: bool
    is_new: bool = True  # the latest record was its first
    has_ended: bool = False  # by a line that says so
    seems_ended: bool = False  # by a line that is usually the last
    pods_created: int = 0
    requeue: LogRecord | None = None  # the line that says whether and when its key comes again
    error: LogRecord | None = None
    expectation: LogRecord | None = None  # the last line by which it waited for its cache

    @property
    def has_conflict(self) -> bool:
        """Whether it failed because it wrote an old version of an object."""
        return self.error is not None and self.error.subject is Subject.CONFLICT

    @property
    def has_control_flow_error(self) -> bool:
        """Whether KubeRay returned its error on purpose, to run again."""
        return self.error is not None and not self.has_conflict and is_control_flow_error(self.error.detail)


class ReconcileAssembler:
    """Keeps the latest reconcile of each key."""

    def __init__(self) -> None:
        self._latest: dict[tuple[str, str, str], LoggedReconcile] = {}

    def add(self, record: LogRecord) -> LoggedReconcile:
        """Add the next record about a key, and return its reconcile."""
        name, time = (record.controller, record.namespace, record.name), record.time
        reconcile = self._latest.get(name)
        if reconcile is None or reconcile.identity != record.reconcile_id:
            key = Key(*name) if reconcile is None else reconcile.key
            is_exact = record.exact and record.subject is Subject.START
            is_retry = reconcile is not None and reconcile.error is not None and not reconcile.has_control_flow_error
            reconcile = LoggedReconcile(key, record.reconcile_id, time, time, time, is_exact, is_retry)
            self._latest[key] = reconcile
        else:
            reconcile.is_new, reconcile.previous_line = False, reconcile.last_line
            if time > reconcile.previous_line:
                reconcile.last_line = time
        if record.subject is not Subject.LINE:
            _note(reconcile, record)
        return reconcile

    def forget_before(self, time: float) -> None:
        """Drop the keys that have had no line since a time."""
        self._latest = {key: reconcile for key, reconcile in self._latest.items() if reconcile.last_line >= time}


def _note(reconcile: LoggedReconcile, record: LogRecord) -> None:
    reconcile.seems_ended = record.subject is Subject.LAST_LINE
    match record.subject:
        case Subject.LAST_LINE:
            reconcile.requeue = record
        case Subject.POD_CREATED:
            reconcile.pods_created += 1
        case Subject.END:
            reconcile.requeue = record
            reconcile.has_ended |= record.exact or not reconcile.is_exact
        case Subject.ERROR | Subject.CONFLICT:
            reconcile.error, reconcile.has_ended = reconcile.error or record, True
        case Subject.EXPECTATION:
            reconcile.expectation = record
