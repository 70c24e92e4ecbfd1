"""`analyze --kubernetes` and `record --kubernetes` where the operator or a part of the cluster fails."""

import gzip
import json
from collections import Counter

import pytest

from advisor.signals.samples.series_names import SELECTION
from fakes.kubernetes.api_server import owned_by, raw
from fakes.kubernetes.operator_cluster import (
    NODE,
    POD,
    format_time,
    get_metrics_path,
    install_operator,
    make_crash_status,
    make_log_line,
    put_deployment,
    put_operator_pod,
    read_idle_metrics,
)
from fakes.waiting import until
from tests.cli.live_cluster import FIRST_PROXY_TIMEOUT, LIVE_RECORDING, forbid, get_notes, serve_cluster

KEY = f"kuberay/{POD}"
METRICS, LOG = f"metrics of the Pod {KEY}", f"the log of the Pod {KEY}"
CADVISOR = f"/api/v1/nodes/{NODE}/proxy/metrics/cadvisor"


@pytest.fixture
def cluster(tmp_path, capsys):
    """A cluster with an idle operator and no access restrictions."""
    with serve_cluster(tmp_path, capsys) as cluster:
        install_operator(cluster.api)
        cluster.api.proxied = {get_metrics_path(): read_idle_metrics, CADVISOR: bytes}
        cluster.api.say(KEY, *make_log_line(cluster.api.now() - 3599, "started"))
        yield cluster


def crash_operator(api):
    put_operator_pod(api, status=make_crash_status(api))
    del api.proxied[get_metrics_path()]


def put_pending_pod(api, name="head"):
    created = format_time(api.now() - 300)
    api.put(raw("RayCluster", "one", creationTimestamp=created))
    api.put(raw("Pod", name, creationTimestamp=created) | {"status": {"phase": "Pending"}})


def put_warning(api, name, reason, message, namespace="team-a"):
    event = {"type": "Warning", "reason": reason, "message": message, "lastTimestamp": format_time(api.now())}
    involved = {"kind": "Pod", "name": name, "uid": f"uid-{name}"}
    body = raw("Event", f"{name}.1", namespace=namespace, creationTimestamp=format_time(api.now() - 200))
    api.put(body | event | {"involvedObject": involved})


def read_log_messages(folder):
    with gzip.open(folder / "recording" / "operator.log.gz") as lines:
        return [json.loads(line)["msg"] for line in lines]


def has_metrics(report):
    return "controllers.raycluster.max_concurrent_reconciles" in report["figures"]


@pytest.mark.long
def test_complete_observation_has_no_notes_and_lists_nothing_twice(cluster):
    assert cluster.read_notes() == {}
    lists = Counter((request.path, str(request.query)) for request in cluster.api.requests if "limit" in request.query)
    assert set(lists.values()) == {1}
    assert cluster.api.verbs == {"GET"}


def test_crashing_operator_is_reported_with_its_limits(cluster):
    crash_operator(cluster.api)
    cluster.api.refuse = forbid("/portforward")
    report = cluster.analyze("--kubernetes")
    assert report["reasons"][0]["kind"] == "operator-oom-killed"
    assert report["settings"]["memory_limit_bytes"]["value"] == 512 * 2**20
    assert "portforward" not in get_notes(report)[METRICS]


def test_crash_is_explained_by_the_previous_log(cluster):
    crash_operator(cluster.api)
    put_operator_pod(cluster.api, status=make_crash_status(cluster.api, "Error"))
    stamp = format_time(cluster.api.now() - 25)
    error = 'User "system:serviceaccount:kuberay:op" cannot list resource "rayjobs" in API group "ray.io"'
    line = {"level": "error", "ts": stamp, "msg": "Failed to watch", "error": error}
    cluster.api.previous_logs[KEY] = [(stamp, json.dumps(line))]
    assert cluster.analyze("--kubernetes")["reasons"][0]["kind"] == "rbac-denied"


def test_unschedulable_operator_is_reported(cluster):
    since = format_time(cluster.api.now() - 300)
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "lastTransitionTime": since}
    put_operator_pod(cluster.api, status={"phase": "Pending", "conditions": [condition | {"message": "0/3 nodes"}]})
    cluster.api.refuse = lambda request: 400 if f"/{POD}" in request.path else None
    report = cluster.analyze("--kubernetes")
    assert report["reasons"][0]["kind"] == "unschedulable"
    assert {METRICS, LOG} <= get_notes(report).keys()


