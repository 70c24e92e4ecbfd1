from functools import partial
from typing import Final

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from advisor.analysis import Options, load_facts, make_report
from advisor.model.inputs.facts import (
    ClientFacts,
    ConcurrencyChange,
    ControllerFacts,
    DemandFacts,
    ExternalFacts,
    Facts,
    OperatorFacts,
    ProcessFacts,
    ScalingPoint,
)
from advisor.model.inputs.settings import Setting, SettingSource
from advisor.model.signal import Quality, Signal, Window
from advisor.model.signals import (
    ClientSignals,
    ControllerSignals,
    DemandSignals,
    EpisodeKind,
    ExternalSignals,
    KeyLoad,
    LogSignals,
    PriorityDepth,
    ProcessSignals,
    TimeBudget,
)
from advisor.signals.episodes import CutRules
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.signals.operator_signals import OperatorSignals
from tests.messages import Mentions

HOUR: Final = 3600.0
UNTOLD: Final = "not in the facts file"
Group = ControllerSignals | ClientSignals | ProcessSignals | DemandSignals | ExternalSignals | LogSignals | TimeBudget


def signals(facts: Facts) -> OperatorSignals:
    observation = FactsObservation(facts)
    return observation.signals(observation.window)


def controller(facts: ControllerFacts, name: str = "raycluster") -> ControllerSignals:
    return signals(Facts(controllers={name: facts})).controllers[0]


def client(**given: object) -> ClientSignals:
    return signals(Facts(client=msgspec.convert(given, ClientFacts))).client


def known_values(group: Group) -> dict[str, float]:
    """Return the known values; assert that each missing signal has a reason."""
    values: dict[str, float] = {}
    for name in group.__struct_fields__:
        found = getattr(group, name)
        if not isinstance(found, Signal):
            continue
        if found.value is None:
            assert found.missing
        else:
            assert found.origin
            values[name] = found.value
    return values


def test_empty_facts_give_only_missing_signals() -> None:
    operator_signals = signals(Facts())
    assert (
        operator_signals.controllers,
        operator_signals.keys,
        operator_signals.namespaces,
        operator_signals.absent_series,
        operator_signals.queue,
    ) == ((), (), (), (), "unknown")
    for group in (
        operator_signals.client,
        operator_signals.process,
        operator_signals.demand,
        operator_signals.external,
        operator_signals.log,
    ):
        found = [getattr(group, name) for name in group.__struct_fields__]
        reasons = {field.missing for field in found if isinstance(field, Signal)}
        assert all(reason in (UNTOLD, Mentions("no write")) for reason in reasons)
    unknown = Setting(None, SettingSource.UNKNOWN, UNTOLD)
    assert (operator_signals.settings.qps, operator_signals.settings.burst) == (unknown, unknown)
    assert operator_signals.settings.concurrency == Setting(None, SettingSource.UNKNOWN, "max_concurrent_reconciles")
    assert operator_signals.settings.version is None


def test_controller_without_facts_has_no_signals() -> None:
    controller_signals = controller(ControllerFacts())
    assert known_values(controller_signals) == {}
    assert (controller_signals.depth_by_priority, controller_signals.scaling) == ((), ())


