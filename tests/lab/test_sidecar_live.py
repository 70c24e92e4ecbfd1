"""The sidecar beside a real operator; skipped if the lab is not built."""

import os

import pytest

from lab.binaries import KUBERAY_RELEASES, toolbox
from lab.laboratory import laboratory
from lab.sidecar_run import run_sidecar
from lab.sidecar_size import measure_size

_NEEDED = ("etcd", "kube-apiserver", "kube-scheduler", "kube-controller-manager", "kwok", "faultproxy")
_MISSING = [name for name in (*_NEEDED, f"operator-{KUBERAY_RELEASES[-1]}") if name not in toolbox().places]
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(400),
]


def test_shadow_queue_matches_the_operators_metrics() -> None:
    with laboratory(toolbox(), print) as lab:
        phases = run_sidecar(lab, print)
    for phase in phases:
        own, mine = phase.reconciles
        assert mine == pytest.approx(own, rel=0.05), phase
        for priority, error in phase.depth_error_mean.items():
            assert error <= max(1.0, 0.1 * phase.depth_peak.get(priority, 0.0)), phase
    own_wait, wait = phases[0].wait_mean_seconds
    assert wait == pytest.approx(own_wait, rel=0.1), phases[0]
    own_wait, wait = phases[1].wait_mean_seconds
    # After a restart, all keys are enqueued when the log reports that sources start: tens of milliseconds early.
    assert wait == pytest.approx(own_wait, rel=0.1, abs=0.15), phases[1]


@pytest.mark.skipif(os.environ.get("ADVISOR_LAB_SIZE") != "1", reason="takes many minutes; ADVISOR_LAB_SIZE=1 runs it")
@pytest.mark.timeout(3600)
def test_ten_thousand_pods_fit_the_memory_limit() -> None:
    """`pytest -s` also shows the CPU use."""
    with laboratory(toolbox(), print) as lab:
        assert measure_size(lab) <= 120.0
