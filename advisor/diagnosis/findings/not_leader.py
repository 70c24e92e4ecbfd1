"""Finds two problems of leader election: the observed replica is a standby, or the operator loses its lease.

Of an operator's replicas, only the leader reconciles. The leader is the replica that holds the lease. A standby's
metrics look perfectly quiet, and say nothing about the load. So if the observed replica led for less than half of the
time and reconciled nothing, the finding refuses any recommendation, and tells the user to scrape the leader.

A leader that cannot renew its lease in time exits and restarts. That is reported from
`thresholds.lease_errors_per_hour`. Suppose that this is one loss an hour, and that an episode has metrics and a log,
and lasts three hours: three losses then give a warning, and two do not. In an episode of half an hour, one loss is
enough, unless it is the only loss and a process has acquired the lease since. A facts file, or a log without metrics,
gives a rate of lease errors instead, and one an hour is then always enough.
"""

from advisor.diagnosis.candidates import EVEN, LIKELY, Candidate
from advisor.diagnosis.case import Case
from advisor.diagnosis.findings.operator_fails import READ_PREVIOUS_LOG
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.handover import USUAL_HANDOVER_SECONDS

_PAGE = Page(
    code=FindingCode.NOT_LEADER,
    title="The scraped replica is a standby",
    decisions=(
        Decision("The lease is lost repeatedly", "check its CPU limit and the API server"),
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
    what_to_do=(
        "For a standby, analyse the leader: `kubectl get lease ray-operator-leader -o yaml` names it. For a lost "
        "lease, look for CPU throttling and a slow or unreachable API server at that time, and fix that first."
    ),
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
    """Return the finding for a standby replica, or for an operator that loses its lease too often.

    Otherwise the result is None. A standby gets the finding for a standby, whatever its losses are. Next, a known rate
    of at least `thresholds.lease_errors_per_hour`, as from a facts file or a log without metrics, is always reported.

    Failing that, the log must show at least one loss in the episode, and the losses must reach that rate. But the only
    loss of the whole observation is not reported if a process has acquired the lease since, because the handover has
    then worked.
    """
    if case.is_standby:
        return _describe_standby(case)
    min_losses_per_hour = case.thresholds.lease_errors_per_hour
    if case.signals.process.lease_errors_per_hour.at_least(min_losses_per_hour):
        return describe_loss(case)

    min_losses = max(1.0, min_losses_per_hour * case.signals.window.seconds / _HOUR_SECONDS)
    has_logged_enough_losses = case.signals.log.lease_losses.at_least(min_losses)
    was_single_handover = case.whole.log.has_later_leader and not case.whole.log.lease_losses.at_least(2.0)
    if has_logged_enough_losses and not was_single_handover:
        return describe_loss(case)
    return None


def _describe_standby(case: Case) -> Finding:
    """Return the finding for a replica that is not the leader. It refuses any recommendation, and is usually a warning.

    After a rollout or a restart, the new process is a standby until the old process's lease has expired. So the finding
    is only information within `USUAL_HANDOVER_SECONDS` of a rollout. The same holds for an episode of at most that
    length in an observation that mostly shows a leader, since a replica that already runs takes over without a start.
    """
    is_mostly_leader = case.whole.process.leader.at_least(0.5)
    is_between_leaders = is_mostly_leader and case.signals.window.seconds <= USUAL_HANDOVER_SECONDS
    is_handover = is_between_leaders or case.is_near_rollout(USUAL_HANDOVER_SECONDS)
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
    """Return the warning for an operator that has exited because it could not renew its leader lease.

    The caller has already decided that this happened. The title says "keeps losing" if the log shows more than one
    loss, or if there is more than one lease error an hour. Unless a log already shows the loss, the first instruction
    asks for the log of the previous container.
    """
    process = case.signals.process
    logged_losses = case.signals.log.lease_losses
    is_repeated = process.lease_errors_per_hour.or_else(0.0) > 1.0 or logged_losses.or_else(0.0) > 1.0

    instructions = []
    if not case.whole.log.lease_losses.at_least(1.0):
        instructions.append(READ_PREVIOUS_LOG)
    instructions += [
        "look at API server latency and CPU throttling at the times of the restarts",
        "with one replica and the Deployment's strategy Recreate, leader election can be switched off",
    ]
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
            evidence("lease losses in the log", logged_losses),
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
        next_steps=tuple(instructions),
        lost_seconds=case.lost_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    """Return a problem of leader election as a possible cause in two situations, and otherwise None.

    In the first, the operator has lease errors, however few, and the queue wait is unknown. The weight is LIKELY.

    In the second, the observed replica may be a standby: there are several replicas, it is unknown whether this replica
    leads, and no reconcile is seen. The weight is LIKELY if a controller is known to have no reconciles, and EVEN if
    their number is merely unknown.
    """
    process = case.signals.process
    has_lease_errors = process.lease_errors_per_hour.or_else(0.0) > 0.0
    if has_lease_errors and not case.waiting_is_known:
        reason = "the operator has lost its lease, though seldom, and restarts each time"
        return Candidate(_PAGE.code, LIKELY, reason, ("process.oom_kills", "client.request_seconds_mean"))

    may_be_standby = process.replicas.at_least(2.0) and not process.leader.known and case.reconciles <= 0
    if not may_be_standby:
        return None
    is_known_to_do_nothing = any(controller.reconciles.value == 0.0 for controller in case.signals.controllers)
    if is_known_to_do_nothing:
        reason = "there are several replicas, and the observed one does nothing"
        return Candidate(_PAGE.code, LIKELY, reason, ("process.leader",))
    return Candidate(_PAGE.code, EVEN, "only one of the replicas works", ("process.leader",))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator lost its lease",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=10,
    keep_workers="the operator keeps restarting; fix that before you tune anything",
)
