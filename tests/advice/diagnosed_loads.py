"""Loads that come from the diagnosis of a built case, and the recommendation for them."""

from advisor.advice import decision
from advisor.advice.loads.load import make_load
from advisor.diagnosis.engine import diagnose
from advisor.model.inputs.policy import Policy
from tests.diagnosis.advising import make_inputs
from tests.diagnosis.builders import case, demand, loaded_client, saturated, signal

POLICY = Policy()


def load_of(*parts, requests=(), **options):
    """Diagnose a case with these parts, and return its load."""
    return make_load(diagnose(case(*parts, **options)), POLICY, requests=requests)


def burst(objects=1000.0, workers=1.0, **options):
    """Return the load of a burst of RayClusters that keeps all workers busy."""
    return load_of(
        saturated(workers=workers),
        loaded_client(),
        demand(objects={"raycluster": signal("objects", objects)}),
        **options,
    )


def choose_for(loads, now=None, previous=None, **options):
    """Return the decision for these loads, while requests are late."""
    return decision.advise(make_inputs(loads, now, is_late=True, **options), previous)
