"""Finds the reconciles of operators other than KubeRay, by the fields that controller-runtime adds to their lines.

Each line of a reconcile has ``controller``, ``name``, ``reconcileID`` and, unless the object is cluster-scoped,
``namespace`` (kubernetes-sigs/controller-runtime, pkg/builder/controller.go and pkg/internal/controller/controller.go).
"""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from typing import Any

from advisor.knowledge.logs import RECONCILE_ID_FIELD
from advisor.knowledge.profiles import KUBERAY
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.signals.objects.log_signals import LogDigest
from advisor.sources.logs.logged_load import LoggedLoad, measure_load
from advisor.sources.logs.operator_log import as_text
from advisor.sources.pastes.log_lines import KlogTime, read_fields
from advisor.sources.text.log_time import LogClock

_RECONCILE_ID = RECONCILE_ID_FIELD.encode()


class OtherReconciles:
    """Collects the reconciles of other operators; ``controllers`` has their controllers' names.

    Args:
        reference: Unix time near the log's, for lines without a year.
    """

    def __init__(self, reference: float) -> None:
        self.controllers: set[str] = set()
        self._digest = LogDigest()
        self._clock = LogClock()
        self._clock.seconds(datetime.fromtimestamp(reference, UTC).isoformat())

    def scan(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yield all lines; only those that may have the fields are decoded."""
        for line in lines:
            if (b'"controller"' in line or b" controller=" in line) and _RECONCILE_ID in line:
                self._add_entry(read_fields(line))
            yield line

    def measure_load(self) -> LoggedLoad:
        """Return the load of the lines so far."""
        return measure_load(self._digest, self._digest.times(), has_every_reconcile=False)

    def _add_entry(self, fields: dict[str, Any]) -> None:
        controller, name = as_text(fields.get("controller")), as_text(fields.get("name"))
        if not controller or not name or controller in KUBERAY.recognised_by.controllers:
            return
        self.controllers.add(controller)
        time = self._read_time(fields.get("ts"))
        if not time:
            return
        record = LogRecord(
            time=time,
            subject=Subject.LINE,
            controller=controller,
            namespace=as_text(fields.get("namespace")),
            name=name,
            reconcile_id=as_text(fields.get(RECONCILE_ID_FIELD)),
        )
        self._digest.add(record)

    def _read_time(self, stamp: object) -> float:
        """Return the Unix time of a line; 0 if it has none that can be read."""
        try:
            if isinstance(stamp, KlogTime):
                return self._clock.seconds_without_year(*stamp)
            return self._clock.seconds(stamp)
        except (ValueError, OverflowError):
            return 0.0
