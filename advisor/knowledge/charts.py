"""The releases of KubeRay's chart that a pinned version or a range of versions can install."""

import re
from typing import Final

from advisor.knowledge.versions import VERSIONS, KubeRayVersion, lookup_or_oldest

CHART: Final = "kuberay-operator"
FIRST_CHART_WITH_VALUES: Final = next(version for version in VERSIONS if version.helm_value_paths)
"""Older charts build the operator's arguments without concurrency, QPS and Burst, and take no further arguments."""

_EXACT: Final = re.compile(r"(?:=\s*|release-)?v?(\d{1,4}\.\d{1,4}(?:\.\d{1,4}(?:[-+][\w.+-]*)?)?)")
_BOUND: Final = re.compile(r"(>=|<=|!=|~>|[<>=~^]?)\s*v?(\d{1,4}|[xX*])((?:\.(?:\d{1,4}|[xX*])){0,2})(?:-[\w.]+)?")
_HYPHEN_RANGE: Final = re.compile(r"(\S+) +- +(\S+)")
_LATE_PATCH: Final = 99


def has_feature_gates(version: KubeRayVersion) -> bool:
    """Whether the chart passes feature gates; by default, older ones pass no argument at all."""
    return version.first_release >= (1, 2, 0)


def has_feature_gates_first(version: KubeRayVersion) -> bool:
    """Whether the chart passes the feature gates first; without gates, that empty argument hides all flags."""
    return (1, 2, 0) <= version.first_release < (1, 6, 0)


def has_kustomize_arguments(version: KubeRayVersion) -> bool:
    """Whether the container in KubeRay's own kustomization has ``args`` (ray-operator/config/manager/manager.yaml)."""
    return version.first_release >= (1, 3, 0)


def list_chart_versions(constraint: str) -> tuple[KubeRayVersion, ...]:
    """Return the known releases that a version or one of Helm's ranges allows; none if it is neither.

    Ranges are those of Masterminds/semver, such as ``1.x``, ``~1.4.0`` or ``>=1.2.0 <1.5.0``.
    """
    text = constraint.strip()
    if exact := _EXACT.fullmatch(text):
        return tuple(filter(None, [lookup_or_oldest(exact[1])]))
    alternatives = _HYPHEN_RANGE.sub(r">=\1 <=\2", text).split("||")
    if any(_BOUND.sub("", part).strip(", ") or not part.strip() for part in alternatives):
        return ()
    return tuple(
        version
        for version in VERSIONS
        if any(
            all(_is_within((*version.first_release[:2], patch), *bound) for bound in _BOUND.findall(part))
            for part in alternatives
            for patch in (0, _LATE_PATCH)
        )
    )


def _is_within(release: tuple[int, ...], operator: str, major: str, rest: str) -> bool:
    bound = tuple(int(part) for part in f"{major}{rest}".split(".") if part.isdecimal())
    head = release[: len(bound)]
    if operator in ("~", "~>", "^"):
        fixed = bound[: 1 if operator == "^" else 2]
        return head >= bound and release[: len(fixed)] == fixed
    results = {"<": head < bound, "<=": head <= bound, ">": head > bound, ">=": head >= bound, "!=": head != bound}
    return results.get(operator, head[:2] == bound[:2])
