import pytest

from advisor.model.signal import Unit, Window
from advisor.report.report_wording import get_hint
from advisor.signals.samples.signal_factory import SignalFactory
from fakes.paths import ROOT
from tests.recorded_reports import report_on

LOG = "no operator log"
OBJECTS = "no object timeline in the input"


@pytest.mark.parametrize(
    ("reason", "part"),
    [
        (f"{LOG} in the input", "operator.log.gz"),
        (f"{LOG} with objects in this window", "operator.log.gz"),
        (OBJECTS, "objects.jsonl.gz"),
        ("no cpu limit in kube_pod_container_resource_limits or the given settings", "kube-state-metrics"),
        ("no sample in the window for: delta container_cpu_cfs_throttled_seconds_total", "cAdvisor"),
        ("no sample in the window for: delta rest_client_rate_limiter_duration_seconds_sum", "from 1.7 on"),
        ("no sample in the window for: mean of workqueue_depth", "port 8080"),
        ("the operator's arguments are not known, or do not set it", "--args"),
        (SignalFactory(Window(0.0, 1.0), "").missing(Unit.SECONDS).missing or "", "facts"),
    ],
)
def test_fixable_missing_reason_has_a_hint(reason: str, part: str) -> None:
    assert part in get_hint(reason)


@pytest.mark.parametrize("reason", ["none ended in the window", "nothing was counted in the window", "anything else"])
def test_absence_of_events_has_no_hint(reason: str) -> None:
    assert get_hint(reason) == ""


def test_recording_without_log_gives_the_hinted_reason() -> None:
    report = report_on(ROOT / "tests" / "data" / "recordings" / "standby-replica")
    assert f"{LOG} in the input" in {figure.reason for figure in report.missing}
