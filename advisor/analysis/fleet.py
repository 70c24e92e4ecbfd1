"""Analyses many operators in one run that can be interrupted and continued."""

import re
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path
from typing import Final

import msgspec

from advisor import __version__
from advisor.analysis.engines.base import Engine, TaskOutcome, TaskTimeoutError, list_frames
from advisor.analysis.inputs.fleet_sources import get_observation_seconds, load_entry
from advisor.analysis.inputs.loading import Progress, ignore_progress
from advisor.analysis.options import Options
from advisor.analysis.owners import count_blocked, get_platform_problem
from advisor.analysis.pipeline import make_report
from advisor.analysis.recent_state import get_ongoing_severity, get_recent_wait_seconds, list_periods
from advisor.errors import AdvisorError, InputFormatError, OutputError
from advisor.model.advice import KnobAdvice, Recommendation
from advisor.model.finding import Severity, get_highest_severity
from advisor.model.report import Report
from advisor.model.results.fleet import (
    Fleet,
    FleetFailure,
    FleetFinding,
    FleetForecast,
    FleetKnob,
    FleetOperator,
    FleetReadiness,
    FleetVerdict,
)
from advisor.report.atomic_write import write_whole
from advisor.report.rendering.json_report import render_fleet_json, render_json
from advisor.sources.files.profiles import get_profile_file
from advisor.sources.fleet_file import FleetEntry, file_stem
from advisor.sources.text.masking import mask_result
from advisor.sources.text.text_stream import make_read_error

REPORT_FORMS: Final = {"markdown": ".md", "html": ".html", "text": ".txt"}
"""Forms of a report besides JSON, with the extension of their files."""
_JSON: Final = ".json"
_EXTENSIONS: Final = (_JSON, *REPORT_FORMS.values())
_PARTIAL: Final = re.compile(rf"\.(?P<stem>.+)(?:{'|'.join(map(re.escape, _EXTENSIONS))})\.\d+\.partial")
_QUEUE_WAIT: Final = "queue_wait_seconds_mean"
_MAX_MESSAGE_CHARACTERS: Final = 500


@dataclass(frozen=True, slots=True)
class FleetTask:
    """One operator to analyse."""

    entry: FleetEntry
    now: float  # Unix time at which ranges end by default
    options: Options
    folder: Path
    form: str | None = None  # one of `REPORT_FORMS` to write besides JSON


def analyse_task(task: FleetTask) -> FleetVerdict | FleetFailure:
    """Analyse one operator and write its report; return a failure instead of raising it.

    Only the summary stays in memory. A failure removes the report of an earlier run.
    """
    try:
        discard_reports(task.folder, task.entry.name)
        # Operators are named as in the fleet: many of them may be called kuberay.
        loaded = replace(load_entry(task.entry, task.now), operator=task.entry.name)
        report = make_report(loaded, task.options)
        if task.form is not None:
            from advisor.report.renderers import render

            stem = file_stem(task.entry.name)
            write_whole(task.folder / f"{stem}{REPORT_FORMS[task.form]}", render(report, task.form))
        write_whole(task.folder / make_report_name(task.entry.name), render_json(report))
        return summarise_report(report)
    except Exception as error:  # noqa: BLE001 - the others go on
        return describe_failure(error)


def make_report_name(name: str) -> str:
    """Return the file name of an operator's report."""
    return f"{file_stem(name)}{_JSON}"


def discard_reports(folder: Path, name: str) -> None:
    """Remove an operator's reports."""
    for extension in _EXTENSIONS:
        (folder / f"{file_stem(name)}{extension}").unlink(missing_ok=True)


def discard_partials(folder: Path, names: Iterable[str]) -> None:
    """Remove partial files of workers that were killed."""
    stems = {file_stem(name) for name in names}
    for path in folder.glob(".*.partial"):
        match = _PARTIAL.fullmatch(path.name)
        if match is not None and match["stem"] in stems:
            path.unlink(missing_ok=True)


def summarise_report(report: Report) -> FleetVerdict:
    """Summarise a report for the table of the fleet."""
    first, advice = report.findings[0], report.advice
    wait = next((prediction for prediction in report.predictions if prediction.quantity == _QUEUE_WAIT), None)
    platform = get_platform_problem(report)
    return FleetVerdict(
        version=report.settings.version,
        verdict=report.verdict,
        finding=first.code,
        severity=get_highest_severity(finding.severity for finding in report.findings),
        confidence=first.confidence,
        lost_seconds=first.lost_seconds,
        concurrency=_knob(advice.concurrency),
        qps=_knob(advice.qps),
        burst=_knob(advice.burst),
        queue_wait_seconds=report.find_largest(_QUEUE_WAIT),
        data_until=report.data_until if report.source.samples else None,
        notes=len(report.source.notes),
        cpu_cores=_limit(advice.cpu_cores),
        memory_bytes=_limit(advice.memory_bytes),
        findings=tuple(
            FleetFinding(
                code=finding.code, severity=finding.severity, lost_ratio=finding.lost_ratio, until=finding.until
            )
            for finding in report.findings
        ),
        queue_wait_forecast=None
        if wait is None
        else FleetForecast(then=wait.then, low=wait.low, high=wait.high, simulated=wait.simulated),
        state=report.state,
        ongoing_severity=get_ongoing_severity(report),
        recent_queue_wait_seconds=get_recent_wait_seconds(report),
        periods=list_periods(report),
        upgrade=None if advice.upgrade is None else advice.upgrade.release,
        change=report.change,
        platform_severity=Severity.INFO if platform is None else platform.finding.severity,
        blocked=count_blocked(report),
        delay=report.delay,
        incidents=report.incidents,
        readiness=_summarise_readiness(report.recommendation),
    )


