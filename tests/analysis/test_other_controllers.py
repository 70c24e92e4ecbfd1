"""Saved scrapes of processes with several controllers, other names of series, or no controller at all."""

from pathlib import Path

import pytest

from advisor.analysis import Options, make_report
from advisor.analysis.inputs.file_loading import load_files
from advisor.analysis.inputs.loading import ignore_progress
from advisor.errors import NothingToAnalyseError
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.source_data import Setup
from advisor.sources.forms import FileSpec, open_files

CLOCK = "process_start_time_seconds 1790000000\ngo_memstats_last_gc_time_seconds 1790007200\n"
RAY_HEAD = 'ray_tasks{State="RUNNING"} 3\nray_actors 2\nray_node_cpu_count 8\nprocess_cpu_seconds_total 5\n'


def queue(name, *, taken=1000, depth=0, wait=0.001, work=0.01, prefix=""):
    series = {
        "adds_total": taken + depth,
        "depth": depth,
        "longest_running_processor_seconds": 0,
        "queue_duration_seconds_sum": taken * wait,
        "queue_duration_seconds_count": taken,
        "work_duration_seconds_sum": taken * work,
        "work_duration_seconds_count": taken,
    }
    return "".join(f'{prefix}workqueue_{suffix}{{name="{name}"}} {value}\n' for suffix, value in series.items())


def controller(name, *, workers=1, succeeded=1000, failed=0):
    return (
        f'controller_runtime_active_workers{{controller="{name}"}} 0\n'
        f'controller_runtime_max_concurrent_reconciles{{controller="{name}"}} {workers}\n'
        f'controller_runtime_reconcile_total{{controller="{name}",result="error"}} {failed}\n'
        f'controller_runtime_reconcile_total{{controller="{name}",result="success"}} {succeeded}\n'
    ) + queue(name, taken=succeeded + failed)


def requests(code, count):
    return f'rest_client_requests_total{{code="{code}",method="PUT"}} {count}\n'


@pytest.fixture
def analyse(tmp_path: Path):
    def run(*texts):
        paths = [tmp_path / f"{number}.txt" for number in range(len(texts))]
        for path, text in zip(paths, texts, strict=True):
            path.write_text(text, encoding="utf-8")
        with open_files([FileSpec(path) for path in paths]) as contents:
            return make_report(load_files(contents, Setup(), ignore_progress), Options())

    return run


@pytest.mark.parametrize("clock", [CLOCK, ""], ids=["timed", "untimed"])
@pytest.mark.parametrize("failed", [2, 30])
def test_small_failing_controller_is_found_with_its_own_count(analyse, clock, failed):
    report = analyse(clock + controller("raycluster") + controller("rayservice", succeeded=0, failed=failed))
    first = report.findings[0]
    assert (first.code, first.subject, first.evidence[0].value) == (FindingCode.ERROR_RETRIES, "rayservice", 1.0)
    assert first.evidence[0].text.endswith(f"100% of {failed}")


def test_conflicts_of_a_busy_controller_do_not_hide_a_failing_one(analyse):
    failing = controller("raycluster", failed=100) + controller("rayservice", succeeded=0, failed=30)
    report = analyse(CLOCK + failing + requests(200, 3000) + requests(409, 100))
    assert (report.findings[0].code, report.findings[0].subject) == (FindingCode.ERROR_RETRIES, "rayservice")


def test_few_counted_failures_are_not_scaled_to_an_hour(analyse):
    young = "process_start_time_seconds 1790000000\nDate: Mon, 21 Sep 2026 14:14:20 GMT\n"
    text = "".join(reversed(young.splitlines(keepends=True))) + controller("widget", succeeded=4, failed=2)
    report = analyse(text + requests(200, 4) + requests(409, 2))
    assert {finding.severity for finding in report.findings} == {Severity.INFO}


def test_empty_queue_in_an_untimed_scrape_implies_no_rate(analyse):
    report = analyse(queue("jobs"))
    assert report.findings[0].code is FindingCode.HEALTHY
    assert "controllers.jobs.reconciles_per_second" not in report.figures


@pytest.mark.parametrize("has_queue", [True, False])
def test_long_reconciles_without_a_delay_are_no_warning(analyse, has_queue):
    slow = queue("builds", work=3.0).splitlines(keepends=True)
    report = analyse("".join(line for line in slow if has_queue or "work_duration" in line))
    assert report.findings[0].severity is Severity.INFO
    assert report.operator == "unknown"


def test_controllers_that_never_ran_are_healthy(analyse):
    assert analyse(CLOCK + controller("widget", succeeded=0)).findings[0].code is FindingCode.HEALTHY


@pytest.mark.parametrize("clock", [CLOCK, ""], ids=["timed", "untimed"])
def test_queue_that_nothing_serves_is_not_saturated(analyse, clock):
    report = analyse(clock + queue("deployer") + queue("disabled", taken=0, depth=25))
    assert (report.findings[0].code, report.findings[0].subject) == (FindingCode.QUEUE_NOT_SERVED, "disabled")
    assert FindingCode.WORKERS_SATURATED not in {finding.code for finding in report.findings}
    assert report.advice.concurrency.direction is Direction.KEEP


