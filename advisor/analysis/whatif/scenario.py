"""Scenarios (load, settings, calibrated world), and snapshots to rebuild them from."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import Final, NamedTuple

import msgspec

from advisor.advice.values import get_values, list_moves
from advisor.analysis.inputs.loading import LoadedInput, Progress, ignore_progress
from advisor.analysis.inputs.operating_points import (
    get_operating_point,
    list_further_measurements,
    list_measured_values,
)
from advisor.analysis.options import Options
from advisor.analysis.pipeline import follow_operator
from advisor.analysis.whatif.leading_load import LeadingLoad, find_leading_load
from advisor.analysis.whatif.load_fit import (
    FittedPoint,
    ObservedRates,
    fit_point_to_input,
    fit_point_to_rates,
    get_settings_in_force,
    observe_rates,
)
from advisor.errors import InputError
from advisor.model.finding import Severity
from advisor.model.plain_names import with_plain_names
from advisor.model.report import Report
from advisor.model.results.whatif import Advised, MeasuredValue
from advisor.model.signal import Window
from advisor.report.summary.action_wording import describe_action, describe_changes, make_sentence
from advisor.report.summary.recommendation_wording import summarise_recommendation
from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.fitting.calibration_result import Calibration, Parameter
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.forecast import make_forecast_task
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.workload import Workload
from advisor.sources.files.workload_file import WorkloadFile

_NOTHING_CALIBRATED = 10**9


@dataclass(frozen=True, slots=True)
class Scenario:
    """A load with the current settings in a calibrated world."""

    name: str
    workload: Workload
    settings: OperatorSettings
    calibration: Calibration
    points: tuple[OperatingPoint, ...] = ()
    measured: tuple[MeasuredValue, ...] = ()  # values measured under the current settings
    notes: tuple[str, ...] = ()  # limitations to show with the result
    advised: Advised | None = None
    leading: LeadingLoad | None = None  # gives each cell the forecast that the recommendation would have


class AnalysedInput(NamedTuple):
    """The report on an input, and the load that its recommendation names."""

    report: Report
    leading: LeadingLoad | None

    @property
    def advised(self) -> Advised:
        """What the report recommends."""
        return read_advised(self.report, self.leading)


def analyse_input(loaded: LoadedInput, options: Options) -> AnalysedInput:
    """Analyse an input as `analyze` does."""
    report, standing = follow_operator(loaded, options, None)
    return AnalysedInput(with_plain_names(report), find_leading_load(report, standing, options))


def read_advised(report: Report, leading: LeadingLoad | None = None) -> Advised:
    """Return what a report advises."""
    changes = describe_changes(report)
    return Advised(
        values=get_values(list_moves(report.advice)),
        step=make_sentence(changes) if changes else describe_action(report).text,
        has_problem=report.findings[0].severity is not Severity.INFO,
        summary="" if report.recommendation is None else summarise_recommendation(report.recommendation),
        load="" if leading is None else leading.name,
        forecast=None if leading is None else leading.published,
        readiness=None if leading is None else leading.readiness,
    )


def scenario_from_inputs(
    inputs: Sequence[tuple[str, LoadedInput]],
    load: tuple[str, WorkloadFile] | None,
    progress: Progress,
    analysed: AnalysedInput | None = None,
) -> Scenario:
    """Build a scenario from inputs, with the load of the first one or of a workload file.

    Without records of single objects the load is reconstructed from rates and means. ``analysed`` saves the analysis
    of the first input.

    Raises:
        NothingToAnalyseError: an input shows no load.
    """
    fitted = [
        FittedPoint(get_operating_point(name, loaded))
        if loaded.info.object_changes
        else fit_point_to_input(name, loaded)
        for name, loaded in inputs
    ]
    points = tuple(measured.point for measured, _ in fitted)
    noted = tuple(note if len(fitted) == 1 else f"{measured.point.name}: {note}" for measured, note in fitted if note)
    if load is None:
        source, window = inputs[0][1], fitted[0].loaded.window
        further = () if source.info.kind == "facts" else list_further_measurements(source.observed.signals(window))
        scenario = scenario_from_points(points, (*list_measured_values(points[0]), *further), noted, progress)
        analysed = analysed or analyse_input(source, Options())
        # Several inputs calibrate the model better than the one that the recommendation has.
        return _add_advice(scenario, window, analysed.advised, None if inputs[1:] else analysed.leading)
    calibration = _calibrate(points, progress)
    first, notes = points[0], (*calibration.notes, *noted)
    name, file = load
    note = f"the load is that of {name}; settings, API request and start-up times are those observed"
    return Scenario(name, file.workload, first.settings, calibration, points, (), (*notes, note))


def scenario_from_points(
    points: Sequence[OperatingPoint], measured: tuple[MeasuredValue, ...], notes: tuple[str, ...], progress: Progress
) -> Scenario:
    """Build a scenario from operating points, with the load and the measured values of the first one."""
    calibration = _calibrate(points, progress)
    first = points[0]
    workload = make_forecast_task(first, calibration, 0).workload
    notes = (*calibration.notes, *notes)
    return Scenario(first.name, workload, first.settings, calibration, tuple(points), measured, notes)


def _calibrate(points: Sequence[OperatingPoint], progress: Progress) -> Calibration:
    progress(f"calibrating on {', '.join(point.name for point in points)}")
    return calibrate(points, Random)


def scenario_from_workload(name: str, file: WorkloadFile) -> Scenario:
    """Build a scenario from a workload file, with the times it states."""
    note = "API request and start-up times are those of the workload file, not measured"
    return Scenario(name, file.workload, file.settings, _list_stated(name, file.world), notes=(note,))


def _list_stated(name: str, world: WorldParameters) -> Calibration:
    """Build a calibration from stated values, without bounds."""
    values = {
        "request_seconds": world.request_seconds["POST"],
        "server_work_seconds": world.server_work_seconds,
        "reconcile_seconds": world.reconcile_seconds,
        "pod_starters": float(world.pod_starters),
        "watch_share": world.watch_share,
    }
    return Calibration(
        world=world,
        parameters=tuple(Parameter(key, value, value, value, f"stated ({name})") for key, value in values.items()),
        points=(),
        fewest_workers=1,
        most_workers=_NOTHING_CALIBRATED,
        look_on_seconds=0.0,
        notes=(),
    )


_FORM: Final = 1


class WhatIfSnapshot(msgspec.Struct, frozen=True, kw_only=True):
    """Load, settings and measured values of an operator; has `point` or `rates`."""

    name: str
    window: Window
    point: OperatingPoint | None  # the operating point, if single objects were recorded
    rates: ObservedRates | None  # rates and means, if no single objects were recorded
    beside: tuple[MeasuredValue, ...]  # measured values that the operating point does not hold
    form: int = _FORM  # version of this document format
    advised: Advised | None = None
    leading: LeadingLoad | None = None

    @property
    def settings(self) -> OperatorSettings:
        """Return the settings that were in force when the snapshot was taken."""
        if self.leading is not None and self.leading.reproduction is not None:
            return self.leading.present
        if self.point is not None:
            return self.point.settings
        assert self.rates is not None
        return get_settings_in_force(self.rates.signals)


_SNAPSHOT: Final = msgspec.json.Decoder(WhatIfSnapshot)


def take_snapshot(
    name: str, loaded: LoadedInput, report: Report | None = None, leading: LeadingLoad | None = None
) -> WhatIfSnapshot:
    """Extract what a later what-if run needs from an input and its report.

    Raises:
        NothingToAnalyseError: the operator was idle, or required figures are missing.
    """
    snapshot = _take_kept_load(name, leading)
    if snapshot is None:
        snapshot = _take_latest_load(name, loaded)
    elif loaded.info.window.start <= snapshot.window.start < loaded.info.window.end:
        beside = list_further_measurements(loaded.observed.signals(snapshot.window))
        snapshot = msgspec.structs.replace(snapshot, beside=beside)
    advised = None if report is None else read_advised(report, leading)
    return msgspec.structs.replace(snapshot, advised=advised, leading=leading)


def _take_kept_load(name: str, leading: LeadingLoad | None) -> WhatIfSnapshot | None:
    """Return the recommendation's load if the simulator has reproduced it. It may be older than the input."""
    if leading is None or leading.kept is None or (reproduction := leading.reproduction) is None:
        return None
    point = replace(reproduction.point, name=name)
    return WhatIfSnapshot(name=name, window=leading.kept.model.window, point=point, rates=None, beside=())