def test_controller_facts_become_stated_and_derived_signals() -> None:
    points = (ScalingPoint(workers=4.0, items_per_second=0.3),)
    controller_signals = controller(
        ControllerFacts(
            max_concurrent_reconciles=4.0,
            configured_concurrency=5.0,
            active_workers_mean=3.0,
            utilisation=0.8,
            depth_mean=10.0,
            depth_max=40.0,
            depth_by_priority={"0": 3.0, "-100": 7.0},
            depth_trend_per_second=-0.1,
            adds_per_second=2.0,
            reconciles_per_second=2.5,
            queue_wait_seconds_mean=6.0,
            queue_wait_seconds_p99=30.0,
            reconcile_seconds_mean=1.5,
            reconcile_seconds_p99=4.0,
            longest_running_seconds=550.0,
            error_ratio=0.2,
            terminal_error_ratio=0.1,
            requeue_after_ratio=0.9,
            retries_per_second=1.8,
            hottest_key_share=0.95,
            distinct_keys=2,
            api_calls_per_reconcile=3.0,
            scaling=points,
        )
    )
    assert known_values(controller_signals) == {
        "max_concurrent_reconciles": 4.0,
        "configured_concurrency": 5.0,
        "busy_worker_seconds": 3.0 * HOUR,
        "busy_workers_mean": 3.0,
        "utilisation": 0.8,
        "depth_mean": 10.0,
        "depth_peak": 40.0,
        "depth_trend_per_second": -0.1,
        "backlog_mean": 7.0,  # 10 keys less 3 busy workers
        "backlog_peak": 36.0,  # 40 keys less 4 workers
        "adds_per_second": 2.0,
        "reconciles": 2.5 * HOUR,
        "reconciles_per_second": 2.5,
        "queue_wait_seconds_mean": 6.0,
        "queue_wait_seconds_p99": 30.0,
        "waiting_key_seconds": 10.0 * HOUR,
        "oldest_wait_seconds_peak": 10.0,  # 30 lies in the bucket from 10 to 100 s
        "work_seconds_mean": 1.5,
        "reconcile_seconds_mean": 1.5,
        "reconcile_seconds_p99": 4.0,
        "longest_running_seconds": 550.0,
        "error_ratio": 0.2,
        "errors_per_second": 0.5,
        "terminal_error_ratio": 0.1,
        "requeue_after_ratio": 0.9,
        "delayed_adds_per_second": 1.8,
        "hottest_key_share": 0.95,
        "distinct_keys": 2.0,
        "api_calls_per_reconcile": 3.0,
    }
    assert controller_signals.scaling == points
    assert [
        (depth.priority, depth.mean.value, depth.peak.value, depth.peak.quality)
        for depth in controller_signals.depth_by_priority
    ] == [
        ("0", 3.0, 3.0, Quality.LOWER_BOUND),
        ("-100", 7.0, 7.0, Quality.LOWER_BOUND),
    ]
    assert isinstance(controller_signals.depth_by_priority[0], PriorityDepth)
    assert controller_signals.adds_per_second.origin == "controllers.raycluster.adds_per_second [facts file]"
    assert controller_signals.backlog_mean.quality is Quality.LOWER_BOUND


@pytest.mark.parametrize(
    ("facts", "active", "utilisation"),
    [
        ({"active_workers_mean": 3.0, "max_concurrent_reconciles": 4}, 3.0, 0.75),
        ({"active_workers_mean": 6.0, "max_concurrent_reconciles": 4}, 6.0, None),
        ({"active_workers_mean": 3.0}, 3.0, None),
        ({"utilisation": 0.5, "max_concurrent_reconciles": 4}, 2.0, 0.5),
        ({"utilisation": 0.5}, None, 0.5),
        ({"reconciles_per_second": 2.0, "reconcile_seconds_mean": 0.5, "max_concurrent_reconciles": 4}, 1.0, 0.25),
        ({"reconciles_per_second": 2.0}, None, None),
        ({"utilisation": 0.5, "reconciles_per_second": 2.0, "reconcile_seconds_mean": 0.5}, 1.0, 0.5),
    ],
)
def test_busy_workers_and_utilisation_are_derived(
    facts: dict[str, float], active: float | None, utilisation: float | None
) -> None:
    controller_signals = controller(msgspec.convert(facts, ControllerFacts))
    assert (controller_signals.busy_workers_mean.value, controller_signals.utilisation.value) == (active, utilisation)


@pytest.mark.parametrize(
    ("facts", "mean", "peak"),
    [
        ({"depth_mean": 5.0, "active_workers_mean": 2.0}, 3.0, 3.0),
        ({"depth_mean": 1.0, "active_workers_mean": 2.0}, None, None),
        ({"depth_mean": 5.0}, None, None),
        ({"depth_max": 9.0, "max_concurrent_reconciles": 4}, None, 5.0),
        ({"depth_max": 9.0, "active_workers_mean": 2.0}, None, None),
        ({"depth_max": 3.0, "max_concurrent_reconciles": 4}, None, None),
        ({"depth_mean": 8.0, "depth_max": 9.0, "active_workers_mean": 2.0, "max_concurrent_reconciles": 4}, 6.0, 6.0),
        ({"depth_max": 9.0}, None, None),
    ],
)
def test_backlog_is_depth_minus_workers(facts: dict[str, float], mean: float | None, peak: float | None) -> None:
    controller_signals = controller(msgspec.convert(facts, ControllerFacts))
    assert (controller_signals.backlog_mean.value, controller_signals.backlog_peak.value) == (mean, peak)


