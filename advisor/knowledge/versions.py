"""KubeRay releases: defaults, exposed series and accepted settings, found by name or by exposed series.

The records come from the tags of ray-project/kuberay: ray-operator/go.mod, ray-operator/main.go and
helm-chart/kuberay-operator. Each contains the changes since the one before it, so a new release is one more
``replace``. An operator's exposed series take precedence over its version. A release newer than all
known ones is treated as the newest of them.
"""

import re
from collections.abc import Collection, Sequence
from typing import Final, Literal, TypeAlias

import msgspec
from msgspec.structs import replace

from advisor.knowledge.metrics.catalogue import find_metric
from advisor.model.setting_table import FLAG_SETTINGS, SETTINGS

QueueKind: TypeAlias = Literal["classic", "priority"]
Release: TypeAlias = tuple[int, int, int]


class KubeRayVersion(msgspec.Struct, frozen=True, kw_only=True):
    """One KubeRay series, or the part of a series from ``first_release`` on."""

    series: str  # major and minor number, as "1.7"
    first_release: Release
    controller_runtime: str
    queue: QueueKind
    default_qps: float  # below zero: the client does not limit
    default_burst: int
    has_qps_flags: bool
    has_client_histograms: bool  # whether request duration and limiter wait of the client are exposed
    depth_labels: tuple[str, ...]  # names of the labels of ``workqueue_depth``
    depth_priorities: tuple[str, ...]  # values of its label ``priority``; empty without that label
    controller_labels: tuple[tuple[str, str], ...]  # pairs of controller and the value of its ``controller`` label
    concurrency_reaches: tuple[str, ...]  # the controllers whose workers ``--reconcile-concurrency`` sets
    configuration_file_carries_settings: bool  # whether the chart's configuration file has concurrency, QPS and Burst
    # Pairs of setting and its path in the chart's values; a missing setting has no value.
    helm_value_paths: tuple[tuple[str, str], ...]

    @property
    def has_priority_queue(self) -> bool:
        """Whether ready keys are ordered by priority."""
        return self.queue == "priority"


_CORE_LABELS: Final = (("raycluster", "raycluster"), ("rayjob", "rayjob"), ("rayservice", "rayservice"))

# Logs are console text without reconcileID.
_V1_0: Final = KubeRayVersion(
    series="1.0",
    first_release=(1, 0, 0),
    controller_runtime="0.11.1",
    queue="classic",
    default_qps=20.0,
    default_burst=30,
    has_qps_flags=False,
    has_client_histograms=False,
    depth_labels=("name",),
    depth_priorities=(),
    controller_labels=(
        ("raycluster", "raycluster-controller"),
        ("rayjob", "rayjob"),
        ("rayservice", "rayservice"),
    ),
    concurrency_reaches=("raycluster",),
    configuration_file_carries_settings=False,
    helm_value_paths=(),
)

# Logs are JSON with reconcileID from this series on; standard output is sampled.
_V1_1: Final = replace(
    _V1_0,
    series="1.1",
    first_release=(1, 1, 0),
    controller_runtime="0.16.3",
    controller_labels=_CORE_LABELS,
)

# Dashboard calls through the API server's proxy have no time-out up to 1.6: a hung head holds a worker without limit.
_V1_2: Final = replace(
    _V1_1,
    series="1.2",
    first_release=(1, 2, 0),
    controller_runtime="0.17.5",
    concurrency_reaches=("raycluster", "rayjob", "rayservice"),
)

# Lines that client-go writes are JSON from this release on.
_V1_3_0: Final = replace(_V1_2, series="1.3", first_release=(1, 3, 0))

_V1_3_1: Final = replace(
    _V1_3_0,
    first_release=(1, 3, 1),
    controller_runtime="0.19.0",
    depth_labels=("name", "controller"),
)

# The client does not limit itself: controller-runtime switched its default off, and KubeRay set none yet. The label
# priority of the depth is always empty up to 1.6, so a store that drops empty labels hides it.
_V1_4: Final = replace(
    _V1_3_1,
    series="1.4",
    first_release=(1, 4, 0),
    controller_runtime="0.21.0",
    default_qps=-1.0,
    default_burst=0,
    depth_labels=("name", "controller", "priority"),
    depth_priorities=("",),
)

# With the chart's configuration.enabled the operator ignores the flags, and the chart's file has no settings yet.
_V1_5: Final = replace(
    _V1_4,
    series="1.5",
    first_release=(1, 5, 0),
    controller_runtime="0.22.1",
    default_qps=100.0,
    default_burst=200,
    has_qps_flags=True,
    helm_value_paths=tuple((name.value, SETTINGS[name].chart_value) for name in FLAG_SETTINGS),
)

