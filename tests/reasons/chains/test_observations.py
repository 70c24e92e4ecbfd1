"""``why`` prefers a stated cause to its symptom, and without one shows what else was read."""

import pytest

from fakes.kubernetes.objects import ago, condition, container, ended, pod, running, unscheduled_pod, waiting
from tests.reasons.chains.evidence_cases import once
from tests.reasons.chains.objects import cluster, head, job, ready_cluster, submitter, warning, worker
from tests.reasons.chains.pod_logs import BACKOFF, HEAD, write_log

WORKER = "demo-worker-1"
NO_GCS = "[2026-03-04 10:00:01,904 W 1 1] rpc_client.h:153: Failed to connect to GCS at address {} within 5 seconds."
GAVE_UP = "[2026-03-04 10:00:31,904 W 1 1] gcs_client.cc:210: Failed to get cluster ID from GCS server: TimedOut"
STARTED = "2026-03-04 10:00:08,045\tSUCC scripts.py:1099 -- Ray runtime started."
UNBOUND = "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims."


def failing_probe(name):
    return warning(f"Pod/{name}", "Unhealthy", "Liveness probe failed: connection refused")


def with_spec(body, **spec):
    return body | {"spec": spec}


def unready_head(**spec):
    return with_spec(pod(container(running(290))), **spec)


def initialising(*containers, age=300):
    conditions = [condition("PodScheduled", "True", age), condition("Initialized", "False", age)]
    return pod(age=age, status={"phase": "Pending", "conditions": conditions, "initContainerStatuses": containers})


def pending(**spec):
    return with_spec(pod(age=100, status={"phase": "Pending", "conditions": []}), **spec)


@pytest.mark.parametrize("address", ["demo-head-svc:6380", "10.0.0.7:6379"])
def test_address_that_a_worker_cannot_reach_outranks_its_probes(namespace, address):
    write_log(namespace, WORKER, (40, NO_GCS.format(address)), (10, GAVE_UP))
    cause = namespace.explain(cluster(workers=1), head(), worker(running(290)), failing_probe(WORKER)).cause
    assert (cause.link, cause.reason) == ("workers", "waits-for-head")
    assert address in cause.message
    assert address in cause.fix


def test_worker_does_not_take_the_blame_of_its_unready_head(namespace):
    write_log(namespace, WORKER, (10, GAVE_UP))
    objects = cluster(workers=1), pod(container(running(290))), worker(running(290)), failing_probe(WORKER)
    assert namespace.explain(*objects).cause.link == "head"


def test_head_is_not_sent_to_look_at_the_head(namespace):
    write_log(namespace, HEAD, (10, NO_GCS.format("10.0.0.7:6379")))
    cause = namespace.explain(cluster(), unready_head(), failing_probe(HEAD)).cause
    assert (cause.reason, "gcs_server.out" in cause.fix, "at the head" in cause.fix) == ("ray-error", True, False)


def test_unknown_failure_that_is_repeated_outranks_the_probes_which_are_still_shown(namespace):
    write_log(namespace, HEAD, *((50 - n, f"attempt {n}: cannot open the licence server") for n in range(5)))
    cause = namespace.explain(cluster(), unready_head(), failing_probe(HEAD)).cause
    assert cause.message == "attempt 4: cannot open the licence server"
    assert ["Liveness probe failed" in seen for seen in cause.observations] == [True]


@pytest.mark.parametrize(("state", "phase"), [(running(5), "Running"), (waiting("ContainerCreating"), "Pending")])
@pytest.mark.parametrize(
    ("earlier", "reason", "words"),
    [(ended(60), "container-crashes", "/srv/project"), (ended(60, 137, "OOMKilled"), "container-oom-killed", "137")],
)
def test_earlier_submitter_explains_the_present_one(namespace, state, phase, earlier, reason, words):
    write_log(namespace, "train-first", (60, "ValueError: directory /srv/project must be an existing directory"))
    unread = job("Running", status={"jobStatusCheckFailureStartTime": ago(200)})
    attempts = submitter(earlier, "Failed", name="train-first"), submitter(state, phase, age=10)
    cause = namespace.explain(unread, *ready_cluster(), *attempts).cause
    assert (cause.link, cause.reason, words in cause.message) == ("submitter", reason, True)


