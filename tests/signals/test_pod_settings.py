"""Release and settings from a sidecar's series about the operator's Pods."""

import pytest

from advisor.model.inputs.source_data import Series, Setup
from advisor.model.signal import Window
from advisor.signals.metrics.pod_settings import PodSettings, PodValues
from advisor.signals.samples.series_names import OPERATOR_INFO, OPERATOR_SETTING
from advisor.signals.settings import list_conflicts, select_gap_fillers
from advisor.sources.recordings.pseudonyms import Pseudonyms
from tests.messages import Mentions
from tests.signals.builders import observations, series, store


def exported(pod: str, times: range, version: str = "1.8.0", **values: float) -> list[Series]:
    """Build a sidecar's series about one Pod."""
    labels = {"operator_pod": pod, "pod": "watcher", "instance": "watcher:8090"}
    return [
        series(OPERATOR_INFO, labels | {"version": version}, dict.fromkeys(times, 1.0)),
        *(series(OPERATOR_SETTING, labels | {"setting": name}, dict.fromkeys(times, values[name])) for name in values),
    ]


def leading(times: range, workers: float, started: float = -1000.0, **labels: str) -> list[Series]:
    """Build the operator's own series while a process leads."""
    own = labels | {"controller": "raycluster"}
    return [
        series("controller_runtime_max_concurrent_reconciles", own, dict.fromkeys(times, workers)),
        series("process_start_time_seconds", labels, dict.fromkeys(times, started)),
    ]


ROLLOUT = [
    *leading(range(0, 101, 10), 1, pod="old"),
    *leading(range(130, 201, 10), 8, 105.0, pod="new"),
    # The sidecar is scraped at other times, and shows both Pods for a while.
    *exported("old", range(5, 146, 10), "1.7.0", concurrency=1, qps=20, burst=200, cpu_cores=0.1),
    *exported("new", range(95, 201, 10), concurrency=8, qps=50, burst=200, cpu_cores=0.5),
]


@pytest.mark.parametrize(
    ("end", "version", "workers", "qps", "cores"),
    [(100, "1.7.0", 1, 20, 0.1), (125, "1.7.0", 1, 20, 0.1), (130, "1.8.0", 8, 50, 0.5), (200, "1.8.0", 8, 50, 0.5)],
)
def test_all_settings_change_together_with_the_leader(
    end: float, version: str, workers: float, qps: float, cores: float
) -> None:
    stated = Setup(version="1.5.1", args=("--qps=7", "--reconcile-concurrency=3"))
    observed, window = observations(ROLLOUT, setup=stated), Window(0.0, end)
    settings = observed.settings(window)
    assert settings.version == version
    assert settings.values == {"concurrency": workers, "qps": qps, "burst": 200, "cpu_cores": cores}
    assert observed.signals(window).controllers[0].configured_concurrency.value == workers


@pytest.mark.parametrize(
    ("limits", "cores"), [({"memory_bytes": 2**29}, 0.0), ({"memory_bytes": 2**29, "cpu_cores": 0.5}, 0.5), ({}, None)]
)
def test_pod_with_only_a_memory_limit_is_known_to_have_no_cpu_limit(limits, cores):
    times = range(0, 101, 10)
    observed = observations([*leading(times, 1, pod="one"), *exported("one", times, **limits)])
    assert observed.settings(Window(0.0, 100.0)).cpu_limit_cores.value == cores


def test_change_of_qps_alone_is_a_rollout_and_the_sidecar_is_no_process_of_the_operator() -> None:
    observed = observations(
        [
            *leading(range(0, 101, 10), 1, pod="old"),
            *leading(range(130, 201, 10), 1, 105.0, pod="new"),
            *exported("old", range(5, 106, 10), qps=20),
            *exported("new", range(105, 201, 10), qps=50),
        ]
    )
    assert observed.rollouts == [105.0]
    assert all(time % 10 == 0 for time in observed.scrapes)


