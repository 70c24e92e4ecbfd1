"""Operators that this process analyses itself, when a tool asks for them."""

import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future, wait
from dataclasses import dataclass
from typing import Final

import msgspec

from advisor.analysis import LoadedInput, Options, make_report
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.comparing.setting_changes import ChangeRules, find_changes
from advisor.analysis.engines.local import LocalEngine
from advisor.analysis.fleet import summarise_report
from advisor.analysis.inputs.fleet_sources import load_entry
from advisor.analysis.inputs.prometheus_source import get_time_range
from advisor.analysis.whatif.candidate_settings import parse_candidate
from advisor.analysis.whatif.forecast import ForecastRequest, forecast_settings
from advisor.analysis.whatif.runner import RunLimits
from advisor.analysis.whatif.scenario import WhatIfSnapshot, analyse_input, scenario_from_snapshot, take_snapshot
from advisor.errors import AdvisorError, NothingToAnalyseError
from advisor.model.report import Report
from advisor.model.results.whatif import WhatIf
from advisor.report.report_wording import format_utc
from advisor.service.background import run_in_background
from advisor.service.mcp.operators import (
    MAX_LISTED,
    WAIT_SECONDS,
    LastChange,
    LatestReport,
    OperatorState,
    ReadChains,
    ToolCallError,
)
from advisor.sources.fleet_file import FleetEntry

Source = FleetEntry | Callable[[], LoadedInput]

KEEP_SECONDS: Final = 600.0
"""How long follow-up calls are answered from the same analysis."""
_MAX_AT_A_TIME: Final = 4
_SEED: Final = 1
_PENDING: Final = "the operator is still being observed or analysed, which can take some minutes"
_NO_CHANGE: Final = (
    "No change of settings has been seen. With a Prometheus, give changed_at. Otherwise call diagnose before the "
    "change and this tool after it, or ask the user to configure --before with an earlier recording or report."
)


@dataclass(frozen=True, slots=True)
class _Analysis:
    time: float
    report: Report
    snapshot: WhatIfSnapshot | str  # or why there is none


