"""Series of an operator, and of an API server whose webhook fails open for a while."""

from array import array

from advisor.model.inputs.source_data import Series, SeriesStore, Setup
from advisor.model.signal import Window
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.observations import Observations

LOAD = Window(300.0, 480.0)
SCRAPES = range(0, 901, 10)
READS = range(0, 901, 60)
WEBHOOK = "policy.example.com"


def count(metric, times, total, during=LOAD, /, **labels):
    """A counter that rises evenly by a total during some time."""
    shares = [min(1.0, max(0.0, (time - during.start) / during.seconds)) for time in times]
    return Series(metric, labels, array("d", times), array("d", (total * share for share in shares)))


def make_webhook(*, calls, seconds, failed, name=WEBHOOK, instance="a", reads=READS, during=LOAD):
    """The series of a webhook, whose counter of failures appears with its first event."""
    labels = {"name": name, "type": "validating", "instance": instance}
    family = "apiserver_admission_webhook_admission_duration_seconds"
    later_reads = [time for time in reads if time > during.start]
    return [
        count(f"{family}_sum", reads, calls * seconds, during, operation="CREATE", **labels),
        count(f"{family}_count", reads, calls, during, operation="CREATE", **labels),
        count("apiserver_admission_webhook_fail_open_count", later_reads, failed, during, **labels),
    ]


def make_operator(*, pods, seconds, get_workers=lambda _: 10, has_durations=True):
    """The series of an operator that creates Pods, each with an Event that takes no time."""
    controller, queue = {"controller": "raycluster"}, {"controller": "raycluster", "name": "raycluster"}
    workers = array("d", map(get_workers, SCRAPES))
    series = [
        Series("controller_runtime_max_concurrent_reconciles", controller, array("d", SCRAPES), workers),
        count("controller_runtime_reconcile_total", SCRAPES, pods, result="success", **controller),
        count("workqueue_work_duration_seconds_sum", SCRAPES, pods * seconds, **queue),
        count("workqueue_work_duration_seconds_count", SCRAPES, pods, **queue),
        count("rest_client_requests_total", SCRAPES, 2 * pods, method="POST", code="201"),
    ]
    if has_durations:
        series.append(count("rest_client_request_duration_seconds_sum", SCRAPES, pods * seconds, verb="POST"))
        series.append(count("rest_client_request_duration_seconds_count", SCRAPES, 2 * pods, verb="POST"))
    return series


def observe(series):
    return Observations(SeriesStore(series), LogDigest(), ObjectTimeline(), Setup())
