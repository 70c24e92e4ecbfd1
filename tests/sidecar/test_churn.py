"""Objects that come and go leave nothing behind in a watcher; benchmarks/churn.py measures its memory."""

import pytest

from advisor.delay import recent_namespaces
from advisor.delay.reconcile_log import ReconcileLog
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.simulator.queueing.informer import Change, ChangeType
from tests.sidecar.observer_inputs import NOW, cluster, created, record


@pytest.mark.parametrize(("minutes", "depth"), [(30, 51), (75, 1)])
def test_queue_without_log_lines_drops_deleted_objects_after_an_hour_and_keeps_the_others(minutes, depth):
    correlator = EventCorrelator()
    correlator.change(NOW, created("stays"))
    for number in range(50):
        correlator.change(NOW + number, created(f"job-{number}"))
        correlator.change(NOW + number, Change(ChangeType.DELETE, cluster(f"job-{number}"), None))
    for minute in range(1, minutes):
        correlator.tick(NOW + 60.0 * minute)
    assert sum(correlator.controller("raycluster").depth().values()) == depth


def test_only_namespaces_in_use_are_remembered(monkeypatch):
    monkeypatch.setattr(recent_namespaces, "MAX_NAMESPACES", 5)
    log = ReconcileLog()
    for number in range(50):
        for namespace in ("team", f"ci-{number}"):
            log.add(record(number, identity=str(number), namespace=namespace))
    assert len(log.namespaces) == 5
    assert [name in log.namespaces for name in ("team", "ci-49", "ci-0")] == [True, True, False]
