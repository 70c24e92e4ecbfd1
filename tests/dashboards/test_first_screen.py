"""The delay, incidents, loops and standbys on the dashboards, in a real Prometheus over series with known answers."""

import httpx
import pytest

from fakes.prometheus.server import CLIENT
from scripts.dashboards.panels import DASHBOARDS, filled, queries
from scripts.dashboards.ranges import LOOKBACK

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
    'kuberay_advisor_platform_state{operator="one",state="critical"}': 1,
    'kuberay_advisor_operator_state{operator="one",state="critical"}': 1,
    'kuberay_advisor_current{operator="one",setting="concurrency"}': 1,
    'kuberay_advisor_current{operator="one",setting="memory_bytes"}': 512 * 2**20,
    'kuberay_advisor_recommended{operator="one",setting="concurrency"}': 1,
    'kuberay_advisor_recommended{operator="one",setting="memory_bytes"}': 2**30,
    'kuberay_advisor_recommended_direction{operator="one",setting="concurrency"}': 0,
    'kuberay_advisor_recommended_direction{operator="one",setting="memory_bytes"}': 1,
    'kuberay_advisor_recommended{operator="new",setting="concurrency"}': 1,
    'kuberay_advisor_recommended_direction{operator="new",setting="concurrency"}': 0,
    'kuberay_advisor_prepared{operator="new",setting="concurrency"}': 10,
    'kuberay_advisor_capability_objects{operator="new",load="burst",costs="measured"}': 8,
    'kuberay_advisor_capability_objects{operator="new",load="per_minute",costs="measured"}': 30,
    'kuberay_advisor_capability_objects{operator="new",load="running",costs="measured"}': 90,
    f"kuberay_advisor_loop_steps_per_second{{{LOOP}}}": 3,
    f"kuberay_advisor_loop_api_requests_per_second{{{LOOP}}}": 6,
    f'leader_election_master_status{{{OPERATOR},pod="standby"}}': 0,
    f'kuberay_advisor_oldest_ready_age_seconds{{{SIDECAR},controller="raycluster",pod="standby"}}': 449,
    f'kuberay_advisor_oldest_ready_age_seconds{{{SIDECAR},controller="raycluster",pod="leader"}}': 2,
}
EARLIER_BEGIN = START - 100
LATER_BEGIN = START + 200
PHASES = [
    # The incident's begin, the phase's cause, and the seconds after START at which the phase is scraped.
    (EARLIER_BEGIN, "open", range(0, 30, 2)),
    (EARLIER_BEGIN, "hot-key", range(30, 60, 2)),
    (EARLIER_BEGIN, "cpu-limited", range(60, 90, 2)),
    (EARLIER_BEGIN, "hot-key", range(90, 120, 2)),
    (LATER_BEGIN, "hot-key", range(210, 240, 2)),
    (LATER_BEGIN, "api-server-slow", range(240, 302, 2)),
]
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
def client(system_prometheus_of, tmp_path_factory):
    path, times = tmp_path_factory.mktemp("first-screen") / "series.om", range(0, 62, 2)
    lines = [f"{name} {value} {START + time}\n" for name, value in GAUGES.items() for time in times]
    lines += [f"{name} {rate * time} {START + time}\n" for name, rate in RATES.items() for time in times]
    for begin, cause, scrapes in PHASES:
        name = f'kuberay_advisor_incident_start_timestamp_seconds{{operator="one",cause="{cause}"}}'
        lines += [f"{name} {begin} {START + time}\n" for time in scrapes]
    path.write_text("".join(lines) + "# EOF\n", encoding="utf-8")
    with httpx.Client(base_url=system_prometheus_of(path, flags=LOOKBACK), **CLIENT) as client:
        yield client


def list_series(client, expr, *, seconds=60, span="40s"):
    """Return labels and value of each series of a query, some seconds after START."""
    answer = client.post("/api/v1/query", data={"query": filled(expr, "20s", span), "time": START + seconds})
    return [(series["metric"], float(series["value"][1])) for series in answer.json()["data"]["result"]]


def list_queries(title):
    return [query.expr for query in queries() if query.panel.title == title]


@pytest.mark.parametrize(
    ("title", "namespace", "values"),
    [
        ("Requests in time", "watched", [0.75]),
        ("Requests in time", "alone", [0]),
        ("Usual delay", "watched", [0.5, 0.95]),
        ("Usual delay", "alone", [40]),
        ("Operator delay", "watched", [0.5, 0.95, 8]),
        ("Operator delay", "alone", [40, 20]),
        ("Platform state", "watched", [3]),
        ("State with workloads", "watched", [3]),
        ("What the operator can take", "watched", [8, 30, 90]),
        ("Loops", "watched", [3, 0.8, 0.5]),
        ("Longest wait in the queue", "watched", [2]),
    ],
)
def test_panel_shows_the_known_values(client, title, namespace, values):
    own = [expr.replace("$namespace", namespace) for expr in list_queries(title)]
    assert [value for expr in own for _, value in list_series(client, expr)] == pytest.approx(values)


def test_each_incident_is_one_row_with_the_cause_of_its_last_phase(client):
    (expr,) = list_queries("Latest incidents")
    rows = [
        (milliseconds / 1000, labels["cause"])
        for labels, milliseconds in list_series(client, expr, seconds=300, span="5m")
    ]
    assert sorted(rows) == [(EARLIER_BEGIN, "hot-key"), (LATER_BEGIN, "api-server-slow")]


def read_settings(client, title, operator):
    """Return an operator's values by setting, for each query of a panel."""
    return [
        {labels["setting"]: value for labels, value in list_series(client, expr) if labels["operator"] == operator}
        for expr in list_queries(title)
    ]


def test_preparation_takes_the_place_of_the_value_to_keep(client):
    assert read_settings(client, "Recommendation", "new") == [{"concurrency, to prepare": 10}]
    _, recommended, direction = read_settings(client, "Recommended settings", "new")
    assert (recommended, direction) == ({"concurrency": 10}, {"concurrency": 2})


def test_memory_is_shown_in_mebibytes(client):
    assert read_settings(client, "Recommendation", "one") == [{"memory in MiB": 1024}]
    present, recommended, direction = read_settings(client, "Recommended settings", "one")
    assert present == {"concurrency": 1, "memory in MiB": 512}
    assert recommended == {"concurrency": 1, "memory in MiB": 1024}
    assert direction == {"concurrency": 0, "memory in MiB": 1}


def test_incident_is_marked_while_it_lasts(client):
    marks = {own["name"]: own for own in DASHBOARDS["operator-overview"]["annotations"]["list"]}
    assert [value for _, value in list_series(client, marks["Incidents"]["expr"], seconds=50)] == [1]
