from collections.abc import Collection

import pytest

from advisor.knowledge.versions import VERSIONS, common_version, infer_releases, lookup

CORE = ("raycluster", "rayjob", "rayservice")
BASE = (
    "controller_runtime_reconcile_total",
    "rest_client_requests_total",
    "workqueue_depth",
    "go_goroutines",
)
PANICS = "controller_runtime_reconcile_panics_total"
TIMEOUTS = "controller_runtime_reconcile_timeouts_total"
LATENCIES = "go_sched_latencies_seconds_bucket"
CONVERSION = "controller_runtime_conversion_webhook_panics_total"
DURATION = "rest_client_request_duration_seconds_count"
FROM_1_7 = ["1.7.0", "1.8.0"]
LIMITER = "rest_client_rate_limiter_duration_seconds_sum"


def infer_first_releases(
    series: Collection[str] = (),
    priorities: Collection[str] | None = None,
    labelled: bool | None = None,
    controllers: Collection[str] = CORE,
) -> list[str]:
    """Return the first release of each compatible version."""
    versions = infer_releases(
        series=series, depth_priorities=priorities, queue_has_controller_label=labelled, controllers=controllers
    )
    return [".".join(map(str, version.first_release)) for version in versions]


def test_full_feature_set_means_1_7_or_newer() -> None:
    series = (*BASE, PANICS, TIMEOUTS, LATENCIES, CONVERSION, DURATION, LIMITER)
    assert infer_first_releases(series, {"0", "-100"}, labelled=True) == FROM_1_7


@pytest.mark.parametrize(
    ("series", "priorities", "controllers"),
    [
        ((TIMEOUTS,), None, ()),
        ((LIMITER,), None, ()),
        ((), {"0"}, ()),
        ((), {"exceeded_cardinality_limit"}, ()),
        ((), None, {"raycluster-mtls", "raycluster"}),
    ],
)
def test_one_feature_since_1_7_is_enough(
    series: Collection[str], priorities: Collection[str] | None, controllers: Collection[str]
) -> None:
    assert infer_first_releases(series, priorities, controllers=controllers) == FROM_1_7


def test_a_limiter_that_is_off_does_not_exclude_1_7() -> None:
    series = (*BASE, PANICS, TIMEOUTS, LATENCIES, CONVERSION, DURATION)
    assert infer_first_releases(series, {"0"}, labelled=True) == FROM_1_7


@pytest.mark.parametrize("priorities", [{""}, set()], ids=["scraped", "from a store that drops empty labels"])
def test_series_of_1_6_fit_1_5_but_not_1_7(priorities: Collection[str]) -> None:
    """1.5 and 1.6 expose the same series, and a store may drop the empty priority label."""
    series = (*BASE, PANICS, LATENCIES, CONVERSION)
    assert infer_first_releases(series, priorities, labelled=True) == ["1.5.0", "1.6.0"]


def test_raycronjob_without_timeouts_means_1_6() -> None:
    series = (*BASE, PANICS, LATENCIES, CONVERSION)
    assert infer_first_releases(series, {""}, labelled=True, controllers=(*CORE, "raycronjob")) == ["1.6.0"]


def test_node_event_forwarder_means_1_8() -> None:
    assert infer_first_releases(BASE, {"0"}, labelled=True, controllers=(*CORE, "node-event-forwarder")) == ["1.8.0"]


@pytest.mark.parametrize(
    ("first", "last", "version"),
    [
        ("1.7", "1.8", "1.7+"),
        ("1.8", "1.8", "1.8"),
        ("1.4", "1.4", "1.4"),
        ("1.5", "1.6", None),
        ("1.6", "1.8", None),
        ("1.0", "1.8", None),
    ],
)
def test_common_version_names_one_release_or_an_open_range(first: str, last: str, version: str | None) -> None:
    series = [version.series for version in VERSIONS]
    compatible = VERSIONS[series.index(first) : series.index(last) + 1]
    assert common_version(compatible) == version
    if version is not None:
        assert lookup(version) is compatible[0]


def test_no_compatible_release_has_no_version() -> None:
    assert common_version(()) is None


def test_panics_without_full_go_metrics_mean_1_3_1() -> None:
    assert infer_first_releases((*BASE, PANICS), set(), labelled=True) == ["1.3.1"]


def test_missing_controller_label_means_1_1_to_1_3_0() -> None:
    assert infer_first_releases(BASE, set(), labelled=False) == ["1.1.0", "1.2.0", "1.3.0"]


def test_old_raycluster_controller_name_means_1_0() -> None:
    assert infer_first_releases(BASE, set(), labelled=False, controllers=("raycluster-controller", "rayjob")) == [
        "1.0.0"
    ]


def test_object_metric_names_separate_releases_at_1_4() -> None:
    assert infer_first_releases(("ray_operator_clusters_created_total",)) == ["1.1.0", "1.2.0", "1.3.0", "1.3.1"]
    assert infer_first_releases(("kuberay_cluster_info",))[0] == "1.4.0"


def test_no_known_series_leaves_all_releases() -> None:
    assert infer_releases() == VERSIONS
    assert infer_releases(series=("somebody_elses_series", "up")) == VERSIONS


def test_standby_is_identified_by_client_histograms() -> None:
    series = ("leader_election_master_status", "rest_client_requests_total", DURATION)
    assert infer_first_releases(series, controllers=()) == FROM_1_7


def test_present_feature_outweighs_missing_series() -> None:
    """A store may have dropped series that the release exposes."""
    assert infer_first_releases(BASE, {"0"}, labelled=True) == FROM_1_7


def test_another_operator_is_no_kuberay_release() -> None:
    assert infer_first_releases(BASE, {"0"}, labelled=True, controllers=("cronjobset",)) == []


def test_foreign_controllers_beside_kuberay_are_ignored() -> None:
    assert infer_first_releases((TIMEOUTS,), controllers=("advisor-raycluster", "raycluster")) == FROM_1_7


def test_a_window_across_an_upgrade_fits_no_release() -> None:
    assert infer_first_releases((), {"", "0"}) == []
