"""Signals from a facts file instead of samples.

A missing fact is an unknown signal, unless it follows from the others by operational laws. A facts file has rates and
means but no window, so counts are those of one hour. Beside a log with reconciles, they are those of the log's time.
"""

from collections.abc import Mapping, Sequence
from copy import copy
from functools import cache
from typing import Final, NamedTuple, TypeVar

import msgspec

from advisor.knowledge.defaults import ZERO_BURST_MEANS, ZERO_QPS_MEANS
from advisor.knowledge.metrics.controller import QUEUE_BUCKETS_SECONDS
from advisor.knowledge.openshift_ai import adapt_to_build
from advisor.knowledge.profile import Profile
from advisor.knowledge.recognition import ProfileChoice, SeenOperator, recognise_profile
from advisor.knowledge.versions import find_controller, lookup, treated_as
from advisor.model.inputs.facts import ClientFacts, ControllerFacts, Facts
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Quality, Signal, Window, measured, missing, unit_of
from advisor.model.signals import (
    ApiServerSignals,
    ClientSignals,
    ControllerSignals,
    DemandSignals,
    Episode,
    EpisodeKind,
    ExternalSignals,
    Figures,
    KeyLoad,
    LogSignals,
    PriorityDepth,
    ProcessSignals,
    TimeBudget,
)
from advisor.signals.episodes import CutRules
from advisor.signals.facts.stated_figures import FACTS_FILE, Origins, fill_signals
from advisor.signals.laws import complete
from advisor.signals.metrics.time_budget import inferred_write_seconds, time_budget, with_external_share
from advisor.signals.operator_signals import LoggedThrottling, OperatorSignals, SavedMetrics
from advisor.signals.settings import apply_arguments, fill_cpu_limit

_Group = TypeVar("_Group", bound=msgspec.Struct)

_FEW_KEYS = 10.0
HOUR: Final = Window(0.0, 3600.0)
"""The nominal window of all counts."""
CONTROLLER_KEYS: Final = {
    "busy_workers_mean": "active_workers_mean",
    "depth_peak": "depth_max",
    "work_seconds_mean": "reconcile_seconds_mean",
    "delayed_adds_per_second": "retries_per_second",
}
"""Keys of the facts file by the name of their signal, if these differ."""


class Details(NamedTuple):
    """What saved scrapes and logs show, but facts have no key for."""

    api_server: ApiServerSignals | None = None
    saved_metrics: SavedMetrics | None = None
    throttling: LoggedThrottling | None = None
    keys: tuple[KeyLoad, ...] = ()  # the busiest objects of a log
    window: Window = HOUR  # the time of that log, in which they were counted
    commonest_error: str = ""  # of the reconciles in a log


_NO_DETAILS: Final = Details()


