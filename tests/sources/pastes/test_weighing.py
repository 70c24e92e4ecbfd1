"""All of a paste is weighed: a message counts wherever it stands, and its meaning depends on what stands beside it."""

import json

import pytest

from advisor.errors import InputFormatError
from advisor.knowledge.logs import CONFLICT_TEXT
from tests.sources.pastes.pasting import list_kinds, read

QUOTA = 'pods "demo-head-x7k2p" is forbidden: exceeded quota: cpu, requested: cpu=2'
REFUSAL = "client rate limiter Wait returned an error: rate: Wait(n=1) would exceed context deadline"
WAIT = "Waited for 17.8s due to client-side throttling, not priority and fairness, request: "
DISCOVERY = f"I0310 09:00:05.061752       1 request.go:665] {WAIT}GET:https://192.0.2.1/apis/a.io/v1?timeout=32s"
LEASE_LOST = "E0310 09:00:09.061752       1 main.go:1] problem running manager: leader election lost"
KILLED = "  Normal  Killing  55s  kubelet  Container manager failed liveness probe, will be restarted"
NO_GCS = "[2026-03-04 10:00:01,904 W 1 1] rpc_client.h:153: Failed to connect to GCS at address demo-head-svc:6380"
BAR = " 45%|####      | 45/100 [00:01<00:02, 3.10it/s]"


def entry(level="info", msg="updateStatus", **fields):
    about = {"RayCluster": {"name": "demo", "namespace": "team-a"}, "reconcileID": "1"}
    line = {"level": level, "ts": "2026-03-10T09:00:01Z", "logger": "controllers.RayCluster", "msg": msg}
    return json.dumps(line | about | fields, separators=(",", ":"))


def logs(pod, *lines):
    return "\n".join((f"$ kubectl logs {pod} -n ops", *lines, ""))


def describe(pod, *lines):
    return "\n".join((f"$ kubectl describe pod {pod} -n ops", *lines, ""))


@pytest.mark.parametrize(
    "line",
    [
        entry(msg=QUOTA),
        entry(reason=QUOTA),
        entry(reason=QUOTA).replace(" ", "\u00a0"),
        entry(newStatus={"conditions": [{"type": "ReplicaFailure", "message": QUOTA}]}),
        f"2023-03-04T10:00:20.015Z\tINFO\tcontrollers.RayCluster\tupdate\t{json.dumps({'reason': QUOTA})}",
        f'I0310 09:00:05.061752       1 status.go:5] "Updating" reason={json.dumps(QUOTA)}',
        json.dumps({"time": "2026-03-10T09:00:01Z", "severity": "ERROR", "message": "failed", "err": QUOTA}),
        json.dumps({"L": "ERROR", "T": "2026-03-10T09:00:01Z", "M": QUOTA}),
        json.dumps({"severity": "ERROR", "message": QUOTA, "stacktrace": "main.run\n\t/main.go:1"}),
        json.dumps({"level": "error", "message": "Reconciler error", "error": QUOTA}, indent=2),
        f"time=2026-03-10T09:00:01Z level=error message={json.dumps(QUOTA)}",
    ],
)
def test_known_message_counts_wherever_it_stands(line):
    (reason,) = read(line).reasons
    assert (reason.kind, reason.message.endswith(QUOTA)) == ("quota-exceeded", True)


@pytest.mark.parametrize(
    "fields",
    [
        {"oldStatus": {"reason": QUOTA}},
        {"entrypoint": f"echo '{QUOTA}'"},
        {"state": "OOMKilled"},
        {"output": 'pods is forbidden: User "system:serviceaccount:ml:default" cannot list resource "pods"'},
    ],
)
def test_earlier_states_and_texts_of_users_in_an_info_line_are_no_reason(fields):
    assert list_kinds(entry(**fields)) == []


def test_json_of_ray_is_not_taken_for_the_operators():
    line = json.dumps({"levelname": "ERROR", "level": "40", "message": "ModuleNotFoundError: No module named 'a'"})
    assert list_kinds(line) == ["ray-error"]


@pytest.mark.parametrize("errors", [(CONFLICT_TEXT, QUOTA), (QUOTA, "context canceled")])
def test_harmless_error_does_not_cover_the_one_joined_to_it(errors):
    assert list_kinds(entry("error", "Reconciler error", error="\n".join(errors))) == ["quota-exceeded"]


