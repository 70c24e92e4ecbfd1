"""Objects and kubectl's output from the real node, checked against the expectations of their cases."""

import gzip
import json

import pytest

from tests.lab.node.cases import NAMESPACE, RECORDINGS, load_cases
from tests.lab.node.round_trip import FOLDER, PASTES, check_pasted_report, check_why
from tests.support import run

CASES = load_cases()
BROKEN = [name for name, case in CASES.items() if case.expected]


def read_json(capsys, *arguments):
    assert run(*map(str, arguments), "--output", "json") == 0
    return json.loads(capsys.readouterr().out)


@pytest.mark.parametrize("name", [*BROKEN, "healthy-job", "healthy-service"])
def test_why_names_the_link_of_the_case(name, namespace, capsys):
    folder, case = RECORDINGS / name / FOLDER, CASES[name]
    live = json.loads((folder / "why.json").read_bytes())
    namespace.put(*json.loads(gzip.decompress((folder / "objects.json.gz").read_bytes()))).set_time(live["time"] + 2)
    replayed = read_json(capsys, "why", case.ray_object, "-n", NAMESPACE, "--kubeconfig", namespace.kubeconfig)
    replayed["notes"] = [note for note in replayed["notes"] if note["where"] != "Ray's dashboard"]  # not recorded
    assert check_why(case, live) == check_why(case, replayed) == []


@pytest.mark.parametrize("name", BROKEN)
def test_pasted_output_gives_reason_of_live_analysis(name, capsys):
    live = read_json(capsys, "analyze", "--recording", RECORDINGS / name)
    pasted = read_json(capsys, "analyze", *(RECORDINGS / name / FOLDER / file for file in PASTES))
    assert check_pasted_report(CASES[name], pasted) == []
    assert pasted["reasons"][0]["kind"] == live["reasons"][0]["kind"]
    assert live["chains"][0]["cause"]["link"] == CASES[name].expected.link