def _summarise_readiness(recommendation: Recommendation | None) -> FleetReadiness | None:
    if recommendation is None or (readiness := recommendation.readiness) is None:
        return None
    values = {} if recommendation.preparation is None else recommendation.preparation.new_values
    return FleetReadiness(
        kind=readiness.costs.kind,
        burst_count=readiness.present.burst_count,
        per_minute=readiness.present.per_minute,
        running_count=readiness.present.running_count,
        is_assumed=readiness.is_assumed,
        preparation=tuple(values.items()),
        is_cpu_minimum=recommendation.preparation is not None and bool(recommendation.preparation.min_cpu_cores),
    )


def _knob(advice: KnobAdvice) -> FleetKnob:
    return FleetKnob(direction=advice.direction, current=advice.current, value=advice.value)


def _limit(advice: KnobAdvice) -> FleetKnob | None:
    """Summarise the advice on a limit; None if none is known or advised."""
    moves = advice.should_change
    return _knob(advice) if moves or advice.current is not None else None


def describe_failure(error: BaseException) -> FleetFailure:
    """Describe an error; for a bug, include its file and line."""
    if isinstance(error, AdvisorError):
        return FleetFailure(error=error.message, where=error.where, hint=error.hint, exit_code=error.exit_code)
    frames = list_frames(error)
    where = f"{Path(frames[-1].filename).name}:{frames[-1].lineno}" if frames else ""
    # Ray's message is a whole traceback; its last line is the error.
    last = str(error).strip().rpartition("\n")[2].strip()[:_MAX_MESSAGE_CHARACTERS]
    message = f"a fault of this program: {type(error).__name__}: {last}"
    return FleetFailure(error=message, where=where, hint="please report it", exit_code=AdvisorError.exit_code)


STATE_NAME: Final = "fleet.json"
_DIGEST_LENGTH: Final = 32
_HINT: Final = "--fresh analyses all operators again and writes it anew"


def load_state(folder: Path) -> Fleet | None:
    """Read the result of an earlier run in this folder; None if there is none."""
    path = folder / STATE_NAME
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return None
    except OSError as error:
        raise make_read_error(path, error) from error
    try:
        return msgspec.json.decode(mask_result(data), type=Fleet)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise InputFormatError(f"is no result of a fleet: {error}", where=str(path), hint=_HINT) from error


def save_state(folder: Path, fleet: Fleet) -> None:
    """Write the result atomically."""
    write_whole(folder / STATE_NAME, render_fleet_json(fleet))


def settings_digest(entry: FleetEntry, options: Options, form: str | None) -> str:
    """Return a digest of everything that determines an operator's result, except live answers.

    Files count by size and modification time, so that a new recording is analysed again.
    """
    profile = None if entry.profile is None else get_profile_file(entry.profile)
    files = [_stamps(Path(path)) for path in (entry.recording, entry.facts, profile) if path is not None]
    data = msgspec.json.encode((__version__, entry, options, form, files), order="deterministic")
    return sha256(data).hexdigest()[:_DIGEST_LENGTH]


def _stamps(path: Path) -> list[tuple[str, int, int]]:
    try:
        files = sorted(path.iterdir()) if path.is_dir() else [path]
        return [(file.name, (status := file.stat()).st_size, status.st_mtime_ns) for file in files]
    except OSError:
        return []


_SAVE_SECONDS: Final = 1.0
"""Minimum time between two writes of the state; a killed run loses the results since the last one."""


@dataclass(frozen=True, slots=True)
class FleetPlan:
    """The operators of a run, and how to analyse them."""

    entries: Sequence[FleetEntry]
    folder: Path  # for reports and result; created if it does not exist
    options: Options
    form: str | None = None  # a form of the reports besides JSON
    limit_seconds: float = 120.0  # time limit for one operator, without the time of scraping
    fresh: bool = False  # whether to analyse finished operators again


@dataclass(frozen=True, slots=True)
class FleetRun:
    """The result of a run; ``reused`` counts operators that an earlier run had finished."""

    fleet: Fleet
    reused: int


class FleetInterruptedError(KeyboardInterrupt):
    """Ctrl-C; `finished` is on disk too, and the same plan continues from there."""

    def __init__(self, finished: FleetRun) -> None:
        super().__init__()
        self.finished = finished


