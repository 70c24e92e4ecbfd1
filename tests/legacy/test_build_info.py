"""Recognition of a store, which earlier releases offered."""

import pytest

from advisor._legacy.build_info import BuildInfo, StoreKind, recognise_store


@pytest.mark.parametrize(
    ("data", "info"),
    [
        (
            {"version": "2.42.0+ds", "revision": "r", "branch": "b", "buildDate": "", "goVersion": "go1.19"},
            BuildInfo(StoreKind.PROMETHEUS, "2.42.0+ds"),
        ),
        ({"version": "0.36.1", "revision": "r", "goVersion": "go1.22"}, BuildInfo(StoreKind.THANOS, "0.36.1")),
        (
            {"application": "Grafana Mimir", "version": "2.14.0", "features": {"ruler_config_api": "true"}},
            BuildInfo(StoreKind.MIMIR, "2.14.0"),
        ),
        ({"application": "Cortex", "version": "1.16.0"}, BuildInfo(StoreKind.CORTEX, "1.16.0")),
        ({"version": "2.24.0"}, BuildInfo(StoreKind.VICTORIAMETRICS, "")),
        ({"application": "something", "version": "1"}, BuildInfo(StoreKind.UNKNOWN, "1")),
        ({}, BuildInfo(StoreKind.UNKNOWN, "")),
    ],
)
def test_store_kind_is_recognised_from_build_info(data: dict[str, object], info: BuildInfo) -> None:
    assert recognise_store(data) == info
