"""Observations of one operator, from which the signals of any window are calculated."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from copy import copy
from dataclasses import replace
from functools import cached_property
from itertools import pairwise, starmap

import msgspec

from advisor.delay.measure import CALM_SECONDS
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.knowledge.openshift_ai import adapt_to_build
from advisor.knowledge.recognition import ProfileChoice, recognise_profile
from advisor.model.advice import PodSpan
from advisor.model.first_look import LongWaits
from advisor.model.handover import USUAL_HANDOVER_SECONDS, Handover, StartKind
from advisor.model.harm import STARVED, Harm
from advisor.model.incident import Request
from advisor.model.inputs.change import Rollout, list_changed_values
from advisor.model.inputs.settings import Setting, Settings
from advisor.model.inputs.source_data import SeriesStore, Setup
from advisor.model.inputs.work import HotKeyLimits, Key
from advisor.model.reason import Loop
from advisor.model.report import Timeline
from advisor.model.server_failures import LevelRejections, UncheckedCalls
from advisor.model.setting_table import SETTINGS, SettingName
from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.model.signals import UNSTATED, Episode, EpisodeKind, KeyLoad
from advisor.model.start import ClusterStart
from advisor.model.webhooks import PodWebhook, WebhookLoad
from advisor.signals.demand import DemandSeries, TraceBuilder
from advisor.signals.episodes import CutRules, cut_episodes, set_apart
from advisor.signals.facts.stated_figures import fill_signals
from advisor.signals.metrics.activity import ActivitySeries
from advisor.signals.metrics.api_server import ApiServerSeries
from advisor.signals.metrics.call_timeouts import has_timed_out_reconciles
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.metrics.controllers import ControllerSeries, LogShare, controller_series
from advisor.signals.metrics.identity import list_compatible_releases, observe_operator
from advisor.signals.metrics.inferred_webhooks import divide_time, infer_pod_webhooks
from advisor.signals.metrics.kill_loops import estimate_kill_loops
from advisor.signals.metrics.long_waits import count_long_waits
from advisor.signals.metrics.pod_settings import PodSettings
from advisor.signals.metrics.process import ProcessSeries
from advisor.signals.metrics.server_parts import Calls
from advisor.signals.metrics.time_budget import inferred_write_seconds, time_budget
from advisor.signals.metrics.timeline import make_timeline
from advisor.signals.metrics.unchecked_calls import OwnCreations, count_own_timeouts, find_unchecked_calls
from advisor.signals.metrics.webhook_loads import can_skip_unseen, list_pod_webhooks, list_webhook_loads
from advisor.signals.objects.log_signals import LogDigest, log_signals, missing_external_signals
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.operator_signals import CpuResize, OperatorSignals
from advisor.signals.outages import find_outages, is_lifeless
from advisor.signals.requests.bursts import Creations
from advisor.signals.requests.estimate import OperatorSeries
from advisor.signals.requests.found_loads import FoundLoads
from advisor.signals.requests.handovers import measure_handover
from advisor.signals.requests.starved import estimate_starved
from advisor.signals.requests.stops import (
    Stop,
    count_failed_writes,
    do_writes_fail,
    find_downtimes,
    find_failing_writes,
    find_lease_outages,
    has_missed_renewals,
)
from advisor.signals.samples.curves import Gauge, merge_times, select_scrapes
from advisor.signals.samples.instances import Instances
from advisor.signals.samples.series_names import CORE_SERIES, OBJECT_SERIES, SCRAPE_DURATION, VANISHED_LABEL
from advisor.signals.samples.server_targets import drop_counters, find_mixed_targets
from advisor.signals.samples.signal_factory import SignalFactory
from advisor.signals.settings import apply_pod_values, fill_cpu_limit, get_flag_concurrency, resolve_settings
from advisor.signals.work.history import KeyTotals, namespace_loads, sum_totals
from advisor.signals.work.hotspots import find_hotspot

_MAX_STARTS = 20
_MAX_KEYS = 20
_LOOP_SHARE_SECONDS = 300.0
_RECENT_CALLS_SECONDS = 30.0
"""Even a single reconcile worker ends a few calls that time out within this time."""
_STEADY_CPU_SECONDS = 300.0
"""For how long the operator is assumed to need about as much CPU as it did in the same time before."""


class Observations:
    """Samples, log and object changes of one operator; without a profile it is recognised."""

    stated: OperatorSignals | None = None  # figures that fill the gaps of the signals
    requests: Sequence[Request] = ()
    unfinished_requests: frozenset[Request] = frozenset()

    def __init__(
        self,
        store: SeriesStore,
        digest: LogDigest,
        timeline: ObjectTimeline,
        setup: Setup,
        traces: TraceBuilder | None = None,
        *,
        chosen: ProfileChoice | None = None,
    ) -> None:
        self.downtimes: Sequence[tuple[float, float]] = ()
        self.harms: Sequence[Harm] = ()
        self.risk_times: Sequence[Window] = ()
        self.mixed_targets = find_mixed_targets(store)
        """The addresses of API servers whose counters are not used."""
        if self.mixed_targets:
            store = drop_counters(store, self.mixed_targets)
        self._store = store
        self._digest = digest
        self._objects = timeline
        self.objects_since = timeline.complete_since
        self.may_have_submitters = timeline.may_have_submitters
        self._setup = setup
        self._stated_cpu_limit: Setting | None = None
        self.traces = traces or TraceBuilder()
        self._instances = Instances(store)
        self.controllers, self.controllers_left_out = controller_series(store, self._instances)
        self.seen = observe_operator(store, [controller.name for controller in self.controllers])
        is_about_ray = bool(timeline.changes or digest.records or setup.container)
        chosen = chosen or recognise_profile(self.seen, is_about_ray=is_about_ray)
        self.choice = adapt_to_build(chosen, self.seen.controllers)
        """The operator's profile and the reason for its choice."""
        self._profile = self.choice.profile
        self._client = ClientSeries(store, self._instances, is_kuberay=self._profile.is_kuberay)
        self._process = ProcessSeries(store, self._instances)
        self.container = self._process.container
        self.pod_settings = PodSettings(store if self._profile.is_kuberay else SeriesStore())
        self._demand = DemandSeries(store, timeline, self._instances, digest, setup.unwatched)
        self._api_server = ApiServerSeries(store, self._client, lacks_targets=bool(self.mixed_targets))
        self.activity = ActivitySeries(store, self._instances, self.controllers, self._client)
        self.unwatched = [Window(start, end) for start, end in sorted(setup.unwatched) if start < end]
        self._up = self._instances.gauge(store.get("up"))
        self.scrapes = self.answered_scrapes = self._instances.scrape_times()
        self.is_operator_hidden = bool(timeline.changes) and not (self.scrapes or digest.records or setup.container)
        if not self.scrapes and (digest.records or timeline.changes or setup.deployment) and setup.start and setup.end:
            # Without metrics, log and objects are still analysed for the recorded time.
            self.scrapes = sorted({setup.start, setup.end})
            if not self.unwatched:
                self._up = Gauge((), ())  # the scrapes may be forbidden; the objects show whether the operator works
        elif len(self.scrapes) < 2 and not all(self._up.values):
            self.scrapes = sorted({self._up.times[0], self._up.times[-1]})
        elif self.scrapes and self._up.get(self.scrapes[0] - CALM_SECONDS) == 0.0:
            self.scrapes = merge_times((self._up.times[:1], self.scrapes))  # the data begins in an outage
        self.all_scrapes = self.scrapes
        """With those that `since_rollout` has cut off."""
        self.usual_pause_seconds = self._instances.usual_pause()
        self.ended = setup.end
        self.scrape_durations = store.get(SCRAPE_DURATION)
        self.metrics_probe_seconds = setup.metrics_probe_seconds
        self._exposed = list_compatible_releases(store, self.controllers) if self._profile.is_kuberay else ()
        self.starts = self._instances.starts()
        """Unix times of process starts, in order."""
        self.sampled_rollouts = self._find_rollouts()
        self.rollouts = [rollout.time for rollout in self.sampled_rollouts]
        """The process starts that came with changed settings."""
        self.all_rollouts = self.rollouts
        """The same, with those that `since_rollout` has cut off."""
        self._handovers: dict[float, Handover] = {}

    def whole(self) -> Window | None:
        """Return the window from the first to the last scrape; None with fewer than two."""
        if len(self.scrapes) < 2:  # a window has two ends
            return None
        return Window(self.scrapes[0], self.scrapes[-1])

    def find_last_trace(self, now: float) -> float | None:
        """Return the last scrape of an operator that is no scrape target now; None if it is one."""
        tried = (up.times[-1] for up in self._store.get("up") if VANISHED_LABEL not in up.labels)
        last = max((*tried, *self.answered_scrapes[-1:]), default=self.all_scrapes[0])
        return last if last < now else None

    def select_series(self) -> OperatorSeries:
        """Return the series that show the operator delay, with the scrapes from before any rollout."""
        pauses = {controller.name: self._profile.get_poll_seconds(controller.name) for controller in self.controllers}
        return OperatorSeries(
            self.controllers,
            self._client,
            self._up,
            self._demand.object_counts,
            self.all_scrapes,
            self._profile.is_kuberay,
            self._lease_outages,
            {name: seconds for name, seconds in pauses.items() if seconds is not None},
            self.starts,
            {"rayjob": self.activity.unfinished_jobs},
        )

    def list_harms(self) -> Sequence[Harm]:
        """Return the harmed objects and the kill loops. Without objects, both are estimated from metrics."""
        return self.harms if self.harms or self._objects.changes else (*self._estimated_harms, *self._estimate_kills())

    def _estimate_kills(self) -> list[Harm]:
        now = max((*self.all_scrapes[-1:], *self._up.times[-1:], self.ended or 0.0))
        answered_at = max(self.answered_scrapes[-1:], default=now)
        down_at = next(iter(self._up.times[bisect_right(self._up.times, answered_at) :]), None)
        return estimate_kill_loops(self.container, self._instances, self.all_rollouts, down_at, now)

    @cached_property
    def _estimated_harms(self) -> list[Harm]:
        return estimate_starved(self.controllers, self.activity.running)

    def find_handover(self, start: float) -> Handover:
        """Return the handover of one of the `starts` or `all_rollouts`. Each is measured only once."""
        if start not in self._handovers:
            series = replace(self.select_series(), scrapes=self.answered_scrapes)
            kind = StartKind.RESTART if self._instances.is_restart(start) else StartKind.OTHER
            self._handovers[start] = measure_handover(series, start, kind, self.usual_pause_seconds)
        handover = self._handovers[start]
        # Copies share the measurements, but only some of them know of a rollout that no metric shows.
        return msgspec.structs.replace(handover, kind=StartKind.ROLLOUT) if start in self.all_rollouts else handover

    def list_handovers(self) -> list[Handover]:
        """Return the handover of each of the `starts`."""
        return [self.find_handover(start) for start in self.starts]

    def find_loads(self) -> FoundLoads:
        """Return the runs of arrivals and the bursts of creations."""
        rollouts = [self.find_handover(start) for start in self.all_rollouts]
        end = max((*self.all_scrapes[-1:], self.ended or 0.0))
        return FoundLoads(self.select_series(), self.requests, self.read_creations(), rollouts, end)

    def read_creations(self) -> Creations:
        """Return what the operator has created over time."""
        return Creations(self.scrapes, self._client.list_creations(self.scrapes, lambda code: code.startswith("2")))

    def read_deletions(self) -> Creations:
        """Return its deletions over time, whose bursts are found in the same way."""
        return Creations(self.scrapes, self._client.list_requests("DELETE", self.scrapes))

    def count_new_objects(self, window: Window) -> dict[str, float]:
        """Return by how much the number of Ray objects of each kind rose in a window, as far as series show it."""
        counts = zip(OBJECT_SERIES, self._demand.object_counts, strict=True)
        return {kind: (count.peak(window) or 0.0) - (count.get(window.start) or 0.0) for kind, count in counts}

    def count_created_pods(self, window: Window) -> float | None:
        """Return the Pods that were created in a window; None if object changes do not show that."""
        return self._demand.count_created_pods(window)

    def measure_cpu_cores(self, window: Window) -> float | None:
        """Return the operator's mean CPU use in a window."""
        return self._process.measure_cpu_cores(window)

    def episodes(self, rules: CutRules, incidents: Sequence[Window] = ()) -> tuple[Episode, ...]:
        """Return the episodes of the whole observation; each incident gets one of its own."""
        episodes, first = list[Episode](), 0
        for outage in self.find_outages(incidents):
            last = bisect_left(self.scrapes, outage.end)
            episodes += cut_episodes(self.controllers, self.scrapes[first:last], self.starts, rules)
            episodes.append(Episode(EpisodeKind.QUIET, outage, "the operator was down", is_outage=True))
            first = last
        episodes += cut_episodes(self.controllers, self.scrapes[first:], self.starts, rules)
        for incident in incidents:
            episodes = set_apart(episodes, self._widen_to_scrapes(incident), self.usual_pause_seconds, rules)
        rollouts = [max(start, self.scrapes[0]) for start in self.rollouts]
        return tuple(
            msgspec.structs.replace(
                episode, is_rollout=any(episode.window.start <= time < episode.window.end for time in rollouts)
            )
            for episode in episodes
        )

    def find_outages(self, incidents: Sequence[Window]) -> Iterable[Window]:
        """Return the gaps between scrapes in which the operator was down, given the times of the incidents."""
        whole = self.whole()
        if whole is None or len(self.answered_scrapes) > 1:
            if not self._objects.changes:
                # An estimated incident goes on through a gap, which only a failed scrape makes the operator's.
                incidents = [incident for incident in incidents if not all(self._up.slice(incident)[1])]
            pause_seconds = self.usual_pause_seconds
            return find_outages(self.scrapes, pause_seconds, self.starts, self._objects, incidents, self._digest)
        was_scraped = self._setup.has_live_log or len(self._up.times) > 0
        return [whole] if was_scraped and incidents and is_lifeless(whole, self._objects, self._digest) else []

    def _widen_to_scrapes(self, window: Window) -> Window:
        first = max(0, bisect_right(self.scrapes, window.start) - 1)
        last = min(len(self.scrapes) - 1, bisect_left(self.scrapes, window.end))
        return Window(self.scrapes[first], self.scrapes[last])

    def since_rollout(self, start: float, min_scrapes: int) -> "Observations":
        """Return the observations since a rollout; all of them if it has fewer than ``min_scrapes`` scrapes."""
        recent, scrapes = copy(self), self.scrapes[bisect_left(self.scrapes, start) :]
        recent.rollouts = sorted({*self.rollouts, start})
        recent.all_rollouts = sorted({*self.all_rollouts, start})
        if len(scrapes) >= min_scrapes:
            recent.scrapes, recent.rollouts = scrapes, [start]
            recent.starts = [time for time in self.starts if time >= start]
        return recent

    def with_earlier_time(self) -> "Observations":
        """Return the observations with the time that `since_rollout` has cut off."""
        whole = copy(self)
        whole.scrapes = self.all_scrapes
        whole.rollouts = self.all_rollouts
        whole.starts = self._instances.starts()
        return whole

    @cached_property
    def resizes(self) -> list[Rollout]:
        """The changes of the CPU or memory limit that the operator's process has lived through, in order."""

        def has_restarted(time: float) -> bool:
            return any(abs(rollout.time - time) <= USUAL_HANDOVER_SECONDS for rollout in self.sampled_rollouts)

        changes = list(self.pod_settings.list_limit_changes()) or self._process.list_limit_changes()
        return sorted((change for change in changes if not has_restarted(change.time)), key=lambda change: change.time)

    def _find_cpu_resize(self, window: Window) -> CpuResize | None:
        """Return the change of the CPU limit that holds in most of a window, if the window begins soon after it."""
        middle = (window.start + window.end) / 2.0
        earlier = [resize for resize in self.resizes if resize.time <= middle]
        last = next((resize for resize in reversed(earlier) if resize.settings[0].setting == SettingName.CPU), None)
        if last is None or window.start > last.time + _STEADY_CPU_SECONDS:
            return None
        used_cores = self._process.measure_cpu_cores(Window(last.time - _STEADY_CPU_SECONDS, last.time))
        if used_cores is None:
            return None
        return CpuResize(limit_cores=float(last.settings[0].after), used_cores=used_cores)

    def _find_rollouts(self) -> list[Rollout]:
        """Return the process starts before and after which the metrics show different settings."""
        whole = self.whole()
        starts = [] if whole is None else [start for start in self.starts if whole.start < start < whole.end]
        if whole is None or not starts:
            return []
        lifetimes = (Window(*bounds) for bounds in pairwise((whole.start, *starts, whole.end)))
        values = (self.settings(lifetime).values for lifetime in lifetimes)
        changes = starmap(list_changed_values, pairwise(values))
        return [Rollout(start, changed) for start, changed in zip(starts, changes, strict=True) if changed]

    def timeline(self) -> Timeline | None:
        """Return the figures over time; None with fewer than two scrapes."""
        whole = self.whole()
        if whole is None:
            return None
        limiter_off = self.settings(whole).limiter_off
        return make_timeline(self.controllers, self._client, self.scrapes, limiter_off=limiter_off)

    def list_starts(self) -> list[ClusterStart]:
        """Return the starts of RayClusters in the whole observation."""
        whole = self.whole()
        return [] if whole is None else [start for start in self._demand.starts(whole) if start.phases]

    def slowest_starts(self) -> tuple[ClusterStart, ...]:
        """Return the slowest starts of RayClusters in the whole observation, the slowest first."""
        return tuple(sorted(self.list_starts(), key=lambda start: -start.seconds)[:_MAX_STARTS])

    def settings(self, window: Window) -> Settings:
        """Return the effective settings at the end of the window."""
        workers = [
            value
            for controller in self.controllers
            if controller.name not in self._profile.fixed_workers
            and (value := controller.concurrency(window)) is not None
        ]
        pod = self.pod_settings.get(window)
        settings = resolve_settings(
            msgspec.structs.replace(self._setup, version=pod.version or self._setup.version),
            profile=self._profile,
            exposed=self._exposed,
            limiter_silent=self._client.exposes_durations and not self._client.exposes_limiter,
            workers=min(workers) if workers else None,
            cpu_limit=self._process.limit("cpu", window),
            memory_limit=self._process.limit("memory", window),
        )
        return fill_cpu_limit(apply_pod_values(settings, pod.values), self._stated_cpu_limit)

    def find_pod_limit(self, setting: SettingName, pod: str, time: float) -> float | None:
        """Return the CPU or memory limit that one Pod of the operator had at a time; None if that is unknown."""
        watched = self.pod_settings.read_pod(pod, time).values.get(setting)
        if watched is not None:
            return watched
        return self.container.get_pod_limit(SETTINGS[setting].resource, pod, max(time, self.all_scrapes[0]))

    def with_cpu_limit(self, limit: Setting) -> "Observations":
        """Return the observations with a CPU limit for the times in which they show none."""
        limited = copy(self)
        limited._stated_cpu_limit = limit  # noqa: SLF001 - its own class
        return limited

    def with_hot_key_limits(self, limits: HotKeyLimits) -> "Observations | None":
        """Return the observations with hot keys found by other limits; None if a watcher has found them."""
        if (digest := self._digest.with_hot_key_limits(limits)) is None:
            return None
        changed = copy(self)
        changed._digest = digest  # noqa: SLF001 - its own class
        return changed

    def _get_prevailing_cpu_limit(self, window: Window, last: Setting) -> Setting:
        """Return the limit against which a window's CPU use is judged; ``last`` is the one at its end.

        A Pod can be resized while it runs, and that begins no new episode. The limit of most of the time then counts.
        """
        if any(window.start < start <= window.end for start in self.starts):
            return last
        midway = self.settings(Window(window.start, (window.start + window.end) / 2.0)).cpu_limit_cores
        return midway if midway.known else last

    def signals(self, window: Window) -> OperatorSignals:
        """Return all signals of one window."""
        settings, callers = self.settings(window), self._profile.external_callers
        totals = self._digest.totals(window)
        controllers = tuple(
            controller.signals(window, self._log_share(controller, totals, window)) for controller in self.controllers
        )
        client = self._client.signals(window, limiter_off=settings.limiter_off)
        cpu_limit = self._get_prevailing_cpu_limit(window, settings.cpu_limit_cores)
        process = self._process.signals(window, cpu_limit, settings.memory_limit_bytes, self.rollouts)
        inferred = inferred_write_seconds(controllers, client, process, window, callers)
        is_present = bool(self.scrapes) and window.end >= self.scrapes[-1]
        measured = OperatorSignals(
            window=window,
            settings=settings,
            controllers=controllers,
            client=msgspec.structs.replace(
                client, inferred_write_seconds_mean=inferred, update_seconds_median=self._infer_update_seconds(window)
            ),
            process=process,
            demand=self._demand.signals(window),
            log=log_signals(self._digest, window),
            external=missing_external_signals(window),
            budget=time_budget(controllers, client, process, window, callers),
            keys=tuple(map(self._add_writer, self._digest.work.list_keys(totals, window, _MAX_KEYS))),
            namespaces=namespace_loads(totals),
            queue=self._queue(),
            absent_series=tuple(name for name in CORE_SERIES if name not in self._store.names()),
            api_server=self._api_server.signals(window),
            profile=self._profile,
            work=self._digest.work.sum_by_purpose(window, self.activity.list_running(window)),
            lacking_workers=self._objects.find_lacking_workers(window.end),
            failing_writes=self.failing_writes,
            starved=self._list_starved(window),
            hotspot=find_hotspot(totals, self._objects.job_clusters),
            has_timed_out_reconciles=self._has_timed_out_reconciles(window),
            do_timeouts_last=is_present and self.do_calls_still_time_out(),
            lost_leases=self._lost_leases,
            throttled_time_share=self._process.measure_throttled_share(window),
            cpu_resize=self._find_cpu_resize(window),
            handovers=tuple(handover for handover in self.list_handovers() if handover.overlaps(window)),
            restart_times=tuple(time for time in self._instances.list_restarts(self.all_rollouts) if time in window),
        )
        return measured if self.stated is None else fill_signals(measured, self.stated)

    def count_long_waits(self) -> LongWaits | None:
        """Return how often RayJobs have waited long since the operator's start; None if that was not read."""
        return count_long_waits(self._store)

    def do_calls_still_time_out(self) -> bool:
        """Whether the last scrapes still show reconciles that mostly end at KubeRay's timeout for a dashboard."""
        end = self.scrapes[-1]
        return self._has_timed_out_reconciles(self._widen_to_scrapes(Window(end - _RECENT_CALLS_SECONDS, end)))

    def _has_timed_out_reconciles(self, window: Window) -> bool:
        callers = [controller for controller in self.controllers if controller.name in self._profile.external_callers]
        return self._profile.is_kuberay and has_timed_out_reconciles(callers, self._setup.args, window)

    def _list_starved(self, window: Window) -> tuple[Harm, ...]:
        starved = (harm for harm in self.list_harms() if harm.kind == STARVED)
        return tuple(harm for harm in starved if window.overlap(harm.since, harm.until))

    @cached_property
    def _lease_outages(self) -> tuple[Stop, ...]:
        return tuple(find_lease_outages(self._instances.leadership, self._client))

    @cached_property
    def _lost_leases(self) -> tuple[Window, ...]:
        exits = (*(stop.window.start for stop in find_downtimes(self._up, self.answered_scrapes)), *self.starts)
        missed = (time for time in exits if has_missed_renewals(self._client, self.answered_scrapes, time))
        instants = (Window(time, time) for time in (*self._digest.leader_losses, *missed))
        return (*instants, *(stop.window for stop in self._lease_outages))

    @cached_property
    def failing_writes(self) -> tuple[Window, ...]:
        """The times in which many writes got 5xx or no answer."""
        series = self.select_series()
        stops = find_failing_writes(self._client, series.divide_scrapes(), series.calm_seconds)
        return tuple(stop.window for stop in stops)

    def do_writes_fail(self, window: Window) -> bool:
        """Whether many writes of a time were refused or failed."""
        return do_writes_fail(self._client, select_scrapes(self.scrapes, self._widen_to_scrapes(window)))

    def count_failed_writes(self, window: Window) -> float:
        """Return the writes that got 5xx or no answer, between the scrapes around a time."""
        return count_failed_writes(self._client, select_scrapes(self.scrapes, self._widen_to_scrapes(window)))

    def list_unchecked_calls(self, times: Sequence[float]) -> list[float]:
        """Return the operator's creations that can have skipped a webhook by a timeout, between consecutive times.

        The numbers are estimates (`unchecked_calls.py`). They are 0 after the last read of the API server.
        """
        counts = [0.0] * (len(times) - 1)
        for scrape, count in self._own_timeouts.items():
            index = bisect_left(times, scrape) - 1
            if 0 <= index < len(counts):
                counts[index] += count
        return counts

    def list_unchecked_runs(self) -> tuple[UncheckedCalls, ...]:
        """Return when calls of any client failed open, also in the time that `since_rollout` has cut off."""
        server = self._api_server
        if not server.failed_open:
            return ()
        return tuple(find_unchecked_calls(server.failed_open, self._own_creations, server.coverage))

    def list_level_rejections(self) -> tuple[LevelRejections, ...]:
        """Return when priority levels rejected the operator, also in the time that `since_rollout` has cut off."""
        return self._api_server.rejections

    @cached_property
    def _own_timeouts(self) -> dict[float, float]:
        failures = self._api_server.failed_open
        return count_own_timeouts(failures, self._own_creations) if failures else {}

    @cached_property
    def _own_creations(self) -> OwnCreations:
        times = self.answered_scrapes
        counts = self._client.list_requests("POST", times)
        main = next((controller for controller in self.controllers if controller.name == "raycluster"), None)
        unknown = [None] * len(counts)
        if self._client.exposes_durations:
            calls = self._client.list_timed_creations(times)
        else:  # a worker that creates objects does little else
            busy = main.busy_seconds_each(times) if main else unknown
            calls = [Calls(seconds or 0.0, count) for seconds, count in zip(busy, counts, strict=True)]
        workers = main.workers.last_each(times) if main else unknown
        slower = self._client.list_slower_creations(MIN_WEBHOOK_TIMEOUT_SECONDS, times) or counts
        rows = zip(slower, calls, strict=True)
        slow_counts = [min(count, timed.seconds / MIN_WEBHOOK_TIMEOUT_SECONDS) for count, timed in rows]
        return OwnCreations(times, calls, slow_counts, [count or 0.0 for count in workers])

    def list_pod_webhooks(self) -> list[PodWebhook] | None:
        """Return the webhooks that can see Ray's Pods; None if they were not read, or for another operator."""
        return list_pod_webhooks(self._store) if self._profile.is_kuberay else None

    def infer_pod_webhooks(self, followed: Sequence[str]) -> list[PodWebhook]:
        """Return the webhooks that seem to see Ray's Pods by metrics alone; of the ``followed``, also quick ones."""
        if not self._profile.is_kuberay or len(self.answered_scrapes) < 2:  # a count needs two scrapes
            return []
        times = divide_time(self.answered_scrapes)
        return list(infer_pod_webhooks(self._store, times, self._client.list_requests("POST", times), followed))

    def list_webhook_loads(self, webhook: PodWebhook, spans: Sequence[PodSpan]) -> list[WebhookLoad]:
        """Return what a webhook has taken during some spans of the operator's Pods."""
        return list_webhook_loads(self._store, webhook, spans)

    @cached_property
    def can_skip_unseen(self) -> bool:
        """Whether Pods may skip a webhook without a trace in the data."""
        return can_skip_unseen(self._store)

    def measure_loop(self, loop: Loop) -> Loop:
        """Return a loop with its shares of the operator's work during its last minutes."""
        window = Window(max(loop.since, loop.last - _LOOP_SHARE_SECONDS), loop.last)
        all_per_second = self._client.signals(window, limiter_off=False).requests_per_second.value
        return msgspec.structs.replace(
            loop,
            busy_share=self._digest.work.measure_share(Key(loop.kind.lower(), loop.namespace, loop.name), window),
            request_share=min(1.0, loop.requests_per_second / all_per_second) if all_per_second else None,
        )

    def _add_writer(self, key: KeyLoad) -> KeyLoad:
        writer = key.writer or self._objects.find_writer(key.controller, key.namespace, key.name)
        return msgspec.structs.replace(key, writer=writer)

    def _infer_update_seconds(self, window: Window) -> Signal:
        """Return the time of a status update, with which the reconcile that creates a RayCluster's Pods ends."""
        return SignalFactory(window, "object timeline").make(
            # Zero means that the times are too coarse.
            None if self._client.exposes_durations else self.traces.measure_status_seconds(window) or None,
            Unit.SECONDS,
            "median time from a RayCluster's last new Pod to its next change",
            quality=Quality.ESTIMATED,
            reason=UNSTATED,
        )

    def _log_share(self, controller: ControllerSeries, totals: dict[Key, KeyTotals], window: Window) -> LogShare:
        """Return figures of one controller from the log and the arguments."""
        spans = [total.busy_seconds for key, total in totals.items() if key.controller == controller.name and key.name]
        whole = sum_totals(totals, controller.name)
        return LogShare(
            hottest_share=max(spans) / whole.busy_seconds if any(spans) else None,
            keys=float(self._digest.work.count_keys(controller.name, totals, window)) or None,
            control_flow_errors=round(whole.control_flow_errors) if self._digest.reaches(window) else None,
            configured_concurrency=self._configured_concurrency(controller, window),
            concurrency_flag=self._profile.concurrency.flag_for(controller.name) or "arguments",
        )

    def _configured_concurrency(self, controller: ControllerSeries, window: Window) -> float | None:
        """Return the workers set by the flag; None if a restart may have changed the arguments."""
        whole = self.whole()
        if controller.name in self._profile.fixed_workers or whole is None:
            return None
        if (configured := self.pod_settings.get(window).values.get(SettingName.CONCURRENCY)) is not None:
            return configured
        then, now = controller.concurrency(window), controller.concurrency(whole)
        return get_flag_concurrency(self._setup, self._profile, controller.name) if then in (None, now) else None

    def _queue(self) -> str:
        if any(controller.numbered_priorities for controller in self.controllers):
            return "priority"
        if any(controller.depths for controller in self.controllers):
            return "classic"
        return "unknown"
