"""Helpers of the real-node lab that run without a node."""

import json

import pytest

from fakes.processes import LabError, run_command
from lab.node.cases import Case, ExpectedReason, RayObject, check_audit_log, check_report, load_cases
from lab.node.images import Image
from lab.node.machine import parse_hierarchies
from lab.node.outage import compare_record
from lab.node.ray_manifest import render_ray_object
from lab.node.replicas import compare_advice

HEALTHY = Case(description="")
QUOTA = Case(description="", expected=ExpectedReason(kind="quota-exceeded", object="RayCluster a/b", message="cpu"))
REASON = {"kind": "quota-exceeded", "objects": ["RayCluster a/b"], "message": "exceeded quota: cpu"}


def make_report(reasons=(), severity="warning", **directions):
    settings = ("concurrency", "qps", "burst", "cpu_cores", "memory_bytes")
    advice = {name: {"direction": directions.get(name, "keep")} for name in settings}
    return {
        "verdict": "",
        "reasons": list(reasons),
        "findings": [{"code": "x", "severity": severity}],
        "advice": advice,
    }


def make_audit_line(verb, subresource="", user="advisor"):
    request = {"verb": verb, "requestURI": "/api", "objectRef": {"subresource": subresource}}
    return json.dumps(request | {"user": {"username": user}})


@pytest.mark.parametrize(
    ("case", "report", "fault_count"),
    [
        (QUOTA, make_report([REASON]), 0),
        (QUOTA, make_report(), 1),
        (QUOTA, make_report([REASON], severity="info"), 1),
        (QUOTA, make_report([REASON | {"kind": "other"}, REASON]), 1),
        (QUOTA, make_report([REASON | {"objects": ["RayCluster a/bc"]}]), 1),
        (QUOTA, make_report([REASON | {"message": "forbidden"}]), 1),
        (QUOTA, make_report([REASON], qps="raise", concurrency="lower"), 2),
        (HEALTHY, make_report(severity="info"), 0),
        (HEALTHY, make_report(), 1),
        (HEALTHY, make_report([REASON], severity="info"), 1),
        (Case(description="", may_raise=("qps",)), make_report(severity="info", qps="raise"), 0),
        (Case(description="", may_raise=("qps",)), make_report(severity="info", qps="lower"), 1),
    ],
)
def test_each_deviation_of_report_is_a_fault(case, report, fault_count):
    assert len(check_report(case, report)) == fault_count


def test_audit_allows_reads_and_port_forward_only():
    reads = [make_audit_line("list"), make_audit_line("create", "portforward")]
    assert check_audit_log(HEALTHY, reads, "advisor") == []
    write = make_audit_line("patch", user="watcher")
    assert check_audit_log(HEALTHY, [*reads, write], "advisor") == ["watcher tried to patch /api"]


def test_audit_without_expected_requests_is_a_fault():
    assert check_audit_log(HEALTHY, [], "advisor")
    assert check_audit_log(Case(description="", requests=("portforward",)), [make_audit_line("list")], "advisor")


def test_unknown_case_and_unknown_key_are_refused(tmp_path):
    (tmp_path / "typo.yaml").write_text("description: x\nbefor: []\n")
    with pytest.raises(LabError, match=r"there are: .*quota"):
        load_cases(["other"])
    with pytest.raises(LabError, match="befor"):
        load_cases([], tmp_path)


def test_image_tag_changes_with_inputs_but_not_with_byte_code(tmp_path):
    (tmp_path / "a.py").write_text("1")
    image = Image("x", {"source": tmp_path})
    tags = [image.tag(), Image("x", image.files, {"BASE_IMAGE": "other"}).tag()]
    (tmp_path / "__pycache__").mkdir()
    (tmp_path / "__pycache__" / "a.pyc").write_text("1")
    assert image.tag() == tags[0]
    (tmp_path / "a.py").write_text("2")
    tags.append(image.tag())
    (tmp_path / "a.py").rename(tmp_path / "b.py")
    assert len({*tags, image.tag()}) == 4


def test_hierarchies_are_mounted_by_their_controllers():
    hierarchies = parse_hierarchies("3:name=systemd:/\n2:cpu,cpuacct:/a:b\n0::/\n")
    assert [(item.mount_point.name, item.mount_options, item.path) for item in hierarchies] == [
        ("systemd", "-t cgroup -o none,name=systemd", "/"),
        ("cpu,cpuacct", "-t cgroup -o cpu,cpuacct", "/a:b"),
        ("unified", "-t cgroup2", "/"),
    ]


def test_machine_with_only_cgroup_v2_is_refused():
    with pytest.raises(LabError, match="cgroup v1"):
        parse_hierarchies("0::/user.slice\n")


def test_ray_job_wraps_cluster_with_overrides():
    job = render_ray_object(RayObject(kind="RayJob", head_container={"image": "x"}, worker_group={"replicas": 2}))
    cluster = job["spec"]["rayClusterSpec"]
    assert cluster["headGroupSpec"]["template"]["spec"]["containers"][0]["image"] == "x"
    assert cluster["workerGroupSpecs"][0]["replicas"] == 2


def test_failed_command_reports_its_error_output():
    with pytest.raises(LabError, match="ended with 3:\nbroken"):
        run_command(["sh", "-c", "echo broken >&2; exit 3"])


def make_advised(cause="workers-saturated", **values):
    report = make_report(**dict.fromkeys(values, "raise"))
    for name, value in values.items():
        report["advice"][name]["value"] = value
    return report | {"incidents": [{"cause": cause}]}


@pytest.mark.parametrize(
    ("replicated", "alone", "fault_count"),
    [
        (make_advised(concurrency=8), make_advised(concurrency=12), 0),
        (make_advised(concurrency=4), make_advised(concurrency=12), 1),
        (make_advised(concurrency=8, qps=200), make_advised(concurrency=8), 1),
        (make_advised("resync-load"), make_advised(concurrency=8), 2),
        (make_advised("healthy"), make_advised("healthy"), 1),
    ],
)
def test_other_advice_for_two_replicas_is_a_fault(replicated, alone, fault_count):
    assert len(compare_advice(replicated, alone)) == fault_count


def test_record_of_an_outage_must_be_one_incident_of_its_length():
    incident = {
        "id": 1,
        "since": 100.0,
        "until": 400.0,
        "ending": "over",
        "request_count": 6,
        "cause": "operator-fails",
    }
    assert compare_record([incident], incident, 101.0, 402.0) == []
    assert compare_record([incident], incident, 101.0, 460.0) == ["until is off by -60 s"]
    assert compare_record([incident | {"id": 2}], incident, 101.0, 402.0) == ["id is 2, not 1"]
    assert compare_record([incident, incident], incident, 101.0, 402.0) == ["there are 2 incidents"]
