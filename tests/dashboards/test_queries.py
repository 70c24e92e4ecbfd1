"""Every panel query in a real Prometheus, over recordings of real operators.

ADVISOR_DASHBOARDS=all uses every recording and writes benchmarks/results/dashboards-data.md.
"""

import json
import os
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

import httpx
import pytest

from fakes.paths import ROOT, shared_recordings
from fakes.prometheus.server import CLIENT, served
from fakes.prometheus.targets import OPERATOR_TARGET
from fakes.prometheus.tools import system_tool
from scripts.dashboards.advisor_series import write_history
from scripts.dashboards.panels import DASHBOARDS, FOLDER, filled, panels, queries
from scripts.dashboards.ranges import INTERVAL, LOOKBACK, RANGE, ranged
from scripts.embedded_controllers import EMBEDDED_RECORD
from tests.prometheusserver.fixtures import PrometheusOf

NATIVE: Final = "operator-overview: Queue wait [2]"
WITHOUT_DATA: Final = {
    NATIVE: "native histograms are in no recording: OpenMetrics text does not hold them",
    "operator-overview: Memory [2]": "no recorded operator had a memory limit",
    "operator-overview: Latest incidents [0]": "the service has a report of each recording, but records no incident",
    **dict.fromkeys(
        (f"operator-overview: {query}" for query in ("Usual delay [2]", "Operator delay [3]", "Operator delay [4]")),
        "no rules are evaluated over the recordings",
    ),
    **dict.fromkeys((f"keys: Loops [{index}]" for index in range(3)), "no recording has a loop"),
}
"""Queries that no recording can answer, and why; other tests give them series."""
WITH_SIDECAR: Final = ("after-ten-workers", "errors-quota-refused", "hot-key-big-scale-up", "restart-resync")
OPERATOR_ALONE: Final = ("api-server-overloaded-429", "cpu-limited", "saturated-classic-queue", "standby-replica")


class Answer(NamedTuple):
    """A query's number of curves, error or warnings, and highest value."""

    curves: int
    complaint: str
    highest: float


Answers = Mapping[str, Answer]
"""Answers by query name."""
ANNOTATIONS: Final = [own for dashboard in DASHBOARDS.values() for own in dashboard["annotations"]["list"]]
SINCE_17: Final = "KubeRay exposes this from 1.7 on."


def answers(address: str, recording: Path) -> Answers:
    """Run every query over a recording."""
    setup = json.loads((recording / "setup.json").read_text(encoding="utf-8"))
    found = {}
    with httpx.Client(base_url=address, **CLIENT) as client:
        for query in queries():
            expr = filled(query.expr, INTERVAL, RANGE)
            curves, complaint = ranged(client, expr, setup["start"], setup["end"])
            curves = [curve for curve in curves if not _says_none(curve)]
            highest = max((value for curve in curves for _, value in curve["values"]), default=0.0)
            found[str(query)] = Answer(len(curves), complaint, highest)
    return found


def _says_none(curve) -> bool:
    """Return whether a curve only shows that the source is there: by a label, or in a stat by -1."""
    return list(curve["metric"].values()) == ["none"] or (not curve["metric"] and curve["values"][0][1] == -1.0)


class RecordingQueries:
    """Serves recordings; those in `WITH_SIDECAR` also get sidecar and service metrics."""

    def __init__(self, prometheus_of: PrometheusOf, recordings: Path, folder: Path) -> None:
        self._prometheus_of = prometheus_of
        self._recordings = recordings
        self._folder = folder
        self.serve = cache(self._serve)
        self.of = cache(lambda name: answers(self.serve(name), recordings / name))

    def _serve(self, name: str) -> str:
        recording = self._recordings / name
        if name not in WITH_SIDECAR:
            return self._prometheus_of(recording, flags=LOOKBACK)
        path = self._folder / f"{name}.om"
        write_history(recording, path)
        return self._prometheus_of(path, flags=LOOKBACK)


@pytest.fixture(scope="module")
def recording_queries(
    system_prometheus_of: PrometheusOf, shared: Path, tmp_path_factory: pytest.TempPathFactory
) -> RecordingQueries:
    """Query results by recording; each recording is replayed once."""
    return RecordingQueries(system_prometheus_of, shared / "recordings", tmp_path_factory.mktemp("histories"))