@pytest.mark.parametrize("pod", ["kuberay-operator-6c9d7f5b8-x2k4q", "trainer-6c9d7f5b8-x2k4q"])
def test_slow_discovery_explains_a_kill_by_the_probe_and_is_no_reason_alone(pod):
    killed = read(logs(pod, DISCOVERY), describe(pod, KILLED))
    assert ("discovery" in killed.reasons[0].fix, killed.notes) == (True, ())
    assert read(logs(pod, DISCOVERY)).reasons == ()


def test_slow_discovery_does_not_explain_the_probe_of_a_head():
    pasted = read(logs("kuberay-operator-6c9d7f5b8-x2k4q", DISCOVERY), describe("demo-head-k2x9q", KILLED))
    assert "discovery" not in pasted.reasons[0].fix
    assert pasted.notes[0].message.startswith("usually harmless")


def test_refusal_of_the_limiter_explains_a_lost_lease():
    refused = f"E0310 09:00:05.061752       1 leaderelection.go:1] error retrieving resource lock a/b: {REFUSAL}"
    assert "QPS" in read(f"{refused}\n{LEASE_LOST}").reasons[0].fix
    late = refused.replace("rate: Wait(n=1) would exceed context deadline", "context deadline exceeded")
    assert "QPS" not in read(f"{late}\n{LEASE_LOST}").reasons[0].fix


def test_refusal_of_the_limiter_is_reported_as_throttling(analyse):
    assert analyse(entry("error", "Reconciler error", error=REFUSAL))["findings"][0]["code"] == "client-throttled"


def test_sentence_about_one_throttled_request_has_its_wait_and_no_rate(analyse):
    summary = analyse(entry(msg=f"{WAIT}POST:https://192.0.2.1/api/v1/pods"))["findings"][0]["summary"]
    assert ("17.8 s" in summary, "a second" in summary) == (True, False)


@pytest.mark.parametrize(
    ("text", "options", "is_kuberay"),
    [
        ("The KubeRay operator is in CrashLoopBackOff.", (), True),
        ("Our training operator is in CrashLoopBackOff.", (), False),
        (logs("trainer-6c9d7f5b8-x2k4q", LEASE_LOST), (), False),
        (f"It also runs Ray.\n{LEASE_LOST}", ("--profile", "generic"), False),
    ],
)
def test_command_selects_kuberay_only_if_it_is_the_operator(analyse, text, options, is_kuberay):
    assert ("kuberay" in analyse(text, *options)["reasons"][0]["next_step"]) == is_kuberay


@pytest.mark.parametrize(("pod", "is_kuberays"), [("demo-head-k2x9q", True), ("trainer-6c9d7f5b8-x2k4q", False)])
def test_only_pods_of_kuberay_have_to_be_deleted_by_hand(pod, is_kuberays):
    assert ("KubeRay" in read(f"{pod}  0/1  OOMKilled  3  9m").reasons[0].fix) == is_kuberays


@pytest.mark.parametrize(
    ("pod", "words"), [("demo-head-k2x9q", "service account"), ("a-b-worker-k2x9q", "as the head")]
)
def test_fix_for_a_refused_token_fits_the_role(pod, words):
    assert words in read(logs(pod, "AuthenticationError: InvalidAuthToken")).reasons[0].fix


@pytest.mark.parametrize("command", ["", "$ kubectl logs demo-a-worker-k2x9q -n ops\n"])
def test_error_in_a_log_outranks_the_failed_probe_of_its_pod(command):
    probe = "  Warning  Unhealthy  5s (x20 over 9m)  kubelet  Liveness probe failed: connection refused"
    (reason,) = read(describe("demo-a-worker-k2x9q", probe), f"{command}{NO_GCS}").reasons
    assert "demo-head-svc:6380" in reason.fix


def test_event_of_a_claim_outranks_the_wait_of_its_pod():
    unbound = "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims."
    rows = (
        f"9m  Warning  FailedScheduling  pod/demo-head-k2x9q  {unbound}",
        '5s  Warning  ProvisioningFailed  persistentvolumeclaim/models  storageclass "fast" not found',
    )
    (reason,) = read("\n".join(rows)).reasons
    assert (reason.objects, "fast" in reason.message) == (("RayCluster demo",), True)


def test_repeated_line_is_a_reason_only_if_it_states_a_failure():
    assert list_kinds(logs("demo-head-k2x9q", *["cannot resolve postgres"] * 3)) == ["ray-error"]
    pasted = read(logs("demo-head-k2x9q", *["2026-03-04 10:00:08,045\tINFO a.py:1 -- waiting for postgres"] * 3))
    assert (pasted.reasons, "3 times" in pasted.notes[-1].message) == ((), True)