class LocalOperators:
    """Analyses in the background, since an observation takes longer than a client waits for a call.

    `before` is a report from before a change. With `wait_seconds` None, calls wait until their analysis ends.
    """

    def __init__(
        self,
        find_sources: Callable[[], Mapping[str, Source]],
        options: Options,
        *,
        before: Report | None = None,
        wait_seconds: float | None = WAIT_SECONDS,
        clock: Callable[[], float] = time.time,
        read_chains: ReadChains | None = None,
    ) -> None:
        self.read_chains = read_chains
        self._find_sources = find_sources
        self._options = options
        self._given_before = before
        self._wait_seconds = wait_seconds
        self._clock = clock
        self._slots = threading.Semaphore(_MAX_AT_A_TIME)
        self._lock = threading.Lock()
        self._sources: dict[str, Source] = {}
        # An analysis stays here until a call has its result: a repeated call must not start another.
        self._pending: dict[str, Future[_Analysis]] = {}
        self._latest: dict[str, _Analysis] = {}
        self._before: dict[str, Report] = {}

    def list_names(self) -> Sequence[str]:
        """Discover the operators again, and return their names."""
        sources = self._find_sources()
        self._sources.update(sources)
        return sorted(sources)

    def list_states(self, names: Sequence[str]) -> Sequence[OperatorState]:
        """Analyse the first `MAX_LISTED` operators."""
        futures = {name: self._start(name) for name in names[:MAX_LISTED]}
        wait(futures.values(), self._wait_seconds)
        return [self._get_state(name, future) for name, future in futures.items()]

    def get_report(self, name: str, *, refresh: bool = False) -> LatestReport:
        """Return a recent report, or make one."""
        analysis = self._get_analysis(name, refresh=refresh)
        return LatestReport(analysis.report, self._clock() - analysis.time)

    def forecast(self, name: str, settings: Mapping[str, str]) -> WhatIf:
        """Simulate the load of the last analysis."""
        snapshot = self._get_analysis(name).snapshot
        if isinstance(snapshot, str):
            raise NothingToAnalyseError(f"no load to simulate is known: {snapshot}")
        axes = parse_candidate(settings, snapshot.settings).axes()
        objective, policy = self._options.objective, self._options.policy
        request = ForecastRequest(axes, RunLimits().draws, _SEED, policy.wait_target_seconds, objective, policy)
        return forecast_settings(scenario_from_snapshot(snapshot), request, LocalEngine(1))

    def get_last_change(self, name: str, changed_at: float | None) -> LastChange:
        """Compare two time ranges of a Prometheus, or a new report with an earlier one."""
        source = self._sources[name]
        if changed_at is not None and isinstance(source, FleetEntry) and source.prometheus is not None:
            return self._compare_around(source, changed_at)
        after = self._get_analysis(name, refresh=True).report
        if name in self._before:
            return self._compare("Compared with the last analysis that had other settings.", self._before[name], after)
        if self._given_before is not None:
            return self._compare("Compared with the input of --before.", self._given_before, after)
        return LastChange(_NO_CHANGE)

    def _compare_around(self, entry: FleetEntry, changed_at: float) -> LastChange:
        store = entry.prometheus
        assert store is not None
        span, settled = get_time_range(store, self._clock()), changed_at + ChangeRules().settle_seconds
        if changed_at <= span.start or settled >= span.end:
            raise ToolCallError(
                f"changed_at must be between {format_utc(span.start)} and "
                f"{format_utc(span.end - ChangeRules().settle_seconds)} UTC",
                hint="an earlier change needs a longer --last, a later one time to settle",
            )
        reports = []
        for start, end in ((span.start, changed_at), (settled, span.end)):
            part = msgspec.structs.replace(store, last=f"{end - start:.3f}s", until=end)
            reports.append(make_report(load_entry(msgspec.structs.replace(entry, prometheus=part), end), self._options))
        return self._compare(f"Compared before {format_utc(changed_at)} and after {format_utc(settled)} UTC.", *reports)

    def _compare(self, description: str, before: Report, after: Report) -> LastChange:
        return LastChange(description, compare_reports(before, after, self._options.comparison), (before, after))

    def _get_state(self, name: str, future: Future[_Analysis]) -> OperatorState:
        try:
            return OperatorState(name, summarise_report(self._collect(name, future).report))
        except AdvisorError as error:
            return OperatorState(name, None, str(error))

    def _get_analysis(self, name: str, *, refresh: bool = False) -> _Analysis:
        future = self._start(name, refresh=refresh)
        wait([future], self._wait_seconds)
        return self._collect(name, future)

    def _start(self, name: str, *, refresh: bool = False) -> Future[_Analysis]:
        """Return the pending or a recent analysis, or start one."""
        with self._lock:
            pending, latest = self._pending.get(name), self._latest.get(name)
            if pending and (not pending.done() or pending.exception() or self._is_recent(pending.result())):
                return pending
            if latest is None or refresh or not self._is_recent(latest):
                self._pending[name] = run_in_background(lambda: self._update(name))
                return self._pending[name]
        finished: Future[_Analysis] = Future()
        finished.set_result(latest)
        return finished

    def _is_recent(self, analysis: _Analysis) -> bool:
        return self._clock() - analysis.time < KEEP_SECONDS

    def _collect(self, name: str, future: Future[_Analysis]) -> _Analysis:
        if not future.done():
            raise ToolCallError(_PENDING, hint="repeat this call; the work continues")
        with self._lock:
            if self._pending.get(name) is future:
                del self._pending[name]
        return future.result()

    def _update(self, name: str) -> _Analysis:
        with self._slots:
            analysis = self._analyse(name)
        with self._lock:
            last, self._latest[name] = self._latest.get(name), analysis
            if last is not None and _has_other_settings(last.report, analysis.report):
                self._before[name] = last.report
        return analysis

    def _analyse(self, name: str) -> _Analysis:
        source = self._sources[name]
        loaded = load_entry(source, self._clock()) if isinstance(source, FleetEntry) else source()
        report, leading = analyse_input(loaded, self._options)
        try:
            snapshot: WhatIfSnapshot | str = take_snapshot(name, loaded, report, leading)
        except NothingToAnalyseError as error:
            snapshot = str(error)
        return _Analysis(self._clock(), report, snapshot)


def _has_other_settings(before: Report, after: Report) -> bool:
    return any(find_changes(summarise_report(before), summarise_report(after)))
