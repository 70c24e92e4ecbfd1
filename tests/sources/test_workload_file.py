from pathlib import Path
from typing import Final

import pytest

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.simulator.parameters import OperatorSettings, QueueKind, WorldParameters
from advisor.sources.files.workload_file import WorkloadFile, read_workload
from fakes.paths import ROOT
from tests.messages import Mentions

EXAMPLES: Final = sorted((ROOT / "advisor" / "examples" / "workloads").glob("*.yaml"))


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "some.yaml"


def read(path: Path, text: str) -> WorkloadFile:
    path.write_text(text, encoding="utf-8")
    return read_workload(path)


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda path: path.stem)
@pytest.mark.long_except("kuberay-benchmark-1000-clusters")
def test_example_workloads_are_valid(example: Path) -> None:
    workload = read_workload(example).workload
    assert workload.arrivals
    assert len(EXAMPLES) >= 4


def test_minimal_file_uses_defaults(path: Path) -> None:
    made = read(path, "duration_seconds: 10\n")
    assert made.settings == OperatorSettings()
    assert made.seed == 1
    usual = WorldParameters()
    assert made.world.request_seconds["POST"] + made.world.server_work_seconds == pytest.approx(0.02)
    assert (made.world.watch_lag_seconds, made.world.faults) == (usual.watch_lag_seconds, usual.faults)
    assert made.workload.arrivals == ()


def test_operator_settings_are_read(path: Path) -> None:
    made = read(path, "duration_seconds: 1\noperator: {concurrency: 8, qps: -1, queue: classic, cpu_limit_cores: 2}\n")
    settings = made.settings
    assert (settings.concurrency, settings.qps, settings.cpu_limit_cores) == (8, -1.0, 2.0)
    assert (settings.queue, settings.events_as_series) == (QueueKind.CLASSIC, False)


def test_request_time_includes_server_work(path: Path) -> None:
    text = "world: {request_seconds: 0.03, request_seconds_by_verb: {PUT: 0.05}, server_requests_per_second: 100}\n"
    world = read(path, f"duration_seconds: 1\n{text}").world
    assert world.server_work_seconds == world.pod_work_seconds == 0.01
    assert world.request_seconds == pytest.approx({"POST": 0.02, "PUT": 0.04, "PATCH": 0.02, "DELETE": 0.02})


@pytest.mark.parametrize(
    ("pace", "times"),
    [
        ("", [0.0, 0.0, 0.0, 0.0]),
        ("from_seconds: 5", [5.0, 5.0, 5.0, 5.0]),
        ("from_seconds: 5, per_second: 2", [5.0, 5.5, 6.0, 6.5]),
        ("over_seconds: 8", [0.0, 2.0, 4.0, 6.0]),
    ],
)
def test_arrivals_follow_the_given_pace(pace: str, times: list[float], path: Path) -> None:
    made = read(path, f"clusters:\n  new: {{count: 4, workers: 3, groups: 2, namespaces: [a, b], {pace}}}\n")
    assert [arrival.at_seconds for arrival in made.workload.arrivals] == times
    assert [arrival.key for arrival in made.workload.arrivals] == ["a/new-0", "b/new-1", "a/new-2", "b/new-3"]
    assert {(arrival.workers, arrival.groups, arrival.kind) for arrival in made.workload.arrivals} == {
        (3, 2, "RayCluster")
    }


@pytest.mark.parametrize("pace", ["per_second: 2", "over_seconds: 100"])
def test_random_spacing_depends_only_on_the_seed(pace: str, path: Path) -> None:
    text = f"clusters: {{new: {{count: 200, spacing: random, {pace}}}}}\n"
    first, again, other = (read(path, f"seed: {seed}\n{text}").workload.arrivals for seed in (1, 1, 2))
    assert first == again != other
    assert first[0].at_seconds >= 0.0
    assert 60.0 < first[-1].at_seconds < 140.0
    assert [action.at_seconds for action in first] == sorted(action.at_seconds for action in first)


