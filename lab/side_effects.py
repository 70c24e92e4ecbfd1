"""What a load does to others: the API server's refusals, and a bystander's Pods."""

import contextlib
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Final

import msgspec

from fakes.processes import LabError
from lab.cluster import Cluster
from lab.control_plane import ControlPlane

_POD: Final = {"metadata": {"name": "web"}, "spec": {"containers": [{"name": "web", "image": "web"}]}}


class SideEffects(msgspec.Struct, kw_only=True):
    """The side effects of one run; the proxy's injected faults are not among them."""

    webhook_timeouts: int = 0
    flow_rejections: int = 0  # the 429s of flow control
    bystander_refusals: int = 0
    bystander_seconds: list[float] = []  # the latency of each attempt


def create_trial_pod(cluster: Cluster) -> bool:
    """Create a Pod as a dry run, and return whether it was accepted."""
    try:
        cluster.post("/api/v1/namespaces/default/pods?dryRun=All", _POD)
    except LabError:
        return False
    return True


def sum_series(metrics: str, name: str, /, **labels: str) -> int:
    """Sum the series of a labelled metric that have these labels."""
    pairs = [f'{label}="{value}"' for label, value in labels.items()]
    lines = (line for line in metrics.splitlines() if line.startswith(f"{name}{{"))
    return round(sum(float(line.split()[-1]) for line in lines if all(pair in line for pair in pairs)))


@contextlib.contextmanager
def watch_side_effects(plane: ControlPlane, bystander_every_seconds: float | None) -> Iterator[SideEffects]:
    """Yield the side effects of the block, which are complete after it."""
    effects, before = SideEffects(), plane.cluster.read_metrics()
    with contextlib.ExitStack() as stack:
        if bystander_every_seconds is not None:
            client, stop = stack.enter_context(contextlib.closing(plane.connect_bystander())), threading.Event()
            pool = stack.enter_context(ThreadPoolExecutor(1))
            stack.callback(pool.submit(_run_bystander, client, bystander_every_seconds, stop, effects).result)
            stack.callback(stop.set)
        yield effects
    after = plane.cluster.read_metrics()

    def count(name: str, **labels: str) -> int:
        return sum_series(after, name, **labels) - sum_series(before, name, **labels)

    # A call to the lab's webhook fails only by its timeout.
    effects.webhook_timeouts = count("apiserver_admission_webhook_rejection_count", error_type="calling_webhook_error")
    effects.flow_rejections = count("apiserver_flowcontrol_rejected_requests_total")


def _run_bystander(client: Cluster, pause_seconds: float, stop: threading.Event, effects: SideEffects) -> None:
    while not stop.wait(pause_seconds):
        start = time.monotonic()
        effects.bystander_refusals += not create_trial_pod(client)
        effects.bystander_seconds.append(round(time.monotonic() - start, 3))
