from dataclasses import replace

import pytest
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.openmetrics.exposition import generate_latest as generate_openmetrics
from prometheus_client.parser import text_string_to_metric_families

from advisor.model.signal import Quality
from advisor.sidecar.export.metric_families import ALL, EXPOSED, Section
from advisor.sidecar.export.metrics_collector import MAX_SERIES, SidecarCollector, SidecarView
from advisor.sidecar.keys.key_state import BlockReason, KeyStateView
from advisor.sidecar.process import SelfView
from advisor.sidecar.views import HotKey, KeysView, PeaksView, PriorityView, ShadowView
from advisor.sources.metrics.exposition_parser import ExpositionParser
from fakes.sidecar.views import KUBERAY, durations, full, key_total, make_busy_view, priority, worst_case
from tests.support import Golden


def render_metrics(view: SidecarView, max_series: int = MAX_SERIES) -> str:
    """Render a view in the Prometheus text format."""
    registry = CollectorRegistry()
    registry.register(SidecarCollector(lambda: view, max_series))
    return generate_latest(registry).decode()


def collect_series(view: SidecarView, max_series: int = MAX_SERIES) -> dict[str, float]:
    """Return values by series name and labels; assert that none repeats."""
    lines = [line.rpartition(" ") for line in render_metrics(view, max_series).splitlines() if not line.startswith("#")]
    found = {key: float(value) for key, _, value in lines}
    assert len(found) == len(lines)
    return found


def collect_names(view: SidecarView) -> set[str]:
    return {key.partition("{")[0] for key in collect_series(view)}


def without_watches() -> SidecarView:
    """Build a view from log and scrapes only."""
    whole = full()
    assert whole.own is not None
    return SidecarView(
        shadows=(
            ShadowView(
                controller="raycluster",
                by_priority={"": priority(2, is_watched=False)},
                queue_quality=Quality.ESTIMATED,
                time_quality=Quality.LOWER_BOUND,
                busy=make_busy_view({"": 2.0}),
                unattributed_seconds=0.125,
            ),
        ),
        peaks=whole.peaks,
        keys=whole.keys,
        hot_keys=tuple(replace(key, writer="") for key in whole.hot_keys),
        key_state=KeyStateView(blocked_keys={BlockReason.NOT_SATISFIED: 1}),
        own=replace(whole.own, component_failures={"scraper": 0, "follower": 1}),
    )


def on_classic_queue() -> SidecarView:
    """Build a view of an operator whose queue has no priorities."""
    return SidecarView(
        shadows=(
            ShadowView(
                controller="raycluster",
                by_priority={"": priority(2, depth_error=0.5)},
                queue_quality=Quality.ESTIMATED,
                time_quality=Quality.LOWER_BOUND,
                busy=make_busy_view({"": 2.0}),
            ),
        ),
        peaks=PeaksView(depth={"raycluster": 7.0}),
        keys=KeysView(totals=(), rest=(), error_seconds={}),
    )


@pytest.mark.parametrize(
    ("name", "view"),
    [
        ("full", full()),
        ("without-watches", without_watches()),
        ("classic-queue", on_classic_queue()),
        ("nothing-known", SidecarView()),
        ("just-started", SidecarView(own=SelfView(cpu_seconds=0.25, resident_bytes=1 << 20))),
    ],
)
def test_exposition_matches_golden(golden: Golden, name: str, view: SidecarView) -> None:
    golden.check(f"sidecar/{name}.txt", render_metrics(view))


def test_unknown_figures_are_absent_not_zero() -> None:
    absent = {
        "kuberay_advisor_workqueue_depth",
        "kuberay_advisor_workqueue_adds_total",
        "kuberay_advisor_workqueue_queue_duration_seconds_count",
        "kuberay_advisor_oldest_ready_age_seconds",
        "kuberay_advisor_blocked_keys",
        "kuberay_advisor_shadow_depth_error",
        "kuberay_advisor_generation_lag_seconds",
    }
    assert collect_names(without_watches()) & absent == set()
    assert collect_names(full()) >= absent


def test_unused_priority_has_only_its_depth_error() -> None:
    untouched = PriorityView(
        depth=0,
        adds=0,
        active_workers=0,
        oldest_ready_seconds=None,
        blocked_keys=0,
        wait=durations(),
        time=durations(),
        results={"success": 0, "error": 0, "requeue": 0, "requeue_after": 0},
        depth_error=0.0,
    )
    shadow = ShadowView(
        controller="rayjob",
        by_priority={"0": priority(), "-100": untouched},
        queue_quality=Quality.ESTIMATED,
        time_quality=Quality.EXACT,
        busy=make_busy_view({"0": 1.0}),
    )
    found = [key for key in collect_series(SidecarView(shadows=(shadow,))) if 'priority="-100"' in key]
    assert found == ['kuberay_advisor_shadow_depth_error{controller="rayjob",priority="-100"}']


