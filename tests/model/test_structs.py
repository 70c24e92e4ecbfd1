"""The model's structs are frozen, slotted, and round-trip through JSON."""

import importlib
import inspect
import pkgutil
from collections.abc import Iterator
from typing import Final

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

import advisor.model
from advisor.model.action import Action, ActionKind, Situation
from advisor.model.advice import (
    Capacity,
    CurvePoint,
    Cut,
    Day,
    DelayCurve,
    DelayForecast,
    HardLoad,
    JobRisk,
    Knob,
    LoadKind,
    MeasuredDelay,
    MemoryKill,
    Occurrence,
    PodForecast,
    Recommendation,
    RolloutTrial,
    Slowdown,
    SlowProbe,
    Status,
    Writes,
)
from advisor.model.chain import Cause, Chain, ChainReport, ChainState, Link, LinkKind, LinkState
from advisor.model.finding import FindingCode, Severity
from advisor.model.first_look import FirstLook, LongWaits
from advisor.model.handover import Handover, StartKind
from advisor.model.harm import FAILED_JOB, Harm, count_harms
from advisor.model.hotspot import Hotspot
from advisor.model.incident import (
    Arrivals,
    Category,
    CategoryShare,
    Delay,
    DelayOrigin,
    Incident,
    LoadDelay,
    Objective,
    Request,
    RequestCount,
    RequestKind,
)
from advisor.model.inputs.change import ChangedSetting, Rollout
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
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.ray_state import NodeGroup, Scaling
from advisor.model.inputs.source_data import (
    JobPlan,
    LogRecord,
    ObjectChange,
    RayDetails,
    Series,
    Setup,
    Subject,
    SubmitterEnd,
)
from advisor.model.inputs.work import HotPeriod, Key, Purpose, Work, WorkInterval, WorkRow
from advisor.model.measurements import Measurements
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook
from advisor.model.readiness import Capability, Costs, Readiness
from advisor.model.reason import KnownBug, Loop, Owner, Reason, ReasonKind, State, Statement, StatementSource
from advisor.model.report import (
    Timeline,
    TimelineSeries,
)
from advisor.model.results import checks
from advisor.model.results.comparison import (
    BacktestRow,
    ChangeBasis,
    ChangeMeasurement,
    ChangePrediction,
    Comparison,
    DelayChange,
    LoadMeasure,
    Outcome,
    PredictionCheck,
    PredictionResult,
    Quantity,
    SettingChange,
    Side,
    Trend,
)
from advisor.model.results.fleet import BlockedObjects, FleetFinding, FleetForecast, FleetPeriod, FleetReadiness
from advisor.model.results.gate import AllowedRange, AllowedRanges, CheckedFigure
from advisor.model.results.load_history import Buckets
from advisor.model.results.whatif import Advised
from advisor.model.server_failures import LevelRejections, UncheckedCalls
from advisor.model.signal import Quality, Signal, Unit, Window, measured, missing
from advisor.model.signals import ApiServerSignals, EpisodeKind, Figures, Webhook
from advisor.model.start import ClusterStart, PodStart, StartPhase, UnreadyClusters, UnreadyGroup
from advisor.model.webhooks import MeasuredWebhook, PodWebhook, WebhookLoad
from advisor.model.worker_time import PollLoad, TimeShare, WorkerTime
from advisor.signals.operator_signals import OperatorSignals
from tests.model import history_examples
from tests.model.struct_examples import ADVICE, FINDING, NOTE, PREDICTION, REPORT, SETTINGS, SOURCE, WINDOW
from tests.report import fleet_examples, whatif_examples
from tests.signals.builders import controller, every, histogram, observations, record, requests

NUMBERS: Final = st.floats(allow_nan=False, allow_infinity=False)
SIGNALS: Final = observations(
    [
        *controller(workers=(1, 1, 1), active=(1, 1, 1), depth=(0, 2, 1), work=(0, 4, 10), adds=(0, 3, 6)),
        requests("409", "PUT", every(10, 0, 1, 2)),
        *histogram(
            "rest_client_request_duration_seconds", {"verb": "PUT"}, total=every(10, 0, 1), count=every(10, 0, 4)
        ),
    ],
    log=[record(1.0), record(3.0)],
).signals(WINDOW)
LOG_RECORD: Final = record(1.0, Subject.THROTTLED, delay_seconds=1.5, detail="/api", exact=True)
CHANGE: Final = ObjectChange(
    t=1.0,
    event="ADDED",
    kind="Pod",
    namespace="team",
    name="p",
    state="ready",
    desired=1,
    ready_workers=1,
    generation=2,
    observed=1,
    phase="Running",
    ready=True,
    cluster="a",
    node_type="worker",
    pod_start=PodStart(created=0.0, ready=1.0),
)
SETUP: Final = Setup(version="1.7.0", args=("--qps=1",), start=0.0, end=1.0)

