"""Settings of the command ``sidecar``."""

import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Self

from advisor.model.incident import Objective
from advisor.sources.metrics.pacing import PacingRules
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess

_NAMESPACE: Final = re.compile(r"[a-z0-9](?:[-a-z0-9]*[a-z0-9])?")
_NAME: Final = re.compile(r"[a-z0-9](?:[-a-z0-9.]*[a-z0-9])?")
_SELECTOR: Final = re.compile(r"[A-Za-z0-9][-A-Za-z0-9_./]*(?:=|==|!=)[-A-Za-z0-9_.]*")


@dataclass(frozen=True, slots=True, kw_only=True)
class LogPod:
    """The operator's Pod, by name or labels.

    Attributes:
        namespace: its namespace, "" for the sidecar's own.
        name: its name, "" to find it by labels.
        selector: label selector, "" for the labels of KubeRay's operator.
    """

    namespace: str = ""
    name: str = ""
    selector: str = ""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse ``[NAMESPACE/]NAME`` or ``[NAMESPACE/]LABEL=VALUE,...``; ``[NAMESPACE/]`` for KubeRay's labels.

        Raises:
            ValueError: the text has another form.
        """
        if not text:
            return cls()
        namespace, slash, rest = text.partition("/")
        if not slash or not _NAMESPACE.fullmatch(namespace):
            # A label's prefix ends with a slash too, but unlike a namespace it has dots.
            namespace, rest = "", text
        if "=" in rest and all(map(_SELECTOR.fullmatch, rest.split(","))):
            return cls(namespace=namespace, selector=rest)
        if rest and not _NAME.fullmatch(rest):
            raise ValueError(f"{text!r} is not a Pod; expected NAMESPACE/NAME or NAMESPACE/LABEL=VALUE")
        return cls(namespace=namespace, name=rest)


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """Settings of one sidecar, with at most one source of the log.

    Raises:
        ValueError: a setting is invalid or contradicts another.
    """

    operator_metrics: str = "http://127.0.0.1:8080/metrics"
    """URL of the operator's metrics; the default is for a sidecar in its Pod."""
    scrape_pods: bool = False
    """Whether to scrape the operator's Pods at their own addresses, and to follow the leader."""
    scrape_interval_seconds: float = 5.0
    """Interval of cheap scrapes."""
    operator_cpu_limit_cores: float = 0.1
    """The operator's CPU limit unless its Pod shows one; scrapes use at most 10 % of it. KubeRay's chart sets 100m."""
    log_file: Path | None = None
    """The operator's log file, on a shared volume."""
    log_stdin: bool = False
    """Whether to read the log from standard input."""
    log_pod: LogPod | None = None
    """Pod whose log to read through the API server."""
    operator_pod: LogPod | None = None
    """Pods of the operator, whose state is watched; None for those of the log, or the sidecar's own Pod."""
    from_start: bool = False
    """Whether to read the log from its start, not only new lines."""
    watch: bool = True
    """Whether to watch objects; without watches the queues are unknown."""
    namespaces: tuple[str, ...] = ()
    """Namespaces to watch; none for all."""
    kubeconfig: Path | None = None
    """Kubeconfig; None for $KUBECONFIG, else the default file, else the Pod's service account."""
    qps: float = 10.0
    """Requests a second to the API server for each kind; a tenth of KubeRay's default."""
    burst: int = 20
    """Burst of these requests."""
    reconcile_concurrency: int = 1
    """Workers of each of the sidecar's own controllers."""
    keys: int = 20
    """Number of keys with series of their own."""
    cpu_budget_cores: float = 0.05
    """Average CPU budget; beyond it the log is read later."""
    memory_limit_bytes: int = 128 << 20
    """Memory use at which fewer log lines and object changes are kept."""
    host: str = "0.0.0.0"  # noqa: S104 - a Pod is scraped from outside
    """Address to listen on."""
    port: int = 8090
    """Port to listen on; 0 for a free one."""
    login_token_file: Path | None = None
    """File with the token that requests and recordings need; None for no login."""
    most_series: int = 850
    """Limit of the series in ``/metrics``."""
    ray_logs: bool = False
    """Whether to read the logs of Ray's failing containers and autoscalers."""
    api_server_metrics: bool = False
    webhook_configurations: bool = False
    """Whether to read the API server's metrics."""
    objective: Objective = field(default_factory=Objective)
    """Operator delay beyond which a request counts as late."""
    operator_token_file: Path | None = None
    """File with a bearer token for the operator's metrics; it is sent only over verified HTTPS."""
    operator_ca_file: Path | None = None
    """The authorities that may have signed the operator's certificate; None for those of the system."""
    operator_server_name: str = ""
    """The name in that certificate, if it is not the scraped address."""

    def __post_init__(self) -> None:
        """Reject invalid and contradicting settings."""
        try:
            endpoint = Endpoint.parse(self.operator_metrics)
        except ValueError as error:
            raise ValueError(f"--operator-metrics: {error}") from None
        needs_https = self.operator_token_file or self.operator_ca_file or self.operator_server_name
        if needs_https and endpoint.scheme != "https":
            raise ValueError(
                "--operator-token-file, --operator-ca-file and --operator-server-name need HTTPS: "
                "begin --operator-metrics with https://"
            )
        try:
            self.pacing()
        except ValueError as error:
            raise ValueError(f"--scrape-interval: {error}") from None
        logs = (self.log_file is not None, self.log_stdin, self.log_pod is not None)
        if sum(logs) > 1:
            raise ValueError("several logs are set: use only one of --log-file, --log-stdin and --log-pod")
        if self.from_start and not any(logs):
            raise ValueError("--from-start needs a log: add --log-file, --log-stdin or --log-pod")
        if self.scrape_pods and self.log_pod is None and self.operator_pod is None:
            raise ValueError("--scrape-pods needs the operator's Pods: add --log-pod or --operator-pod")
        if self.ray_logs and not self.watch:
            raise ValueError("--ray-logs needs the objects: remove --no-watch")

    @property
    def is_injected(self) -> bool:
        """Whether it runs in the operator's Pod, and not as the chart's watcher."""
        return self.log_file is not None

    def load_operator_access(self) -> ScrapeAccess:
        """Return the token and the trust for the operator's metrics; an InputNotFoundError for an unusable CA file."""
        return ScrapeAccess(
            token_file=self.operator_token_file, ca_file=self.operator_ca_file, server_name=self.operator_server_name
        )

    def pacing(self) -> PacingRules:
        """Return the limits of the scrape interval."""
        return PacingRules(default_seconds=self.scrape_interval_seconds, cpu_limit_cores=self.operator_cpu_limit_cores)
