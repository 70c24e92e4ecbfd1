"""Tickets mix prose, code and the output of several programs; only what they state becomes a reason."""

import json

import pytest

from advisor.errors import InputFormatError
from tests.sources.pastes.pasting import list_kinds, read

FRAME = '  File "/home/ray/job.py", line 3, in <module>'
MISSING = "ModuleNotFoundError: No module named 'torch'"
TRACEBACK = f"Traceback (most recent call last):\n{FRAME}\n    import torch\n{MISSING}"
STARTED = "2025-03-04 10:00:08,045\tSUCC scripts.py:1099 -- Ray runtime started."
HEADS = ("train-head-k2x9q  1/1  Running  0  9m", "train-head-x7k2p  1/1  Running  0  9m")
REFUSAL = 'pods is forbidden: User "system:serviceaccount:ml:{}" cannot list resource "pods" in API group ""'


def fence(*blocks):
    return "".join(f"And this:\n```\n{block}\n```\n" for block in blocks)


@pytest.mark.parametrize(
    "text",
    [
        "\n".join(f"[2025-03-04, 10:00:01 UTC] {{pod.py:4}} INFO - [base] {line}" for line in TRACEBACK.split("\n")),
        f"Our Ray job | 10:00:01 | {MISSING} |",
        f'When my RayJob starts I get "{MISSING}", every time.',
        f"The API returns {json.dumps({'status': 'FAILED', 'message': TRACEBACK + chr(10)})}",
        fence(TRACEBACK, STARTED),
        fence(TRACEBACK, f"{FRAME}\nKeyError: 'a'"),
        fence(TRACEBACK, 'raise ValueError("ImportError: none")'),
        f"Ray says: 2025-03-04 10:00:08,045\tERROR worker.py:1 -- {MISSING}",
    ],
)
def test_error_is_found_without_what_surrounds_it(text):
    (reason,) = read(text).reasons
    assert (reason.message, reason.summary) == (MISSING, "Python cannot import a module")


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("It ends with No available agent to submit job, please try again later.", "no agent"),
        ("worker.py:2: UserWarning: Ray Client connection timed out. Ensure that", "10001"),
        ("ConnectionError: Request can't be sent because the Ray client has already been disconnected", "lost its"),
        ("ConnectionAbortedError: Initialization failure from server: ray", "session"),
        ("(raylet) Raylet is terminated. Termination is unexpected. Possible reasons", "processes fails"),
        ("(raylet) /tmp/ray/session is over 95% full, available space: 1 GB", "larger volume"),
        ("(Actor pid=7) *** SIGSEGV received at time=1 on cpu 3 ***", "native code"),
        ("[2025-03-04 10:00:55,091 C 1 1] task_manager.cc:1:  Check failed: a.IsPending()", "internal check"),
        ("E0304 10:00:00.123456789  7 ssl_transport_security.cc:1] Handshake: CERTIFICATE_VERIFY_FAILED", "CA"),
        ("ray.exceptions.OwnerDiedError: Failed to retrieve object 1.", "is lost"),
        ("ValueError: Package size (600.00MiB) exceeds the maximum size of 512.00MiB.", "excludes"),
        ("ConnectionError: Could not find any running Ray instance.", "no Ray node"),
        ("TimeoutError: GetOrCreateRuntimeEnv request failed after 5 attempts.", "no_proxy"),
        ("The deployment failed to start 3 times in a row.", "constructor"),
        ("(EngineCore_DP0 pid=7) ValueError: Current node has no GPU available. current_node_resource={}", "bundles"),
        ("ERROR 02-09 02:31:11 engine.py:389] Ray does not allocate any GPUs on the driver node.", "bundles"),
        ("(pid=7) RuntimeError: No CUDA GPUs are available", "num_gpus"),
        ("(pid=7) OSError: [Errno 28] No space left on device", "df"),
        ("(pid=7) OSError: [Errno 24] Too many open files", "ulimit"),
        ("/bin/bash: line 1:     8 Killed     ray start --head", "memory"),
    ],
)
def test_known_error_has_its_own_words(line, words):
    (reason,) = read(line).reasons
    assert words in f"{reason.summary} {reason.fix}"


@pytest.mark.parametrize(
    "line",
    [
        f"With this Ray we no longer see `{MISSING}`.",
        "If Ray says No available agent to submit job, wait.",
        '    raise RuntimeError("Failed to connect to GCS within 5 seconds")  # ray',
        "from ray.exceptions import RuntimeEnvSetupError",
        "Ray's token is invalid after an hour: is that right?",
        "Ray needs an authentication token, and we connect to Redis.",
        "(raylet) Raylet is terminated. Termination is graceful.",
    ],
)
def test_words_that_state_no_error_are_refused(line):
    with pytest.raises(InputFormatError):
        read(line)


def test_known_exception_is_quoted_with_the_unknown_one_that_follows_from_it():
    first, last = "torch.OutOfMemoryError: CUDA out of memory.", "RuntimeError: the engine failed"
    joint = "The above exception was the direct cause of the following exception:"
    assert read(f"{FRAME}\n{first}\n\n{joint}\n{FRAME}\n{last}").reasons[0].message == f"{first}\n{last}"
    assert read(f"{FRAME}\n{first}\n\n{FRAME}\n{last}").reasons[0].message == last


