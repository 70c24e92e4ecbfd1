from advisor.model.finding import FindingCode
from tests.diagnosis.builders import case, codes, controller, diagnosed, examine, saturated, signals

CODE = FindingCode.QUEUE_NOT_SERVED


def unserved(**given):
    idle = {"reconciles_per_second": 0.0, "busy_workers_mean": 0.0, "active_workers_peak": 0.0, "backlog_mean": 25.0}
    return controller("rayjob", **(idle | {"queue_wait_seconds_mean": None} | given))


def test_waiting_keys_without_any_reconcile_are_not_served():
    assert codes(diagnosed(controller(), unserved())) == [CODE]


def test_running_reconcile_rules_out_queue_not_served():
    assert examine(CODE, case(unserved(longest_running_seconds=30.0))) is None


def test_reconciles_in_another_episode_rule_out_queue_not_served():
    assert examine(CODE, case(unserved(), whole=signals(controller("rayjob")))) is None


def test_saturated_controller_is_found_beside_an_unserved_queue():
    diagnosis = diagnosed(saturated(), unserved(backlog_mean=500.0))
    assert (diagnosis.primary.code, diagnosis.primary.subject) == (FindingCode.WORKERS_SATURATED, "raycluster")
