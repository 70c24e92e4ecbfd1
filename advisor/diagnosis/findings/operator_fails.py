"""The operator does not run, or cannot work."""

from itertools import pairwise

from advisor.diagnosis.candidates import LIKELY, REMOTE, Candidate
from advisor.diagnosis.case import MANY_RESTARTS, Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Finding, FindingCode
from advisor.model.formatting import format_age
from advisor.reasons.ranking import rate_blocked

_PAGE = Page(
    code=FindingCode.OPERATOR_FAILS,
    title="The operator does not run, or cannot work",
    decisions=(Decision("The operator crashes, or lacks a right or a CRD", "follow its reason"),),
    meaning=(
        "Its Pod does not start, its container exits again and again, or it cannot read what it has to watch. "
        "Meanwhile no Ray object is created, scaled or deleted, although the metrics may look idle and healthy."
    ),
    condition=(
        "The status of the operator's Pod or its log states a reason that lasts to the end of the data. A kill for "
        "memory is `memory-limited`. Without a stated reason, three restarts within an hour show it, until the process "
        "has run twice as long as between them; a new Pod or changed settings are a rollout. It was down if it was not "
        "scraped for most of an incident, or for over 30 s in which RayClusters got no Pod and after which it resumed."
    ),
    refuted_by="A container that has run for two minutes since its last exit, without the error in its log.",
    what_to_do="Follow the reason in the report: it quotes the message and names the next step.",
    what_not_to_do="Do not tune settings: figures of a process that keeps restarting say nothing about its load.",
    rests_on=(
        "Controllers start only when their caches are filled, and the process ends if that takes two minutes "
        "(kubernetes-sigs/controller-runtime, `pkg/internal/controller/controller.go`)."
    ),
)

_BELOW_MEMORY = 0.45
"""A weight just below that of `memory-limited`. Assumed: under load, memory is the commoner reason for restarts."""
_HOUR_SECONDS = 3600.0
READ_PREVIOUS_LOG = "read why its last container ended: kubectl logs --previous POD, and give that log to analyze"


def _examine(case: Case) -> Finding | None:
    return _describe_outage(case) if case.episode.is_outage else _find_restarts(case)


def _find_restarts(case: Case) -> Finding | None:
    """Find restarts that go on at the end of the data, and that neither memory nor the lease explains."""
    end = case.whole.window.end
    times = [time for time in case.whole.restart_times if time > end - _HOUR_SECONDS]
    if (
        len(times) < MANY_RESTARTS
        or case.whole.process.oom_kills.at_least(1.0)
        or case.whole.log.lease_losses.at_least(2.0)
    ):
        return None
    has_settled = end - times[-1] > 2.0 * max(after - before for before, after in pairwise(times))
    if has_settled or case.signals.window.end <= times[0]:
        return None
    return finding(
        case,
        _PAGE,
        title="The operator keeps restarting",
        summary=(
            f"It restarted {len(times)} times in {format_age(end - times[0])}, and no change of settings was seen. "
            "Each time, requests wait until it leads again."
        ),
        shown=(evidence("time since its last start", case.whole.process.uptime_seconds),),
        next_steps=(READ_PREVIOUS_LOG,),
        since=times[0],
    )


def _describe_outage(case: Case) -> Finding:
    demand, seconds = case.signals.demand, case.signals.window.seconds
    sees_pods = demand.pods_created.known
    no_pods = " and created none of the missing Pods" if sees_pods else ""
    return finding(
        case,
        _PAGE,
        title="The operator was down",
        severity=rate_blocked(demand.unready_clusters_peak.or_else(0.0), seconds),
        summary=f"For {format_age(seconds)} it answered no scrape{no_pods}.",
        shown=(
            evidence("RayClusters that waited, peak", demand.unready_clusters_peak),
            evidence("restarts", case.signals.process.restarts),
        ),
        checks=(check("Did only the scrapes fail?", "no Pod was created either"),) if sees_pods else (),
        next_steps=(
            "find out why it was stopped: read the Events of its Deployment, and kubectl logs --previous of its Pod",
        ),
        lost_seconds=case.lost_seconds,
    )


def describe_silence(case: Case, seconds: float) -> Finding:
    """Return the finding for failed scrapes at the begin or end of the data, where they make no episode."""
    return finding(
        case,
        _PAGE,
        title="The operator does not answer",
        summary=f"For {format_age(seconds)} it answered no scrape.",
        shown=(),
        next_steps=("check that it has a running Pod, and read the Events of its Deployment", READ_PREVIOUS_LOG),
    )


def _suspect(case: Case) -> Candidate | None:
    """Likely after restarts that neither memory, the lease nor a load explains."""
    process = case.signals.process
    restarts = process.restarts.or_else(0.0)
    is_explained = process.oom_kills.at_least(1.0) or process.lease_errors_per_hour.or_else(0.0) > 0.0
    if not restarts or is_explained:
        return None
    weight = _BELOW_MEMORY if case.may_be_loaded else LIKELY
    is_seldom = restarts <= 1.0 or (case.scrapes is not None and not case.keeps_restarting)
    is_seen_working = case.shows_delay or case.waiting_is_short
    if is_seldom and is_seen_working:
        weight = REMOTE  # a rollout, or one incident that is over
    how_often = "once" if restarts <= 1.0 else f"{restarts:.0f} times"
    reason = f"the operator restarted {how_often}, for an unknown reason"
    figures = ("process.oom_kills", "process.lease_errors_per_hour")
    return Candidate(_PAGE.code, weight, reason, figures)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator was down",
    keep_workers="the operator does not work at all, however many workers it has",
    has_unrelated_waits=True,
    charted=("reconciles_per_second",),
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=15,
)
