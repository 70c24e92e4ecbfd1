from advisor.diagnosis.candidates import SLIGHT
from advisor.diagnosis.findings.contention import RULE
from advisor.model.finding import FindingCode
from advisor.model.inputs.policy import Policy
from tests.diagnosis.builders import (
    case,
    controller,
    external,
    must_find,
    points,
)
from tests.diagnosis.findings.asking import (
    table,
    weigh,
)

CODE = FindingCode.CONTENTION


def _slow(workers=2.0, seconds=10.0, **given):
    return controller(workers=workers, work_seconds_mean=seconds, **given)


@table(
    "episode, weight",
    at_limit=(case(_slow()), SLIGHT),
    quicker=(case(_slow(seconds=9.9)), None),
    one_worker=(case(_slow(workers=1.0)), None),
    unknown_workers=(case(_slow(workers=None)), None),
    measured=(case(_slow(scaling=points(w2=1.0))), None),
    external_calls=(case(_slow(), external(call_seconds_mean=1.0)), None),
)
def test_long_reconciles_of_several_workers_are_suspect(episode, weight):
    assert weigh(CODE, episode) == weight


def test_first_contended_controller_decides_the_number_of_workers():
    episode = case(
        controller(workers=8.0, scaling=points(w2=2.0, w8=1.0)),
        controller("rayjob", workers=8.0, scaling=points(w4=2.0, w8=1.0)),
    )
    assert must_find(CODE, episode).subject == "raycluster"
    assert RULE.lower_workers(episode, 8.0, Policy()).value == 2