@pytest.mark.parametrize("name", [*WITH_SIDECAR, *OPERATOR_ALONE])
@pytest.mark.long
def test_no_query_fails(recording_queries: RecordingQueries, name: str) -> None:
    assert {query: answer.complaint for query, answer in recording_queries.of(name).items() if answer.complaint} == {}


@pytest.mark.long
def test_each_query_has_data_on_some_recording(recording_queries: RecordingQueries) -> None:
    seen = {
        query
        for name in (*WITH_SIDECAR, *OPERATOR_ALONE)
        for query, answer in recording_queries.of(name).items()
        if answer.curves
    }
    assert {str(query) for query in queries()} - seen == set(WITHOUT_DATA)


def test_empty_panels_on_kuberay_1_6_give_a_reason(recording_queries: RecordingQueries) -> None:
    empty = empty_panels(recording_queries.of("saturated-classic-queue"))
    no_value_texts = {str(panel): panel.missing_data_reason for panel in panels() if panel.type != "text"}
    for panel in empty:
        reasons = (SINCE_17, "watcher", "service", "No RayCluster", "was busy", "were busy", "cAdvisor")
        assert any(reason in no_value_texts[panel] for reason in reasons), panel
    since = {panel for panel, text in no_value_texts.items() if SINCE_17 in text}
    assert since <= empty
    assert {"operator-overview: Utilisation of the workers", "operator-overview: Queue wait"} & empty == set()


@pytest.mark.long
def test_standby_shows_leader_status_but_no_utilisation_or_cpu(recording_queries: RecordingQueries) -> None:
    found = recording_queries.of("standby-replica")
    assert found["operator-overview: Leader [0]"].curves == 1
    assert found["operator-overview: Utilisation of the workers [0]"].curves == 0
    assert found["operator-overview: CPU [0]"].curves == 0


@pytest.mark.long
def test_panels_show_the_injected_faults(recording_queries: RecordingQueries) -> None:
    saturated = recording_queries.of("saturated-classic-queue")
    assert 0.95 <= saturated["operator-overview: Utilisation of the workers [0]"].highest <= 1.15
    assert saturated["operator-overview: Backlog [0]"].highest == 100.0
    assert saturated["operator-overview: Backlog [1]"].highest == 99.0
    assert saturated["operator-overview: Queue wait [0]"].highest > 10.0
    limited = recording_queries.of("cpu-limited")
    assert limited["operator-overview: Throttled periods [0]"].highest > 0.5
    assert limited["operator-overview: CPU [0]"].highest < 1.5 * limited["operator-overview: CPU [2]"].highest
    refused = recording_queries.of("api-server-overloaded-429")
    assert refused["client-and-api: Answers 429 [0]"].highest > 0.05
    assert refused["client-and-api: Retries inside the client [0]"].highest > 1.0
    hot = recording_queries.of("hot-key-big-scale-up")
    assert hot["keys: Hot objects [0]"].highest == 1.0
    assert hot["keys: Workers occupied by each object [0]"].highest > 0.5
    resync = recording_queries.of("restart-resync")
    assert 2.0 < resync["queue-and-priorities: Wait by priority [0]"].highest < 4.0
    assert resync["queue-and-priorities: Starving priorities [0]"].highest == 0.0


@pytest.mark.long
def test_state_and_blocked_objects_are_those_of_the_service(recording_queries: RecordingQueries) -> None:
    """One team's refused Pods are a warning, not an incident; the second has a report whose data are out of date."""
    failing, outdated = (recording_queries.of(name) for name in ("errors-quota-refused", "restart-resync"))
    for title in ("Platform state", "State with workloads"):
        query = f"operator-overview: {title} [0]"
        assert (failing[query], outdated[query]) == (Answer(1, "", 2.0), Answer(1, "", 1.0))
    assert failing["operator-overview: Blocked objects [0]"].highest == 15.0


