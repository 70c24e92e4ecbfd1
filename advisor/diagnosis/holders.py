"""The few objects that hold the workers which the others wait for, and what they do."""

from collections.abc import Sequence
from typing import Final

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes import MANY_WRITES, do_others_queue, is_scaling_up
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.model.finding import Finding
from advisor.model.formatting import format_kind
from advisor.model.signals import KeyLoad
from advisor.model.worker_time import WorkerTime

_MAX_HOLDERS: Final = 8
_HOLDER_FACTOR: Final = 4.0
"""Each object that holds up the others takes this many times as long as the next busiest one."""
_MAX_LISTED: Final = 3


def list_holders(diagnosis: Diagnosis, cause: Finding, time: WorkerTime | None) -> tuple[str, ...]:
    """Name the holders of an incident's controller, as "Kind namespace/name"."""
    if time is None or not rule_for(cause.code).is_about_waits:
        return ()
    holders = find_holders(diagnosis.case, time.controller)
    return tuple(f"{format_kind(key.controller)} {key.namespace}/{key.name}" for key in holders)


def find_holders(case: Case, controller_name: str) -> Sequence[KeyLoad]:
    """Return the few objects that take most of the time of the workers that others wait for, if there are such."""
    controller = case.signals.controller(controller_name)
    if controller is None or not do_others_queue(case, controller):
        return ()
    keys = [key for key in case.signals.keys if key.controller == controller_name]
    needed_seconds = case.thresholds.hot_key_share * controller.busy_worker_seconds.or_else(0.0)
    for count in range(1, min(_MAX_HOLDERS, len(keys)) + 1):
        holders, others = keys[:count], keys[count:]
        stand_out = not others or holders[-1].busy_seconds >= _HOLDER_FACTOR * others[0].busy_seconds
        if stand_out and sum(key.busy_seconds for key in holders) >= needed_seconds:
            # They may only be those that were served first: an object that has just waited has no line in the log.
            may_be_first = not others or (count > 1 and controller_name == "raycluster")
            return holders if not may_be_first or _are_large(holders, case) else ()
    return ()


def _are_large(holders: Sequence[KeyLoad], case: Case) -> bool:
    """Whether they create many Pods each, and are not just the first of a burst of such RayClusters."""
    if not all(map(is_scaling_up, holders)):
        return False
    lacking = case.signals.lacking_workers
    smallest = min(key.pods_created + _count_left(key, case) for key in holders)
    alike = {name for name, workers in lacking.items() if _HOLDER_FACTOR * workers.missing_count >= smallest}
    return smallest >= MANY_WRITES and len(alike.union(map(_get_name, holders))) <= _MAX_HOLDERS


def describe_work(holders: Sequence[KeyLoad], case: Case, *, is_over: bool) -> str:
    """Say what holders do and how much is left, as a sentence that follows their names; "" if that is not known."""
    if not holders or not all(map(is_scaling_up, holders)):
        return ""
    subject, ending = ("It", "s") if len(holders) == 1 else ("They", "")
    lacking = [case.signals.lacking_workers.get(_get_name(key)) for key in holders]
    counts = [(workers.missing_count, workers.wanted_count) for workers in lacking if workers is not None]
    if is_over or len(counts) < len(holders):
        verb = "created" if is_over else f"{'has' if ending else 'have'} created"
        return f"{subject} {verb} {sum(key.pods_created for key in holders):,} Pods, one after the other."
    if len(counts) > _MAX_LISTED:
        counts = [(sum(missing for missing, _ in counts), sum(wanted for _, wanted in counts))]
    *others, last = (f"{missing:,} of {wanted:,}" for missing, wanted in counts)
    return f"{subject} create{ending} Pods: {' and '.join(filter(None, (', '.join(others), last)))} are left."


def _count_left(key: KeyLoad, case: Case) -> int:
    workers = case.signals.lacking_workers.get(_get_name(key))
    return 0 if workers is None else workers.missing_count


def _get_name(key: KeyLoad) -> tuple[str, str]:
    return key.namespace, key.name
