import shutil

import pytest

from lab.older_releases import RELEASES, SCENARIOS, format_results, try_scenario
from lab.operator import _list_newer_flags
from lab.scenario import OperatorSettings, load_scenario

THROTTLED = "short-throttled-1.2.2"


def test_each_release_has_each_scenario_with_a_verdict():
    for release in RELEASES:
        for name in SCENARIOS:
            scenario = load_scenario(f"{name}-{release}")
            assert (scenario.operator.release, scenario.expected is None) == (release, False)
    assert "client-throttled" in load_scenario("short-throttled-1.4.2").expected.must_not


def test_release_gets_only_its_own_flags():
    flags = [_list_newer_flags(OperatorSettings(release=release)) for release in RELEASES]
    assert flags == [[], ["--enable-metrics=true"], ["--enable-metrics=true", "--qps=100", "--burst=200"]]


@pytest.mark.long
def test_advised_upgrade_is_run_and_must_help(data, tmp_path):
    recorded = []

    def record(scenario, folder):
        recorded.append(scenario.operator)
        shutil.copytree(data / "older-releases" / "fixed-qps-1.2.2", folder)

    trial = try_scenario(THROTTLED, tmp_path, record)
    assert [(settings.release, settings.qps) for settings in recorded] == [("1.2.2", 20), ("1.5.1", 100)]
    assert trial.forecast.then < trial.forecast.now / 2
    assert list(trial.list_faults()) == ["the advice did not help"]
    assert "release 1.2.2 to 1.5.1" in format_results([trial], [])
