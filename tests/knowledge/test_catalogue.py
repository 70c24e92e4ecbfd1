import gzip
import itertools
import math
import re
from pathlib import Path

import pytest

from advisor._legacy.knowledge import LIMITED_REQUEST_SECONDS, NEVER_EXPOSED
from advisor.knowledge import METRICS, find_metric
from advisor.knowledge.metrics.metric import Metric
from advisor.knowledge.versions import lookup
from fakes.paths import shared_recordings

BOUND = re.compile(r'le="([^"]+)"')


def require_metric(name: str) -> Metric:
    metric = find_metric(name)
    assert metric is not None, name
    return metric


def recordings(shared: Path) -> list[Path]:
    return [folder / "metrics.om.gz" for folder in shared_recordings(shared).values()]


def test_names_are_unique() -> None:
    assert len({metric.name for metric in METRICS}) == len(METRICS)


@pytest.mark.parametrize("metric", METRICS, ids=lambda metric: metric.name)
def test_each_entry_is_complete(metric: Metric) -> None:
    assert metric.meaning.endswith(".")
    assert metric.not_meaning.endswith(".")
    assert metric.unit
    assert len(metric.labels) == len(set(metric.labels))
    for release in (metric.since, metric.until):
        assert release is None or lookup(release) is not None


@pytest.mark.parametrize("metric", [metric for metric in METRICS if metric.buckets], ids=lambda metric: metric.name)
def test_bucket_bounds_ascend(metric: Metric) -> None:
    assert all(low < high for low, high in itertools.pairwise(metric.buckets))
    assert math.isfinite(metric.buckets[-1])


@pytest.mark.parametrize(
    ("sample", "name"),
    [
        ("workqueue_depth", "workqueue_depth"),
        ("workqueue_queue_duration_seconds_bucket", "workqueue_queue_duration_seconds"),
        ("workqueue_queue_duration_seconds_sum", "workqueue_queue_duration_seconds"),
        ("workqueue_queue_duration_seconds_count", "workqueue_queue_duration_seconds"),
        ("workqueue_queue_duration_seconds_created", "workqueue_queue_duration_seconds"),
        ("workqueue_queue_duration_seconds", "workqueue_queue_duration_seconds"),
        ("workqueue_adds_total", "workqueue_adds_total"),
        ("workqueue_adds", "workqueue_adds_total"),
        ("workqueue_adds_created", "workqueue_adds_total"),
        ("go_memstats_alloc_bytes", "go_memstats_alloc_bytes"),
        ("go_memstats_alloc_bytes_total", "go_memstats_alloc_bytes_total"),
    ],
)
def test_find_resolves_sample_names(sample: str, name: str) -> None:
    assert require_metric(sample).name == name


@pytest.mark.parametrize(
    "name",
    ["", "workqueue", "workqueue_depth_count", "workqueue_depth_total", "workqueue_adds_sum", "_total", "up_sum"],
)
def test_unknown_name_or_impossible_suffix_is_not_found(name: str) -> None:
    assert find_metric(name) is None


@pytest.mark.parametrize("name", NEVER_EXPOSED)
def test_unexposed_series_is_not_catalogued(name: str) -> None:
    assert find_metric(name) is None


def test_every_recorded_series_is_catalogued(data: Path) -> None:
    names = (data / "knowledge" / "recorded_series.txt").read_text(encoding="utf-8").split()
    assert [name for name in names if find_metric(name) is None] == []


@pytest.mark.long
def test_the_list_of_recorded_series_is_current(shared: Path, data: Path) -> None:
    names: set[str] = set()
    for path in recordings(shared):
        text = gzip.decompress(path.read_bytes()).decode()
        names.update(re.findall(r"\n([^#{ \n][^{ \n]*)", f"\n{text}"))
    listed = (data / "knowledge" / "recorded_series.txt").read_text(encoding="utf-8").split()
    assert sorted(names) == listed


def test_bucket_bounds_match_the_recordings(shared: Path) -> None:
    bounds: dict[str, set[float]] = {}
    with gzip.open(recordings(shared)[0], "rt", encoding="utf-8") as lines:
        for line in lines:
            name, _, rest = line.partition("{")
            match = BOUND.search(rest)
            if match is not None:
                bounds.setdefault(name, set()).add(float(match[1]))
    assert bounds
    for name, found in bounds.items():
        assert sorted(found - {math.inf}) == pytest.approx(list(require_metric(name).buckets), rel=1e-9), name


def test_limited_request_threshold_is_a_bucket_bound() -> None:
    assert LIMITED_REQUEST_SECONDS in require_metric("rest_client_rate_limiter_duration_seconds").buckets
