"""What a watcher or sidecar reports about its inputs; ``check``, ``helm test`` and the service show it."""

from collections.abc import Sequence
from http import HTTPStatus

from advisor.model.results.checks import Check, Link, Outcome
from advisor.sidecar.settings import LogPod
from advisor.sources.kubernetes.api.permissions import is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError

_CHECK_PORT = (
    "Check that the operator runs and that no NetworkPolicy blocks this port; operator.metricsUrl sets another."
)


def report_missing_operator(pod: LogPod) -> Check:
    """Return the failed check of a watcher that has never seen a Pod of the operator."""
    wanted = f"the name {pod.name}" if pod.name else f"the labels {pod.selector or 'of KubeRay'}"
    text = f"The watcher finds no operator: it sees no Pod with {wanted} in the namespace {pod.namespace}."
    fix = (
        "Set operator.namespace and operator.selectorLabels as `kuberay-advisor check` prints them. If a cloud "
        "provider runs the operator, only its delay can be measured."
    )
    return Check(Link.OPERATOR, Outcome.FAILED, text, fix)


def check_metrics(url: str, error: str, *, status: int | None = None, is_untrusted: bool = False) -> Check:
    """Check the last scrape of the operator; ``error`` is "" if it succeeded, and ``status`` is that of a refusal."""
    if not error:
        return Check(Link.METRICS, Outcome.OK, f"The operator's metrics are read from {url}.")
    fix = _choose_https_fix(status, is_untrusted=is_untrusted) if url.startswith("https:") else _choose_http_fix(status)
    return Check(Link.METRICS, Outcome.FAILED, f"The operator cannot be scraped at {url}: {error}.", fix)


def _choose_http_fix(status: int | None) -> str:
    if status == HTTPStatus.FORBIDDEN:
        return "Allow the watcher in the proxy or service mesh before this port; operator.metricsUrl sets another."
    return f"{_CHECK_PORT} Metrics behind HTTPS and a token need operator.secureMetrics."


def _choose_https_fix(status: int | None, *, is_untrusted: bool) -> str:
    if is_untrusted:
        return (
            "Check that operator.secureMetrics.ca has the CA of the operator's certificate, and that "
            "operator.secureMetrics.serverName is a name in that certificate."
        )
    if status == HTTPStatus.UNAUTHORIZED:
        return (
            "The operator got no token that it accepts. With operator.secureMetrics, the watcher sends its account's."
        )
    if status == HTTPStatus.FORBIDDEN:
        return "Grant the watcher's service account get on the non-resource URL /metrics, with a ClusterRole."
    return _CHECK_PORT


def check_server_metrics(error: KubeError | None, *, is_wanted: bool, is_injected: bool) -> Check:
    """Check the last scrape of the API server; nothing else depends on it, so it never counts as failed."""
    loss = "so a slow admission webhook or priority level is not named"
    if not is_wanted:
        how = (
            "Inject it with --sidecar-arg=--api-server-metrics"
            if is_injected
            else "Set watcher.apiServerMetrics.enabled=true"
        )
        return Check(Link.WATCHER, Outcome.OFF, f"The API server's metrics are not read, {loss}.", f"{how}.")
    if error is None:
        return Check(Link.WATCHER, Outcome.OK, "The API server's metrics are read.")
    text = f"The API server's metrics cannot be read, {loss}: {error.message.rstrip('.')}."
    if is_forbidden(error):
        fix = "It needs a ClusterRole with get on the URL /metrics."
    else:
        fix = "It is tried again each minute; `time kubectl get --raw /metrics | wc -c` shows its time and size."
    return Check(Link.WATCHER, Outcome.NOT_CHECKED, text, fix)


def check_webhooks(error: KubeError | None) -> Check:
    """Check the last list of the webhook configurations; all else works without it, so it never counts as failed."""
    if error is None:
        return Check(Link.WATCHER, Outcome.OK, "The webhook configurations are read.")
    loss = "so more reconcile workers may let Pods skip a webhook"
    text = f"The webhook configurations cannot be read, {loss}: {error.message.rstrip('.')}."
    if is_forbidden(error):
        fix = "It needs a ClusterRole with list on mutatingwebhookconfigurations and validatingwebhookconfigurations."
    else:
        fix = "It is tried again each minute."
    return Check(Link.WATCHER, Outcome.NOT_CHECKED, text, fix)


def check_log(problem: str | None, *, is_file: bool) -> Check:
    """Check the operator's log; ``problem`` is "" if it is read, and None if it is not wanted."""
    if problem is None:
        return Check(Link.LOG, Outcome.OFF, "The operator's log is not read, so load by key and errors are unknown.")
    if not problem:
        return Check(Link.LOG, Outcome.OK, "The operator's log is read.")
    fix = (
        "Enable the log file with logging.baseDir and logging.fileName of KubeRay's chart."
        if is_file
        else "Check operator.namespace and operator.selectorLabels; rbac.create=true grants get on pods/log."
    )
    return Check(Link.LOG, Outcome.FAILED, f"The operator's log cannot be read: {problem.rstrip('.')}.", fix)


def check_objects(unlisted: Sequence[str] | None) -> Check:
    """Check the kinds that could not be listed; None if no objects are watched."""
    if unlisted is None:
        return Check(Link.RBAC, Outcome.OFF, "Ray objects are not watched, so waits and reasons are unknown.")
    if not unlisted:
        return Check(Link.RBAC, Outcome.OK, "Ray objects and their Pods, Services and Jobs are watched.")
    fix = (
        "Install KubeRay's CRDs, and grant list and watch with rbac.create=true, or sidecar.rbac.create=true for a "
        "sidecar. Its log has the error."
    )
    return Check(Link.RBAC, Outcome.FAILED, f"These kinds cannot be listed: {', '.join(unlisted)}.", fix)
