"""Names the policies behind a refusal. A policy engine has one webhook for all its policies, and lists each that fails.

Sources of the forms: kyverno/kyverno, `pkg/webhooks/utils/block.go` and `pkg/webhooks/resource/vpol/handler.go`;
open-policy-agent/gatekeeper, `pkg/webhook/policy.go`; for GKE's Warden, livekit/livekit-helm#147.
"""

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Final, NamedTuple

_NAMED_POLICY: Final = re.compile(
    r"^\[(?:denied by )?([\w.-]+)\] "  # Gatekeeper
    r'|"\[denied by ([\w.-]+)\]"'  # Warden
    r"|(?:^|; )Policy ([\w./-]+) (?:failed|error): ",  # Kyverno's ValidatingPolicy
    re.MULTILINE,
)
_KYVERNO_POLICY: Final = re.compile(r"(?<!\S)([\w./-]+): *\n((?: +[^\n]*(?:\n|$))+)")
"""The message of a Policy or ClusterPolicy ends with YAML, in which each lists its failed rules."""
_KYVERNO_RULE: Final = re.compile(r"^( +)([^\n:]+): (.*(?:\n\1 +.*)*)", re.MULTILINE)
_KYVERNO_PATH: Final = re.compile(r"at\s+path\s+(\S+/)")
_KYVERNO_NAMESPACED_WEBHOOK: Final = re.compile(r"n\w+pol\.\w+\.kyverno\.svc")
_OWN_NAME: Final = re.compile(r"(?<!\S)(?:(?:[Nn]amespace|[Cc]ontainer)\s+\S+|\S+-(?:head|worker)\b\S*)")
_PLAIN_WORD: Final = re.compile(r"(?<!\S)[A-Za-z][A-Za-z-]*(?=[.,:;]?(?:\s|$))")
_MAX_WORDS: Final = 12
_QUOTA_NAME: Final = re.compile(r"quotas?(?:\.|$)")
_USED_UP_QUOTA: Final = re.compile(
    r"(?<!not )\b(?:exceed(?:s|ed|ing)?|over|insufficient|not enough|out of)(?:\W+\w+){0,4}?\W+quota"
    r"|quota(?:\W+\w+){0,6}?\W+(?<!not )(?:exceeded|exhausted|used up|reached)\b",
    re.IGNORECASE,
)


class _Failure(NamedTuple):
    """One policy's part of a message; ``mark`` distinguishes policies that have the same name."""

    policy: str
    text: str
    mark: str = ""

    @property
    def belongs_to_namespace(self) -> bool:
        """Whether its name has a namespace, or it enforces a quota; merely mentioning one is not that."""
        return bool("/" in self.policy or _QUOTA_NAME.search(self.policy) or _USED_UP_QUOTA.search(self.text))


def name_policies(text: str, values: Mapping[str, str]) -> frozenset[str]:
    """Return for each policy that refuses what all its refusals share, given the groups of their pattern.

    Left out is what belongs to a namespace: its Pod security level, a LimitRange, a quota, or a policy of its own.
    """
    name = values.get("policy") or values.get("webhook")
    if name is None:
        return frozenset()
    message = text.partition(name)[2].partition("request:")[2].strip()
    return _name_policies(name, message, None if "webhook" in values else values.get("binding", ""))


@lru_cache(maxsize=1024)
def _name_policies(name: str, message: str, binding: str | None) -> frozenset[str]:
    if binding is not None:  # each team may have its own, with other parameters
        failures = [_Failure(name, message, binding)]
    elif _KYVERNO_NAMESPACED_WEBHOOK.match(name):
        failures = []
    else:
        failures = [*_list_named(message)] or [*_list_rules(message)] or [_Failure(name, message, _list_words(message))]
    return frozenset(f"{name} {found.policy} {found.mark}" for found in failures if not found.belongs_to_namespace)


def _list_named(message: str) -> Iterator[_Failure]:
    """Yield the policies whose names are unique in a cluster, so that their texts may vary."""
    heads = list(_NAMED_POLICY.finditer(message))
    ends = [*(head.start() for head in heads[1:]), len(message)]
    for head, end in zip(heads, ends, strict=False):
        yield _Failure("".join(head.groups("")), message[head.end() : end])


def _list_rules(message: str) -> Iterator[_Failure]:
    """Yield Kyverno's rules. It prints a Policy without its namespace, so only rule and text distinguish two."""
    for policy, rules in _KYVERNO_POLICY.findall(message):
        for _, rule, text in _KYVERNO_RULE.findall(rules):
            paths = re.sub(r"/\d+(?=/)", "", " ".join(_KYVERNO_PATH.findall(text)))
            words = _list_words(text.strip("'"))
            yield _Failure(policy, text, f"{rule} {words} {paths}")


def _list_words(text: str) -> str:
    """Return the first words of a text, without the names and numbers of the refused object."""
    return " ".join(_PLAIN_WORD.findall(_OWN_NAME.sub("", text))[:_MAX_WORDS])