def analyse_fleet(
    plan: FleetPlan, engine: Engine, progress: Progress = ignore_progress, clock: Callable[[], float] = time.time
) -> FleetRun:
    """Analyse every operator that no earlier run finished with the same settings.

    Raises:
        FleetInterruptedError: Ctrl-C; it has the partial result.
        InputError: the result of the earlier run cannot be read.
        OutputError: the folder cannot be written to.
        AdvisorError: the engine failed.
    """
    folder = plan.folder.absolute()
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        message = f"cannot be made: {error.strerror}"
        raise OutputError(message, where=str(folder), hint="--out names a folder for the reports") from error
    discard_partials(folder, (entry.name for entry in plan.entries))
    digests = {entry.name: settings_digest(entry, plan.options, plan.form) for entry in plan.entries}
    results = _FleetProgress.open(folder, digests, clock, fresh=plan.fresh)
    reused = len(results.finished)
    results.save()
    pending = [entry for entry in plan.entries if entry.name not in results.finished]
    tasks = [FleetTask(entry, results.began, plan.options, folder, plan.form) for entry in pending]
    seconds = [plan.limit_seconds + get_observation_seconds(entry) for entry in pending]
    try:
        progress(results.describe())
        with closing(engine.attempt(analyse_task, tasks, seconds)) as outcomes:
            for place, outcome in outcomes:
                results.enter(pending[place].name, _result(outcome, folder, pending[place].name))
                progress(results.describe())
    except KeyboardInterrupt:
        raise FleetInterruptedError(FleetRun(results.save(), reused)) from None
    except Exception:
        results.save()
        raise
    return FleetRun(results.save(), reused)


def _result(outcome: TaskOutcome[FleetVerdict | FleetFailure], folder: Path, name: str) -> FleetVerdict | FleetFailure:
    if outcome.error is None:
        result = outcome.get()
        if isinstance(result, FleetVerdict) and not (folder / make_report_name(name)).is_file():
            message = f"its report is not in {folder}"
            return FleetFailure(error=message, where="", hint="all nodes have to share this folder", exit_code=3)
        return result
    discard_reports(folder, name)
    discard_partials(folder, (name,))
    failure = describe_failure(outcome.error)
    if isinstance(outcome.error, TaskTimeoutError):
        return msgspec.structs.replace(failure, hint="--timeout gives it longer")
    return failure


@dataclass(slots=True)
class _FleetProgress:
    """The results so far, in memory and at intervals on disk."""

    folder: Path
    digests: Mapping[str, str]  # of each operator's settings, by name
    clock: Callable[[], float]
    began: float  # Unix time; that of the interrupted run, if this one continues it
    finished: dict[str, FleetOperator]
    saved: float = float("-inf")

    @classmethod
    def open(
        cls, folder: Path, digests: Mapping[str, str], clock: Callable[[], float], *, fresh: bool
    ) -> "_FleetProgress":
        """Continue the results of an earlier run that are still valid, or start without any.

        All results of a fleet refer to the same time, so a continued run keeps the time of the first one.
        """
        previous = None if fresh else load_state(folder)
        if previous is None:
            return cls(folder, digests, clock, clock(), {})
        kept = {
            operator.name: operator
            for operator in previous.operators
            if operator.verdict is not None
            and operator.settings == digests.get(operator.name)
            and (folder / make_report_name(operator.name)).is_file()
        }
        return cls(folder, digests, clock, previous.began if kept else clock(), kept)

    def enter(self, name: str, result: FleetVerdict | FleetFailure) -> None:
        """Add the result of an operator."""
        settings, finished = self.digests[name], self.clock()
        if isinstance(result, FleetVerdict):
            entry = FleetOperator(
                name=name, settings=settings, finished=finished, report=make_report_name(name), verdict=result
            )
        else:
            entry = FleetOperator(name=name, settings=settings, finished=finished, failure=result)
        self.finished[name] = entry
        if time.monotonic() - self.saved >= _SAVE_SECONDS:
            self.save()

    def describe(self) -> str:
        """Describe the progress in a few words."""
        failed = sum(operator.failure is not None for operator in self.finished.values())
        left = len(self.digests) - len(self.finished)
        return f"operators: {len(self.finished) - failed} done, {failed} failed, {left} left"

    def save(self) -> Fleet:
        """Write and return the results so far."""
        fleet = Fleet(
            began=self.began,
            made=self.clock(),
            operators=sort_by_severity(self.finished.values()),
            left=tuple(name for name in self.digests if name not in self.finished),
        )
        save_state(self.folder, fleet)
        self.saved = time.monotonic()
        return fleet


def sort_by_severity(operators: Iterable[FleetOperator]) -> tuple[FleetOperator, ...]:
    """Sort by severity, then by lost time; failed operators are last."""

    def rank(operator: FleetOperator) -> tuple[int, float, str]:
        verdict = operator.verdict
        if verdict is None:
            return (len(Severity), 0.0, operator.name)
        return (verdict.severity.rank, -verdict.lost_seconds, operator.name)

    return tuple(sorted(operators, key=rank))
