"""Finds an API server that answers the operator's writes slowly, or refuses its API requests with 429.

A reconcile worker waits for the answer to each write, so slow writes keep the workers busy. The finding is made if a
write takes at least `thresholds.slow_write_seconds` on average and API requests take at least `thresholds.api_share` of
the workers' busy time. But slow writes do not count if the operator is at its CPU limit, or if an unmeasured wait in
its own rate limiter may explain them. The finding is also made if the server *sheds load*: it refuses at least
`thresholds.too_many_requests_ratio` of the API requests, and at least `thresholds.fewest_errors` requests, with 429.
`causes.is_api_slow` has the whole condition, and `_examine` has one more exception.

Suppose that two workers spend 90% of their time in API requests, and that a write takes 0.2 s. If
`thresholds.usual_write_seconds` is 0.03 s, then 85% of each write is lost. The finding then explains 90% x 85% = 76.5%
of the time in which workers were busy or objects waited for a worker.

Whether more workers help depends on the kind of slowness. With latency, a write takes the same time however many writes
are in flight, so more of them get more done. With congestion, writes queue at the server, and more workers only make
that queue longer. They still help if a few long reconciles occupy all workers and the server does not shed load with
429 (`causes.can_workers_overlap`).
"""

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT, Candidate, estimate_request_seconds, get_support
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, Titles, check, describe_throttling, evidence, finding
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_signal
from advisor.model.signal import Signal
from advisor.model.signals import ApiServerSignals

_PAGE = Page(
    code=FindingCode.API_SERVER_SLOW,
    title="The API server is slow or sheds load",
    decisions=(
        Decision(
            "Writes get slower with more in flight, or 429 responses",
            "check the API server",
            concurrency="keep, or lower if more workers caused it",
        ),
        Decision("Writes are slow however few are in flight", "check admission webhooks", concurrency="raise"),
    ),
    meaning=(
        "Reconciles take long because each write takes long at the API server, or because the server refuses part of "
        "the requests with 429 and the client waits as long as Retry-After demands. Latency, as of an admission "
        "webhook or a distant server, is the same however many requests are in flight. Congestion grows with them."
    ),
    condition=(
        "Writes take far longer than at a healthy API server, and take most of the workers' busy time. Or a "
        "significant share of the responses is 429. The report calls it congestion if writes get slower with more "
        "requests in flight, or wait in the server's priority and fairness queues. It calls it latency if they do not. "
        "With the API server's own metrics, it also names the admission webhook or priority level that takes the time."
    ),
    refuted_by=(
        "Requests also look slow if they wait in the operator's own rate limiter, or if its CPU limit throttles the "
        "operator. The API server's metrics cover all clients and do not name the resource. So if several webhooks "
        "could have taken the time, the report names them all."
    ),
    what_to_do=(
        "Look at the API server and etcd: latency by verb and resource, priority and fairness, admission webhooks, "
        "disk. More workers overlap latency. With congestion the operator already has all that the server can give."
    ),
    what_not_to_do="Do not raise concurrency or QPS against congestion or 429: the requests would only queue longer.",
    rests_on=(
        "A request's duration starts before the limiter's wait and ends after the last retry (kubernetes/client-go, "
        "`rest/request.go`), so that wait is subtracted. A 429 with Retry-After makes the client sleep inside "
        "the request (kubernetes/client-go, `rest/with_retry.go`)."
    ),
    thresholds=(
        "slow_write_seconds",
        "usual_write_seconds",
        "queueing_share",
        "api_share",
        "too_many_requests_ratio",
        "fewest_errors",
        "target_utilisation",
    ),
)

_MIN_DEEP_QUEUE_KEYS = 10.0
"""The work queue of one controller is deep if it holds at least this many keys on average. Assumed: fewer keys may just
have arrived together."""
_MIN_DEEP_QUEUES = 3
"""If at least this many controllers have a deep work queue (`_MIN_DEEP_QUEUE_KEYS`), the API server becomes a likely
cause, because they all use it. Assumed: one common cause is then likelier than a separate cause for each controller.

A controller whose workers have never started is not counted. Deep queues have no effect if the figures prove or rule
out a slow API server, or if each controller with a backlog has only a single worker.
"""
WEBHOOK_LABEL = "time of the admission webhook "
"""The start of a line of evidence, which the name of a webhook follows. That name is untrusted text from the cluster,
and the MCP server finds it by this label in order to quote it."""
SHOW_SLOW_PARTS_COMMAND = (
    "kubectl get --raw /metrics | grep -E '(webhook_admission|flowcontrol_request_wait)_duration_seconds_sum'"
)
"""A command for the user. It prints the total time that the API server has spent in each admission webhook, and in the
queue of each priority level."""
_CHECK_CONTROL_PLANE = "check the control plane: apiserver_request_duration_seconds and etcd_request_duration_seconds"
_FAIRNESS_WAIT_LABEL = "wait in the API server's priority and fairness queues, mean"
_SLOW = Titles("The API server is slow", "the API server was slow")
_SHEDDING = Titles("The API server sheds load", "the API server shed load")


