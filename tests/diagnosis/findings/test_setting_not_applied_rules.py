from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    controller,
    must_find,
)
from tests.diagnosis.findings.asking import (
    table,
)

CODE = FindingCode.SETTING_NOT_APPLIED


@table("configured, depth, seconds", fewer_configured=(2.0, 3.0, 300), more_configured=(8.0, None, 0))
def test_lost_time_is_the_wait_of_the_differing_controller(configured, depth, seconds):
    episode = case(controller(workers=4.0, configured_concurrency=configured, depth_mean=depth))
    assert must_find(CODE, episode).lost_seconds == seconds


def test_any_known_wait_outranks_an_unknown_wait():
    unknown = controller("rayjob", configured_concurrency=2.0, depth_mean=None)
    assert (
        must_find(CODE, case(unknown, controller(configured_concurrency=2.0, depth_mean=0.005))).subject == "raycluster"
    )