@pytest.mark.parametrize(
    ("mean", "quantile", "longest"),
    [
        (None, None, None),
        (6.0, None, 6.0),
        (0.05, 7.0, 1.0),
        (0.05, 99.0, 10.0),
        (None, 10.0, 10.0),
        (20.0, 30.0, 20.0),
        (None, 1e-9, 0.0),
    ],
)
def test_oldest_wait_is_mean_or_lower_bucket_bound(
    mean: float | None, quantile: float | None, longest: float | None
) -> None:
    facts = ControllerFacts(queue_wait_seconds_mean=mean, queue_wait_seconds_p99=quantile)
    assert controller(facts).oldest_wait_seconds_peak.value == longest


def test_hottest_keys_are_unnamed_and_sorted_by_time() -> None:
    operator_signals = signals(
        Facts(
            controllers={
                "raycluster": ControllerFacts(
                    hottest_key_share=0.9, active_workers_mean=1.0, reconciles_per_second=1.0
                ),
                "rayjob": ControllerFacts(hottest_key_share=0.5, active_workers_mean=3.0),
                "rayservice": ControllerFacts(active_workers_mean=0.0),
            }
        )
    )
    assert operator_signals.keys == (
        KeyLoad(
            controller="rayjob",
            namespace="",
            name="",
            reconciles=0,
            busy_seconds=1.5 * HOUR,
            busy_share=0.375,
            errors=0,
            conflicts=0,
            pods_created=0,
        ),
        KeyLoad(
            controller="raycluster",
            namespace="",
            name="",
            reconciles=3240,
            busy_seconds=0.9 * HOUR,
            busy_share=0.9 * HOUR / (4.0 * HOUR),
            errors=0,
            conflicts=0,
            pods_created=0,
        ),
    )


@pytest.mark.parametrize(("active", "share"), [(None, 0.9), (0.0, 0.0), (2.0, 0.9)])
def test_single_controller_keeps_its_hottest_key_share(active: float | None, share: float) -> None:
    facts = ControllerFacts(hottest_key_share=0.9, active_workers_mean=active)
    assert signals(Facts(controllers={"raycluster": facts})).keys[0].busy_share == share


def test_client_facts_become_stated_and_derived_signals() -> None:
    client_signals = client(
        qps=20.0,
        burst=30.0,
        requests_per_second=40.0,
        requests_per_second_by_code={"200": 30.0, "201": 5.0, "409": 1.0, "429": 2.0, "503": 1.0, "403": 1.0},
        write_requests_per_second=12.0,
        limiter_wait_seconds_mean=0.25,
        limiter_wait_seconds_p99=1.0,
        limited_share=0.3,
        request_seconds_mean=0.75,
        request_seconds_p99=2.0,
        conflict_ratio=0.25,
        in_flight=10.0,
    )
    assert known_values(client_signals) == {
        "requests_per_second": 40.0,
        "write_requests_per_second": 12.0,
        "post_requests_per_second": 5.0,
        "request_seconds_mean": 0.75,
        "limiter_wait_seconds_mean": 0.25,
        "limiter_wait_seconds": 0.25 * 40.0 * HOUR,
        "api_seconds_mean": 0.5,
        "write_api_seconds_mean": 0.5,
        "api_seconds": 0.5 * 40.0 * HOUR,
        "limited_share": 0.3,
        "in_flight": 10.0,
        "conflict_ratio": 0.25,
        "conflicts_per_second": 3.0,
        "limiter_wait_seconds_p99": 1.0,
        "request_seconds_p99": 2.0,
        "too_many_requests_ratio": 0.05,
        "server_error_ratio": 0.025,
        "refused_ratio": 0.025,
    }
    assert {code: signal.value for code, signal in client_signals.requests_per_second_by_code.items()}["429"] == 2.0


@pytest.mark.parametrize(
    ("facts", "net"),
    [
        ({"request_seconds_mean": 0.5, "limiter_wait_seconds_mean": 0.2}, 0.3),
        ({"request_seconds_mean": 0.5, "limiter_wait_seconds_mean": 0.9}, 0.0),
        ({"request_seconds_mean": 0.5, "qps": -1}, 0.5),
        ({"request_seconds_mean": 0.5, "qps": -1, "limiter_wait_seconds_mean": 0.2}, 0.5),
        ({"request_seconds_mean": 0.5}, None),
        ({"limiter_wait_seconds_mean": 0.2}, None),
    ],
)
def test_api_time_needs_the_limiter_wait(facts: dict[str, float], net: float | None) -> None:
    client_signals = client(**facts)
    assert client_signals.api_seconds_mean.value == net
    assert client_signals.write_api_seconds_mean.value == net