FACTS: Final = Facts(
    operator=OperatorFacts(name="kuberay", version="1.7.0", queue="priority"),
    controllers={
        "raycluster": ControllerFacts(
            utilisation=1.0,
            depth_by_priority={"0": 1.0},
            scaling=(ScalingPoint(workers=4.0, items_per_second=0.3),),
            concurrency_change=ConcurrencyChange(from_workers=1.0, to_workers=10.0, helped=False),
        )
    },
    client=ClientFacts(qps=-1.0),
    external=ExternalFacts(call_seconds_mean=2.0),
    process=ProcessFacts(leader=True, restarts=1),
    demand=DemandFacts(objects={"pod": 3}, resync_seconds=300.0),
    missing_metrics=("workqueue_depth",),
)
TIMELINE: Final = Timeline(
    bounds=(0.0, 10.0, 20.0),
    series=(TimelineSeries(controller="", quantity="requests", unit="per_second", values=(1.0, None)),),
)
SIDE: Final = Side(
    operator="kuberay",
    version=None,
    verdict="v",
    primary=FindingCode.HEALTHY,
    severity=Severity.INFO,
    episode=EpisodeKind.LOAD,
    episode_seconds=10.0,
)
LOAD_DELAY: Final = LoadDelay(
    origin=DelayOrigin.METRICS,
    kind=RequestKind.RAYJOB,
    since=1.0,
    until=2.0,
    count=60,
    delay_seconds=4.0,
    high_seconds=9.0,
    is_late=False,
    is_complete=True,
    settings={"concurrency": 4.0},
)
COMPARISON: Final = Comparison(
    delays=(DelayChange(before=LOAD_DELAY, after=LOAD_DELAY, trend=Trend.SAME),),
    outcome=Outcome.BETTER,
    summary="s",
    reasons=("r",),
    costs=(),
    notes=("n",),
    before=SIDE,
    after=SIDE,
    settings=(SettingChange(name="qps", before=1.0, after="2", changed=True),),
    load=(LoadMeasure(name="a", title="t", unit="per_second", before=1.0, after=None, ratio=None, alike=None),),
    quantities=(
        Quantity(
            name="wait",
            title="t",
            unit="seconds",
            before=2.0,
            after=1.0,
            change=-1.0,
            ratio=0.5,
            normalised_ratio=None,
            normalised_by="",
            lower_is_better=True,
            tolerance=0.1,
            beyond_noise=True,
            trend=Trend.BETTER,
            decides=True,
        ),
    ),
    predictions=(
        PredictionCheck(
            quantity="wait",
            unit="seconds",
            low=0.5,
            high=2.0,
            then=1.0,
            measured=1.0,
            result=PredictionResult.INSIDE,
        ),
    ),
)

