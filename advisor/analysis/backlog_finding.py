"""Measures the backlog that is there at the end of an observation.

Only the last two minutes of the operator's present process count. An older process had other settings, and what the
workers did ten minutes ago says little about what arrives now.
"""

from bisect import bisect_left
from collections.abc import Iterator
from itertools import pairwise, starmap
from typing import Final

from msgspec.structs import replace

from advisor.advice.loads.backlog import Backlog, Demand
from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.queues import Queue
from advisor.advice.loads.rulings import allow_workers_for_backlog
from advisor.analysis.diagnosing import Diagnosed
from advisor.analysis.options import Options
from advisor.analysis.server_rows import RowReader, find_working_since
from advisor.delay.work import POD_CONTROLLER, TRIAL_SECONDS, Work
from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.model.advice import Writes
from advisor.model.incident import DelayOrigin, Incident
from advisor.model.phase import PhaseKind
from advisor.model.setting_table import SettingName
from advisor.model.signal import Window, divide
from advisor.signals.observations import Observations
from advisor.signals.requests.queue_work import estimate_controller_work
from advisor.signals.work.account import account_for

_RECENT_SECONDS: Final = 30.0
"""A backlog is there now if a request was late within this time."""
_YOUNG_SECONDS: Final = 60.0
"""A script needs up to half a minute to submit a burst, which looks like a stream for another half minute."""
_RISE_PARTS: Final = 3
_RISE_FACTOR: Final = 1.15
"""Work is rising if it has grown by this factor from the first to the last of three parts of two minutes."""
_LAST_RISE_FACTOR: Final = 1.05
"""Work that has grown by less in the last of these parts has levelled off."""
_LASTING_SHARE: Final = 0.7
"""Work is lasting if each part has this share of the last one. A burst makes one part far busier than the others."""
_WRITES_PER_POD: Final = 3.0
"""The Pod, its Event, and its share of the Services and status updates of a small cluster."""


def find_backlog(observed: Observations, diagnosed: Diagnosed, options: Options) -> Backlog | None:
    """Return the backlog behind which requests are late now, or else the lasting work that nearly fills the workers."""
    working_since = find_working_since(observed)
    if diagnosed.measure is None or working_since is None:
        return None
    # The incidents come first, since only they have phases.
    runs = (*diagnosed.incidents, *diagnosed.measure.list_late_runs())
    run = next((run for run in runs if run.until is None), None)
    if run is None:
        return _find_nearly_full(observed, diagnosed, options, working_since)
    is_late_now = observed.answered_scrapes[-1] - run.last_late <= _RECENT_SECONDS
    # While the operator is down or its writes fail, requests do not wait for a worker.
    if not is_late_now or run.leading_phase.kind is not PhaseKind.QUEUE:
        return None
    return _measure_late(run, observed, diagnosed, options, working_since)


def _measure_late(
    incident: Incident, observed: Observations, diagnosed: Diagnosed, options: Options, working_since: float
) -> Backlog | None:
    now = observed.answered_scrapes[-1]
    outage_ends = (phase.until for phase in incident.phases if phase.kind is not PhaseKind.QUEUE)
    since = max((incident.since, working_since, *outage_ends))
    start = max(since, now - TRIAL_SECONDS)
    backlog = _measure(Window(start, now), observed, diagnosed, options, is_late=True)
    if backlog is None or not any(demand.work.waiting_count for demand in backlog.demands):
        return None
    # A backlog that begins right after a rollout may be the harm of that change, whose verdict is then to go back.
    follows_rollout = any(now - time < TRIAL_SECONDS for time in observed.all_rollouts)
    is_inherited = since > incident.since or follows_rollout
    backlog = replace(
        backlog, since=incident.since, is_inherited=is_inherited, is_measured=now - since >= TRIAL_SECONDS
    )
    if not backlog.is_inherited and now - since < _YOUNG_SECONDS:
        backlog = _drop_arrivals(backlog)
    if (outlook := incident.outlook) is None:
        return backlog
    return replace(backlog, clearing_seconds=None if outlook.clears_at is None else outlook.clears_at - outlook.time)


def _drop_arrivals(backlog: Backlog) -> Backlog:
    """Return a young backlog with only the work that waits. Its first minute cannot tell a burst from a stream."""
    demands = tuple(demand._replace(work=demand.work._replace(arriving_workers=0.0)) for demand in backlog.demands)
    clearing_seconds = max(demand.work.waiting_seconds / demand.busy_workers for demand in demands)
    return replace(backlog, demands=demands, clearing_seconds=clearing_seconds)