@pytest.mark.parametrize(
    "text",
    [
        "It fails with this error:\n\nPolicy 7 wants two GPUs.\n\nThe retry failed, too.",
        "Hello.\nError 12: Policy 7 wants two GPUs.\nThanks.",
    ],
)
def test_unknown_error_is_quoted_with_a_request_for_more(text):
    with pytest.raises(InputFormatError, match="Policy 7 wants two GPUs") as refusal:
        read(text)
    assert "kubectl describe" in refusal.value.hint


@pytest.mark.parametrize(
    "line",
    [
        f"\r{BAR}" * 200 + "KeyError: 'last'",
        BAR * 200 + "KeyError: 'last'",
        f"{BAR}\rKeyError: 'last'\r{BAR}",
        "\rdownloading 5 MB" * 500 + "\rKeyError: 'last'",
        "." * 30_000 + "KeyError: 'last'",
    ],
    ids=["bars", "bars without returns", "between bars", "own progress", "dots"],
)
def test_error_is_found_behind_long_output(line):
    assert read(logs("demo-head-k2x9q", line)).reasons[0].message == "KeyError: 'last'"


@pytest.mark.parametrize(
    "line", [entry("error", "Reconciler error", error=f"{'a ' * 4000}{QUOTA}"), f"{'a ' * 4000}{QUOTA}"]
)
def test_cause_at_the_end_of_a_long_message_is_found(line):
    assert list_kinds(line) == ["quota-exceeded"]


def test_quote_of_a_long_error_keeps_its_end():
    (reason,) = read(logs("demo-head-k2x9q", f"OSError: {'while reading ' * 90}No space left on device")).reasons
    assert ("[...]" in reason.message, "full" in reason.summary) == (True, True)


@pytest.mark.long
def test_lines_before_the_searched_end_of_a_log_are_counted():
    steps = [f"2026-03-04 10:00:08,045\tINFO a.py:1 -- step {number}" for number in range(5100)]
    notes = read(logs("demo-head-k2x9q", "KeyError: 'early'", *steps)).notes
    assert any("5,000" in note.message and "102" in note.message for note in notes)


@pytest.mark.parametrize("length", [3000, 9000])
@pytest.mark.parametrize("start", ["OSError: ", "The Ray job says "])
def test_end_of_a_long_line_of_ray_is_read(start, length):
    line = f"{start}{'a ' * (length // 2)}OSError: No space left on device"
    assert "full" in read(logs("demo-head-k2x9q", line)).reasons[0].summary


@pytest.mark.parametrize("fields", [{"error": "policy 7 objects"}, {"Status.Reason": "policy 7 objects: denied"}])
def test_unknown_error_in_an_info_line_is_quoted(fields):
    pasted = read("\n".join((entry(**fields), entry("error", "Reconciler error", error=CONFLICT_TEXT))))
    assert ("policy 7" in pasted.notes[-1].message, "harmless" in pasted.all_clear) == (True, False)


def test_what_stands_beside_a_symptom_is_a_note():
    probe = "  Warning  Unhealthy  5s (x20 over 9m)  kubelet  Liveness probe failed: connection refused"
    other = "  Warning  Throttled  5s (x2 over 9m)  disk-agent  The volume is slow"
    log = logs("demo-head-k2x9q", "2026-03-04 10:00:08,045\tINFO a.py:1 -- loading the model")
    notes = " ".join(note.message for note in read(describe("demo-head-k2x9q", probe, other), log).notes)
    assert ("The volume is slow" in notes, "loading the model" in notes) == (True, True)


def test_address_of_the_api_servers_proxy_is_not_called_the_dashboards():
    error = 'Get "https://10.96.0.1:443/api/v1/namespaces/a/services/b:dashboard/proxy/api/jobs/c": i/o timeout'
    assert "10.96.0.1" not in read(entry("error", "Reconciler error", error=error)).reasons[0].fix


def test_wait_in_the_words_of_an_old_client_is_throttling(analyse):
    line = "I0310 09:00:05.061752       1 request.go:655] Throttling request took 12.5s, request: POST:https://a/api/v1/pods"
    assert "12.5 s" in analyse(line)["findings"][0]["summary"]


def test_short_wait_in_the_limiter_is_named_but_no_cause(analyse):
    report = analyse(entry(msg=f"{WAIT.replace('17.8s', '1.2s')}GET:https://192.0.2.1/api/v1/pods"))
    assert (report["findings"][0]["code"], "1.2 s" in report["verdict"]) == ("insufficient-data", True)


