from advisor.diagnosis.candidates import EVEN, LIKELY
from advisor.diagnosis.findings.not_leader import describe_loss
from advisor.diagnosis.findings.operator_fails import READ_PREVIOUS_LOG
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    case,
    log,
    process,
    signals,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    INFO,
    WARNING,
    after_rollout,
    facts,
    lasting,
    rate,
    suspect,
    table,
    unknown_process,
    weigh,
)

CODE = FindingCode.NOT_LEADER


def _standby(seconds, leading_share):
    whole = signals(process(leader=leading_share))
    return case(NO_CONTROLLERS, process(leader=0.0), window=lasting(seconds), whole=whole)


@table(
    "episode, severity",
    handover=(_standby(60.0, 0.5), INFO),
    too_long=(_standby(61.0, 0.5), WARNING),
    seldom_leader=(_standby(60.0, 0.49), WARNING),
    rollout=(after_rollout(_standby(30.0, 0.0)), INFO),
    two_losses_in_two_hours=(case(log(lease_losses=2.0), window=lasting(7200.0)), WARNING),
    two_losses_in_more_time=(case(log(lease_losses=2.0), window=lasting(7201.0)), None),
    one_loss=(case(log(lease_losses=1.0)), WARNING),
    one_handover=(case(log(lease_losses=1.0, has_later_leader=True)), None),
    two_handovers=(case(log(lease_losses=2.0, has_later_leader=True)), WARNING),
)
def test_severity_separates_a_handover_from_a_problem(episode, severity):
    assert rate(CODE, episode) is severity


@table(
    "per_hour, logged, is_repeated, asks_for_log",
    once_an_hour=(1.0, None, False, True),
    more_often=(1.5, 0.0, True, True),
    logged_once=(None, 1.0, False, False),
    logged_twice=(None, 2.0, True, False),
    unknown=(None, None, False, True),
)
def test_loss_is_repeated_above_one_and_asks_for_a_missing_log(per_hour, logged, is_repeated, asks_for_log):
    finding = describe_loss(case(process(lease_errors_per_hour=per_hour), log(lease_losses=logged)))
    assert ("keeps" in finding.title) is is_repeated
    assert (READ_PREVIOUS_LOG in finding.next_steps) is asks_for_log


@table("kills, refuted", one=(1.0, True), none=(0.0, False))
def test_one_kill_for_memory_refutes_the_loss(kills, refuted):
    assert describe_loss(case(process(oom_kills=kills))).checks[0].refuted is refuted


@table(
    "figures, reconciles, weight",
    lease_errors=({"lease_errors_per_hour": 0.1}, None, LIKELY),
    no_lease_errors=({"lease_errors_per_hour": 0.0}, None, None),
    two_replicas=({"replicas": 2.0}, None, EVEN),
    one_replica=({"replicas": 1.0}, None, None),
    known_leader=({"replicas": 2.0, "leader": 1.0}, None, None),
    does_nothing=({"replicas": 2.0}, 0.0, LIKELY),
    one_reconcile=({"replicas": 2.0}, 1.0, None),
)
def test_weight_follows_lease_errors_and_replicas(figures, reconciles, weight):
    assert weigh(CODE, facts(unknown_controller(reconciles=reconciles), unknown_process(**figures))) == weight


def test_rare_lease_errors_are_not_suspect_if_the_wait_is_known():
    assert suspect(CODE, case(process(lease_errors_per_hour=0.1))) is None
