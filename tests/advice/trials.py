"""Built trials of one burst, and the inputs of the decision for them."""

from functools import cache

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.findings import Findings
from advisor.advice.loads.kept import KeptLoad
from advisor.advice.loads.load import make_load
from advisor.advice.patches import Target
from advisor.analysis.standing import hardest
from advisor.analysis.standing.sightings import Sighting
from advisor.diagnosis.engine import Diagnosis, diagnose
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import DAY_SECONDS, HardLoad, LoadKind, Occurrence, Writes
from advisor.model.finding import FindingCode
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Window
from tests.diagnosis.builders import a_finding, case, loaded_client, saturated, settings

SIZE = 800


def occur(workers, seconds=0.03, day=0.0, *, delay_seconds=40.0, qps=100.0, **writes):
    """Return one time of the burst, at which all workers wrote; it is late beyond 10 s."""
    return Occurrence(
        since=day * DAY_SECONDS,
        until=day * DAY_SECONDS + 100.0,
        settings={"concurrency": float(workers), "qps": qps},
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


def keep(*occurrences, kept=(), around=(), **model):
    """Return the loads that are kept after some times of the burst."""

    def make_kept(pick):
        if isinstance(pick.origin, KeptLoad):
            return replace(pick.origin, load=pick.load)
        seen = pick.modelled
        made = make_model(seen.settings["concurrency"], seen.delay_seconds / 2.0, qps=seen.settings["qps"], **model)
        return KeptLoad(load=pick.load, modelled=seen, model=made)

    sightings = (Sighting(make_hard(seen), None, around=around) for seen in occurrences)
    return tuple(map(make_kept, hardest.pick_hardest(kept, sightings)))


def make_inputs(loads, workers, *, now=0.0, qps=100.0, episode=None, is_behind=False, **given):
    """Return the inputs for some loads, while the operator is calm with these settings."""
    present = settings(concurrency=None if workers is None else float(workers), qps=qps, burst=2.0 * qps)
    episode = episode or Findings.for_planned_load(present).episode
    findings = Findings(window=Window(now - 300.0, now), episode=episode, is_behind=is_behind)
    defaults = {"objective": Objective(), "policy": Policy()}
    return AdviceInputs(target=Target(present, KUBERAY), findings=findings, loads=loads, **defaults | given)
