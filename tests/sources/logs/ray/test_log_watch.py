"""Ray's logs in observations that last: the watcher and `analyze --kubernetes`."""

import threading
import time

import pytest

from advisor.sidecar.embedded.reason_watcher import ReasonWatcher
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.ray_log_watch import RayLogWatch
from advisor.sources.recordings.pseudonyms import Pseudonyms
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from fakes.kubernetes.objects import NOW, ago, container, decode, ended, make, pod, running, waiting
from fakes.kubernetes.operator_cluster import install_operator
from fakes.waiting import until
from tests.cli.live_cluster import serve_cluster
from tests.reasons.chains.objects import job, submitter
from tests.sources.logs.ray.logs import instance

SUBMISSION_FAILED = {"reason": "SubmissionFailed", "message": "BackoffLimitExceeded", "endTime": ago(40)}
RUNNING = {"jobDeploymentStatus": "Running", "jobStatus": "RUNNING"}


def crashing(cluster):
    state = container(waiting("CrashLoopBackOff"), ended(30), 5)
    return pod(state, name=f"{cluster}-head-abcde", cluster=cluster, owner=f"RayCluster/{cluster}")


@pytest.fixture
def api():
    server = ApiServer()
    server.clock_offset_seconds = NOW - time.time()
    return server


@pytest.fixture
def client(api, tmp_path):
    with served(api) as address:
        settings = ClientSettings(kubeconfig=write_kubeconfig(tmp_path / "kubeconfig", address), qps=-1.0)
        connected = connect(settings, threading.Event())
        yield connected
        connected.close()


@pytest.mark.long
def test_each_round_reads_a_few_logs_and_none_twice(api, client):
    pods = [decode(crashing(f"c-{number}")) for number in range(1000)]
    api.previous_logs = {found.key: [(ago(31), "KeyError: 'a'")] for found in pods}
    watch = RayLogWatch(lambda: pods, lambda *_: None)
    for rounds in (1, 2):
        watch.read_round(client)
        assert len({request.path for request in api.requests}) == len(api.requests) == 4 * rounds
        assert sum(bool(watch.get_statements(found)) for found in pods) == 4 * rounds


def test_refusal_is_noted_with_its_rule_and_not_repeated(api, client):
    api.refuse = lambda _: 403
    watch = RayLogWatch(lambda: [decode(crashing(name)) for name in "abc"], lambda *_: None)
    watch.read_round(client)
    watch.read_round(client)
    assert len(api.requests) == 1
    assert "pods/log" in watch.note.message


def test_statement_of_an_autoscaler_ends_with_its_log(api, client):
    spec = {"enableInTreeAutoscaling": True, "workerGroupSpecs": []}
    objects = [decode(make("RayCluster", "demo", spec=spec)), decode(pod(container(running(290)), ready=True))]
    changed = []
    watch = RayLogWatch(lambda: objects, lambda _time, *identity: changed.append(identity))
    for age, count in ((3, 1), (300, 0)):
        api.logs[objects[1].key] = [(ago(age), "Waiting for operator to remove worker w-1.")]
        watch.read_round(client)
        assert len(watch.get_statements(objects[0])) == count
    assert changed == [("RayCluster", "team-a/demo")] * 2


@pytest.mark.parametrize(("change", "count"), [("QUEUED->REQUESTED", 1), ("QUEUED", 0), ("REQUESTED->ALLOCATED", 0)])
def test_worker_without_a_pod_is_stated_once_it_is_requested(api, client, change, count):
    spec = {"enableInTreeAutoscaling": True, "workerGroupSpecs": []}
    objects = [decode(make("RayCluster", "demo", spec=spec)), decode(pod(container(running(290)), ready=True))]
    api.logs[objects[1].key] = [(ago(60), instance(NOW, change).strip())]
    watch = RayLogWatch(lambda: objects, lambda *_: None)
    watch.read_round(client)
    assert len(watch.get_statements(objects[0])) == count


def test_watcher_records_only_the_quoted_line_and_pseudonyms_cover_it(api, client):
    data, head = CollectedData(ObserverSettings()), decode(crashing("demo"))
    api.previous_logs[head.key] = [(ago(32), "row of data"), (ago(31), "KeyError: 'private'")]
    data.add_reason_change(NOW, Change(ChangeType.CREATE, None, head, is_initial_list=True))
    stop = threading.Event()
    watcher = ReasonWatcher(lambda: client, data.events, (), namespaces=None, operator=None, ray_logs=data.ray_logs)
    thread = threading.Thread(target=watcher.run, args=(stop,))
    thread.start()
    try:
        until(lambda: data.ray_logs.has_read)
    finally:
        stop.set()
        thread.join()
    *_, change = data.held(lambda: None).changes()
    assert [stated.message for stated in change.statements if stated.message] == ["KeyError: 'private'"]
    assert "private" not in Pseudonyms().change(change)


def test_analyze_gives_different_errors_different_reasons(tmp_path, capsys):
    errors = {"a": "KeyError: 'x'", "b": "KeyError: 'x'", "c": "Error: No such option: --num-gpu"}
    with serve_cluster(tmp_path, capsys) as cluster:
        install_operator(cluster.api)
        for name, error in errors.items():
            cluster.api.put(make("RayCluster", name))
            cluster.api.put(crashing(name))
            cluster.api.previous_logs[f"team-a/{name}-head-abcde"] = [(ago(31), error)]
        reasons = cluster.analyze("--kubernetes")["reasons"]
    found = [(reason["message"].splitlines()[-1], reason["object_count"]) for reason in reasons]
    assert found == [(errors["a"], 2), (errors["c"], 1)]


def test_failed_submitter_is_read_once_and_a_working_one_not_at_all(api, client):
    api.put(submitter(ended(50, 127), "Failed"))
    api.logs["team-a/train-abcde"] = [(ago(50), "KeyError: 'a'")]
    jobs = [decode(job("Failed", status=SUBMISSION_FAILED)), decode(make("RayJob", "other", status=RUNNING))]
    watch = RayLogWatch(lambda: jobs, lambda *_: None)
    watch.read_round(client)
    watch.read_round(client)
    assert [request.path.rpartition("/")[2] for request in api.requests] == ["pods", "log"]
    assert [[stated.message for stated in watch.get_statements(found)] for found in jobs] == [["KeyError: 'a'"], []]


@pytest.mark.parametrize("rayjob", [job("Failed", status=SUBMISSION_FAILED), job("Running")])
@pytest.mark.long
def test_analyze_has_one_reason_with_the_error_of_a_submitter(tmp_path, capsys, rayjob):
    with serve_cluster(tmp_path, capsys) as cluster:
        cluster.api.clock_offset_seconds = NOW - time.time()
        install_operator(cluster.api)
        cluster.api.put(rayjob)
        cluster.api.put(submitter(ended(50, 127), "Failed"))
        cluster.api.logs["team-a/train-abcde"] = [(ago(50), "/bin/bash: line 1: ray: command not found")]
        (reason,) = cluster.analyze("--kubernetes")["reasons"]
    assert "ray: command not found" in reason["message"]
    assert "PATH" in reason["fix"]