class FactsObservation:
    """One facts file as an observation with a single load episode."""

    scrapes: Sequence[float] | None = None  # a facts file was not scraped
    stated: OperatorSignals | None = None  # further figures that fill the gaps of the signals

    def __init__(
        self,
        facts: Facts,
        chosen: ProfileChoice | None = None,
        origins: Origins = FACTS_FILE,
        setup: Setup | None = None,
        details: Details = _NO_DETAILS,
    ) -> None:
        self.window = details.window
        """The time that counts are about."""
        seen = SeenOperator(operator=facts.operator.name, controllers=tuple(facts.controllers))
        self.choice = adapt_to_build(chosen or recognise_profile(seen), seen.controllers)
        """The operator's profile and the reason for its choice."""
        objects = {
            kind: _signal(origins, count, "objects", f"demand.objects.{kind}")
            for kind, count in facts.demand.objects.items()
        }
        stated = Figures(
            window=self.window,
            settings=_settings(facts, self.choice.profile),
            controllers=tuple(_controller(origins, name, controller) for name, controller in facts.controllers.items()),
            client=_client(origins, facts.client, details.saved_metrics),
            process=_signals(origins, ProcessSignals, "process", facts.process),
            demand=_signals(origins, DemandSignals, "demand", facts.demand, objects=objects),
        )
        figures, self.contradictions = complete(stated)
        if setup is not None and setup.args:
            settings = apply_arguments(figures.settings, setup, self.choice.profile)
            figures = msgspec.structs.replace(figures, settings=settings)
        self._signals = _operator_signals(origins, figures, facts, self.choice.profile, details)

    def episodes(self, rules: CutRules) -> tuple[Episode, ...]:
        """Return the single episode."""
        is_nominal = self.window == HOUR
        about = "what the facts file describes, over one hour of its rates" if is_nominal else "the time of the log"
        return (Episode(EpisodeKind.LOAD, self.window, about),)

    def signals(self, window: Window) -> OperatorSignals:
        """Return all signals."""
        return self._signals if self.stated is None else fill_signals(self._signals, self.stated)

    def with_cpu_limit(self, limit: Setting) -> "FactsObservation":
        """Return the observation with a CPU limit, for one that states none."""
        cores = _signal(FACTS_FILE, limit.value, "cpu_limit_cores", "process.cpu_limit_cores")
        process = msgspec.structs.replace(
            self._signals.process, cpu_limit_cores=msgspec.structs.replace(cores, origin=limit.detail)
        )
        settings = fill_cpu_limit(self._signals.settings, limit)
        limited = copy(self)
        limited._signals = msgspec.structs.replace(self._signals, settings=settings, process=process)  # noqa: SLF001 - its own class
        return limited


def _operator_signals(
    origins: Origins, figures: Figures, facts: Facts, profile: Profile, details: Details
) -> OperatorSignals:
    controllers, client, process = figures.controllers, figures.client, figures.process
    external = _signals(origins, ExternalSignals, "external", facts.external)
    outside = frozenset(name for name in facts.controllers if not profile.stays_inside(find_controller(name)))
    # If external calls are stated, controllers that the profile does not know may make them.
    callers = profile.external_callers | (frozenset() if facts.external.call_seconds_mean is None else outside)
    inferred = inferred_write_seconds(controllers, client, process, figures.window, outside)
    budget = time_budget(controllers, client, process, figures.window, callers)
    return OperatorSignals(
        window=figures.window,
        settings=figures.settings,
        controllers=controllers,
        client=msgspec.structs.replace(client, inferred_write_seconds_mean=inferred),
        process=process,
        demand=figures.demand,
        log=_log(origins, facts.client, details),
        external=external,
        budget=_with_external_calls(origins, budget, external, controllers, callers),
        keys=_join_keys(details.keys, _keys(controllers, figures.demand)),
        namespaces=(),
        queue=facts.operator.queue,
        absent_series=facts.missing_metrics,
        api_server=details.api_server,
        saved_metrics=details.saved_metrics,
        logged_throttling=details.throttling,
        profile=profile,
    )


def _signals(
    origins: Origins,
    kind: type[_Group],
    part: str,
    facts: msgspec.Struct | None,
    renamed: Mapping[str, str] | None = None,
    **given: object,
) -> _Group:
    """Return a group of signals from facts of the same name, except for those in ``given``."""
    for name in _list_signal_names(kind):
        if name not in given:
            key = (renamed or {}).get(name, name)
            given[name] = _signal(origins, getattr(facts, key, None), name, f"{part}.{key}")
    return kind(**given)


@cache  # msgspec evaluates the annotations at each call
def _list_signal_names(kind: type[msgspec.Struct]) -> tuple[str, ...]:
    return tuple(field.name for field in msgspec.structs.fields(kind) if field.type is Signal)


def _signal(origins: Origins, value: float | None, name: str, key: str, *, quality: Quality = Quality.EXACT) -> Signal:
    """Return the signal ``name`` for the fact ``key``."""
    unit = unit_of(name)
    if value is None:
        return missing(unit, origins.not_given, window=HOUR)
    return measured(float(value), unit, origin=f"{key} [{origins.name_sources(key)}]", window=HOUR, quality=quality)