def test_operator_that_is_pending_for_its_sidecar_is_scraped(cluster):
    containers = [
        {"name": "kuberay-operator", "state": {"running": {"startedAt": format_time(cluster.api.now() - 3600)}}},
        {"name": "kuberay-advisor", "state": {"waiting": {"reason": "ImagePullBackOff"}}},
    ]
    put_operator_pod(cluster.api, status={"phase": "Pending", "containerStatuses": containers})
    assert has_metrics(cluster.analyze("--kubernetes"))


def test_evicted_operator_pod_is_not_scraped(cluster):
    put_operator_pod(cluster.api, "evicted", status={"phase": "Failed", "reason": "Evicted"})
    assert cluster.read_notes() == {}
    assert not cluster.count_requests("/evicted")


@pytest.mark.parametrize("has_restarted", [True, False], ids=["running again", "waiting to restart"])
def test_previous_container_log_comes_first_and_once(cluster, tmp_path, has_restarted):
    now = cluster.api.now()
    previous = [make_log_line(now - 30, "before the crash"), make_log_line(now - 20, "last words")]
    cluster.api.previous_logs[KEY] = previous
    cluster.api.replace_log(KEY, *([make_log_line(now - 5, "started again")] if has_restarted else previous))
    cluster.record()
    assert read_log_messages(tmp_path) == ["before the crash", "last words", *["started again"] * has_restarted]


def test_logs_of_two_replicas_are_merged_by_time(cluster, tmp_path):
    put_operator_pod(cluster.api, "standby")
    for age, pod in enumerate((KEY, "kuberay/standby") * 2):
        cluster.api.say(pod, *make_log_line(cluster.api.now() - 50 + age, str(age)))
    cluster.record()
    assert read_log_messages(tmp_path) == ["0", "1", "2", "3"]


def count_follows(cluster, pod):
    return sum(f"/{pod}/log" in request.path and "follow" in request.query for request in cluster.api.requests)


def wait_for_scrapes(cluster, pod=POD):
    before = cluster.count_requests(get_metrics_path(pod))
    until(lambda: cluster.count_requests(get_metrics_path(pod)) > before + 3)


@pytest.mark.process_coverage
@pytest.mark.long
def test_restarted_container_is_followed(cluster, tmp_path):
    api = cluster.api
    api.say(KEY, *make_log_line(api.now(), "before"))
    with cluster.recording():
        until(lambda: count_follows(cluster, POD))
        api.replace_log(KEY, make_log_line(api.now(), "after"))
        api.cut()
        until(lambda: count_follows(cluster, POD) > 1)
        wait_for_scrapes(cluster)
    assert read_log_messages(tmp_path) == ["before", "after"]


@pytest.mark.process_coverage
@pytest.mark.long
def test_replaced_operator_is_followed_with_its_new_settings(cluster, tmp_path):
    api = cluster.api
    with cluster.recording() as read:
        wait_for_scrapes(cluster)
        api.proxied[get_metrics_path("new")] = read_idle_metrics
        api.say("kuberay/new", *make_log_line(api.now(), "new Pod"))
        put_deployment(api, "--qps=77")
        put_operator_pod(api, "new")
        api.delete("Pod", KEY)
        until(lambda: count_follows(cluster, "new"))
        wait_for_scrapes(cluster, "new")
    assert {series.labels["instance"] for series in read().series(SELECTION).get("workqueue_depth")} == {POD, "new"}
    assert read().setup().args == ("/manager", "--qps=77")
    assert read_log_messages(tmp_path) == ["new Pod"]
    assert [(change.event, change.name) for change in read().changes()][1:] == [("ADDED", "new"), ("DELETED", POD)]


def put_short_log(cluster, state):
    container = {"name": "kuberay-operator", "state": state}
    put_operator_pod(cluster.api, status={"phase": "Running", "containerStatuses": [container]})
    cluster.api.replace_log(KEY, make_log_line(cluster.api.now() - 40, "first line of this file"))


def test_rotated_log_is_noted_with_its_length(cluster):
    put_short_log(cluster, {"running": {"startedAt": format_time(cluster.api.now() - 3600)}})
    assert 40 <= int(cluster.read_notes()[LOG].split(" s:")[0].split()[-1]) < 90


@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.long
def test_whole_log_of_a_young_container_gets_no_note(cluster, is_running):
    started = {"running": {"startedAt": format_time(cluster.api.now() - 42)}}
    put_short_log(cluster, started if is_running else {"waiting": {"reason": "CrashLoopBackOff"}})
    assert LOG not in cluster.read_notes()


def is_proxied(request):
    return request.path.startswith(get_metrics_path().removesuffix("metrics"))


