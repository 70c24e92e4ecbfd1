"""Built trials of one burst, and the inputs of the decision for them."""

import random
from functools import cache
from types import SimpleNamespace

from msgspec.structs import replace

from advisor.advice.changes import MeasuredChange
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.findings import Findings
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.queues import Queue
from advisor.advice.loads.rulings import Effect, Ruling, Rulings
from advisor.advice.loads.simulated_predictions import reproduce_load
from advisor.advice.patches import Target
from advisor.advice.server.capacity import find_capacity
from advisor.analysis.standing import hardest
from advisor.analysis.standing.sightings import Sighting
from advisor.diagnosis.engine import Diagnosis, diagnose
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import DAY_SECONDS, HardLoad, LoadKind, Occurrence, Writes
from advisor.model.finding import FindingCode
from advisor.model.incident import Objective
from advisor.model.inputs.change import ChangedSetting
from advisor.model.inputs.policy import Policy
from advisor.model.results.comparison import Outcome
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.setting_values import SettingValues
from advisor.model.signal import Window
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from tests.advice.server_rows import tabulate_bursts
from tests.diagnosis.builders import a_finding, case, loaded_client, saturated, settings
from tests.simulator.points import point

SIZE = 800
SKIPPED = {"failed_count": 20, "unchecked_count": 20}
"""For a time of the burst at which some Pods skipped a webhook."""


def occur(workers, seconds=0.03, day=0.0, *, delay_seconds=40.0, qps=100.0, cores=None, **writes):
    """Return one time of the burst, at which all workers wrote; it is late beyond 10 s."""
    return Occurrence(
        since=day * DAY_SECONDS,
        until=day * DAY_SECONDS + 100.0,
        settings={"concurrency": float(workers), "qps": qps} | ({"cpu_cores": cores} if cores else {}),
        is_late=delay_seconds > 10.0,
        delay_seconds=delay_seconds,
        writes=Writes(**{"parallel": workers, "seconds": seconds, "count": SIZE} | writes),
    )


def make_hard(*occurrences, **fields):
    return HardLoad(**{"kind": LoadKind.RAYCLUSTERS, "size": SIZE, "occurrences": occurrences} | fields)


@cache
def make_model(workers, wait_seconds=20.0, *, qps=100.0, is_slow=False, **client):
    """Return the model of a backlog, which ``is_slow`` if its finding is a slow API server."""
    busy = saturated(workers=workers, queue_wait_seconds_mean=wait_seconds, oldest_wait_seconds_peak=2 * wait_seconds)
    built = case(busy, loaded_client(**client), settings(concurrency=workers, qps=qps, burst=2.0 * qps))
    diagnosis = Diagnosis(built, (a_finding(FindingCode.API_SERVER_SLOW),)) if is_slow else diagnose(built)
    return make_load(diagnosis, Policy(), is_late=True)


def keep(*occurrences, kept=(), around=(), server=None, **model):
    """Return the loads that are kept after some times of the burst."""

    def add_model(pick):
        if isinstance(pick.origin, KeptLoad):
            return replace(pick.origin, load=pick.load)
        seen = pick.modelled
        made = make_model(seen.settings["concurrency"], seen.delay_seconds / 2.0, qps=seen.settings["qps"], **model)
        return KeptLoad(load=pick.load, modelled=seen, model=made)

    sightings = (Sighting(make_hard(seen), None, around=around) for seen in occurrences)
    if server is None:
        server = tabulate_bursts(*(seen for known in kept for seen in known.load.occurrences), *occurrences)
    picks = hardest.pick_hardest(kept, sightings, server)
    return tuple(hardest.add_capacity(add_model(pick), find_capacity(server.rows)) for pick in picks)


def make_queue(workers=1.0, wait_seconds=20.0, *, qps=0.0, cores=0.0, **fields):
    """Return a queue whose keys waited for a worker, and whose work used that much QPS and CPU."""
    usage = {"concurrency": workers, "qps": qps, "cpu_cores": cores}
    usual = {"controller": "raycluster", "is_short": True, "wait_seconds_mean": wait_seconds, "usage": usage}
    return Queue(workers=workers, wait_seconds=wait_seconds, **usual | fields)


def make_rulings(**effects):
    """Return rulings by which each setting may help, apart from the given effects or whole rulings."""
    effects = dict.fromkeys(SIZING_SETTINGS, Effect.POSSIBLE) | effects
    return Rulings(**{name: Ruling(of, name) if isinstance(of, Effect) else of for name, of in effects.items()})


def make_settings(workers, qps=100.0, cores=None, **others):
    return settings(
        concurrency=workers and float(workers), qps=qps, burst=qps and 2.0 * qps, cpu_limit_cores=cores, **others
    )


def make_kept(seen, *later, needs="concurrency", load=None, **fields):
    """Return a load with stated figures: of its first time, which is modelled, and of its ``load`` as a whole.

    Unless the fields say otherwise, keys waited for half of its delay, and a finding shows that it ``needs`` a setting.
    """
    workers = seen.settings["concurrency"]
    usual = {
        "window": Window(seen.since, seen.until),
        "cause": FindingCode.HEALTHY,
        "settings": make_settings(*map(seen.settings.get, SIZING_SETTINGS)),
        "rulings": make_rulings(**{needs: Effect.NEEDED} if needs else {}),
        "queues": (make_queue(workers, (seen.delay_seconds or 0.0) / 2.0, is_short=bool(needs)),),
        "queued_seconds": 100.0,
    }
    return KeptLoad(load=make_hard(seen, *later, **load or {}), modelled=seen, model=Load(**usual | fields))


@cache
def reproduce(cluster_count):
    """Return a simulated run in which one worker starts that many RayClusters of three Ray workers."""
    workload = Workload(arrivals=tuple(Arrival(0.0, f"team/rc-{index}", 3) for index in range(cluster_count)))
    at = point(OperatorSettings(concurrency=1, qps=100.0, burst=200), workload)
    return reproduce_load([at], (), Policy(), random.Random).encode()


def make_change(*changed, day=0.0, outcome=Outcome.WORSE, trial=None, finding=FindingCode.CONTENTION):
    """Return a measured change of some settings, each given by its name, old and new value."""
    comparison = SimpleNamespace(outcome=outcome, predictions=(), trial=trial, after=SimpleNamespace(primary=finding))
    return MeasuredChange(day * DAY_SECONDS, [ChangedSetting(*values) for values in changed], None, comparison)


def make_inputs(loads, workers, *, now=0.0, qps=100.0, cores=None, episode=None, is_behind=False, **given):
    """Return the inputs for some loads, while the operator is calm with these settings or those of a ``target``."""
    target = given.get("target") or Target(make_settings(workers, qps, cores), KUBERAY)
    episode = episode or Findings.for_planned_load(target.settings).episode
    findings = Findings(window=Window(now - 300.0, now), episode=episode, is_behind=is_behind)
    defaults = {"target": target, "findings": findings, "objective": Objective(), "policy": Policy()}
    defaults["capacity"] = next((known.load.capacity for known in loads if known.load.capacity), None)
    given |= {name: SettingValues(given.get(name, {})) for name in ("applied", "unapplied")}
    return AdviceInputs(loads=loads, random=random.Random, **defaults | given)


def make_models(loads, workers=None, **given):
    """Return the models of some loads and their inputs; the first one's settings run unless others are given."""
    measured = loads[0].modelled.settings
    present = {"qps": measured["qps"], "cores": measured.get("cpu_cores")}
    inputs = make_inputs(loads, workers or measured["concurrency"], **present | given)
    return [LoadModel(known.model, inputs, known) for known in loads], inputs
