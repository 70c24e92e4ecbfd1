"""The command ``whatif``: predicts what other settings would do to a load."""

from collections.abc import Callable
from dataclasses import dataclass, fields
from pathlib import Path
from typing import TYPE_CHECKING, Any, Generic, TypeVar

import click

from advisor.analysis.inputs.loading import Progress
from advisor.analysis.inputs.source_opening import open_source
from advisor.analysis.options import Options
from advisor.cli.entry import INTERRUPTED
from advisor.cli.options.input_options import StderrReporter, override_options, scrape_options
from advisor.cli.options.option_types import ENGINES, INPUT_PATH, NumberRange, check_out, option_group, output_option
from advisor.cli.output import delayed_progress, show_result
from advisor.model.inputs.source_data import Setup
from advisor.sources.forms import FileSpec
from advisor.sources.specs import ScrapeSpec, SourceSpec

if TYPE_CHECKING:
    from advisor.analysis.inputs.loading import LoadedInput
    from advisor.analysis.whatif.scenario import AnalysedInput, Scenario
    from advisor.simulator.forecast import GridAxes

_FIRST_SEED = 1
_AXIS_OPTIONS = ("concurrency", "qps", "burst", "cpu")


@dataclass(frozen=True, slots=True)
class WhatIfInputs:
    """Where load and request times come from."""

    recordings: tuple[Path, ...]
    scrape: ScrapeSpec | None
    workload: Path | None
    facts: Path | None
    overrides: Setup

    def __post_init__(self) -> None:
        """Check that the inputs can be combined."""
        inputs = sum((bool(self.recordings), self.scrape is not None, self.facts is not None))
        if inputs > 1 or (self.facts is not None and self.workload is not None) or not (inputs or self.workload):
            raise click.UsageError(
                "Give --recording PATH, --scrape URL or --facts FILE; or --workload FILE, alone or with one of the "
                "first two."
            )
        if self.overrides.is_stated and len(self.recordings) + (self.scrape is not None) != 1:
            raise click.UsageError("--version and --args belong to --scrape or to a single --recording.")

    def load_scenario(
        self,
        progress: Progress,
        loaded: list[tuple[str, "LoadedInput"]] | None = None,
        analysed: "AnalysedInput | None" = None,
    ) -> tuple["Scenario", int]:
        """Return the scenario to forecast, and its seed. What is ``loaded`` and ``analysed`` already is used again."""
        from advisor.analysis.whatif.scenario import scenario_from_inputs, scenario_from_workload

        named = None
        if self.workload is not None:
            from advisor.sources.files.workload_file import read_workload

            progress("reading the workload")
            named = (self.workload.name, read_workload(self.workload))
        seed = _FIRST_SEED if named is None else named[1].seed
        loaded = loaded or self.load(progress)
        if named is not None and not loaded:
            return scenario_from_workload(*named), seed
        return scenario_from_inputs(loaded, named, progress, analysed), seed

    def load(self, progress: Progress) -> list[tuple[str, "LoadedInput"]]:
        """Read the facts, the scrape or the recordings; return each with its name."""
        if self.facts is not None:
            facts = SourceSpec(None, (FileSpec(self.facts, "facts"),), self.overrides)
            return [(self.facts.name, open_source(facts, StderrReporter(progress)))]
        if self.scrape is not None:
            from advisor.sources.net.endpoint import Endpoint

            loaded = open_source(SourceSpec(self.scrape, (), self.overrides), StderrReporter(progress))
            return [(Endpoint.parse(self.scrape.urls[0]).url, loaded)]
        from advisor.analysis.inputs.loading import load_source
        from advisor.sources.recordings.recording import RecordingSource

        recordings = []
        for path in self.recordings:
            progress(f"reading {path.name}")
            recordings.append((path.resolve().name, load_source(RecordingSource(path), overrides=self.overrides)))
        return recordings


def _take_inputs(values: dict[str, Any]) -> WhatIfInputs:
    return WhatIfInputs(**{field.name: values.pop(field.name) for field in fields(WhatIfInputs)})


whatif_inputs = option_group(
    "inputs",
    (
        click.option(
            "--recording",
            "recordings",
            type=INPUT_PATH,
            multiple=True,
            metavar="PATH",
            help="A recording to calibrate on; the load of the first one is tried. Two with different concurrency "
            "are best.",
        ),
        scrape_options,
        override_options,
        click.option(
            "--workload",
            type=INPUT_PATH,
            metavar="FILE",
            help="A workload file: a load to try, and a world if nothing is observed.",
        ),
        click.option(
            "--facts", type=INPUT_PATH, metavar="FILE", help="A facts file with a batch, or with rates and means."
        ),
    ),
    _take_inputs,
)
"""Adds the argument ``inputs``."""

_Value = TypeVar("_Value")
_MIN_TARGET_SECONDS = 0.001


class _List(click.ParamType[tuple[_Value, ...]], Generic[_Value]):
    """Comma-separated values."""

    name = "list"

    def __init__(self, parse_item: Callable[[str], _Value], description: str) -> None:
        self._parse_item = parse_item
        self._description = description

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> tuple[_Value, ...]:
        """Return the values in the given order."""
        if isinstance(value, tuple):
            return value
        try:
            return tuple(self._parse_item(part.strip()) for part in str(value).split(","))
        except (ValueError, OverflowError):
            self.fail(f"{value!r} is no list of {self._description}", param, ctx)


