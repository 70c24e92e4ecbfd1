"""Loads with round figures, from which a reader can work out what the laws predict."""

import dataclasses
import re

from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.load import Load
from advisor.advice.loads.queues import Queue
from advisor.advice.loads.rulings import Effect, Ruling, Rulings
from advisor.advice.patches import Target
from advisor.advice.values import keep_settings
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Advice, Capacity, Direction, KnobAdvice, Writes
from advisor.model.finding import FindingCode
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.signal import Window
from tests.advice import trials
from tests.diagnosis.builders import settings

PRESENT = {"concurrency": 2.0, "qps": 100.0, "burst": 200.0}
NEEDED, POSSIBLE, USELESS, HARMFUL, UNKNOWN = (Ruling(effect, f"it is {effect}") for effect in Effect)


def build_queue(controller="raycluster", *, workers=2.0, qps=0.0, cpu_cores=0.0, **fields):
    """Return a queue whose keys wait 20 s for reconciles of 0.5 s; ``qps`` and ``cpu_cores`` are what these use."""
    usage = {"concurrency": workers, "qps": qps, "cpu_cores": cpu_cores}
    figures = {"is_short": True, "wait_seconds": 20.0, "wait_seconds_mean": 20.0, "work_seconds": 0.5}
    return Queue(controller=controller, workers=workers, **figures | {"utilisation": 1.0, "usage": usage} | fields)


def build_load(*queues, rulings=None, **fields):
    """Return a load of 100 s that lacked workers, unless some ``rulings`` say otherwise."""
    ruled = dict.fromkeys(SIZING_SETTINGS, POSSIBLE) | {"concurrency": NEEDED} | (rulings or {})
    defaults = {"window": Window(0.0, 100.0), "cause": FindingCode.WORKERS_SATURATED, "settings": settings(**PRESENT)}
    return Load(queues=queues, rulings=Rulings(**ruled), **defaults | fields)


def build_kept(model, *occurrences, **fields):
    """Return a burst whose first occurrence has this model; by default it came once, and was late."""
    occurrences = occurrences or (trials.occur(2),)
    return KeptLoad(load=trials.make_hard(*occurrences, **fields), modelled=occurrences[0], model=model)


def build_capacity(workers):
    """Return a capacity of 30 creations a second: 12 in parallel took 0.4 s each, and a single one 0.1 s."""
    before, after = Writes(parallel=1.0, seconds=0.1, count=800), Writes(parallel=12.0, seconds=0.4, count=800)
    return Capacity(time=7.0, tried_workers=16.0, before=before, after=after, workers=workers, is_harmful=False)


def build_target(**values):
    return Target(settings(**PRESENT | values), KUBERAY)


def build_inputs(*loads, target=None, **given):
    return dataclasses.replace(trials.make_inputs(loads, 2, **given), target=target or build_target())


def build_advice(present=PRESENT, **values):
    """Return the advice to go from the present values to some others; None raises a setting to an unknown one."""

    def move(name, value):
        current = present.get(name)
        direction = Direction.LOWER if value and current and value < current else Direction.RAISE
        return KnobAdvice(direction=direction, current=current, value=value, reason="it has to change")

    knobs = dict(keep_settings(present, "it can stay").knobs())
    return Advice(**knobs | {name: move(name, value) for name, value in values.items()})


def hide_limiter(point):
    """Return an operating point as a release shows it that times neither its requests nor its client limiter."""
    unknown = {"write_seconds": None, "api_seconds_by_verb": (), "limiter_wait_seconds_mean": None}
    return dataclasses.replace(point, measured=dataclasses.replace(point.measured, is_limiter_hidden=True, **unknown))


def list_figures(text):
    return [float(figure.replace(",", "")) for figure in re.findall(r"\d[\d,]*(?:\.\d+)?", text)]