def _examine(case: Case) -> Finding | None:
    """Return the finding if the figures prove that the API server is slow or refuses API requests; otherwise None.

    Some operators do not expose the time of a write, which is then inferred from the time of the reconciles. Such a
    guess is not reported if the workers are idle and the finding would only be information.
    """
    if not causes.is_api_slow(case):
        return None
    severity = _rate_severity(case)
    is_harmless = case.idle and severity is Severity.INFO
    is_write_time_measured = case.signals.client.write_api_seconds_mean.known
    if is_harmless and not is_write_time_measured:
        return None
    has_hang = any(causes.has_hung_reconcile(case, controller) for controller in case.served)
    if has_hang and not case.signals.client.request_seconds_mean.known and not causes.server_sheds_load(case):
        return None  # the time of the hung reconcile would be taken for that of the writes

    is_cpu_limit_excluded = causes.is_cpu_bound(case) is False
    return finding(
        case,
        _PAGE,
        severity=severity,
        confidence=_rate_confidence(case),
        title=(_SHEDDING if causes.server_sheds_load(case) else _SLOW).present,
        summary=_summarise(case),
        shown=_list_evidence(case),
        checks=(
            check(
                "Is it the client's own limiter?",
                evidence("limiter share of reconcile time", case.signals.budget.client_limiter),
                cause=FindingCode.CLIENT_THROTTLED,
            ),
            check(
                "Is the process at its CPU limit?",
                describe_throttling(case),
                refuted=False if is_cpu_limit_excluded else None,
                cause=FindingCode.CPU_LIMITED,
            ),
        ),
        next_steps=_list_instructions(case),
        lost_seconds=causes.excess_share(case) * case.worker_bound_seconds,
    )


def _rate_severity(case: Case) -> Severity:
    """Return the severity of a slow API server. The first of these rules that applies decides.

    1. Objects wait for a worker, but no controller with such a backlog is known to have more than one worker. Writes
       are not shown to queue at the server, and the server does not shed load: information. A second worker would help,
       so the lack of workers is the problem to report.
    2. Objects wait noticeably in the work queue: the severity of that wait (`Case.harm_of`).
    3. The server sheds load: a warning, even though no object waits.
    4. The workers of a controller are at least `thresholds.target_utilisation` busy, and it is unknown how long objects
       wait or whether writes queue at the server: a warning, because the server may be full.
    5. Otherwise: information.

    `causes.server_sheds_load` says how many answers with 429 show that the server sheds load.
    """
    if causes.has_single_worker(case) and causes.is_latency(case):
        return Severity.INFO
    if case.harm is not Severity.INFO:
        return case.harm
    if causes.server_sheds_load(case):
        return Severity.WARNING

    are_wait_and_congestion_known = case.waiting_is_known and causes.is_congested(case) is not None
    are_workers_mostly_busy = any(
        controller.utilisation.at_least(case.thresholds.target_utilisation) for controller in case.signals.controllers
    )
    if are_workers_mostly_busy and not are_wait_and_congestion_known:
        return Severity.WARNING
    return Severity.INFO


def _rate_confidence(case: Case) -> Confidence:
    """Return how certain it is that the API server is slow.

    Answers with 429 can only come from the server. So the confidence is high if the server sheds load. Otherwise the
    time of a write decides.

    A write time that the operator has measured gives high confidence only if its CPU throttling is known too, and
    otherwise medium confidence: a throttled process also measures slow writes. A write time that is merely inferred
    gives medium confidence if the API server's own metrics account for the busy workers, and otherwise low confidence.
    `Case.holding_server` says when they account for the workers.
    """
    if causes.server_sheds_load(case):
        return Confidence.HIGH
    if not case.signals.client.write_api_seconds_mean.known:
        return Confidence.LOW if case.holding_server is None else Confidence.MEDIUM
    return Confidence.HIGH if case.signals.process.cpu_throttled_ratio.known else Confidence.MEDIUM


def _summarise(case: Case) -> str:
    """Return the summary. If a slow admission webhook or priority level is known, the first sentence names it.

    The rest says that API requests are refused with 429 if the server sheds load, and otherwise that answers are slow.
    """
    slow_part = causes.find_slow_part(case)
    if slow_part is None:
        return _describe_answers(case)
    return f"{slow_part.sentence} {_describe_answers(case)}"


