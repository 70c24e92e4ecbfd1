"""Finds an operator that was down, or that keeps restarting.

This module handles the cases that figures show. If the operator's Pod or log states why it fails, `advisor.reasons`
finds that statement, and the report gives it the code of this finding too.

An episode in which the operator was down throughout always gets the finding. Restarts get it if there were at least
`MANY_RESTARTS` in the last hour of the data, and the operator has not settled since. Rollouts do not count, and neither
do restarts that a kill for memory or lost leases explain (`_find_ongoing_restarts`). Suppose that three restarts are
enough, that `_MIN_SETTLED_FACTOR` is 2, and that the operator restarted 20, 16 and 10 minutes ago. Its longest run
between these restarts was 6 minutes, so it has to run for more than 12 minutes to count as settled. It has run for only
10 minutes, so the finding is made. Three minutes later there is no finding.
"""

from collections.abc import Iterable
from itertools import pairwise

from msgspec.structs import replace

from advisor.diagnosis.candidates import LIKELY, REMOTE, Candidate
from advisor.diagnosis.case import MANY_RESTARTS, Case
from advisor.diagnosis.findings.cpu_limited import PROBE_TITLES
from advisor.diagnosis.rule import Decision, Page, Rule, Titles, check, evidence, finding
from advisor.model.finding import Finding, FindingCode
from advisor.model.formatting import format_age, format_instant
from advisor.model.instructions import AdvisedInstruction
from advisor.model.reason import Reason, ReasonKind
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
        "scraped for most of an incident, or for over 30 s in which RayClusters got no Pod and after which it resumed. "
        "Two kills within ten minutes are an incident, also between the kills."
    ),
    refuted_by="A container that has run for two minutes since its last exit, without the error in its log.",
    what_to_do="Follow the reason in the report: it quotes the message and names the next step.",
    what_not_to_do="Do not tune settings: figures of a process that keeps restarting say nothing about its load.",
    rests_on=(
        "Controllers start only when their caches are filled, and the process ends if that takes two minutes "
        "(kubernetes-sigs/controller-runtime, `pkg/internal/controller/controller.go`)."
    ),
)

_RESTARTING = Titles("The operator keeps restarting", "the operator kept restarting")
_WEIGHT_UNDER_LOAD = 0.45
"""The weight of unexplained restarts as a possible cause, if the operator may be under load (`Case.may_be_loaded`). It
is just below the weight `EVEN` that `memory-limited` gets for the same restarts. Assumed: under load, a kill for memory
is the commoner reason. The weight is `REMOTE` instead, even under load, if the operator is seen at work and restarted
only a few times (`_weigh_restarts`)."""
_MIN_SETTLED_FACTOR = 2.0
"""An operator has stopped restarting once it has run for more than this many times its longest run between restarts.
Only the restarts in the last hour of the data count."""
_HOUR_SECONDS = 3600.0
READ_PREVIOUS_LOG = "read why its last container ended: kubectl logs --previous POD, and give that log to analyze"


def _examine(case: Case) -> Finding | None:
    return _describe_outage(case) if case.episode.is_outage else _find_ongoing_restarts(case)


def _find_ongoing_restarts(case: Case) -> Finding | None:
    """Return a warning if the operator restarted `MANY_RESTARTS` times in the last hour of the data; otherwise None.

    Rollouts are not counted as restarts. The result is also None in these cases:

    - The whole observation has a kill for memory, or its log has at least two lost leases, which explain the restarts.
      Other findings report those causes.
    - The operator has settled: since its last restart, it has run over `_MIN_SETTLED_FACTOR` times as long as its
      longest run from one of these restarts to the next.
    - The episode that is being diagnosed had ended by the first of the restarts.
    """
    data_end = case.whole.window.end
    restart_times = [time for time in case.whole.restart_times if time > data_end - _HOUR_SECONDS]
    if len(restart_times) < MANY_RESTARTS:
        return None
    is_explained = case.whole.process.oom_kills.at_least(1.0) or case.whole.log.lease_losses.at_least(2.0)
    if is_explained:
        return None

    first_restart = restart_times[0]
    longest_run_seconds = max(later - earlier for earlier, later in pairwise(restart_times))
    present_run_seconds = data_end - restart_times[-1]
    has_settled = present_run_seconds > _MIN_SETTLED_FACTOR * longest_run_seconds
    is_episode_before_restarts = case.signals.window.end <= first_restart
    if has_settled or is_episode_before_restarts:
        return None
    return finding(
        case,
        _PAGE,
        title=_RESTARTING.present,
        summary=(
            f"It restarted {len(restart_times)} times in {format_age(data_end - first_restart)}, "
            "and no change of settings was seen. Each time, requests wait until it leads again."
        ),
        shown=(evidence("time since its last start", case.whole.process.uptime_seconds),),
        next_steps=(READ_PREVIOUS_LOG,),
        since=first_restart,
    )