@pytest.mark.parametrize("fault", ["hangs", "fails", "is forbidden"])
@pytest.mark.long_except("is forbidden")
def test_port_forward_replaces_the_proxy(cluster, fault, monkeypatch):
    if fault == "hangs":
        monkeypatch.setattr(FIRST_PROXY_TIMEOUT, 1.0)
    api = cluster.api
    api.forwarded[KEY] = api.proxied.pop(get_metrics_path())
    api.hangs = lambda request: fault == "hangs" and is_proxied(request)
    api.refuse = forbid(get_metrics_path()) if fault == "is forbidden" else api.refuse
    report = cluster.analyze("--kubernetes")
    assert get_notes(report) == {}
    assert has_metrics(report)
    assert cluster.count_requests(get_metrics_path()) == (0 if fault == "hangs" else 1)
    assert api.verbs == {"GET"}


def test_refused_port_forward_is_named_with_its_rule(cluster, monkeypatch):
    monkeypatch.setattr(FIRST_PROXY_TIMEOUT, 0.2)
    put_pending_pod(cluster.api)
    cluster.api.hangs = is_proxied
    cluster.api.refuse = forbid("/portforward")
    report = cluster.analyze("--kubernetes")
    assert '{apiGroups: [""], resources: ["pods/portforward"], verbs: [get, create]}' in get_notes(report)[METRICS]
    assert report["source"]["object_changes"] == 2


@pytest.mark.parametrize("answers", [[read_idle_metrics()], []], ids=["one scrape", "no metrics in the answer"])
@pytest.mark.long
def test_too_few_scrapes_leave_log_and_objects(cluster, answers):
    remaining = iter(answers)
    cluster.api.proxied[get_metrics_path()] = lambda: next(remaining, b"<html>\n")
    report = cluster.analyze("--kubernetes")
    assert not has_metrics(report)
    assert METRICS in get_notes(report)


def test_container_figures_come_from_the_kubelet(cluster, monkeypatch):
    monkeypatch.setattr("advisor.sources.recordings.live.pod_observer._CONTAINER_SECONDS", 0.05)
    cluster.hold_scrapes_until(lambda: cluster.count_requests(CADVISOR) > 1)
    line = 'container_memory_working_set_bytes{{container="kuberay-operator",pod="{}"}} {} 1700000000000\n'
    cluster.api.proxied[CADVISOR] = (line.format(POD, 1000) + line.format("other", 9000)).encode
    assert cluster.analyze("--kubernetes")["figures"]["process.memory_bytes"]["value"] == 1000


def test_slow_events_and_log_are_noted(cluster, monkeypatch):
    monkeypatch.setattr(f"{LIVE_RECORDING}._PATIENCE_SECONDS", 1.0)
    cluster.api.hangs = lambda request: request.path.endswith(("/events", "/log"))
    report = cluster.analyze("--kubernetes")
    assert get_notes(report).keys() == {"Warning Events", "Events of image pulls", LOG}
    assert has_metrics(report)


@pytest.mark.parametrize(
    ("part", "status", "where", "text"),
    [
        ("/events", 403, "Warning Events", 'resources: ["events"]'),
        ("/events", 500, "Warning Events", "500"),
        ("/rayjobs", 404, "objects of kind RayJob", "CRD"),
        ("/workloads", 403, "Kueue's Workloads", 'resources: ["workloads"]'),
        ("/log", 500, LOG, "500"),
    ],
)
@pytest.mark.long_except("/log-500-the log of the Pod kuberay/kuberay-operator-0-500")
def test_failed_part_is_one_note(cluster, part, status, where, text):
    cluster.api.refuse = lambda request: status if request.path.endswith(part) else None
    report = cluster.analyze("--kubernetes")
    assert text in get_notes(report)[where]
    assert has_metrics(report)


def test_log_that_cannot_be_followed_is_noted(cluster):
    cluster.api.refuse = lambda request: 500 if "follow" in request.query else None
    cluster.hold_scrapes_until(lambda: count_follows(cluster, POD) > 1)
    assert "500" in cluster.read_notes()[LOG]


def test_refused_watch_keeps_the_list(cluster):
    cluster.api.put(raw("RayCluster", "one"))

    def is_watch(request):
        return "rayclusters" in request.path and "watch" in request.query

    cluster.api.refuse = lambda request: 403 if is_watch(request) else None
    cluster.hold_scrapes_until(lambda: sum(map(is_watch, cluster.api.requests)) > 1)
    report = cluster.analyze("--kubernetes")
    assert "watch" in get_notes(report)["changes of objects of kind RayCluster"]
    assert report["source"]["object_changes"] == 1


def test_kind_that_only_some_namespaces_show_is_not_recorded_as_listed(cluster):
    cluster.api.refuse = forbid("/apis/ray.io/v1/rayjobs")
    assert cluster.record().setup().listed_kinds == ("RayCluster", "RayService")