def test_no_ready_key_is_age_zero() -> None:
    drained = replace(priority(), depth=0, oldest_ready_seconds=None)
    shadow = ShadowView(
        controller="rayjob",
        by_priority={"0": drained},
        queue_quality=Quality.ESTIMATED,
        time_quality=Quality.EXACT,
        busy=make_busy_view({"0": 1.0}),
    )
    ages = [value for key, value in collect_series(SidecarView(shadows=(shadow,))).items() if "oldest_ready_age" in key]
    assert ages == [0]


DELAY_HISTOGRAMS = {"kuberay_advisor_request_delay_seconds", "kuberay_advisor_operator_delay_seconds"}


def list_histograms_with_buckets(found: dict[str, float]) -> set[str]:
    return {key.partition("_bucket{")[0] for key in found if "_bucket{" in key and 'le="+Inf"' not in key}


def test_default_limit_drops_nothing_of_the_worst_case() -> None:
    found = collect_series(worst_case())
    assert found["kuberay_advisor_sidecar_series_dropped"] == 0
    busy = [key for key in found if key.startswith("kuberay_advisor_key_busy_seconds_total")]
    assert len(busy) == 20 + len(KUBERAY)


def test_worst_case_keeps_every_family_and_most_keys_in_577_series() -> None:
    found, whole = collect_series(worst_case(), 577), collect_series(worst_case(), 10_000)
    assert len(found) <= 577
    assert {key.partition("{")[0] for key in found} == {key.partition("{")[0] for key in whole}
    assert len([key for key in found if key.startswith("kuberay_advisor_key_busy_seconds_total")]) >= 18 + len(KUBERAY)
    assert list_histograms_with_buckets(found) == DELAY_HISTOGRAMS


def test_buckets_that_no_dashboard_queries_are_dropped_first() -> None:
    found = collect_series(worst_case(), 663)
    assert list_histograms_with_buckets(found) == {
        *DELAY_HISTOGRAMS,
        "kuberay_advisor_workqueue_queue_duration_seconds",
    }
    assert len([key for key in found if key.startswith("kuberay_advisor_key_busy_seconds_total")]) == 20 + len(KUBERAY)


def test_lightest_keys_are_dropped_first() -> None:
    view = worst_case()
    whole = collect_series(view, 10_000)
    found = collect_series(view, len(whole) - 40)
    assert len(found) <= len(whole) - 40
    missing = whole.keys() - found.keys()
    assert {key.partition("{")[0] for key in missing} == {
        "kuberay_advisor_namespace_busy_seconds_total",
        "kuberay_advisor_key_busy_seconds_total",
        "kuberay_advisor_key_reconciles_total",
        "kuberay_advisor_key_errors_total",
        "kuberay_advisor_key_conflicts_total",
    }
    assert found["kuberay_advisor_sidecar_series_dropped"] == len(missing)
    kept = {value for key, value in found.items() if "key_busy_seconds_total" in key and "other" not in key}
    lost = {whole[key] for key in missing if "key_busy_seconds_total" in key}
    assert min(kept) > max(lost)
    others = [key for key in found if 'object_name="other"' in key]
    assert all(found[key] == whole[key] for key in others)


def test_buckets_are_dropped_after_keys() -> None:
    view = worst_case((*KUBERAY, "raycronjob", "networkpolicy", "raycluster-mtls"))
    found = collect_series(view, 700)
    assert len(found) <= 700
    assert list_histograms_with_buckets(found) == DELAY_HISTOGRAMS
    assert [key for key in found if key.startswith("kuberay_advisor_reconcile_time_seconds_sum")]
    assert [key for key in found if key.startswith("kuberay_advisor_key_busy") and "key-19" in key]
    wanted = len(collect_series(view, 10_000))
    assert found["kuberay_advisor_sidecar_series_dropped"] == wanted - len(found)


@pytest.mark.parametrize("limit", [30, 60, 120, 240, 300, 400, 499])
def test_series_limit_always_holds(limit: int) -> None:
    view = worst_case()
    found = collect_series(view, limit)
    assert len(found) <= limit
    wanted = len(collect_series(view, 10_000))
    assert found["kuberay_advisor_sidecar_series_dropped"] == wanted - len(found)
    assert "kuberay_advisor_sidecar_log_lag_seconds" in found