def test_jobs_services_and_clusters_arrive_in_time_order(path: Path) -> None:
    made = read(
        path,
        "existing: {old: {kind: RayJob, count: 1, run_seconds: 9}}\n"
        "services: {serve: {count: 1, from_seconds: 3}}\n"
        "jobs: {job: {count: 1, from_seconds: 2, run_seconds: 7, makes_job: true, is_shut_down: true}}\n"
        "clusters: {new: {count: 1, from_seconds: 4}}\n",
    )
    assert [(arrival.kind, arrival.at_seconds) for arrival in made.workload.arrivals] == [
        ("RayJob", 2.0),
        ("RayService", 3.0),
        ("RayCluster", 4.0),
    ]
    job, old = made.workload.arrivals[0], made.workload.existing[0]
    assert (job.run_seconds, job.makes_job, job.is_shut_down) == (7.0, True, True)
    assert (old.kind, old.run_seconds) == ("RayJob", 9.0)


def test_scaling_and_deletion_select_objects_by_name(path: Path) -> None:
    made = read(
        path,
        "existing: {old: {count: 3}}\njobs: {job: {count: 2, from_seconds: 1}}\n"
        "scale: [{of: old, count: 2, workers: 9, from_seconds: 5, per_second: 1}]\n"
        "delete: [{of: job, from_seconds: 9}]\n"
        "writers: [{of: old, writes_per_second: 2, to_seconds: 4}]\n"
        "restarts: [{at_seconds: 3}]\n",
    )
    workload = made.workload
    assert [(scaling.at_seconds, scaling.key, scaling.workers) for scaling in workload.scalings] == [
        (5.0, "default/old-0", 9),
        (6.0, "default/old-1", 9),
    ]
    assert [(deletion.key, deletion.kind) for deletion in workload.deletions] == [
        ("default/job-0", "RayJob"),
        ("default/job-1", "RayJob"),
    ]
    assert workload.writers[0].keys == ("default/old-0", "default/old-1", "default/old-2")
    assert workload.restarts[0].down_seconds == 5.0
    assert workload.limit_seconds > 7200.0


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[]", "holds no mapping"),
        ("seed: 1\nseed: 2", "'seed' ... twice ... line 2"),
        ("existing: &a {}\nclusters: *a", "*a ... line 2"),
        ("a: [", "is not YAML"),
        ("clusters: {new: {count: 1}, new: {count: 2}}", "the key 'new' appears twice"),
        ("schema: kuberay-advisor/workload/v2", "`$.schema`"),
        ("speed: 3", "there is no key `speed`"),
        ("clusters: {new: {workers: 3}}", "`count` ... `$.clusters[...]`"),
        ("clusters: {New: {count: 3}}", "`key` in `$.clusters`"),
        ("clusters: {new: {count: two}}", "'two' ... number ... `$.clusters.new.count`"),
        ("clusters: {new: {count: 1, namespaces: []}}", "`$.clusters[...].namespaces`"),
        ("clusters: {new: {count: 1, kind: RayJob}}", "there is no key `kind`"),
        (
            "duration_seconds: 1\noperator: {qps: 0}",
            "0 blocks ... `$.operator.qps`",
        ),
        ("operator: {concurrency: 0}", "`$.operator.concurrency`"),
        ("duration_seconds: .inf", "inf ... `$.duration_seconds`"),
        (
            "operator: {concurrency: 1}",
            "needed ... `$.duration_seconds`",
        ),
        ("clusters: {new: {count: 50001}}", "`$.clusters.new.count`"),
        (
            "clusters: {a: {count: 30000}, b: {count: 30000}}",
            "50,000 objects ... 500,000 Pods ... `$.clusters.b.count`",
        ),
        ("clusters: {a: {count: 100, workers: 9000}}", "- at `$.clusters.a.count`"),
        (
            "duration_seconds: 9\ncron_jobs: {a: {every_seconds: 1}}",
            "raycronjob ... $.operator.gates ... `$.cron_jobs.a`",
        ),
        (
            "duration_seconds: 9\noperator: {gates: [raycronjob]}\ncron_jobs: {a: {every_seconds: 0.5}}",
            "`$.cron_jobs.a.every_seconds`",
        ),
        (
            "duration_seconds: 99999\noperator: {gates: [raycronjob]}\ncron_jobs: {a: {every_seconds: 1}}",
            "50,000 RayJobs ... 500,000 Pods ... `$.cron_jobs.a.every_seconds`",
        ),
        (
            "operator: {gates: [raycronjob]}\ncron_jobs: {a: {every_seconds: 1}}\nscale: [{of: a, workers: 1}]",
            "'a' ... no objects ... `$.scale[0].of`",
        ),
        (
            "existing: {a: {count: 1}}\noperator: {gates: [raycronjob]}\ncron_jobs: {a: {every_seconds: 1}}",
            "already ... `$.cron_jobs.a`",
        ),
        (
            "duration_seconds: 9\noperator: {gates: [networkpolicy], queue: classic}",
            "networkpolicy ... 1.7 ... `$.operator.gates`",
        ),
        ("operator: {gates: [rayjob]}", "`$.operator.gates[0]`"),
        (
            "existing: {a: {count: 1}}\njobs: {a: {count: 1}}",
            "already ... `$.jobs.a`",
        ),
        (
            "existing: {a: {count: 1, run_seconds: 3}}",
            "RayJobs ... RayCluster ... `$.existing.a.run_seconds`",
        ),
        (
            "clusters: {a: {count: 1, per_second: 1, over_seconds: 1}}",
            "exclude each other - at `$.clusters.a.over_seconds`",
        ),
        (
            "clusters: {a: {count: 1}}\nscale: [{of: b, workers: 1}]",
            "'b' ... no objects ... `$.scale[0].of`",
        ),
        ("clusters: {a: {count: 1}}\ndelete: [{of: a, count: 2}]", "'a' has 1 objects - at `$.delete[0].count`"),
        (
            "jobs: {a: {count: 1}}\nscale: [{of: a, workers: 1}]",
            "RayJob ... RayClusters ... `$.scale[0].of`",
        ),
        (
            "services: {a: {count: 1}}\nwriters: [{of: a, writes_per_second: 1, to_seconds: 1}]",
            "- at `$.writers[0].of`",
        ),
        (
            "clusters: {a: {count: 1, from_seconds: 9}}\nscale: [{of: a, workers: 1, from_seconds: 3}]",
            "default/a-0 ... 9 s ... 3 s ... `$.scale[0].from_seconds`",
        ),
        (
            "clusters: {a: {count: 1}}\ndelete: [{of: a}, {of: a}]",
            "default/a-0 is deleted already - at `$.delete[1].of`",
        ),
        (
            "clusters: {a: {count: 1}}\nwriters: [{of: a, writes_per_second: 1, from_seconds: 5, to_seconds: 5}]",
            "not after from_seconds (5) - at `$.writers[0].to_seconds`",
        ),
        (
            "clusters: {a: {count: 1}}\nwriters: [{of: a, writes_per_second: 1000, to_seconds: 2000}]",
            "1,000,000 writes ... `$.writers[0].writes_per_second`",
        ),
        (
            "duration_seconds: 1\nfaults: {from_seconds: 5, to_seconds: 3}",
            "not after from_seconds (5) - at `$.faults.to_seconds`",
        ),
        (
            "duration_seconds: 1\nworld: {request_spread: [1, 3]}",
            "mean of 2 ... `$.world.request_spread`",
        ),
        (
            "duration_seconds: 1\nworld: {server_requests_per_second: 10}",
            "0.02 s ... 0.1 s ... `$.world.request_seconds`",
        ),
        (
            "duration_seconds: 1\nworld: {request_seconds_by_verb: {PUT: 0.001}}",
            "- at `$.world.request_seconds_by_verb.PUT`",
        ),
    ],
)
def test_invalid_workload_is_refused_with_its_location(text: str, message: str, path: Path) -> None:
    with pytest.raises(InputFormatError) as error:
        read(path, text)
    assert error.value.message == Mentions(message)
    assert error.value.where.startswith(str(path))


def test_missing_or_oversized_workload_file_is_refused(path: Path, tmp_path: Path) -> None:
    for absent in (path, tmp_path):
        with pytest.raises(InputNotFoundError):
            read_workload(absent)
    with pytest.raises(InputFormatError, match="256 KiB"):
        read(path, "# " + "x" * 300_000)