def _lower_bound(origins: Origins, value: float | None, name: str, key: str) -> Signal:
    return _signal(origins, value, name, key, quality=Quality.LOWER_BOUND)


def _controller(origins: Origins, name: str, facts: ControllerFacts) -> ControllerSignals:
    part = f"controllers.{name}"
    return _signals(
        origins,
        ControllerSignals,
        part,
        facts,
        CONTROLLER_KEYS,
        controller=name,
        depth_by_priority=tuple(
            PriorityDepth(
                priority,
                _signal(origins, depth, "depth_mean", f"{part}.depth_by_priority.{priority}"),
                _lower_bound(origins, depth, "depth_peak", f"{part}.depth_by_priority.{priority}"),
            )
            for priority, depth in facts.depth_by_priority.items()
        ),
        oldest_wait_seconds_peak=_lower_bound(
            origins, _certain_wait(facts), "oldest_wait_seconds_peak", f"{part}.queue_wait_seconds_p99"
        ),
        scaling=facts.scaling,
        concurrency_change=facts.concurrency_change,
    )


def _certain_wait(facts: ControllerFacts) -> float | None:
    """Return the longest wait that a quantile proves: the lower bound of its bucket."""
    if facts.queue_wait_seconds_p99 is None:
        return None
    bucket = max((bound for bound in QUEUE_BUCKETS_SECONDS if bound <= facts.queue_wait_seconds_p99), default=0.0)
    return max(bucket, facts.queue_wait_seconds_mean or 0.0)


def _client(origins: Origins, facts: ClientFacts, saved: SavedMetrics | None) -> ClientSignals:
    codes = facts.requests_per_second_by_code
    answers = codes if codes or saved is None else saved.answer_shares
    counted = sum(answers.values())

    def part(name: str, *wanted: str) -> Signal:
        share = sum(rate for code, rate in answers.items() if code.startswith(wanted)) / counted if counted else None
        return _signal(origins, share, name, f"client.requests_per_second_by_code.{' and '.join(wanted)}")

    return _signals(
        origins,
        ClientSignals,
        "client",
        facts,
        requests_per_second_by_code={
            code: _signal(origins, rate, "requests_per_second", f"client.requests_per_second_by_code.{code}")
            for code, rate in codes.items()
        },
        post_requests_per_second=_signal(
            origins, codes.get("201"), "post_requests_per_second", "client.requests_per_second_by_code.201"
        ),
        too_many_requests_ratio=part("too_many_requests_ratio", "429"),
        server_error_ratio=part("server_error_ratio", "5"),
        refused_ratio=part("refused_ratio", "403", "422"),
        verbs=(),
    )


def _log(origins: Origins, facts: ClientFacts, details: Details) -> LogSignals:
    """Return the signals of the operator's log; facts contain only its throttling lines."""
    lines = facts.throttle_lines_per_hour
    if lines is not None and details.window != HOUR:
        stated_lines = lines * details.window.seconds / HOUR.seconds
        lines = stated_lines if details.throttling is None else details.throttling.line_count
    return _signals(
        origins,
        LogSignals,
        "client",
        None,
        throttled_kind="",
        commonest_error=details.commonest_error,
        throttle_lines=_signal(origins, lines, "throttle_lines", "client.throttle_lines_per_hour"),
        throttle_wait_seconds_peak=_lower_bound(
            origins, facts.limiter_wait_seconds_max, "throttle_wait_seconds_peak", "client.limiter_wait_seconds_max"
        ),
    )


