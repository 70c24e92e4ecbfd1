from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    must_find,
    priorities,
    saturated,
)
from tests.diagnosis.findings.asking import (
    table,
)

CODE = FindingCode.PRIORITY_STARVATION


@table(
    "passed_over",
    one_priority=saturated("rayjob", depth_by_priority=priorities(p0=10)),
    few_at_low_priority=saturated("rayjob", depth_by_priority=priorities(p0=10, m100=1.9)),
    few_at_high_priority=saturated("rayjob", depth_by_priority=priorities(p0=1.9, m100=10)),
    idle_workers=saturated("rayjob", utilisation=0.69, depth_by_priority=priorities(p0=10, m100=10)),
)
def test_later_controller_is_found_with_the_wait_of_its_low_priority(passed_over):
    starved = saturated(utilisation=0.7, depth_by_priority=priorities(p0=2, m100=6))
    finding = must_find(CODE, case(passed_over, starved))
    assert (finding.subject, finding.lost_seconds) == ("raycluster", 3 * 100)