def test_earlier_submitter_does_not_count_once_ray_has_the_job(namespace):
    attempts = submitter(ended(60), "Failed", name="train-first"), submitter(running(30), age=40)
    assert namespace.explain(job("Running", "RUNNING"), *ready_cluster(), *attempts).state == "ready"


@pytest.mark.parametrize(
    ("lines", "seen", "blames_speed"),
    [
        ([], "its log is empty", False),
        (["loading the shard 1", "loading the shard 2", "loading the shard 3"], "3 times: loading the shard 3", True),
        (["errors: 0"] * 3, "3 times: errors: 0", True),
        (["one", "two", "---"], "ends with: two", True),
        ([STARTED, "To stop it, run ray stop"], "no error after: Ray runtime started.", True),
    ],
)
def test_log_without_an_error_is_described(namespace, lines, seen, blames_speed):
    write_log(namespace, HEAD, *((9, line) for line in lines))
    cause = namespace.explain(cluster(), unready_head(), failing_probe(HEAD)).cause
    assert cause.reason == "probe-fails"
    assert cause.observations[0].endswith(seen)
    assert ("more CPU" in cause.fix) == blames_speed


def test_exit_with_an_empty_log_does_not_ask_to_read_it(namespace):
    write_log(namespace, HEAD, is_previous=True)
    cause = namespace.explain(cluster(), pod(container(BACKOFF, ended(30), 5))).cause
    assert (cause.observations, "Read" in cause.fix) == (("the log of ray-head is empty",), False)


def test_settings_of_the_user_are_shown_masked_and_kuberays_are_not(namespace):
    script = "sleep  infinity  && ulimit -n 65536; ray start --head --block --port=6380 --redis-password=hunter2"
    variables = [{"name": "https_proxy", "value": "http://me:hunter2@proxy"}, {"name": "OTHER", "value": "private"}]
    own = {"name": "ray-head", "command": ["/bin/bash", "-lc", "--"], "args": [script], "env": variables}
    own["livenessProbe"] = {"exec": {"command": ["bash", "-c", "wget localhost/api/gcs_healthz"]}}
    cause = namespace.explain(cluster(), unready_head(dnsPolicy="Default", containers=[own]), failing_probe(HEAD)).cause
    settings = cause.observations[-1]
    assert all(part in settings for part in ("dnsPolicy Default", "`sleep infinity`", "--port=6380", "https_proxy"))
    assert not any(part in settings for part in ("hunter2", "private", "ulimit", "wget"))


def test_stated_cause_comes_without_observations(namespace):
    killed = with_spec(pod(container(BACKOFF, ended(30, 137, "OOMKilled"), 5)), dnsPolicy="Default")
    assert namespace.explain(cluster(), killed, failing_probe(HEAD)).cause.observations == ()


@pytest.mark.parametrize("reason", ["DNSConfigForming", "SomethingNew"])
def test_any_warning_is_shown_beside_a_symptom(namespace, reason):
    other = once(f"Pod/{HEAD}", reason, "worth a look", 7)
    cause = namespace.explain(cluster(), unready_head(), failing_probe(HEAD), other).cause
    assert f"Warning Event {reason}: worth a look" in cause.observations


@pytest.mark.parametrize(
    ("spec", "reason", "words"),
    [
        ({"schedulerName": "yunikorn"}, "unschedulable", "yunikorn"),
        ({"schedulerName": "default-scheduler"}, None, "No scheduler"),
        ({"nodeName": "gone-1"}, None, "nodeName gone-1"),
    ],
)
def test_pod_that_no_scheduler_has_looked_at_is_blocked(namespace, spec, reason, words):
    chain = namespace.explain(cluster(), pending(**spec))
    assert (chain.state, chain.cause.reason) == ("blocked", reason)
    assert words in " ".join((chain.cause.fix, *chain.cause.observations))