def test_end_of_a_submitter_is_recorded(cluster):
    complete = {"type": "Complete", "status": "True", "lastTransitionTime": format_time(1000)}
    cluster.api.put(raw("Job", "train") | {"status": {"conditions": [complete]}})
    (job,) = (change for change in cluster.record().changes() if change.kind == "Job")
    assert job.submitter_end.time == 1000


def test_command_goes_on_without_the_right_to_list_jobs_and_says_what_it_may_miss(cluster):
    cluster.api.refuse = forbid("/jobs")
    report = cluster.analyze("--kubernetes")
    (note,) = get_notes(report).values()
    assert has_metrics(report)
    assert '{apiGroups: ["batch"], resources: ["jobs"]' in note
    assert "uncounted" in note


def test_objects_are_reported_without_access_to_pods(cluster):
    cluster.api.put(raw("RayCluster", "one"))
    cluster.api.refuse = forbid("/pods")
    assert 'resources: ["pods"]' in cluster.read_notes()["the operator's Pods"]


def test_nothing_readable_is_an_error_with_the_rules(cluster):
    cluster.api.refuse = lambda request: None if "deployments" in request.path else 403
    done = cluster.run("analyze", "--kubernetes")
    assert done.returncode == 3
    assert 'resources: ["pods"]' in done.stderr


@pytest.mark.parametrize("is_forbidden", [False, True])
def test_cluster_without_kueue_has_no_note(cluster, is_forbidden):
    cluster.api.unserved = ("/apis/kueue.x-k8s.io",)
    cluster.api.refuse = forbid("/workloads") if is_forbidden else cluster.api.refuse
    assert cluster.read_notes() == {}


def test_workloads_of_an_older_kueue_are_recorded(cluster):
    cluster.api.unserved = ("/apis/kueue.x-k8s.io/v1beta2",)
    cluster.api.put(raw("Workload", "rayjob-train", ownerReferences=owned_by("RayJob", "train")))
    assert ("Workload", "rayjob-train") in [(change.kind, change.name) for change in cluster.record().changes()]


def test_first_line_of_a_pod_has_its_warning_events(cluster):
    put_pending_pod(cluster.api)
    put_warning(cluster.api, "head", "FailedMount", 'secret "tls" not found')
    (line,) = (change for change in cluster.record().changes() if change.kind == "Pod")
    assert [statement.reason for statement in line.statements] == ["FailedMount"]


@pytest.mark.process_coverage
@pytest.mark.long
def test_later_warning_event_is_recorded(cluster):
    put_pending_pod(cluster.api)
    with cluster.recording() as read:
        wait_for_scrapes(cluster)
        put_warning(cluster.api, "head", "FailedMount", 'secret "tls" not found')
        wait_for_scrapes(cluster)
    assert [statement.reason for statement in list(read().changes())[-1].statements] == ["FailedMount"]


def watch_variable(**source):
    return {"args": ["--watch-namespace=$(WATCHED)"], "env": [{"name": "WATCHED", **source}]}


CONFIG = {"args": ["--config=/etc/ray/config.yaml", "--watch-namespace=team-b"]}
CONFIG["volumeMounts"] = [{"name": "config", "mountPath": "/etc/ray"}]
EVERY_NAMESPACE = {"team-a", "team-b", "kuberay"}


@pytest.mark.parametrize(
    ("container", "expected"),
    [
        ({"args": ["--watch-namespace", "team-a"]}, {"team-a"}),
        ({"args": ["--watch-namespace=team-a,c,d,e,kuberay"]}, {"team-a", "kuberay"}),
        (watch_variable(value="team-b"), {"team-b"}),
        (watch_variable(valueFrom={"fieldRef": {"fieldPath": "metadata.namespace"}}), {"kuberay"}),
        (watch_variable(valueFrom={"configMapKeyRef": {"name": "settings", "key": "TEAM"}}), {"team-a"}),
        (
            watch_variable(value="$(RAY_TEAM)")
            | {"envFrom": [{"prefix": "RAY_", "configMapRef": {"name": "settings"}}]},
            {"team-a"},
        ),
        (watch_variable(valueFrom={"configMapKeyRef": {"name": "missing", "key": "TEAM"}}), EVERY_NAMESPACE),
        (watch_variable(valueFrom={"secretKeyRef": {"name": "settings", "key": "TEAM"}}), EVERY_NAMESPACE),
        ({"env": [{"name": "WATCH_NAMESPACE", "value": "KubeRay does not read this"}]}, EVERY_NAMESPACE),
        (CONFIG, {"team-a"}),
    ],
)
@pytest.mark.long_except("container3-expected3")
def test_only_watched_namespaces_are_recorded(cluster, container, expected):
    data = {"TEAM": "team-a", "config.yaml": "watchNamespace: team-a"}
    cluster.api.put(raw("ConfigMap", "settings", namespace="kuberay") | {"data": data})
    put_deployment(cluster.api, container=container, volumes=[{"name": "config", "configMap": {"name": "settings"}}])
    for namespace in EVERY_NAMESPACE:
        cluster.api.put(raw("RayCluster", "one", namespace=namespace))
    assert {change.namespace for change in cluster.record().changes() if change.kind == "RayCluster"} == expected
    assert not cluster.count_requests("secrets")


