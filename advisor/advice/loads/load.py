"""Reduces one episode to a `Load`: all that the choice of settings needs to know of it, without its samples.

An *episode* is a period with one kind of work, such as a burst. Its samples are large and soon gone, but its load is
small enough to be stored for weeks. A load has three parts:

- The *rulings* say whether a higher value of each setting is needed, useless or harmful (`rulings.py`).
- The *queues* and *rates* are the means from which formulas predict other settings (`queues.py`).
- The *reproduction* is a calibrated simulation, if the simulator matched what was measured and can predict other
  settings (`simulated_predictions.py`).

Suppose that 60 RayJobs arrive while the operator has one worker, and wait 45 s on average. Their load has the cause
"workers saturated", `delay_seconds` 45 and `request_count` 60. Its rulings say that more workers are needed, and that
more QPS may help. If the burst began within the data, and the data ends 90 s later while several RayClusters still wait
for that worker, the load also `has_just_begun`, because nobody knows yet how large the burst will get.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import tee
from statistics import fmean, median_low
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from advisor.advice.loads.queues import Queue, Rates, measure_queues, measure_rates
from advisor.advice.loads.rulings import (
    Effect,
    Rulings,
    allow_workers_beside_hot_key,
    has_queued,
    is_calm,
    lacks_capacity,
    may_fill_server,
    read_rulings,
    set_resync_aside,
)
from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis
from advisor.knowledge.deadlines import SUBMITTER_TIMEOUT_SECONDS
from advisor.knowledge.defaults import RAYJOB_POLL_SECONDS
from advisor.model.finding import FindingCode
from advisor.model.incident import Category, Objective, Request
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.signal import Window

if TYPE_CHECKING:
    from advisor.simulator.fitting.calibration import RandomSource
    from advisor.simulator.fitting.operating_point import OperatingPoint

_MAX_BURST_SECONDS: Final = 300.0
"""An episode with a backlog may be only a part of a burst if it is shorter than this and touches one end of the data.
An episode of at least this length counts as a whole load, whatever came before or follows. So does an episode that
covers all of the data. This length is the usual time between analyses. Callers still mark the present backlog and a
late load that is not kept yet as having just begun, at any length."""


class Load(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The figures of one period of work, such as a burst, from which settings are chosen.

    Loads are stored as JSON. So a new field needs a default, or the loads that are already stored cannot be read.
    """

    window: Window
    cause: FindingCode  # the first finding of the period
    # The subject of the first finding, if that subject is a controller, such as "raycluster". It is "" if the finding
    # is about anything else. So it is "" for a finding about one object, although a controller reconciles that object.
    subject: str = ""
    settings: Settings  # the settings with which the load was measured
    rulings: Rulings
    # The mean operator delay of the load's requests. Clean-ups count only if the load has no other requests. It is None
    # if no single requests were seen, as with metrics alone.
    delay_seconds: float | None = None
    request_count: int | None = None  # the requests that count for `delay_seconds`; None if there are none
    # Whether the load may still get larger. That is so for a backlog that began within the data, is less than
    # `_MAX_BURST_SECONDS` old, and was still there when the data ended (`_has_just_begun`). At any age, it is also true
    # for the load of the present backlog, and for a late load that counts only for the present recommendation
    # (`Sighting.is_provisional`).
    has_just_begun: bool = False
    # Whether the load is a backlog that was already there when the data began, and that ended less than
    # `_MAX_BURST_SECONDS` later, before the data did.
    lacks_beginning: bool = False
    queues: tuple[Queue, ...] = ()
    rates: Rates = Rates()
    # The calibrated simulation that reproduces the load, or "" if there is none. It is JSON inside a string, because
    # the simulator's types change often. A load whose simulation can no longer be read is thus still usable.
    reproduction: str = ""
    # Whether the simulator can predict no other settings, because API requests waited in the client limiter, and no
    # figure shows how long they take without that wait.
    hides_request_time: bool = False
    largest_fanout_pods: float = 0.0  # the most Pods that were created for one RayCluster; 0 if unknown
    memory_bytes: float | None = None  # the operator's use of memory, over the whole observation
    oom_kills: float = 0.0  # how often the operator was killed for its use of memory, over the whole observation
    # The total time that objects lost, and at least 1 s, if a setting is shown to be too low or RayClusters queued for
    # at least `rulings._MIN_TOTAL_WAIT_SECONDS` in total (`rulings.has_queued` has the further conditions); otherwise
    # 0. The lost time is the larger of two sums: the time that objects were queued or being reconciled, and the time
    # for which RayClusters were not ready.
    queued_seconds: float = 0.0
    # The median number of Pods of the requests that count for `delay_seconds`; 0 if there are none. Of two middle
    # values, it is the lower one.
    pod_count: int = 0
    # Whether the load is a burst of deletions during which starts and repairs met the objective. The clean-ups
    # themselves may have been late or in time; the objective allows them more time. From metrics alone, a late burst of
    # deletions is no clean-up in this sense, because its delay is what a start would have waited.
    is_cleanup: bool = False
    # Whether the operator's own writes are taken to fill the API server. Writes must have queued there, the operator
    # must have sent at least `MIN_FULL_WRITES_PER_SECOND` a second, and the first finding must be at least a warning
    # about busy workers, a slow API server or slow calls to other services. `rulings.may_fill_server` has the
    # exceptions, such as 429 responses.
    is_at_server_capacity: bool = False
    # Whether the ends of jobs were late in it. KubeRay's deadline for those then applies beside the objective.
    has_late_ends: bool = False

    def fit_objective(self, objective: Objective) -> Objective:
        """Return the objective with the delay that this load's requests may have, as if all of them were starts."""
        seconds = objective.get_allowed_seconds(0, Category.CLEANUP if self.is_cleanup else Category.START)
        if self.has_late_ends:
            seconds = min(seconds, SUBMITTER_TIMEOUT_SECONDS - RAYJOB_POLL_SECONDS)
        return msgspec.structs.replace(objective, delay_seconds=seconds)

    @property
    def is_cut(self) -> bool:
        """Whether the data shows only a part of the load, because its beginning or its end is missing."""
        return self.has_just_begun or self.lacks_beginning

    @property
    def can_size(self) -> bool:
        """Whether the load shows that some setting is too low, so that there is a higher value to look for.

        Either the ruling on the concurrency, QPS or CPU limit is `NEEDED`. Or a controller was short of workers
        (`Queue.is_short`), and the ruling on more workers is `POSSIBLE`. A shortage of workers does not count if that
        ruling is useless, harmful or unknown.
        """
        has_short_queue = any(queue.is_short for queue in self.queues)
        if has_short_queue and self.rulings.concurrency.may_help:
            return True
        return any(self.rulings.get(name).effect is Effect.NEEDED for name in SIZING_SETTINGS)

    @property
    def is_calculable(self) -> bool:
        """Whether formulas can choose settings for the load: a setting is too low, and the load has not just begun.

        Formulas would mistake the arrivals in the first seconds of a burst for a rate that lasts. A load whose
        beginning is missing can still be calculated.
        """
        return self.can_size and not self.has_just_begun


