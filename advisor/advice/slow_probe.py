"""Raises the CPU limit of an operator whose page /metrics is too slow for its liveness probe.

No load calls for that value, so the search does not know of it. As with memory after a kill, each analysis adds it to
the advice until the limit has risen. Half a core is enough for a few thousand RayJobs:

>>> choose_cores(SlowProbe(time=0.0, limit_cores=0.1, object_count=3000))
0.5
>>> choose_cores(SlowProbe(time=0.0, limit_cores=0.1, object_count=8000))
1.0
"""

from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits, Purpose
from advisor.advice.patches import add_patches
from advisor.advice.results.explanation import describe_risk
from advisor.advice.results.recommendation import Proposal
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.knowledge.probes import (
    DEFAULT_TIMEOUT_SECONDS,
    MAX_USEFUL_CORES,
    RISKY_TIMEOUT_SHARE,
    estimate_page_seconds,
)
from advisor.model.advice import Advice, RecommendationState, SlowProbe, raise_setting
from advisor.model.setting_table import SettingName

_USUAL_CORES: Final = 0.5
_MIN_FACTOR: Final = 4.0
"""A page that misses the timeout may take much longer than that, so a small step would only cost another restart."""
_ASKING_STATES: Final = (RecommendationState.FIRST_STEP, RecommendationState.STEPPING_BACK)


def add_cpu_for_probe(proposal: Proposal, limits: Limits, inputs: AdviceInputs) -> Proposal:
    """Return the proposal with enough CPU for the probe, unless a harmful change has to be undone first."""
    probe = inputs.unanswered_probe
    if probe is None or proposal.state is RecommendationState.GOING_BACK:
        return proposal
    current_cores = inputs.present.get(SettingName.CPU)
    ceiling = limits.select_permanent().get_ceiling(SettingName.CPU, Purpose.STEP)
    cores = min(choose_cores(probe), ceiling.value)
    if cores <= (current_cores or 0.0):
        return proposal

    advice = proposal.advice
    has_enough_cores = advice.cpu_cores.moves and (advice.cpu_cores.value or 0.0) >= cores
    if not has_enough_cores:
        advice = raise_cpu(advice, current_cores, cores)
        risk = describe_risk(advice, inputs.findings.episode, is_kuberay=inputs.target.profile.is_kuberay)
        advice = add_patches(replace(advice, risk=risk), inputs.target, proposal.choice.subject)
    state = proposal.state if proposal.state in _ASKING_STATES else RecommendationState.ADVISED
    return proposal._replace(state=state, advice=advice)


def raise_cpu(advice: Advice, current_cores: float | None, cores: float) -> Advice:
    """Return the advice with a CPU limit for the probe. If the present limit is unknown, the new one is a minimum."""
    return replace(
        advice,
        cpu_cores=raise_setting(current_cores, cores, "/metrics is too slow for the liveness probe at this limit"),
        min_cpu_cores=cores if current_cores is None else None,
        is_settled=False,
    )


def choose_cores(probe: SlowProbe) -> float:
    """Return half a core if that is a large step and enough for the objects, and otherwise as much as can help."""
    is_large_step = _MIN_FACTOR * (probe.limit_cores or CHART_CPU_LIMIT_CORES) <= _USUAL_CORES
    page_seconds = estimate_page_seconds(probe.object_count, _USUAL_CORES)
    is_enough = page_seconds < RISKY_TIMEOUT_SHARE * DEFAULT_TIMEOUT_SECONDS
    return _USUAL_CORES if is_large_step and is_enough else MAX_USEFUL_CORES
