"""Specs that are changed back and forth, so that the operator keeps undoing its own work."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import groupby
from typing import Final, NamedTuple

from advisor.delay.loops import Correction, LoopFinder, Repeat, Run
from advisor.delay.steps.owed import OperatorStep
from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.reason import ObjectId, Statement
from advisor.reasons.holds import get_owner_id
from advisor.reasons.sequences.drivers import NEW_CONFIGS, WRITERS, Driver, make_driver, spread_series

SCALE_DOWN_PREFIX: Final = "Deleted Pod "
"""Of KubeRay's Event for a lower ``replicas``. For the autoscaler's workersToDelete it writes "pod"."""
_RESIZED: Final = Correction(OperatorStep.DELETE_PODS, "scales it up and down", 3, 300.0)
_SUSPENDED: Final = Correction(OperatorStep.SUSPEND, "suspends and resumes it", 3, 300.0)
_FLAPPING: Final = replace(_RESIZED, min_rounds=6, max_pause_seconds=30.0)
"""Without two known writers, it has to be faster than autoscaling: Ray keeps an idle worker for a minute."""
_UPDATED: Final = Correction(OperatorStep.CREATE_CLUSTER, "replaces its RayCluster", 4, 900.0)
"""RayClusters that follow each other more slowly may be ordinary releases."""
_SUSPEND: Final = "spec.suspend"
_MAX_WRITES: Final = 6


class _Write(NamedTuple):
    value: int
    writer: str  # "" if it is not known


class UndoneWrites:
    """Follows the fields that decide which Pods exist: ``replicas`` of each group, and ``suspend``."""

    def __init__(self) -> None:
        self._finder = LoopFinder[Driver]()
        self._specs: dict[ObjectId, tuple[int | None, RayDetails]] = {}  # with their generation
        self._writes: dict[ObjectId, dict[str, list[_Write]]] = {}  # the latest of each field that has changed

    def add_change(self, change: ObjectChange) -> bool:
        """Add a change of a Ray object; return whether it has a new spec."""
        key, details = change.id, change.details or RayDetails()
        generation, before = self._specs.pop(key, (change.generation, details))
        if change.event == "DELETED":
            self._writes.pop(key, None)
            self._finder.end(key, change.t)
            return False
        self._specs[key] = change.generation, details
        self._follow_updates(change)
        if generation == change.generation:
            return False
        old = _read_fields(before)
        for name, value in _read_fields(details).items():
            if old.get(name, value) != value:
                writes = self._writes.setdefault(key, {}).setdefault(name, [_Write(old[name], "")])
                writes[:] = *writes[-_MAX_WRITES:], _Write(value, details.spec_written_by or details.written_by)
                self._add_write(change, name, writes, details)
        return True

    def _add_write(self, change: ObjectChange, name: str, writes: list[_Write], details: RayDetails) -> None:
        """Count a write that restores its writer's last value after another one has changed it."""
        *earlier, undone, write = writes
        key, repeat = change.id, Repeat(change.t, 1, abs(write.value - undone.value))
        has_rival = write.writer and undone.writer and write.writer != undone.writer
        own = next((known for known in reversed(earlier) if known.writer == write.writer), None)
        if has_rival and own == write:
            correction = _SUSPENDED if name == _SUSPEND else _RESIZED
            self._finder.add(key, correction, repeat, _make_driver(name, undone, write))
        is_autoscaled = details.scaling and any(group.to_delete for group in details.scaling.groups)
        if name != _SUSPEND and earlier and earlier[-1].value == write.value and not is_autoscaled:
            self._finder.add(key, _FLAPPING, repeat, _make_driver(name, undone, write))
        else:
            self._finder.note_progress(key, _FLAPPING)

    def _follow_updates(self, change: ObjectChange) -> None:
        """Count a RayService's new RayClusters, from a watch or from its Events; one that gets ready is progress."""
        owner = get_owner_id(change)
        if owner is not None and owner.kind == "RayService":
            if change.event == "ADDED":
                driver = make_driver(NEW_CONFIGS, f"the newest is RayCluster {change.name}", "rayClusterConfig")
                self._finder.add(owner, _UPDATED, Repeat(change.t, 1, 2), driver)
            elif (run := self._finder.get_run(owner, _UPDATED, change.t)) and change.state == "ready":
                if (change.created_at or change.t) + 2.0 >= run.since:
                    self._finder.note_progress(owner, _UPDATED)
        for stated in change.statements if change.event == "EXISTING" else ():
            for repeat in spread_series(stated, change.t) if stated.reason == RayReason.REPLACED else ():
                driver = make_driver(NEW_CONFIGS, stated.message, "rayClusterConfig")
                self._finder.add(change.id, _UPDATED, repeat, driver)

    def add_events(self, cluster: ObjectChange, events: Iterable[Statement]) -> None:
        """Add a RayCluster's past Events. They show scale-ups and scale-downs, but only its last writer is known."""
        steps = sorted(
            (event.since or cluster.t, event.reason)
            for event in events
            if event.reason == "CreatedWorkerPod" or event.message.startswith(SCALE_DOWN_PREFIX)
        )
        writer = cluster.details.spec_written_by if cluster.details else ""
        message = "replicas goes up and down in turn" + (writer and f"; the last writer was {writer}")
        for _, alike in groupby(steps, key=lambda step: step[1]):
            times = [time for time, _ in alike]
            repeat = Repeat(times[0], 1, len(times))
            self._finder.add(cluster.id, _FLAPPING, repeat, make_driver(WRITERS, message, "replicas"))

    def list_loops(self) -> Iterator[tuple[Run[Driver], Driver]]:
        """Yield each loop with its driver; first those with two known writers."""
        runs = sorted(self._finder.list_loops(), key=lambda run: run.correction is _FLAPPING)
        return ((run, run.evidence) for run in runs)

    def forget_before(self, time: float) -> None:
        """Drop the runs that no later write can continue."""
        self._finder.forget_before(time)


def _read_fields(details: RayDetails) -> dict[str, int]:
    groups = details.scaling.groups[1:] if details.scaling else ()
    # The autoscaler suspends an idle RayCluster through another field, and its user resumes it.
    fields = {_SUSPEND: int(details.is_suspended and not details.is_idle)}
    return fields | {f"replicas of worker group {group.name}": group.pods for group in groups}


def _make_driver(name: str, *writes: _Write) -> Driver:
    parts = (
        f"to {str(bool(value)).lower() if name == _SUSPEND else f'{value} Pods'}{writer and f' by {writer}'}"
        for value, writer in sorted(writes)
    )
    writers = ", ".join(sorted({write.writer for write in writes} - {""}))
    label = name.partition(" ")[0] + (writers and f": {writers}")
    return make_driver(WRITERS, f"{name} is set {' and '.join(parts)} in turn", label)
