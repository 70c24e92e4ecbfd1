"""Example sidecar views for tests and benchmarks."""

from advisor.model.incident import Category, RequestKind
from advisor.model.reason import Loop, ReasonKind
from advisor.model.signal import Quality
from advisor.model.start import StartPhase
from advisor.model.webhooks import PodWebhook
from advisor.sidecar.embedded.operator_pods import PodSettingsView
from advisor.sidecar.export.metrics_collector import SidecarView
from advisor.sidecar.keys.key_state import START_BOUNDS_NS, KeyStateView
from advisor.sidecar.keys.pod_expectations import BlockReason
from advisor.sidecar.keys.request_meter import DELAY_BOUNDS_NS, DelayView
from advisor.sidecar.process import SelfView
from advisor.sidecar.runtime.metrics import ControllerSnapshot, HistogramSnapshot
from advisor.sidecar.views import (
    DURATION_BOUNDS_NS,
    BusyView,
    HotKey,
    KeysView,
    KeyTotal,
    PeaksView,
    PriorityView,
    ShadowView,
)
from advisor.simulator.queueing.controller_loop import ControllerLoop
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.outcome import SUCCESS
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import AddOptions
from advisor.sources.kubernetes.api.client import RequestCounts

KUBERAY = ("raycluster", "rayjob", "rayservice")
PRIORITIES = ("0", "-100")
_MILLISECOND = 1_000_000
_SETTINGS = {"concurrency": 4.0, "qps": 100.0, "burst": 200.0, "cpu_cores": 0.5, "memory_bytes": 512.0 * 2**20}


def durations(*milliseconds: int, bounds_ns: tuple[int, ...] = DURATION_BOUNDS_NS) -> HistogramSnapshot:
    """Build a histogram of the given durations."""
    histogram = DurationHistogram(bounds_ns)
    for duration in milliseconds:
        histogram.observe(duration * _MILLISECOND)
    return HistogramSnapshot.from_histogram(histogram)


def make_busy_view(workers: dict[str, float], quality: Quality = Quality.ESTIMATED) -> BusyView:
    """Build the view of workers that have been active for a minute, by priority."""
    return BusyView(workers=workers, quality=quality, seconds={label: 60.0 * count for label, count in workers.items()})


def priority(number: int = 1, *, is_watched: bool = True, depth_error: float | None = None) -> PriorityView:
    """Build one priority's view; its figures grow with `number`."""
    return PriorityView(
        depth=3 * number if is_watched else None,
        adds=20 * number if is_watched else 0,
        active_workers=number,
        oldest_ready_seconds=1.5 * number if is_watched else None,
        blocked_keys=number if is_watched else 0,
        wait=durations(*(4, 40, 400, 4000) * number) if is_watched else durations(),
        time=durations(*(2, 70, 700, 7000, 70_000) * number),
        results={"success": number, "error": 2 * number, "requeue": 0, "requeue_after": 4 * number},
        depth_error=depth_error,
    )


def delay() -> DelayView:
    """Build the figures of one kind of request."""
    finished = durations(200, 10_000, 39_000, bounds_ns=DELAY_BOUNDS_NS)
    return DelayView(finished=finished, late=2, waiting=3, late_waiting=1, oldest_seconds=12.5)


def key_total(controller: str, key: str, number: int) -> KeyTotal:
    """A key's totals, which grow with `number`."""
    return KeyTotal(
        controller=controller,
        key=key,
        busy_seconds=number / 2,
        reconciles=10 * number,
        errors=number,
        conflicts=number // 2,
    )


def own_controller(name: str, priorities: tuple[str, ...] = PRIORITIES) -> ControllerSnapshot:
    """Snapshot an embedded controller after one reconcile at each priority."""
    queue, now_ns = PriorityQueue(), 0
    loop = ControllerLoop(name, queue, 1)
    loop.start_workers(now_ns)
    for number, label in enumerate(priorities):
        queue.add(now_ns, AddOptions(priority=int(label)), f"team-a/rc-{number}")
        work = loop.begin(now_ns, queue.handoffs.popleft())
        assert work is not None
        now_ns += 3 * _MILLISECOND
        loop.finish(now_ns, work, SUCCESS)
    return ControllerSnapshot.take(loop)


def own_figures() -> SelfView:
    """Build the sidecar's own process, log and scrape figures."""
    return SelfView(
        cpu_seconds=12.5,
        resident_bytes=41_943_040,
        behind_seconds=0.0,
        log_lag_seconds=0.25,
        log_lines={"parsed": 1200, "unreadable": 1, "dropped": 0},
        scrape_interval_seconds=5.0,
        scrape_seconds=1.75,
        scrapes={"ok": 240, "failed": 2},
        component_failures={"scraper": 0, "follower": 1, "watches": 0},
        throttled_seconds=0.5,
    )


def key_state() -> KeyStateView:
    """Build a key state view with example figures."""
    return KeyStateView(
        blocked_keys={BlockReason.STUCK_TERMINATING: 1, BlockReason.CREATE_NOT_SEEN: 0, BlockReason.NOT_SATISFIED: 0},
        lag_seconds={"raycluster": 7.5, "rayjob": 0.0},
        ready_seconds_per_pod={"raycluster": 0.75},
        start_seconds={StartPhase.IMAGE_PULL: HistogramSnapshot((5 * 10**9,), (2, 1), 64 * 10**9)},
        starting={StartPhase.SCHEDULING: 3, StartPhase.STATUS_WRITE: 0},
    )