@pytest.mark.parametrize(
    ("facts", "conflicts", "in_flight"),
    [
        ({"conflict_ratio": 0.5, "write_requests_per_second": 4.0}, 2.0, None),
        ({"conflict_ratio": 0.5}, None, None),
        ({"requests_per_second_by_code": {"409": 3.0}}, 3.0, None),
        ({"requests_per_second": 4.0, "request_seconds_mean": 0.5}, None, 2.0),
        ({"requests_per_second": 4.0}, None, None),
    ],
)
def test_conflicts_and_requests_in_flight_are_derived(
    facts: dict[str, object], conflicts: float | None, in_flight: float | None
) -> None:
    client_signals = client(**facts)
    assert (client_signals.conflicts_per_second.value, client_signals.in_flight.value) == (conflicts, in_flight)


def test_disabled_limiter_has_zero_wait() -> None:
    client_signals = client(qps=-1.0)
    assert (client_signals.limiter_wait_seconds_mean.value, client_signals.limiter_wait_seconds.value) == (0.0, 0.0)


def test_throttling_facts_become_log_signals() -> None:
    operator_signals = signals(Facts(client=ClientFacts(throttle_lines_per_hour=12.0, limiter_wait_seconds_max=17.2)))
    assert known_values(operator_signals.log) == {"throttle_lines": 12.0, "throttle_wait_seconds_peak": 17.2}
    assert operator_signals.log.throttle_wait_seconds_peak.quality is Quality.LOWER_BOUND


def test_concurrency_change_and_retry_bucket_are_kept() -> None:
    change = ConcurrencyChange(from_workers=1.0, to_workers=10.0, helped=False)
    controller_signals = controller(ControllerFacts(concurrency_change=change, retry_qps=10.0, retry_burst=100.0))
    assert controller_signals.concurrency_change == change
    assert known_values(controller_signals) == {"retry_qps": 10.0, "retry_burst": 100.0}
    assert controller(ControllerFacts()).concurrency_change is None


def test_process_facts_become_signals() -> None:
    facts = ProcessFacts(
        cpu_cores=0.1,
        cpu_limit_cores=0.2,
        cpu_throttled_ratio=0.4,
        memory_bytes=480.0,
        memory_limit_bytes=512.0,
        restarts=3,
        oom_kills=1,
        replicas=2,
        leader=True,
        lease_errors_per_hour=0.5,
    )
    operator_signals = signals(Facts(process=facts))
    assert known_values(operator_signals.process) == {
        "cpu_seconds": 360.0,
        "cpu_cores": 0.1,
        "cpu_limit_cores": 0.2,
        "cpu_throttled_ratio": 0.4,
        "memory_bytes": 480.0,
        "memory_limit_bytes": 512.0,
        "restarts": 3.0,
        "oom_kills": 1.0,
        "replicas": 2.0,
        "leader": 1.0,
        "lease_errors_per_hour": 0.5,
    }
    assert operator_signals.settings.cpu_limit_cores == Setting(0.2, SettingSource.STATED, "process.cpu_limit_cores")
    assert operator_signals.settings.memory_limit_bytes == Setting(
        512.0, SettingSource.STATED, "process.memory_limit_bytes"
    )
    assert signals(Facts(process=ProcessFacts(leader=False))).process.leader.value == 0.0


def test_demand_facts_become_signals() -> None:
    demand = DemandFacts(
        objects={"pod": 3},
        resync_seconds=300.0,
        items_in_burst=9.0,
        drain_seconds=4.0,
        api_calls_per_item=2.0,
        clusters_pending=7,
        pods_pending=40,
        pending_seconds=900.0,
    )
    operator_signals = signals(
        Facts(
            demand=demand,
            external=ExternalFacts(
                call_seconds_mean=2.0, timeouts_per_second=0.1, refused_ratio=0.8, refused_per_second=8.7
            ),
            missing_metrics=("x",),
        )
    )
    assert known_values(operator_signals.demand) == {
        "resync_seconds": 300.0,
        "items_in_burst": 9.0,
        "drain_seconds": 4.0,
        "api_calls_per_item": 2.0,
        "clusters_pending": 7.0,
        "pods_pending": 40.0,
        "pending_seconds": 900.0,
    }
    assert {kind: obj.value for kind, obj in operator_signals.demand.objects.items()} == {"pod": 3.0}
    assert known_values(operator_signals.external) == {
        "call_seconds_mean": 2.0,
        "timeouts_per_second": 0.1,
        "refused_ratio": 0.8,
        "refused_per_second": 8.7,
    }
    assert operator_signals.absent_series == ("x",)


