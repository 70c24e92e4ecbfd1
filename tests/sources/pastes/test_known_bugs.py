"""A known bug is named on the releases that have it, and not on the one that fixed it."""

import json

import msgspec
import pytest

from advisor.knowledge.known_bugs import BUGS, QUEUE_DUMP_RACE, RELEASES
from advisor.knowledge.versions import VERSIONS
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.report import Report
from advisor.report.summary import make_summary
from advisor.signals.objects.bug_signs import find_known_bugs, list_object_signs
from tests.sources.pastes.pasting import EXAMPLES


def make_job(state, status, mode="K8sJobMode"):
    fields = {"jobDeploymentStatus": state, "jobStatus": status}
    manifest = {"kind": "RayJob", "metadata": {"name": "train"}, "spec": {"submissionMode": mode}, "status": fields}
    return json.dumps(manifest) + "\n"


def make_log(message, kind="RayJob", **fields):
    entry = {"level": "error" if "error" in fields else "info", "ts": "2025-03-04T10:00:20.015Z"}
    entry |= {"logger": f"controllers.{kind}", "msg": message, kind: {"name": "train", "namespace": "ml"}}
    return json.dumps(entry | {"reconcileID": "1"} | fields, separators=(",", ":")) + "\n"


KILLED = "kuberay-operator-5d9c7b6f4d-x7k2p  0/1  OOMKilled  4  1h"
PASTES = {
    2077: "panic: assignment to entry in nil map\ngithub.com/a/utils.calculatePodResource({0x0})",
    2087: make_log("reconcilePods", "RayCluster", workerReplicas=2, runningPods=2, diff=-2),
    2080: "E0304 10:00:20.000000 1 reflector.go:147] Failed to watch *v1.Endpoints: unknown (get endpoints)",
    2217: make_log("reconcilePods", reason="The status of the head Pod a is Failed. However, KubeRay will not"),
    2166: make_log("Reconciler error", error="unable to find head service. labels map[app.kubernetes.io/name:kuberay]")
    + "labels: app.kubernetes.io/name=mine",
    2343: make_log(
        "Reconciler error", error='spec.clusterIPs[0]: Invalid value: []string{"None"}: may not change once set'
    ),
    2579: "ValueError: Job with submission_id train-1 already exists. Please use a different submission_id.",
    2150: make_log("reconcilePods", error="Found 2 head Pods; deleting extra head Pods."),
    3520: make_log("Randomly deleting Pod", "RayCluster"),
    3353: "kind: RayCluster\nspec:\n  workerGroupSpecs: [{replicas: 1, numOfHosts: 2}]\n"
    "status: {desiredWorkerReplicas: 1, readyWorkerReplicas: 2}\n",
    3642: make_job("Running", "SUCCEEDED"),
    4080: make_job("Running", "RUNNING")
    + make_log("Failed to get job info", error="Job a does not exist on the cluster"),
    4102: "panic: runtime error: nil pointer dereference\ngithub.com/a/common.GetK8sJobCommand(0x1)",
    3923: KILLED,
    4041: "$ ray start --dashboard-port=8266\n2m  Warning  Unhealthy  pod/a-head-k2x9q  Liveness probe failed: x",
    4476: make_job("Complete", "SUCCEEDED")
    + "\nNAME          STATUS    MINMEMBER   AGE\nray-train-pg  Inqueue   2           1h",
    4836: "kind: RayCluster\nmetadata:\n  name: a\n  deletionTimestamp: '2025-03-04T10:00:00Z'\n"
    "  finalizers: [ray.io/gcs-ft-redis-cleanup-finalizer]\n",
    4761: KILLED,
    4916: make_job("Running", "RUNNING", "HTTPMode")
    + make_log("Failed to get job info", error='Get "http://a:8265/api/jobs/a": connection refused'),
    4810: "autoscalerOptions:\n  version: v1\n\nFile /site-packages/ray/autoscaler/v2/monitor.py, line 1",
    None: make_log("The Ray job was not found. Submit a Ray job via an HTTP request.")
    + make_log("updateRayJobStatus", **{"old JobStatus": "RUNNING", "new JobStatus": "PENDING"}),
}
BY_PULL = {bug.pull: bug for bug in BUGS}
SLOW = "controllers:\n  rayjob: {max_concurrent_reconciles: 1, active_workers_mean: 1, queue_wait_seconds_mean: 60"


def list_links(report):
    return [bug["link"] for bug in report["known_bugs"]]


def test_releases_cover_every_known_series():
    assert {release.rpartition(".")[0] for release in RELEASES} == {version.series for version in VERSIONS}