@pytest.mark.parametrize(("resized_at", "prevailing_cores"), [(30, 2.0), (170, 0.1)])
def test_cpu_use_of_a_resized_pod_is_judged_by_the_limit_of_most_of_the_time(resized_at, prevailing_cores) -> None:
    times = range(0, 201, 10)
    limits = {time: 0.1 if time < resized_at else 2.0 for time in times}
    resized = series(OPERATOR_SETTING, {"operator_pod": "a", "setting": "cpu_cores"}, limits)
    signals = observations([*leading(times, 1, pod="a"), *exported("a", times), resized]).signals(Window(0.0, 200.0))
    assert (signals.process.cpu_limit_cores.value, signals.settings.cpu_limit_cores.value) == (prevailing_cores, 2.0)


def test_stated_values_fill_what_the_pod_does_not_show() -> None:
    found = [*leading(range(0, 21, 10), 1, pod="a"), *exported("a", range(0, 21, 10), "own-build", qps=50)]
    settings = observations(found, setup=Setup(version="1.6.1", args=("--burst=30",))).settings(Window(0.0, 20.0))
    assert (settings.version, settings.qps.value, settings.burst.value) == ("1.6.1", 50, 30)


def test_pod_that_ran_before_the_sidecar_has_no_values() -> None:
    found = store(*leading(range(0, 21, 10), 1, pod="gone"), *exported("a", range(0, 21, 10), qps=50))
    assert PodSettings(found).get(Window(0.0, 20.0)) == PodValues(None, {})


def test_without_the_leaders_name_only_shared_values_are_known() -> None:
    found = store(
        *leading(range(0, 41, 10), 1, instance="operator:8080"),
        *exported("old", range(0, 21, 10), qps=20, burst=200),
        *exported("new", range(20, 41, 10), qps=50, burst=200),
    )
    assert [PodSettings(found).get(Window(0.0, end)).values for end in (10.0, 20.0, 30.0)] == [
        {"qps": 20, "burst": 200},
        {"burst": 200},
        {"qps": 50, "burst": 200},
    ]


def test_pseudonyms_keep_the_settings() -> None:
    found = store(*map(Pseudonyms().series, ROLLOUT))
    assert PodSettings(found).get(Window(0.0, 200.0)) == PodSettings(store(*ROLLOUT)).get(Window(0.0, 200.0))
    assert not {"old", "new"} & {value for member in found for value in member.labels.values()}


POD = PodValues("1.8.0", {"concurrency": 8.0, "qps": 5.0})


def test_each_conflict_is_named_with_both_values() -> None:
    (note,) = list_conflicts(Setup(version="1.7.0", args=("--qps=20", "--reconcile-concurrency", "2")), POD)
    assert note.message == Mentions("1.8.0 ... 1.7.0 ... concurrency 8 ... 2 ... QPS 5 ... 20")


@pytest.mark.parametrize("stated", [Setup(), Setup(version="v1.8"), Setup(args=("--qps=0", "--burst=9"))])
def test_agreement_or_a_filled_gap_is_no_conflict(stated: Setup) -> None:
    assert list_conflicts(stated, POD) == []


@pytest.mark.parametrize(
    ("version", "args", "is_version_used", "are_args_used"),
    [
        ("1.8.0", ("/manager",), False, False),
        ("own-build", ("/manager",), True, False),
        ("1.8.0", ("/manager", "--config=/etc/config.yaml"), False, True),
        ("1.8.0", ("sh", "-c", "/manager --qps=5"), False, True),
        (None, (), True, True),
    ],
)
def test_stated_setup_is_used_only_where_the_pod_leaves_a_gap(
    version: str | None, args: tuple[str, ...], is_version_used: bool, are_args_used: bool
) -> None:
    used = select_gap_fillers(Setup(version=version, args=args), Setup(version="1.7.0", args=("--qps=20",)))
    assert (used.version is not None, bool(used.args)) == (is_version_used, are_args_used)