@pytest.mark.parametrize(
    "line",
    [
        "panic: leader election lost",
        "2025-04-25T01:15:12.149Z  INFO  provider  leaderelection/leaderelection.go:297  failed to renew lease a/b",
    ],
)
def test_lost_lease_is_recognised_in_the_forms_of_other_operators(line):
    assert list_kinds(line) == ["lease-lost"]


def test_group_of_a_controller_shows_another_operator(analyse):
    line = {"level": "error", "msg": "Reconciler error", "controllerGroup": "cert.io", "error": "no issuer is ready"}
    report = analyse(json.dumps(line))
    assert (report["settings"]["is_kuberay"], "ray" in report["reasons"][0]["next_step"]) == (False, False)


def test_slow_discovery_explains_a_failed_probe_that_names_no_pod():
    assert "discovery" in read(f"{DISCOVERY}\n\nLiveness probe failed: connection refused").reasons[0].fix


@pytest.mark.parametrize(
    ("later", "kinds"),
    [
        (entry(msg="reconcilePods", reconcileID="2"), ["quota-exceeded"]),
        (entry(reconcileID="2", newStatus={"state": "ready"}), []),
        (entry(msg="Read request instance not found error!", reconcileID="2"), []),
    ],
)
def test_logged_status_holds_until_it_is_logged_without_the_failure(later, kinds):
    lines = entry(newStatus={"reason": QUOTA}), later, entry(msg="reconcilePods", reconcileID="3")
    assert [reason.kind for reason in read("\n".join(lines)).reasons if reason.is_ongoing] == kinds


def test_logged_status_yields_to_what_the_pod_states():
    copied = entry(newStatus={"message": "ray-head: back-off 20s restarting failed container=ray-head"})
    row = "$ kubectl get pods -n team-a\ndemo-head-k2x9q  0/1  CrashLoopBackOff  5  9m"
    (reason,) = read(copied, row, "$ kubectl logs demo-head-k2x9q -n team-a\nKeyError: 'a'").reasons
    assert "KeyError" in reason.message


OPERATOR_POD = "kuberay-operator-6c9d7f5b8-x2k4q"
CRASHING = f"NAME  READY  STATUS  RESTARTS  AGE\n{OPERATOR_POD}  0/1  CrashLoopBackOff  5 (40s ago)  4m\n"
BAD_PORT = "E0310 09:00:09.061752       1 main.go:1] the port 99999 is out of range"


@pytest.mark.parametrize(
    ("log", "is_joined"),
    [
        (logs(OPERATOR_POD, BAD_PORT), True),
        (BAD_PORT, True),
        (logs(OPERATOR_POD, BAD_PORT, entry()), False),
        (logs(OPERATOR_POD, entry("error", "the port 99999 is out of range")), False),
        (logs("kueue-controller-manager-5d8f7-abcde", BAD_PORT), False),
    ],
    ids=["its log", "no command", "went on", "in a reconcile", "another Pod"],
)
def test_crash_quotes_the_error_that_ends_its_log(log, is_joined):
    for texts in ((CRASHING + log,), (log, CRASHING)):
        crash = read(*texts).reasons[0]
        assert crash.kind == "operator-crashes"
        assert ("99999" in crash.message, "Read the end" not in crash.fix) == (is_joined, is_joined)


@pytest.mark.parametrize(("rest", "is_operator"), [("", True), (" main in pod other-x7k2p_ops(1)", False)])
def test_kubelets_message_is_about_the_only_pod_unless_it_names_another(rest, is_operator):
    pod = describe(OPERATOR_POD, f"Name:         {OPERATOR_POD}", "Namespace:    ops", "Status:       Running")
    assert read(f"Back-off restarting failed container{rest}\n\n{pod}").reasons[0].is_operator is is_operator


def test_short_log_that_is_throttled_throughout_names_qps_at_low_confidence(analyse):
    wait = WAIT.replace("17.8s", "1.1s")
    lines = [f"I0310 09:00:{tens}0.100000       1 request.go:665] {wait}PUT:https://192.0.2.1/api" for tens in range(3)]
    first = analyse("\n".join(lines))["findings"][0]
    assert (first["code"], first["confidence"]) == ("client-throttled", "low")
    later = "I0310 09:50:00.100000       1 main.go:1] all is well"
    assert analyse("\n".join((*lines, later)))["findings"][0]["code"] == "insufficient-data"
