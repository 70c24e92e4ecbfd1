"""The few objects that hold the workers which the others wait for."""

from typing import Final

from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.model.finding import Finding, FindingCode
from advisor.model.formatting import format_kind
from advisor.model.worker_time import WorkerTime

_MAX_HOLDERS: Final = 8
_HOLDER_FACTOR: Final = 4.0
"""Each object that holds up the others takes this many times as long as the next busiest one."""


def list_holders(diagnosis: Diagnosis, cause: Finding, time: WorkerTime | None) -> tuple[str, ...]:
    """Return the few objects that take most of the time of the workers that the others wait for, if there are such."""
    signals = diagnosis.case.signals
    controller = None if time is None else signals.controller(time.controller)
    if controller is None or not rule_for(cause.code).is_about_waits:
        return ()
    keys = [key for key in signals.keys if key.controller == controller.controller]
    needed_seconds = diagnosis.case.thresholds.hot_key_share * controller.busy_worker_seconds.or_else(0.0)
    # Several RayClusters with long reconciles are only those of a burst that were served first.
    is_burst = controller.controller == "raycluster" and cause.code is not FindingCode.HOT_KEY
    for count in range(1, min(1 if is_burst else _MAX_HOLDERS, len(keys) - 1) + 1):
        stand_out = keys[count - 1].busy_seconds >= _HOLDER_FACTOR * keys[count].busy_seconds
        if stand_out and sum(key.busy_seconds for key in keys[:count]) >= needed_seconds:
            return tuple(f"{format_kind(key.controller)} {key.namespace}/{key.name}" for key in keys[:count])
    return ()