@pytest.mark.parametrize(
    ("version", "qps", "expected"),
    [
        (None, 50.0, Setting(50.0, SettingSource.STATED, "client.qps")),
        ("1.4.0", None, Setting(-1.0, SettingSource.VERSION_DEFAULT, "default of KubeRay 1.4")),
        ("1.7.0", None, Setting(None, SettingSource.UNKNOWN, UNTOLD)),
        (None, None, Setting(None, SettingSource.UNKNOWN, UNTOLD)),
        (
            "1.7.0",
            0.0,
            Setting(5.0, SettingSource.STATED, "client.qps of 0, which is client-go's default"),
        ),
    ],
)
def test_qps_is_stated_or_fixed_by_the_release(version: str | None, qps: float | None, expected: Setting) -> None:
    operator_signals = signals(Facts(operator=OperatorFacts(version=version), client=ClientFacts(qps=qps)))
    assert operator_signals.settings.qps == expected
    assert operator_signals.settings.version == version


def test_burst_is_stated_or_fixed_by_the_release() -> None:
    fixed = signals(Facts(operator=OperatorFacts(version="1.4.0")))
    assert fixed.settings.burst == Setting(0.0, SettingSource.VERSION_DEFAULT, "default of KubeRay 1.4")
    assert signals(Facts(client=ClientFacts(burst=0.0))).settings.burst.value == 10.0


def test_concurrency_is_the_smallest_worker_count() -> None:
    one, other = ControllerFacts(max_concurrent_reconciles=10.0), ControllerFacts(max_concurrent_reconciles=2.0)
    operator_signals = signals(Facts(controllers={"raycluster": one, "rayjob": other, "x": ControllerFacts()}))
    assert operator_signals.settings.concurrency == Setting(2.0, SettingSource.STATED, "max_concurrent_reconciles")


@pytest.mark.parametrize(
    ("name", "call", "share"),
    [("rayjob", 1.5, 0.75), ("spark", 1.5, 0.75), ("spark", 9.0, 1.0), ("raycluster", 1.5, 0.0)],
)
def test_external_share_is_call_time_over_reconcile_time(name: str, call: float, share: float) -> None:
    facts = ControllerFacts(active_workers_mean=2.0, reconcile_seconds_mean=2.0)
    made = signals(Facts(controllers={name: facts}, external=ExternalFacts(call_seconds_mean=call))).budget.external
    assert (made.value, made.low, made.high) == (share, share, share)


def test_external_share_needs_busy_workers_and_reconcile_time() -> None:
    stated = ExternalFacts(call_seconds_mean=1.0)
    idle = signals(Facts(controllers={"rayjob": ControllerFacts()}, external=stated))
    assert idle.budget.external.missing == Mentions("no worker ... busy")
    unknown = signals(Facts(controllers={"rayjob": ControllerFacts(active_workers_mean=1.0)}, external=stated))
    assert unknown.budget.external.value == 0.0


def test_facts_are_one_load_episode_of_an_hour() -> None:
    observation = FactsObservation(Facts())
    (episode,) = observation.episodes(CutRules())
    assert (episode.kind, episode.window) == (EpisodeKind.LOAD, Window(0.0, HOUR))
    assert (observation.scrapes, observation.window) == (None, Window(0.0, HOUR))


def test_a_drained_queue_after_the_fact_is_not_read_as_healthy() -> None:
    facts = ControllerFacts(
        max_concurrent_reconciles=4.0,
        depth_mean=0.0,
        active_workers_mean=0.1,
        queue_wait_seconds_mean=30.0,
        reconciles_per_second=1.0,
    )
    report = make_report(load_facts(Facts(controllers={"raycluster": facts})), Options())
    assert [(finding.code.value, finding.severity.value) for finding in report.findings] == [
        ("insufficient-data", "critical")
    ]


def test_quantile_inflated_by_buckets_is_healthy_and_misread() -> None:
    facts = ControllerFacts(
        max_concurrent_reconciles=4.0,
        depth_mean=0.0,
        active_workers_mean=0.1,
        queue_wait_seconds_mean=0.05,
        queue_wait_seconds_p99=7.0,
        reconciles_per_second=1.0,
        error_ratio=0.0,
    )
    report = make_report(load_facts(Facts(controllers={"raycluster": facts})), Options())
    assert [finding.code.value for finding in report.findings] == ["healthy", "metrics-misread"]