def _parse_qps(text: str) -> float:
    return -1.0 if text == "off" else _parse_positive(text)


def _parse_cpu_limit(text: str) -> float | None:
    return None if text == "off" else _parse_positive(text)


def _parse_positive(text: str) -> float:
    value = float(text)
    if not 0.0 < value < 1e9:  # more than any client or machine has
        raise ValueError(text)
    return value


@click.command()
@whatif_inputs
@click.option(
    "--concurrency",
    type=_List(int, "whole numbers such as 1,2,4"),
    default="1,2,4,8,16,32",
    show_default=True,
    help="Workers to try.",
)
@click.option(
    "--qps",
    type=_List(_parse_qps, "rates such as 20,100,off"),
    default="20,50,100,200,300,off",
    show_default=True,
    help="QPS to try; off is no limiter.",
)
@click.option("--burst", type=_List(int, "whole numbers such as 50,200"), help="Bursts.  [default: twice the QPS]")
@click.option(
    "--cpu", type=_List(_parse_cpu_limit, "cores such as 0.5,1,off"), help="CPU limits.  [default: the one set]"
)
@click.option("--draws", type=click.IntRange(0, 1000), default=12, show_default=True, help="Runs for each interval.")
@click.option("--seed", type=click.IntRange(0, 2**31), help="Random seed.  [default: the workload's, or 1]")
@click.option(
    "--wait-target",
    type=NumberRange(_MIN_TARGET_SECONDS, 1e6),
    default=Options().thresholds.wait_target_seconds,
    show_default=True,
    metavar="SECONDS",
    help="Mean queue wait that the chosen settings have to stay within.",
)
@click.option("--engine", type=click.Choice(ENGINES), default="local", show_default=True, help="Where forecasts run.")
@click.option("--workers", type=click.IntRange(1, 1024), help="Forecasts at a time.  [default: as many as cores]")
@output_option("Format of the result.", "text", "json", "markdown", "html", argument="form")
@click.option(
    "--out",
    "file",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Write the result to a file atomically, instead of standard output.",
)
@click.option("--verbose", "-v", is_flag=True, help="Show all rows and figures, and the model's parameters.")
def whatif(
    *,
    inputs: WhatIfInputs,
    form: str,
    file: Path | None,
    verbose: bool,
    **options: Any,
) -> int:
    """Predict what other settings would do to the same load, with a model of the operator.

    The model is calibrated on recordings or on what a scrape shows, or takes load and times from a workload or facts
    file; a recording with --objects is best. Single values give one forecast, and the other settings stay as they are.
    With lists, no values, --wait-target or JSON, every combination is tried, and Ctrl-C shows what is finished.
    """
    check_out(file)
    from advisor.analysis.engines.base import get_engine
    from advisor.analysis.whatif.answer import answer_from_analysis, complete_axes, make_answer_document
    from advisor.analysis.whatif.forecast import ForecastRequest, WhatIfInterruptedError, forecast_settings
    from advisor.analysis.whatif.rendering import make_stated_document, make_whatif_document
    from advisor.analysis.whatif.scenario import analyse_input
    from advisor.simulator.forecast import GridAxes

    runner = get_engine(options["engine"], workers=options["workers"])
    stated = None if form == "json" else _read_single_values(options)
    has_one_input = inputs.workload is None and len(inputs.recordings) <= 1
    needs_all_figures = verbose or _is_given("draws") or _is_given("seed")
    loaded = analysed = answer = None
    if stated is not None and has_one_input and not needs_all_figures:
        with delayed_progress("reading") as progress:
            loaded = inputs.load(progress)
            analysed = analyse_input(loaded[0][1], Options())
            try:
                answer = answer_from_analysis(analysed, stated)
            except ValueError as error:
                raise click.UsageError(f"{error}.") from error
    if answer is not None:
        show_result(answer, form, make_answer_document, file=file)
        return 0

    code = 0
    with delayed_progress("reading") as progress:
        scenario, own_seed = inputs.load_scenario(progress, loaded, analysed)
        if stated is None:
            axes = GridAxes(*(options[name] or () for name in _AXIS_OPTIONS))
        else:
            axes = complete_axes(stated, scenario.settings)
        seed = own_seed if options["seed"] is None else options["seed"]
        has_default_grid = not any(map(_is_given, _AXIS_OPTIONS))
        request = ForecastRequest(axes, options["draws"], seed, options["wait_target"], adds_advised=has_default_grid)
        try:
            result = forecast_settings(scenario, request, runner, progress)
        except ValueError as error:
            raise click.UsageError(f"{error}.") from error
        except WhatIfInterruptedError as error:
            result, code = error.finished, INTERRUPTED
    make_document = make_whatif_document if stated is None else make_stated_document
    show_result(result, form, make_document, verbose=verbose, file=file)
    if code == INTERRUPTED:
        click.echo("interrupted", err=True)
    return code


def _is_given(option: str) -> bool:
    return click.get_current_context().get_parameter_source(option) is not click.core.ParameterSource.DEFAULT


def _read_single_values(options: dict[str, Any]) -> "GridAxes | None":
    """Return the stated values if they ask for one forecast; None if the user asks for a choice among several."""
    from advisor.simulator.forecast import GridAxes

    values = [options[name] if _is_given(name) else () for name in _AXIS_OPTIONS]
    is_single = max(map(len, values)) == 1
    return GridAxes(*values) if is_single and not _is_given("wait_target") else None