def test_each_dashboard_marks_a_change_at_its_time(recording_queries: RecordingQueries, shared: Path) -> None:
    """Grafana reads the value as milliseconds, and fills in labels: `annotations.ts` in grafana-prometheus."""
    setup = json.loads((shared / "recordings" / "restart-resync" / "setup.json").read_text(encoding="utf-8"))
    changes = [annotation for annotation in ANNOTATIONS if annotation["name"] == "Changes of settings"]
    assert len(changes) == len(DASHBOARDS)
    with httpx.Client(base_url=recording_queries.serve("restart-resync"), **CLIENT) as client:
        for annotation in changes:
            (curve,), _ = ranged(client, filled(annotation["expr"]), setup["start"], setup["end"])
            (milliseconds,) = {value for _, value in curve["values"]}
            assert annotation["useValueForTime"]
            assert milliseconds / 1000 == pytest.approx(setup["start"], abs=10.0)
            title = annotation["titleFormat"].replace("{{", "{").replace("}}", "}")
            assert title.format(**curve["metric"]) == "concurrency from 8 to 1"


def _replicas() -> str:
    """Return a minute of two memory-limited replicas; only the leader has controllers."""
    lines = []
    for step in range(31):
        time = 1_796_000_000 + 2 * step
        for replica, leads in (("a", 1), ("b", 0)):
            own = f'instance="{replica}:8080",job="kuberay-operator",namespace="kuberay",pod="{replica}"'
            box = f'container="kuberay-operator",namespace="kuberay",pod="{replica}"'
            lines += [
                f'leader_election_master_status{{name="ray-operator-leader",{own}}} {leads} {time}',
                f"process_cpu_seconds_total{{{own}}} {step} {time}",
                f'kube_pod_container_resource_limits{{resource="memory",unit="byte",{box}}} 1000 {time}',
                f"container_cpu_cfs_periods_total{{{box}}} 0 {time}",
                f"container_cpu_cfs_throttled_periods_total{{{box}}} 0 {time}",
            ]
        lead = 'controller="raycluster",instance="a:8080",job="kuberay-operator",namespace="kuberay",pod="a"'
        lines += [
            f"controller_runtime_max_concurrent_reconciles{{{lead}}} 2 {time}",
            f"controller_runtime_active_workers{{{lead}}} 1 {time}",
            f'workqueue_depth{{priority="0",{lead}}} 1 {time}',
            f'workqueue_depth{{priority="-100",{lead}}} 0 {time}',
            f"workqueue_work_duration_seconds_sum{{{lead}}} {step} {time}",
            f"workqueue_unfinished_work_seconds{{{lead}}} {2 * step} {time}",
        ]
        embedded = lead.replace("raycluster", "advisor-raycluster")
        lines += [line.replace(lead, embedded) for line in lines[-6:]] + [f"{EMBEDDED_RECORD}{{{embedded}}} 1 {time}"]
        # A neighbour's controller with the name of KubeRay's, and a service that sees no incident.
        kueue = lead.replace("kuberay-operator", "kueue")
        lines += [line.replace(embedded, kueue) for line in lines[-7:-1]] + [
            f'up{{job="coredns",instance="c"}} 1 {time}'
        ]
        lines.append(f'kuberay_advisor_operator_state{{operator="one",state="unknown"}} 0 {time}')
    return "\n".join([*lines, "# EOF", ""])


@pytest.mark.long
def test_panels_ignore_standbys_neighbours_and_embedded_controllers(
    system_prometheus_of: PrometheusOf, tmp_path: Path
) -> None:
    path = tmp_path / "replicas.om"
    path.write_text(_replicas(), encoding="utf-8")
    found = {}
    with httpx.Client(base_url=system_prometheus_of(path, flags=LOOKBACK), **CLIENT) as client:
        for query in queries():
            curves, complaint = ranged(client, filled(query.expr, INTERVAL, RANGE), 1_796_000_030, 1_796_000_050)
            assert complaint == ""
            found[str(query)] = [(curve["metric"], curve["values"][-1][1]) for curve in curves]
    assert [name for name in ("advisor-raycluster", "kueue", "coredns") if name in str(found)] == []
    # The service is there and the sidecar is not.
    assert found["operator-overview: Blocked objects [0]"] == [({"reason": "none"}, 0.0)]
    assert found["operator-overview: Findings [0]"] == [({"code": "none"}, 0.0)]
    assert found["keys: Blocked objects by reason [0]"] == []
    # The operator is there, and no key has reached a worker.
    assert found["operator-overview: Mean queue wait [0]"] == [({}, -1.0)]
    assert found["operator-overview: Queue wait [0]"] == [({"controller": "none"}, 0.0)]
    assert found["operator-overview: Incident [0]"] == [({"operator": "one"}, 0.0)]
    assert found["operator-overview: Requests in time [0]"] == [({"operator": "one"}, -1.0)]
    assert [labels["instance"] for labels, _ in found["operator-overview: CPU [0]"]] == ["a:8080"]
    assert [value for _, value in found["operator-overview: Memory [2]"]] == [1000.0]
    # Of two workers, half a worker is busy with finished reconciles and one with a reconcile that never ends.
    assert [value for _, value in found["operator-overview: Utilisation of the workers [0]"]] == [pytest.approx(0.75)]
    assert found["operator-overview: Throttled periods [0]"] == []
    assert [value for _, value in found["operator-overview: Backlog [0]"]] == [1.0]
    assert [value for _, value in found["queue-and-priorities: Objects that wait for their own reconcile [0]"]] == [1.0]


