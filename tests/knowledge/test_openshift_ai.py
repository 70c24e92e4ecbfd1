"""The further controllers of OpenShift AI do not count for the concurrency."""

import pytest

from advisor.model.inputs.facts import ControllerFacts, Facts
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.signals.facts.facts_signals import FactsObservation
from tests.signals.builders import controller, observations

RAY = dict.fromkeys(("raycluster", "rayjob", "rayservice"), 10)
ADDED = dict.fromkeys(("authentication", "networkpolicy", "raycluster-mtls"), 1)


def read_signals(workers):
    found = [series for name, count in workers.items() for series in controller(name, workers=[count] * 3)]
    return observations(found, setup=Setup(args=("--reconcile-concurrency=10",))).signals(Window(0, 20))


def test_concurrency_and_release_are_those_of_the_ray_controllers():
    settings = read_signals(RAY | ADDED).settings
    assert settings.concurrency.value == 10
    assert settings.version == read_signals(RAY).settings.version


@pytest.mark.parametrize(("further", "expected"), [(ADDED, None), ({"networkpolicy": 10}, 10)])
def test_only_kuberays_own_network_policies_follow_the_flag(further, expected):
    assert read_signals(RAY | further).controller("networkpolicy").configured_concurrency.value == expected


def test_stated_figures_give_the_same_concurrency():
    controllers = {name: ControllerFacts(max_concurrent_reconciles=count) for name, count in (RAY | ADDED).items()}
    observed = FactsObservation(Facts(controllers=controllers))
    assert observed.signals(observed.window).settings.concurrency.value == 10
