"""``why`` with Ray's logs and its dashboard: errors, scale-ups, and what does not end."""

import json
import re

import pytest

from fakes.kubernetes.objects import NOW, ago, container, ended, event, pod, running, unscheduled_pod, waiting
from tests.reasons.chains.objects import cluster, head, job, service, submitter, worker
from tests.reasons.chains.pod_logs import BACKOFF, HEAD, write_log
from tests.sources.logs.ray.logs import GPU_TASK, UNFULFILLED, failed_round, instance, status
from tests.support import run

GANG = "{'GPU': 1.0} * 6 (PACK): 1+ pending placement groups"


def set_status(namespace, text):
    path = f"/api/v1/namespaces/team-a/pods/{HEAD}:8265/proxy/api/cluster_status"
    namespace.api.proxied[path] = lambda: json.dumps({"data": {"clusterStatus": text}}).encode()


def scaled(replicas=0, maximum=2, *, gpus=2, has_autoscaler=True, to_delete=(), **more):
    group = {
        "groupName": "gpu",
        "replicas": replicas,
        "maxReplicas": maximum,
        "rayStartParams": {"num-cpus": "8", "num-gpus": str(gpus)},
        "scaleStrategy": {"workersToDelete": to_delete},
    }
    spec = {"enableInTreeAutoscaling": has_autoscaler, "workerGroupSpecs": [group]}
    return cluster("ready", spec=spec | {"headGroupSpec": {"rayStartParams": {"num-cpus": "0"}}}, **more)


def crashing(name="demo-worker-1", **more):
    return pod(container(BACKOFF, ended(30), 5, "ray-worker"), name=name, **more)


def list_log_requests(namespace):
    return [request for request in namespace.api.requests if request.path.endswith("/log")]


def get_link(chain, kind):
    return next(link for link in chain.links if link.kind == kind)


@pytest.mark.parametrize("is_previous", [True, False])
def test_error_of_a_crash_is_quoted_masked_with_its_own_fix(namespace, is_previous):
    error = "Error: Invalid value for '--port': redis://:hunter2@redis is not a valid integer."
    write_log(namespace, "demo-worker-1", (31, f"private output\n{error}"), is_previous=is_previous)
    cause = namespace.explain(cluster(workers=1), head(), crashing()).cause
    assert (cause.link, cause.reason) == ("workers", "container-crashes")
    assert cause.message.splitlines()[1:] == [error.replace(":hunter2", "***")]
    assert "rayStartParams" in cause.fix
    assert all({"tailLines", "limitBytes"} <= set(request.query) for request in list_log_requests(namespace))


def test_end_of_a_log_with_huge_lines_is_read(namespace):
    write_log(namespace, "demo-worker-1", *[(32, "x" * 3000)] * 399, (31, "KeyError: 'a'"), is_previous=True)
    assert "KeyError: 'a'" in namespace.explain(cluster(workers=1), head(), crashing()).cause.message


def test_forbidden_log_leaves_the_reason_and_names_the_rule(namespace):
    report = namespace.put(cluster(workers=1), head(), crashing()).forbid("log", "proxy").read("demo")
    assert report.chains[0].cause.reason == "container-crashes"
    assert ["pods/log" in note.message for note in report.notes] == [True]


def test_old_role_leaves_a_running_job_ready_and_names_one_rule(namespace):
    namespace.put(job("Running", "RUNNING"), scaled(owner="RayJob/train"), head()).forbid("log", "proxy")
    report = namespace.read("train")
    assert (report.chains[0].state, get_link(report.chains[0], "demand").state) == ("ready", "unknown")
    assert ['["pods/log", "pods/proxy"]' in note.message for note in report.notes] == [True]


def test_logs_of_other_jobs_are_not_read(namespace):
    other = submitter(ended(50), "Failed", name="backup-abcde")
    other["metadata"] |= {"labels": {"job-name": "backup"}, "ownerReferences": [{"kind": "Job", "name": "backup"}]}
    namespace.put(job("Running"), other).read()
    assert list_log_requests(namespace) == []


def test_one_failed_round_of_the_autoscaler_blocks_nothing(namespace):
    write_log(namespace, HEAD, (40, failed_round(NOW - 40)), (2, "Fetched pod data"))
    assert namespace.explain(scaled(), head()).state == "ready"