def _describe_answers(case: Case) -> str:
    """Say that the API server refuses API requests with 429, or else that it answers slowly.

    Refusals are named, in a single sentence, if the server sheds load. For slow answers, a second sentence says whether
    API requests queue at the server. That sentence is left out if no figure shows the answer, or if the operator's CPU
    limit or rate limiter distorts the times from which the answer would follow.
    """
    if causes.server_sheds_load(case):
        return "Some API requests are refused with 429, and reconciles wait to retry them."
    summary = "Reconciles wait for the API server's answers, and the average write takes unusually long."
    is_congested = causes.is_congested(case)
    if is_congested is None:
        return summary
    if is_congested:
        return f"{summary} API requests queue at the server."
    if case.queueing_seconds.known:
        return f"{summary} Most of that time does not grow with the API requests in flight."
    if case.update_seconds.known:
        update_time = format_signal(case.update_seconds)
        return f"{summary} Updates take only {update_time}, so most of that time is not a queue at the server."
    return summary


def _list_instructions(case: Case) -> tuple[str, ...]:
    """Return what the user should do about a slow API server.

    If a slow admission webhook or priority level is known, the instructions are about that part of the server, even if
    the server also sheds load with 429. If the server's own metrics were read, include the wait in its priority levels
    and point to neither part, and the server does not shed load, the control plane itself is left to check. In all
    other cases, the instructions say how to look for the slow part.
    """
    slow_part = causes.find_slow_part(case)
    if slow_part is not None:
        return slow_part.next_steps

    server = case.signals.api_server
    has_missed_operator = server is not None and server.has_missed_operator
    were_parts_measured = server is not None and server.fairness_share.known and not has_missed_operator
    if were_parts_measured and not causes.server_sheds_load(case):
        return (f"{_CHECK_CONTROL_PLANE}; neither admission webhooks nor a priority level account for the time",)
    how_to_name_it = "set the chart's watcher.apiServerMetrics.enabled=true, so that reports name it"
    if has_missed_operator:
        how_to_name_it = "repeat that for each API server, since those that were read do not show the operator's writes"
    return (
        "look for an admission webhook or a priority level (flow control) whose total time rises quickly",
        SHOW_SLOW_PARTS_COMMAND,
        how_to_name_it,
        f"if there is none, {_CHECK_CONTROL_PLANE}",
    )


def _list_evidence(case: Case) -> tuple[Evidence, ...]:
    """Return the figures of the finding, with those that name the cause first, since a short report shows only a few.

    If the server sheds load, the share of answers with 429 is the very first figure. Otherwise that share comes after
    the time of a write. The time of a slow webhook or priority level comes before the time of a write.
    """
    client = case.signals.client
    server = case.signals.api_server
    refusals = evidence("API requests refused with 429", client.too_many_requests_ratio)
    is_shedding_load = causes.server_sheds_load(case)

    figures = []
    if is_shedding_load:
        figures.append(refusals)
    if server is not None:
        figures += _list_times_of_slow_parts(case, server)
    figures += [
        evidence("time of a write at the API server, mean", client.write_api_seconds_mean),
        evidence("API server's share of reconcile time", case.signals.budget.api_server),
        evidence("write latency, estimated from reconcile times", client.inferred_write_seconds_mean),
    ]
    if not is_shedding_load:
        figures.append(refusals)
    figures.append(evidence("API requests in flight, mean", client.in_flight))
    figures += _list_known_figures(
        ("added API latency when many are in flight", case.queueing_seconds),
        ("time of an update", case.update_seconds),
    )
    if server is not None:
        figures += _list_other_server_figures(case, server)
    return tuple(figures)


def _list_times_of_slow_parts(case: Case, server: ApiServerSignals) -> list[Evidence]:
    """Return the times of the API server's priority and fairness queues and of its webhooks, as far as they are slow.

    The queues come first, and are listed if API requests wait `thresholds.usual_write_seconds` or more in them on
    average. Webhooks are listed only if they are to blame: they take much of the time of the operator's API requests,
    and a larger share than slow queues do (`causes.find_slow_part`). If several webhooks may be to blame, each webhook
    gets a line. The list is empty if neither the queues nor the webhooks qualify.
    """
    figures = []
    if case.has_fairness_queue:
        figures += _list_known_figures((_FAIRNESS_WAIT_LABEL, server.fairness_wait_seconds_mean))
    if _is_webhook_to_blame(case):
        figures += _list_known_figures((_label_webhook(server.slowest_webhook), server.webhook_seconds_mean))
        for webhook in server.webhooks[1:]:
            webhook_seconds = replace(server.webhook_seconds_mean, value=webhook.seconds_mean)
            figures.append(evidence(_label_webhook(webhook.name), webhook_seconds))
    return figures