class _Simulation(NamedTuple):
    """The result of trying to simulate an episode. Both fields have the same meaning as in `Load`."""

    reproduction: str = ""
    hides_request_time: bool = False


def make_load(
    diagnosis: Diagnosis,
    policy: Policy,
    *,
    points: Iterable["OperatingPoint"] = (),
    requests: Sequence[Request] = (),
    is_late: bool = False,
    has_new_objects: bool = False,
    random: "RandomSource | None" = None,
) -> Load:
    """Return the load of one episode, which is a period with one kind of work.

    If the episode is late, and has requests or new objects, its findings about a resync are set aside
    (`set_resync_aside`). The first of its other findings, if it has any, is then the load's cause.

    Args:
        diagnosis: the figures and findings of the episode.
        policy: the bounds of the advice.
        points: descriptions of the episode that the simulator can run, the most precise first. They are read only until
            the simulator can forecast from one of them.
        requests: the users' requests during the episode; empty if only metrics were seen.
        is_late: whether the episode missed the objective. That can happen even if each single queue wait was short.
        has_new_objects: whether the operator created far more objects than usual. That proves real work for users:
            neither a resync of all objects nor one object in a loop creates so many.
        random: the source of the simulator's random numbers. If it is None, nothing is simulated.
    """
    has_users_work = bool(requests) or has_new_objects
    if is_late and has_users_work:
        diagnosis = set_resync_aside(diagnosis)
    case = diagnosis.case

    counted_requests = _select_counted_requests(requests)
    delays = [request.get_delay_seconds(case.whole.window.end) for request in counted_requests]
    pod_counts = [request.pod_count for request in counted_requests]
    # The points may come from a generator, and are needed twice.
    points_to_simulate, points_to_inspect = tee(points)
    simulation = _try_simulation(case, points_to_simulate, delays, policy, random)
    is_simulated = bool(simulation.reproduction)

    rulings = read_rulings(diagnosis, policy, is_simulated=is_simulated)
    # A late load may lack workers even without a warning that says so. That is assumed if more workers are still to be
    # tried, or if the first finding is only information, and either says that all is well or is about busy workers, the
    # client limiter, the CPU limit or slow calls to other services (`is_calm`). It is not assumed for any other first
    # finding, such as a warning, a hot object or insufficient data; only `lacks_capacity` counts then.
    may_lack_workers = is_late and (is_calm(diagnosis) or rulings.concurrency.is_untried)
    queues = measure_queues(case, policy, lacks_capacity=lacks_capacity(diagnosis), is_late=may_lack_workers)
    if is_late and has_new_objects and is_simulated:
        rulings = allow_workers_beside_hot_key(rulings, diagnosis)

    subject = diagnosis.primary.subject
    is_about_controller = case.signals.controller(subject) is not None
    return Load(
        window=case.episode.window,
        cause=diagnosis.primary.code,
        subject=subject if is_about_controller else "",
        settings=_get_settings(case, queues),
        rulings=rulings,
        delay_seconds=fmean(delays) if delays else None,
        request_count=len(delays) if delays else None,
        has_just_begun=_has_just_begun(case, queues),
        lacks_beginning=_is_beginning_missing(case),
        queues=queues,
        rates=measure_rates(case),
        reproduction=simulation.reproduction,
        hides_request_time=simulation.hides_request_time,
        largest_fanout_pods=case.signals.demand.largest_fanout_pods.or_else(0.0),
        memory_bytes=case.whole.process.memory_bytes.value,
        oom_kills=case.whole.process.oom_kills.or_else(0.0),
        queued_seconds=max(1.0, case.lost_seconds) if has_queued(diagnosis) else 0.0,
        is_at_server_capacity=may_fill_server(diagnosis, policy) and _has_queue_at_server(case, points_to_inspect),
        pod_count=median_low(pod_counts) if pod_counts else 0,
        has_late_ends=any(request.deadline_seconds is not None for request in requests),
    )