def test_errors_of_a_worker_that_waits_for_a_slow_head_are_no_cause(namespace):
    init = {"phase": "Pending", "initContainerStatuses": [container(running(200), name="wait-gcs-ready")]}
    write_log(namespace, "demo-worker-1", (3, "ray.exceptions.RpcError: Deadline Exceeded"))
    objects = cluster(workers=1), pod(container(waiting("ContainerCreating"))), pod(name="demo-worker-1", status=init)
    assert namespace.explain(*objects).cause.link == "head"
    cause = namespace.explain(objects[0], head()).cause
    assert (cause.reason, cause.message) == ("waits-for-head", "ray.exceptions.RpcError: Deadline Exceeded")


def test_log_of_an_unready_pod_is_that_of_its_first_container(namespace):
    api = namespace.api
    api.refusal_message = f"a container name must be specified for pod {HEAD}, choose one of: [ray-head autoscaler]"
    api.refuse = lambda request: 400 if request.path.endswith("/log") and "container" not in request.query else None
    write_log(namespace, HEAD, (3, "Failed to connect to Redis due to: RedisError: no route"))
    cause = namespace.explain(cluster(), pod(container(running(290)))).cause
    assert (cause.reason, list_log_requests(namespace)[-1].query["container"]) == ("ray-error", "ray-head")


def test_termination_message_from_a_log_is_shortened_and_masked(namespace):
    last = ended(30)
    last["terminated"]["message"] = "start\n" + "a row of data\n" * 70 + "OSError: https://me:hunter2@host"
    message = namespace.explain(cluster(), pod(container(BACKOFF, last, 5))).cause.message
    assert ("OSError" in message, "hunter2" in message, "row" in message) == (True, False, False)


@pytest.mark.long
def test_thousand_crashing_pods_cost_a_handful_of_logs(namespace):
    pods = [
        crashing(f"demo-worker-{number}", cluster=f"c-{number % 100}", owner=f"RayCluster/c-{number % 100}")
        for number in range(1000)
    ]
    namespace.put(cluster(), *pods).read()
    assert len({request.path for request in list_log_requests(namespace)}) == 4
    assert len(list_log_requests(namespace)) <= 8


def test_failed_submission_has_the_error_of_its_submitter(namespace):
    write_log(namespace, "train-abcde", (50, "/bin/bash: line 1: ray: command not found"))
    failed = job("Failed", status={"reason": "SubmissionFailed", "message": "BackoffLimitExceeded", "endTime": ago(40)})
    chain = namespace.explain(failed, submitter(ended(50, 127), "Failed"))
    assert (chain.state, chain.cause.link) == ("failed", "submitter")
    assert "ray: command not found" in chain.cause.message
    assert "PATH" in chain.cause.fix


@pytest.mark.parametrize(
    ("demand", "objects", "state", "words"),
    [
        ("{'GPU': 4.0}: 1+ pending tasks/actors", [scaled()], "blocked", ["4 GPU", "group gpu, with 2 GPU"]),
        ("{'disk': 1.0}: 1+ pending tasks/actors", [scaled()], "blocked", ["no disk"]),
        ("{'GPU': 1.0} * 3 (STRICT_PACK): 1+ pending placement groups", [scaled()], "blocked", ["3 GPU in one Pod"]),
        ("{'GPU': 1.0} * 3 (STRICT_SPREAD): 1+ pending placement groups", [scaled()], "blocked", ["maxReplicas"]),
        (GANG, [scaled()], "blocked", ["6 bundles", "maxReplicas of gpu"]),
        (GPU_TASK, [scaled(0, 0)], "blocked", ["maxReplicas of gpu"]),
        (GPU_TASK, [scaled(has_autoscaler=False)], "blocked", ["no autoscaler"]),
        (GPU_TASK, [scaled(1, 1), worker()], "waiting", ["maxReplicas of the group gpu is reached"]),
        (GPU_TASK, [scaled(1, has_autoscaler=False), worker()], "waiting", ["no autoscaler"]),
    ],
)
def test_demand_is_compared_with_the_groups(namespace, demand, objects, state, words):
    set_status(namespace, status(demand))
    chain = namespace.explain(*objects, head())
    assert (chain.state, chain.cause.link, chain.cause.reason) == (state, "demand", "demand-unmet")
    assert [word for word in words if word not in f"{chain.cause.summary} {chain.cause.fix}"] == []


