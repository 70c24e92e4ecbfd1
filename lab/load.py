"""What scenarios do to the cluster: one function for each kind of step."""

import random
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

from fakes.processes import LabError, wait_until
from lab.laboratory import Laboratory
from lab.ray_objects import ray_object
from lab.scenario import Create, Existing, Hold, Nudge, Part, Scale, Step, Write

_EXISTING_SECONDS: Final = 300.0
_SETTLE_SECONDS: Final = 8.0
_MAX_CLIENTS: Final = 64
_WORKERS_SELECTOR: Final = "ray.io/node-type=worker"
_FINALIZER: Final = "lab.example.com/hold"


def make_existing(lab: Laboratory, existing: Existing) -> None:
    """Create RayClusters; wait until they are ready and the operator settles."""
    _create(lab, Create(count=existing.clusters, workers=existing.workers, namespaces=existing.namespaces))
    wait_until("the existing clusters", lab.cluster.all_ready, _EXISTING_SECONDS, pause=1.0)
    time.sleep(_SETTLE_SECONDS)


def take_step(lab: Laboratory, step: Step) -> None:
    """Run one load step to completion.

    Raises:
        LabError: the API server or a component rejects the step.
    """
    kind, what = step.action()
    _ACTIONS[kind](lab, what)


def _submit(send: Callable[[int], None], count: int, pace: Create | Scale) -> None:
    if not pace.at_fixed_times:
        for number in range(count):
            send(number)
            time.sleep(pace.every_seconds)
        return
    start, answers = time.monotonic(), []
    with ThreadPoolExecutor(_MAX_CLIENTS) as pool:
        for number in range(count):
            time.sleep(max(0.0, start + number * pace.every_seconds - time.monotonic()))
            answers.append(pool.submit(send, number))
    for answer in answers:
        answer.result()


def _create(lab: Laboratory, create: Create) -> None:
    def send(number: int) -> None:
        namespace = create.namespaces[number % len(create.namespaces)]
        body = ray_object(create.kind, namespace, f"{create.prefix}-{number:03d}", create.workers)
        lab.cluster.create_ray(body)

    _submit(send, create.count, create)


def _wait_ready(lab: Laboratory, seconds: float) -> None:
    """Wait for all clusters; a timeout is a result, not an error."""
    try:
        wait_until("all clusters ready", lab.cluster.all_ready, seconds, pause=0.5)
    except LabError as error:
        lab.say(str(error))


def _scale(lab: Laboratory, scale: Scale) -> None:
    _submit(lambda number: lab.cluster.scale(scale.clusters[number], scale.workers), len(scale.clusters), scale)


def _names(lab: Laboratory) -> list[str]:
    return sorted(
        f"{cluster['metadata']['namespace']}/{cluster['metadata']['name']}" for cluster in lab.cluster.ray_clusters()
    )


def _nudge(lab: Laboratory, nudge: Nudge) -> None:
    names, end, number = _names(lab), time.monotonic() + nudge.seconds, 0
    if not names:
        raise LabError("there is no cluster to write to")
    while time.monotonic() < end:
        name = names[number % len(names)]
        groups = lab.cluster.get(lab.cluster.ray_path(name))["spec"]["workerGroupSpecs"]
        lab.cluster.scale(name, groups[0]["replicas"] + (number + 1) % 2)
        number += 1
        time.sleep(nudge.every_seconds)


def _write(lab: Laboratory, write: Write) -> None:
    names, end = write.clusters or tuple(_names(lab)), time.monotonic() + write.seconds
    problems: list[LabError] = []

    def writer(seed: int) -> None:
        choose, begin, number = random.Random(seed), time.monotonic(), 0
        while time.monotonic() < end:
            number += 1
            body = {"metadata": {write.field: {"example.com/heartbeat": str(number)}}}
            try:
                lab.cluster.patch(lab.cluster.ray_path(choose.choice(names)), body, may_fail=True)
            except LabError as error:
                problems.append(error)
                return
            time.sleep(max(0.0, begin + number / write.per_second - time.monotonic()))

    writers = [threading.Thread(target=writer, args=(number,), daemon=True) for number in range(write.writers)]
    for thread in writers:
        thread.start()
    for thread in () if write.in_background else writers:
        thread.join()
    if problems:
        raise problems[0]


def _hold(lab: Laboratory, hold: Hold) -> None:
    path = f"/api/v1/namespaces/{hold.namespace}/pods"
    finalizers = None if hold.release else [_FINALIZER]
    for pod in lab.cluster.items(path, labelSelector=_WORKERS_SELECTOR):
        body = {"metadata": {"finalizers": finalizers}}
        lab.cluster.patch(f"{path}/{pod['metadata']['name']}", body, may_fail=True)


def _part(lab: Laboratory, part: Part) -> None:
    lab.plane.processes.do(part.name, part.do)


_ACTIONS: Final[Mapping[str, Callable[[Laboratory, Any], None]]] = {
    "create": _create,
    "wait_ready_seconds": _wait_ready,
    "scale": _scale,
    "nudge": _nudge,
    "write": _write,
    "hold": _hold,
    "part": _part,
    "faults": lambda lab, faults: lab.plane.set_faults(faults),
    "sleep_seconds": lambda _, seconds: time.sleep(seconds),
}
