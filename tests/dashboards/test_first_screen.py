"""The delay, incidents, loops and standbys on the dashboards, in a real Prometheus over series with known answers."""

import httpx
import pytest

from tests.dashboards.panels import DASHBOARDS, filled, queries
from tests.dashboards.ranges import LOOKBACK
from tests.prometheusserver.server import CLIENT

START = 1_796_000_000
SIDECAR = 'namespace="watched",job="sidecar",instance="s"'
OPERATOR = 'namespace="watched",job="kuberay-operator",instance="o"'
ALONE = 'namespace="alone",job="kuberay-operator"'
KEY = f'{SIDECAR},controller="raycluster",object_namespace="team"'
LOOP = f'{KEY},object_name="one",step="head",driver="SysctlForbidden"'
GAUGES = {
    f"operator:kuberay_delay_seconds:estimate{{{ALONE}}}": 40,
    f"operator:kuberay_delay_seconds:estimate{{{OPERATOR}}}": 70,
    f"operator:kuberay_delay_seconds:objective{{{ALONE}}}": 20,
    f"operator:kuberay_requests_late:bool{{{ALONE}}}": 1,
    f"operator:kuberay_down:bool{{{ALONE}}}": 0,
    f'kuberay_advisor_oldest_open_request_seconds{{{SIDECAR},category="repair"}}': 8,
    f'kuberay_advisor_overdue_open_requests{{{SIDECAR},category="repair"}}': 0,
    f'kuberay_advisor_overdue_open_requests{{{SIDECAR},category="start"}}': 0,
    'kuberay_advisor_incident_start_timestamp_seconds{operator="one",cause="hot-key"}': START,
    'kuberay_advisor_platform_state{operator="one",state="critical"}': 1,
    'kuberay_advisor_operator_state{operator="one",state="critical"}': 1,
    f"kuberay_advisor_loop_steps_per_second{{{LOOP}}}": 3,
    f"kuberay_advisor_loop_api_requests_per_second{{{LOOP}}}": 6,
    f'leader_election_master_status{{{OPERATOR},pod="standby"}}': 0,
    f'kuberay_advisor_oldest_ready_age_seconds{{{SIDECAR},controller="raycluster",pod="standby"}}': 449,
    f'kuberay_advisor_oldest_ready_age_seconds{{{SIDECAR},controller="raycluster",pod="leader"}}': 2,
}
RATES = {
    f'kuberay_advisor_request_delay_seconds_count{{{SIDECAR},category="start"}}': 100,
    f'kuberay_advisor_request_delay_seconds_count{{{SIDECAR},category="repair"}}': 4,
    f'kuberay_advisor_overdue_requests_total{{{SIDECAR},category="start"}}': 0,
    f'kuberay_advisor_overdue_requests_total{{{SIDECAR},category="repair"}}': 1,
    f'kuberay_advisor_request_delay_seconds_bucket{{{SIDECAR},category="start",le="1.0"}}': 100,
    f'kuberay_advisor_request_delay_seconds_bucket{{{SIDECAR},category="start",le="+Inf"}}': 100,
    f'kuberay_advisor_key_busy_seconds_total{{{KEY},object_name="one"}}': 0.8,
    f'kuberay_advisor_key_busy_seconds_total{{{KEY},object_name="two"}}': 0.2,
    f"rest_client_requests_total{{{OPERATOR}}}": 12,
}


@pytest.fixture(scope="module")
def ask(system_prometheus_of, tmp_path_factory):
    path, times = tmp_path_factory.mktemp("first-screen") / "series.om", range(0, 62, 2)
    lines = [f"{name} {value} {START + time}\n" for name, value in GAUGES.items() for time in times]
    lines += [f"{name} {rate * time} {START + time}\n" for name, rate in RATES.items() for time in times]
    path.write_text("".join(lines) + "# EOF\n", encoding="utf-8")
    with httpx.Client(base_url=system_prometheus_of(path, flags=LOOKBACK), **CLIENT) as client:

        def list_values(expr):
            answer = client.post("/api/v1/query", data={"query": filled(expr, "20s", "40s"), "time": START + 60})
            return [float(series["value"][1]) for series in answer.json()["data"]["result"]]

        yield list_values


@pytest.mark.parametrize(
    ("title", "namespace", "values"),
    [
        ("Requests in time", "watched", [0.75]),
        ("Requests in time", "alone", [0]),
        ("Usual delay", "watched", [0.5, 0.95]),
        ("Usual delay", "alone", [40]),
        ("Operator delay", "watched", [0.5, 0.95, 8]),
        ("Operator delay", "alone", [40, 20]),
        ("Latest incidents", "watched", [1000 * START]),
        ("Platform state", "watched", [3]),
        ("State with workloads", "watched", [3]),
        ("Loops", "watched", [3, 0.8, 0.5]),
        ("Age of the oldest ready key", "watched", [2]),
    ],
)
def test_panel_shows_the_known_values(ask, title, namespace, values):
    own = [query.expr.replace("$namespace", namespace) for query in queries() if query.panel.title == title]
    assert [value for expr in own for value in ask(expr)] == pytest.approx(values)


def test_incident_is_marked_while_it_lasts(ask):
    marks = {own["name"]: own for own in DASHBOARDS["operator-overview"]["annotations"]["list"]}
    assert ask(marks["Incidents"]["expr"]) == [1]