@pytest.mark.parametrize(
    "demand",
    [f"{GPU_TASK} (1+ using placement groups)", "{'GPU': 1.0, 'node:10.0.0.7': 0.001}: 1+ pending tasks/actors"],
)
def test_work_that_no_new_worker_would_take_is_not_the_turn_of_the_autoscaler(namespace, demand):
    set_status(namespace, status(demand))
    assert namespace.explain(scaled(1), head(), worker()).state == "ready"


@pytest.mark.parametrize(
    ("demand", "maximum", "words"),
    [
        ("{'GPU': 1.0, 'node:10.0.0.7': 0.001}: 1+ pending tasks/actors", 2, "more workers do not help"),
        ("{'GPU': 1.0}: 1+ pending tasks/actors", 1, "that much free in total"),
    ],
)
def test_work_that_waits_beside_free_resources_is_not_told_to_add_workers(namespace, demand, maximum, words):
    set_status(namespace, status(demand, usage="0.0/2.0 GPU"))
    cause = namespace.explain(scaled(1, maximum), head(), worker()).cause
    assert "although Ray has that much free" in cause.summary
    assert words in cause.fix
    assert "maxReplicas" not in cause.fix


def test_resource_that_a_running_node_has_is_not_called_missing(namespace):
    set_status(namespace, status("{'NPU': 1.0}: 1+ pending tasks/actors", usage="1.0/1.0 NPU"))
    assert namespace.explain(scaled(1, 1), head(), worker()).state == "waiting"


@pytest.mark.parametrize(
    ("age", "objects", "state", "link"),
    [
        (5, [scaled(0, 3)], "waiting", "autoscaler"),
        (5, [scaled(1, 3)], "waiting", "operator"),
        (200, [scaled(1, 3)], "blocked", "operator"),
        (5, [scaled(1, 3), worker(waiting("ContainerCreating"), age=4)], "waiting", "workers"),
        (
            900,
            [scaled(1, 3), unscheduled_pod("Unschedulable", "0/3 nodes", 899, name="demo-worker-1")],
            "blocked",
            "workers",
        ),
    ],
)
def test_scale_up_is_held_by_the_first_one_that_has_not_acted(namespace, age, objects, state, link):
    set_status(namespace, status(GANG))
    write_log(namespace, HEAD, (age, instance(NOW - 8 * 3600, "QUEUED->REQUESTED")))
    chain = namespace.explain(*objects, head())
    assert (chain.state, chain.cause.link, get_link(chain, "demand").state) == (state, link, "done")
    assert link != "operator" or chain.cause.since == ago(age)


def test_logs_are_enough_without_the_dashboard(namespace):
    write_log(namespace, "train-abcde", *((age, f"(autoscaler +6s) {UNFULFILLED}") for age in (70, 35, 3)))
    objects = job("Running", "RUNNING"), scaled(gpus=0, owner="RayJob/train"), head(), submitter(running(100))
    cause = namespace.forbid("proxy").explain(*objects).cause
    assert (cause.reason, cause.since) == ("demand-unmet", ago(70))
    set_status(namespace, status())
    assert namespace.forbid().explain(*objects).state == "ready"


def test_dashboard_is_not_asked_if_the_log_has_the_status(namespace):
    write_log(namespace, HEAD, *((age, status(usage="0.0/8.0 CPU\n 0.0/2.0 GPU")) for age in (120, 3)))
    chain = namespace.explain(scaled(1), head(), worker())
    assert chain.state == "ready"
    assert "1 worker with 2 GPU and 8 CPU idle for at least 2 min" in get_link(chain, "demand").detail
    assert not any("proxy" in request.path for request in namespace.api.requests)


def test_dashboard_that_wants_a_token_is_a_note(namespace):
    namespace.put(scaled(), head()).api.refuse = lambda request: 401 if "proxy" in request.path else None
    report = namespace.read("demo")
    assert (report.chains[0].state, get_link(report.chains[0], "demand").state) == ("ready", "unknown")
    assert ["token" in note.message for note in report.notes] == [True]