def _take_latest_load(name: str, loaded: LoadedInput) -> WhatIfSnapshot:
    if loaded.info.object_changes:
        measured = get_operating_point(name, loaded)
        signals = loaded.observed.signals(measured.window)
        return WhatIfSnapshot(
            name=name,
            window=measured.window,
            point=measured.point,
            rates=None,
            beside=list_further_measurements(signals),
        )
    rates = observe_rates(name, loaded)
    beside = () if rates.is_from_facts else list_further_measurements(rates.signals)
    return WhatIfSnapshot(name=name, window=rates.window, point=None, rates=rates, beside=beside)


def scenario_from_snapshot(snapshot: WhatIfSnapshot, progress: Progress = ignore_progress) -> "Scenario":
    """Build a scenario from a snapshot.

    Raises:
        NothingToAnalyseError: required figures are missing.
    """
    point, notes = snapshot.point, tuple[str, ...]()
    reproduction = None if snapshot.leading is None else snapshot.leading.reproduction
    if point is not None and reproduction is not None:
        return _restore_scenario(snapshot, point, reproduction.calibration)
    if point is None:
        assert snapshot.rates is not None
        progress("reconstructing the load from rates and means")
        fitted = fit_point_to_rates(snapshot.name, snapshot.rates)
        point, notes = fitted.loaded.point, (fitted.note,)
    scenario = scenario_from_points((point,), (*list_measured_values(point), *snapshot.beside), notes, progress)
    return _add_advice(scenario, snapshot.window, snapshot.advised, snapshot.leading)


