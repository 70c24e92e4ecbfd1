"""Choice of the profile that fits an operator best.

A stated name decides; else the number of matching controllers, then leases, series and labels. Among equal profiles the
first one is chosen. Without any sign, KubeRay is assumed, and the choice says so.
"""

from collections.abc import Collection, Mapping
from typing import Final

import msgspec

from advisor.knowledge.profile import Profile, matches_pattern
from advisor.knowledge.profiles import GENERIC, KUBERAY, PROFILES
from advisor.model.formatting import format_names

_MAX_NAMED: Final = 4
_MAX_BESIDE_ONE_MATCH: Final = 8
"""Among more controllers, or beside another program's series, one known name such as "bucket" is a coincidence."""
FIND_OPERATOR: Final = (
    "KubeRay's operator has its own metrics: kubectl port-forward deployment/kuberay-operator 8080 in its namespace, "
    "then curl localhost:8080/metrics; or use analyze --kubernetes"
)


class SeenOperator(msgspec.Struct, frozen=True, kw_only=True):
    """Observed signs of an operator's kind; ``operator`` is its name if stated."""

    operator: str | None = None
    controllers: Collection[str] = ()
    leases: Collection[str] = ()
    series: Collection[str] = ()
    labels: Mapping[str, Collection[str]] = {}
    typical_series: str | None = None  # a series with the program's usual prefix; None for KubeRay


class ProfileChoice(msgspec.Struct, frozen=True, kw_only=True):
    """A profile and the reason for its choice, as part of a sentence."""

    profile: Profile
    why: str
    program: str = ""  # what an operator without a profile seems to be, by the prefix of its own series
    is_assumed: bool = False  # whether nothing shows which operator it is


def recognise_profile(seen: SeenOperator, *, is_about_ray: bool = False) -> ProfileChoice:
    """Return the profile that fits an operator best; ``is_about_ray`` if the input has Ray's objects, Pods or log."""
    if seen.operator is not None:
        named = next(
            (profile for profile in PROFILES if seen.operator.lower() in profile.recognised_by.operators), None
        )
        if named is not None:
            return ProfileChoice(profile=named, why=f"it is called {seen.operator}")
    candidates = ((profile, list_matches(profile, seen)) for profile in PROFILES)
    best, matches = max(candidates, key=lambda pair: [len(names) for names in pair[1].values()])
    if any(matches.values()):
        what, names = next((what, names) for what, names in matches.items() if names)
        return ProfileChoice(profile=best, why=f"{what} {format_names(names, _MAX_NAMED)}")
    if seen.operator is not None:
        return ProfileChoice(profile=GENERIC, why=f"no profile is for an operator called {seen.operator}")
    if seen.typical_series is not None:
        program = seen.typical_series.partition("_")[0]
        return ProfileChoice(profile=GENERIC, why=f"most of its own series begin with {program}_", program=program)
    if seen.controllers:
        has_other_library = bool(seen.series) and not any(
            name.startswith("controller_runtime_") for name in seen.series
        )
        return ProfileChoice(
            program="unknown" if has_other_library else "",
            profile=GENERIC,
            why=f"no profile knows its controllers {format_names(sorted(seen.controllers), _MAX_NAMED)}",
        )
    why = "no controller was seen, and nothing indicates another operator"
    return ProfileChoice(profile=KUBERAY, why=why, is_assumed=not is_about_ray)


def list_matches(profile: Profile, seen: SeenOperator) -> dict[str, list[str]]:
    """Return the matching signs by kind, the most significant kind first."""
    signs = profile.recognised_by
    controllers = sorted(set(signs.controllers).intersection(seen.controllers))
    is_foreign = seen.typical_series is not None and len(seen.controllers) > 1
    is_chance = len(controllers) == 1 and (is_foreign or len(seen.controllers) > _MAX_BESIDE_ONE_MATCH)
    series = {*seen.series, *filter(None, [seen.typical_series])}
    return {
        "by its controllers": [] if is_chance else controllers,
        "by its lease": [profile.lease] if profile.lease in seen.leases and profile.lease is not None else [],
        "by its series": sorted(
            name for name in series if any(matches_pattern(pattern, name) for pattern in signs.series)
        ),
        "by its labels": sorted(
            f"{label}={value}"
            for label, patterns in signs.labels.items()
            for value in seen.labels.get(label, ())
            if any(matches_pattern(pattern, value) for pattern in patterns)
        ),
    }


def describe_other_program(seen: SeenOperator) -> tuple[str, str] | None:
    """Return a message and a hint if the series are of a program that shows no controller, lease or client."""
    has_client = any(name.startswith("rest_client_") for name in seen.series)
    if seen.typical_series is None or seen.controllers or seen.leases or has_client:
        return None
    program = seen.typical_series.partition("_")[0]
    if program in ("ray", "autoscaler"):
        return "these are the metrics of a Ray head or worker, not of an operator", FIND_OPERATOR
    return (
        f"these seem to be the metrics of {program} ({seen.typical_series}), not of KubeRay, and show no work queue",
        f"state what is known of its controllers in a facts file. {FIND_OPERATOR}",
    )
