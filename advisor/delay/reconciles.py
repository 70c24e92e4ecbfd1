"""Groups the lines of the operator's log into reconciles.

Each line has the id of its reconcile, and a *key* (one object of one controller) has only one reconcile at a time. So
a line with a new id shows that the key's previous reconcile is over, even if that reconcile logged no end.

For example, the RayCluster "a" has lines with the id x at 10.0 s and 10.4 s, and a line with the id y at 12.0 s. That
makes one reconcile from 10.0 s to 10.4 s, and a second reconcile that begins at 12.0 s:

>>> assembler = ReconcileAssembler()
>>> for time, identity in [(10.0, "x"), (10.4, "x"), (12.0, "y")]:
...     reconcile = assembler.add(LogRecord(time=time, subject=Subject.LINE, name="a", reconcile_id=identity))
...     print(reconcile.identity, reconcile.began, reconcile.last_line)
x 10.0 10.0
x 10.0 10.4
y 12.0 12.0

At the log level "info", the last line comes before the reconcile's final write, so 0.4 s is only a lower bound of the
duration. A verbose log has lines for the exact start and end. All times are Unix seconds.
"""

from dataclasses import dataclass

from advisor.knowledge.logs import is_control_flow_error
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.inputs.work import Key


@dataclass(slots=True, eq=False)
class LoggedReconcile:
    """What the log lines so far show of one reconcile. Each further line of the reconcile updates this object.

    Attributes:
        key: the controller, namespace and name of the reconciled object.
        identity: the reconcile's id in the log.
        began: the time of the reconcile's first line.
        previous_line: the value that ``last_line`` had before the latest line was added.
        last_line: the time of the reconcile's latest line.
        is_exact: the reconcile began with the start line of a verbose log, so its begin is exact.
        is_retry: the key's previous reconcile failed with an error or a write conflict. An error that KubeRay returns
            on purpose does not count.
        is_new: the line that was added last is the reconcile's first line.
        has_ended: a line has said that the reconcile is over, or has reported its error or write conflict. If
            ``is_exact`` is True, the only line that says that it is over is the exact end line of the verbose log.
        seems_ended: the latest line that reported anything is one that KubeRay usually writes last.
        pods_created: the number of Pods that the reconcile has created so far.
        requeue: the latest line that says whether and when the key will be reconciled again.
        error: the first line that reported an error or a write conflict.
        expectation: the latest line which said that the reconcile waits for the operator's cache to catch up.
    """

    key: Key
    identity: str
    began: float
    previous_line: float
    last_line: float
    is_exact: bool
    is_retry: bool
    is_new: bool = True
    has_ended: bool = False
    seems_ended: bool = False
    pods_created: int = 0
    requeue: LogRecord | None = None
    error: LogRecord | None = None
    expectation: LogRecord | None = None

    @property
    def has_conflict(self) -> bool:
        """Whether the reconcile failed because it tried to write an outdated version of an object."""
        return self.error is not None and self.error.subject is Subject.CONFLICT

    @property
    def has_control_flow_error(self) -> bool:
        """Whether the reconcile's error is no real failure: KubeRay returned it on purpose, in order to run again."""
        return self.error is not None and not self.has_conflict and is_control_flow_error(self.error.detail)


class ReconcileAssembler:
    """Assigns each log line to its reconcile. Only the latest reconcile of each object is kept."""

    def __init__(self) -> None:
        self._latest: dict[tuple[str, str, str], LoggedReconcile] = {}

    def add(self, record: LogRecord) -> LoggedReconcile:
        """Add the next log line about an object, and return the reconcile that the line belongs to.

        If the line has the same reconcile id as the object's previous line, the same `LoggedReconcile` is updated and
        returned again. Otherwise the line begins a new reconcile.
        """
        key_fields = (record.controller, record.namespace, record.name)
        time = record.time
        previous = self._latest.get(key_fields)
        if previous is None or previous.identity != record.reconcile_id:
            key = Key(*key_fields) if previous is None else previous.key
            is_exact = record.exact and record.subject is Subject.START
            is_retry = previous is not None and previous.error is not None and not previous.has_control_flow_error
            reconcile = LoggedReconcile(key, record.reconcile_id, time, time, time, is_exact, is_retry)
            self._latest[key] = reconcile
        else:
            reconcile = previous
            reconcile.is_new = False
            reconcile.previous_line = reconcile.last_line
            if time > reconcile.last_line:
                reconcile.last_line = time
        if record.subject is not Subject.LINE:
            _note_reported_event(reconcile, record)
        return reconcile

    def forget_before(self, time: float) -> None:
        """Forget the objects whose latest log line is from before ``time``."""
        self._latest = {key: reconcile for key, reconcile in self._latest.items() if reconcile.last_line >= time}


def _note_reported_event(reconcile: LoggedReconcile, record: LogRecord) -> None:
    """Update a reconcile with a line that reports something, such as a created Pod, an error or the reconcile's end."""
    reconcile.seems_ended = record.subject is Subject.LAST_LINE
    match record.subject:
        case Subject.LAST_LINE:
            reconcile.requeue = record
        case Subject.POD_CREATED:
            reconcile.pods_created += 1
        case Subject.END:
            reconcile.requeue = record
            # A reconcile that had the exact start line of a verbose log will also get the exact end line.
            if record.exact or not reconcile.is_exact:
                reconcile.has_ended = True
        case Subject.ERROR | Subject.CONFLICT:
            if reconcile.error is None:
                reconcile.error = record
            reconcile.has_ended = True
        case Subject.EXPECTATION:
            reconcile.expectation = record