def add_kills(found: Finding, reasons: Iterable[Reason]) -> Finding:
    """Return the finding on repeated restarts with their cause, if a kill for memory was stated since the first one."""
    if found.code is not _PAGE.code or found.since is None:
        return found
    since = format_instant(found.since)
    if not any(reason.kind is ReasonKind.OPERATOR_OOM_KILLED and reason.last_seen >= since for reason in reasons):
        return found
    summary = f"It was killed for exceeding its memory limit. {found.summary}"
    return replace(found, summary=summary, next_steps=(AdvisedInstruction.RAISE_MEMORY.value,))


def _describe_outage(case: Case) -> Finding:
    """Return the finding for an episode in which the operator was down throughout.

    The finding is critical if many RayClusters were not ready during a long outage (`rate_blocked`). Otherwise it is a
    warning, also if no cluster waited, or if their number is unknown.
    """
    demand = case.signals.demand
    down_seconds = case.signals.window.seconds
    were_pods_observed = demand.pods_created.known
    about_pods = " and created none of the missing Pods" if were_pods_observed else ""
    return finding(
        case,
        _PAGE,
        title="The operator was down",
        severity=rate_blocked(demand.unready_clusters_peak.or_else(0.0), down_seconds),
        summary=f"For {format_age(down_seconds)} it answered no scrape{about_pods}.",
        shown=(
            evidence("RayClusters that waited, peak", demand.unready_clusters_peak),
            evidence("restarts", case.signals.process.restarts),
        ),
        checks=(check("Did only the scrapes fail?", "no Pod was created either"),) if were_pods_observed else (),
        next_steps=(
            "find out why it was stopped: read the Events of its Deployment, and kubectl logs --previous of its Pod",
        ),
        lost_seconds=case.lost_seconds,
    )


def describe_silence(case: Case, seconds: float) -> Finding:
    """Return the warning for an operator that answered no scrape for `seconds` while jobs or clusters were late.

    A downtime in the middle of the data can become an episode of its own, which the rule reports as an outage. This
    function is for a downtime that has no such episode, as at the start or the end of the data.
    """
    return finding(
        case,
        _PAGE,
        title="The operator does not answer",
        summary=f"For {format_age(seconds)} it answered no scrape.",
        shown=(),
        next_steps=("check that it has a running Pod, and read the Events of its Deployment", READ_PREVIOUS_LOG),
    )


def describe_kill_loop(case: Case) -> Finding:
    """Return the finding for a kill loop (`model.kill_loop`) whose cause the data does not show."""
    return finding(
        case,
        _PAGE,
        title=_RESTARTING.present,
        summary="No change of settings was seen. Each time, requests wait until it leads again.",
        shown=(),
        next_steps=(
            "read why in the Events and the last state of its Pod",
            READ_PREVIOUS_LOG,
        ),
    )


def _suspect(case: Case) -> Candidate | None:
    """Return a failing operator as a possible cause if it has restarted for an unknown reason.

    The result is None if there was no restart, or if a kill for memory or a lease error explains the restarts.
    """
    process = case.signals.process
    restart_count = process.restarts.or_else(0.0)
    is_explained = process.oom_kills.at_least(1.0) or process.lease_errors_per_hour.or_else(0.0) > 0.0
    if not restart_count or is_explained:
        return None
    how_often = "once" if restart_count <= 1.0 else f"{restart_count:.0f} times"
    reason = f"the operator restarted {how_often}, for an unknown reason"
    deciding_figures = ("process.oom_kills", "process.lease_errors_per_hour")
    return Candidate(_PAGE.code, _weigh_restarts(case, restart_count), reason, deciding_figures)


def _weigh_restarts(case: Case, restart_count: float) -> float:
    """Return how likely it is, from 0 to 1, that unexplained restarts mean a failing operator.

    The weight is `REMOTE` if the restarts are few and the operator is seen at work: they were probably a rollout, or
    one failure that is over. Few means one restart or, in samples of the metrics, fewer than `MANY_RESTARTS` in the
    whole observation. The operator is seen at work if a figure shows a delay, or if the queue wait is known to be
    short.

    Otherwise the weight is `LIKELY` if the operator has little to do: it seems idle, or has few objects
    (`Case.may_be_loaded`). If not, or if nothing is known about its load, it may be under load and so short of memory,
    and the weight is `_WEIGHT_UNDER_LOAD`.
    """
    are_few_in_samples = case.scrapes is not None and not case.keeps_restarting
    are_restarts_few = restart_count <= 1.0 or are_few_in_samples
    is_seen_working = case.shows_delay or case.waiting_is_short
    if are_restarts_few and is_seen_working:
        return REMOTE
    return _WEIGHT_UNDER_LOAD if case.may_be_loaded else LIKELY


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator was down",
    special_titles=(_RESTARTING, *PROBE_TITLES),
    keep_workers="the operator does not work at all, however many workers it has",
    has_unrelated_waits=True,
    charted=("reconciles_per_second",),
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=15,
)
