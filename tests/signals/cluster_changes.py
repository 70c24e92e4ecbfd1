"""Changes of a RayCluster's Pods while they start, and the diagnosis of those changes."""

from advisor.diagnosis.engine import diagnose
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.model.signal import Window
from advisor.model.start import PodStart
from advisor.signals.demand import DemandSeries
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.samples.instances import Instances
from tests.diagnosis.builders import case, controller
from tests.signals.builders import store, timeline

WINDOW = Window(1000.0, 1200.0)


def pod(t, event="MODIFIED", name="head", *, of="a", says=(), phase=None, created=1001.0, **times):
    """Build a change of a Pod of the RayCluster `of` at time `t`."""
    start = PodStart(created=created, is_head=name == "head", **times)
    return ObjectChange(
        t=t,
        event=event,
        kind="Pod",
        namespace="team",
        name=f"{of}-{name}",
        cluster=of,
        node_type="head" if start.is_head else "worker",
        phase=phase or ("Running" if start.started else "Pending"),
        ready=start.ready is not None,
        pod_start=start,
        statements=says,
    )


def make_demand(changes, reconciles=(), window=WINDOW):
    log = LogDigest()
    for time in reconciles:
        key = {"controller": "raycluster", "namespace": "team", "name": "a", "reconcile_id": str(time)}
        log.add(LogRecord(time=time, subject=Subject.LINE, **key))
    samples = store()
    return DemandSeries(samples, timeline(*changes), Instances(samples), log).signals(window)


def diagnose_changes(changes, window=WINDOW, **figures):
    """Diagnose an almost idle operator that has seen these object changes."""
    operator = controller(busy_workers_mean=0.01, **figures)
    return diagnose(case(operator, make_demand(changes, window=window), window=window))
