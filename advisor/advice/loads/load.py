"""A load: all that the choice of settings needs to know of one episode, without its samples."""

from collections.abc import Iterable, Sequence
from itertools import islice, tee
from statistics import fmean, median_low
from typing import TYPE_CHECKING, Final

import msgspec

from advisor.advice.loads.capacity import Queue, Rates, measure_queues, measure_rates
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
from advisor.advice.search import SETTINGS
from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis
from advisor.model.finding import FindingCode
from advisor.model.incident import Category, Request
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.signal import Window

if TYPE_CHECKING:
    from advisor.simulator.fitting.calibration import RandomSource
    from advisor.simulator.fitting.operating_point import OperatingPoint

_MAX_BURST_SECONDS: Final = 300.0
"""A backlog that has lasted longer is a load of its own, whatever follows. It is the usual time between analyses."""


class Load(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One episode as a load to choose settings for. It can be stored as JSON; new fields need a default."""

    window: Window
    cause: FindingCode
    subject: str = ""  # the controller that the cause is about; "" if it is about no single one
    settings: Settings  # those under which it was measured
    rulings: Rulings
    delay_seconds: float | None = None  # mean operator delay of its requests; None where only metrics were seen
    request_count: int | None = None
    has_just_begun: bool = False  # whether its backlog was still there when the data ended, and may grow
    lacks_beginning: bool = False  # whether it is a burst that was under way when the data began
    queues: tuple[Queue, ...] = ()
    rates: Rates = Rates()
    # The calibrated run that reproduces it, as JSON: the simulator's types change more often than loads are forgotten.
    reproduction: str = ""
    hides_request_time: bool = False  # whether the client limiter hides what a forecast needs
    largest_fanout_pods: float = 0.0
    memory_bytes: float | None = None  # memory in use, over the whole observation
    oom_kills: float = 0.0
    queued_seconds: float = 0.0  # the time that its keys lost, if other settings may have saved some of it
    pod_count: int = 0  # of its median request
    is_cleanup: bool = False  # whether only clean-ups waited, which the objective allows more time
    is_at_server_capacity: bool = False  # whether a healthy API server was slow because the operator fully loaded it

    @property
    def is_cut(self) -> bool:
        """Whether the data has only a part of it."""
        return self.has_just_begun or self.lacks_beginning

    @property
    def can_size(self) -> bool:
        """Whether its findings call for a higher setting."""
        has_shortage = self.rulings.concurrency.may_help and any(queue.is_short for queue in self.queues)
        return has_shortage or any(self.rulings.get(name).effect is Effect.NEEDED for name in SETTINGS)

    @property
    def is_calculable(self) -> bool:
        """Whether the laws can size settings for it. They would take a burst's first backlog for a lasting load."""
        return self.can_size and not self.has_just_begun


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
    """Return the load of an episode.

    Args:
        diagnosis: of the episode.
        policy: the bounds of the advice.
        points: the episode in forms that can be simulated, the most precise first; read only as far as needed.
        requests: those of the episode, if object changes show them.
        is_late: whether it missed the objective, however short its single waits were.
        has_new_objects: whether it created far more than usual, which neither a resync nor a hot key does.
        random: the source of the simulator's random numbers; without it nothing is simulated.
    """
    if is_late and (requests or has_new_objects):
        diagnosis = set_resync_aside(diagnosis)
    case, window = diagnosis.case, diagnosis.case.episode.window
    # No user waits for a clean-up, and the simulator does not time them.
    own = [request for request in requests if request.category is not Category.CLEANUP] or requests
    delays = [request.get_delay_seconds(case.whole.window.end) for request in own]
    points, again = tee(points)
    queueing = (point.measured.queueing_seconds for point in islice(again, 1))
    reproduction, hides_request_time = _reproduce(case, points, delays, policy, random)
    rulings = read_rulings(diagnosis, policy, is_simulated=bool(reproduction))
    may_lack_workers = is_late and (is_calm(diagnosis) or rulings.concurrency.is_untried)
    queues = measure_queues(case, policy, lacks_capacity=lacks_capacity(diagnosis), is_late=may_lack_workers)
    is_burst = case.scrapes is not None and case.backlogged and window.seconds < _MAX_BURST_SECONDS
    is_first, is_last = window.start <= case.whole.window.start, window.end >= case.whole.window.end
    if is_late and has_new_objects and reproduction:
        rulings = allow_workers_beside_hot_key(rulings, diagnosis)
    return Load(
        window=window,
        cause=diagnosis.primary.code,
        subject=diagnosis.primary.subject if case.signals.controller(diagnosis.primary.subject) else "",
        settings=_get_settings(case, queues),
        rulings=rulings,
        delay_seconds=fmean(delays) if delays else None,
        request_count=len(delays) or None,
        has_just_begun=is_burst and is_last and not is_first and _ends_with_backlog(case, queues),
        lacks_beginning=is_burst and is_first and not is_last,
        queues=queues,
        rates=measure_rates(case),
        reproduction=reproduction,
        hides_request_time=hides_request_time,
        largest_fanout_pods=case.signals.demand.largest_fanout_pods.or_else(0.0),
        memory_bytes=case.whole.process.memory_bytes.value,
        oom_kills=case.whole.process.oom_kills.or_else(0.0),
        queued_seconds=max(1.0, case.lost_seconds) if has_queued(diagnosis) else 0.0,
        is_at_server_capacity=may_fill_server(diagnosis, policy) and (causes.is_congested(case) or any(queueing)),
        pod_count=median_low([request.pod_count for request in own] or [0]),
    )


def _reproduce(
    case: Case,
    points: Iterable["OperatingPoint"],
    delays: Sequence[float],
    policy: Policy,
    random: "RandomSource | None",
) -> tuple[str, bool]:
    """Return the encoded reproduction, or ""; and whether it is missing only for lack of the API request time."""
    if random is None or case.scrapes is None or not policy.most_simulated_pods:
        return "", False
    # Imported here: most reports simulate nothing, and are faster without.
    from advisor.advice.loads.simulated_predictions import reproduce_load

    if (found := reproduce_load(points, delays, policy, random)) is None:
        return "", False
    return (found.encode(), False) if found.can_forecast else ("", True)


def _ends_with_backlog(case: Case, queues: Sequence[Queue]) -> bool:
    """Whether more keys wait at the end than the workers can be working on.

    Objects that wait for their polls do not count: they come back after each, so their backlog is a lasting load.
    """
    polling = {queue.controller for queue in queues if queue.waits_for_calls}
    return any(
        controller.depth_end.at_least(controller.max_concurrent_reconciles.or_else(0.0) + 1.0)
        for controller in case.served
        if controller.controller not in polling
    )


def _get_settings(case: Case, queues: Sequence[Queue]) -> Settings:
    """Return the episode's settings with the limits of its process, and the workers of the controller that is short."""
    settings = case.signals.settings

    def update(setting: Setting, value: float | None) -> Setting:
        return setting if value in (None, setting.value) else Setting(value, SettingSource.METRIC)

    short = (queue for queue in queues if queue.is_short and causes.flag_reaches(case.signals, queue.controller))
    return msgspec.structs.replace(
        settings,
        concurrency=update(settings.concurrency, next((queue.workers for queue in short), None)),
        cpu_limit_cores=update(settings.cpu_limit_cores, case.signals.process.cpu_limit_cores.value),
        memory_limit_bytes=update(settings.memory_limit_bytes, case.whole.process.memory_limit_bytes.value),
    )
