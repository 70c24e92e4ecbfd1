"""The API server answers slowly or sheds load."""

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT, Candidate, estimate_request_seconds, get_support
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, describe_throttling, evidence, finding
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_signal
from advisor.model.signal import Signal

_PAGE = Page(
    code=FindingCode.API_SERVER_SLOW,
    title="The API server is slow or sheds load",
    decisions=(
        Decision("Writes get slower with more in flight, or 429 responses", "check the API server"),
        Decision("Writes are slow however few are in flight", "check admission webhooks", concurrency="raise"),
    ),
    meaning=(
        "Reconciles take long because each write takes long at the API server, or because the server refuses part of "
        "the requests with 429 and the client waits as long as Retry-After demands. Latency, as of an admission "
        "webhook or a distant server, is the same however many requests are in flight. Congestion grows with them."
    ),
    condition=(
        "Request duration minus limiter wait, per write, is far above a healthy server's and takes most of the busy "
        "worker time; or a significant share of the responses is 429. Without request durations the time per write is "
        "inferred from the busy time of controllers that call nothing but the API server. It is congestion if PUT "
        "requests take much longer in scrape intervals with many requests in flight than in those with few, or if the "
        "server's priority and fairness queues hold the operator's requests. It is latency if they do not take "
        "longer, or if status updates stay quick under the load. The times are the client's, the API server's own, or "
        "those of Pods and RayClusters. Admission webhooks or a priority level are named if the server's series "
        "give them 40% of the time of the operator's requests."
    ),
    refuted_by=(
        "The limiter's own wait, which the exported request duration contains; a CPU quota that stops this process, "
        "which makes every request look longer than it is. A webhook or priority level is not named if the "
        "operator's requests were too quick to have passed through it: the server's series cover all clients. They "
        "have no resource, so every webhook that fits is named. The times of mutating webhooks add up, and of "
        "validating ones the longest counts."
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
_DEEP_KEYS = 10.0
"""Mean depth from which a queue is more than a few keys that arrive together. Assumed."""
_MANY_CONTROLLERS = 3
"""Controllers with deep queues from which a common cause is likelier than one of each. Assumed."""
WEBHOOK_LABEL = "time of the admission webhook "
SHOW_PARTS = "kubectl get --raw /metrics | grep -E '(webhook_admission|flowcontrol_request_wait)_duration_seconds_sum'"
_CHECK_CONTROL_PLANE = "check the control plane: apiserver_request_duration_seconds and etcd_request_duration_seconds"


def _severity(case: Case) -> Severity:
    """By the queue wait; a server that refuses requests, or may be full, is a warning even without one."""
    if causes.one_at_a_time(case) and causes.is_latency(case):
        return Severity.INFO  # a single worker waits for latency, and a second one would help
    if case.harm is not Severity.INFO:
        return case.harm
    if causes.server_sheds_load(case):
        return Severity.WARNING

    is_known_harmless = case.waiting_is_known and causes.is_congested(case) is not None
    are_workers_mostly_busy = any(
        controller.utilisation.at_least(case.thresholds.target_utilisation) for controller in case.signals.controllers
    )
    return Severity.WARNING if are_workers_mostly_busy and not is_known_harmless else Severity.INFO


def _confidence(case: Case) -> Confidence:
    """High for 429, and where the time is measured and a CPU quota, which looks the same, is excluded."""
    if causes.server_sheds_load(case):
        return Confidence.HIGH
    if not case.signals.client.write_api_seconds_mean.known:
        return Confidence.LOW if case.holding_server is None else Confidence.MEDIUM
    return Confidence.HIGH if case.signals.process.cpu_throttled_ratio.known else Confidence.MEDIUM


def _examine(case: Case) -> Finding | None:
    if not causes.api_slow(case):
        return None
    signals = case.signals
    if case.idle and _severity(case) is Severity.INFO and not signals.client.write_api_seconds_mean.known:
        return None  # nothing is delayed, and the time of a write is only inferred
    server_causes, server_figures = _server_evidence(case)
    lost = causes.excess_share(case) * case.worker_bound_seconds
    # A short report shows only the first figures. Where the 429 responses make the finding, they have to be among them.
    refusals = (evidence("API requests refused with 429", signals.client.too_many_requests_ratio),)
    sheds_load = causes.server_sheds_load(case)
    return finding(
        case,
        _PAGE,
        severity=_severity(case),
        confidence=_confidence(case),
        summary=_summarise(case),
        shown=(
            *(refusals if sheds_load else ()),
            *server_causes,
            evidence("time of a write at the API server, mean", signals.client.write_api_seconds_mean),
            evidence("API server's share of reconcile time", signals.budget.api_server),
            evidence("write latency, estimated from reconcile times", signals.client.inferred_write_seconds_mean),
            *(() if sheds_load else refusals),
            evidence("API requests in flight, mean", signals.client.in_flight),
            *_list_known(
                ("added API latency when many are in flight", case.queueing_seconds),
                ("time of an update", case.update_seconds),
            ),
            *server_figures,
        ),
        checks=(
            check(
                "Is it the client's own limiter?",
                evidence("limiter share of reconcile time", signals.budget.client_limiter),
                cause=FindingCode.CLIENT_THROTTLED,
            ),
            check(
                "Is the process at its CPU limit?",
                describe_throttling(case),
                refuted=False if causes.cpu_bound(case) is False else None,
                cause=FindingCode.CPU_LIMITED,
            ),
        ),
        next_steps=_list_next_steps(case),
        lost_seconds=lost,
    )


def _list_next_steps(case: Case) -> tuple[str, ...]:
    if (part := causes.find_slow_part(case)) is not None:
        return part.next_steps
    server = case.signals.api_server
    if server is not None and server.fairness_share.known and not causes.server_sheds_load(case):
        return (f"{_CHECK_CONTROL_PLANE}; neither admission webhooks nor a priority level account for the time",)
    return (
        "look for an admission webhook or a priority level (flow control) whose total time rises quickly",
        SHOW_PARTS,
        "set the chart's watcher.apiServerMetrics.enabled=true, so that reports name it",
        f"if there is none, {_CHECK_CONTROL_PLANE}",
    )


def _summarise(case: Case) -> str:
    part = causes.find_slow_part(case)
    return _describe_answers(case) if part is None else f"{part.sentence} {_describe_answers(case)}"


def _describe_answers(case: Case) -> str:
    if causes.server_sheds_load(case):
        return "Some API requests are refused with 429, and reconciles wait to retry them."
    summary = "Reconciles wait for the API server's answers, and the average write takes unusually long."
    is_congested = causes.is_congested(case)
    if is_congested:
        summary += " API requests queue at the server."
    elif is_congested is False and case.queueing_seconds.known:
        summary += " Most of that time does not grow with the API requests in flight."
    elif is_congested is False and case.update_seconds.known:
        seconds = format_signal(case.update_seconds)
        summary += f" Updates take only {seconds}, so most of that time is not a queue at the server."
    return summary


def _list_known(*figures: tuple[str, Signal]) -> tuple[Evidence, ...]:
    return tuple(evidence(text, signal) for text, signal in figures if signal.known)


def _server_evidence(case: Case) -> tuple[tuple[Evidence, ...], tuple[Evidence, ...]]:
    """Return the API server's own figures: those that name a cause, which a short report shows, and the others."""
    server = case.signals.api_server
    if server is None:
        return (), ()
    part = causes.find_slow_part(case)
    figures = (
        (
            case.has_fairness_queue,
            "wait in the API server's priority and fairness queues, mean",
            server.fairness_wait_seconds_mean,
        ),
        (
            part is not None and part.is_webhook,
            f"{WEBHOOK_LABEL}{server.slowest_webhook}, mean",
            server.webhook_seconds_mean,
        ),
        (False, "time of a write by the API server's own series, mean", server.write_seconds_mean),
        (False, "answers 429 by the API server's own series", server.rejected_per_second),
        (False, "writes of Pods, Services and Ray objects in flight at the server, mean", server.writes_in_flight),
        (False, "writes of any kind that the server executes at the same time, peak", server.executing_writes_peak),
    )
    others = (
        evidence(f"{WEBHOOK_LABEL}{other.name}, mean", replace(server.webhook_seconds_mean, value=other.seconds_mean))
        for other in (server.webhooks[1:] if part is not None and part.is_webhook else ())
    )
    return (
        (*_list_known(*((text, signal) for is_cause, text, signal in figures if is_cause)), *others),
        _list_known(*((text, signal) for is_cause, text, signal in figures if not is_cause)),
    )


def _suspect(case: Case) -> Candidate | None:
    if causes.api_slow(case) is not None:
        return None
    client = case.signals.client
    deep_queues = sum(controller.depth_mean.at_least(_DEEP_KEYS) for controller in case.served)
    weight, reason = SLIGHT, "the API server's latency is not known"
    if causes.one_at_a_time(case):
        weight = REMOTE  # a single worker waits for latency, and another one would help
    elif client.request_seconds_mean.at_least(case.thresholds.slow_write_seconds):
        weight, reason = LIKELY, "API requests take long, at the API server or in the client's limiter"
    elif client.request_seconds_p99.at_least(case.thresholds.wait_warning_seconds):
        weight, reason = LIKELY, "some API requests take seconds"
    elif deep_queues >= _MANY_CONTROLLERS:
        weight, reason = LIKELY, "the queues of several controllers are deep, and all of them use the API server"
    elif estimate_request_seconds(case) >= case.thresholds.slow_write_seconds and not case.seems_idle:
        weight, reason = EVEN, "each API request takes long, and the API server may be why"
    figures = ("client.request_seconds_mean", "client.limiter_wait_seconds_mean")
    return Candidate(_PAGE.code, weight, reason, figures, get_support(weight))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the API server was slow or shed load",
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