NUMBERS: Final = st.sampled_from((0.0, 1e-9, 0.01, 0.5, 1.0, 2.0, 10.0, 90.0, 1e4, 1e15))
_CONTROLLER_FIGURES: Final = (
    *("active_workers_mean", "utilisation", "depth_mean", "adds_per_second", "reconciles_per_second"),
    *("queue_wait_seconds_mean", "reconcile_seconds_mean", "api_calls_per_reconcile"),
)
"""Those that the laws multiply and divide."""
_OF: Final = {
    int: st.sampled_from((0, 1, 3, 500, 10**15)),
    bool: st.booleans(),
    str: st.sampled_from(("1.1.0", "1.7.0", "name")),
}


def _in_range(kind: msgspec.inspect.FloatType, value: float) -> bool:
    return (
        (kind.ge is None or value >= kind.ge)
        and (kind.le is None or value <= kind.le)
        and (kind.gt is None or value > kind.gt)
    )


def parts(kind: type[msgspec.Struct]) -> st.SearchStrategy[dict[str, object]]:
    """Strategy for one facts section: optional fields, any numbers in range."""
    optional: dict[str, st.SearchStrategy[object]] = {}
    for field in msgspec.inspect.type_info(kind).fields:
        types = getattr(field.type, "types", (field.type,))
        found = next(member for member in types if not isinstance(member, msgspec.inspect.NoneType))
        match found:
            case msgspec.inspect.FloatType():
                optional[field.encode_name] = NUMBERS.filter(partial(_in_range, found))
            case msgspec.inspect.IntType():
                optional[field.encode_name] = _OF[int]
            case msgspec.inspect.BoolType():
                optional[field.encode_name] = _OF[bool]
            case msgspec.inspect.StrType():
                optional[field.encode_name] = _OF[str]
            case msgspec.inspect.DictType():
                key = {"objects": "raycluster", "depth_by_priority": "-100"}.get(field.name, "429")
                number = _OF[int] if field.name == "objects" else NUMBERS
                optional[field.encode_name] = st.dictionaries(st.sampled_from((key, "0", "201")), number, max_size=3)
            case msgspec.inspect.LiteralType():
                optional[field.encode_name] = st.sampled_from(found.values)
            case msgspec.inspect.StructType():
                workers = NUMBERS.filter(lambda value: value >= 1.0)
                optional[field.encode_name] = st.fixed_dictionaries(
                    {"from_workers": workers, "to_workers": workers, "helped": _OF[bool]}
                )
            case _:
                points = st.fixed_dictionaries(
                    {"workers": NUMBERS.filter(lambda value: value >= 1.0), "items_per_second": NUMBERS}
                )
                optional[field.encode_name] = st.lists(points, max_size=3)
    return st.fixed_dictionaries({}, optional=optional)


@settings(deadline=None)
@given(
    st.fixed_dictionaries(
        {},
        optional={
            "operator": parts(OperatorFacts),
            "controllers": st.dictionaries(
                st.sampled_from(("raycluster", "rayjob", "spark")), parts(ControllerFacts), max_size=2
            ),
            "client": parts(ClientFacts),
            "external": parts(ExternalFacts),
            "process": parts(ProcessFacts),
            "demand": parts(DemandFacts),
            "missing_metrics": st.lists(st.sampled_from(("workqueue_depth", "x")), max_size=2),
        },
    )
)
@pytest.mark.long
def test_any_facts_give_a_report(given_facts: dict[str, object]) -> None:
    report = make_report(load_facts(msgspec.convert(given_facts, Facts)), Options())
    assert report.findings
    assert all(knob.reason for _, knob in report.advice.knobs())
    assert b"null" not in msgspec.json.encode([figure.value for figure in report.figures.values()])


@pytest.mark.parametrize("zero", _CONTROLLER_FIGURES)
@pytest.mark.long_except("active_workers_mean")
def test_figure_rounded_to_zero_gives_a_report(zero: str) -> None:
    for other in _CONTROLLER_FIGURES:
        facts = Facts(controllers={"raycluster": ControllerFacts(**{other: 0.01, zero: 0.0})})
        assert make_report(load_facts(facts), Options()).findings


@pytest.mark.parametrize(
    ("name", "version"), [(None, "1.4.0"), ("kuberay", "1.4.0"), ("KubeRay-Operator", "1.4.0"), ("spark", None)]
)
def test_version_is_used_only_for_kuberay(name: str | None, version: str | None) -> None:
    made = signals(Facts(operator=OperatorFacts(name=name, version="1.4.0"))).settings
    assert (made.version, made.is_kuberay, made.qps.known) == (version, version is not None, version is not None)
