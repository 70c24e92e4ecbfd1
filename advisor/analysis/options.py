"""Settings of analyses and comparisons, each with a default and its reason."""

import math
from typing import Final

import msgspec

from advisor.diagnosis.thresholds import Thresholds
from advisor.errors import UnknownNameError, nearest
from advisor.model.incident import SIMILAR_LOAD_FACTOR, Objective
from advisor.model.inputs.policy import Policy, Positive
from advisor.signals.episodes import CutRules

_VALUE_HINT = "give a number; `kuberay-advisor docs settings` has its meaning and default"

SHARED_NAMES: Final = ("wait_target_seconds", "target_utilisation", "memory_used_ratio")
"""Thresholds that have an alias in ``policy``. The advice must aim at the limits that the findings use, or following
it would not end the finding."""


class ComparisonRules(msgspec.Struct, frozen=True, kw_only=True):
    """Noise between equal runs, and the load differences that a comparison accepts; ratios are 0..1."""

    delay_tolerance: float = 0.2
    """Relative change of the operator delay of similar loads that counts as noise. Equal runs of a real operator on a
    quiet machine differ by up to 8 %, and the delay that a report gives is held to 20 %."""
    least_delay_seconds: float = 2.0
    """Operator delays that differ by less are equal: KubeRay itself waits that long before it looks at a RayCluster
    again, so chance decides that much."""
    tolerance: float = 0.15
    """Relative change of a figure, at equal load, that counts as noise. It is two and a half times the median
    difference between equal runs of a real operator (`kuberay-advisor docs forecast noise`)."""
    tolerance_per_pass: float = 0.6
    """The same for figures per reconcile or per key handed out. Chance determines how many events merge into one
    reconcile: three equal runs took 104 to 144 reconciles for the same Pods."""
    least_seconds: float = 0.1
    """Waits and ready times that differ by less are equal: people do not notice 0.1 s."""
    least_request_seconds: float = 0.01
    """Request times that differ by less are equal: a third of the usual time of a write."""
    least_ratio: float = 0.05
    """Ratios of errors or conflicts that differ by less are equal: up to 5 % of the status writes of a healthy
    recorded operator conflicted, since it reads its own stale cache."""
    load_factor: Positive = SIMILAR_LOAD_FACTOR
    """Loads (clusters, Pods, Pods per cluster) may differ by this factor. Load is taken out in proportion, but waiting
    grows faster than that as workers fill up (M/M/c), so the correction has to stay small."""
    reconciles_factor: Positive = 4.0
    """The same for reconciles, which stand for the load if no object changes show it. They are partly a result:
    one identical load took 104 to 353 passes over the recorded settings, a factor 3.4."""
    fewest_counted: float = 5.0
    """Smaller numbers of objects on both sides are noise, and not compared as a load."""
    paced_depth_ratio: float = 0.1
    """Peak queue depth divided by the episode's reconciles, up to which work counts as paced and not as a burst.
    Recorded operators had 0.02 at most with paced arrivals, and 0.16 at least with bursts. Paced loads are compared by
    their rate, bursts by their size."""
    least_worker_yield: float = 0.5
    """Least gain of throughput for added workers, both as factors; below it most of them were of little use."""


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """Options of an analysis: thresholds, bounds of the advice, cutting of episodes, comparison, objective."""

    thresholds: Thresholds = Thresholds()
    policy: Policy = Policy()
    cut_rules: CutRules = CutRules()
    comparison: ComparisonRules = ComparisonRules()
    objective: Objective = Objective()

    def __post_init__(self) -> None:
        """Give a threshold and its alias the same value; if both were changed, the threshold counts."""
        thresholds, policy = self.thresholds, self.policy
        for name in SHARED_NAMES:
            is_threshold_changed = getattr(thresholds, name) != getattr(Thresholds(), name)
            value = getattr(thresholds if is_threshold_changed else policy, name)
            thresholds = msgspec.structs.replace(thresholds, **{name: value})
            policy = msgspec.structs.replace(policy, **{name: value})
        msgspec.structs.force_setattr(self, "thresholds", thresholds)
        msgspec.structs.force_setattr(self, "policy", policy)


def list_settings(section: type[msgspec.Struct]) -> list[msgspec.structs.FieldInfo]:
    """Return the fields of a section that a user can set."""
    return [field for field in msgspec.structs.fields(section) if field.name != "unstated"]


def override(options: Options, assignments: tuple[str, ...]) -> Options:
    """Return options with ``SECTION.NAME=VALUE`` applied, such as ``thresholds.wait_target_seconds=10``.

    Raises:
        UnknownNameError: there is no such section or name, or the value is no valid number.
    """
    for text in assignments:
        path, _, value = text.partition("=")
        section_name, _, name = path.strip().partition(".")
        section = getattr(options, section_name, None)
        if not isinstance(section, msgspec.Struct):
            raise UnknownNameError(
                f"there is no section {section_name!r}",
                where=f"--set {text}",
                hint=nearest(section_name, [field.name for field in msgspec.structs.fields(Options)]),
            )
        known = {field.encode_name: field for field in list_settings(type(section))}
        if name not in known:
            raise UnknownNameError(
                f"{section_name} has no {name!r}", where=f"--set {text}", hint=nearest(name, sorted(known))
            )
        if isinstance(known[name].default, tuple):
            options = with_setting(options, section_name, known[name].name, tuple(value.replace(",", " ").split()))
            continue
        try:
            number = msgspec.convert(value.strip(), known[name].type, strict=False)
        except msgspec.ValidationError as error:
            raise UnknownNameError(str(error), where=f"--set {text}", hint=_VALUE_HINT) from error
        if number is None or math.isnan(number):
            raise UnknownNameError(
                f"Expected a number, got {'null' if number is None else 'NaN'}", where=f"--set {text}", hint=_VALUE_HINT
            )
        options = with_setting(options, section_name, known[name].name, number)
    return options


def with_setting(options: Options, section_name: str, name: str, value: float | tuple[str, ...]) -> Options:
    """Return options in which one setting, and its alias if it has one, has a value that was checked before."""
    section_names = ("thresholds", "policy") if name in SHARED_NAMES else (section_name,)
    sections = {
        changed: msgspec.structs.replace(getattr(options, changed), **{name: value}) for changed in section_names
    }
    if section_name == "policy":
        sections["policy"] = sections["policy"].mark_stated(name)
    return msgspec.structs.replace(options, **sections)