def _with_external_calls(
    origins: Origins,
    budget: TimeBudget,
    external: ExternalSignals,
    controllers: tuple[ControllerSignals, ...],
    callers: frozenset[str],
) -> TimeBudget:
    """Return the budget with the share of the stated external calls."""
    calls, busy = external.call_seconds_mean.value, budget.busy_worker_seconds.value
    if calls is None or not busy:
        return budget
    spent = sum(
        controller.busy_worker_seconds.or_else(0.0) * min(1.0, calls / work)
        for controller in controllers
        if controller.controller in callers and (work := controller.work_seconds_mean.value)
    )
    share = _signal(
        origins, min(1.0, spent / busy), "external_share", "external.call_seconds_mean / reconcile_seconds_mean"
    )
    return with_external_share(budget, share)


def _settings(facts: Facts, profile: Profile) -> Settings:
    stated = SettingSource.STATED
    workers = [
        controller.max_concurrent_reconciles
        for name, controller in facts.controllers.items()
        if controller.max_concurrent_reconciles is not None and name not in profile.fixed_workers
    ]
    stated_version = facts.operator.version if profile.is_kuberay else None
    version = lookup(stated_version)

    def client(name: str, value: float | None, default: float | None, zero: float) -> Setting:
        if value == 0.0:
            return Setting(zero, stated, f"client.{name} of 0, which is client-go's default")
        if value is not None:
            return Setting(value, stated, f"client.{name}")
        if default is not None and version is not None:
            return Setting(default, SettingSource.VERSION_DEFAULT, f"default of KubeRay {version.series}")
        return Setting(None, SettingSource.UNKNOWN, FACTS_FILE.not_given)

    def other(value: float | None, detail: str) -> Setting:
        return Setting(value, stated if value is not None else SettingSource.UNKNOWN, detail)

    fixed = version if version is not None and not version.has_qps_flags else None
    return Settings(
        version=stated_version,
        version_treated_as=treated_as(stated_version),
        is_kuberay=profile.is_kuberay,
        concurrency=other(min(workers, default=None), "max_concurrent_reconciles"),
        qps=client("qps", facts.client.qps, fixed.default_qps if fixed else None, ZERO_QPS_MEANS),
        burst=client(
            "burst", facts.client.burst, float(fixed.default_burst) if fixed else None, float(ZERO_BURST_MEANS)
        ),
        cpu_limit_cores=other(facts.process.cpu_limit_cores, "process.cpu_limit_cores"),
        memory_limit_bytes=other(facts.process.memory_limit_bytes, "process.memory_limit_bytes"),
    )


def _join_keys(named: tuple[KeyLoad, ...], nameless: tuple[KeyLoad, ...]) -> tuple[KeyLoad, ...]:
    """Return the keys of a log, and those without a name for the other controllers, the busiest first."""
    logged = {key.controller for key in named}
    keys = (*named, *(key for key in nameless if key.controller not in logged))
    return tuple(sorted(keys, key=lambda key: -key.busy_seconds))


def _keys(controllers: tuple[ControllerSignals, ...], demand: DemandSignals) -> tuple[KeyLoad, ...]:
    """Return a key without a name for each controller with a known hottest key.

    With few objects one of them has at least the average share of the reconciles.
    """
    total = sum(controller.busy_worker_seconds.or_else(0.0) for controller in controllers)
    keys = []
    for controller in controllers:
        share = controller.hottest_key_share.value
        objects = demand.objects.get(controller.controller)
        count = controller.distinct_keys.value or (None if objects is None else objects.value)
        if share is None and count is not None and 1.0 <= count <= _FEW_KEYS:
            share = 1.0 / count
        if share is None:
            continue
        busy = controller.busy_worker_seconds.value
        keys.append(
            KeyLoad(
                controller=controller.controller,
                namespace="",
                name="",
                reconciles=round(share * controller.reconciles.or_else(0.0)),
                busy_seconds=share * (busy or 0.0),
                busy_share=share if busy is None else share * busy / total if total else 0.0,
                errors=0,
                conflicts=0,
                pods_created=0,
            )
        )
    return tuple(keys)