def _select_counted_requests(requests: Sequence[Request]) -> Sequence[Request]:
    """Return the requests without the clean-ups, or all requests if there are only clean-ups.

    No user waits for a clean-up, and the simulator does not measure how long clean-ups take.
    """
    awaited_requests = [request for request in requests if request.category is not Category.CLEANUP]
    return awaited_requests or requests


def _try_simulation(
    case: Case,
    points: Iterable["OperatingPoint"],
    delays: Sequence[float],
    policy: Policy,
    random: "RandomSource | None",
) -> _Simulation:
    """Try to reproduce an episode in the simulator.

    The result has no reproduction if ``random`` is None, if the policy allows no simulated Pods, if the figures come
    from a facts file, or if the simulator does not match the measurement. It also has none if the simulator matches,
    but cannot predict other settings because the time of an API request is unknown. Only in that last case is
    ``hides_request_time`` true.
    """
    is_turned_off = not policy.most_simulated_pods
    is_from_facts_file = case.scrapes is None
    if random is None or is_turned_off or is_from_facts_file:
        return _Simulation()
    # Imported here, because most reports simulate nothing and should not wait for the import of the simulator.
    from advisor.advice.loads.simulated_predictions import reproduce_load

    reproduction = reproduce_load(points, delays, policy, random)
    if reproduction is None:
        return _Simulation()
    if not reproduction.can_forecast:
        return _Simulation(hides_request_time=True)
    return _Simulation(reproduction=reproduction.encode())


