"""The scraped replica is a standby."""

from advisor.diagnosis.candidates import EVEN, LIKELY, Candidate
from advisor.diagnosis.case import Case
from advisor.diagnosis.findings.operator_fails import READ_PREVIOUS_LOG
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS
from advisor.model.finding import Finding, FindingCode, Severity

_PAGE = Page(
    code=FindingCode.NOT_LEADER,
    title="The scraped replica is a standby",
    decisions=(
        Decision("The lease is lost repeatedly", "stabilise the operator"),
        Decision("The replica is a standby", "scrape the leader", concurrency="no number", limiter="no number"),
    ),
    meaning=(
        "Only the replica that holds the lease reconciles. A standby has no controller and queue series at all, so its "
        "metrics look perfectly quiet. A leader that loses its lease ends and restarts."
    ),
    condition=(
        "`leader_election_master_status` is 0 on every scraped instance and no controller has done any work; or the "
        "lease is lost again and again, or was lost and no process has acquired it since. An orderly stop, as in a "
        "rollout, is no loss."
    ),
    refuted_by="Reconciles counted by the scraped instance.",
    what_to_do="Analyse the leader: `kubectl get lease ray-operator-leader -o yaml` names it.",
    what_not_to_do="Do not add replicas for throughput: only the leader reconciles.",
    rests_on=(
        "Controllers start after the election, and a process that loses the lease ends "
        "(kubernetes-sigs/controller-runtime, `pkg/manager/internal.go`)."
    ),
    thresholds=("lease_errors_per_hour",),
)

_HOUR_SECONDS = 3600.0
LOST_LEASE = "the operator lost its lease and exited"


def _examine(case: Case) -> Finding | None:
    if case.is_standby:
        return _standby(case)
    min_per_hour = case.thresholds.lease_errors_per_hour
    if case.signals.process.lease_errors_per_hour.at_least(min_per_hour):
        return describe_loss(case)

    min_losses = max(1.0, min_per_hour * case.signals.window.seconds / _HOUR_SECONDS)
    # One loss after which another process took the lease is a handover that worked.
    is_superseded = case.whole.log.has_later_leader and not case.whole.log.lease_losses.at_least(2.0)
    if case.signals.log.lease_losses.at_least(min_losses) and not is_superseded:
        return describe_loss(case)
    return None


def _standby(case: Case) -> Finding:
    # In a rollout, the new process waits until the lease of the old one has expired.
    follows_leader = case.episode.is_rollout or case.whole.process.leader.at_least(0.5)
    is_handover = case.signals.window.seconds <= USUAL_HANDOVER_SECONDS and follows_leader
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO if is_handover else Severity.WARNING,
        summary="The scraped replica is not the leader and does no work, so its figures allow no advice.",
        shown=(
            evidence("share of the time as leader", case.signals.process.leader),
            evidence("API requests", case.signals.client.requests_per_second),
        ),
        checks=(check("Did this instance reconcile anything?", "no reconcile is counted"),),
        next_steps=("scrape every replica, or the one that holds the lease (kubectl get lease -A)",),
        refuses=True,
    )


def describe_loss(case: Case) -> Finding:
    """Return the finding for an operator that has exited because it could not renew its lease."""
    process = case.signals.process
    is_repeated = max(process.lease_errors_per_hour.or_else(0.0), case.signals.log.lease_losses.or_else(0.0)) > 1.0
    return finding(
        case,
        _PAGE,
        title="The operator keeps losing its lease" if is_repeated else "The operator has lost its lease",
        summary=(
            "The operator does not renew its lease in time and restarts: each time its counters begin again and every "
            "object enters the queue. Fix this before you tune anything."
        ),
        shown=(
            evidence("lease errors an hour", process.lease_errors_per_hour),
            evidence("lease losses in the log", case.signals.log.lease_losses),
            evidence("restarts", process.restarts),
            evidence("time of an API request, 0.99 quantile", case.signals.client.request_seconds_p99),
            evidence("out-of-memory kills", process.oom_kills),
        ),
        checks=(
            check(
                "Does memory kill it instead?",
                evidence("out-of-memory kills", process.oom_kills),
                refuted=process.oom_kills.at_least(1.0),
                cause=FindingCode.MEMORY_LIMITED,
            ),
        ),
        next_steps=(
            *(() if case.whole.log.lease_losses.at_least(1.0) else (READ_PREVIOUS_LOG,)),
            "look at API server latency and CPU throttling at the times of the restarts",
            "with one replica and the Deployment's strategy Recreate, leader election can be switched off",
        ),
        lost_seconds=case.lost_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    process = case.signals.process
    if process.lease_errors_per_hour.or_else(0.0) > 0.0 and not case.waiting_is_known:
        reason = "the operator has lost its lease, though seldom, and restarts each time"
        return Candidate(_PAGE.code, LIKELY, reason, ("process.oom_kills", "client.request_seconds_mean"))
    may_be_standby = process.replicas.at_least(2.0) and not process.leader.known and case.reconciles <= 0
    if not may_be_standby:
        return None
    weight, reason = EVEN, "only one of the replicas works"
    if any(controller.reconciles.value == 0.0 for controller in case.signals.controllers):
        weight, reason = LIKELY, "there are several replicas, and the observed one does nothing"
    return Candidate(_PAGE.code, weight, reason, ("process.leader",))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator lost its lease",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=10,
    keep_workers="the operator keeps restarting; fix that before you tune anything",
)
