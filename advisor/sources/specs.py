"""Sources of one operator, as the command line, fleet files, the service and MCP specify them."""

import datetime as dt
from dataclasses import dataclass, field
from typing import Annotated, ClassVar

import msgspec
from msgspec import Meta

from advisor.model.inputs.source_data import Setup
from advisor.sources.forms import FileSpec

Text = Annotated[str, Meta(min_length=1, max_length=4096)]


class LiveSpec(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A source that is read over the network."""

    kind: ClassVar[str]  # name of its command-line option and of its key in files
    selectors: ClassVar[tuple[str, ...]] = ()  # fields that select the operator; unlike the others they hold no secret

    def __repr__(self) -> str:
        """Hide the fields, as URLs and headers may contain secrets."""
        return f"{type(self).__name__}(...)"


class PrometheusSpec(LiveSpec, frozen=True, kw_only=True):
    """An operator in a Prometheus-compatible store: URL, labels, time range, authentication."""

    kind: ClassVar[str] = "prometheus"
    selectors: ClassVar[tuple[str, ...]] = ("cluster", "cluster_label", "namespace", "job", "matchers", "tenant")

    url: Text | None = None
    cluster: Text | None = None
    cluster_label: Text | None = None
    namespace: Text | None = None
    job: Text | None = None
    matchers: tuple[Text, ...] = ()
    last: Text = "6h"
    until: dt.datetime | float | None = None
    bearer_token_file: Text | None = None
    user: Text | None = None
    password_file: Text | None = None
    headers: dict[Text, str] = {}
    header_files: dict[Text, Text] = {}
    tenant: Text | None = None
    token_command: Text | None = None
    client_cert: Text | None = None
    client_key: Text | None = None
    ca_file: Text | None = None
    insecure: bool = False
    sigv4_region: Text | None = None


class ScrapeSpec(LiveSpec, frozen=True, kw_only=True):
    """The operator's ``/metrics``, with one URL for each replica."""

    kind: ClassVar[str] = "scrape"

    urls: tuple[Text, ...] = ()
    duration: Text = msgspec.field(name="for", default="5m")
    interval: Text | None = None  # None: 2 s, or longer while scrapes are costly
    headers: dict[Text, str] = {}
    bearer_token_file: Text | None = None
    ca_file: Text | None = None
    insecure: bool = False
    use_proxy: bool = False


class SidecarSpec(LiveSpec, frozen=True, kw_only=True):
    """A sidecar of the advisor: URL, scrape interval and credentials."""

    kind: ClassVar[str] = "sidecar"

    url: Text
    interval: Text = "15s"
    headers: dict[Text, str] = {}
    bearer_token_file: Text | None = None
    ca_file: Text | None = None
    insecure: bool = False
    use_proxy: bool = False


class KubernetesSpec(LiveSpec, frozen=True, kw_only=True):
    """An operator that is observed through the API server; without ``seconds`` the observation may end early."""

    kind: ClassVar[str] = "kubernetes"
    selectors: ClassVar[tuple[str, ...]] = ("context", "operator", "namespace")

    kubeconfig: Text | None = None
    context: Text | None = None
    namespace: Text | None = None
    operator: Text | None = None
    seconds: float | None = None
    interval: float | None = None
    # With any of these, the operator's metrics are read over HTTPS. They are not for the API server.
    bearer_token_file: Text | None = None
    ca_file: Text | None = None
    operator_server_name: Text | None = None


@dataclass(frozen=True, slots=True)
class SourceSpec:
    """At most one live source, any files, and what the user states about the operator; see `open_source`."""

    live: LiveSpec | None = None
    files: tuple[FileSpec, ...] = ()
    overrides: Setup = field(default_factory=Setup)