def _list_other_server_figures(case: Case, server: ApiServerSignals) -> list[Evidence]:
    """Return the known figures from the API server's own metrics that name no cause, for the end of the evidence.

    The time of the priority and fairness queues, or of the slowest webhook, is in this list only if that part is not to
    blame. A part that is to blame is already shown at the start of the evidence. The queues are to blame from a mean
    wait of `thresholds.usual_write_seconds`, and a webhook is to blame if `causes.find_slow_part` names it.
    """
    figures = []
    if not case.has_fairness_queue:
        figures.append((_FAIRNESS_WAIT_LABEL, server.fairness_wait_seconds_mean))
    if not _is_webhook_to_blame(case):
        figures.append((_label_webhook(server.slowest_webhook), server.webhook_seconds_mean))
    figures += [
        ("time of a write by the API server's own series, mean", server.write_seconds_mean),
        ("answers 429 by the API server's own series", server.rejected_per_second),
        ("writes of Pods, Services and Ray objects in flight at the server, mean", server.writes_in_flight),
        ("writes of any kind that the server executes at the same time, peak", server.executing_writes_peak),
    ]
    return _list_known_figures(*figures)


def _is_webhook_to_blame(case: Case) -> bool:
    slow_part = causes.find_slow_part(case)
    return slow_part is not None and slow_part.is_webhook


def _label_webhook(name: str) -> str:
    return f"{WEBHOOK_LABEL}{name}, mean"


def _list_known_figures(*figures: tuple[str, Signal]) -> list[Evidence]:
    """Return a line of evidence for each pair of a label and a figure. A figure without a value is left out."""
    return [evidence(label, signal) for label, signal in figures if signal.known]


def _suspect(case: Case) -> Candidate | None:
    """Return a slow API server as a possible cause; None if the figures already prove it or rule it out."""
    if causes.is_api_slow(case) is not None:
        return None
    weight, reason = _weigh_suspicion(case)
    deciding_figures = ("client.request_seconds_mean", "client.limiter_wait_seconds_mean")
    return Candidate(_PAGE.code, weight, reason, deciding_figures, get_support(weight))


def _weigh_suspicion(case: Case) -> tuple[float, str]:
    """Return how likely a slow API server is, from 0 to 1, and the reason for that weight.

    If objects wait for a worker, and no controller with such a backlog is known to have more than one worker, the
    weight is REMOTE whatever else is seen, because a second worker would help even with slow answers.

    Otherwise the weight is LIKELY if API requests take at least `thresholds.slow_write_seconds` on average, or at least
    `thresholds.wait_warning_seconds` at the 0.99 quantile. It is also LIKELY if at least `_MIN_DEEP_QUEUES` controllers
    each have `_MIN_DEEP_QUEUE_KEYS` or more queued keys on average. It is EVEN if only the duration of the reconciles
    suggests `thresholds.slow_write_seconds` or more for each API request, and the operator does not seem idle. In all
    other cases it is SLIGHT.
    """
    client = case.signals.client
    thresholds = case.thresholds
    no_sign = "the API server's latency is not known"
    if causes.has_single_worker(case):
        return REMOTE, no_sign
    if client.request_seconds_mean.at_least(thresholds.slow_write_seconds):
        return LIKELY, "API requests take long, at the API server or in the client's limiter"
    if client.request_seconds_p99.at_least(thresholds.wait_warning_seconds):
        return LIKELY, "some API requests take seconds"

    deep_queues = [controller for controller in case.served if controller.depth_mean.at_least(_MIN_DEEP_QUEUE_KEYS)]
    if len(deep_queues) >= _MIN_DEEP_QUEUES:
        return LIKELY, "the queues of several controllers are deep, and all of them use the API server"

    do_requests_seem_slow = estimate_request_seconds(case) >= thresholds.slow_write_seconds
    if do_requests_seem_slow and not case.seems_idle:
        return EVEN, "each API request takes long, and the API server may be why"
    return SLIGHT, no_sign


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the API server was slow or shed load",
    special_titles=(_SLOW, _SHEDDING),
    charted=("api_seconds_mean", "queue_wait_seconds_mean"),
    excludes=(FindingCode.WORKERS_SATURATED,),
    suspect=_suspect,
    causal_order=50,
    forbids_more_workers=True,
    is_latency=causes.can_workers_overlap,
    is_about_capacity=True,
    keep_workers="the time goes to the API server, and nothing shows that it could serve more in parallel",
    as_new_limit="the API server is now the limit",
    is_about_waits=True,
)