@pytest.mark.parametrize("pull", PASTES)
@pytest.mark.long_except("2150")
def test_bug_is_named_until_its_fix(analyse, pull):
    bug = BY_PULL[pull]
    report = analyse(f"We run KubeRay v{bug.list_releases()[-1]}.\n\n{PASTES[pull]}")
    (named,) = (found for found in report["known_bugs"] if found["link"] == bug.link)
    assert named["is_in_release"]
    assert bug.link not in list_links(analyse(PASTES[pull], "--version", named["fixed_in"]))


QUEUE_PANIC = "panic: value method time.Time.MarshalJSON called using nil *Time pointer [recovered, repanicked]\n"
QUEUE_STACK = """\
github.com/go-logr/logr.Logger.Info({{0x12ea130?, 0x25349db347e0?}, 0x5dc?}, {0x122db97, 0xf}, {0x2534a65ec520, 0x2})
\tgithub.com/go-logr/logr@v1.4.3/logr.go:280 +0xf3
sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue.(*priorityqueue[...]).logState(0x12fb4a0)
\tsigs.k8s.io/controller-runtime@v0.24.1/pkg/controller/priorityqueue/priorityqueue.go:527 +0x346
"""
"""From a crash of controller-runtime's queue, whose items became due while it logged them."""


class TestQueueDumpRace:
    @pytest.mark.parametrize("text", [QUEUE_PANIC, QUEUE_STACK, QUEUE_PANIC + QUEUE_STACK])
    def test_crash_is_answered_with_a_lower_level_instead_of_an_upgrade(self, analyse, text):
        report = msgspec.convert(analyse(text), Report)
        assert [(bug.link, bug.fixed_in, bug.is_only_risk) for bug in report.known_bugs] == [
            (QUEUE_DUMP_RACE.link, "", False)
        ]
        assert make_summary(report).next_step == QUEUE_DUMP_RACE.workaround

    def test_idle_goroutine_in_a_dump_is_no_sign(self):
        assert find_known_bugs({"": "goroutine 9 [select]:\n" + QUEUE_STACK.split("\n", 2)[2]}) == ()

    @pytest.mark.parametrize(
        ("version", "args", "is_in_release"),
        [
            ("1.7.0", "--zap-log-level=5", [True]),
            ("1.8", "-zap-log-level 10", [True]),
            ("1.9.0", "--zap-log-level=5", [False]),
            ("nightly", "--zap-log-level=5", [False]),
            ("1.6.2", "--zap-log-level=5", []),
            ("1.8.0", "--zap-log-level=debug", []),
            ("1.8.0", "--zap-log-level=5 --zap-log-level=4", []),
        ],
    )
    def test_level_is_a_risk_in_the_releases_that_have_the_race(self, analyse, version, args, is_in_release):
        bugs = analyse(f"{SLOW}}}\n", "--version", version, f"--args={args}")["known_bugs"]
        assert [bug["is_in_release"] for bug in bugs if bug["is_only_risk"]] == is_in_release

    def test_logged_queue_shows_the_level(self, analyse):
        (bug,) = analyse(make_log("workqueue_items", level="Level(-5)", items=[]), "--version", "1.8.0")["known_bugs"]
        assert bug["is_only_risk"]

    @pytest.mark.parametrize("text", [f"{SLOW}}}\n", "controllers: {rayjob: {max_concurrent_reconciles: 1}}\n"])
    def test_risk_changes_neither_headline_nor_next_step(self, analyse, text):
        usual, exposed = (
            make_summary(
                msgspec.convert(analyse(text, "--version", "1.8.0", f"--args=--zap-log-level={level}"), Report)
            )
            for level in (4, 5)
        )
        assert (exposed.headline, exposed.next_step) == (usual.headline, usual.next_step)


def test_bug_without_a_fixed_release_has_a_workaround():
    assert all(bug.workaround for bug in BUGS if RELEASES[-1] in bug.list_releases())


def test_without_a_version_only_bugs_with_signs_of_their_own_are_named(analyse):
    (bug,) = analyse(KILLED)["known_bugs"]
    assert (bug["link"], bug["is_in_release"]) == (BY_PULL[4761].link, False)


@pytest.mark.parametrize("name", [name for name, example in EXAMPLES.items() if example.kind == "none"])
def test_paste_without_a_fault_fits_no_bug(analyse, name):
    assert analyse(EXAMPLES[name].text)["known_bugs"] == []


def test_signs_of_two_objects_do_not_add_up(analyse):
    assert list_links(analyse(PASTES[4476].replace("ray-train-pg", "ray-other-pg"))) == []