def _find_nearly_full(
    observed: Observations, diagnosed: Diagnosed, options: Options, working_since: float
) -> Backlog | None:
    """Return the work that has kept a controller's workers nearly full for six minutes, although nothing is late."""
    now = observed.answered_scrapes[-1]
    bounds = [now - TRIAL_SECONDS * count for count in range(_RISE_PARTS, -1, -1)]
    if bounds[0] < max(working_since, observed.answered_scrapes[0]):
        return None
    parts = list(starmap(Window, pairwise(bounds)))
    for controller in observed.controllers:
        busy_seconds = [controller.busy_seconds(part) or 0.0 for part in parts]
        full_seconds = options.policy.target_utilisation * TRIAL_SECONDS * (controller.concurrency(parts[-1]) or 0.0)
        is_nearly_full = busy_seconds[-1] >= full_seconds > 0.0
        is_lasting = min(busy_seconds) >= _LASTING_SHARE * busy_seconds[-1]
        if not (is_nearly_full and is_lasting):
            continue
        if (backlog := _measure(parts[-1], observed, diagnosed, options, is_late=False)) is not None:
            has_risen = busy_seconds == sorted(busy_seconds) and busy_seconds[-1] >= _RISE_FACTOR * busy_seconds[0]
            is_rising = has_risen and busy_seconds[-1] >= _LAST_RISE_FACTOR * busy_seconds[-2]
            return replace(backlog, since=bounds[0], is_rising=is_rising)
    return None


def _measure(
    window: Window, observed: Observations, diagnosed: Diagnosed, options: Options, *, is_late: bool
) -> Backlog | None:
    """Return the backlog of a window that ends now; None if no controller's workers were full in it."""
    scrapes = observed.answered_scrapes
    # A rate needs two scrapes. If only one lies within a young backlog, the scrape before it is the other.
    first = min(bisect_left(scrapes, window.start), len(scrapes) - 2)
    window = Window(scrapes[first], scrapes[-1])
    diagnosis = diagnosed.diagnose(window)
    case = diagnosis.case
    writes = RowReader(observed, options).measure_pods(window)
    load = make_load(diagnosis, options.policy, is_late=True, has_new_objects=writes is not None)
    queues = (replace(queue, is_short=_lacks_workers(queue, case, is_late=is_late)) for queue in load.queues)
    rulings = allow_workers_for_backlog(load.rulings, diagnosis)
    load = replace(load, has_just_begun=True, queues=tuple(queues), rulings=rulings)
    demands = tuple(_list_demands(load, writes, case, observed, diagnosed))
    if not demands:
        return None
    usage = load.queues[0].usage
    return Backlog(
        since=window.start,
        is_late=is_late,
        load=load,
        demands=demands,
        writes=writes,
        used_qps=(usage[SettingName.QPS] or 0.0) if writes is None else writes.per_second,
        used_cores=usage[SettingName.CPU] or 0.0,
        has_priorities=case.signals.queue == "priority",
        has_starved_objects=bool(case.signals.starved),
    )


def _lacks_workers(queue: Queue, case: Case, *, is_late: bool) -> bool:
    """Whether the setting would give a controller workers that it can use.

    A late request shows that only if keys queued: one large scale-up is late with any number of workers. Before
    anything is late, it is enough that the workers are nearly always busy.
    """
    controller = case.signals.controller(queue.controller)
    if controller is None or not causes.does_flag_reach(case.signals, queue.controller):
        return False
    if is_late:
        return case.has_backlog(controller)
    return controller.utilisation.at_least(case.thresholds.target_utilisation)


def _list_demands(
    load: Load, writes: Writes | None, case: Case, observed: Observations, diagnosed: Diagnosed
) -> Iterator[Demand]:
    """Yield the work of each controller whose workers were full."""
    for queue in load.queues:
        if queue.is_short and queue.utilisation:
            yield Demand(
                work=_measure_work(queue.controller, case, observed, diagnosed),
                busy_workers=queue.utilisation * queue.workers,
                working_share=queue.working_workers / queue.workers,
                cpu_share=_estimate_cpu_share(queue.controller, writes, case),
            )


def _estimate_cpu_share(name: str, writes: Writes | None, case: Case) -> float:
    """Return the share of the operator's CPU time that grows if one controller gets more done.

    While the RayClusters of a sweep wait, its RayJobs are polled every 3 s. That can be most of the CPU time, and it
    stays the same with more workers. In the lab, a write costs about as much CPU time as a reconcile.
    """
    rates = {series.controller: series.reconciles_per_second.or_else(0.0) for series in case.signals.controllers}
    all_writes_per_second = case.signals.client.write_requests_per_second.or_else(0.0)
    own_writes_per_second = all_writes_per_second
    if name == POD_CONTROLLER and writes is not None:
        own_writes_per_second = min(all_writes_per_second, _WRITES_PER_POD * writes.per_second)
    return divide(rates[name] + own_writes_per_second, sum(rates.values()) + all_writes_per_second) or 1.0


def _measure_work(name: str, case: Case, observed: Observations, diagnosed: Diagnosed) -> Work:
    """Return a controller's work: by its requests if they show what each of them needs, and otherwise by metrics."""
    window, measure, controller = case.episode.window, diagnosed.measure, case.signals.controller(name)
    assert measure is not None
    assert controller is not None
    time = account_for(controller, case.signals)
    has_requests = measure.delay.origin is DelayOrigin.REQUESTS
    if has_requests and name == POD_CONTROLLER and time is not None and time.pod_seconds is not None:
        work = measure.measure_work(Window(window.start, measure.now), time)
        if work.waiting_count:
            return work
    return estimate_controller_work(observed.select_series(), window, name)
