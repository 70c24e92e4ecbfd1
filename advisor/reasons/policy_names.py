"""Names the policy behind a refusal. A policy engine has one webhook for all its policies."""

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Final

_KYVERNO_POLICY: Final = re.compile(r"(?<!\S)([\w./-]+):\s*\n +[^\n:]+: ")
"""Its message ends with YAML, in which each policy lists its failed rules."""
_GATEKEEPER_CONSTRAINT: Final = re.compile(r"^\[(?:denied by )?([\w.-]+)\] ", re.MULTILINE)
_PLAIN_WORD: Final = re.compile(r"""(?<!\S)(?<![Nn]amespace )[A-Za-z][A-Za-z-]*(?=[.,:;]?(?:\s|$))""")
_RAY_POD: Final = re.compile(r"(?<!\S)\S+-(?:head|worker)\b\S*")
_MAX_WORDS: Final = 12


def name_policy(text: str, values: Mapping[str, str]) -> str:
    """Return what all refusals of one policy share, given the groups of their pattern.

    It is "" for what belongs to a namespace: its Pod security level, a LimitRange, or a quota that a policy enforces.
    """
    name = values.get("policy") or values.get("webhook")
    return "" if name is None else _name_policy(name, text.partition(name)[2], is_webhook="webhook" in values)


@lru_cache(maxsize=1024)
def _name_policy(name: str, rest: str, *, is_webhook: bool) -> str:
    message = _RAY_POD.sub("", rest.partition("request:")[2]).strip()
    if "quota" in f"{name} {message}".lower():
        return ""
    if not is_webhook:
        return name
    policies = _GATEKEEPER_CONSTRAINT.findall(message) or _KYVERNO_POLICY.findall(message)
    if policies and all("/" in policy for policy in policies):  # namespace/name
        return ""
    # Another engine's policy is known by its words, without the names and numbers of the object.
    return " ".join((name, *(sorted(set(policies)) or _PLAIN_WORD.findall(message)[:_MAX_WORDS])))