def test_autoscaler_that_fails_in_every_round_blocks_with_its_idle_workers(namespace):
    write_log(namespace, HEAD, *((age, failed_round(NOW - age)) for age in range(300, 0, -5)))
    set_status(namespace, status(idle="1 gpu"))
    chain = namespace.explain(scaled(1), head(), worker())
    assert (chain.state, chain.cause.reason, chain.cause.since) == ("blocked", "autoscaler-fails", ago(300))
    assert "2 GPU" in get_link(chain, "autoscaler").detail


def test_worker_that_is_not_removed_is_the_turn_of_the_operator(namespace):
    write_log(namespace, HEAD, *((age, "Waiting for operator to remove worker demo-worker-1.") for age in (100, 50, 2)))
    chain = namespace.explain(scaled(0, to_delete=["demo-worker-1"]), head(), worker())
    assert (chain.state, chain.cause.link, chain.cause.since) == ("blocked", "operator", ago(100))
    assert "demo-worker-1" in chain.cause.summary


@pytest.mark.parametrize(
    ("ray", "age", "state", "phase", "expected"),
    [
        ("SUCCEEDED", 10, running(900), "Running", ("waiting", "cleanup")),
        ("SUCCEEDED", 600, running(900), "Running", ("blocked", "cleanup")),
        ("SUCCEEDED", 600, ended(590, 0), "Succeeded", ("blocked", "operator")),
        ("RUNNING", 600, ended(590, 0), "Succeeded", ("blocked", "operator")),
    ],
)
def test_job_that_has_ended_while_its_rayjob_runs_on(namespace, ray, age, state, phase, expected):
    write_log(namespace, "train-abcde", (age, "2026-01-01 00:00:00,000\tSUCC cli.py:66 -- Job 'train-1' succeeded"))
    ended_job = job("Running", ray, status={"rayJobInfo": {"endTime": ago(age) if ray != "RUNNING" else None}})
    chain = namespace.explain(ended_job, scaled(1, owner="RayJob/train"), head(), worker(), submitter(state, phase))
    assert (chain.state, chain.cause.link, chain.cause.since) == (*expected, ago(age))
    assert "2 GPU and 8 CPU" in chain.cause.summary


@pytest.mark.parametrize(
    ("ages", "is_loop"), [((400, 300, 200, 50), True), ((300, 50), False), ((3000, 2900, 2800, 2700), False)]
)
def test_service_that_replaces_its_cluster_again_and_again(namespace, ages, is_loop):
    for age in ages:
        created = event("RayService/chat", "CreatedRayCluster", f"Created team-a/c-{age}", first=age, last=age, times=1)
        created["metadata"]["name"] = f"chat.{age}"
        namespace.put(created | {"type": "Normal"})
    chain = namespace.explain(service(age=4000), cluster(owner="RayService/chat", age=50), pod(age=50))
    assert ("again and again" in chain.cause.summary) == is_loop


def test_answer_on_a_long_traceback_has_at_most_25_lines(namespace, capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "120")
    traceback = "".join(f'  File "a.py", line {number}\n    call()\n' for number in range(60))
    failed = {"reason": "AppFailed", "message": f"Job entrypoint command failed\n{traceback}OSError: {'x ' * 900}"}
    namespace.put(job("Failed", "FAILED", status=failed), scaled(1, owner="RayJob/train"), head(), worker())
    assert run("why", "train", "--kubeconfig", str(namespace.kubeconfig)) == 0
    assert len(capsys.readouterr().out.splitlines()) <= 25


def test_request_that_is_repeated_in_each_round_counts_from_its_first(namespace):
    write_log(namespace, HEAD, *((age, "Adding 1 node(s) of type gpu.") for age in (200, *range(50, 0, -5))))
    chain = namespace.explain(scaled(1), head())
    assert re.search(r"\b5\d s ago", get_link(chain, "autoscaler").detail)


def test_contradiction_in_the_spec_is_not_a_failure_of_the_operator(namespace):
    limited = {"spec": {"containers": [{"resources": {"limits": {"memory": "1Gi"}}}]}}
    spec = {"headGroupSpec": {"rayStartParams": {"object-store-memory": "2000000000"}, "template": limited}}
    chain = namespace.explain(cluster(spec=spec), pod(container(BACKOFF, ended(30), 5)))
    assert [link.kind for link in chain.links if link.state == "blocked"] == ["object", "head"]