def empty_panels(found: Answers) -> set[str]:
    """Return the panels for which no query returns a curve."""
    full = {_panel(query) for query, answer in found.items() if answer.curves}
    return {_panel(query) for query in found} - full


def _panel(query: str) -> str:
    return query.rpartition(" [")[0]


@pytest.mark.skipif(
    os.environ.get("ADVISOR_DASHBOARDS") != "all", reason="ADVISOR_DASHBOARDS=all plays every recording"
)
@pytest.mark.timeout(1800)
def test_no_query_fails_on_any_recording(shared: Path, tmp_path: Path) -> None:
    """This also writes benchmarks/results/dashboards-data.md."""
    tool = system_tool()
    found: dict[str, Answers] = {}
    with_log = set()
    for _, recording in sorted(shared_recordings(shared).items()):
        source = recording
        if (recording / "operator.log.gz").exists():
            with_log.add(recording.name)
            source = tmp_path / "history.om"
            write_history(recording, source)
        with served(tool, source, target=OPERATOR_TARGET, flags=LOOKBACK) as address:
            found[recording.name] = answers(address, recording)
    complaints = {
        f"{name}: {query}": answer.complaint
        for name, all_of in found.items()
        for query, answer in all_of.items()
        if answer.complaint
    }
    assert complaints == {}
    (ROOT / "benchmarks" / "results" / "dashboards-data.md").write_text(_page(found, with_log), encoding="utf-8")


def _page(found: Mapping[str, Answers], with_log: set[str]) -> str:
    rows = []
    for query in queries():
        have = [name for name, all_of in found.items() if all_of[str(query)].curves]
        lack = [name for name in found if name not in have]
        if have == sorted(with_log):
            where = "those with a log"
        elif not lack:
            where = "all"
        elif not have:
            where = f"none: {WITHOUT_DATA.get(str(query), '')}"
        elif len(have) <= len(lack):
            where = ", ".join(f"`{name}`" for name in have[:4]) + (
                f" and {len(have) - 4} more" if len(have) > 4 else ""
            )
        else:
            where = "all but " + ", ".join(f"`{name}`" for name in lack[:4])
            where += f" and {len(lack) - 4} more" if len(lack) > 4 else ""
        title = f"{query.panel.title} ({chr(ord('A') + query.index)})"
        rows.append(f"| {query.panel.dashboard} | {title} | {len(have)} | {where} |")
    head = (
        "# Panel data on recorded operators\n\n"
        "Every query of every [dashboard](../../docs/dashboards.md) was run in Prometheus "
        f"{system_tool().version} on each of {len(found)} recordings of real operators,\n"
        f"with {INTERVAL} for `$__rate_interval`. The {len(with_log)} recordings "
        "with a log also have the metrics of a sidecar\nthat replayed them, and those of "
        "the service. No query failed. This page is written by\n"
        "`ADVISOR_DASHBOARDS=all pytest tests/dashboards/test_queries.py`.\n\n"
        "| dashboard | panel (query) | recordings with data | which |\n| --- | --- | ---: | --- |\n"
    )
    return head + "\n".join(rows) + "\n"


def test_every_committed_query_is_tested() -> None:
    committed = sum(path.read_text("utf-8").count('"expr"') for path in FOLDER.glob("*.json"))
    assert committed == len(list(queries())) + len(ANNOTATIONS)
