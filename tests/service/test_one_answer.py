"""Commands, pages and agents give the same workers, CPU limit and forecast for each stored recording."""

from dataclasses import replace

import pytest
import yaml

from advisor.analysis import Options, load_source
from advisor.analysis.engines.local import LocalEngine
from advisor.analysis.fleet import summarise_report
from advisor.analysis.whatif.forecast import ForecastRequest, forecast_settings
from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.analysis.whatif.leading_load import apply_values
from advisor.analysis.whatif.runner import RunLimits, WhatIfRunner
from advisor.analysis.whatif.scenario import analyse_input, encode_snapshot, scenario_from_workload, take_snapshot
from advisor.model.formatting import format_value
from advisor.model.results.whatif import Advised
from advisor.report.forecast_wording import format_forecast, format_roughly
from advisor.report.rendering.json_report import render_json
from advisor.report.summary.entries import describe_gain
from advisor.simulator.forecast import GridAxes
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.workload import Arrival, Workload
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from fakes.service.running_service import NOW
from fakes.waiting import HANG_SECONDS
from tests.service.mcp.tool_calls import call
from tests.service.web.pages import page
from tests.service.web.whatif_form import get_page, submit_form
from tests.service.web.whatif_requests import WhatIfWorld
from tests.support import run

RECORDINGS = sorted((ROOT / "tests" / "shared").glob("recordings*/*/"))
EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"
FEWEST_RUNS = RunLimits(seconds=0.0, draws=0, draws_around=0, workers=1, qps_values=1)
OPTIONS = {"concurrency": "concurrency", "qps": "qps", "burst": "burst", "cpu_cores": "cpu"}


def ask_what_if(world, values):
    """Return the answers of the MCP tool and of the page."""
    world.whatifs = WhatIfRunner(JobQueueRules(limit_seconds=10 * HANG_SECONDS), FEWEST_RUNS)
    world.whatifs.start()
    try:
        answer = call(world, "what_if", **values)
        while "the work continues" in answer:
            answer = call(world, "what_if", **values)
        return [answer, get_page(world.client(), submit_form(world.client(), values))]
    finally:
        world.whatifs.stop(HANG_SECONDS)


def check_fold(shown, report, leading):
    """The folded figures are those of the headline's load, and show the gain of its forecast."""
    forecast = leading.published
    rows = {title: figures for title, *figures in shown.rows}
    if leading.readiness is not None:
        delays = [format_roughly(forecast.now_seconds), format_forecast(forecast)]
        assert rows[f"mean operator delay of {leading.name}"] == delays
        assert "queue wait" not in shown.text.lower()
    elif forecast.seconds < forecast.now_seconds / 2:
        assert rows["mean queue wait"][-1].startswith(("-", "less"))
    for predicted in report.predictions:
        if predicted.simulated and predicted.quantity == "ready_seconds_mean":
            *_, with_new_settings, _ = rows["mean time until ready"]
            assert with_new_settings == format_value(predicted.then, predicted.unit)


@pytest.mark.untraced
@pytest.mark.parametrize("recording", RECORDINGS, ids=lambda path: path.name)
@pytest.mark.long
def test_every_channel_has_the_same_workers_and_forecast(recording, tmp_path, capsys):
    loaded = load_source(RecordingSource(recording))
    report, leading = analyse_input(loaded, Options())

    present_workers = int(report.advice.concurrency.current)
    chart_values = tmp_path / "values.yaml"
    chart_values.write_text(f"reconcileConcurrency: {present_workers}\nresources: {{limits: {{cpu: 100m}}}}\n")
    assert run("analyze", str(recording), "--write-patch", str(chart_values)) == 0
    assert yaml.safe_load(chart_values.read_text())["reconcileConcurrency"] == report.advice.sizing.concurrency
    patch_summary = capsys.readouterr().out
    if report.advice.min_cpu_cores:
        written_cpu = yaml.safe_load(chart_values.read_text())["resources"]["limits"]["cpu"]
        assert written_cpu == f"{1000 * report.advice.min_cpu_cores:.0f}m"

    world = WhatIfWorld()
    world.store.add_report("one", NOW, summarise_report(report), render_json(report).encode())
    advisory, diagnosis = page(world, "/advisory/one").text, call(world, "diagnose")
    workers = report.advice.new_values.get("concurrency")
    if workers is not None:
        assert f"reconcileConcurrency: {workers:g}\n" in f"{diagnosis}\n"
        assert f"concurrency {present_workers} \N{RIGHTWARDS ARROW} {workers:g}" in advisory
    if report.advice.min_cpu_cores:
        rows = page(world, "/reports/latest/one").rows
        assert next(row[2] for row in rows if row[0] == "CPU limit").startswith("at least")
    if leading is None or leading.published is None:
        return

    figure = format_forecast(leading.published)
    assert figure in advisory
    if report.predictions:
        assert figure in describe_gain(report)
        assert figure in diagnosis
        assert figure in patch_summary

    stated = {OPTIONS[name]: value for name, value in leading.recommended.items() if name in OPTIONS}
    values = {name: value if name == "cpu" else int(value) for name, value in stated.items()}
    capsys.readouterr()
    assert run("whatif", "--recording", str(recording), *(f"--{name}={value}" for name, value in values.items())) == 0
    printed = " ".join(capsys.readouterr().out.split())
    world.store.set_whatif_snapshot("one", NOW, encode_snapshot(take_snapshot("one", loaded, report, leading)))
    told, shown = ask_what_if(world, values)
    check_fold(shown, report, leading)
    for answer in (printed, told, shown.text):
        forecast, _, recommendation = answer.partition("Recommendation: ")
        assert leading.name in forecast
        assert figure in forecast
        assert figure in recommendation
        assert "Choose" not in forecast


@pytest.mark.untraced
@pytest.mark.long
def test_unknown_cpu_limit_gets_the_minimum_that_the_forecast_needs():
    report, leading = analyse_input(load_source(RecordingSource(EXAMPLE)), Options())
    recommended = apply_values(leading.present, leading.recommended)
    at_default, at_minimum, above = (
        leading.forecast(replace(recommended, cpu_limit_cores=cores)) for cores in (0.1, report.advice.min_cpu_cores, 4)
    )
    assert report.advice.min_cpu_cores == 1.0
    assert format_forecast(at_minimum) == format_forecast(above)
    assert at_default.seconds > 3 * at_minimum.seconds


def test_simulated_figures_are_throttled_only_below_the_recommended_minimum():
    """Without a known limit, a calibration may take most of a reconcile's time for CPU time."""
    arrivals = tuple(Arrival(0.0, f"team/burst-{number}", workers=1) for number in range(10))
    costly = WorkloadFile(
        workload=Workload(arrivals=arrivals),
        settings=OperatorSettings(10),
        world=WorldParameters(reconcile_seconds=0.05),
        seed=1,
    )
    advised = Advised(values={"cpu_cores": 0.5}, step="", has_problem=True)
    scenario = replace(scenario_from_workload("burst", costly), advised=advised)
    axes = GridAxes(concurrency=(10,), qps=(100.0,), cpu_limit_cores=(0.25, 0.5))
    result = forecast_settings(
        scenario, ForecastRequest(axes, draws=0, seed=1, wait_target_seconds=1.0), LocalEngine(1)
    )
    seconds = {cell.cpu_limit_cores: cell.estimate("ready_seconds_mean").value for cell in result.cells}
    assert seconds[None] == seconds[0.5] < seconds[0.25]