# The chart refuses a negative QPS from this series on; the flag itself still takes one.
_V1_6: Final = replace(
    _V1_5,
    series="1.6",
    first_release=(1, 6, 0),
    controller_runtime="0.22.4",
    controller_labels=(*_CORE_LABELS, ("raycronjob", "raycronjob")),
    concurrency_reaches=("raycluster", "rayjob", "rayservice", "raycronjob"),
    configuration_file_carries_settings=True,
)

# A stop may take the whole grace period of 30 s (deadlock in the queue's shutdown), which 1.8 fixed.
_V1_7: Final = replace(
    _V1_6,
    series="1.7",
    first_release=(1, 7, 0),
    controller_runtime="0.24.1",
    queue="priority",
    has_client_histograms=True,
    depth_priorities=("0", "-100"),
    controller_labels=(
        *_CORE_LABELS,
        ("raycronjob", "raycronjob"),
        ("networkpolicy", "networkpolicy"),
        ("raycluster-mtls", "raycluster-mtls"),
    ),
    concurrency_reaches=("raycluster", "rayjob", "rayservice", "raycronjob", "networkpolicy"),
)

# The configuration file's logFileEncoder is obeyed. A worker Pod that cannot be created no longer ends the pass: the
# other worker groups are still served.
_V1_8: Final = replace(
    _V1_7,
    series="1.8",
    first_release=(1, 8, 0),
    controller_runtime="0.25.0",
    controller_labels=(*_V1_7.controller_labels, ("node-event-forwarder", "node-event-forwarder")),
    concurrency_reaches=(*_V1_7.concurrency_reaches, "node-event-forwarder"),
)

VERSIONS: Final[tuple[KubeRayVersion, ...]] = (_V1_0, _V1_1, _V1_2, _V1_3_0, _V1_3_1, _V1_4, _V1_5, _V1_6, _V1_7, _V1_8)

# A tag, chart name or words: "1.7", "KubeRay 1.7", "v1.6.1", "ray-operator-1.7.0", "v1.4.0-rc.0", "v1.5.1+build".
_RELEASE: Final = re.compile(
    r"(?:[a-z][a-z -]*[ -])?v?([0-9]{1,4})\.([0-9]{1,4})(?:\.([0-9]{1,4}))?(?:[-+_].*)?", re.IGNORECASE
)
_ANY_PATCH: Final = 9999
NEWEST_TAGS: Final = frozenset({"nightly", "latest", "master", "main"})
"""Image tags of the newest sources or the newest release."""
_MAX_PLAUSIBLE_SERIES: Final = (VERSIONS[-1].first_release[0] + 1, 2)
"""KubeRay may begin a new major version before this list learns of it, but does not get far into that version."""

# If the first series is missing while the second is present, the release is older than the first series.
_AGE_SERIES: Final = (
    ("controller_runtime_reconcile_timeouts_total", "controller_runtime_reconcile_total"),
    ("controller_runtime_reconcile_panics_total", "controller_runtime_reconcile_total"),
    ("rest_client_request_duration_seconds", "rest_client_requests_total"),
    ("go_sched_latencies_seconds", "go_goroutines"),
)


def lookup(text: str | None) -> KubeRayVersion | None:
    """Return the record of a version, tag, chart name or image reference.

    A text without patch number, such as "1.3", means the newest patch. An older series, and a text without a release
    such as a digest, returns None.
    """
    if text is None:
        return None
    if _is_newer_than_known(text):
        return latest()
    release = parse_release(text)
    if release is None:
        return None
    candidates = [
        version for version in VERSIONS if version.first_release[:2] == release[:2] and version.first_release <= release
    ]
    return candidates[-1] if candidates else None


def lookup_or_oldest(text: str | None) -> KubeRayVersion | None:
    """Return the record of a version as `lookup` does, and the oldest one for a release before all known ones."""
    release = None if text is None else parse_release(text)
    return VERSIONS[0] if release is not None and release < VERSIONS[0].first_release else lookup(text)


def is_plausible_tag(tag: str | None) -> bool:
    """Whether an image's tag has no number, or one that a release of KubeRay can have.

    >>> [is_plausible_tag(tag) for tag in ("v1.9.0", "nightly", "2025.03.1", "rhoai-2.25")]
    [True, True, False, False]
    """
    release = parse_release(tag or "")
    return release is None or release[:2] <= _MAX_PLAUSIBLE_SERIES


def find_qps_upgrade(text: str | None) -> KubeRayVersion | None:
    """Return the first release that can set QPS and Burst; None if this one can, or is unknown."""
    version = lookup_or_oldest(text)
    return None if version is None or version.has_qps_flags else next(new for new in VERSIONS if new.has_qps_flags)


def treated_as(text: str | None) -> str | None:
    """Return the series used for a release newer than all known ones; None for known releases."""
    return latest().series if text is not None and _is_newer_than_known(text) else None


