"""The round trip of a case: kubectl's output gives its reason through ``analyze FILE``, and ``why`` names its link."""

import gzip
import json
import re
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from fakes.processes import run_command, wait_until
from lab.node.cases import NAMESPACE, Case
from lab.node.machine import RAY_USER, Node

FOLDER: Final = "round-trip"
"""A subfolder of a case's recording."""
_PASTES: Final = {
    "get-pods.txt": "get pods",
    "describe.txt": "describe pods,rayclusters,rayjobs,rayservices",
    "get-events.txt": "get events",
    "get-objects.yaml": "get rayclusters,rayjobs,rayservices --output=yaml",
    "logs.txt": "logs --selector=ray.io/is-ray-node=yes --all-containers --prefix --tail=200 --ignore-errors",
    "submitter-logs.txt": "logs --selector=job-name --all-containers --prefix --tail=200 --ignore-errors",
}
_OBJECTS: Final = "get pods,rayclusters,rayjobs,rayservices,events --output=json --show-managed-fields"
_RAY_SUBRESOURCES: Final = ("log", "proxy")
_WAIT_SECONDS: Final = 120


def save_round_trip(node: Node, case: Case, folder: Path) -> None:
    """Save the answer of ``why``, what it has read, and kubectl's output.

    Waits until the answer has a state that stays.
    """
    folder.mkdir(parents=True)
    command = ("kubectl", "kuberay-advisor", "why", case.ray_object, f"--namespace={NAMESPACE}")
    audit_offset = 0

    def has_answer() -> bool:
        nonlocal audit_offset
        audit_offset = node.audit_log.stat().st_size
        answer = run_command(node.enter(*command, "--output=json", user=RAY_USER))
        (folder / "why.json").write_text(answer, encoding="utf-8")
        return json.loads(answer)["chains"][0]["state"] in _list_final_states(case)

    try:
        wait_until("an answer of why", has_answer, _WAIT_SECONDS, pause=8.0)
    finally:
        _save_evidence(node, case, folder, audit_offset)
        begin = time.monotonic()
        answer = run_command(node.enter(*command, user=RAY_USER))
        folder.with_name("why.txt").write_text(f"{answer}\n({time.monotonic() - begin:.2f} s)\n", encoding="utf-8")


def _list_final_states(case: Case) -> tuple[str, ...]:
    """A running object is ready until its fault shows."""
    return ("blocked", "failed", "unknown", *(() if case.expected_answer else ("ready", "finished")))


def _save_evidence(node: Node, case: Case, folder: Path, audit_offset: int) -> None:
    events = map(json.loads, node.read_audit_log(audit_offset))
    paths = {
        event["requestURI"] for event in events if event.get("objectRef", {}).get("subresource") in _RAY_SUBRESOURCES
    }
    responses = {path: body for path in sorted(paths) if (body := node.try_run("kubectl", "get", f"--raw={path}"))}
    (folder / "ray.json.gz").write_bytes(gzip.compress(json.dumps(responses).encode(), mtime=0))
    objects = json.loads(node.run("kubectl", *_OBJECTS.split(), f"--namespace={NAMESPACE}"))["items"]
    for manager in (manager for body in objects for manager in body["metadata"].get("managedFields", ())):
        manager.pop("fieldsV1", None)
    (folder / "objects.json.gz").write_bytes(gzip.compress(json.dumps(objects).encode(), mtime=0))
    for name, arguments in _PASTES.items() if case.expected else ():
        # As on a screen: "No resources found" goes to standard error.
        output = node.run("sh", "-c", f"kubectl {arguments} --namespace={case.paste_namespace} 2>&1 || true")
        (folder / name).write_text(output, encoding="utf-8")


def list_pastes(folder: Path) -> list[Path]:
    """Return the files with kubectl's output."""
    return [folder / name for name in _PASTES if (folder / name).exists()]


def check_why(case: Case, answer: Mapping[str, Any]) -> list[str]:
    """Return the faults in a JSON answer of ``why``."""
    (chain,), expected = answer["chains"], case.expected_answer
    faults = [f"could not read {note['where']}" for note in answer["notes"]]
    if expected is None:
        is_right = chain["state"] in ("ready", "finished") and chain["start_seconds"]
        return faults if is_right else [*faults, f"is {chain['state']}, with the start {chain['start_seconds']}"]
    cause = chain["cause"] or {}
    found = chain["state"], cause.get("link"), cause.get("reason")
    if found != (wanted := (expected.state, expected.link, expected.reason)):
        return [*faults, f"gives {found}, not {wanted}"]
    text = "\n".join((cause["summary"], cause["message"], *cause.get("observations", ()), cause["fix"]))
    faults += [f"says {text!r}, not {pattern!r}" for pattern in expected.texts if not re.search(pattern, text)]
    return faults + [f"misleads with {pattern!r}" for pattern in expected.never if re.search(pattern, text)]


def check_pasted_report(case: Case, report: Mapping[str, Any]) -> list[str]:
    """Return the faults in the JSON report on kubectl's output."""
    assert case.expected is not None
    first = next(iter(report["reasons"]), {"kind": "no reason", "message": ""})
    # Like why, a paste shows the Pods of submitters.
    kind = (case.why and case.why.reason) or case.expected.kind
    if first["kind"] == kind and re.search(case.expected.message, first["message"]):
        return []
    return [f"gives {first['kind']} ({first['message']!r}), not {kind} ({case.expected.message!r})"]


def check_round_trip(node: Node, case: Case, folder: Path) -> list[str]:
    """Check the saved ``why`` answer and the analysis of kubectl's output."""
    faults = [f"why: {fault}" for fault in check_why(case, json.loads((folder / "why.json").read_bytes()))]
    if case.expected is not None:
        report = node.run("kuberay-advisor", "analyze", *list_pastes(folder), "--output=json")
        faults += [f"pasted: {fault}" for fault in check_pasted_report(case, json.loads(report))]
    return faults
