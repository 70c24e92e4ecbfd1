"""Finds the reconciles of operators other than KubeRay, by the fields that controller-runtime adds to their lines.

Each line of a reconcile has ``controller``, ``name``, ``reconcileID`` and, unless the object is cluster-scoped,
``namespace`` (kubernetes-sigs/controller-runtime, pkg/builder/controller.go and pkg/internal/controller/controller.go).
An operator with a logger of its own lacks them. Its reconciles cannot be counted, but its repeated lines can.
"""

import re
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
from advisor.sources.pastes.streaks import Streaks
from advisor.sources.pastes.text import NAME
from advisor.sources.text.log_time import LogClock

_RECONCILE_ID = RECONCILE_ID_FIELD.encode()
_LOGGER = re.compile(r"controllers?[._](\w{1,63})")
"""How kubebuilder's and the Operator SDK's scaffolds name the logger of a controller."""
_PATH = re.compile(rf"(?:[a-z][a-z0-9-]+)?/(?!v\d\w*$){NAME}")
"""An object's namespace and name, but no API group and version."""
_NAME_FIELD = re.compile(r"(?:\w+[. ])?name", re.IGNORECASE)
_OF_LOGGER = frozenset({"ts", "time", "timestamp", "@timestamp", "T", "caller", "logger", RECONCILE_ID_FIELD})
"""Fields that say nothing about an object."""


class OtherReconciles:
    """Collects the reconciles of other operators; ``controllers`` has their controllers' names.

    Args:
        reference: Unix time near the log's, for lines without a year.
        streaks: gets the reconciles, and the other lines that name an object.
    """

    def __init__(self, reference: float, streaks: Streaks) -> None:
        self._streaks = streaks
        self.controllers: set[str] = set()
        self._digest = LogDigest()
        self._clock = LogClock()
        self._clock.seconds(datetime.fromtimestamp(reference, UTC).isoformat())

    def scan(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yield all lines; those of KubeRay's reconciles are not decoded."""
        for line in lines:
            if _RECONCILE_ID not in line or b"controllers.Ray" not in line:
                self._add_entry(read_fields(line))
            yield line

    def measure_load(self) -> LoggedLoad:
        """Return the load of the lines so far."""
        return measure_load(self._digest, self._digest.times(), has_every_reconcile=False)

    def _add_entry(self, fields: dict[str, Any]) -> None:
        controller, name = as_text(fields.get("controller")), as_text(fields.get("name"))
        if not (controller and name and RECONCILE_ID_FIELD in fields):
            self._add_own_fields(fields)
            return
        if controller in KUBERAY.recognised_by.controllers:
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
        self._streaks.add_record(record)

    def _add_own_fields(self, fields: dict[str, Any]) -> None:
        """Add a line that lacks some of the standard fields."""
        logger = _LOGGER.match(as_text(fields.get("logger")))
        if logger and logger[1].lower() not in KUBERAY.recognised_by.controllers:
            self.controllers.add(logger[1].lower())
        own = {field: value for field, value in fields.items() if field not in _OF_LOGGER}
        if (name := _find_object(own)) and (time := self._read_time(fields.get("ts"))):
            self._streaks.add_line(name, repr(own), time)

    def _read_time(self, stamp: object) -> float:
        """Return the Unix time of a line; 0 if it has none that can be read."""
        try:
            if isinstance(stamp, KlogTime):
                return self._clock.seconds_without_year(*stamp)
            return self._clock.seconds(stamp)
        except (ValueError, OverflowError):
            return 0.0


def _find_object(fields: dict[str, Any]) -> str:
    """Return the first object that a line names in its fields, or else in its message; "" without one."""
    for field, value in fields.items():
        if isinstance(value, dict) and (name := as_text(value.get("name"))):
            return f"{as_text(value.get('namespace'))}/{name}".lstrip("/")
        if isinstance(value, str) and (_PATH.fullmatch(value) or _NAME_FIELD.fullmatch(field)):
            return as_text(value).lstrip("/")
    words = (word.strip("\"',.:") for word in as_text(fields.get("msg")).split())
    return next((word for word in words if _PATH.fullmatch(word) and not word.startswith("/")), "")