def test_unreadable_configuration_file_is_noted(cluster):
    put_deployment(cluster.api, container=CONFIG, volumes=[{"name": "config", "configMap": {"name": "settings"}}])
    cluster.api.refuse = forbid("/configmaps")
    assert 'resources: ["configmaps"]' in cluster.read_notes()["the configuration file /etc/ray/config.yaml"]


def test_other_operators_failures_are_not_reported(cluster):
    put_deployment(cluster.api, "--watch-namespace=team-b")
    install_operator(cluster.api, "--watch-namespace=team-a", namespace="other", status=make_crash_status(cluster.api))
    put_pending_pod(cluster.api)
    put_warning(cluster.api, "head", "FailedMount", 'secret "tls" not found')
    report = cluster.analyze("--kubernetes", "--namespace", "kuberay")
    assert not report.get("reasons")
    assert report["source"]["object_changes"] == 0


def test_objects_of_another_controller_are_left_out(cluster):
    for name, manager in (("own", "ray.io/kuberay-operator"), ("remote", "kueue.x-k8s.io/multikueue")):
        cluster.api.put(raw("RayJob", name) | {"spec": {"managedBy": manager}})
    assert [change.name for change in cluster.record().changes() if change.kind == "RayJob"] == ["own"]


@pytest.mark.parametrize("offset_seconds", [-3600, 3600])
def test_all_recorded_times_are_the_api_servers(cluster, offset_seconds):
    cluster.api.clock_offset_seconds = offset_seconds
    before = cluster.api.now()
    recording = cluster.record()
    setup, scrapes = recording.setup(), recording.series(SELECTION).window()
    times = [setup.start, setup.end, scrapes.start, scrapes.end, *(change.t for change in recording.changes())]
    assert before - 10 <= min(times) <= max(times) <= cluster.api.now() + 10


def read_first_answer(process):
    next(line for line in process.stderr if line.startswith("first answer"))
    return process.stderr.readline()


@pytest.mark.long
def test_first_answer_does_not_call_an_operator_healthy(cluster):
    with cluster.start("analyze") as process:
        assert "No cause found yet" in read_first_answer(process)
        wait_for_scrapes(cluster)


def test_certain_cause_ends_the_observation(cluster):
    crash_operator(cluster.api)
    done = cluster.run("analyze", "--kubernetes", "--output", "json")
    report = json.loads(done.stdout)
    assert report["reasons"][0]["kind"] == "operator-oom-killed"
    assert cluster.count_requests(get_metrics_path()) < 90


def test_printed_commands_select_the_observed_cluster(cluster):
    crash_operator(cluster.api)
    report = json.loads(cluster.run("analyze", "--kubernetes", "--output", "json").stdout)
    (patch,) = (patch for patch in report["advice"]["patches"] if patch["kind"] == "deployment-resources")
    for command in (report["reasons"][0]["next_step"], patch["title"]):
        assert command.startswith("kubectl --kubeconfig=")


@pytest.mark.long
def test_for_option_continues_the_observation_after_a_certain_cause(cluster):
    crash_operator(cluster.api)
    with cluster.start("analyze", "--for", "5m", "--output", "json") as process:
        verdict = read_first_answer(process)
        wait_for_scrapes(cluster)
    assert "memory" in verdict
    assert "ended early" in get_notes(json.loads(process.output))["observation"]


@pytest.mark.long
def test_observation_ends_once_late_events_make_the_cause_certain(cluster):
    put_pending_pod(cluster.api)
    put_warning(cluster.api, "head", "FailedMount", 'secret "tls" not found')
    cluster.api.hangs = lambda request: request.path.endswith("/events")
    with cluster.start("analyze", "--output", "json") as process:
        read_first_answer(process)
        cluster.api.hangs = lambda _: False
        process.wait()
    assert json.loads(process.output)["reasons"][0]["kind"] == "volume-failed"
