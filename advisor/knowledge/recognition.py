"""Choice of the profile that fits an operator best.

A stated name decides; else the number of matching controllers, then leases, series and labels. Among equal profiles the
first one is chosen.
"""

from collections.abc import Collection, Mapping
from typing import Final

import msgspec

from advisor.knowledge.profile import Profile, matches_pattern
from advisor.knowledge.profiles import GENERIC, KUBERAY, PROFILES
from advisor.model.formatting import format_names

_MAX_NAMED: Final = 4


class SeenOperator(msgspec.Struct, frozen=True, kw_only=True):
    """Observed signs of an operator's kind; ``operator`` is its name if stated."""

    operator: str | None = None
    controllers: Collection[str] = ()
    leases: Collection[str] = ()
    series: Collection[str] = ()
    labels: Mapping[str, Collection[str]] = {}


class ProfileChoice(msgspec.Struct, frozen=True, kw_only=True):
    """A profile and the reason for its choice, as part of a sentence."""

    profile: Profile
    why: str


def recognise_profile(seen: SeenOperator) -> ProfileChoice:
    """Return the profile that fits an operator best."""
    if seen.operator is not None:
        named = next(
            (profile for profile in PROFILES if seen.operator.lower() in profile.recognised_by.operators), None
        )
        if named is not None:
            return ProfileChoice(profile=named, why=f"it is called {seen.operator}")
    best, found = max(((profile, list_matches(profile, seen)) for profile in PROFILES), key=lambda pair: _rank(pair[1]))
    if any(found.values()):
        what, names = next((what, names) for what, names in found.items() if names)
        return ProfileChoice(profile=best, why=f"{what} {format_names(names, _MAX_NAMED)}")
    if seen.operator is not None:
        return ProfileChoice(profile=GENERIC, why=f"no profile is for an operator called {seen.operator}")
    if seen.controllers:
        return ProfileChoice(
            profile=GENERIC,
            why=f"no profile knows its controllers {format_names(sorted(seen.controllers), _MAX_NAMED)}",
        )
    return ProfileChoice(profile=KUBERAY, why="no controller was seen, and nothing indicates another operator")


def list_matches(profile: Profile, seen: SeenOperator) -> dict[str, list[str]]:
    """Return the matching signs by kind, the most significant kind first."""
    signs = profile.recognised_by
    return {
        "by its controllers": sorted(set(signs.controllers).intersection(seen.controllers)),
        "by its lease": [profile.lease] if profile.lease in seen.leases and profile.lease is not None else [],
        "by its series": sorted(
            name for name in seen.series if any(matches_pattern(pattern, name) for pattern in signs.series)
        ),
        "by its labels": sorted(
            f"{label}={value}"
            for label, patterns in signs.labels.items()
            for value in seen.labels.get(label, ())
            if any(matches_pattern(pattern, value) for pattern in patterns)
        ),
    }


def _rank(found: dict[str, list[str]]) -> tuple[int, ...]:
    return tuple(map(len, found.values()))