def test_wait_for_the_start_of_workers_is_no_harm(analyse):
    assert analyse(CLOCK + queue("certificates", taken=3, wait=8.0)).findings[0].code is FindingCode.HEALTHY


def test_limiter_wait_of_microseconds_is_no_finding(analyse):
    limiter = "".join(
        f'rest_client_{name}_duration_seconds_sum{{verb="GET"}} {seconds}\n'
        f'rest_client_{name}_duration_seconds_count{{verb="GET"}} 90\n'
        for name, seconds in (("rate_limiter", 0.00018), ("request", 0.9))
    )
    report = analyse(CLOCK + queue("reloader", taken=9, work=0.00008) + requests(200, 90) + limiter)
    assert [finding.code for finding in report.findings] == [FindingCode.HEALTHY]


def test_saved_scrape_never_lowers_concurrency(analyse):
    report = analyse(CLOCK + controller("gitrepository", workers=20))
    assert (report.findings[0].code, report.advice.concurrency.direction) == (FindingCode.HEALTHY, Direction.KEEP)


def test_question_is_about_the_controller_that_works(analyse):
    text = CLOCK + controller("a-idle", succeeded=0) + controller("busy", workers=4)
    report = analyse("".join(line for line in text.splitlines(keepends=True) if not line.startswith("workqueue")))
    about = [question for question in report.ask if question.figure.startswith("controllers.")]
    assert about
    assert all("busy" in question.text and question.is_scrape for question in about)


@pytest.mark.parametrize("prefix", ["kubevirt_", "tekton_pipelines_controller_"])
def test_prefixed_queue_is_read_and_names_the_operator(analyse, prefix):
    report = analyse(CLOCK + queue("jobs", depth=300, wait=45.0, work=1.7, prefix=prefix))
    assert report.operator == prefix.partition("_")[0]
    assert report.figures["controllers.jobs.depth_mean"].value == 300.0


def test_queue_under_two_names_is_counted_once(analyse):
    twice = queue("jobs", depth=7) + queue("jobs", depth=7, prefix="acme_").replace("{", '{app="x",')
    assert analyse(CLOCK + twice).figures["controllers.jobs.depth_mean"].value == 7.0


@pytest.mark.parametrize("depth", ["gauge", "count"])
def test_series_of_argo_workflows_are_read(analyse, depth):
    report = analyse(
        f'{CLOCK}argo_workflows_queue_depth_{depth}{{queue_name="workflow_queue"}} 800\n'
        'argo_workflows_queue_latency_sum{queue_name="workflow_queue"} 90000\n'
        'argo_workflows_queue_latency_count{queue_name="workflow_queue"} 3000\n'
        'argo_workflows_workers_busy_count{worker_type="workflow_queue"} 32\n'
        'argo_workflows_k8s_request_total{kind="pods",status_code="409",verb="Update"} 1\n'
        'argo_workflows_k8s_request_total{kind="pods",status_code="200",verb="Patch"} 99\n'
    )
    assert report.profile.name == "argo-workflows"
    assert report.figures["controllers.workflow_queue.queue_wait_seconds_mean"].value == pytest.approx(30.0)
    assert report.figures["controllers.workflow_queue.busy_workers_mean"].value == 32.0
    assert "controllers.workflow_queue.work_seconds_mean" not in report.figures
    assert report.figures["client.conflict_ratio"].value == pytest.approx(0.01)


def test_failing_controller_of_cert_manager_is_found(analyse):
    report = analyse(
        'certmanager_clock_time_seconds 1\ncertmanager_controller_sync_call_count{controller="orders"} 40\n'
        'certmanager_controller_sync_error_count{controller="orders"} 30\n'
    )
    assert (report.profile.name, report.findings[0].subject) == ("cert-manager", "orders")


def test_prefixed_queue_is_read_from_a_recording(analyse):
    lines = queue("jobs", depth=5, prefix="acme_").splitlines()
    text = "".join(f"{line} {1790000000 + 15 * step}\n" for line in lines for step in range(5))
    assert analyse(text + "# EOF\n").figures["controllers.jobs.depth_mean"].value == 5.0


def test_one_known_controller_name_does_not_make_another_program_kuberay(analyse):
    own = "awscni_errors 0\nawscni_pods 3\nawscni_policies 2\n"
    assert analyse(own + controller("networkpolicy") + controller("endpoint")).operator == "awscni"


@pytest.mark.parametrize(("text", "name"), [(RAY_HEAD, "Ray head"), (RAY_HEAD.replace("ray_", "velero_"), "velero")])
def test_program_without_controllers_is_named(analyse, text, name):
    with pytest.raises(NothingToAnalyseError, match=name) as raised:
        analyse(text)
    assert "kuberay-operator 8080" in raised.value.hint


def test_scrape_of_a_ray_head_beside_facts_is_a_note(analyse):
    report = analyse(RAY_HEAD, "controllers:\n  raycluster: {error_ratio: 1.0}\n")
    assert report.findings[0].code is FindingCode.ERROR_RETRIES
    assert any("Ray head" in note.message for note in report.source.notes)