def make_reconcile(status, mode):
    return make_log("RayJob", JobStatus=status, JobDeploymentStatus="Running", SubmissionMode=mode)


@pytest.mark.parametrize(
    ("mode", "unknown", "pull"),
    [
        ("K8sJobMode", make_log("Failed to get job info", error="Job a does not exist on the cluster"), 4080),
        ("HTTPMode", make_log("The Ray job was not found. Submit a Ray job via an HTTP request."), None),
    ],
)
def test_unknown_job_is_a_sign_only_after_it_ran(mode, unknown, pull):
    start = make_reconcile("", mode) + unknown
    running = make_reconcile("", mode) + make_log("updateRayJobStatus") + make_reconcile("RUNNING", mode)
    assert find_known_bugs({"": start + running}) == ()
    assert find_known_bugs({"": running + unknown.replace("train", "other")}) == ()
    assert [bug.link for bug in find_known_bugs({"": start + running + unknown})] == [BY_PULL[pull].link]


def test_completed_submitter_is_no_sign_once_its_job_has_ended():
    ended = make_log("RayJob", JobStatus="SUCCEEDED", JobDeploymentStatus="Complete", SubmissionMode="K8sJobMode")
    log = make_reconcile("RUNNING", "K8sJobMode")
    counts = [len(find_known_bugs({"": text, "train": "submitter has completed"})) for text in (log, log + ended)]
    assert counts == [1, 0]


def test_bug_that_looks_like_load_needs_its_flag(analyse):
    facts = f"operator: {{version: 1.6.2}}\n{SLOW}, longest_running_seconds: 900}}\n"
    assert list_links(analyse(facts)) == []
    assert list_links(analyse(facts, "--args=--use-kubernetes-proxy")) == [BY_PULL[4680].link]


def make_change(kind, name, **fields):
    return ObjectChange(t=1000.0, event="EXISTING", kind=kind, namespace="ml", name=name, **fields)


@pytest.mark.parametrize(("written_at", "count"), [(0.0, 1), (990.0, 0)])
def test_state_of_a_live_object_is_a_sign_once_it_has_lasted(written_at, count):
    job = make_change("RayJob", "a", state="Running", details=RayDetails(work_state="FAILED", written_at=written_at))
    assert len(find_known_bugs(list_object_signs([job], 1000.0))) == count


@pytest.mark.parametrize(
    ("version", "fixes"), [("1.5.1", ["1.5.2"]), ("1.5.2", []), ("1.6.0", ["1.6.1"]), ("1.7+", []), ("v2.0.0", [])]
)
def test_fix_is_the_next_release_without_the_bug(version, fixes):
    service = make_change("RayService", "a", details=RayDetails(queue="q", written_at=0.0))
    cluster = make_change("RayCluster", "a-x7k2p", owner="RayService/a", details=RayDetails(is_suspended=True))
    assert [bug.fixed_in for bug in find_known_bugs(list_object_signs([service, cluster], 1000.0), version)] == fixes


@pytest.mark.parametrize(("count", "links"), [(5, []), (200, [BY_PULL[4443].link])])
def test_many_suspended_jobs_explain_a_busy_controller(count, links):
    signs = list_object_signs([make_change("RayJob", f"a{n}", state="Suspended") for n in range(count)], 1000.0)
    signs[""] = f"{signs.get('', '')}\nfinding workers-saturated rayjob"
    assert [bug.link for bug in find_known_bugs(signs, "1.5.2")] == links


def test_upgrade_comes_before_the_settings(analyse):
    report = msgspec.convert(analyse(KILLED, "--version", "1.6.2"), Report)
    assert make_summary(report).next_step.startswith("Upgrade KubeRay to 1.7.0")


def test_pasted_sign_counts_beside_a_recording(analyse, data):
    report = analyse(f"{PASTES[2579]}\n\n{KILLED}", "--recording", str(data / "bugs/submitter-stays-1.2.2/recording"))
    assert {BY_PULL[pull].link for pull in (2579, 3642)} <= set(list_links(report))


def test_known_panic_needs_no_search(analyse):
    report = msgspec.convert(analyse(PASTES[4102], "--version", "1.4.2"), Report)
    assert make_summary(report).next_step == "Upgrade KubeRay to 1.5.0 or newer."


def test_log_of_an_old_release_rules_out_later_bugs(analyse):
    old = '2023-07-11T17:58:08.015Z\tINFO\tcontrollers.RayJob\treconciling RayJob\t{"NamespacedName": "ml/train"}'
    assert list_links(analyse(PASTES[3642] + old)) == []