def latest() -> KubeRayVersion:
    """Return the newest known release."""
    return VERSIONS[-1]


def find_controller(label: str) -> str:
    """Return the controller for a value of the label ``controller`` in any release."""
    return _CONTROLLER_OF_LABEL.get(label, label)


def infer_releases(
    *,
    series: Collection[str] = (),
    depth_priorities: Collection[str] | None = None,
    queue_has_controller_label: bool | None = None,
    controllers: Collection[str] = (),
) -> tuple[KubeRayVersion, ...]:
    """Return the releases that are compatible with what an operator exposes, oldest first.

    Present series decide. Missing ones may have been dropped by a store, so they only narrow the result, and are
    ignored if they contradict the present ones. Empty if no known release exposes all these series: another operator,
    a custom build, or a window across an upgrade.

    ``depth_priorities`` are the values of the label ``priority`` on ``workqueue_depth``: empty without that label,
    which stores drop if its value is empty. It and ``queue_has_controller_label`` are None if the series was not seen.
    """
    names = {metric.name for metric in map(find_metric, series) if metric is not None}
    present = tuple(
        version
        for version in VERSIONS
        if _exposes_series(version, names)
        and all(
            version.has_priority_queue if priority else "" in version.depth_priorities
            for priority in depth_priorities or ()
        )
        and (not queue_has_controller_label or "controller" in version.depth_labels)
        and _runs_controllers(version, controllers)
    )
    refined = tuple(
        version
        for version in present
        if not _lacks_expected_series(version, names)
        and not (depth_priorities is not None and not depth_priorities and version.has_priority_queue)
        and not (queue_has_controller_label is False and "controller" in version.depth_labels)
    )
    return refined or present


def common_version(compatible: Sequence[KubeRayVersion]) -> str | None:
    """Return one version text for the result of `infer_releases`.

    "1.7+" stands for all releases from 1.7 on, if they have the same queue, client limits and client series. None if
    the releases differ.
    """
    if len(compatible) == 1:
        return compatible[0].series
    traits = {
        (release.queue, release.default_qps, release.default_burst, release.has_client_histograms)
        for release in compatible
    }
    return f"{compatible[0].series}+" if len(traits) == 1 and compatible[-1] is latest() else None


def is_other_release(first: str, second: str) -> bool:
    """Whether two version texts cannot mean the same release; "1.6" may be 1.6.1, and "1.7+" may be 1.8.0."""
    releases = [parse_release(text.removesuffix("+")) for text in (first, second)]
    if releases[0] is None or releases[1] is None:
        return releases == [None, None] and first != second
    (older, text), (newer, _) = sorted(zip((releases[0], releases[1]), (first, second), strict=True))
    if older[:2] == newer[:2]:
        return newer[2] not in (older[2], _ANY_PATCH)
    return not text.endswith("+")


def _tag(text: str) -> str:
    """Return the tag of an image reference; any other text unchanged."""
    return text.strip().rpartition("/")[2].partition("@")[0].rpartition(":")[2]


def parse_release(text: str) -> Release | None:
    """Return major, minor and patch; None for a digest, a branch or "latest"."""
    match = _RELEASE.fullmatch(_tag(text))
    if match is None:
        return None
    major, minor, patch = match.groups()
    return (int(major), int(minor), _ANY_PATCH if patch is None else int(patch))


def _is_newer_than_known(text: str) -> bool:
    release = parse_release(text)
    return _tag(text).lower() in NEWEST_TAGS if release is None else release[:2] > latest().first_release[:2]


def _first_release(text: str) -> Release:
    """Return the first release of a version such as "1.4" or "1.3.1"."""
    major, minor, patch = (*(int(part) for part in text.split(".")), 0)[:3]
    return (major, minor, patch)


def _exposes_series(version: KubeRayVersion, names: Collection[str]) -> bool:
    for metric in filter(None, map(find_metric, names)):
        if metric.since is not None and version.first_release < _first_release(metric.since):
            return False
        if metric.until is not None and version.first_release >= _first_release(metric.until):
            return False
    return True


def _lacks_expected_series(version: KubeRayVersion, names: Collection[str]) -> bool:
    return any(
        companion in names and absent not in names and _exposes_series(version, (absent,))
        for absent, companion in _AGE_SERIES
    )


def _runs_controllers(version: KubeRayVersion, controllers: Collection[str]) -> bool:
    """Whether this release has all observed KubeRay controllers, and there is at least one."""
    if not controllers:
        return True
    known = [label for label in controllers if label in _CONTROLLER_OF_LABEL]
    labels = {label for _, label in version.controller_labels}
    return bool(known) and labels.issuperset(known)


_CONTROLLER_OF_LABEL: Final = {
    label: controller for version in VERSIONS for controller, label in version.controller_labels
}
