"""Objects, logs and kubectl's output from the real node, checked against the expectations of their cases."""

import gzip
import json
from urllib.parse import urlsplit

import pytest

from fakes.paths import ROOT
from lab.node.cases import NAMESPACE, RECORDINGS, load_cases
from lab.node.round_trip import FOLDER, check_pasted_report, check_why, list_pastes
from tests.messages import Mentions
from tests.support import run

CASES = load_cases()
BROKEN = [name for name, case in CASES.items() if case.expected and case.has_report]


def read_json(capsys, *arguments):
    assert run(*map(str, arguments), "--output", "json") == 0
    return json.loads(capsys.readouterr().out)


def serve_responses(api, responses):
    """Serve the logs and the dashboard's status that ``why`` has read on the node."""
    for address, body in responses.items():
        path, query = urlsplit(address)[2:4]
        if "/proxy/" in path:
            api.proxied[path] = body.encode
        else:
            logs = api.previous_logs if "previous=true" in query else api.logs
            logs[f"{NAMESPACE}/{path.split('/')[-2]}"] = [line.partition(" ")[::2] for line in body.splitlines()]


def serve_case(namespace, folder):
    """Serve what ``why`` has read on the node. Return its answer there, and whether Ray's responses were kept."""
    live = json.loads((folder / "why.json").read_bytes())
    namespace.put(*json.loads(gzip.decompress((folder / "objects.json.gz").read_bytes()))).set_time(live["time"] + 2)
    has_responses = (folder / "ray.json.gz").exists()
    if has_responses:
        serve_responses(namespace.api, json.loads(gzip.decompress((folder / "ray.json.gz").read_bytes())))
    return live, has_responses


def test_readme_quotes_the_answer_for_a_job_that_kuberay_has_failed(namespace, capsys):
    serve_case(namespace, RECORDINGS / "job-ends-without-operator" / FOLDER)
    assert run("why", "rayjob/demo", "-n", NAMESPACE, "--kubeconfig", str(namespace.kubeconfig)) == 0
    quote = (ROOT / "README.md").read_text(encoding="utf-8").partition("```text\n")[2].partition("```")[0]
    assert "succeeded" in quote
    assert " ".join(capsys.readouterr().out.split()) == Mentions(" ".join(quote.split()).removesuffix(" ..."))


@pytest.mark.parametrize("name", [name for name in CASES if name != "healthy-autoscaled"])
@pytest.mark.long_except("no-redis")
def test_why_names_the_link_of_the_case(name, namespace, capsys):
    case = CASES[name]
    live, has_responses = serve_case(namespace, RECORDINGS / name / FOLDER)
    replayed = read_json(capsys, "why", case.ray_object, "-n", NAMESPACE, "--kubeconfig", namespace.kubeconfig)
    replayed["notes"] = [note for note in replayed["notes"] if has_responses or note["where"] != "Ray's dashboard"]
    assert check_why(case, live) == check_why(case, replayed) == []


@pytest.mark.parametrize("name", BROKEN)
@pytest.mark.long_except("unschedulable")
def test_pasted_output_gives_reason_of_live_analysis(name, capsys):
    live = read_json(capsys, "analyze", "--recording", RECORDINGS / name)
    pasted = read_json(capsys, "analyze", *list_pastes(RECORDINGS / name / FOLDER))
    assert check_pasted_report(CASES[name], pasted) == []
    assert live["reasons"][0]["kind"] == CASES[name].expected.kind
    assert live["chains"][0]["cause"]["link"] == CASES[name].expected.link


@pytest.mark.parametrize("name", [name for name, case in CASES.items() if case.expected and case.is_lean])
@pytest.mark.long_except("serve-import-misspelt")
def test_pasted_output_of_a_lean_case_gives_its_reason(name, capsys):
    pasted = read_json(capsys, "analyze", *list_pastes(RECORDINGS / name / FOLDER))
    assert check_pasted_report(CASES[name], pasted) == []


def test_pasted_exit_of_a_failed_submitter_is_the_failure_of_its_job(capsys):
    reason = read_json(capsys, "analyze", *list_pastes(RECORDINGS / "submitter-without-ray" / FOLDER))["reasons"][0]
    assert (reason["kind"], reason["has_failed"]) == ("container-crashes", True)
