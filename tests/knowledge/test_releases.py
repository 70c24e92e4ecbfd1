import pytest

from advisor._legacy.knowledge import ClientLimits, controller_label, effective_limits
from advisor.knowledge.defaults import DEFAULT_CONCURRENCY
from advisor.knowledge.versions import VERSIONS, KubeRayVersion, find_controller, latest, lookup, treated_as


def require_release(text: str) -> KubeRayVersion:
    version = lookup(text)
    assert version is not None
    return version


@pytest.mark.parametrize(
    ("text", "series"),
    [
        ("1.7.0", "1.7"),
        ("v1.6.1", "1.6"),
        ("ray-operator-1.7.0", "1.7"),
        ("kuberay-operator-1.5.0", "1.5"),
        ("quay.io/kuberay/operator:v1.5.1", "1.5"),
        ("localhost:5000/kuberay/operator:v1.2.2", "1.2"),
        ("10.1.2.3:5000/operator:v1.6.0@sha256:0a1b2c", "1.6"),
        ("v1.4.0-rc.0", "1.4"),
        ("1.4.2+build.7", "1.4"),
        ("V1.1.1", "1.1"),
        ("  1.0.0\n", "1.0"),
        ("1.7", "1.7"),
        ("refs/tags/v1.6.0", "1.6"),
        ("1.8.0", "1.8"),
        ("v1.8.0-rc.1", "1.8"),
        ("1.7+", "1.7"),
    ],
)
def test_lookup_reads_versions_tags_charts_and_images(text: str, series: str) -> None:
    assert require_release(text).series == series


@pytest.mark.parametrize(
    "text",
    [
        "",
        "1",
        "0.6.0",
        "v0.5.2",
        "1.7.0.1",
        "1.x",
        "-1.7.0",
        "sha256:0a1b2c",
        "operator@sha256:1111111",
        "10.1.2.3:5000/operator",
        "operator:feeaf72",
        "1.7.0\nx",
        "99999999999.1.0",
    ],
)
def test_lookup_of_old_or_malformed_version_is_none(text: str) -> None:
    assert lookup(text) is None
    assert treated_as(text) is None


@pytest.mark.parametrize(
    "text",
    ["1.9.0", "2.0", "v1.10.0-rc.1", "kuberay-operator-2.1.0", "quay.io/kuberay/operator:nightly", "latest", "Nightly"],
)
def test_a_newer_release_is_treated_as_the_newest_known(text: str) -> None:
    assert lookup(text) is latest()
    assert treated_as(text) == latest().series


@pytest.mark.parametrize("text", ["1.8.0", "1.8.9", "v1.8.0-rc.1", "1.7.0", "1.7+", None])
def test_a_known_release_is_treated_as_itself(text: str | None) -> None:
    assert treated_as(text) is None


def test_newer_patch_release_maps_to_its_series() -> None:
    assert lookup("1.8.9") is latest()


@pytest.mark.parametrize(
    ("text", "controller_runtime", "depth_labels"),
    [
        ("1.3.0", "0.17.5", ("name",)),
        ("v1.3.0-rc.1", "0.17.5", ("name",)),
        ("1.3.1", "0.19.0", ("name", "controller")),
        ("1.3.2", "0.19.0", ("name", "controller")),
        ("1.3", "0.19.0", ("name", "controller")),
    ],
)
def test_the_1_3_series_is_split_by_patch(text: str, controller_runtime: str, depth_labels: tuple[str, ...]) -> None:
    """1.3.1 moved to another controller-runtime than 1.3.0."""
    version = require_release(text)
    assert version.controller_runtime == controller_runtime
    assert version.depth_labels == depth_labels


def test_versions_are_in_order_and_the_last_is_the_latest() -> None:
    releases = [version.first_release for version in VERSIONS]
    assert releases == sorted(set(releases))
    assert latest().series == "1.8"
    assert releases[3:5] == [(1, 3, 0), (1, 3, 1)]


@pytest.mark.parametrize(
    ("series", "qps", "burst"),
    [
        ("1.0", 20.0, 30),
        ("1.1", 20.0, 30),
        ("1.2", 20.0, 30),
        ("1.3", 20.0, 30),
        ("1.4", -1.0, 0),
        ("1.5", 100.0, 200),
        ("1.6", 100.0, 200),
        ("1.7", 100.0, 200),
        ("1.8", 100.0, 200),
    ],
)
def test_default_limits_match_the_series(series: str, qps: float, burst: int) -> None:
    version = require_release(series)
    assert (version.default_qps, version.default_burst) == (qps, burst)


def test_priority_queue_and_client_histograms_start_with_1_7() -> None:
    assert [version.series for version in VERSIONS if version.has_priority_queue] == ["1.7", "1.8"]
    assert [version.series for version in VERSIONS if version.has_client_histograms] == ["1.7", "1.8"]


def test_chart_values_exist_from_1_5_on() -> None:
    with_values = [version.series for version in VERSIONS if version.helm_value_paths]
    assert with_values == ["1.5", "1.6", "1.7", "1.8"]
    assert dict(latest().helm_value_paths)["qps"] == "kubeClient.qps"
    with_file = [version.series for version in VERSIONS if version.configuration_file_carries_settings]
    assert with_file == ["1.6", "1.7", "1.8"]


def test_the_concurrency_flag_reaches_only_rayclusters_up_to_1_1() -> None:
    alone = [version.series for version in VERSIONS if version.concurrency_reaches == ("raycluster",)]
    assert alone == ["1.0", "1.1"]
    assert "raycluster-mtls" not in latest().concurrency_reaches
    assert DEFAULT_CONCURRENCY == 1


@pytest.mark.parametrize("version", VERSIONS, ids=lambda version: str(version.first_release))
def test_each_record_is_consistent(version: KubeRayVersion) -> None:
    controllers = {controller for controller, _ in version.controller_labels}
    assert set(version.concurrency_reaches) <= controllers
    assert version.has_qps_flags == bool(version.helm_value_paths)
    assert bool(version.depth_priorities) == ("priority" in version.depth_labels)


def test_controller_labels_map_both_ways_by_release() -> None:
    assert controller_label(require_release("1.0.0"), "raycluster") == "raycluster-controller"
    assert controller_label(require_release("1.7.0"), "raycluster") == "raycluster"
    assert controller_label(require_release("1.0.0"), "somebody-else") == "somebody-else"
    assert find_controller("raycluster-controller") == "raycluster"
    assert find_controller("rayjob") == "rayjob"
    assert find_controller("somebody-else") == "somebody-else"


@pytest.mark.parametrize(
    ("version", "qps", "burst", "expected"),
    [
        ("1.7.0", None, None, ClientLimits(qps=100.0, burst=200)),
        ("1.7.0", 0.0, 0, ClientLimits(qps=5.0, burst=10)),
        ("1.7.0", -1.0, 500, ClientLimits(qps=-1.0, burst=0)),
        ("1.7.0", 50.0, None, ClientLimits(qps=50.0, burst=200)),
        ("1.4.0", 50.0, 60, ClientLimits(qps=-1.0, burst=0)),
        ("1.3.0", 50.0, 60, ClientLimits(qps=20.0, burst=30)),
    ],
)
def test_effective_limits_follow_flags_and_release(
    version: str, qps: float | None, burst: int | None, expected: ClientLimits
) -> None:
    """0 means client-go's default and negative means no limit; releases without the flags ignore them."""
    assert effective_limits(require_release(version), qps=qps, burst=burst) == expected
