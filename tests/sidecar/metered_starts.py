"""A request meter, and the object changes with which a RayCluster starts."""

from advisor.model.incident import Objective
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.sidecar.keys.request_meter import RequestMeter
from advisor.sources.kubernetes.kinds import KINDS


def make_meter() -> RequestMeter:
    meter = RequestMeter(Objective(), lambda: KINDS)
    meter.view(0.0)
    return meter


def cluster(time: float, event: str = "ADDED", name: str = "one", workers: int = 0, state: str = "") -> ObjectChange:
    details = RayDetails(workers=workers)
    return ObjectChange(t=time, event=event, kind="RayCluster", namespace="a", name=name, state=state, details=details)


def head(time: float, name: str = "one") -> ObjectChange:
    return ObjectChange(t=time, event="ADDED", kind="Pod", namespace="a", name=f"{name}-head", cluster=name)


def start_cluster(meter: RequestMeter, name: str, created: float, delay_seconds: float) -> None:
    """Add the whole start of a RayCluster whose head Pod takes 30 s."""
    meter.add_change(cluster(created, name=name))
    meter.add_change(head(created + delay_seconds, name))
    meter.add_change(cluster(created + delay_seconds + 30.0, "MODIFIED", name, state="ready"))