EXAMPLES: Final[tuple[msgspec.Struct, ...]] = (
    MemoryKill(time=1.0, limit_bytes=512.0),
    SlowProbe(time=1.0, limit_cores=0.1),
    JobRisk(is_release_known=True, handover_seconds=21.0),
    Rollout(1.0, (ChangedSetting("qps", 9.0, 5.0),)),
    SubmitterEnd(1.0, pod="head"),
    *count_harms([Harm(kind=FAILED_JOB, subject="RayJob a/b", since=1.0, until=40.0)]),
    Cut(time=1.0, settings=(ChangedSetting("qps", 9.0, 5.0),), load=LOAD_DELAY),
    UncheckedCalls(webhook="policy", since=1.0, until=9.0, count=7, is_over=True, own_count=5),
    Readiness(
        costs=Costs(),
        burst_count=100,
        present=Capability(
            settings={"concurrency": 1.0},
            burst_count=20,
            per_minute=80,
            running_count=20,
            limit="concurrency",
            delay_seconds=25.0,
            meets_objective=False,
        ),
    ),
    MeasuredWebhook(
        webhook=PodWebhook(name="policy", is_mutating=False, timeout_seconds=3.0, is_failing_open=True),
        load=WebhookLoad(since=1.0, until=9.0, call_count=7.0, call_seconds=6.0, workers=1.0),
    ),
    Handover(kind=StartKind.ROLLOUT, began_at=1.0, led_by=20.0, scrape_seconds=10.0),
    Hotspot(clusters=("team-a/shared",), job_count=24, busy_share=0.98, poll_seconds=2.0),
    FirstLook(long_waits=LongWaits(count=225, since=1.0)),
    Slowdown(quick_until=1.0, quick_seconds=0.025, time=60.0, seconds=0.75),
    Arrivals(count=60, seconds=10.0),
    LevelRejections(level="low", since=1.0, until=9.0, count=7, own_count=5),
    Work(
        since=1.0,
        hot_periods=(HotPeriod(key=Key("rayjob", "a", "b"), since=1.0, last=9.0, found_at=5.0, confirmed_at=9.0),),
    ),
    WorkInterval(
        start=1.0,
        end=2.0,
        rows=(WorkRow(Key("rayjob", "a", "b"), Purpose.POLLS, 1.0, 1.0, 2.0),),
        key_counts={},
        polled_counts={},
    ),
    WorkerTime(controller="rayjob", workers=1.0, busy_workers=1.0, places=(TimeShare("cpu", 0.0, 0.1),)),
    PollLoad(controller="rayjob", running_count=9, poll_seconds=0.1, pause_seconds=3.0, workers=1.0, other_workers=0.0),
    Measurements(finished=(), unfinished=(), reasons=()),
    AllowedRanges(schema="kuberay-advisor/allowed/v1", figures={"client.requests_per_second": AllowedRange(most=9.0)}),
    CheckedFigure(name="makespan_seconds", least=None, most=9.0, value=8.0, unit="seconds", is_allowed=True),
    measured(1.5, Unit.SECONDS, origin="o", window=WINDOW, quality=Quality.LOWER_BOUND, low=1.0, high=2.0),
    missing(Unit.RATIO, "off"),
    Buckets((0.1, 1.0), (2.0, 3.0, 3.0)),
    JobPlan(deadline_at=60.0, has_job_id=True),
    Loop(
        kind="RayCluster",
        namespace="team",
        name="a",
        step="create-head",
        action="replaces its head Pod",
        count=3,
        since=0.0,
        last=20.0,
        per_second=0.1,
        requests_per_second=0.2,
        driver="OOMKilled",
    ),
    checks.CheckReport(checks=(checks.Check(checks.Link.LEADER, checks.Outcome.FAILED, "no leader", "wait"),)),
    Request(kind=RequestKind.RAYJOB, subject="RayJob a/b", turns=((1.0, 2.0),), waiting_since=9.0),
    CategoryShare(category=Category.REPAIR, request_count=4, late_count=2),
    Delay(objective=Objective(), origin=DelayOrigin.REQUESTS, met_ratio=0.5, request_count=4, late_count=2),
    Incident(
        since=1.0,
        until=None,
        last_late=9.0,
        delay_seconds=7.0,
        longest_seconds=8.0,
        kinds=(RequestCount(RequestKind.RAYJOB, 2),),
        phases=(IncidentPhase(since=1.0, until=9.0, cause=FINDING.code, finding=FINDING),),
        outlook=Outlook(
            time=9.0, trend=BacklogTrend.GROWS, waiting_count=2, served_per_minute=1.0, arriving_per_minute=9.0
        ),
    ),
    BlockedObjects(namespace="a", reason=ReasonKind.QUEUED, owner=Owner.WORKLOAD, count=2),
    WINDOW,
    SETTINGS,
    FINDING,
    ADVICE,
    PREDICTION,
    SOURCE,
    REPORT,
    SIGNALS,
    LOG_RECORD,
    CHANGE,
    RayDetails(cluster="demo", workers=2, scaling=Scaling(groups=(NodeGroup(name="gpu"),))),
    ChainReport(
        namespace="team",
        time=1.0,
        object_count=1,
        chains=(
            Chain(
                kind="RayJob",
                namespace="team",
                name="a",
                state=ChainState.BLOCKED,
                links=(Link(kind=LinkKind.HEAD, state=LinkState.BLOCKED),),
                cause=Cause(link=LinkKind.HEAD, summary="s"),
            ),
        ),
    ),
    Statement(source=StatementSource.CONTAINER, about="ray-head", exit_reason="OOMKilled", exit_code=137, count=2),
    Reason(
        kind=ReasonKind.QUEUED,
        message="m",
        objects=("RayJob team/a",),
        object_count=1,
        count=1,
        first_seen="2026-01-01T00:00:00Z",
        last_seen="2026-01-01T00:01:00Z",
        next_step="kubectl get rayjobs",
        fix="f",
        summary="s",
        is_ongoing=True,
    ),
    State(is_ongoing=True, since="2026-01-01T00:00:00Z", until=None),
    KnownBug(summary="it hangs", releases="1.1.0", fixed_in="1.1.1", link="https://example.com", is_in_release=True),
    ClusterStart(namespace="team", name="a", seconds=2.0, is_ready=True, phases={StartPhase.SCHEDULING: 2.0}),
    UnreadyClusters(total=2, groups=(UnreadyGroup(phase=StartPhase.SCHEDULING, count=1, names=("a/b",), seconds=9.0),)),
    SETUP,
    NOTE,
    FACTS,
    TIMELINE,
    COMPARISON,
    BacktestRow(
        recording="r", quantity="makespan_seconds", predicted=1.0, low=0.5, high=2.0, measured=1.5, relative_error=None
    ),
    whatif_examples.example(),
    Webhook(name="verify.example.com", is_mutating=True, seconds_mean=0.3),
    ApiServerSignals(
        write_seconds_mean=measured(0.05, Unit.SECONDS, origin="o", window=WINDOW),
        rejected_per_second=missing(Unit.PER_SECOND, "none"),
    ),
    Policy(),
    DelayForecast(
        now_seconds=20.0,
        seconds=2.0,
        low_seconds=1.0,
        high_seconds=4.0,
        meets_objective=True,
        is_simulated=True,
        headroom=2.0,
    ),
    Action(kind=ActionKind.WAIT, situation=Situation.BACKLOG_DRAINS),
    Recommendation(
        status=Status.CHANGE,
        advice=ADVICE,
        since=1.0,
        why="A load missed the objective.",
        objective=Objective(),
        loads=(
            HardLoad(
                kind=LoadKind.RAYJOBS,
                size=300.0,
                occurrences=(Occurrence(since=1.0, until=30.0, settings={"concurrency": 1.0}, is_late=True),),
                capacity=Capacity(
                    time=1.0,
                    tried_workers=32.0,
                    before=Writes(parallel=1.0, seconds=0.2, count=800),
                    after=Writes(parallel=32.0, seconds=2.0, count=800, failed_count=12),
                    workers=4.0,
                    is_harmful=True,
                ),
            ),
        ),
        days=(Day(day="2026-01-31", met_ratio=0.9),),
        pod_forecast=PodForecast(now_per_minute=50.0, per_minute=500.0, low_per_minute=150.0, high_per_minute=500.0),
        trial=RolloutTrial(
            time=1.0,
            workers_before=1.0,
            workers=10.0,
            before=Writes(parallel=1.0, seconds=1.2, count=100),
            after=Writes(parallel=10.0, seconds=1.2, count=1000),
        ),
        curve=DelayCurve(
            setting="concurrency",
            load=0,
            current=1.0,
            recommended=8.0,
            others={"qps": 100.0},
            points=(CurvePoint(value=8.0, seconds=4.0, low_seconds=3.0, high_seconds=6.0, meets_objective=True),),
            measured=(MeasuredDelay(value=1.0, seconds=30.0, time=1.0, is_late=True, settings={"concurrency": 1.0}),),
            allowed_seconds=10.3,
            is_simulated=True,
        ),
    ),
    Advised(values={"qps": 50.0}, step="Set --qps from 5 to 50.", has_problem=True),
    fleet_examples.example(),
    FleetFinding(code=FindingCode.HOT_KEY, severity=Severity.WARNING, lost_ratio=0.5),
    FleetPeriod(code=FindingCode.HOT_KEY, severity=Severity.WARNING, since=1.0, until=None),
    FleetReadiness(kind="RayJob", burst_count=8, per_minute=30, running_count=90, is_assumed=False),
    FleetForecast(then=1.0, low=0.5, high=2.0, simulated=True),
    ChangePrediction(report=7, time=10.0, predictions=(PREDICTION,), reason=""),
    ChangeBasis(report=7, time=10.0, predictions=(), reason="it advised nothing", before=REPORT),
    ChangeMeasurement(report=8, time=20.0, comparison=COMPARISON),
    history_examples.key_history(),
    history_examples.priority_history(),
)


