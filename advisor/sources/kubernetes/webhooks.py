"""Lists the webhook configurations, and selects the webhooks that can see the creation of a Ray Pod.

Addresses and certificates are never decoded. What cannot be decided counts as a match: ``matchConditions``, and labels
that users may give their Pods. Sources: kubernetes/api, admissionregistration/v1/types.go for the defaults;
kubernetes/apiserver, pkg/admission/plugin/webhook/predicates for the matching.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

import msgspec

from advisor.model.inputs.source_data import cut_label
from advisor.model.webhooks import PodWebhook
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.deployment import Metadata, ObjectPart, Selector
from advisor.sources.kubernetes.installation.objects import NAMESPACES
from advisor.sources.kubernetes.kinds import Kind, Selection
from advisor.sources.text.json_text import decode_json

_GROUP: Final = "admissionregistration.k8s.io"
MUTATING: Final = Kind(name="MutatingWebhookConfiguration", group=_GROUP, plural="mutatingwebhookconfigurations")
VALIDATING: Final = Kind(name="ValidatingWebhookConfiguration", group=_GROUP, plural="validatingwebhookconfigurations")
_NAME_LABEL: Final = "kubernetes.io/metadata.name"
_RAY_POD_LABELS: Final = {"ray.io/is-ray-node": "yes"}
_TIMEOUT_SECONDS: Final = 10.0


class _Rule(ObjectPart, frozen=True):
    operations: frozenset[str] = frozenset()
    api_groups: frozenset[str] = frozenset()
    resources: frozenset[str] = frozenset()
    scope: str = "*"

    def matches_creation(self, resource: str, groups: Collection[str]) -> bool:
        has_operation = not self.operations.isdisjoint(("*", "CREATE"))
        has_group = not self.api_groups.isdisjoint(("*", *groups))
        has_resource = not self.resources.isdisjoint(("*", "*/*", resource, f"{resource}/*"))
        return has_operation and has_group and has_resource and self.scope != "Cluster"


class _Webhook(ObjectPart, frozen=True):
    name: str
    rules: tuple[_Rule, ...] | None = None
    failure_policy: str = "Fail"
    timeout_seconds: float = 10.0
    namespace_selector: Selector = Selector()
    object_selector: Selector = Selector()

    @property
    def can_see_ray_pods(self) -> bool:
        has_rule = any(rule.matches_creation("pods", ("",)) for rule in self.rules or ())
        return has_rule and self.object_selector.can_match(_RAY_POD_LABELS)

    @property
    def can_see_events(self) -> bool:
        has_rule = any(rule.matches_creation("events", ("", "events.k8s.io")) for rule in self.rules or ())
        return has_rule and self.object_selector.matches({})


class _Object(ObjectPart, frozen=True):
    """A webhook configuration or a namespace."""

    metadata: Metadata = Metadata()
    webhooks: tuple[_Webhook, ...] | None = None


@dataclass(frozen=True, slots=True)
class WebhookConfigurations:
    """The webhooks for Ray's Pods in any namespace, each with its namespace selector, and the namespaces' labels."""

    webhooks: tuple[tuple[PodWebhook, Selector], ...]
    namespace_labels: Mapping[str, Mapping[str, str]]

    def select(self, namespaces: Collection[str]) -> list[PodWebhook]:
        """Return the webhooks for one of the namespaces that have Ray objects; all if no such namespace is known.

        Webhooks of several configurations may differ only in their timeout. The shortest then counts.
        """
        selected: dict[PodWebhook, PodWebhook] = {}
        for webhook, selector in sorted(self.webhooks, key=lambda entry: entry[0].timeout_seconds):
            if not namespaces or any(self._can_select(selector, namespace) for namespace in namespaces):
                selected.setdefault(msgspec.structs.replace(webhook, timeout_seconds=0.0), webhook)
        return list(selected.values())

    def _can_select(self, selector: Selector, namespace: str) -> bool:
        if namespace in self.namespace_labels:
            return selector.matches({**self.namespace_labels[namespace], _NAME_LABEL: namespace})
        return selector.can_match({_NAME_LABEL: namespace})


def read_webhook_configurations(client: KubeClient) -> WebhookConfigurations:
    """Read both kinds of configuration, or raise a KubeError. Namespaces are listed only if their labels matter."""
    webhooks = []
    for kind in (MUTATING, VALIDATING):
        listed = (webhook for configuration in _list(client, kind) for webhook in configuration.webhooks or ())
        webhooks += [(_describe(found, kind), found.namespace_selector) for found in listed if found.can_see_ray_pods]
    needs_labels = any(selector.keys - {_NAME_LABEL} for _, selector in webhooks)
    return WebhookConfigurations(tuple(webhooks), _read_namespace_labels(client) if needs_labels else {})


def _describe(webhook: _Webhook, kind: Kind) -> PodWebhook:
    return PodWebhook(
        name=cut_label(webhook.name),
        is_mutating=kind is MUTATING,
        timeout_seconds=webhook.timeout_seconds,
        is_failing_open=webhook.failure_policy == "Ignore",
        is_called_for_events=webhook.can_see_events,
    )


def _read_namespace_labels(client: KubeClient) -> dict[str, dict[str, str]]:
    try:
        return {found.metadata.name: found.metadata.labels or {} for found in _list(client, NAMESPACES)}
    except KubeError as error:
        if is_forbidden(error):
            return {}
        raise


def _list(client: KubeClient, kind: Kind) -> Iterator[_Object]:
    def decode(text: bytes | msgspec.Raw) -> _Object:
        decoded = decode_json(bytes(text), _Object)
        if decoded is None:  # skipping it would claim that it has no webhook
            raise KubeError(f"the response has an invalid {kind.name}")
        return decoded

    return client.list_objects(Selection(kind), decode, timeout_seconds=_TIMEOUT_SECONDS)