def test_cut_traceback_is_a_note():
    pasted = read(TRACEBACK.removesuffix(MISSING))
    assert pasted.reasons == ()
    assert "lacks its last line" in pasted.notes[-1].message


def test_healthy_log_of_ray_is_understood():
    hint = STARTED.replace("Ray runtime started.", "If connection to the dashboard fails, check your firewall")
    assert not any("not understood" in note.message for note in read(f"{STARTED}\n{hint}").notes)


@pytest.mark.parametrize(
    ("awaited", "words"), [("resources (CPUs) to become available", "entrypoint"), ("the runtime environment", "setup")]
)
def test_pending_job_is_a_reason(awaited, words):
    message = f"Job has not started yet. It may be waiting for {awaited}."
    (reason,) = read(f"Job Deployment Status:  Running\nJob Status:  PENDING\nMessage:  {message}").reasons
    assert message in reason.message
    assert words in f"{reason.summary} {reason.fix}"


def test_job_that_has_just_been_submitted_is_a_note():
    job = "kind: RayJob\nmetadata: {name: train, creationTimestamp: '2025-03-04T10:00:00Z'}\n"
    job += "status: {jobStatus: PENDING, jobDeploymentStatus: Running, rayJobInfo: {startTime: '2025-03-04T10:00:30Z'}}"
    event = "45s  Normal  CreatedRayCluster  rayjob/train  Created RayCluster"
    (note,) = read(job, event).notes
    assert "PENDING" in note.message
    assert list_kinds(job, event.replace("45s", "9m")) == ["cluster-not-ready"]


def test_error_explains_all_attempts_of_a_submitter():
    (reason,) = read(fence("train-k2x9q  0/1  Error  0  5m\ntrain-x7k2p  0/1  Error  0  6m", TRACEBACK)).reasons
    assert (reason.object_count, reason.message) == (2, MISSING)


def test_error_of_a_client_does_not_explain_the_exit_of_a_head():
    text = fence("train-head-k2x9q  0/1  CrashLoopBackOff  5  9m", "ConnectionError: ray client connection timeout")
    assert read(text).reasons[0].message.startswith("CrashLoopBackOff")


def test_text_after_a_fenced_log_is_not_that_pods():
    text = fence(f"$ kubectl logs train-head-k2x9q\n{STARTED}", TRACEBACK)
    assert read(text).reasons[0].objects == ("an object",)


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("\n".join(HEADS), 1),
        ("\nAfter I deleted it:\n".join(HEADS), 0),
        ("\n".join((HEADS[0], HEADS[0].replace("Running", "Terminating"), HEADS[1])), 0),
        ("\n".join(row.replace("train", "a" * 50) for row in HEADS), 0),
    ],
)
def test_two_heads_count_only_if_they_run_at_the_same_time(text, count):
    assert ["more than one head" in reason.summary for reason in read(text).reasons] == [True] * count


@pytest.mark.parametrize(("age", "kinds"), [("3h", ["operator-crashes"]), ("16d", [])])
def test_undated_restarts_of_the_operator_count_by_their_rate(age, kinds):
    assert list_kinds(f"kuberay-operator-5d9c7b6f4d-x7k2p  1/1  Running  6  {age}") == kinds


@pytest.mark.parametrize(("account", "is_operator"), [("kuberay-operator", True), ("airflow", False)])
def test_quoted_refusal_is_the_operators_only_by_its_account(account, is_operator):
    (reason,) = read(REFUSAL.format(account)).reasons
    assert (reason.is_operator, reason.kind == "rbac-denied") == (is_operator, is_operator)


@pytest.mark.parametrize(("package", "kinds"), [("ray-operator/controllers", ["operator-panic"]), ("apiserver", [])])
def test_panic_is_the_operators_unless_its_stack_shows_another_program(package, kinds):
    stack = f"goroutine 1 [running]:\ngithub.com/ray-project/kuberay/{package}/util.(*Server).Run(0x1)"
    assert list_kinds(f"panic: assignment to entry in nil map\n\n{stack}") == kinds


def test_one_unknown_line_does_not_say_that_anything_is_held_up():
    line = {"level": "error", "logger": "controllers.RayService", "msg": "Something new has happened"}
    assert "held up" not in read(json.dumps(line)).reasons[0].summary


def test_event_in_the_log_of_an_old_operator_is_read():
    event = {"object": {"kind": "RayService", "namespace": "ml", "name": "chat"}, "reason": "Failed"}
    event["message"] = "GetDeploymentsStatus fail: 500 Internal Server Error"
    (reason,) = read(f"2023-03-04T10:00:20.015Z\tDEBUG\tevents\tNormal\t{json.dumps(event)}").reasons
    assert (reason.kind, reason.objects) == ("dashboard-rejects", ("RayService ml/chat",))


def test_submitted_serve_application_ends_refused_connections():
    refused = '9m  Normal  WaitForServeDeploymentReady  rayservice/chat  Put "http://a:52365/": connection refused'
    rows = [refused, "6m  Normal  SubmittedServeDeployment  rayservice/chat  Sent"]
    assert (list_kinds(rows[0]), list_kinds("\n".join(rows))) == (["dashboard-unreachable"], [])
