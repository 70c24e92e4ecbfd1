"""The trial's tables in the README of this folder."""

import statistics
from collections.abc import Iterator, Sequence

from advisor.model.advice import Prediction
from lab.one_step.runs import Run
from lab.one_step.scores import Round, Trial, count_misses, list_harms, list_side_effects
from lab.reporting import row, table
from lab.scenario import OperatorSettings


def format_trials(trials: Sequence[Trial]) -> str:
    """Return the tables of the loads, their runs, and the totals."""
    loads = (trial.load for trial in trials)
    figures = ("forecast", "mean delay", "in time", "timeouts", "429s", "bystander, at most", "harm")
    lines = [
        *table("load", "requests", "obstacle", "evidence"),
        *(row(load.name, load.scenario.description, load.scenario.injected, load.evidence) for load in loads),
        "",
        *table("load", "run", "workers, QPS, cores", *figures, "advice after it"),
        *(line for trial in trials for line in _format_runs(trial)),
        "",
        *_format_totals(trials),
    ]
    return "\n".join([*lines, ""])


def format_settings(settings: OperatorSettings) -> str:
    """Return workers, QPS and cores."""
    return f"{settings.concurrency}, {settings.qps:g}, {settings.cpu_limit_cores or 'no limit'}"


def _format_runs(trial: Trial) -> Iterator[str]:
    forecast, first = None, trial.rounds[0].run
    harmless = first
    for number, (advice, harms) in enumerate(zip(trial.rounds, trial.list_round_harms(), strict=True)):
        names = ("", f"step {number}") if number else (trial.load.name, "at first")
        yield row(*names, *_format_run(advice.run, harms, forecast), _format_advice(advice))
        forecast, harmless = advice.forecast, harmless if harms else advice.run
    if trial.check is not None:
        yield row("", "last advice", *_format_run(trial.check, list_harms(harmless, trial.check), forecast), "")
    yield row("", "ten workers", *_format_run(trial.ten_workers, list_harms(first, trial.ten_workers), None), "")


def _format_run(run: Run, harms: Sequence[str], forecast: Prediction | None) -> tuple[object, ...]:
    effects = run.effects
    refusals = f", {effects.bystander_refusals} refused" if effects.bystander_refusals else ""
    return (
        format_settings(run.settings),
        "" if forecast is None else _format_forecast(forecast),
        f"{run.delay_seconds:.1f} s",
        f"{100 * run.timely_ratio:.0f} %",
        effects.webhook_timeouts,
        effects.flow_rejections,
        f"{max(effects.bystander_seconds, default=0.0):.1f} s{refusals}",
        ", ".join(harms),
    )


def _format_forecast(forecast: Prediction) -> str:
    bounds = "at best" if forecast.condition else f"({forecast.low:.1f} to {forecast.high:.1f})"
    return f"{forecast.then:.1f} s {bounds}"


def _format_advice(advice: Round) -> str:
    settings = f" to {format_settings(advice.advised)}" if advice.is_change else ""
    return f"`{advice.status}`{settings}{'; meets the objective' if advice.has_promise else ''}"


def _format_totals(trials: Sequence[Trial]) -> Iterator[str]:
    runs = [(trial.rounds[0].run, trial.rounds[-1].run, trial.ten_workers) for trial in trials]
    columns = list(zip(*runs, strict=True))
    yield from table(f"of {len(trials)} loads", "at first", "after the last step", "ten workers")
    yield row("late", *(sum(run.is_late for run in column) for column in columns))
    disturbing = (sum(bool(list_side_effects(run)) for run in column) for column in columns)
    yield row("with timeouts, 429s or a disturbed bystander", *disturbing)
    yield ""
    yield from table("score", "result", "goal")
    for name, count in count_misses(trials).items():
        yield row(name, count, "0: **missed**" if count else "0: met")
    changes = sum(len(trial.rounds) - 1 for trial in trials)
    yield row("harmful changes", f"{sum(len(trial.list_undone()) for trial in trials)} of {changes}", "")
    promised = [run for trial in trials for run in trial.list_promised_runs()]
    yield row("broken promises", f"{sum(run.is_late for run in promised)} of {len(promised)}", "")
    if pairs := [pair for trial in trials for pair in trial.list_forecasts()]:
        seconds = statistics.median(abs(made.then - real) for made, real in pairs)
        ratio = statistics.median(abs(made.then - real) / real for made, real in pairs)
        inside = [made.low <= real <= made.high for made, real in pairs if not made.condition]
        yield row("median error of the delay forecast", f"{seconds:.1f} s, {100 * ratio:.0f} %", "")
        yield row("delays inside the interval, where the forecast has one", f"{sum(inside)} of {len(inside)}", "")
