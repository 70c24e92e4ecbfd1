"""The figures of a kill loop, whether or not the operator has answered a scrape during it."""

import pytest

from advisor.model.harm import KILLED, Harm
from advisor.model.kill_loop import METRICS_TIMEOUT
from advisor.model.reason import OPERATOR_KIND
from advisor.signals.probes import measure_probes
from advisor.signals.samples.series_names import OPERATOR_INFO, OPERATOR_POD_LABEL, OPERATOR_SETTING
from tests.signals.builders import controller, observations, series

KILLS = Harm(kind=KILLED, subject=f"{OPERATOR_KIND} ray/killed", since=100.0, until=200.0, cause=METRICS_TIMEOUT)


def scrape_pod(name, times, *, limit_cores, job_count=8000):
    """Return what a watcher records with each answered scrape of a Pod that leads."""
    pod = {OPERATOR_POD_LABEL: name}
    return [
        *controller(times=times, instance=name, workers=[1] * len(times)),
        series("kuberay_job_info", {"instance": name}, dict.fromkeys(times, job_count)),
        series(OPERATOR_INFO, pod | {"version": "1.8.0"}, dict.fromkeys(times, 1)),
        series(OPERATOR_SETTING, pod | {"setting": "cpu_cores"}, dict.fromkeys(times, limit_cores)),
    ]


def measure_kills(*found):
    observed = observations(found)
    observed.harms = [KILLS]
    (figures,) = measure_probes(observed, observed.signals(observed.whole()))
    return figures


@pytest.mark.parametrize("times", [[0, 50, 150], [0, 50]], ids=["a scrape during the kills", "only scrapes before"])
def test_kills_have_the_cpu_limit_and_the_jobs_of_the_operator(times):
    figures = measure_kills(*scrape_pod("killed", times, limit_cores=0.1))
    assert (figures.limit_cores, figures.job_count) == (0.1, 8000)


@pytest.mark.parametrize("times", [[195, 250], [210, 250]], ids=["it leads before the kills end", "it leads later"])
def test_kills_do_not_get_the_cpu_limit_of_the_pod_that_ends_them(times):
    killed, successor = scrape_pod("killed", [0, 50], limit_cores=0.1), scrape_pod("new", times, limit_cores=0.5)
    assert measure_kills(*killed, *successor).limit_cores == 0.1


def test_kills_do_not_get_the_cpu_limit_of_an_earlier_pod():
    assert measure_kills(*scrape_pod("earlier", [0, 50], limit_cores=1.0)).limit_cores is None