def test_init_container_that_waits_is_named_with_its_log(namespace):
    write_log(namespace, HEAD, *((9, "waiting for postgres"),) * 4)
    sidecar = container(running(295), name="mesh") | {"ready": True}
    chain = namespace.explain(cluster(), initialising(sidecar, container(running(290), name="wait-for-db")))
    assert (chain.state, "wait-for-db" in chain.cause.summary) == ("waiting", True)
    assert chain.cause.observations == ("the log of wait-for-db repeats, 4 times: waiting for postgres",)


def test_submitter_that_hangs_shows_its_log_but_is_not_blamed_for_the_errors_of_its_job(namespace):
    write_log(namespace, "train-abcde", (50, "KeyError: 'a'"), *((9, "Waiting for Ray Dashboard"),) * 3)
    hanging = submitter(running(190))
    hanging["status"]["conditions"] = [condition("Ready", "True", 190)]
    cause = namespace.explain(job("Running"), *ready_cluster(), hanging).cause
    assert (cause.link, cause.reason) == ("submitter", None)
    assert cause.observations == ("its log repeats, 3 times: Waiting for Ray Dashboard",)


@pytest.mark.parametrize(
    ("claim", "message", "quoted"),
    [("models", UNBOUND, "fast"), ("other", UNBOUND, UNBOUND), ("models", "0/3 nodes are available: no GPU", "no GPU")],
)
def test_event_of_its_claim_says_why_a_pod_has_no_volume(namespace, claim, message, quoted):
    waits = unscheduled_pod("Unschedulable", message)
    waits["status"]["phase"] = "Pending"
    waits = with_spec(waits, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "models"}}])
    refusal = warning(f"PersistentVolumeClaim/{claim}", "ProvisioningFailed", 'storageclass "fast" not found')
    assert quoted in namespace.explain(cluster(), waits, refusal).cause.message


def test_missing_pull_secret_is_harmless_only_while_the_image_is_pulled(namespace):
    missing = warning(f"Pod/{HEAD}", "FailedToRetrieveImagePullSecret", "Unable to retrieve (team-registry)")
    assert namespace.explain(cluster(), pod(container(waiting("ContainerCreating"))), missing).cause.reason is None
    cause = namespace.explain(cluster(), pod(container(waiting("ImagePullBackOff")))).cause
    assert ("team-registry" in cause.message, "Create the pull Secret" in cause.fix) == (True, True)


@pytest.mark.parametrize(("count", "length"), [(30, 30_000), (200, 50_000), (1, 900_000)])
@pytest.mark.long_except("200-50000")
def test_survived_error_is_not_quoted_instead_of_the_end_of_a_long_log(namespace, count, length):
    long_lines = [(32, "x " * (length // 2))] * count
    write_log(namespace, HEAD, (40, "OSError: early"), *long_lines, (31, "KeyError: 'last'"), is_previous=True)
    message = namespace.explain(cluster(), pod(container(BACKOFF, ended(30), 5))).cause.message
    assert message.endswith("KeyError: 'last'")


def test_end_that_cannot_be_read_is_a_note_and_no_error_is_quoted(namespace):
    write_log(namespace, HEAD, (40, "OSError: early"), (31, "x" * 5_000_000), is_previous=True)
    report = namespace.put(cluster(), pod(container(BACKOFF, ended(30), 5))).read("demo")
    assert "early" not in report.chains[0].cause.message
    assert ["not read" in note.message for note in report.notes] == [True]


def test_submitter_that_restarts_in_its_pod_is_explained_by_its_previous_log(namespace):
    write_log(namespace, "train-abcde", (20, "ValueError: no such directory"), is_previous=True)
    again = submitter(running(5))
    again["status"]["containerStatuses"] = [container(running(5), ended(20), 2, "ray-job-submitter")]
    again["status"]["conditions"] = [condition("Ready", "True", 5)]
    assert "no such directory" in namespace.explain(job("Running"), *ready_cluster(), again).cause.message


def test_unknown_warning_of_the_cluster_is_shown_beside_the_symptom_of_its_pod(namespace):
    other = warning("RayCluster/demo", "PolicyViolation", "no sidecar may start")
    cause = namespace.explain(cluster(), unready_head(), failing_probe(HEAD), other).cause
    assert "Warning Event PolicyViolation: no sidecar may start" in cause.observations
