"""One case on the node: reset, break something, and ask the command line and the service."""

import json
import re
import shlex
import shutil
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from fakes.processes import LabError, run_command, wait_until
from lab.node.cases import NAMESPACE, Case, Step, check_audit_log, check_report
from lab.node.deploy import IN_OPERATOR_NAMESPACE, RELEASE, apply, create_namespace, read_documented_role, read_kuberay
from lab.node.machine import RAY_USER, USER, Node
from lab.node.ray_manifest import render_ray_object
from lab.node.round_trip import FOLDER, check_round_trip, save_round_trip

_STEP_SECONDS: Final = 420
_SERVICE_SECONDS: Final = 75
_RECORD_SECONDS: Final = 20
_OPERATOR_LOG: Final = f"logs {IN_OPERATOR_NAMESPACE} deployment/kuberay-operator"
_EVIDENCE: Final = {
    "objects.json": "get pods,rayclusters,rayjobs,rayservices,jobs,events --all-namespaces --output=json",
    "operator.log": _OPERATOR_LOG,
    "operator.previous.log": f"{_OPERATOR_LOG} --previous",
    "service.log": f"logs {IN_OPERATOR_NAMESPACE} deployment/{RELEASE}",
    "watcher.log": f"logs {IN_OPERATOR_NAMESPACE} deployment/{RELEASE}-watcher",
}


def run_case(node: Node, case: Case, out: Path, *, is_lean: bool = False) -> list[str]:
    """Run a case, and return its faults.

    Reports, a recording and kubectl's output are saved in ``out``. A lean run makes only the round trip.
    """
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    _restart_operator_and_chart(node)
    audit_offset = node.audit_log.stat().st_size
    try:
        apply(node, [create_namespace(NAMESPACE)])
        apply(node, read_documented_role("kuberay-advisor-why", RAY_USER), NAMESPACE)
        _run_steps(node, case, (*case.before, *case.meanwhile) if is_lean else case.before)
        faults = [] if is_lean else _ask_product(node, case, out)
        save_round_trip(node, case, out / FOLDER)
        faults += check_round_trip(node, case, out / FOLDER)
        if is_lean:
            return faults
        return faults + check_audit_log(case, node.read_audit_log(audit_offset), USER)
    except LabError as error:
        return [str(error)]
    finally:
        for name, arguments in _EVIDENCE.items():
            (out / name).write_text(node.try_run("kubectl", *arguments.split()), encoding="utf-8")
        _run_steps(node, case, case.after)
        apply(node, read_kuberay())
        node.run("kubectl", "delete", "namespace", NAMESPACE, "--ignore-not-found")


def _restart_operator_and_chart(node: Node) -> None:
    """Clear earlier cases from logs, counters, Events and the service's history."""
    node.run("kubectl", "delete", "pods", "--all", IN_OPERATOR_NAMESPACE)
    # Without its lease, the new operator leads immediately.
    node.run("kubectl", "delete", "leases,events", "--all", IN_OPERATOR_NAMESPACE)
    node.run("kubectl", "wait", "pods", "--all", "--for=condition=Ready", "--timeout=5m", IN_OPERATOR_NAMESPACE)


def _run_steps(node: Node, case: Case, steps: Iterable[Step]) -> None:
    for step in steps:
        if step.ray:
            apply(node, [render_ray_object(step.ray, case.image)], NAMESPACE)
        elif step.apply:
            apply(node, [step.apply], NAMESPACE)
        elif step.until:
            _wait_for_output(node, step)
        else:
            node.run(*shlex.split(step.run))


def _wait_for_output(node: Node, step: Step) -> None:
    def is_matching() -> bool:
        output = node.try_run(*shlex.split(step.run))
        if step.never and re.search(step.never, output):
            raise LabError(f"{step.run} gives:\n{output}")
        return re.search(step.until, output) is not None

    wait_until(f"{step.until!r} in the output of {step.run}", is_matching, _STEP_SECONDS, pause=3.0)


def _ask_product(node: Node, case: Case, out: Path) -> list[str]:
    """Run the product with the manual's role, and check its reports.

    Without ``observe_seconds``, the product chooses the duration.
    """
    duration = [f"--for={case.observe_seconds}s"] if case.observe_seconds else []
    recorded = f"--for={case.observe_seconds or _RECORD_SECONDS}s"
    commands = {
        "report.json": ["analyze", *duration, "--output=json"],
        "report.txt": ["analyze", *duration],
        "record.txt": ["record", "--kubernetes", recorded, f"--out={out / 'recording'}"],
    }
    with ThreadPoolExecutor(len(commands)) as pool:
        runs = [pool.submit(_run_plugin, node, arguments, out / name) for name, arguments in commands.items()]
        _run_steps(node, case, case.meanwhile)
        ready_at = time.time()
        errors = [error for run in runs if (error := run.result())]
    faults = errors[:1] or check_report(case, json.loads((out / "report.json").read_text(encoding="utf-8")))
    return [
        *(f"command line: {fault}" for fault in faults),
        *(f"service: {fault}" for fault in _check_service(node, case, ready_at, out / "service-report.json")),
    ]


def _run_plugin(node: Node, arguments: list[str], out: Path) -> str:
    """Run ``kubectl kuberay-advisor`` into a file, and return its error, if any."""
    try:
        output = run_command(node.enter("kubectl", "kuberay-advisor", *arguments, user=USER))
    except LabError as error:
        return f"{arguments[0]} fails: {str(error).partition(chr(10))[2]}"
    out.write_text(output, encoding="utf-8")
    return ""


def _check_service(node: Node, case: Case, ready_at: float, out: Path) -> list[str]:
    """Check the first service report that covers the case.

    Later reports are tried too, because the service may need several analyses to detect a fault.
    """
    faults = ["no report of the case"]
    deadline = time.monotonic() + _SERVICE_SECONDS
    while time.monotonic() < deadline:
        report = fetch_latest_report(node)
        if report and report["source"]["window"]["end"] >= ready_at:
            out.write_text(json.dumps(report, indent=2), encoding="utf-8")
            faults = check_report(case, report)
            if not faults or case.expected is None:
                break
        time.sleep(5.0)
    return faults


def get_from_service(node: Node, path: str) -> Any:
    """Return the answer of the service's API."""
    address = node.run("kubectl", "get", "service", RELEASE, IN_OPERATOR_NAMESPACE, "-o=jsonpath={.spec.clusterIP}")
    host = ("--connect-to", f"::{address}:")
    return json.loads(node.run("curl", "--silent", "--fail", *host, f"http://{RELEASE}:8095/api/v1/{path}"))


def fetch_latest_report(node: Node) -> dict[str, Any] | None:
    """Return the service's latest report, if it has one."""
    rows = [operator["report"] for operator in get_from_service(node, "operators")["operators"] if operator["report"]]
    return get_from_service(node, f"reports/{rows[0]['id']}") if rows else None
