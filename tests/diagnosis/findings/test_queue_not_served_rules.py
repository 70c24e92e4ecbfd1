from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    must_find,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    list_values,
)

CODE = FindingCode.QUEUE_NOT_SERVED


def test_first_three_of_five_unserved_controllers_are_named():
    names = ("alpha", "beta", "gamma", "delta", "epsilon")
    controllers = [
        unknown_controller(name, depth_mean=place + 1, reconciles_per_second=0.0, busy_workers_mean=0.0)
        for place, name in enumerate(names)
    ]
    episode = case(*controllers)
    assert must_find(CODE, episode).subject == "alpha"
    assert list_values(CODE, episode) == [1, 2, 3]