def test_operator_delay_is_dropped_last() -> None:
    found, whole = collect_series(worst_case(), 183), collect_series(worst_case(), 10_000)
    delays = collect_series(SidecarView(delays=worst_case().delays))
    assert delays.keys() <= found.keys() < whole.keys()


def test_own_controllers_have_fewer_buckets_with_same_sums() -> None:
    found = collect_series(full())
    own = 'controller="advisor-raycluster"'
    time = "controller_runtime_reconcile_time_seconds"
    assert found[f'{time}_bucket{{{own},le="0.1"}}'] == 2
    assert found[f'{time}_bucket{{{own},le="+Inf"}}'] == found[f"{time}_count{{{own}}}"] == 2
    assert found[f"{time}_sum{{{own}}}"] == pytest.approx(0.006)
    assert len([key for key in found if key.startswith(f"{time}_bucket")]) == 2


def test_slow_reconcile_counts_in_the_last_bucket() -> None:
    view = full()
    slow = replace(view.controllers[0].reconcile_time, buckets=(1, *(0 for _ in range(38)), 4, 2))
    found = collect_series(replace(view, controllers=(replace(view.controllers[0], reconcile_time=slow),)))
    buckets = [value for key, value in found.items() if key.startswith("controller_runtime_reconcile_time_seconds_b")]
    assert buckets == [1, 7]


def test_keys_of_the_embedded_operator_have_no_series() -> None:
    assert not [key for key in collect_series(full()) if "object_name" in key and "advisor-" in key]


def test_at_most_ten_hot_keys_are_exposed() -> None:
    hot = [
        HotKey(
            controller="raycluster",
            key=f"ns/k{number}",
            writer="w",
            busy_share=number / 100,
            since=0.0,
        )
        for number in range(30)
    ]
    found = collect_series(SidecarView(hot_keys=hot))
    names = [key for key in found if key.startswith("kuberay_advisor_hot_key")]
    assert len(names) == 10
    assert any('object_name="k29"' in key for key in names)
    assert not any('object_name="k19"' in key for key in names)


def test_both_parsers_read_every_series() -> None:
    text = render_metrics(full())
    parser = ExpositionParser(None, "here:1")
    parser.feed(text.encode())
    ours = parser.finish()
    assert ours.malformed == 0
    assert len(ours.samples) == len(collect_series(full()))
    samples = [sample for family in text_string_to_metric_families(text) for sample in family.samples]
    assert 'odd"na\\me' in {sample.labels.get("object_name") for sample in samples}
    assert len(samples) == len(ours.samples)


def test_openmetrics_output_ends_with_eof() -> None:
    registry = CollectorRegistry()
    registry.register(SidecarCollector(full))
    text = generate_openmetrics(registry).decode()
    assert text.endswith("# EOF\n")


def test_each_scrape_takes_one_view() -> None:
    taken = []

    def take() -> SidecarView:
        taken.append(1)
        return SidecarView()

    registry = CollectorRegistry()
    registry.register(SidecarCollector(take))
    assert taken == []
    generate_latest(registry)
    assert taken == [1]


def test_each_family_is_described_once() -> None:
    assert len({family.name for family in ALL}) == len(ALL)
    assert [section for section in Section for exposed in EXPOSED if exposed.section is section] == [
        exposed.section for exposed in EXPOSED
    ]


def test_every_documented_family_is_exposed() -> None:
    view = full()
    exposed_names = {name.removesuffix("_bucket") for name in collect_names(view)}
    assert {family.name for family in ALL} <= exposed_names


def test_remaining_keys_are_exposed_as_other() -> None:
    view = SidecarView(
        keys=KeysView(totals=(), rest=(key_total("raycluster", "", 4),), error_seconds={"raycluster": 0.25})
    )
    other = '{controller="raycluster",object_name="other",object_namespace=""}'
    assert collect_series(view) == {
        f"kuberay_advisor_key_busy_seconds_total{other}": 2,
        f"kuberay_advisor_key_reconciles_total{other}": 40,
        f"kuberay_advisor_key_errors_total{other}": 4,
        f"kuberay_advisor_key_conflicts_total{other}": 2,
        'kuberay_advisor_key_busy_error_seconds{controller="raycluster"}': 0.25,
        "kuberay_advisor_sidecar_series_dropped": 0,
    }
