"""The round trip of a case: kubectl's output gives its reason through ``analyze FILE``, and ``why`` names its link."""

import gzip
import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from tests.lab.node.cases import NAMESPACE, Case
from tests.lab.node.machine import RAY_USER, Node
from tests.lab.processes import run_command, wait_until

FOLDER: Final = "round-trip"
"""A subfolder of a case's recording."""
PASTES: Final = {
    "get-pods.txt": "get pods",
    "describe.txt": "describe pods,rayclusters,rayjobs,rayservices",
    "get-events.txt": "get events",
}
_OBJECTS: Final = "get pods,rayclusters,rayjobs,rayservices,events --output=json --show-managed-fields"
_WAIT_SECONDS: Final = 120


def save_round_trip(node: Node, case: Case, folder: Path) -> None:
    """Save the answer of ``why``, the objects and kubectl's output.

    Waits until the state in the answer is no longer "waiting".
    """
    folder.mkdir(parents=True)
    command = ("kubectl", "kuberay-advisor", "why", case.ray_object, f"--namespace={NAMESPACE}", "--output=json")

    def has_answer() -> bool:
        answer = run_command(node.enter(*command, user=RAY_USER))
        (folder / "why.json").write_text(answer, encoding="utf-8")
        return bool(json.loads(answer)["chains"][0]["state"] != "waiting")

    wait_until("an answer of why", has_answer, _WAIT_SECONDS, pause=8.0)
    objects = json.loads(node.run("kubectl", *_OBJECTS.split(), f"--namespace={NAMESPACE}"))["items"]
    for manager in (manager for body in objects for manager in body["metadata"].get("managedFields", ())):
        manager.pop("fieldsV1", None)
    (folder / "objects.json.gz").write_bytes(gzip.compress(json.dumps(objects).encode(), mtime=0))
    for name, arguments in PASTES.items() if case.expected else ():
        # As on a screen: "No resources found" goes to standard error.
        output = node.run("sh", "-c", f"kubectl {arguments} --namespace={case.paste_namespace} 2>&1")
        (folder / name).write_text(output, encoding="utf-8")


def check_why(case: Case, answer: Mapping[str, Any]) -> list[str]:
    """Return the faults in a JSON answer of ``why``."""
    (chain,), expected = answer["chains"], case.expected
    faults = [f"could not read {note['where']}" for note in answer["notes"]]
    if expected is None:
        is_right = chain["state"] in ("ready", "finished") and chain["start_seconds"]
        return faults if is_right else [*faults, f"is {chain['state']}, with the start {chain['start_seconds']}"]
    cause = chain["cause"] or {}
    # The status of the operator's Pod cannot be read from the object's namespace.
    reason = expected.kind if case.paste_namespace == NAMESPACE else None
    found, wanted = (chain["state"], cause.get("link"), cause.get("reason")), ("blocked", expected.link, reason)
    if found != wanted:
        faults.append(f"gives {found}, not {wanted}")
    elif reason and not re.search(expected.message, cause["message"]):
        faults.append(f"says {cause['message']!r}, not {expected.message!r}")
    return faults


def check_pasted_report(case: Case, report: Mapping[str, Any]) -> list[str]:
    """Return the faults in the JSON report on kubectl's output."""
    assert case.expected is not None
    first = next(iter(report["reasons"]), {"kind": "no reason", "message": ""})
    if first["kind"] == case.expected.kind and re.search(case.expected.message, first["message"]):
        return []
    return [f"gives {first['kind']} ({first['message']!r}), not {case.expected.kind} ({case.expected.message!r})"]


def check_round_trip(node: Node, case: Case, folder: Path) -> list[str]:
    """Check the saved ``why`` answer and the analysis of kubectl's output."""
    faults = [f"why: {fault}" for fault in check_why(case, json.loads((folder / "why.json").read_bytes()))]
    if case.expected is not None:
        report = node.run("kuberay-advisor", "analyze", *(folder / name for name in PASTES), "--output=json")
        faults += [f"pasted: {fault}" for fault in check_pasted_report(case, json.loads(report))]
    return faults