BASES = (Figures, Knob)
"""Fields that other structs share; nothing is only one of these."""


def structs() -> list[type[msgspec.Struct]]:
    found = {
        struct
        for module in pkgutil.walk_packages(advisor.model.__path__, "advisor.model.")
        for _, struct in inspect.getmembers(importlib.import_module(module.name), inspect.isclass)
        if issubclass(struct, msgspec.Struct)
        and struct.__module__.startswith("advisor.model.")
        and not struct.__name__.startswith("_")
        and struct not in BASES
    }
    return sorted(found, key=lambda struct: struct.__qualname__)


def walk_structs(value: object) -> Iterator[msgspec.Struct]:
    """Yield all structs in a value, recursively."""
    if isinstance(value, msgspec.Struct):
        yield value
        for name in value.__struct_fields__:
            yield from walk_structs(getattr(value, name))
    elif isinstance(value, dict):
        for item in value.values():
            yield from walk_structs(item)
    elif isinstance(value, tuple):
        for item in value:
            yield from walk_structs(item)


def test_every_struct_has_an_example() -> None:
    found = {type(value) for example in EXAMPLES for value in walk_structs(example)}
    assert {cls for cls in found if cls.__module__.startswith(advisor.model.__name__)} == set(structs())


@pytest.mark.parametrize("struct", structs(), ids=lambda struct: struct.__qualname__)
def test_is_frozen_and_slotted(struct: type[msgspec.Struct]) -> None:
    example = next(value for example in EXAMPLES for value in walk_structs(example) if type(value) is struct)
    assert struct.__struct_config__.frozen
    assert not hasattr(example, "__dict__")
    field = struct.__struct_fields__[0]
    with pytest.raises(AttributeError, match="immutable type"):
        setattr(example, field, getattr(example, field))


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda example: type(example).__qualname__)
def test_json_round_trip(example: msgspec.Struct) -> None:
    text = msgspec.json.encode(example)
    back = msgspec.json.decode(text, type=type(example))
    assert back == example
    assert msgspec.json.encode(back) == text


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda example: type(example).__qualname__)
def test_json_of_wrong_shape_is_refused(example: msgspec.Struct) -> None:
    with pytest.raises(msgspec.ValidationError):
        msgspec.json.decode(b"[1]", type=type(example))