def full() -> SidecarView:
    """Build a view with log, scrapes, watches and a priority queue."""
    return SidecarView(
        delays={RequestKind.SCALE_UP: delay(), Category.REPAIR: delay()},
        failed_job_count=2,
        last_job_failed_at=1_700_000_000.0,
        webhooks=(PodWebhook(name="policy", is_mutating=False, timeout_seconds=3.0, is_failing_open=True),),
        operator_pods=(PodSettingsView("kuberay", "operator-0", "1.8.0", _SETTINGS),),
        shadows=(
            ShadowView(
                controller="raycluster",
                by_priority={"0": priority(2, depth_error=-1.0), "-100": priority(1, depth_error=0.0)},
                queue_quality=Quality.ESTIMATED,
                time_quality=Quality.EXACT,
                busy=make_busy_view({"0": 2.0, "-100": 1.0, "unknown": 0.0}, Quality.EXACT),
                unattributed_seconds=0.125,
                unlogged_results={"success": 9, "error": 0, "requeue": 0, "requeue_after": 0},
            ),
            ShadowView(
                controller="rayjob",
                by_priority={"0": priority(1)},
                queue_quality=Quality.ESTIMATED,
                time_quality=Quality.LOWER_BOUND,
                busy=make_busy_view({"0": 1.0}),
            ),
        ),
        peaks=PeaksView(
            depth={"raycluster": 41.0, "rayjob": 0.0},
            active_workers={"raycluster": 1.0, "rayjob": 0.0},
            longest_running_seconds={"raycluster": 7.25},
        ),
        keys=KeysView(
            namespace_seconds=(("team-a", 2.5),),
            totals=(
                key_total("raycluster", "team-a/rc-000", 8),
                key_total("raycluster", 'team-b/odd"na\\me', 3),
                key_total("rayjob", "team-a/job-1", 4),
            ),
            rest=(key_total("raycluster", "", 5), key_total("rayjob", "", 0)),
            error_seconds={"raycluster": 0.5, "rayjob": 0.0},
        ),
        loops=(
            Loop(
                kind="RayCluster",
                namespace="team-a",
                name="rc-001",
                step="delete-failed-pods",
                action="replaces its head Pod",
                count=90,
                since=0.0,
                last=30.0,
                per_second=3.0,
                requests_per_second=6.0,
                driver="SysctlForbidden",
            ),
        ),
        hot_keys=(
            HotKey(
                controller="raycluster",
                key="team-a/rc-000",
                writer="annotator",
                busy_share=0.9,
                since=1_795_982_460.0,
            ),
        ),
        key_state=key_state(),
        blocked_objects={("RayJob", ReasonKind.QUOTA_EXCEEDED): 20, ("RayCluster", ReasonKind.IMAGE_PULL_FAILED): 1},
        requests=RequestCounts(
            {("RayCluster", "list"): 3, ("RayCluster", "watch"): 1},
            {("RayCluster", "list"): 0.375, ("RayCluster", "watch"): 0.0625},
            {("RayCluster", "list"): 0.25},
        ),
        controllers=(own_controller("advisor-raycluster"),),
        own=own_figures(),
    )


def worst_case(controllers: tuple[str, ...] = KUBERAY, keys: int = 20) -> SidecarView:
    """Build a view with figures for every controller and priority, maximising series."""
    by_priority = {label: priority(number, depth_error=1.0) for number, label in enumerate(PRIORITIES, 1)}
    peaks = dict.fromkeys(controllers, 3.0)
    kinds = ("RayCluster", "RayJob", "RayService", "Pod", "Service", "Job")
    request_labels = [(kind, verb) for kind in kinds for verb in ("list", "watch")]
    example_state = key_state()
    return SidecarView(
        delays=dict.fromkeys((*RequestKind, *Category), delay()),
        failed_job_count=2,
        last_job_failed_at=1_700_000_000.0,
        operator_pods=[PodSettingsView("kuberay", f"operator-{number}", "1.8.0", _SETTINGS) for number in range(2)],
        shadows=tuple(
            ShadowView(
                controller=controller,
                by_priority=by_priority,
                queue_quality=Quality.ESTIMATED,
                time_quality=Quality.LOWER_BOUND,
                busy=make_busy_view(dict.fromkeys([*by_priority, "unknown"], 1.0)),
                unattributed_seconds=1.0,
                unlogged_results=priority().results,
            )
            for controller in controllers
        ),
        peaks=PeaksView(depth=peaks, active_workers=peaks, longest_running_seconds=peaks),
        keys=KeysView(
            namespace_seconds=tuple((f"team-{number}", 1.0) for number in range(15)),
            totals=tuple(
                key_total(controllers[number % len(controllers)], f"team-{number % 7}/key-{number}", number + 1)
                for number in range(keys)
            ),
            rest=tuple(key_total(controller, "", 9980) for controller in controllers),
            error_seconds=dict.fromkeys(controllers, 0.5),
        ),
        hot_keys=tuple(
            HotKey(
                controller=controller,
                key="team-0/key-0",
                writer="annotator",
                busy_share=0.6,
                since=0.0,
            )
            for controller in controllers
        ),
        key_state=KeyStateView(
            blocked_keys=example_state.blocked_keys,
            lag_seconds=dict.fromkeys(controllers, 9.0),
            ready_seconds_per_pod=dict.fromkeys(controllers, 1.0),
            start_seconds=dict.fromkeys(StartPhase, durations(1, bounds_ns=START_BOUNDS_NS)),
            starting=dict.fromkeys(StartPhase, 1),
        ),
        requests=RequestCounts(
            dict.fromkeys(request_labels, 7),
            dict.fromkeys(request_labels, 0.5),
            {(kind, "list"): 0.25 for kind in kinds},
        ),
        controllers=tuple(own_controller(f"advisor-{controller}") for controller in KUBERAY),
        own=own_figures(),
    )