def _add_advice(scenario: Scenario, window: Window, advised: Advised | None, leading: LeadingLoad | None) -> Scenario:
    """Return the scenario of the load in a window with the recommendation, which may be about another load."""
    if advised is not None and leading is not None:
        advised = msgspec.structs.replace(advised, is_other_load=not leading.is_within(window))
    return replace(scenario, advised=advised, leading=leading)


def _restore_scenario(snapshot: WhatIfSnapshot, point: OperatingPoint, calibration: Calibration) -> Scenario:
    """Build the scenario of the recommendation's load, which may have run with other settings than the present ones."""
    return Scenario(
        name=snapshot.name,
        workload=make_forecast_task(point, calibration, 0).workload,
        settings=snapshot.settings,
        calibration=calibration,
        points=(point,),
        measured=(*list_measured_values(point), *snapshot.beside) if point.settings == snapshot.settings else (),
        notes=calibration.notes,
        advised=snapshot.advised,
        leading=snapshot.leading,
    )


def encode_snapshot(snapshot: WhatIfSnapshot) -> bytes:
    """Encode a snapshot as JSON."""
    return msgspec.json.encode(snapshot)


def decode_snapshot(document: bytes) -> WhatIfSnapshot:
    """Decode a snapshot.

    Raises:
        InputError: the document is damaged, or of another program version.
    """
    try:
        snapshot = _SNAPSHOT.decode(document)
    except msgspec.MsgspecError as error:
        raise InputError(f"the stored load cannot be read: {error}", where="history") from error
    if snapshot.form != _FORM:
        raise InputError("the stored load is of another version; the next analysis replaces it", where="history")
    return snapshot