def _has_queue_at_server(case: Case, points: Iterator["OperatingPoint"]) -> bool:
    """Whether writes queued at the API server, according to the episode's metrics or to the first of the points."""
    if causes.is_congested(case):
        return True
    most_precise_point = next(points, None)
    return most_precise_point is not None and bool(most_precise_point.measured.queueing_seconds)


def _is_short_backlog(case: Case) -> bool:
    """Whether samples show that objects waited for a worker, in an episode of less than `_MAX_BURST_SECONDS`."""
    has_samples = case.scrapes is not None
    return has_samples and case.backlogged and case.episode.window.seconds < _MAX_BURST_SECONDS


def _is_first_episode(case: Case) -> bool:
    return case.episode.window.start <= case.whole.window.start


def _is_last_episode(case: Case) -> bool:
    return case.episode.window.end >= case.whole.window.end


def _is_beginning_missing(case: Case) -> bool:
    """Whether an episode is a short backlog that was already there when the data began, and was over before its end."""
    return _is_short_backlog(case) and _is_first_episode(case) and not _is_last_episode(case)


def _has_just_begun(case: Case, queues: Sequence[Queue]) -> bool:
    """Whether an episode is a short backlog that began within the data, and is still there when the data ends.

    Short means less than `_MAX_BURST_SECONDS`. `_ends_with_backlog` says whether the backlog is still there. The result
    is false for an episode that covers all of the data, and for figures from a facts file.
    """
    is_cut_at_end = _is_last_episode(case) and not _is_first_episode(case)
    return _is_short_backlog(case) and is_cut_at_end and _ends_with_backlog(case, queues)


def _ends_with_backlog(case: Case, queues: Sequence[Queue]) -> bool:
    """Whether, at the end of the episode, some controller's queue holds more objects than the controller has workers.

    A controller that spends its time on slow calls to other services is ignored. It polls running objects, and each
    object returns to the queue after its poll. Such a queue is a lasting load, not the beginning of a burst.
    """
    polling_controllers = {queue.controller for queue in queues if queue.waits_for_calls}
    for controller in case.served:
        if controller.controller in polling_controllers:
            continue
        workers = controller.max_concurrent_reconciles.or_else(0.0)
        if controller.depth_end.at_least(workers + 1.0):
            return True
    return False


def _get_settings(case: Case, queues: Sequence[Queue]) -> Settings:
    """Return the settings with which an episode really ran.

    Where metrics show a value, it replaces the configured value. That applies to the CPU limit and the memory limit.
    It also applies to the concurrency, which is taken from the first controller that was short of workers and that the
    concurrency flag controls in this release.
    """
    measured_workers = None
    for queue in queues:
        if queue.is_short and causes.does_flag_reach(case.signals, queue.controller):
            measured_workers = queue.workers
            break

    settings = case.signals.settings
    return msgspec.structs.replace(
        settings,
        concurrency=_prefer_measured(settings.concurrency, measured_workers),
        cpu_limit_cores=_prefer_measured(settings.cpu_limit_cores, case.signals.process.cpu_limit_cores.value),
        memory_limit_bytes=_prefer_measured(settings.memory_limit_bytes, case.whole.process.memory_limit_bytes.value),
    )


def _prefer_measured(setting: Setting, measured_value: float | None) -> Setting:
    """Return the measured value as a setting. If it is None or the same value, return ``setting`` with its source."""
    if measured_value is None or measured_value == setting.value:
        return setting
    return Setting(measured_value, SettingSource.METRIC)
