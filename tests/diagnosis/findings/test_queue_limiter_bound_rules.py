from advisor.diagnosis.candidates import EVEN
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    controller,
    must_find,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    facts,
    of_other_operator,
    table,
    weigh,
)

CODE = FindingCode.QUEUE_LIMITER_BOUND


@table(
    "name, queue, weight",
    unknown_controller=("widget", "classic", EVEN),
    controller_of_kuberay=("raycluster", "classic", None),
    priority_queue=("widget", "priority", None),
)
def test_ten_reconciles_a_second_are_suspect_only_if_retries_may_cause_them(name, queue, weight):
    assert (
        weigh(CODE, facts(controller("rayjob"), unknown_controller(name, adds_per_second=10.0), queue=queue)) == weight
    )


def test_upgrade_names_a_release_only_for_kuberay():
    episode = case(controller(adds_per_second=10.0, errors_per_second=10.0), queue="classic")
    assert "1.7" in must_find(CODE, episode).next_steps[0]
    assert "1.7" not in must_find(CODE, of_other_operator(episode)).next_steps[0]
