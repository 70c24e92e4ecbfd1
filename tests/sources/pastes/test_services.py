"""What a head's Service, its Endpoints and its EndpointSlices add to a paste, and what objects are called."""

import pytest

from tests.sources.pastes.pasting import read

WORKER = "$ kubectl get pods -n ml\ntrain-cpu-worker-b4c9z   0/1   Init:0/1   0   20m\n"
PODS = f"{WORKER}train-head-k2x9q         1/1   Running    0   20m\n\n"
DESCRIBED = "Name:         train-head-svc\nNamespace:    ml\n"
METADATA = "metadata:\n  name: train-head-svc\n  namespace: ml\n"
FORMS = {
    "Service": (DESCRIBED + "Selector:     ray.io/cluster=train\nEndpoints:    {}\n", "<none>", "10.1.0.4:6379"),
    "Service, newer kubectl": (DESCRIBED + "Endpoints:{}\nEvents:  <none>\n", "", "  [fd00::4]:6379"),
    "one field": ("$ kubectl describe svc train-head-svc | grep Endp\nEndpoints:  {}\n", "<none>", "10.1.0.4:6379"),
    "row of Endpoints": ("NAME   ENDPOINTS   AGE\ntrain-head-svc   {}   20m\n", "<none>", "10.1.0.4:6379 + 2 more..."),
    "row of a slice": (
        "NAMESPACE  NAME  ADDRESSTYPE  PORTS  ENDPOINTS  AGE\nml  train-head-svc-x7k2p  IPv4  {}  20m\n",
        "<unset>  <unset>",
        "6379,8265,8080 + 1 more...  10.1.0.4",
    ),
    "Endpoints": (DESCRIBED + "Subsets:\n{}Events:  <none>\n", "", "  Addresses:  10.1.0.4\n"),
    "slice": (DESCRIBED + "AddressType:  IPv4\nEndpoints:{}\n", " <none>", "\n  - Addresses:  10.1.0.4"),
    "Endpoints in YAML": ("kind: Endpoints\n" + METADATA + "{}", "", "subsets:\n- addresses:\n  - ip: 10.1.0.4\n"),
    "slice in YAML": ("endpoints:{}\nkind: EndpointSlice\n" + METADATA, " null", "\n- addresses:\n  - 10.1.0.4"),
}
"""Each form, with its text for no endpoints and for one."""
EMPTY = FORMS["Service"][0].format("<none>")


@pytest.mark.parametrize("name", FORMS)
def test_selector_is_blamed_only_if_the_service_of_a_ready_head_has_no_endpoints(name):
    form, nothing, address = FORMS[name]
    (reason,) = read(PODS + form.format(nothing)).reasons
    assert reason.objects == ("RayCluster ml/train",)
    assert "selector" in reason.fix
    assert read(PODS + form.format(address)).reasons[0].fix == read(PODS).reasons[0].fix
    assert read(form.format(address)).reasons == ()


@pytest.mark.parametrize("beside", ["", WORKER, "Failed to connect to GCS at address train-head-svc:6379 within 5 s\n"])
def test_service_without_its_head_leaves_open_whether_the_head_exists(beside):
    reason = read(f"{beside}\n{EMPTY}").reasons[0]
    assert "head Pod exists" in reason.fix
    assert reason.may_need_setting


def test_head_that_cannot_start_explains_its_empty_service():
    pods = PODS.replace("1/1   Running", "0/1   ImagePullBackOff")
    assert [reason.kind for reason in read(pods + EMPTY).reasons] == ["image-pull-failed"]


def test_refused_head_comes_before_its_empty_service():
    event = "1m  Warning  FailedToCreateHeadPod  raycluster/train  pods is forbidden: exceeded quota: team\n"
    assert read(f"$ kubectl get events -n ml\n{event}\n{EMPTY}").reasons[0].kind == "quota-exceeded"


@pytest.mark.parametrize(
    "service", [EMPTY.replace("train", "other"), EMPTY.replace(" ml", " web"), EMPTY.replace("<none>", "REDACTED")]
)
def test_service_of_another_cluster_or_with_hidden_addresses_is_not_blamed(service):
    own = [reason.fix for reason in read(PODS + service).reasons if reason.objects == ("RayCluster ml/train",)]
    assert own == [read(PODS).reasons[0].fix]


def test_label_that_differs_from_the_selector_is_named():
    head = "kind: Pod\nmetadata:\n  name: train-head-k2x9q\n  labels:\n    app: mine\n"
    service = f"kind: Service\n{METADATA}spec:\n  selector:\n    app: kuberay\n"
    assert "app=mine" in read(PODS, head, service).reasons[0].message


@pytest.mark.parametrize(
    ("command", "reason", "subject"),
    [
        ("$ kubectl get rs shop -o yaml", "FailedCreate", "ReplicaSet shop"),
        ("", "FailedCreate", "an object"),
        ("", "FailedCreateHeadPod", "a RayCluster"),
    ],
)
def test_replica_failure_is_a_ray_clusters_only_with_kuberays_reason(command, reason, subject):
    condition = f"- message: 'exceeded quota: team'\n  reason: {reason}\n  status: 'True'\n  type: ReplicaFailure\n"
    assert read(f"{command}\nconditions:\n{condition}").reasons[0].objects == (subject,)


@pytest.mark.parametrize(
    ("status", "head", "is_held_up"),
    [("Running", "1/1  Running", False), ("Restarting", "1/1  Running", True), ("Running", "0/1  Error", True)],
)
def test_ray_service_is_not_called_held_up_while_it_serves(status, head, is_held_up):
    reasons = read(
        f"NAME   SERVICE STATUS   NUM SERVE ENDPOINTS\nchat   {status}          2\n\n"
        f"chat-x7k2p-head-9h2qt  {head}  0  46m\nchat-x7k2p-gpu-worker-46t7l  0/1  ImagePullBackOff  0  46m\n"
    ).reasons
    assert reasons[0].objects == ("RayService chat",)
    assert ("held up" in reasons[0].summary) is is_held_up