@given(
    st.builds(
        measured,
        NUMBERS,
        st.sampled_from(Unit),
        origin=st.text(),
        window=st.none() | st.builds(Window, NUMBERS, NUMBERS),
        quality=st.sampled_from(Quality),
        low=st.none() | NUMBERS,
        high=st.none() | NUMBERS,
    )
    | st.builds(missing, st.sampled_from(Unit), st.text())
)
def test_any_signal_round_trips_through_json(signal: Signal) -> None:
    assert msgspec.json.decode(msgspec.json.encode(signal), type=Signal) == signal


def test_signal_without_value_or_reason_is_refused_on_decoding() -> None:
    with pytest.raises(msgspec.ValidationError, match="value or a reason"):
        msgspec.json.decode(b'{"unit":"seconds"}', type=Signal)


def test_signal_json_omits_defaults() -> None:
    assert msgspec.json.encode(measured(1.0, Unit.COUNT, origin="o")) == b'{"unit":"count","value":1.0,"origin":"o"}'


def test_knobs_are_in_display_order() -> None:
    assert ADVICE.knobs() == (
        ("concurrency", ADVICE.concurrency),
        ("qps", ADVICE.qps),
        ("burst", ADVICE.burst),
        ("cpu_cores", ADVICE.cpu_cores),
        ("memory_bytes", ADVICE.memory_bytes),
    )


def test_controller_is_found_by_name_or_none() -> None:
    assert isinstance(SIGNALS, OperatorSignals)
    assert SIGNALS.controller("raycluster") is SIGNALS.controllers[0]
    assert SIGNALS.controller("rayjob") is None


def test_log_record_defaults_are_empty() -> None:
    log_record = LogRecord(time=1.0, subject=Subject.LINE)
    assert (
        log_record.controller,
        log_record.namespace,
        log_record.name,
        log_record.reconcile_id,
        log_record.detail,
    ) == ("", "", "", "", "")
    assert (log_record.delay_seconds, log_record.exact) == (None, False)


def test_series_is_slotted() -> None:
    assert not hasattr(Series("x", {}), "__dict__")
